package peer

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// kernel is the stack of the real machine.
type kernel struct{ net.Dialer }

func (*kernel) IP() string { return "127.0.0.1" }

func (*kernel) Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }

// TestUserTimeout: the operating system closes both ends of a connection between nodes when the other side stops
// answering. The receiver of a snapshot has more time, because its disk may stall.
func TestUserTimeout(t *testing.T) {
	t.Parallel()
	a, b := open(t, new(kernel), "x", "a"), open(t, new(kernel), "x", "b")
	a.knows("b", b)
	var twice int
	if err := a.Call(t.Context(), "b", "Double", 2, &twice); err != nil || twice != 4 {
		t.Fatal(twice, err)
	}
	for _, s := range []*side{a, b} {
		s.mu.Lock()
		if len(s.Network.open) != 1 {
			t.Errorf("%d connections", len(s.Network.open))
		}
		for conn := range s.Network.open {
			wantUserTimeout(t, conn, userTimeout)
		}
		s.mu.Unlock()
	}
	snapshot, err := a.GetSnapshotConnection(t.Context(), "b")
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	wantUserTimeout(t, snapshot.(*snapshotConn).conn.(*tracked).tcp, stallTimeout)
}

func wantUserTimeout(t *testing.T, conn net.Conn, want time.Duration) {
	t.Helper()
	onSocket(conn, func(fd int) {
		ms, err := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
		if err != nil || int64(ms) != want.Milliseconds() {
			t.Errorf("%d ms instead of %s, %v", ms, want, err)
		}
	})
}
