package postgres

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// Without the limit, a client that reads slowly would look like one that has stopped; see gate.LimitUnsent.
func TestUnsentBytesAreLimited(t *testing.T) {
	t.Parallel()
	n, limit := start(t, ""), 0
	connect(t, n.url(""))
	for _, c := range n.sessions.Range {
		must(0, must(c.(*conn).socket.(*net.TCPConn).SyscallConn()).Control(func(fd uintptr) {
			limit = must(unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT))
		}))
	}
	if limit != unsentBytes {
		t.Errorf("the limit of the socket is %d", limit)
	}
}
