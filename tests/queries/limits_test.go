package queries

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/manage/status"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// startWithDisk starts a manager whose queries can spill to disk.
func startWithDisk(t *testing.T, b *fakebus.Bus, budget int64) *managed {
	return startManager(t, b, "one", withCopies(b), func(c *manage.ManagerConfig) { c.StateBytes = budget })
}

// withCopies gives each job a local copy, as a node does, so that its state can spill to disk.
func withCopies(b *fakebus.Bus) func(*manage.ManagerConfig) {
	var copies sync.Map // by the ID of the query
	return func(c *manage.ManagerConfig) {
		c.HoldCopy = func(id string) engine.Copy {
			held, _ := copies.LoadOrStore(id, &fakebus.Copy{Bus: b, ID: id})
			return held.(*fakebus.Copy)
		}
	}
}

// appendKeys appends records with the keys from first to end, in steps that the query reads one by one.
func appendKeys(t *testing.T, b *fakebus.Bus, first, end int) {
	const step = 100
	for ; first < end; first += step {
		var rows []string
		for i := first; i < first+step; i++ {
			rows = append(rows, fmt.Sprintf(`{"t":1,"k":"key-%d"}`, i))
		}
		querytest.Append(t, b, 0, rows...)
		synctest.Wait()
	}
}

const (
	countsByKey = `{"name":"q","source":{"topic":"in","event_time":"t"},"group_by":["k"],"aggregate":{"n":"count()"},`
	// distinctKeys lists the values of only one group, so its state has to stay in memory.
	distinctKeys = `{"name":"q","source":{"topic":"in","event_time":"t"},"aggregate":{"all":"collect_set(k)"},` +
		`"window":{"tumbling":"1h"},`
	manyKeys = 3000
)

// TestAdviceAtALimit: a query warns before it fails at a limit, and continues when the advice is followed.
func TestAdviceAtALimit(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ member, query string }{
		{"max_state_bytes", distinctKeys},
		{"max_disk_bytes", countsByKey + `"emit":"changes",`},
		{"max_disk_bytes", countsByKey + `"window":{"tumbling":"1h"},"max_state_bytes":10000,`},
		{"max_disk_bytes", countsByKey + `"window":{"session":"1h"},"max_state_bytes":10000,`},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, nil)
			m := startWithDisk(t, b, 0)
			defer m.stop()
			with := func(size string) string { return fmt.Sprintf(`%s%q:%q}`, c.query, c.member, size) }
			edit := func(size string) status.Status {
				if _, _, _, err := m.Changes.Edit(t.Context(), []byte(with(size))); err != nil {
					t.Fatal(err)
				}
				return m.status("q")
			}
			m.create(with("1GiB"))
			appendKeys(t, b, 0, manyKeys)
			s := m.status("q")
			used := map[string]int64{"max_state_bytes": s.StateMemoryBytes, "max_disk_bytes": s.StateDiskBytes}[c.member]
			if s.Warnings != nil || used == 0 {
				t.Fatalf("far below %s: %+v", c.member, s)
			}
			tight := fmt.Sprint(used*10/9, " B")
			if s = edit(tight); !strings.Contains(s.StateWarning, c.member) || len(s.Warnings) != 1 {
				t.Errorf("at 90 %% of %s: %+v", c.member, s)
			}
			appendKeys(t, b, manyKeys, 2*manyKeys)
			if s = m.status("q"); s.State != stateFailed || !strings.Contains(s.Error, c.member) ||
				!strings.Contains(s.Error, "PUT /queries/q?state=keep") || s.StateDiskBytes > used*10/9 || s.StateMemoryBytes != 0 {
				t.Errorf("above %s: %+v", c.member, s)
			}
			if s = edit("2GiB"); s.State != stateRunning || s.Rows.In != 2*manyKeys || s.Warnings != nil {
				t.Errorf("after %s was raised: %+v", c.member, s)
			}
		})
	}
}

// TestStatusOfStateOnDisk: a query spills at either memory limit, and its status says where the state is.
func TestStatusOfStateOnDisk(t *testing.T) {
	t.Parallel()
	const keys, memory = 4 * manyKeys, 512 << 10
	for limit, budget := range map[string]int64{`"max_state_bytes":"512KiB"`: 0, `"max_disk_bytes":"1GB"`: memory} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, nil)
			m := startWithDisk(t, b, budget)
			defer m.stop()
			m.create(countsByKey + `"emit":"changes",` + limit + "}")
			appendKeys(t, b, 0, keys)
			appendKeys(t, b, 0, 1000)
			s := m.status("q")
			if s.State != stateRunning || s.Rows.Out != keys+1000 || s.Warnings != nil || !s.StateSpilled ||
				s.StateBytes <= memory || s.StateMemoryBytes > memory*3/2 || s.StateDiskBytes == 0 || s.StateMisses == 0 ||
				s.Checkpoint.StateLogBytes < s.StateDiskBytes {
				t.Errorf("%s: %+v", limit, s)
			}
		})
	}
}

// TestDiskLimitWithoutKeyedState: a disk limit causes a warning if the query has no state that could spill.
func TestDiskLimitWithoutKeyedState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`})
		m := startWithDisk(t, b, 0)
		defer m.stop()
		m.create(distinctKeys + `"max_disk_bytes":1}`)
		if s := m.status("q"); s.State != stateRunning || len(s.Warnings) == 0 || !strings.Contains(s.Warnings[0], "no effect") {
			t.Errorf("status %+v", s)
		}
	})
}
