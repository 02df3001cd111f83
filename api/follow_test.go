package api

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"leat/api/transport"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/queries/engine/monitor"
)

const flightsSpec = `{"name":"q","source":{"topic":"flights"}}`

func addRows(s *testServer, rows ...string) {
	s.queries.change("q", func(q *fakeQuery) {
		for _, r := range rows {
			q.rows = append(q.rows, json.RawMessage(r))
		}
	})
}

func wantLines(t *testing.T, next func() string, want ...string) {
	t.Helper()
	for _, w := range want {
		if got := next(); got != w {
			t.Fatalf("got %q, want %q", got, w)
		}
	}
}

func TestFollowNDJSON(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Limits.Heartbeat = 10 * time.Millisecond })
	s.want(201, `{"ok":true,"name":"q","warnings":[]}`, "POST", "/queries", flightsSpec)
	s.want(200, `{"ok":true,"name":"q","warnings":[]}`, "POST", "/queries", flightsSpec)
	addRows(s, `{"n":0}`, `{"n":1}`)
	response, lines := s.open("/queries/q/results?follow=1&offset=1")
	if got := response.Header.Get("Content-Type"); got != transport.TypeNDJSON {
		t.Errorf("Content-Type is %q", got)
	}
	next := func() string { return line(t, lines) }
	wantLines(t, next, `{"meta":{"query":"q","next_offset":1,"run":"0"}}`, `{"offset":1,"row":{"n":1}}`, `{"heartbeat":{"next_offset":2,"watermark":null}}`)
	watermark := int64(7)
	s.queries.change("q", func(q *fakeQuery) { q.watermark = &watermark })
	skip := func() string { // heartbeats come when they like
		for {
			if l := next(); !strings.HasPrefix(l, `{"heartbeat"`) {
				return l
			}
		}
	}
	for beat := ""; beat != `{"heartbeat":{"next_offset":2,"watermark":7}}`; {
		beat = next()
	}
	addRows(s, "{\"n\":\n2}", `{"n":3}`)
	wantLines(t, skip, `{"offset":2,"row":{"n":2}}`, `{"offset":3,"row":{"n":3}}`)
	s.queries.change("q", func(q *fakeQuery) { q.complete = true })
	wantLines(t, skip, `{"complete":true,"next_offset":4}`)
	if rest, err := lines.ReadString('\n'); err == nil {
		t.Errorf("something follows: %q", rest)
	}
}

func (f *fakeQueries) WhyNoRows(_ context.Context, name string) *monitor.Wait {
	f.mu.Lock()
	defer f.mu.Unlock()
	if q, err := f.get(name); err == nil {
		return q.noRows
	}
	return nil
}

// TestNoRowsAreExplained: an empty page says why it is empty, and a stream says so once for each reason and pause.
func TestNoRowsAreExplained(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Limits.Heartbeat = 5 * time.Millisecond })
	s.want(201, "", "POST", "/queries", flightsSpec)
	because := func(reason string) string {
		s.queries.change("q", func(q *fakeQuery) { q.noRows = &monitor.Wait{Reason: reason, Message: "m", Advice: "a"} })
		return `"no_rows":{"reason":"` + reason + `","message":"m","advice":"a"}`
	}
	why := because("paused")
	s.want(200, `{"ok":true,"rows":[],"next_offset":0,"complete":false,`+why+"}", "GET", "/queries/q/results", "")
	_, lines := s.open("/queries/q/results?follow=1")
	next := func() string { return line(t, lines) }
	news := func() string {
		for {
			if l := next(); !strings.HasSuffix(l, `"watermark":null}}`) {
				return l
			}
		}
	}
	const beat = `{"heartbeat":{"next_offset":0,"watermark":null`
	wantLines(t, next, `{"meta":{"query":"q","next_offset":0,"run":"0"}}`, beat+","+why+"}}", beat+"}}")
	why = because("watermark")
	wantLines(t, news, beat+","+why+"}}")
	addRows(s, `{"n":0}`)
	wantLines(t, news, `{"offset":0,"row":{"n":0}}`, strings.Replace(beat, "0", "1", 1)+","+why+"}}")
	s.want(200, `{"ok":true,"rows":[{"n":0}],"next_offset":1,"complete":false}`, "GET", "/queries/q/results", "")
}

