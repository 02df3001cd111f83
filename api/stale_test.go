package api

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"leat/queries/engine/monitor"
)

// TestStaleRows: each read of the logs of a query says that the query is stale, and succeeds.
func TestStaleRows(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Limits.Heartbeat = time.Hour })
	s.want(201, "", "POST", "/queries", `{"name":"q","source":{"topic":"t"}}`)
	_, lines := s.open("/queries/q/results?follow=1")
	if meta := line(t, lines); strings.Contains(meta, "stale") {
		t.Errorf("a fresh query has %s", meta)
	}
	s.queries.change("q", func(q *fakeQuery) {
		q.rows = append(q.rows, []byte(`1`))
		q.stale = &monitor.Stale{AsOfMs: 7, AgeMs: 5, Wait: monitor.Wait{Reason: "query_behind"}}
	})
	const stale = `{"as_of_ms":7,"age_ms":5,"reason":"query_behind"`
	if row, beat := line(t, lines), line(t, lines); !strings.Contains(beat, `"stale":`+stale) {
		t.Errorf("%s is followed by %s", row, beat)
	}
	for _, log := range []string{"results", "late", "dead-letters"} {
		a := s.do("GET", "/queries/q/"+log, http.NoBody)
		if a.status != 200 || !strings.Contains(a.body, `"stale":`+stale) || !strings.HasPrefix(a.header.Get("Leat-Stale"), stale) {
			t.Errorf("%s: %+v", log, a)
		}
	}
}

func TestResultsPastTheEnd(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Limits.Heartbeat = 10 * time.Millisecond })
	s.want(201, "", "POST", "/queries", `{"name":"q","source":{"topic":"t"}}`)
	s.queries.change("q", func(q *fakeQuery) { q.rows = append(q.rows, []byte(`1`)) })
	if a := s.do("GET", "/queries/q/results?offset=1", http.NoBody); strings.Contains(a.body, "past_end") {
		t.Errorf("the end has %s", a.body)
	}
	a := s.do("GET", "/queries/q/results?offset=5", http.NoBody)
	if a.status != 200 || !strings.Contains(a.body, `"next_offset":5,`) || !strings.Contains(a.body, `"past_end":4`) ||
		!strings.Contains(a.body, `"no_rows":{"reason":"past_end"`) {
		t.Errorf("the page is %+v", a)
	}
	_, lines := s.open("/queries/q/results?follow=1&offset=5")
	for _, event := range []string{"meta", "heartbeat"} {
		if got := line(t, lines); !strings.Contains(got, event) || !strings.Contains(got, `"past_end":4`) {
			t.Errorf("the %s is %s", event, got)
		}
	}
}

// TestTailOfARecreatedTopic: the offsets are valid in the new topic too, so only its ID reveals the difference.
func TestTailOfARecreatedTopic(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(*Config) {})
	paths := []string{"/broker/stream/t?offsets=0&topic_id=", "/broker/stream/t/0?offset=0&topic_id="}
	for _, path := range paths {
		if _, lines := s.open(path + "1"); !strings.Contains(line(t, lines), `"topic_id":"1"`) {
			t.Errorf("%s does not resume", path)
		}
		s.want(400, "", "GET", path+"x", "")
	}
	s.node.set(func(h *hooks) { h.topicIDs++ }) // as if it was deleted and created again
	s.want(200, "", "POST", "/broker/topics/t/produce?partition=0", "a")
	for _, path := range paths {
		if a := s.do("GET", path+"1", http.NoBody); a.status != 409 || !strings.Contains(a.body, "topic_recreated") {
			t.Errorf("%s: %+v", path, a)
		}
	}
}
