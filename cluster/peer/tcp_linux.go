package peer

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// setSocketTimeout sets TCP_USER_TIMEOUT.
func setSocketTimeout(conn net.Conn, limit time.Duration) {
	onSocket(conn, func(fd int) {
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
	})
}

// onSocket calls f with the socket of a TCP connection, unless it is closed.
func onSocket(conn net.Conn, f func(fd int)) {
	if tcp, ok := conn.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { f(int(fd)) })
		}
	}
}
