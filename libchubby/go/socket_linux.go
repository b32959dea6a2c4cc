package chubby

import (
	"net"

	"golang.org/x/sys/unix"
)

// capRetransmission limits TCP's retransmission timeout to a second, if the kernel allows that.
// Otherwise a connection that was written to in an outage stays silent for up to as long again.
func capRetransmission(socket *net.TCPConn) {
	const tcpRTOMaxMs = 44 // since Linux 6.15
	raw, err := socket.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		set := func(option, value int) bool {
			return unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, option, value) == nil
		}
		if set(tcpRTOMaxMs, 1000) {
			set(unix.TCP_USER_TIMEOUT, 120_000) // With the cap, the kernel would give up after 14 s.
		} else {
			set(unix.TCP_THIN_LINEAR_TIMEOUTS, 1)
		}
	})
}
