package queries

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// TestSemantics04Budget: a query whose state exceeds its budget fails and says why. Its rows so far remain, and other
// queries keep running.
func TestSemantics04Budget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":12,"k":"a"}`})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Options.StateLimit = 100_000 })
		m.create(liveSpec)
		m.create(`{"name":"stateless","source":{"topic":"in"}}`)
		if s := m.status("q"); s.State != "running" || s.Rows.Out != 1 {
			t.Errorf("within the budget: %+v", s)
		}
		for i := range 5000 {
			querytest.Append(t, b, 0, fmt.Sprintf(`{"t":%d,"k":"key-%d"}`, 13+i/1000, i))
		}
		s := m.status("q")
		if s.State != "failed" || !strings.Contains(s.Error, "bytes of state, more than its limit of 100000") {
			t.Errorf("beyond the budget: %+v", s)
		}
		m.wantResults(firstRow)
		if s := m.status("stateless"); s.State != "running" || s.Rows.Out != 5003 {
			t.Errorf("the other one: %+v", s)
		}
		m.stop()
	})
}

// TestRebuildFailsBeforeTheCurrentVersion: a rebuild fails when the query that it is to replace needs the memory.
func TestRebuildFailsBeforeTheCurrentVersion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		if err := b.CreateTopic("other", 2); err != nil {
			t.Fatal(err)
		}
		fill := func(topic string, from, to int) {
			for i := from; i < to; i++ {
				if err := b.Append(topic, 0, fmt.Appendf(nil, `{"t":1,"k":"key-%d"}`, i)); err != nil {
					t.Fatal(err)
				}
			}
		}
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.StateBytes = 600_000 })
		m.create(liveSpec)
		b.Interfere(func(_ int, t bus.Txn) fakebus.Outcome { // so that the new version never takes over
			if slices.ContainsFunc(t.Puts, func(d bus.Doc) bool { return strings.Contains(string(d.Value), `"earlier"`) }) {
				return fakebus.Refused
			}
			return fakebus.Pass
		})
		fill("in", 0, 2000)
		fill("other", 0, 5000)
		b.SetTime(time.Now().UnixMilli())
		spec := strings.Replace(liveSpec, `"in"`, `"other"`, 1)
		_, _, _, err := m.Changes.Rebuild(t.Context(), []byte(spec))
		synctest.Wait()
		if s := m.status("q"); err != nil || s.Rebuild == nil || s.Rebuild.State != stateRunning || s.Rebuild.StateBytes < 200_000 {
			t.Fatalf("%v, status %+v", err, s.Rebuild)
		}
		fill("in", 2000, 8000)
		synctest.Wait()
		fill("other", 5000, 5001)
		if s := m.status("q"); s.State != stateRunning || s.Rows.In != 8000 || s.Rebuild.State != stateFailed ||
			!strings.Contains(s.Rebuild.Error, "together more than") {
			t.Errorf("status %+v, rebuild %+v", s, s.Rebuild)
		}
		m.stop()
	})
}

// TestSemantics04NodeBudget: the query that would exceed the node's total state limit fails. The others keep running,
// and it can be resumed once there is room.
func TestSemantics04NodeBudget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		if err := b.CreateTopic("other", 1); err != nil {
			t.Fatal(err)
		}
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.StateBytes = 400_000 })
		counting := func(name, topic string) string {
			return fmt.Sprintf(`{"name":%q,"source":{"topic":%q,"event_time":"t"},"group_by":["k"],"window":{"tumbling":10},"aggregate":{"n":"count()"}}`, name, topic)
		}
		m.create(counting("first", "in"))
		m.create(counting("second", "other"))
		fill := func(topic string, n int) {
			for i := range n {
				if err := b.Append(topic, 0, fmt.Appendf(nil, `{"t":1,"k":"key-%d"}`, i)); err != nil {
					t.Fatal(err)
				}
			}
		}
		fill("in", 5000)
		first := m.status("first")
		if first.State != "running" || first.StateBytes < 200_000 || first.StateBytes > 400_000 {
			t.Fatalf("the first: %+v", first)
		}
		fill("other", 5000)
		second := m.status("second")
		if second.State != "failed" || !strings.Contains(second.Error, "together more than the node's limit of 400000") {
			t.Errorf("the second: %+v", second)
		}
		if err := b.Append("in", 0, []byte(`{"t":11,"k":"a"}`)); err != nil { // closes the window
			t.Fatal(err)
		}
		if s := m.status("first"); s.State != "running" || s.Rows.Out != 5000 {
			t.Errorf("the first goes on: %+v", s)
		}
		if err := m.Changes.Pause(t.Context(), "second"); err != nil {
			t.Fatal(err)
		}
		if err := m.Changes.Resume(t.Context(), "second"); err != nil {
			t.Fatal(err)
		}
		if s := m.status("second"); s.State != "running" || s.Rows.In != 5000 {
			t.Errorf("the second with room: %+v", s)
		}
		m.stop()
	})
}
