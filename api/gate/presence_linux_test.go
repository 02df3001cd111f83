package gate

import (
	"net"
	"testing"
	"time"

	"leat/internal/testenv"
)

// TestPresence plays the events of a connection: a request begins (b) or ends (e), it waits for long (w) or is marked
// as delayed (d), its upload takes long (u), the client closes its sending side (c), or the server closes (x).
func TestPresence(t *testing.T) {
	t.Parallel()
	const long = time.Hour
	for name, c := range map[string]struct {
		events    string
		abandoned bool
	}{
		"the client waits":             {"bwd", false},
		"half-close":                   {"cb", false},
		"half-close after an upload":   {"cbu", false},
		"half-close with pipelining":   {"cbeb", false},
		"an earlier request was slow":  {"bwdecb", false},
		"it leaves during a long wait": {"bwc", true},
		"it leaves during a retry":     {"bdc", true},
		"a wait within the upload":     {"bwuc", true},
		"behind an abandoned request":  {"bwceb", true},
		"the server has closed":        {"bwx", true},
	} {
		client, server := socketPair(t)
		a := NewArrivals(nil, server)
		for _, event := range c.events {
			switch event {
			case 'b':
				a.Next()
			case 'e':
				a.Expect(false)
			case 'w':
				a.Client.began.Add(-int64(long))
			case 'u':
				a.Client.began.Add(-int64(long))
				a.Client.ExcludeRead(time.Now().Add(-long))
			case 'd':
				a.Client.NoteDelay()
			case 'c':
				_ = client.(*net.TCPConn).CloseWrite()
				testenv.Eventually(t, "the end arrives", func() bool { return isClosed(server) })
			case 'x':
				_ = server.Close()
			}
		}
		if got := a.Client.Abandoned(); got != c.abandoned {
			t.Errorf("%s: abandoned is %t", name, got)
		}
	}
}
