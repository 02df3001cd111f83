package queries

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"

	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
)

// TestChangesOfSessions: a session that is merged into another one withdraws its row from the view, a namespace and a
// topic, also after a restart.
func TestChangesOfSessions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":20,"k":"a"}`, `{"t":28,"k":"a"}`})
		spec := `{"name":"q","source":{"topic":"in","event_time":"t","max_out_of_orderness":100},"group_by":["k"],"emit":"changes",
			"window":{"session":5},"aggregate":{"n":"count()"},"sink":{"kv":"ns","key":["k","window_start"]}}`
		m := kvManager(t, b, &fakebus.Spaces{}, "one")
		m.create(spec)
		row := func(n, start, end int) string {
			return fmt.Sprintf(`{"k":"a","n":%d,"window_start":%d,"window_end":%d}`, n, start, end)
		}
		gone := func(start int) string {
			return fmt.Sprintf(`{"k":"a","n":null,"window_start":%d,"window_end":null,"withdrawn":true}`, start)
		}
		want := []string{row(1, 20, 25), row(1, 28, 33)}
		m.wantResults(want...)
		m.stop()

		querytest.Append(t, b, 0, `{"t":24,"k":"a"}`) // joins both
		m = kvManager(t, b, &fakebus.Spaces{}, "two")
		want = append(want, gone(28), row(3, 20, 33))
		m.wantResults(want...)
		querytest.Append(t, b, 0, `{"t":17,"k":"a"}`) // begins before
		want = append(want, gone(20), row(4, 17, 33))
		m.wantResults(want...)
		synctest.Wait()
		if got := b.Namespace("ns"); len(got) != 1 || got["a/17"] != row(4, 17, 33) {
			t.Errorf("the namespace has %v", got)
		}
		for start, has := range map[int64]string{28: "not_found", 20: "not_found", 17: row(4, 17, 33), -1: row(4, 17, 33)} {
			if got := m.view(start, "a"); got != has {
				t.Errorf("the view of %d has %s, want %s", start, got, has)
			}
		}
		querytest.Append(t, b, 0, `{"t":133,"k":"b"}`) // the session closes
		want = append(want, `{"k":"b","n":1,"window_start":133,"window_end":138}`)
		m.wantResults(want...)
		if s := m.status("q"); s.Rows.Out != int64(len(want)) || s.Rows.Used != 5 {
			t.Errorf("rows %+v", s.Rows)
		}
		m.stop()
	})
}

// TestMergedSessionKeepsItsKey: a sink may have one key for all sessions of a group. When a later session becomes part
// of an earlier one, whose row stays the same, the key has that row.
func TestMergedSessionKeepsItsKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":20,"k":"a","page":"home"}`, `{"t":28,"k":"a","page":"cart"}`})
		m := kvManager(t, b, &fakebus.Spaces{}, "one")
		m.create(`{"name":"q","source":{"topic":"in","event_time":"t","max_out_of_orderness":100},"group_by":["k"],"emit":"changes",
			"window":{"session":5},"aggregate":{"landed":"first(page)"},"select":{"k":"k","landed":"landed"},"sink":{"kv":"ns","key":"k"}}`)
		home, cart := `{"k":"a","landed":"home"}`, `{"k":"a","landed":"cart"}`
		m.wantResults(home, cart)
		querytest.Append(t, b, 0, `{"t":24,"k":"a","page":"list"}`) // joins both
		m.wantResults(home, cart, `{"k":"a","landed":null,"withdrawn":true}`, home)
		synctest.Wait()
		if got := b.Namespace("ns"); len(got) != 1 || got["a"] != home {
			t.Errorf("the namespace has %v", got)
		}
		m.stop()
	})
}

