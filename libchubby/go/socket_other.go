//go:build !linux

package chubby

import "net"

// capRetransmission reports that TCP's retransmission timeout is not limited on this system.
func capRetransmission(*net.TCPConn) bool { return false }
