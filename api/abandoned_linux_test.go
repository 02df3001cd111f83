package api

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"testing"
	"time"

	"leat/internal/arrival"
	"leat/internal/testenv"
	"leat/internal/tick"
	"leat/log/bus"
)

// TestAbandonedWriteWithTLS: the node sees that the client has left, although TLS's closing alert is unread.
func TestAbandonedWriteWithTLS(t *testing.T) {
	t.Parallel()
	s, roots := serveSecured(t, func(c *Config) { c.Limits.CallTimeout = testenv.Patience })
	_, err := s.node.CreateTopic(t.Context(), "t", 1)
	s.node.must(err)
	waiting, outcome := make(chan struct{}), make(chan error, 1)
	s.node.failAppends(func(ctx context.Context, a bus.Append) error {
		arrival.NoteDelay(ctx)
		if arrival.Abandoned(ctx) {
			t.Error("the write is abandoned while its client waits")
		}
		close(waiting)
		for ctx.Err() == nil && !arrival.Abandoned(ctx) {
			_ = tick.Sleep(ctx, time.Millisecond)
		}
		_, err := s.node.Services.Append(ctx, a)
		outcome <- err
		return err
	})
	conn, err := tls.Dial("tcp", s.address, &tls.Config{RootCAs: roots})
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.WriteString(conn, "POST /broker/topics/t/produce HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx")
	s.node.must(err)
	<-waiting
	s.node.must(conn.Close())
	if err := <-outcome; !errors.Is(err, arrival.ErrAbandoned) {
		t.Errorf("the append has returned %v", err)
	}
}
