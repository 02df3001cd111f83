package queries

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/internal/feature"
	"leat/queries/manage"
	"leat/queries/querytest"
)

// mustEdit changes the spec of "q", which has to keep its state.
func (m *managed) mustEdit(spec string) {
	m.t.Helper()
	if _, err := m.edit(spec); err != nil {
		m.t.Fatal(err)
	}
}

// wantRebuild checks that an edit is refused because of the given members.
func (m *managed) wantRebuild(spec string, pointers ...string) {
	m.t.Helper()
	_, err := m.edit(spec)
	if f := fault.As(err); f == nil || f.Code != codeIncompatible || fmt.Sprint(f.Detail["differences"]) != fmt.Sprint(pointers) {
		m.t.Errorf("%s: %v, want a refusal because of %s", spec, err, pointers)
	}
}

// beforeTheUpgrade makes a manager act as part of a cluster that still has a node of the previous release.
func beforeTheUpgrade(c *manage.ManagerConfig) {
	c.Require = func(_ context.Context, f feature.Feature) error { return feature.Oldest.Require(f) }
}

// recordsAt returns records of the key "a" with the given event times.
func recordsAt(times ...int64) (records []string) {
	for _, t := range times {
		records = append(records, fmt.Sprintf(`{"t":%d,"k":"a"}`, t))
	}
	return records
}

// countOf returns a row of liveSpec.
func countOf(start int64, n int) string {
	return fmt.Sprintf(`{"k":"a","n":%d,"window_start":%d,"window_end":%d}`, n, start, start+10)
}

// TestEditOfDelays: a longer delay reopens no window and applies to the open ones. A shorter one closes them at once.
func TestEditOfDelays(t *testing.T) {
	t.Parallel()
	const inSQL = `{"name":"q","sql":"SELECT k, count(*) AS n, window_start, window_end FROM tumble(\"in\", t, '10ms') ` +
		`GROUP BY k, window_start, window_end","tables":{"in":{"columns":{"t":"bigint","k":"text"},"event_time":"t"}}}`
	for name, c := range map[string]struct{ spec, after, option string }{
		"out of order":         {liveSpec, `"event_time":"t"`, "max_out_of_orderness"},
		"lateness of a window": {liveSpec, `"tumbling":10`, "allowed_lateness"},
		"lateness of a query":  {liveSpec, `"name":"q"`, "allowed_lateness"},
		"table in SQL":         {inSQL, `"event_time":"t"`, "max_out_of_orderness"},
		"lateness in SQL":      {inSQL, `"name":"q"`, "allowed_lateness"},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			delayed := func(ms int) string {
				return strings.Replace(c.spec, c.after, fmt.Sprintf("%s,%q:%d", c.after, c.option, ms), 1)
			}
			b := querytest.Bus(t, recordsAt(1, 2, 12))
			m := startManager(t, b, "one")
			defer func() { m.stop() }()
			m.create(c.spec)
			m.wantResults(countOf(0, 2))
			m.mustEdit(delayed(30))
			querytest.Append(t, b, 0, recordsAt(3, 25)...)
			synctest.Wait()
			m.stop()
			m = startManager(t, b, "two")
			querytest.Append(t, b, 0, recordsAt(4, 13, 41)...)
			m.wantResults(countOf(0, 2))
			if s := m.status("q"); s.Rows.Late != 2 {
				t.Errorf("rows %+v", s.Rows)
			}
			m.mustEdit(delayed(15))
			m.wantResults(countOf(0, 2), countOf(10, 2))

			// The delay that counts is that of the last job, not that of the last spec.
			if err := m.Changes.Pause(t.Context(), "q"); err != nil {
				t.Fatal(err)
			}
			m.mustEdit(c.spec)
			m.mustEdit(delayed(100))
			if err := m.Changes.Resume(t.Context(), "q"); err != nil {
				t.Fatal(err)
			}
			querytest.Append(t, b, 0, recordsAt(14, 26, 131)...)
			m.wantResults(countOf(0, 2), countOf(10, 2), countOf(20, 2))
			if s := m.status("q"); s.Rows.Late != 3 {
				t.Errorf("rows %+v", s.Rows)
			}
		})
	}
}

// TestEditOfMaxDelay: the watermark may change from event times to append times and back.
func TestEditOfMaxDelay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		with := func(option string) string {
			return strings.Replace(liveSpec, `"event_time":"t"`, `"event_time":"t",`+option, 1)
		}
		now := time.Now().UnixMilli()
		b := querytest.Bus(t, nil)
		b.SetTime(now)
		querytest.Append(t, b, 0, recordsAt(now-5000, now-4000)...)
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(liveSpec)
		rows := []string{countOf(now-5000, 1)}
		m.wantResults(rows...)

		m.mustEdit(with(`"max_delay":"1m"`))
		querytest.Append(t, b, 0, recordsAt(now-5000, now-1000, now-4000)...)
		m.wantResults(rows...)
		m.mustEdit(with(`"max_delay":"3s"`))
		rows = append(rows, countOf(now-4000, 2))
		m.wantResults(rows...)

		m.mustEdit(droppingLateRows(liveSpec)) // the append times must not count as event times
		querytest.Append(t, b, 0, recordsAt(now-4000, now-1000, now)...)
		m.wantResults(append(rows, countOf(now-1000, 2))...)
		if s := m.status("q"); s.Rows.Late != 2 {
			t.Errorf("rows %+v", s.Rows)
		}
	})
}

