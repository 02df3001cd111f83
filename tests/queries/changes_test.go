package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/stored/checkpoint"
)

// TestChanges: a group's row is emitted in each epoch in which it has changed, and not again when its window closes.
// The view has the latest row.
func TestChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"b"}`})
		m := startManager(t, b, "one")
		m.create(strings.Replace(droppingLateRows(liveSpec), `"group_by"`, `"emit":"changes","group_by"`, 1))
		row := func(k string, n, start int) string {
			return fmt.Sprintf(`{"k":"%s","n":%d,"window_start":%d,"window_end":%d}`, k, n, start, start+10)
		}
		want := []string{row("a", 1, 0), row("b", 1, 0)}
		m.wantResults(want...)
		querytest.Append(t, b, 0, `{"t":3,"k":"b"}`)
		want = append(want, row("b", 2, 0))
		m.wantResults(want...)
		if got, err := m.Views.View(t.Context(), "q", []string{"b"}, nil); err != nil || string(got) != row("b", 2, 0) {
			t.Errorf("the view has %s, %v", got, err)
		}
		querytest.Append(t, b, 0, `{"t":12,"k":"b"}`)
		want = append(want, row("b", 1, 10)) // the window before closes
		m.wantResults(want...)
		m.stop()

		m = startManager(t, b, "two")
		m.wantResults(want...)
		querytest.Append(t, b, 0, `{"t":4,"k":"a"}`)
		m.wantResults(want...)
		if s := m.status("q"); s.Rows != (checkpoint.RowCounts{In: 5, Used: 4, Late: 1, Out: int64(len(want))}) {
			t.Errorf("rows %+v", s.Rows)
		}
		m.stop()
	})
}

// TestChangesEvery: changes are emitted at the given interval, and the last one is not lost.
func TestChangesEvery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		m := startManager(t, b, "one")
		m.create(strings.Replace(liveSpec, `"group_by"`, `"emit":{"changes":{"every":"10s"}},"group_by"`, 1))
		for range 35 {
			querytest.Append(t, b, 0, `{"t":1,"k":"a"}`)
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		rows, err := fetchtest.Results(m.Logs, "q", 0, 100)
		if err != nil {
			t.Fatal(err)
		}
		if n := len(rows.Rows); n < 3 || n > 5 || string(rows.Rows[n-1]) != `{"k":"a","n":35,"window_start":0,"window_end":10}` {
			t.Errorf("in 35 seconds and after them: %s", rows.Rows)
		}
		m.stop()
	})
}

// TestSemantics04MaxStateBytes: at the limit, the query fails and says why, and other queries keep running. When
// resumed, it continues from its last epoch. It has only one group, which cannot spill.
func TestSemantics04MaxStateBytes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`})
		m := startWithDisk(t, b, 0)
		m.create(`{"name":"q","source":{"topic":"in","event_time":"t"},"window":{"tumbling":10},` +
			`"aggregate":{"keys":"collect(k)","set":"collect_set(k)"},"max_state_bytes":100000}`)
		m.create(strings.Replace(liveSpec, `"q"`, `"other"`, 1))
		if s := m.status("q"); s.State != "running" || s.StateBytes == 0 || s.StateBytes > 100_000 {
			t.Fatalf("status %+v", s)
		}
		for i := range 5 {
			var rows []string
			for j := range 1000 {
				rows = append(rows, fmt.Sprintf(`{"t":2,"k":"key-%d-%d"}`, i, j))
			}
			querytest.Append(t, b, 0, rows...)
			synctest.Wait()
		}
		s := m.status("q")
		if s.State != "failed" || !strings.Contains(s.Error, "more than its limit of 100000") || s.StateBytes > 100_000 || s.Rows.In != s.Rows.Used {
			t.Errorf("status %+v", s)
		}
		if other := m.status("other"); other.State != "running" || other.Rows.In != 5001 {
			t.Errorf("the other query: %+v", other)
		}
		m.stop()
	})
}