func TestFollowSSE(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	s.want(201, "", "POST", "/queries", flightsSpec)
	addRows(s, `{"n":0}`, `{"n":1}`, `{"n":2}`)
	response, lines := s.open("/queries/q/results?follow=1", "Accept: text/event-stream", "Last-Event-ID: 1")
	if got := response.Header.Get("Content-Type"); got != transport.TypeEvents {
		t.Errorf("Content-Type is %q", got)
	}
	next := func() string { return line(t, lines) }
	wantLines(t, next, "event: meta", `data: {"query":"q","next_offset":2,"run":"0"}`, "", "id: 2", `data: {"n":2}`, "")
	s.queries.change("q", func(q *fakeQuery) {
		q.stopped = fault.New(fault.NotFound, "unknown_topic", "The source topic is gone")
	})
	wantLines(t, next, "event: error", `data: {"ok":false,"error":"unknown_topic","message":"The source topic is gone","docs":"/docs/errors/unknown_topic"}`, "")
	s.wantError(400, "invalid_parameter", "GET", "/queries/q/results?follow=1", "", "Last-Event-ID: x")
	s.wantError(404, "unknown_query", "GET", "/queries/no/results?follow=1", "")
}

// TestFollowBrowserEnds: a browser connects again after each end of a stream, until it gets 204.
func TestFollowBrowserEnds(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	const events = "Accept: text/event-stream"
	s.want(201, "", "POST", "/queries", flightsSpec)
	s.queries.change("q", func(q *fakeQuery) { q.complete = true })
	const follow = "/queries/q/results?follow=1"
	empty := "event: meta\ndata: {\"query\":\"q\",\"next_offset\":0,\"run\":\"0\"}\n\n"
	s.want(200, empty+"id: 0\nevent: complete\ndata: {\"complete\":true,\"next_offset\":0}\n\n", "GET", follow, "", events)
	s.want(204, "", "GET", follow, "", events, "Last-Event-ID: 0")
	addRows(s, `1`, `2`, `3`)
	rows := s.do("GET", follow, http.NoBody, events).body
	if !strings.HasSuffix(rows, "id: 2\ndata: 3\n\nevent: complete\ndata: {\"complete\":true,\"next_offset\":3}\n\n") {
		t.Errorf("got %s", rows)
	}
	s.want(204, "", "GET", follow, "", events, "Last-Event-ID: 2")
	s.want(200, "", "GET", follow, "", events, "Last-Event-ID: 1")
	s.want(200, "", "GET", follow, "", "Last-Event-ID: 2") // not a browser
	s.queries.change("q", func(q *fakeQuery) { q.complete = false })
	s.want(204, "", "GET", follow+"&limit=2", "", events, "Last-Event-ID: 1")
	s.want(204, "", "GET", follow+"&limit=1&offset=1", "", events, "Last-Event-ID: 1")
	if rest := s.do("GET", follow+"&limit=3", http.NoBody, events, "Last-Event-ID: 1").body; !strings.HasSuffix(rest, "id: 2\ndata: 3\n\n") {
		t.Errorf("got %s", rest)
	}
}

// TestFollowBrowserRestart: after a restart of the query, rows have other offsets. Clients are told, and a browser that
// reconnects begins with the first row.
func TestFollowBrowserRestart(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	s.want(201, "", "POST", "/queries", flightsSpec)
	addRows(s, `{"n":0}`)
	response, lines := s.open("/queries/q/results?follow=1", "Accept: text/event-stream")
	next := func() string { return line(t, lines) }
	wantLines(t, next, "event: meta", `data: {"query":"q","next_offset":0,"run":"0"}`, "", "id: 0", `data: {"n":0}`, "")
	s.want(200, "", "POST", "/queries/q/restart", "")
	addRows(s, `{"n":1}`)
	wantLines(t, next, "id:", "event: error")
	if text := next(); !strings.Contains(text, `"error":"query_restarted"`) {
		t.Errorf("the last event is %s", text)
	}
	page := s.do("GET", "/queries/q/results", nil)
	if before, now := response.Header.Get("Leat-Run"), page.header.Get("Leat-Run"); before != "0" || now != "1" {
		t.Errorf("the run was %q and is %q", before, now)
	}
}

