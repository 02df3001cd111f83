package queries

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/fakebus"
	"leat/queries/querytest"
)

// crashedInBacklog returns a manager that does not run, with a query whose node has crashed after 35 of 60 records. The
// query has written three windows, and has never saved its state.
func crashedInBacklog(t *testing.T) (m *managed, restart func() *managed) {
	var records []string
	for at := range 60 {
		records = append(records, fmt.Sprintf(`{"t":%d,"k":"a"}`, at))
	}
	b := querytest.Bus(t, records)
	restart = func() *managed {
		return startManager(t, b, "any", func(c *ManagerConfig) {
			c.Options = engine.Options{BatchRows: 5, EpochRows: 5, EpochBytes: 100, Backlog: 1, SaveInterval: time.Hour}
		})
	}
	crashed := false
	b.Watch(func(t bus.Txn) {
		if len(t.Puts) == 1 && strings.HasPrefix(t.Puts[0].Key, engine.CheckpointKey("")) {
			c, _ := bus.DecodeDoc[engine.Checkpoint](t.Puts[0])
			crashed = c.Rows.In == 35
		}
	})
	b.Interfere(func(int, bus.Txn) fakebus.Outcome {
		if crashed {
			return fakebus.Refused
		}
		return fakebus.Pass
	})
	m = restart()
	m.create(liveSpec)
	m.stop()
	b.Interfere(nil)
	return m, restart
}

func windowRow(start, n int) string {
	return fmt.Sprintf(`{"k":"a","n":%d,"window_start":%d,"window_end":%d}`, n, start, start+10)
}

// TestEditAfterACrashInABacklog: the records before the checkpoint are processed again by the old spec, and only the
// later ones by the new spec.
func TestEditAfterACrashInABacklog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, restart := crashedInBacklog(t)
		edited := strings.Replace(liveSpec, `"group_by"`, `"filter":"t % 2 == 1","group_by"`, 1)
		if _, _, _, err := m.Edit(t.Context(), []byte(edited)); err != nil {
			t.Fatal(err)
		}
		m = restart()
		defer m.stop()
		m.wantResults(windowRow(0, 10), windowRow(10, 10), windowRow(20, 10), windowRow(30, 8), windowRow(40, 5))
		if s := m.status("q"); strings.Contains(fmt.Sprint(s.Warnings), engine.RecomputedWarning) ||
			s.Rows.In != 60 || s.Rows.Filtered != 12 {
			t.Errorf("rows %+v, warnings %q", s.Rows, s.Warnings)
		}
	})
}

// TestDeferredStateFromOutside: the records since the last save are protected for some minutes, and the open windows
// are those of that save. A query that has caught up has saved its state, and stops at once.
func TestDeferredStateFromOutside(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, restart := crashedInBacklog(t)
		want := map[bus.TopicPartition][]bus.OffsetRange{{Topic: "in"}: {{From: 0, To: 35}}}
		if got := m.Replayed(t.Context(), []string{"in"}); !reflect.DeepEqual(got, want) {
			t.Errorf("the query would read %v again, want %v", got, want)
		}
		open, err := m.OpenWindows(t.Context(), "q", 10)
		if err != nil {
			t.Fatal(err)
		}
		querytest.WantRows(t, "open windows", open.Rows)
		time.Sleep(maxReplayAge + time.Second)
		if got := m.Replayed(t.Context(), []string{"in"}); len(got) > 0 {
			t.Errorf("a query that does not run still keeps %v", got)
		}
		m = restart()
		if s, got := m.status("q"), m.Replayed(t.Context(), []string{"in"}); s.Rows.In != 60 || len(got) > 0 {
			t.Errorf("after %d records, the query would read %v again", s.Rows.In, got)
		}
		began := time.Now()
		if m.stop(); time.Since(began) > 0 {
			t.Errorf("it takes %v to stop", time.Since(began))
		}
	})
}

// TestPauseAfterACrashInABacklog: a query that is paused before it has recovered saves its state nevertheless. So the
// records that it has read can be deleted.
func TestPauseAfterACrashInABacklog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, restart := crashedInBacklog(t)
		if err := m.Pause(t.Context(), "q"); err != nil {
			t.Fatal(err)
		}
		m = restart()
		defer m.stop()
		if s, got := m.status("q"), m.Replayed(t.Context(), []string{"in"}); s.State != statePaused || s.Rows.In != 35 ||
			len(got) > 0 {
			t.Errorf("the query is %s after %d records, and would read %v again", s.State, s.Rows.In, got)
		}
		if err := errors.Join(m.bus.Trim("in", 0, 35), m.Resume(t.Context(), "q")); err != nil {
			t.Fatal(err)
		}
		m.wantResults(windowRow(0, 10), windowRow(10, 10), windowRow(20, 10), windowRow(30, 10), windowRow(40, 10))
	})
}