// TestKeyOfTheLatestWindow: a sink may have one key for all windows of a group. In the end it has the row of the last
// window, even if a row that came late has changed that of an earlier one.
func TestKeyOfTheLatestWindow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":5,"k":"a","v":3}`, `{"t":12,"k":"a","v":1}`})
		m := kvManager(t, b, &fakebus.Spaces{}, "one")
		m.create(`{"name":"q","source":{"topic":"in","event_time":"t","max_out_of_orderness":7},"group_by":["k"],"emit":"changes",
			"window":{"tumbling":10},"aggregate":{"least":"min(v)"},"select":{"k":"k","least":"least"},"sink":{"kv":"ns","key":"k"}}`)
		row := func(least int) string { return fmt.Sprintf(`{"k":"a","least":%d}`, least) }
		m.wantResults(row(3), row(1))
		querytest.Append(t, b, 0, `{"t":6,"k":"a","v":2}`)
		m.wantResults(row(3), row(1), row(2))
		querytest.Append(t, b, 0, `{"t":40,"k":"b"}`) // both windows close
		m.wantResults(row(3), row(1), row(2), row(1), `{"k":"b","least":null}`)
		synctest.Wait()
		if got := b.Namespace("ns"); got["a"] != row(1) {
			t.Errorf("the namespace has %v", got)
		}
		m.stop()
	})
}

// TestChangesWithHaving: a row that no longer passes "having" is withdrawn exactly once, also across a restart. The row
// of the previous window then becomes visible again.
func TestChangesWithHaving(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"b"}`, `{"t":2,"k":"b"}`, `{"t":2,"k":"b"}`, `{"t":11,"k":"a"}`})
		spec := strings.Replace(liveSpec, `"group_by"`, `"emit":"changes","having":"n < 3","select":{"who":"upper(k)","n":"n","at":"window_start"},
			"sink":{"kv":"ns","key":["who","at"]},"group_by"`, 1)
		m := kvManager(t, b, &fakebus.Spaces{}, "one")
		m.create(spec)
		first, second := `{"who":"A","n":1,"at":0}`, `{"who":"A","n":1,"at":10}`
		want := []string{first, second} // window 0 has closed, and b in it is not kept
		m.wantResults(want...)
		if got := m.view(-1, "a"); got != second {
			t.Errorf("the view has %s", got)
		}
		m.stop()

		querytest.Append(t, b, 0, `{"t":12,"k":"a"}`, `{"t":13,"k":"a"}`)
		m = kvManager(t, b, &fakebus.Spaces{}, "two")
		want = append(want, `{"who":"A","n":null,"at":10,"withdrawn":true}`)
		m.wantResults(want...)
		querytest.Append(t, b, 0, `{"t":14,"k":"a"}`, `{"t":25,"k":"c"}`)
		want = append(want, `{"who":"C","n":1,"at":20}`)
		m.wantResults(want...)
		synctest.Wait()
		if got := b.Namespace("ns"); len(got) != 2 || got["A/0"] != first || got["C/20"] == "" {
			t.Errorf("the namespace has %v", got)
		}
		if got := m.view(10, "a"); got != "not_found" {
			t.Errorf("the view of the window that was withdrawn has %s", got)
		}
		if got := m.view(-1, "a"); got != first {
			t.Errorf("the view has %s", got)
		}
		m.stop()
	})
}

// TestChangesBehindAJoin: groups of joined rows change when the join emits rows. If the join waits for the watermark,
// that may be long after they were read.
func TestChangesBehindAJoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`})
		m := startManager(t, b, "one")
		m.storeSpec(orderedJoins, `{"name":"q","join":{"on":[["k","k"]],"window":{"within":5},"left":{"topic":"in","event_time":"t"},"right":{"topic":"in","event_time":"t"}},
			"group_by":["left.k"],"aggregate":{"n":"count()"},"max_state_bytes":1000000,"emit":"changes"}`)
		m.wantResults()
		querytest.Append(t, b, 0, `{"t":3,"k":"b"}`)
		want := []string{`{"left.k":"a","n":1}`}
		m.wantResults(want...)
		querytest.Append(t, b, 0, `{"t":4,"k":"a"}`)
		want = append(want, `{"left.k":"b","n":1}`)
		m.wantResults(want...)
		querytest.Append(t, b, 0, `{"t":20,"k":"`+strings.Repeat("x", 70_000)+`"}`) // too long a key: only time moves
		want = append(want, `{"left.k":"a","n":4}`)
		m.wantResults(want...)
		m.stop()
		m = startManager(t, b, "two")
		m.wantResults(want...)
		m.stop()
	})
}

