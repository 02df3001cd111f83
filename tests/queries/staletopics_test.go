package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/log"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
)

// newTopicScene returns a staleScene without a source, in which query "q" reads the topic "in" and fails at v = 0.
func newTopicScene(t *testing.T) (*staleScene, *leadership) {
	s := &staleScene{T: t, bus: fakebus.New()}
	s.check(s.bus.CreateTopic("in", 2))
	leaders := &leadership{changed: make(chan struct{})}
	for _, node := range []string{"one", "two"} {
		m := startManager(t, s.bus, node, func(c *manage.ManagerConfig) { c.Leaders = nodeLeadership{leaders, node} })
		t.Cleanup(func() { m.stop() })
		s.nodes = append(s.nodes, m)
	}
	leaders.move("one")
	s.nodes[0].create(`{"name":"q","source":{"topic":"in"},"on_error":"stop","select":{"x":"1 % v"}}`)
	s.nodes[0].create(`{"name":"reader","source":{"query":"q"}}`)
	s.produce(1, 1)
	time.Sleep(time.Minute)
	s.wantFresh("q", "reader")
	return s, leaders
}

func (s *staleScene) produce(partition int32, v int) {
	s.bus.SetTime(time.Now().UnixMilli())
	querytest.Append(s.T, s.bus, partition, fmt.Sprintf(`{"v":%d}`, v))
	synctest.Wait()
}

func (s *staleScene) pause(name string) {
	s.check(s.nodes[0].Changes.Pause(s.Context(), name))
	synctest.Wait()
}

func (s *staleScene) resume(name string) {
	s.check(s.nodes[0].Changes.Resume(s.Context(), name))
	time.Sleep(time.Minute)
}

// wantMissed checks that the readers of "q" and "reader" learn that "q" has missed records.
func (s *staleScene) wantMissed(warning string) {
	s.Helper()
	for _, m := range s.nodes {
		if got := strings.Join(m.status("q").Warnings, "; "); !strings.Contains(got, warning) {
			s.Errorf("the warnings are %q, want %q", got, warning)
		}
		for _, name := range []string{"q", "reader"} {
			if got := m.Snapshots.Caveats(name); len(got) != 1 || !strings.Contains(got[0].Message, `"q" has missed records`) {
				s.Errorf("the caveats of %s are %+v", name, got)
			}
		}
	}
}

// TestTroubleWithoutASource: every node reports the trouble of a query over an ordinary topic, also for its readers.
func TestTroubleWithoutASource(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*staleScene, *leadership){
		"healthy": func(s *staleScene, _ *leadership) {
			for i := range 200 {
				s.produce(int32(i%2), 1)
				s.wantFresh("q", "reader")
				time.Sleep(300 * time.Millisecond)
			}
		},
		"paused": func(s *staleScene, _ *leadership) {
			s.pause("q")
			s.wantStale("q", "query_paused", 0, "POST /queries/q/resume")
			s.produce(1, 1)
			time.Sleep(time.Minute)
			s.produce(0, 1)
			s.wantStale("q", "query_paused", time.Minute, "paused")
			s.wantStale("reader", "query_paused", time.Minute, `query "q", which it reads, is stale`)
			s.resume("q")
			s.wantFresh("q", "reader")
		},
		"failed": func(s *staleScene, _ *leadership) {
			s.produce(0, 0)
			time.Sleep(time.Minute)
			s.wantStale("q", "query_failed", time.Minute, "the query has failed")
			s.wantStale("reader", "query_failed", time.Minute, `query "q", which it reads, is stale`)
		},
		"behind": func(s *staleScene, leaders *leadership) {
			leaders.move("a node that does not run it")
			synctest.Wait()
			s.produce(0, 1)
			for range 14 {
				time.Sleep(time.Second)
				s.wantFresh("q", "reader")
			}
			time.Sleep(time.Second)
			s.wantStale("q", "query_behind", 15*time.Second, "has yet to apply")
			s.wantStale("reader", "query_behind", 15*time.Second, "has yet to apply")
			leaders.move("two")
			time.Sleep(time.Second)
			s.wantFresh("q", "reader")
		},
		"resumed on a recreated topic": func(s *staleScene, _ *leadership) {
			s.pause("q")
			s.check(s.bus.DeleteTopic(s.Context(), "in"))
			s.check(s.bus.CreateTopic("in", 2))
			s.resume("q")
			for _, m := range s.nodes {
				if got := m.Status.Stale("q"); got == nil || got.AgeMs < time.Minute.Milliseconds() ||
					!strings.Contains(got.Message, "created again") {
					s.Errorf("the view has %+v", got)
				}
			}
		},
		"paused before its first record": func(s *staleScene, leaders *leadership) {
			leaders.move("a node that does not run it")
			synctest.Wait()
			s.check(s.bus.Trim("in", 1, 1)) // so the query finds its topic empty, and has read all there is
			s.check(s.nodes[0].restartAnyway(s.Context(), "q"))
			time.AfterFunc(time.Second, func() { leaders.move("one") })
			s.pause("q")
			time.Sleep(time.Minute)
			s.produce(0, 1)
			s.check(s.bus.Trim("in", 0, 1))
			s.resume("q")
			if got := s.nodes[1].Status.Stale("q"); got == nil || !strings.Contains(got.Message, "were deleted before") {
				s.Fatalf("the view has %+v", got)
			}
			s.pause("q")
			s.resume("q")
			s.wantFresh("q")
			s.wantMissed(`1 records of topic "in", partition 0`)
		},
		"paused before it could start": func(s *staleScene, leaders *leadership) {
			leaders.move("a node that does not run it")
			synctest.Wait()
			s.nodes[0].create(`{"name":"new","source":{"topic":"in"}}`)
			s.pause("new")
			status := s.nodes[1].status("new")
			if status.Stale == nil || !strings.Contains(strings.Join(status.Warnings, ""), "paused before it started") {
				s.Errorf("the status has %+v and %q", status.Stale, status.Warnings)
			}
		},
		"a partition is added and expires during a pause": func(s *staleScene, _ *leadership) {
			s.pause("q")
			s.check(s.bus.Grow("in", 3))
			s.produce(2, 1)
			s.check(s.bus.Trim("in", 2, 1))
			s.resume("q")
			s.wantMissed(`1 records of topic "in", partition 2`)
		},
		"offsets past the end": func(s *staleScene, _ *leadership) {
			for offset, want := range map[log.Offset]int64{0: 0, 1: 0, 2: 1, 9: 8} {
				rows, err := fetchtest.Results(s.nodes[1].Logs, "q", offset, 10)
				if err != nil || rows.PastEnd != want {
					s.Errorf("offset %d is %d past the end, want %d: %v", offset, rows.PastEnd, want, err)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(newTopicScene(t)) })
		})
	}
}
