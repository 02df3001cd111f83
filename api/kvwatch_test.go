package api

import (
	"strings"
	"testing"
	"time"

	"leat/api/transport"
	"leat/internal/testenv"
)

func TestWatchNDJSON(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Limits.Heartbeat = 10 * time.Millisecond })
	s.want(200, "", "POST", "/kv/app/before", "x")
	response, lines := s.open("/kv/app?watch=1&prefix=a")
	if got := response.Header.Get("Content-Type"); got != transport.TypeNDJSON {
		t.Errorf("Content-Type is %q", got)
	}
	next := func() string { return line(t, lines) }
	wantLines(t, next, `{"meta":{"namespace":"app","version":1}}`)
	skip := func() string {
		for {
			if l := next(); !strings.HasPrefix(l, `{"heartbeat"`) {
				return l
			}
		}
	}
	s.want(200, "", "POST", "/kv/other/a", "x")
	s.want(200, "", "POST", "/kv/app/b", "x")
	s.want(200, "", "POST", "/kv/app/a1?ttl_ms=5", "one")
	s.want(200, "", "POST", "/kv/app/a2", "")
	s.want(200, "", "DELETE", "/kv/app/a2", "")
	s.node.pass(5)
	wantLines(t, skip,
		`{"key":"a1","cas":4,"value":"b25l"}`,
		`{"key":"a2","cas":5,"value":""}`,
		`{"key":"a2","cas":6,"deleted":true,"expired":false}`,
		`{"key":"a1","cas":7,"deleted":true,"expired":true}`)
	s.want(200, "", "POST", "/kv/other/a", "x")
	for beat := ""; beat != `{"heartbeat":{"version":8}}`; {
		beat = next()
	}
	s.cancel()
	if last := skip(); !strings.Contains(last, `"error":"shutting_down"`) {
		t.Errorf("the last line is %q", last)
	}
}

func TestWatchSSE(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Limits.Heartbeat = time.Hour })
	for range 3 {
		s.want(200, "", "POST", "/kv/app/k", "v")
	}
	_, lines := s.open("/kv/app?watch=1&after=0", "Accept: text/event-stream", "Last-Event-ID: 1")
	next := func() string { return line(t, lines) }
	wantLines(t, next, "event: meta", `data: {"namespace":"app","version":1}`, "",
		"id: 2", `data: {"key":"k","cas":2,"value":"dg=="}`, "", "id: 3", `data: {"key":"k","cas":3,"value":"dg=="}`, "")
	// The changes between what was sent and the next one are forgotten.
	s.node.set(func(h *hooks) { h.forgotten = 4 })
	s.want(200, "", "POST", "/kv/app/k", "v")
	wantLines(t, next, "event: error",
		`data: {"ok":false,"error":"changes_gone","message":"The changes after version 3 are no longer stored: list the keys again","docs":"/docs/errors/changes_gone"}`, "")
	s.wantError(410, "changes_gone", "GET", "/kv/app?watch=1&after=3", "")
	s.wantError(410, "changes_gone", "GET", "/kv/app?watch=1", "", "Last-Event-ID: 3")
	s.wantError(400, "invalid_parameter", "GET", "/kv/app?watch=1&after=5", "")
	s.wantError(400, "invalid_parameter", "GET", "/kv/app?watch=1&after=x", "")
	s.wantError(400, "invalid_parameter", "GET", "/kv/app?watch=yes", "")
}

// Heartbeats of server-sent events can be resumed after.
func TestWatchHeartbeatHasID(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Limits.Heartbeat = 5 * time.Millisecond })
	s.want(200, "", "POST", "/kv/other/k", "v")
	_, lines := s.open("/kv/app?watch=1", "Accept: text/event-stream")
	wantLines(t, func() string { return line(t, lines) }, "event: meta", `data: {"namespace":"app","version":1}`, "",
		"id: 1", "event: heartbeat", `data: {"version":1}`, "")
}

// TestWatchHeartbeatAmongOthers: a quiet namespace has its heartbeats although other documents of the shard change all
// the time.
func TestWatchHeartbeatAmongOthers(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Limits.Heartbeat = time.Second })
	_, lines := s.open("/kv/app?watch=1")
	wantLines(t, func() string { return line(t, lines) }, `{"meta":{"namespace":"app","version":0}}`)
	beat := make(chan string)
	go func() { beat <- line(t, lines) }()
	for {
		select {
		case got := <-beat:
			if !strings.HasPrefix(got, `{"heartbeat"`) {
				t.Errorf("got %s", got)
			}
			return
		case <-time.After(10 * time.Millisecond):
			s.want(200, "", "POST", "/kv/other/a", "x")
		}
	}
}

// A watcher that stops reading is let go, and nobody who writes waits for it.
func TestWatchStalledClient(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) {
		c.Limits.WriteTimeout, c.Limits.Heartbeat = 2*time.Second, 5*time.Millisecond
	})
	c := s.dial()
	defer c.Close()
	_, _ = c.Write([]byte("GET /kv/app?watch=1 HTTP/1.1\r\nHost: localhost\r\n\r\n"))
	testenv.Eventually(t, "the stream has begun", func() bool { return s.server.Usage().Streams == 1 })
	value := strings.Repeat("x", 1<<20)
	for range 24 {
		s.want(200, "", "POST", "/kv/app/k", value)
	}
	testenv.Eventually(t, "the watcher is given up", func() bool { return s.server.Usage().Streams == 0 })
}
