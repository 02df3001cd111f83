package api

import (
	"encoding/json"
	"strings"
	"testing"
)

// TestRetentionWarnings: the answer names every earlier limit that goes on deleting records, and the advice ends it.
func TestRetentionWarnings(t *testing.T) {
	t.Parallel()
	const ttl, noTTL = `{"topic":"t","ttl_ms":60000}`, `{"topic":"t","ttl_ms":0}`
	for name, c := range map[string]struct{ earlier, path, body, want, advice string }{
		"only the cleanup":          {ttl, "retention", `{"topic":"t","cleanup":"delete"}`, `"ttl_ms":60000`, noTTL},
		"both kinds of cleanup":     {ttl, "retention", `{"topic":"t","cleanup":"compact,delete"}`, `"ttl_ms":60000`, noTTL},
		"compaction ignores limits": {ttl, "retention", `{"topic":"t","cleanup":"compact"}`, "", ""},
		"the other limit": {
			ttl, "retention", `{"topic":"t","max_bytes":9}`, `"ttl_ms":60000`, `{"topic":"t","ttl_ms":0,"max_bytes":9}`,
		},
		"the limit is named": {ttl, "retention", `{"topic":"t","cleanup":"delete","ttl_ms":5}`, "", ""},
		"the limits are inherited": {
			`{"topic":"*","max_bytes":9}`, "retention", `{"topic":"t","ttl_ms":null,"max_bytes":null}`, "", "",
		},
		"a limit of the topic": {
			ttl, "retention", `{"topic":"t","partition":1,"max_bytes":0}`, `"ttl_ms":60000`,
			`{"topic":"t","partition":1,"ttl_ms":0}`,
		},
		"a limit for all topics": {
			`{"topic":"*","max_bytes":9}`, "retention", noTTL, `"max_bytes":9`, `{"topic":"t","max_bytes":0}`,
		},
		"a limit of a partition": {
			`{"topic":"t","partition":1,"ttl_ms":5}`, "retention", noTTL, "partitions [1]",
			`{"topic":"t","partition":1,"ttl_ms":null,"max_bytes":null}`,
		},
		"a topic that is created again": {
			`{"topic":"t","ttl_ms":5,"cleanup":"compact,delete"}`, "topics", `{"name":"t","partitions":4,"compact":true}`,
			`"ttl_ms":5`, noTTL,
		},
	} {
		s := withTopic(t, nil)
		warnings := func(path, body string) string {
			var got struct {
				OK       bool
				Warnings []string
			}
			a := s.do("POST", "/broker/"+path, strings.NewReader(body))
			if err := json.Unmarshal([]byte(a.body), &got); err != nil || !got.OK {
				t.Fatalf("%s: %s", name, a.body)
			}
			return strings.Join(got.Warnings, "\n")
		}
		warnings("retention", c.earlier)
		if got := warnings(c.path, c.body); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: the warnings are %q, want %q", name, got, c.want)
		}
		if c.advice != "" {
			if got := warnings("retention", c.advice); got != "" {
				t.Errorf("%s: after the advice the warnings are %q", name, got)
			}
		}
	}
}
