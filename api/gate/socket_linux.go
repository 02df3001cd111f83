package gate

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// socketOf returns the file descriptor of a connection. It stays valid until the connection is closed.
func socketOf(c net.Conn) (socket int32, ok bool) {
	s, ok := c.(syscall.Conn)
	if !ok {
		return 0, false
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return 0, false
	}
	err = raw.Control(func(fd uintptr) { socket = int32(fd) })
	return socket, err == nil
}

// pollSockets is notifyHungUp for the kernel's sockets. The socket of a request that has just ended may belong to
// another connection; to cancel that request has no effect.
func pollSockets(clients []*Hangup) {
	asked := make([]unix.PollFd, len(clients))
	for i, client := range clients {
		asked[i] = unix.PollFd{Fd: client.socket, Events: unix.POLLRDHUP}
	}
	if n, err := unix.Poll(asked, 0); err != nil || n == 0 {
		return
	}
	for i, client := range clients {
		if asked[i].Revents != 0 {
			client.notify()
		}
	}
}

func kernelLastReceived(c net.Conn) (idle time.Duration, closed bool) {
	socket, ok := socketOf(c)
	if !ok {
		return 0, false
	}
	info, err := unix.GetsockoptTCPInfo(int(socket), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0, false
	}
	return time.Duration(info.Last_data_recv) * time.Millisecond, info.State != unix.BPF_TCP_ESTABLISHED
}

func kernelHasUnread(c net.Conn) bool {
	socket, ok := socketOf(c)
	if !ok {
		return false
	}
	bytes, err := unix.IoctlGetInt(int(socket), unix.SIOCINQ)
	return err == nil && bytes > 0
}

// LimitUnsent limits the bytes that wait in a socket for the client's window to open. Without the limit, the kernel
// wakes a blocked writer only after megabytes have been sent, and a slow client would look like one that has stopped.
// It does not limit the bytes in flight.
func LimitUnsent(c net.Conn, bytes int) {
	if socket, ok := socketOf(c); ok {
		_ = unix.SetsockoptInt(int(socket), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) // writes work without it
	}
}