// TestSemantics04MaxStateBytesOfJoin: the query's limit also bounds a join that no window follows. The join spills, and
// fails at the disk limit.
func TestSemantics04MaxStateBytesOfJoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`})
		m := startWithDisk(t, b, 0)
		m.create(`{"name":"q","join":{"on":[["k","k"]],"window":{"within":10},
			"left":{"topic":"in","event_time":"t"},"right":{"topic":"in","event_time":"t"}},
			"max_state_bytes":100000,"max_disk_bytes":100000}`)
		synctest.Wait()
		if s := m.status("q"); s.State != "running" || s.StateBytes == 0 || s.StateBytes > 100_000 {
			t.Fatalf("status %+v", s)
		}
		var rows []string
		for i := range 3000 {
			rows = append(rows, fmt.Sprintf(`{"t":2,"k":"key-%d"}`, i))
		}
		querytest.Append(t, b, 0, rows...)
		synctest.Wait()
		if s := m.status("q"); s.State != "failed" || !strings.Contains(s.Error, `the 100000 of "max_disk_bytes"`) {
			t.Errorf("status %+v", s)
		}
		m.stop()
	})
}

// TestChangesOnlyOfSelectedFields: a record that changes no selected field emits no row.
func TestChangesOnlyOfSelectedFields(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a","v":5}`})
		m := startManager(t, b, "one")
		m.create(`{"name":"q","source":{"topic":"in","event_time":"t"},"group_by":["k"],"max_state_bytes":100000,` +
			`"aggregate":{"top":"max(v)","n":"count()"},"select":{"k":"k","top":"top"},"emit":"changes"}`)
		want := []string{`{"k":"a","top":5}`}
		m.wantResults(want...)
		querytest.Append(t, b, 0, `{"t":2,"k":"a","v":5}`)
		m.wantResults(want...)
		querytest.Append(t, b, 0, `{"t":3,"k":"a","v":1}`)
		m.wantResults(want...)
		querytest.Append(t, b, 0, `{"t":4,"k":"a","v":6}`)
		m.wantResults(append(want, `{"k":"a","top":6}`)...)
		m.stop()
	})
}

// TestChangesOfSessionsWithOneKey: the key has the row of the latest session, even if an earlier one has changed since
// and both end at once.
func TestChangesOfSessionsWithOneKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":12,"k":"a"}`})
		m := kvManager(t, b, &fakebus.Spaces{}, "one")
		m.create(`{"name":"q","source":{"topic":"in","event_time":"t","max_out_of_orderness":50},"group_by":["k"],` +
			`"window":{"session":5},"aggregate":{"n":"count()"},"emit":"changes","sink":{"kv":"ns","key":"k"}}`)
		want := `{"k":"a","n":1,"window_start":12,"window_end":17}`
		if got := b.Namespace("ns")["a"]; got != want {
			t.Errorf("while both are open: %s", got)
		}
		querytest.Append(t, b, 0, `{"t":2,"k":"a"}`, `{"t":100,"k":"b"}`)
		synctest.Wait()
		if got := b.Namespace("ns")["a"]; got != want {
			t.Errorf("when both have ended: %s", got)
		}
		m.stop()
	})
}

// TestChangesAfterARejectedRecord: a record that is a dead letter in one stage changes a group in another. The row of
// that group does not wait for the next record.
func TestChangesAfterARejectedRecord(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a","v":1}`})
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(named("q", `"with":{"s":{"source":{"topic":"in","event_time":"t"},"select":{"k":"k","less":"v - 1"}}},`+
			`"source":[{"query":"s"},{"topic":"in","event_time":"t"}],"group_by":["k"],"window":{"tumbling":"1h"},`+
			`"aggregate":{"n":"count()"},"select":{"k":"k","n":"n"},"emit":"changes"`))
		if got := strings.Join(m.tableOf("q"), ""); got != `{"k":"a","n":2}` {
			t.Fatalf("after the first record: %s", got)
		}
		if err := b.Append("in", 0, []byte(`{"t":2,"k":"a","v":"text"}`)); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(m.tableOf("q"), ""); got != `{"k":"a","n":3}` {
			t.Errorf("after the rejected record: %s", got)
		}
	})
}