func TestFollowEnds(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	s.want(201, "", "POST", "/queries", flightsSpec)
	addRows(s, `1`, `2`, `3`)
	s.want(200, "{\"meta\":{\"query\":\"q\",\"next_offset\":0,\"run\":\"0\"}}\n{\"offset\":0,\"row\":1}\n{\"offset\":1,\"row\":2}\n",
		"GET", "/queries/q/results?follow=1&limit=2", "")
	_, lines := s.open("/queries/q/results?follow=1&offset=3")
	wantLines(t, func() string { return line(t, lines) }, `{"meta":{"query":"q","next_offset":3,"run":"0"}}`)
	s.want(200, `{"ok":true,"name":"q"}`, "DELETE", "/queries/q", "")
	if last := line(t, lines); !strings.Contains(last, `"error":"unknown_query"`) {
		t.Errorf("the last line is %q", last)
	}
}

// A client that stops reading is let go after the write timeout.
func TestFollowStalledClient(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := serve(t, func(c *Config) {
		c.Limits.WriteTimeout, c.Limits.Heartbeat = 2*time.Second, 5*time.Millisecond
	})
	s.want(201, "", "POST", "/queries", flightsSpec)
	row := `"` + strings.Repeat("x", 1<<20) + `"`
	for range 32 {
		addRows(s, row)
	}
	c := s.dial()
	defer c.Close()
	_, _ = c.Write([]byte("GET /queries/q/results?follow=1 HTTP/1.1\r\nHost: localhost\r\n\r\n"))
	testenv.Eventually(t, "the stream has begun", func() bool { return s.connections.Load() > 0 })
	s.client.CloseIdleConnections()
	testenv.Eventually(t, "the connection is given up", func() bool { return s.connections.Load() == 0 })
	s.want(200, "", "GET", "/health", "")
}

func TestRows(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	s.want(201, "", "POST", "/queries", flightsSpec)
	addRows(s, `{"n":0}`, `{"n":1}`, `{"n":2}`)
	s.want(200, `{"ok":true,"rows":[{"n":1}],"next_offset":2,"complete":false}`, "GET", "/queries/q/results?offset=1&limit=1", "")
	s.queries.change("q", func(q *fakeQuery) { q.complete = true })
	s.want(200, `{"ok":true,"rows":[{"n":2}],"next_offset":3,"complete":true}`, "GET", "/queries/q/results?offset=2", "")
	s.want(200, `{"ok":true,"rows":[],"next_offset":3,"complete":true}`, "GET", "/queries/q/results?offset=3", "")
	s.wantError(409, "query_exists", "POST", "/queries", `{"name":"q","source":{"topic":"other"}}`)
	m := s.wantError(400, "invalid_query", "POST", "/queries/validate", `{}`)
	if m["pointer"] != "/name" || len(m["problems"].([]any)) != 1 {
		t.Errorf("got %v", m)
	}
	s.wantError(400, "invalid_parameter", "GET", "/queries/q/plan?format=yaml", "")
	if a := s.do("GET", "/queries/q/plan?format=mermaid", http.NoBody); a.header.Get("Content-Type") != transport.TypeText {
		t.Errorf("Content-Type is %q", a.header.Get("Content-Type"))
	}
	if a := s.do("POST", "/queries", strings.NewReader(flightsSpec)); a.header.Get("Location") != "/queries/q" {
		t.Errorf("Location is %q", a.header.Get("Location"))
	}
	for _, path := range []string{"", "/results", "/plan", "/late", "/dead-letters"} {
		s.wantError(404, "unknown_query", "GET", "/queries/no"+path, "")
	}
}

