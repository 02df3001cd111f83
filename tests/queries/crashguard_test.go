package queries

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors"
	"leat/internal/testenv"
	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// A query is paused after pauseAfter crashes if it was catching up alone, and after pauseAllAfter in any case.
const pauseAfter, pauseAllAfter = 3, 6

// fakeCrashLog is the CrashLog of one process.
type fakeCrashLog struct {
	before []string

	mu  sync.Mutex
	ids []string
}

func (l *fakeCrashLog) Crash() (string, []string) { return "ran out of memory", l.before }

func (l *fakeCrashLog) Set(ids []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ids = ids
}

func (l *fakeCrashLog) listed() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ids
}

// crashingValues has namespaces that are slow to read. The suffix of a name is the delay. If the name begins with
// "fatal", the process crashes after that delay.
type crashingValues struct {
	engine.Namespaces
	crashed chan struct{}
	crash   func()
}

func (v *crashingValues) Fresh(ctx context.Context, namespace string) error {
	kind, after, _ := strings.Cut(namespace, "_")
	d, _ := time.ParseDuration(after)
	select {
	case <-time.After(d):
		if kind != "fatal" {
			return nil
		}
		v.crash()
		<-ctx.Done()
	case <-ctx.Done():
	}
	return ctx.Err()
}

// crashingCluster runs one process at a time, on each of its nodes in turn. Each node has its own crash log.
type crashingCluster struct {
	t         *testing.T
	bus       *fakebus.Bus
	logs      [][]string // by node: the list at its crash
	processes int
	harmless  bool // no namespace crashes the process any more
}

// newCrashingCluster creates the queries q0, q1 and so on, each with a lookup in the namespace at that index.
func newCrashingCluster(t *testing.T, nodes int, namespaces ...string) *crashingCluster {
	c := &crashingCluster{t: t, bus: querytest.Bus(t, []string{`{"k":"a"}`}), logs: make([][]string, nodes)}
	m := manage.NewManager(manage.ManagerConfig{Topics: c.bus, Docs: c.bus, SinkKinds: connectors.SinkKinds(), Clock: querytest.BubbleClock{}, Owner: "creator"})
	for i, name := range namespaces {
		spec := fmt.Sprintf(`{"name":"q%d","source":{"topic":"in"},"lookup":{"kv":%q,"key":"k","as":"v","type":"left"}}`,
			i, name)
		if _, _, _, err := m.Changes.Create(t.Context(), []byte(spec)); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func (c *crashingCluster) start(node int, leads bool) (*managed, *fakeCrashLog, *crashingValues) {
	c.processes++
	log := &fakeCrashLog{before: c.logs[node]}
	values := &crashingValues{Namespaces: &fakebus.Values{}, crashed: make(chan struct{})}
	values.crash = sync.OnceFunc(func() { close(values.crashed) })
	c.logs[node] = nil
	m := startManager(c.t, c.bus, fmt.Sprint("process", c.processes), func(config *manage.ManagerConfig) {
		config.Crashes, config.Values = log, values
		if c.harmless {
			config.Values = values.Namespaces
		}
		if !leads {
			config.Leaders = nodeLeadership{&leadership{}, "follower"}
		}
	})
	return m, log, values
}

// runUntilUp restarts processes until one survives for an hour, and returns it with the number of crashes before.
func (c *crashingCluster) runUntilUp() (up *managed, crashes int) {
	for ; crashes < 20; crashes++ {
		node := crashes % len(c.logs)
		m, log, values := c.start(node, true)
		select {
		case <-time.After(time.Hour):
			return m, crashes
		case <-values.crashed:
		}
		c.logs[node] = log.listed()
		m.stop()
		if len(c.logs) > 1 { // the node returns as a follower
			follower, _, _ := c.start(node, false)
			synctest.Wait()
			follower.stop()
		}
	}
	c.t.Fatal("the node does not come up")
	return nil, crashes
}

// TestCrashLoopPausesTheQuery: the queries that crash a node are paused after a few times, and all others run.
func TestCrashLoopPausesTheQuery(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, c := range []struct {
		name       string
		nodes      int
		namespaces []string
		crashes    int // at most
	}{
		{"alone", 1, []string{"fatal_1ms"}, 3},
		{"beside quick ones", 1, []string{"slow_0s", "fatal_5s", "slow_1s"}, 3},
		{"before the others have started", 1, []string{"slow_1s", "slow_2s", "fatal_1ms", "slow_1s"}, 3},
		{"beside one with a long backlog", 1, []string{"fatal_1s", "slow_5m"}, 4},
		{"two of them", 1, []string{"fatal_1s", "slow_3s", "fatal_1s"}, 4},
		{"on each node in turn", 3, []string{"slow_1s", "fatal_1ms"}, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, crashes := newCrashingCluster(t, c.nodes, c.namespaces...).runUntilUp()
				defer m.stop()
				if crashes < pauseAfter || crashes > c.crashes {
					t.Errorf("%d crashes", crashes)
				}
				for i, s := range m.Status.List(t.Context()) {
					if strings.HasPrefix(c.namespaces[i], "fatal") {
						if s.State != statePaused || !strings.Contains(s.Error, "ran out of memory") ||
							!strings.Contains(s.Error, "lower --max-state-bytes") {
							t.Errorf("%s is %s: %q", c.namespaces[i], s.State, s.Error)
						}
					} else if s.State != stateRunning || s.Rows.Out != 1 || s.Error != "" || len(s.Warnings) > 0 {
						t.Errorf("%s is %s with %d rows: %q %q", c.namespaces[i], s.State, s.Rows.Out, s.Error, s.Warnings)
					}
				}
			})
		})
	}
}

// TestResumeAfterCrashes: a query that is resumed is paused again by the next crash, and loses its count when it
// catches up.
func TestResumeAfterCrashes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCrashingCluster(t, 1, "fatal_1s")
		resume := func(m *managed) {
			m.stop()
			if err := m.Changes.Resume(t.Context(), "q0"); err != nil {
				t.Fatal(err)
			}
		}
		m, _ := c.runUntilUp()
		resume(m)
		m, crashes := c.runUntilUp()
		if s := m.status("q0"); crashes != 1 || s.State != statePaused {
			t.Errorf("%s after %d crashes", s.State, crashes)
		}
		resume(m)
		c.harmless = true
		m, _ = c.runUntilUp()
		defer m.stop()
		q, _ := m.catalogue.Find("q0")
		if s := m.status("q0"); s.State != stateRunning || s.Rows.Out != 1 || s.Error != "" || q.Crashes != nil {
			t.Errorf("%s with %d rows, %q, %+v", s.State, s.Rows.Out, s.Error, q.Crashes)
		}
	})
}

// TestOtherCrashesPauseNothing: repeated crashes for another reason are not blamed on queries that have caught up, even
// if another node reports an old crash for them.
func TestOtherCrashesPauseNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCrashingCluster(t, 2, "slow_1s")
		for range 2 * pauseAllAfter {
			m, log, _ := c.start(0, true)
			q, _ := m.catalogue.Find("q0")
			c.logs[1] = []string{q.ID}
			time.Sleep(5 * time.Second)
			follower, _, _ := c.start(1, false)
			time.Sleep(time.Second)
			c.logs[0] = slices.Clone(log.listed())
			if s := m.status("q0"); s.State != stateRunning || len(s.Warnings) > 0 || len(c.logs[0]) > 0 {
				t.Errorf("%s, %q, listed: %v", s.State, s.Warnings, c.logs[0])
			}
			follower.stop()
			m.stop()
		}
	})
}
