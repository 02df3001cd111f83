package api

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"leat/internal/testenv"
)

// TestLongPollEndsWithTheClient: a client that gives up before wait_ms is over leaves no connection behind.
func TestLongPollEndsWithTheClient(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Limits.LongPoll = time.Hour })
	s.client.CloseIdleConnections()
	client := s.dial()
	if _, err := fmt.Fprint(client, "GET /broker/consume/t/g/0?wait_ms=3600000 HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the request waits", func() bool { return s.node.waits.Load() > 0 })
	if err := client.Close(); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the connection is closed", func() bool { return s.connections.Load() == 0 })
}

// TestWorkEndsWithTheClient: a preview whose client has closed the connection is stopped
// long before its time is over.
func TestWorkEndsWithTheClient(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	s.queries.previewing = make(chan context.Context)
	client := s.dial()
	const spec = `{"name":"q","source":{"topic":"t"}}`
	if _, err := fmt.Fprintf(client, "POST /queries/preview HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s", s.address, len(spec), spec); err != nil {
		t.Fatal(err)
	}
	if ctx := <-s.queries.previewing; ctx.Err() != nil {
		t.Errorf("it is over while the client waits: %v", ctx.Err())
	}
	if err := client.Close(); err != nil {
		t.Fatal(err)
	}
	if ctx := <-s.queries.previewing; !errors.Is(ctx.Err(), context.Canceled) {
		t.Errorf("it ended with %v", ctx.Err())
	}
}

// TestQueueLeasesNothingToNobody: a record that arrives just after a worker has given up waiting goes to the next one, as
// if it had never been taken.
func TestQueueLeasesNothingToNobody(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Limits.LongPoll = time.Hour })
	client := s.dial()
	if _, err := fmt.Fprint(client, "GET /broker/queue/t/g?wait_ms=3600000 HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the worker waits", func() bool { return s.node.waits.Load() >= 4 }) // for all partitions
	if err := client.Close(); err != nil {
		t.Fatal(err)
	}
	s.want(200, "", "POST", "/broker/topics/t/produce?partition=0", "a")
	testenv.Eventually(t, "the connection is closed", func() bool {
		s.client.CloseIdleConnections()
		return s.connections.Load() == 0
	})
	s.wantJobs(`{"messages":[{"offset":0,"partition":0,"value":"a","attempt":1}],"count":1}`, "/broker/queue/t/g")
}
