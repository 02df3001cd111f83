package queries

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

func sinkManager(t *testing.T, b *fakebus.Bus, sinks *fakebus.Sinks, owner string) *managed {
	t.Helper()
	return startManager(t, b, owner, func(c *manage.ManagerConfig) { c.Sinks = sinks })
}

// TestSinksOfAGroupedQuery: results are partitioned by key, and late rows and dead letters by their input partition.
func TestSinksOfAGroupedQuery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":25,"k":"b"}`}, []string{`{"t":31,"k":"a"}`, `{"t":2,"k":"a"}`, `broken`})
		if err := b.CreateTopic("out", 5); err != nil {
			t.Fatal(err)
		}
		sinks := b.Sinks()
		m := sinkManager(t, b, sinks, "one")
		m.create(strings.Replace(liveSpec, `"group_by"`, `"sink":{"topic":"out","key":"k","format":"json"},"late":{"topic":"late"},"on_error":{"topic":"dead"},"group_by"`, 1))
		m.wantResults(firstOne)
		m.stop()
		querytest.Append(t, b, 0, `{"t":50,"k":"b"}`)
		querytest.Append(t, b, 1, `{"t":50,"k":"b"}`)
		m = sinkManager(t, b, sinks, "two")
		synctest.Wait()
		second, third := `{"k":"b","n":1,"window_start":20,"window_end":30}`, `{"k":"a","n":1,"window_start":30,"window_end":40}`
		a, bee := sinks.KeyPartition([]byte("a"), 0, 5), sinks.KeyPartition([]byte("b"), 0, 5)
		querytest.WantRows(t, "out, a", querytest.Records(t, b, "out", a), "a="+firstOne, "a="+third)
		querytest.WantRows(t, "out, b", querytest.Records(t, b, "out", bee), "b="+second)
		querytest.WantRows(t, "late/0", querytest.Records(t, b, "late", 0))
		if late, dead := querytest.Records(t, b, "late", 1), querytest.Records(t, b, "dead", 1); len(late) != 1 || len(dead) != 1 ||
			!strings.Contains(late[0], `"offset":1`) || !strings.Contains(dead[0], `"offset":2`) {
			t.Errorf("late %v, dead %v", late, dead)
		}
		s := m.status("q")
		const want = `[{"log":"results","topic":"out","written":3},{"log":"late","topic":"late","written":1},{"log":"dead","topic":"dead","written":1}]`
		if got, err := json.Marshal(s.Sinks); string(got) != want {
			t.Errorf("sinks %s, %v", got, err)
		}
		m.must(m.Changes.Delete)
		if names := b.TopicNames(); !slices.Equal(names, []string{"dead", "in", "late", "out"}) {
			t.Errorf("topics: %v", names)
		}
		if docs := b.Stored(fakebus.DataShard, ""); len(docs) != 0 {
			t.Errorf("documents are left: %v", docs)
		}
		if docs := b.Stored(bus.MetaShard, "sink-position/"); len(docs) != 0 { // where fakebus has topics
			t.Errorf("positions are left: %v", docs)
		}
		m.stop()
	})
}

const firstOne = `{"k":"a","n":1,"window_start":0,"window_end":10}`

// TestSinkGone: a query whose sink topic was deleted fails with the name of the topic and a remedy, at the next row or
// start.
func TestSinkGone(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ sink, log, row string }{
		{`"sink":{"topic":"out"}`, "results", `{"a":1}`}, {`"on_error":{"topic":"out"}`, "dead letters", "broken"},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, []string{c.row})
			m := sinkManager(t, b, b.Sinks(), "one")
			m.create(`{"name":"q","source":{"topic":"in"},` + c.sink + `}`)
			if err := b.DeleteTopic(t.Context(), "out"); err != nil {
				t.Fatal(err)
			}
			querytest.Append(t, b, 0, c.row)
			for _, owner := range []string{"two", "three"} {
				if s := m.status("q"); s.State != "failed" || !strings.HasPrefix(s.Error, `topic "out", which the `+c.log+` are written to, was deleted: `) {
					t.Errorf("it is %s: %s", s.State, s.Error)
				}
				m.stop()
				m = sinkManager(t, b, b.Sinks(), owner)
			}
			m.must(m.restartAnyway)
			synctest.Wait()
			if n := len(querytest.Records(t, b, "out", 0)); n != 2 {
				t.Errorf("%d records after a restart", n)
			}
			m.stop()
		})
	}
}

// TestSinkReplaced: if the sink topic is deleted and recreated, the new topic gets the following rows, whether or not
// the node was running meanwhile.
func TestSinkReplaced(t *testing.T) {
	t.Parallel()
	for _, stopped := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, []string{`{"a":1}`})
			m := sinkManager(t, b, b.Sinks(), "one")
			m.create(`{"name":"q","source":{"topic":"in"},"sink":{"topic":"out"}}`)
			m.status("q")
			if stopped {
				m.stop()
			}
			if err := b.DeleteTopic(t.Context(), "out"); err != nil {
				t.Fatal(err)
			}
			if err := b.CreateTopic("out", 2); err != nil {
				t.Fatal(err)
			}
			if stopped {
				m = sinkManager(t, b, b.Sinks(), "two")
			}
			for a := range 3 {
				querytest.Append(t, b, 0, fmt.Sprintf(`{"a":%d}`, 2+a))
				if s := m.status("q"); s.State != "running" {
					t.Errorf("it is %s: %s", s.State, s.Error)
				}
			}
			querytest.WantRows(t, "out", querytest.Records(t, b, "out", 0), `-={"a":2}`, `-={"a":3}`, `-={"a":4}`)
			m.stop()
		})
	}
}

// TestSemantics12Stop: a query that is configured to stop at the first bad record does so, emits no wrong row, and
// reports its position.
func TestSemantics12Stop(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ spec, row, place string }{
		{strings.Replace(liveSpec, `"group_by"`, `"on_error":"stop","group_by"`, 1), `broken`, "in/0, offset 3: decode: "},
		{`{"name":"q","source":{"topic":"in"},"filter":"t > 5","on_error":"stop"}`, `{"t":"x"}`, "in/0, offset 3: filter: "},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":12,"k":"a"}`})
			m := startManager(t, b, "one")
			m.create(c.spec)
			before := m.status("q").Rows
			querytest.Append(t, b, 0, c.row)
			s := m.status("q")
			if s.State != "failed" || !strings.Contains(s.Error, c.place) || s.Rows != before || s.Rows.Out != 1 {
				t.Errorf("status %+v", s)
			}
			m.stop()
		})
	}
}

// brokenSinks panics on a single bad row.
type brokenSinks struct{ *fakebus.Sinks }

func (brokenSinks) KeyPartition([]byte, bus.KeyHash, int32) int32 { panic("broken") }

// TestSinkPanics: a panic in a sink fails only its own query.
func TestSinkPanics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":12,"k":"a"}`})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks = brokenSinks{b.Sinks()} })
		m.create(liveSpec[:len(liveSpec)-1] + `,"sink":{"topic":"out","key":"k"}}`)
		if s := m.status("q"); s.State != stateFailed || !strings.Contains(s.Error, "broken") {
			t.Errorf("it is %s: %s", s.State, s.Error)
		}
		m.stop()
	})
}