func TestReady(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Dev = true })
	s.want(200, `{"ready":true}`, "GET", "/ready", "")
	s.readiness.mu.Lock()
	s.readiness.err = errors.New("no leader for shard 2")
	s.readiness.mu.Unlock()
	m := s.wantError(503, "not_ready", "GET", "/ready", "")
	if m["ready"] != false || m["message"] != "no leader for shard 2" || m["retryable"] != true {
		t.Errorf("got %v", m)
	}
	s.readiness.mu.Lock()
	s.readiness.err = fault.New(fault.Unavailable, "not_ready", "it starts").With("entries_behind", 7)
	s.readiness.mu.Unlock()
	if m := s.wantError(503, "not_ready", "GET", "/ready", ""); m["entries_behind"] != 7.0 {
		t.Errorf("got %v", m)
	}
	s.want(200, `{"ok":true}`, "GET", "/health", "")
}

// TestTrimmedResults: who asks for rows that are gone gets those after them, and is told.
func TestTrimmedResults(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	s.want(201, "", "POST", "/queries", flightsSpec)
	addRows(s, `{"n":0}`, `{"n":1}`, `{"n":2}`)
	s.queries.change("q", func(q *fakeQuery) { q.trimmed = 2 })
	s.want(200, `{"ok":true,"rows":[{"n":2}],"next_offset":3,"skipped":1,"complete":false}`, "GET", "/queries/q/results?offset=1", "")
	s.want(200, `{"ok":true,"rows":[{"n":2}],"next_offset":3,"complete":false}`, "GET", "/queries/q/results?offset=2", "")
	_, lines := s.open("/queries/q/results?follow=1")
	wantLines(t, func() string { return line(t, lines) },
		`{"meta":{"query":"q","next_offset":0,"run":"0"}}`, `{"skipped":{"rows":2,"next_offset":2}}`, `{"offset":2,"row":{"n":2}}`)
}

func TestFollowFromTheEnd(t *testing.T) {
	t.Parallel()
	s := serve(t, nil)
	s.want(201, "", "POST", "/queries", flightsSpec)
	const path = "/queries/q/results?follow=1&start=latest"
	follow := func(headers ...string) func() string {
		_, lines := s.open(path, headers...)
		return func() string { return line(t, lines) }
	}
	wantLines(t, follow("Accept: "+transport.TypeEvents), "id: -1", "event: meta")
	addRows(s, `{"n":0}`, `{"n":1}`)
	for last, offset := range map[string]string{"": "2", "-1": "0", "0": "1"} {
		next := follow("Accept: "+transport.TypeEvents, "Last-Event-ID: "+last)
		next()
		wantLines(t, next, "event: meta", `data: {"query":"q","next_offset":`+offset+`,"run":"0"}`)
	}
	next := follow()
	wantLines(t, next, `{"meta":{"query":"q","next_offset":2,"run":"0"}}`)
	addRows(s, `{"n":2}`)
	wantLines(t, next, `{"offset":2,"row":{"n":2}}`)
	s.wantPart("/queries/q/results?start=latest", `"rows":[],"next_offset":3`)
	s.wantError(400, "invalid_parameter", "GET", path+"&offset=1", "")
}

// TestFollowEndsWhenTheQueryLeavesItsToken: a stream sends no row after its query has gained a topic that the token does
// not cover.
func TestFollowEndsWhenTheQueryLeavesItsToken(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Tokens = tokens(t, "root:asker@query=flights") })
	s.want(201, "", "POST", "/queries", flightsSpec, "Authorization: Bearer root")
	addRows(s, `{"n":0}`)
	_, lines := s.open("/queries/q/results?follow=1", "Authorization: Bearer asker")
	line(t, lines) // meta
	wantLines(t, func() string { return line(t, lines) }, `{"offset":0,"row":{"n":0}}`)
	s.queries.mu.Lock()
	s.queries.queries["q"].touched.Topics = []string{"flights", "secret"}
	s.queries.mu.Unlock()
	addRows(s, `{"n":1}`)
	if text := line(t, lines); !strings.Contains(text, `"error":"forbidden"`) {
		t.Errorf("the stream continues with %s", text)
	}
}
