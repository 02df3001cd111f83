package gate

import (
	"net"
	"syscall"
	"time"
)

// simulatedSocket is a connection without a file descriptor, which itself reports what a kernel would.
type simulatedSocket interface {
	SocketState() (received time.Time, unread, hungUp bool)
}

// lastReceived returns how long ago a socket last received data, and whether the client has closed it. It returns 0 and
// false if the system cannot tell.
func lastReceived(c net.Conn) (idle time.Duration, closed bool) {
	if s, ok := c.(simulatedSocket); ok {
		received, _, hungUp := s.SocketState()
		return time.Since(received), hungUp
	}
	return kernelLastReceived(c)
}

// isClosed reports whether either side has closed a socket. It returns false if the system cannot tell.
func isClosed(c net.Conn) bool {
	if _, closed := lastReceived(c); closed {
		return true
	}
	s, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := s.SyscallConn()
	return err != nil || raw.Control(func(uintptr) {}) != nil
}

// hasUnread reports whether a socket has data that has not been read.
func hasUnread(c net.Conn) bool {
	if s, ok := c.(simulatedSocket); ok {
		_, unread, _ := s.SocketState()
		return unread
	}
	return kernelHasUnread(c)
}

// notifyHungUp notifies for the clients that have closed their connection. It does not consume any data. The clients
// are on one network, and there is at least one.
func notifyHungUp(clients []*Hangup) {
	if clients[0].simulated == nil {
		pollSockets(clients)
		return
	}
	for _, client := range clients {
		if _, _, hungUp := client.simulated.SocketState(); hungUp {
			client.notify()
		}
	}
}
