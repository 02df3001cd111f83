package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
)

func TestTailTopic(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Limits.Heartbeat = time.Hour })
	follow := func(query string) func() string {
		_, lines := s.open("/broker/stream/t" + query)
		return func() string { return line(t, lines) }
	}
	const kept, live, added = `{"offset":1,"partition":1,"value":"kept"}`, `{"offset":0,"partition":3,"value":"live"}`,
		`{"offset":0,"partition":4,"value":"added"}`
	s.want(200, "", "POST", "/broker/topics/t/produce-ndjson?partition=1", "deleted\nkept")
	s.want(200, "", "POST", "/broker/delete-before", `{"topic":"t","partition":1,"before_offset":1}`)
	next := follow("")
	wantLines(t, next, `{"meta":{"topic":"t","topic_id":"1","next_offsets":[0,2,0,0]}}`)
	s.want(200, "", "POST", "/broker/topics/t/produce?partition=3", "live")
	wantLines(t, next, live)
	s.want(200, "", "PATCH", "/broker/topics/t", `{"partitions":5}`)
	s.want(200, "", "POST", "/broker/topics/t/produce?partition=4", "added")
	wantLines(t, next, added)
	wantLines(t, follow("?from=0"), `{"meta":{"topic":"t","topic_id":"1","next_offsets":[0,1,0,0,0]}}`, kept, live, added)
	wantLines(t, follow("?from=0&offsets=0,2,0,1"), `{"meta":{"topic":"t","topic_id":"1","next_offsets":[0,2,0,1,0]}}`, added)
	if m := s.wantError(410, "offset_out_of_range", "GET", "/broker/stream/t?offsets=0,0", ""); m["partition"] != 1.0 {
		t.Errorf("got %v", m)
	}
	for _, query := range []string{"offsets=", "offsets=0,-1", "offsets=0,1,0,0,0,0", "from=soon"} {
		s.wantError(400, "invalid_parameter", "GET", "/broker/stream/t?"+query, "")
	}
	s.wantError(404, "unknown_topic", "GET", "/broker/stream/no", "")
}

func TestTailTopicEndsWithItsTopic(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Limits.Heartbeat = 10 * time.Millisecond })
	_, lines := s.open("/broker/stream/t")
	next := func() string { return line(t, lines) }
	next()
	const heartbeat = `{"heartbeat":{"next_offsets":[0,0,0,0]}}`
	wantLines(t, next, heartbeat)
	s.want(200, "", "DELETE", "/broker/topics/t", "")
	last := next()
	for last == heartbeat {
		last = next()
	}
	if !strings.Contains(last, `"error":"unknown_topic"`) {
		t.Errorf("the last line is %s", last)
	}
}

// TestTailTopicResumes reconnects as a browser does, after random numbers of events, while records arrive.
func TestTailTopicResumes(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Limits.Heartbeat = time.Hour })
	r := testenv.Rand(t)
	id := ""
	unread := 0
	var next [4]int
	for range 40 {
		response, lines := s.open("/broker/stream/t", "Accept: text/event-stream", "Last-Event-ID: "+id)
		event := func() (data string) {
			for l := line(t, lines); l != ""; l = line(t, lines) {
				if text, ok := strings.CutPrefix(l, "id: "); ok {
					id = text
				}
				data = l
			}
			return data
		}
		event()
		s.want(200, "", "POST", fmt.Sprint("/broker/topics/t/produce-ndjson?partition=", r.IntN(4)), "a\nb\nc")
		count := r.IntN(unread + 1)
		unread += 3 - count
		for range count {
			var offset, p int
			data := event()
			if _, err := fmt.Sscanf(data, `data: {"offset":%d,"partition":%d`, &offset, &p); err != nil || offset != next[p] {
				t.Fatalf("got %s at the offsets %v", data, next)
			}
			next[p]++
		}
		_ = response.Body.Close()
	}
}

func TestTailPastTheEnd(t *testing.T) {
	t.Parallel()
	s := withTopic(t, func(c *Config) { c.Limits.Heartbeat = 10 * time.Millisecond })
	s.want(200, "", "POST", "/broker/topics/t/produce?partition=0", "a")
	for path, want := range map[string]string{"t?offsets=99,2": `"past_end":100}}`, "t/0?offset=99": `"past_end":98}}`} {
		_, lines := s.open("/broker/stream/" + path)
		for _, event := range []string{"meta", "heartbeat"} {
			if got := line(t, lines); !strings.Contains(got, event) || !strings.HasSuffix(got, want) {
				t.Errorf("%s: the %s is %s", path, event, got)
			}
		}
	}
}