// TestChangesOfRecreatedGroups: an expired group's last row is not remembered. If a new group with its key fails
// "having", that row is withdrawn exactly once.
func TestChangesOfRecreatedGroups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`})
		m := kvManager(t, b, &fakebus.Spaces{}, "one")
		m.create(runningSpec + `"ttl":10,"having":"n < 2","sink":{"kv":"ns","key":"k"}}`)
		row := func(k string) string { return fmt.Sprintf(`{"k":"%s","n":1}`, k) }
		gone := func(k string) string { return fmt.Sprintf(`{"k":"%s","n":null,"withdrawn":true}`, k) }
		want := []string{row("a")}
		m.wantResults(want...)
		querytest.Append(t, b, 0, `{"t":50,"k":"b"}`) // a ends, and its row stays
		want = append(want, row("b"))
		m.wantResults(want...)
		querytest.Append(t, b, 0, `{"t":51,"k":"a"}`, `{"t":51,"k":"a"}`)
		want = append(want, gone("a"))
		m.wantResults(want...)
		if got := m.view(-1, "a"); got != "not_found" {
			t.Errorf("the view has %s", got)
		}
		m.stop()
		m = kvManager(t, b, &fakebus.Spaces{}, "two")
		querytest.Append(t, b, 0, `{"t":52,"k":"a"}`)
		m.wantResults(want...)
		synctest.Wait()
		if got := b.Namespace("ns"); len(got) != 1 || got["b"] != row("b") {
			t.Errorf("the namespace has %v", got)
		}
		m.stop()
	})
}

// TestWithdrawalWithAFailingKey: if the key of a withdrawal cannot be computed, no row is emitted, and the query keeps
// running.
func TestWithdrawalWithAFailingKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":7}`})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks = b.Sinks() })
		m.create(runningSpec + `"ttl":10,"having":"n > 1","select":{"k":"upper(k)"},` + withErrors + `}`)
		querytest.Append(t, b, 0, `{"t":2,"k":7}`, `{"t":3,"k":"a"}`, `{"t":3,"k":"a"}`)
		m.wantResults(`{"k":"A"}`)
		if s := m.status("q"); s.State != stateRunning || s.Rows.Used != 4 {
			t.Errorf("status %+v", s)
		}
		m.stop()
	})
}

// TestClosedWindowsWithdrawNothing: no row is withdrawn from a window that was closed at the previous checkpoint, even
// if closing windows takes several epochs.
func TestClosedWindowsWithdrawNothing(t *testing.T) {
	t.Parallel()
	const groups = 5000
	var rows []string
	for i := range 2 * groups {
		rows = append(rows, fmt.Sprintf(`{"t":1,"k":%d}`, i%groups))
	}
	rows[len(rows)-1] = `{"t":50,"k":0}`
	b := querytest.Bus(t, rows)
	closed, withdrawn, late, epochs := int64(math.MinInt64), 0, 0, 0
	b.Watch(func(txn bus.Txn) {
		before := withdrawn
		for _, a := range txn.Appends {
			cursor := a.Block.Records(0, 0)
			for r, ok := cursor.Next(); ok && a.Topic == output.Results.Topic("q1"); r, ok = cursor.Next() {
				start, _, _ := output.GroupOf(r.Key)
				if output.IsWithdrawal(r.Key) {
					withdrawn++
					if start.Int() < closed {
						late++
					}
				}
			}
		}
		if withdrawn > before {
			epochs++
		}
		for _, doc := range txn.Puts {
			if saved, err := bus.DecodeDoc[checkpoint.Checkpoint](doc); err == nil && doc.Key == checkpoint.Key("q1") {
				closed = saved.ClosedBefore(10)
			}
		}
	})
	spec := strings.Replace(countSpec, `"group_by"`, `"emit":"changes","having":"n < 2","group_by"`, 1)
	runBounded(t, b, spec, engine.Options{BatchRows: groups, EpochRows: groups, EpochBytes: 50_000, FixedEpochs: true})
	if late > 0 || epochs < 2 || closed < 50 {
		t.Errorf("%d rows were withdrawn in %d epochs, %d of them of closed windows; windows before %d have closed", withdrawn, epochs, late, closed)
	}
}
