package gate

import (
	"io"
	"net"
	"testing"
	"time"
	"unicode"

	"leat/internal/testenv"
)

// lastFreeze is a Freezes whose cutoff the test sets.
type lastFreeze struct{ cutoff time.Time }

func (f *lastFreeze) Cutoff() time.Time { return f.cutoff }

// TestArrivals plays the events of a connection: the client sends a request of one byte (s) or closes (c), a freeze
// ends (f), and the server reads a request that has to be old (o) or new (n). Upper case means that the client
// has cancelled the request.
func TestArrivals(t *testing.T) {
	t.Parallel()
	for name, events := range map[string]string{
		"no freeze":                                    "snsn",
		"an idle connection":                           "snfsn",
		"requests in the socket":                       "ssfoosn",
		"one that did not fit into the socket":         "ssfosoosn",
		"one that is sent again after the client left": "snfsco",
		"a cancelled one, before a new message":        "snsfsOo",
		"a cancelled one, without a freeze":            "snsN",
		"a cancelled one, after the old ones":          "sfosN",
		"a cancelled one, in a second freeze":          "sfosfsOo",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			playArrivals(t, events)
		})
	}
}

func playArrivals(t *testing.T, events string) {
	const margin = 100 * time.Millisecond // around the cutoff, because the kernel's clock is coarse
	client, server := socketPair(t)
	freezes := new(lastFreeze)
	a := NewArrivals(freezes, server)
	for i, event := range events {
		switch event {
		case 's':
			_, _ = client.Write([]byte{0})
			testenv.Eventually(t, "the request arrives", func() bool { return hasUnread(server) })
		case 'c':
			_ = client.Close()
			testenv.Eventually(t, "the end arrives", func() bool { _, closed := lastReceived(server); return closed })
		case 'f':
			time.Sleep(margin)
			freezes.cutoff = time.Now()
			time.Sleep(margin)
		default:
			if _, err := io.ReadFull(server, make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			arrived := a.Next()
			if unicode.IsUpper(event) {
				arrived = a.Cancelled()
			}
			if old := arrived.Before(freezes.cutoff); old != (unicode.ToLower(event) == 'o') {
				t.Errorf("event %d: old is %t", i, old)
			}
			a.Expect(false)
		}
	}
}

func socketPair(t *testing.T) (client, server net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if client, err = net.Dial("tcp", listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	if server, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	return client, server
}