// TestEditOfDelaysInAJoin: a row that has been emitted without a partner does not get one after the edit.
func TestEditOfDelaysInAJoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const spec = `{"name":"q","join":{"type":"left","on":[["a","b"]],"window":{"within":5},` +
			`"left":{"topic":"in","event_time":"t"},"right":{"topic":"in","event_time":"t"}},"select":{"l":"left.t","r":"right.t"}}`
		b := querytest.Bus(t, []string{`{"t":1,"a":1}`, `{"t":20,"a":2}`})
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(spec)
		m.wantResults(`{"l":1,"r":null}`)
		m.mustEdit(strings.Replace(spec, `"within":5`, `"within":5,"allowed_lateness":50`, 1))
		querytest.Append(t, b, 0, `{"t":2,"b":1}`, `{"t":60,"a":3}`, `{"t":22,"b":2}`, `{"t":78,"a":4}`)
		m.wantResults(`{"l":1,"r":null}`, `{"l":20,"r":22}`, `{"l":22,"r":null}`)
	})
}

// TestEditOfASourceFilter: a window that has rows of the old filter is null, and a later one has those of the new one.
func TestEditOfASourceFilter(t *testing.T) {
	t.Parallel()
	for name, spec := range map[string]string{
		"window": liveSpec,
		"stage": named("q", `"with":{"s":{`+timedIn+`,"select":{"k":"k"}}},"source":{"query":"s"},"group_by":["k"],`+
			`"window":{"tumbling":10},"aggregate":{"n":"count()"}`),
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			b := querytest.Bus(t, []string{`{"t":1,"k":"a","v":9}`})
			m := startManager(t, b, "one")
			defer m.stop()
			m.create(spec)
			m.mustEdit(strings.Replace(spec, `"event_time":"t"`, `"event_time":"t","filter":"v != 9"`, 1))
			querytest.Append(t, b, 0, `{"t":3,"k":"a","v":1}`, `{"t":10,"k":"a","v":1}`, `{"t":11,"k":"a","v":9}`,
				`{"t":20,"k":"a","v":1}`)
			m.wantResults(`{"k":"a","n":null,"window_start":0,"window_end":10}`, countOf(10, 1))
		})
	}
}

// TestFiltersOfStoredSources: the rows of a table, and rows that wait with all their fields, need a rebuild.
func TestFiltersOfStoredSources(t *testing.T) {
	t.Parallel()
	const left = `"on":[["k","k"]],"left":{"topic":"in","event_time":"t"}`
	for _, c := range []struct{ members, pointer string }{
		{`"source":{"topic":"in","table":{"key":"k"}@}`, "/source"},
		{`"source":{"topic":"in","table":{"insert_only":true}@},"aggregate":{"n":"count()"},"max_state_bytes":1000000`, "/source"},
		{`"join":{` + left + `,"right":{"topic":"in","event_time":"t","table":{"ttl":"1d"}@}},"select":{"v":"right.v"}`, "/join"},
		{`"join":{` + left + `,"right":{"topic":"in","until":"end"@}},"select":{"v":"right.v"}`, "/join"},
		{`"source":{"topic":"in"@},"distinct":{"by":"k","within":10},"select":{"k":"k"}`, "/source"},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := startManager(t, querytest.Bus(t, recordsAt(1)), "one")
			defer m.stop()
			m.create(named("q", strings.Replace(c.members, "@", "", 1)))
			m.wantRebuild(named("q", strings.Replace(c.members, "@", `,"filter":"v != 9"`, 1)), c.pointer)
		})
	}
}

// TestEditOfOnError: a query that has stopped at a bad record continues with its open windows.
func TestEditOfOnError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		stops := strings.Replace(liveSpec, `"group_by"`, `"on_error":"stop","group_by"`, 1)
		b := querytest.Bus(t, recordsAt(1))
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(liveSpec)
		m.mustEdit(stops)
		querytest.Append(t, b, 0, `{"t":"soon"}`)
		querytest.Append(t, b, 0, recordsAt(2, 12)...)
		if s := m.status("q"); s.State != stateFailed {
			t.Fatalf("status %+v", s)
		}
		m.mustEdit(liveSpec)
		m.wantResults(countOf(0, 2))
		if s := m.status("q"); s.State != stateRunning || s.Rows.DeadLettered != 1 {
			t.Errorf("status %+v", s)
		}
	})
}
