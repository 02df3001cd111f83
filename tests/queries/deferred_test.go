package queries

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/stored/checkpoint"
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
		return startManager(t, b, "any", func(c *manage.ManagerConfig) {
			c.Options = engine.Options{BatchRows: 5, EpochRows: 5, EpochBytes: 100, Backlog: 1, SaveInterval: time.Hour}
		})
	}
	crashed := false
	b.Watch(func(t bus.Txn) {
		if len(t.Puts) == 1 && strings.HasPrefix(t.Puts[0].Key, checkpoint.Key("")) {
			c, _ := bus.DecodeDoc[checkpoint.Checkpoint](t.Puts[0])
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
	time.Sleep(time.Second) // so that the node has started before the last commit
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
		if _, _, _, err := m.Changes.Edit(t.Context(), []byte(edited)); err != nil {
			t.Fatal(err)
		}
		m = restart()
		defer m.stop()
		m.wantResults(windowRow(0, 10), windowRow(10, 10), windowRow(20, 10),
			`{"k":"a","n":null,"window_start":30,"window_end":40}`, windowRow(40, 5))
		if s := m.status("q"); strings.Contains(fmt.Sprint(s.Warnings), engine.RecomputedWarning) ||
			s.Rows.In != 60 || s.Rows.Filtered != 12 {
			t.Errorf("rows %+v, warnings %q", s.Rows, s.Warnings)
		}
	})
}

// TestDeferredStateProtectsRecords: the records since the last save are protected while the query does not run,
// and the open windows are those of that save. A query that has caught up has saved its state, and stops at once.
func TestDeferredStateProtectsRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, restart := crashedInBacklog(t)
		want := map[bus.TopicPartition][]bus.OffsetRange{{Topic: "in"}: {{From: 0, To: math.MaxInt64}}}
		open, err := m.Previews.OpenWindows(t.Context(), "q", 10)
		if err != nil {
			t.Fatal(err)
		}
		querytest.WantRows(t, "open windows", open.Rows)
		if got := m.Replays.Replayed(t.Context(), []string{"in"})[bus.TopicPartition{Topic: "in"}]; len(got) != 1 || got[0].To != 35 {
			t.Errorf("a query that seems to be running keeps %v", got)
		}
		time.Sleep(4 * time.Second) // longer than a running query takes between two commits
		for range 2 {
			if got := m.Replays.Replayed(t.Context(), []string{"in"}); !reflect.DeepEqual(got, want) {
				t.Errorf("the query keeps %v, want %v", got, want)
			}
			time.Sleep(30 * 24 * time.Hour)
		}
		m.must(m.Changes.Pause)
		if s := m.status("q"); !strings.Contains(fmt.Sprint(s.Warnings), `these records of "in"`) {
			t.Errorf("warnings %q", s.Warnings)
		}
		m.must(m.Changes.Resume)
		m = restart()
		if s, got := m.status("q"), m.Replays.Replayed(t.Context(), []string{"in"}); s.Rows.In != 60 || len(got) > 0 {
			t.Errorf("after %d records, the query would read %v again", s.Rows.In, got)
		}
		began := time.Now()
		m.stop()
		if time.Since(began) > 0 {
			t.Errorf("it takes %v to stop", time.Since(began))
		}
	})
}

// TestPauseAfterACrashInABacklog: a query that is paused before it has recovered still saves its state, so that the
// records it has read can be deleted.
func TestPauseAfterACrashInABacklog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, restart := crashedInBacklog(t)
		if err := m.Changes.Pause(t.Context(), "q"); err != nil {
			t.Fatal(err)
		}
		m = restart()
		defer m.stop()
		if s, got := m.status("q"), m.Replays.Replayed(t.Context(), []string{"in"}); s.State != statePaused || s.Rows.In != 35 ||
			len(got) > 0 {
			t.Errorf("the query is %s after %d records, and would read %v again", s.State, s.Rows.In, got)
		}
		if err := errors.Join(m.bus.Trim("in", 0, 35), m.Changes.Resume(t.Context(), "q")); err != nil {
			t.Fatal(err)
		}
		m.wantResults(windowRow(0, 10), windowRow(10, 10), windowRow(20, 10), windowRow(30, 10), windowRow(40, 10))
	})
}

// lossyReads is a bus whose reads fail permanently from a given offset on. A negative offset turns that off.
type lossyReads struct {
	*fakebus.Bus
	from *atomic.Int64
}

func (b lossyReads) Read(topic string, p int32, from log.Offset, most int, buf []byte) (log.Frames, error) {
	if bad := b.from.Load(); topic == "in" && bad >= 0 && int64(from) >= bad {
		return log.Frames{}, fault.New(fault.Corrupt, "corrupt_record", "the record is damaged")
	}
	return b.Bus.Read(topic, p, from, most, buf)
}

// TestFailureInABacklogLosesNothing: whatever makes a query fail, the records that its status shows as read can be
// deleted. Once the cause is removed, the query has all rows. Memory limits only make it fail if it cannot spill.
func TestFailureInABacklogLosesNothing(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const keys, small = 4000, 100_000
	for _, cause := range []string{"max_disk_bytes", "max_state_bytes", "the limit of the node", "a damaged record"} {
		for _, window := range []string{`{"tumbling":100000}`, `{"session":100000}`} {
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, nil)
				for at := range keys {
					querytest.Append(t, b, 0, fmt.Sprintf(`{"t":%d,"k":"%040d"}`, at, at))
				}
				querytest.Append(t, b, 0, `{"t":900000,"k":"end"}`)
				text := func(limit, disk int) string {
					return named("q", fmt.Sprintf(`"source":{"topic":"in","event_time":"t"},"group_by":["k"],"window":%s,`+
						`"aggregate":{"n":"count()"},"max_state_bytes":%d,"max_disk_bytes":%d`, window, limit, disk))
				}
				var damaged atomic.Int64
				limit, disk, budget, copies := 1<<30, 1<<30, int64(0), func(*manage.ManagerConfig) {}
				damaged.Store(-1)
				switch cause {
				case "max_disk_bytes":
					limit, disk, copies = small, small, withCopies(b)
				case "max_state_bytes":
					limit = small
				case "the limit of the node":
					budget = small
				default:
					damaged.Store(keys / 2)
				}
				configure := func(c *manage.ManagerConfig) {
					c.Topics, c.StateBytes = lossyReads{b, &damaged}, budget
					c.Options = engine.Options{
						BatchRows: 50, EpochRows: 50, EpochBytes: 1000, ReadBytes: 1000, Backlog: 1, SaveInterval: time.Hour,
					}
				}
				m := startManager(t, b, "one", configure, copies)
				m.create(text(limit, disk))
				settle()
				s := m.status("q")
				if s.State != stateFailed || s.Partitions[0].Offset == 0 {
					t.Fatalf("%s, %s: the query is %s at offset %d", cause, window, s.State, s.Partitions[0].Offset)
				}
				m.stop()
				if err := b.Trim("in", 0, log.Offset(s.Partitions[0].Offset)); err != nil {
					t.Fatal(err)
				}
				if _, err := m.edit(text(1<<31, 1<<31)); err != nil {
					t.Fatal(err)
				}
				budget = 0
				damaged.Store(-1)
				m = startManager(t, b, "two", configure, copies)
				defer m.stop()
				settle()
				if s = m.status("q"); s.Rows.Out != keys || s.State != stateRunning {
					t.Errorf("%s, %s: the query is %s with %d rows: %s", cause, window, s.State, s.Rows.Out, s.Error)
				}
			})
		}
	}
}
