package protocols

import (
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"testing"

	"leat/tests/nodetest"
)

// TestWritesOfAGroupMember counts the raft writes for a live record: its append, the note that the member has it, and
// the commit. Neither the commit nor the next, empty call renews a membership that is so recent.
func TestWritesOfAGroupMember(t *testing.T) {
	t.Parallel()
	c := nodetest.Dial(t, nodetest.Tested.Start(t, t.TempDir()).URL)
	get := func(path string, query url.Values) []byte {
		answer, err := c.Get(nodetest.Deadline(t), path, query)
		if err != nil {
			t.Fatal(err)
		}
		return answer
	}
	entries := func() (sum int) {
		var cluster struct {
			Shards []struct {
				Applied int `json:"applied_index"`
			}
		}
		if err := json.Unmarshal(get("/cluster", nil), &cluster); err != nil {
			t.Fatal(err)
		}
		for _, s := range cluster.Shards {
			sum += s.Applied
		}
		return sum
	}
	consume := func(count string) {
		answer := get("/broker/consume/events/g", url.Values{"member": {"a"}, "member_timeout_ms": {"3600000"}})
		if !strings.Contains(string(answer), `"count":`+count) {
			t.Fatalf("want %s records: %s", count, answer)
		}
	}
	c.MustPost(t, "/broker/topics", map[string]any{"name": "events", "partitions": 1})
	consume("0")
	var writes []int // the node may also write for itself, so the least number counts
	for offset := range 10 {
		before := entries()
		c.MustPost(t, "/broker/topics/events/produce", offset)
		consume("1")
		c.MustPost(t, "/broker/commit",
			map[string]any{"topic": "events", "group": "g", "member": "a", "partition": 0, "offset": offset})
		consume("0")
		writes = append(writes, entries()-before)
	}
	if slices.Min(writes) != 3 {
		t.Errorf("the records took %v writes, want 3", writes)
	}
}
