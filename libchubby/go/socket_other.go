//go:build !linux

package chubby

import "net"

// capRetransmission does nothing, because this system cannot limit TCP's retransmission timeout.
func capRetransmission(*net.TCPConn) {}
