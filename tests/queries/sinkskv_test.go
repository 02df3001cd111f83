package queries

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"leat/internal/loss"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/node/supervisor"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/sink"
)

func kvManager(t *testing.T, b *fakebus.Bus, spaces *fakebus.Spaces, owner string) *managed {
	t.Helper()
	return startManager(t, b, owner, func(c *manage.ManagerConfig) { c.Spaces, c.Sinks = spaces, b.Sinks() })
}

// TestKVSinkOfAQuery checks the keys, the skipped rows, and what remains after the query is deleted.
func TestKVSinkOfAQuery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{
			`{"i":1,"k":"a","j":"x"}`, `{"i":2,"k":"a","j":"x"}`, `{"i":3,"k":null,"j":"x"}`, `{"i":4,"j":"x"}`, `{"i":5,"k":"a/b%","j":7.5}`,
			`{"i":6,"k":"big","j":"` + strings.Repeat("x", 200) + `"}`, `broken`, `{"i":7,"k":true,"j":{"z":1}}`, `{"i":8,"k":"","j":""}`,
		})
		m := kvManager(t, b, &fakebus.Spaces{}, "one")
		m.create(`{"name":"q","source":{"topic":"in"},"sink":{"kv":"ns","key":["k","j"],"ttl_ms":5000}` + withErrorTopic + `}`)
		want := map[string]string{
			"a/x": `{"i":2,"k":"a","j":"x"}`, "a%2Fb%25/7.5": `{"i":5,"k":"a/b%","j":7.5}`, `true/{"z":1}`: `{"i":7,"k":true,"j":{"z":1}}`,
			"/": `{"i":8,"k":"","j":""}`,
		}
		synctest.Wait()
		got := b.Namespace("ns")
		for key, row := range want {
			if got[key] != row {
				t.Errorf("key %s is %q, want %s", key, got[key], row)
			}
		}
		if len(got) != len(want) {
			t.Errorf("keys: %v", got)
		}
		if doc, _ := b.Doc(fakebus.SpaceShard, "kv/ns/a/x"); doc.TTLMs != 5000 {
			t.Errorf("ttl %d", doc.TTLMs)
		}
		s := m.status("q")
		if len(s.Sinks) != 2 || s.Sinks[0].Kind != "kv" || s.Sinks[0].Name != "ns" || s.Sinks[0].Written != 5 || s.Sinks[0].Skipped != 3 || s.Rows.Out != 8 ||
			*s.Sinks[0].LastSkip != (sink.Skip{Offset: 5, Reason: "the value is too large"}) || s.Sinks[0].Error != "" || s.State != stateRunning {
			t.Errorf("status %+v", s)
		}
		m.must(m.Changes.Delete)
		if left := append(b.Stored(fakebus.SpaceShard, "sink/"), b.Stored(fakebus.DataShard, "")...); len(left) != 0 {
			t.Errorf("documents are left: %v", left)
		}
		if got := b.Namespace("ns"); len(got) != len(want) {
			t.Errorf("the keys went with the query: %v", got)
		}
		m.stop()
	})
}

// TestKVSinkWaitsForRoom: a full namespace blocks only the sink. A paused query writes nothing.
func TestKVSinkWaitsForRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":12,"k":"a"}`})
		spaces := &fakebus.Spaces{}
		spaces.SetFull(true)
		m := kvManager(t, b, spaces, "one")
		m.create(strings.Replace(liveSpec, `"group_by"`, `"sink":{"kv":"ns","key":"k"},"group_by"`, 1))
		s := m.status("q")
		if s.State != stateRunning || s.Rows.Out != 1 || len(s.Sinks) != 1 || s.Sinks[0].Written != 0 || !strings.Contains(s.Sinks[0].Error, "full") {
			t.Errorf("while it is full: %+v", s)
		}
		spaces.SetFull(false)
		<-querytest.BubbleClock{}.After(2 * supervisor.MaxBackoff)
		if s = m.status("q"); s.Sinks[0].Written != 1 || s.Sinks[0].Error != "" || b.Namespace("ns")["a"] != firstOne {
			t.Errorf("with room: %+v, %v", s, b.Namespace("ns"))
		}
		m.must(m.Changes.Pause)
		querytest.Append(t, b, 0, `{"t":25,"k":"a"}`)
		synctest.Wait()
		if got := b.Namespace("ns")["a"]; got != firstOne {
			t.Errorf("while it is paused: %s", got)
		}
		m.must(m.Changes.Resume)
		if got := b.Namespace("ns")["a"]; !strings.Contains(got, `"window_start":10`) {
			t.Errorf("after it: %s", got)
		}
		m.stop()
	})
}

// TestKVSinkIsStopped: a write that was under way when its query was deleted has no
// effect on the namespace, however late it arrives.
func TestKVSinkIsStopped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"k":"a"}`})
		m := kvManager(t, b, &fakebus.Spaces{}, "one")
		var late []bus.Txn
		b.Interfere(func(_ int, t bus.Txn) fakebus.Outcome {
			if t.Shard == fakebus.SpaceShard && t.Fence != nil {
				late = append(late, t)
				if len(t.Puts) > 1 {
					return fakebus.LostUnknown
				}
			}
			return fakebus.Pass
		})
		m.create(`{"name":"q","source":{"topic":"in"},"sink":{"kv":"ns","key":"k"}}`)
		if s := m.status("q"); len(s.Sinks) != 1 || s.Sinks[0].Written != 0 {
			t.Fatalf("status %+v", s)
		}
		wantFault(t, m.Changes.Delete(t.Context(), "q"), loss.CodeRows, nil, "has yet to write 1 of its rows")
		m.must(func(ctx context.Context, name string) error {
			return m.Changes.Delete(loss.WithConsent(ctx, true), name)
		})
		m.stop()
		b.Interfere(nil)
		rows := 0
		for _, txn := range late {
			rows += len(txn.Puts) - 1
			_, _ = b.Transact(t.Context(), txn) // nobody waits for the answer
		}
		if got := b.Namespace("ns"); rows == 0 || len(got) != 0 {
			t.Errorf("%d late rows left %v", rows, got)
		}
	})
}
