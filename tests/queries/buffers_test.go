package queries

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/memory"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// withNodeBudget runs a test on a node of 128 MiB, which has room for one busy query. The pools of queries have to be
// empty after it.
func withNodeBudget(t *testing.T, test func(*testing.T, *managed, *memory.Budget)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, node := querytest.Bus(t, nil), memory.NewBudget(128<<20)
		m := startManager(t, b, "one", withCopies(b), func(c *manage.ManagerConfig) {
			c.Memory, c.StateBytes, c.Sinks = node, 1<<30, b.Sinks()
		})
		stop := sync.OnceFunc(m.stop)
		defer stop()
		test(t, m, node)
		stop()
		node.Balance()
		for _, use := range []memory.Use{memory.QueryBuffers, memory.SpillableState, memory.PinnedState} {
			if used := node.Pool(use).Used(); used != 0 {
				t.Errorf("%d bytes are left in %s", used, use)
			}
		}
	})
}

// appendWideKeys appends manyKeys records of a kilobyte at once.
func appendWideKeys(t *testing.T, b *fakebus.Bus) {
	var rows []string
	for i := range manyKeys {
		rows = append(rows, fmt.Sprintf(`{"t":1,"k":"%01000d"}`, i))
	}
	querytest.Append(t, b, 0, rows...)
	time.Sleep(time.Minute)
}

func TestIdleStateSpillsWhenKeysTakeTheMemory(t *testing.T) {
	for name, members := range map[string]string{
		"groups": `"emit":"changes","max_disk_bytes":"1GB"}`,
		"window": `"window":{"tumbling":"1h"}}`,
	} {
		t.Run(name, func(t *testing.T) {
			withNodeBudget(t, func(t *testing.T, m *managed, node *memory.Budget) {
				m.create(countsByKey + members)
				appendWideKeys(t, m.bus)
				pool := node.Pool(memory.SpillableState)
				if m.status("q").StateSpilled || pool.Used() < manyKeys*1000 {
					t.Errorf("with enough memory, the pool has %d bytes: %+v", pool.Used(), m.status("q"))
				}
				node.Pool(memory.Keys).Add(node.Total())
				node.Balance()
				synctest.Wait()
				if s := m.status("q"); !s.StateSpilled || s.State != stateRunning || pool.Used() > pool.Limit() {
					t.Errorf("under pressure, the pool has %d bytes: %+v", pool.Used(), s)
				}
			})
		})
	}
}

func TestPinnedStateMayExceedItsPool(t *testing.T) {
	withNodeBudget(t, func(t *testing.T, m *managed, node *memory.Budget) {
		node.Pool(memory.Keys).Add(node.Total())
		m.create(strings.TrimSuffix(distinctKeys, ",") + "}")
		appendWideKeys(t, m.bus)
		pool := node.Pool(memory.PinnedState)
		if s := m.status("q"); s.State != stateRunning || s.Rows.In != manyKeys || pool.Used() <= pool.Limit() {
			t.Errorf("the pool has %d of %d bytes: %+v", pool.Used(), pool.Limit(), s)
		}
	})
}
