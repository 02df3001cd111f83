package api

import (
	"net/http"
	"strings"
	"testing"
)

func TestGroupReset(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.want(200, "", "POST", "/broker/topics/t/produce-ndjson?partition=1", "a\nb\nc\n")
	commit := func(status int, rest string) map[string]any {
		t.Helper()
		a := s.do("POST", "/broker/commit", strings.NewReader(`{"topic":"t","group":"g","partition":1,`+rest+`}`))
		if a.status != status {
			t.Errorf("%s: %d %s", rest, a.status, a.body)
		}
		return a.json(t)
	}
	next := func(want string) {
		t.Helper()
		s.want(200, want, "GET", "/broker/consume/t/g/1?limit=1", "")
	}
	commit(200, `"offset":0,"member":null`)
	commit(200, `"offset":9`)
	next(`{"messages":[],"count":0,"next_offset":10,"committed_offset":9,"truncated":false,"past_end":7}`)
	s.want(200, `{"messages":[{"offset":0,"partition":1,"value":"a"}],"count":1,"next_offset":1,"committed_offset":9,"truncated":false,"past_end":7}`,
		"GET", "/broker/consume/t/g/1?limit=1&offset=0", "")
	s.want(200, `{"messages":[],"count":0,"past_end":7}`, "GET", "/broker/queue/t/g", "")
	s.want(200, `{"messages":[],"count":0,"assigned":[0,1,2,3],"truncated":false,"past_end":7}`, "GET",
		"/broker/consume/t/g?member=a", "")
	s.want(200, `{"ok":true,"left":true}`, "DELETE", "/broker/consume/t/g?member=a", "")
	if m := commit(200, `"offset":0`); m["committed_offset"] != 9.0 {
		t.Errorf("went back without reset: %v", m)
	}
	if m := commit(200, `"offset":0,"reset":false`); m["committed_offset"] != 9.0 {
		t.Errorf("went back without reset: %v", m)
	}
	if m := commit(200, `"offset":0,"reset":true`); m["committed_offset"] != 0.0 {
		t.Errorf("reset to 0: %v", m)
	}
	next(`{"messages":[{"offset":1,"partition":1,"value":"b"}],"count":1,"next_offset":2,"committed_offset":0,"truncated":false}`)
	if m := commit(200, `"offset":-1,"reset":true`); m["committed_offset"] != -1.0 {
		t.Errorf("reset to the beginning: %v", m)
	}
	next(`{"messages":[{"offset":0,"partition":1,"value":"a"}],"count":1,"next_offset":1,"committed_offset":null,"truncated":false}`)
	commit(400, `"offset":-1`)
	commit(400, `"offset":-2,"reset":true`)
	commit(400, `"offset":1,"reset":"true"`)
	s.want(200, `{"ok":true,"topic":"t","group":"g"}`, "DELETE", "/broker/topics/t/groups/g", "")
	s.wantError(404, "not_found", "DELETE", "/broker/topics/t/groups/g", "")
	s.wantError(404, "unknown_topic", "DELETE", "/broker/topics/no/groups/g", "")
	s.wantError(400, "invalid_group", "DELETE", "/broker/topics/t/groups/..", "")
}

// TestConsumeFromTime: records have the append time 1700000000000, 2023-11-14T22:13:20Z.
func TestConsumeFromTime(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.want(200, "", "POST", "/broker/topics/t/produce-ndjson?partition=0", "a\nb\n")
	s.want(200, "", "POST", "/broker/commit", `{"topic":"t","group":"g","partition":0,"offset":0}`)
	for from, count := range map[string]float64{
		"0": 2, "1700000000000": 2, "1700000000001": 0, "1700000000": 2, "1700000001": 0, "2023-11-14T22:13:20Z": 2, "2023-11-14T22:13:21Z": 0,
		"2023-11-14T23:13:20+01:00": 2, "2023-11-14T23:13:21%2B01:00": 0,
	} {
		m := s.do("GET", "/broker/consume/t/g/0?from="+from, http.NoBody).json(t)
		if m["count"] != count || m["next_offset"] != 2.0 {
			t.Errorf("from %s: %v", from, m)
		}
	}
	s.wantError(400, "invalid_parameter", "GET", "/broker/consume/t/g/0?from=yesterday", "")
	s.wantError(400, "invalid_parameter", "GET", "/broker/consume/t/g/0?from=0&offset=1", "")
}

// TestAllGroups: the list has the groups of the topics that a token may consume.
func TestAllGroups(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Tokens = tokens(t, "root:reader@consume=log.") })
	root, reader := "Authorization: Bearer root", "Authorization: Bearer reader"
	s.want(200, `{"ok":true,"groups":[]}`, "GET", "/broker/groups", "", root)
	for _, topic := range []string{"log.a", "other"} {
		s.want(200, "", "POST", "/broker/topics", `{"name":"`+topic+`"}`, root)
		s.want(200, "", "POST", "/broker/topics/"+topic+"/produce-ndjson?partition=0", strings.Repeat("x\n", 8), root)
		s.want(200, "", "POST", "/broker/commit", `{"topic":"`+topic+`","group":"Mail","partition":0,"offset":0}`, root)
	}
	one := `{"ok":true,"groups":[{"topic":"log.a","group":"Mail","lag":7,"last_hour":[],"members":[]}]}`
	s.want(200, one, "GET", "/broker/groups", "", reader)
	s.want(200, one, "GET", "/broker/groups?search=LOG", "", root)
	s.want(200, `{"ok":true,"groups":[]}`, "GET", "/broker/groups?search=other", "", reader)
	for path, want := range map[string]int{"": 2, "?search=mai": 2, "?limit=1": 1, "?search=x": 0} {
		if got := s.do("GET", "/broker/groups"+path, http.NoBody, root).json(t)["groups"].([]any); len(got) != want {
			t.Errorf("%q: %v", path, got)
		}
	}
}
