package queries

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/manage"
	"leat/queries/querytest/fakebus"
	"leat/queries/source"
	"leat/queries/source/store"
)

// staleScene has the source "shop", whose database has a clock that is three hours ahead, and two nodes. Query "q"
// counts the rows of its table, and query "reader" reads "q".
type staleScene struct {
	*testing.T
	bus    *fakebus.Bus
	orders followedTable
	nodes  []*managed

	mu       sync.Mutex
	progress source.Progress // without its cut
	gone     bool
}

const databaseAhead = 3 * time.Hour

func newStaleScene(t *testing.T) *staleScene {
	s := &staleScene{T: t, bus: fakebus.New()}
	s.progress = source.Progress{State: source.Following, Shard: fakebus.DataShard + 1, OffsetMs: -databaseAhead.Milliseconds()}
	s.orders = newFollowedTable(t, s.bus)
	s.describe(store.Copying, "")
	leaders := &leadership{changed: make(chan struct{})}
	for _, node := range []string{"one", "two"} {
		m := startManager(t, s.bus, node, func(c *manage.ManagerConfig) {
			c.Leaders, c.SourceProgress = nodeLeadership{leaders, node}, s.sourceProgress
		})
		t.Cleanup(func() { m.stop() })
		s.nodes = append(s.nodes, m)
	}
	leaders.move("one")
	s.nodes[0].create(countOfOrders)
	s.nodes[0].create(`{"name":"reader","source":{"query":"q"}}`)
	s.follow(time.Minute)
	s.wantFresh("q", "reader") // they have no result that could be old
	s.describe(store.Following, "")
	s.insert(1)
	s.follow(2 * time.Minute) // the queries are idle, so the times in their checkpoints are old
	s.wantFresh("q", "reader")
	return s
}

func (s *staleScene) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *staleScene) sourceProgress(name string) (p source.Progress, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p = s.progress
	if s.gone {
		return p, fault.New(fault.NotFound, "unknown_source", "there is no source")
	}
	p.Cut, err = store.LoadCut(s.bus, p.Shard, name)
	return p, err
}

func (s *staleScene) becomes(state source.State, detail string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress.State, s.progress.Error, s.progress.Waiting = state, detail, detail
}

// store stores a cut whose time is behind the database's clock by the given duration.
func (s *staleScene) store(behind time.Duration) {
	s.bus.SetTime(time.Now().UnixMilli())
	s.check(s.orders.w.Commit(nil, time.Now().Add(databaseAhead-behind).UnixMilli()))
	s.check(s.orders.w.Flush())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress.StoredMs = time.Now().UnixMilli()
}

// follow lets time pass in which the source is up to date.
func (s *staleScene) follow(d time.Duration) {
	const steps = 4
	for range steps {
		time.Sleep(d / steps)
		s.store(0)
	}
	synctest.Wait()
}

func (s *staleScene) describe(state store.State, reason string) {
	s.orders.Describe(store.Table{Name: "public.orders", State: state, Reason: reason, Key: []string{"id"},
		Columns: []store.Column{idColumn}})
	s.store(0)
}

func (s *staleScene) insert(id int) {
	s.orders.Put(nil, fmt.Append(nil, id), fmt.Appendf(nil, `{"id":%d}`, id))
	s.store(0)
	synctest.Wait()
}

func (s *staleScene) wantFresh(names ...string) {
	s.Helper()
	for _, m := range s.nodes {
		for _, name := range names {
			if inStatus, inView := m.status(name).Stale, m.Status.Stale(name); inStatus != nil || inView != nil {
				s.Errorf("%s is stale: %+v, and in its view %+v", name, inStatus, inView)
			}
		}
	}
}

// wantStale checks the status and the view of a query on each node. text is a part of the message or the advice.
func (s *staleScene) wantStale(name, reason string, age time.Duration, text string) {
	s.Helper()
	for _, m := range s.nodes {
		got := m.status(name).Stale
		if got == nil || got.Reason != reason || got.AgeMs != age.Milliseconds() ||
			got.AsOfMs != time.Now().Add(-age).UnixMilli() || !strings.Contains(got.Message+"; "+got.Advice, text) {
			s.Fatalf("%s has %+v, want %s for %v, with %q", name, got, reason, age, text)
		}
		if inView := m.Status.Stale(name); inView == nil || *inView != *got {
			s.Errorf("the view of %s has %+v, and its status %+v", name, inView, got)
		}
	}
}

// TestStaleResults: each cause makes the result of a query and of its reader a minute old, and both are fresh again
// once it is gone.
func TestStaleResults(t *testing.T) {
	t.Parallel()
	stands := func(state source.State, detail string) func(*staleScene) {
		return func(s *staleScene) {
			s.becomes(state, detail)
			time.Sleep(time.Minute)
		}
	}
	leaves := func(state store.State, reason string) func(*staleScene) {
		return func(s *staleScene) {
			s.describe(state, reason)
			s.follow(time.Minute / 2)
			s.describe(state, reason)
			s.insert(2)
			s.follow(time.Minute / 2)
		}
	}
	for _, c := range []struct {
		reason, text string
		waits        bool // "waiting" has the reason "source"
		cause        func(*staleScene)
	}{
		{"source_failing", `source "shop" is failing: no login`, true, stands(source.Retrying, "no login")},
		{"source_paused", "POST /sources/shop/resume", true, stands(source.Paused, "")},
		{"source_starting", "is starting: transaction 7 is open", true, stands(source.Starting, "transaction 7 is open")},
		{"source_deleting", "is being deleted", true, stands(source.Deleting, "")},
		{"source_silent", "does not answer", true, stands(source.Following, "")},
		{"source_behind", "far behind", true, func(s *staleScene) {
			time.Sleep(2 * time.Minute)
			s.store(time.Minute)
		}},
		{"table_copying", "is being copied: it was rewritten", true, leaves(store.Copying, "it was rewritten")},
		{"table_stopped", "has stopped: it has no key", true, leaves(store.Stopped, "it has no key")},
		{"query_paused", "POST /queries/q/resume", false, func(s *staleScene) {
			s.check(s.nodes[0].Changes.Pause(s.Context(), "q"))
			s.follow(2 * time.Minute) // the result stays right until the table changes
			s.insert(2)
			s.follow(time.Minute)
		}},
	} {
		t.Run(c.reason, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newStaleScene(t)
				c.cause(s)
				s.wantStale("q", c.reason, time.Minute, c.text)
				s.wantStale("reader", c.reason, time.Minute, `query "q", which it reads, is stale: `)
				for _, m := range s.nodes {
					if w := m.status("q").Waiting; c.waits != (len(w) == 1 && w[0].Reason == "source") {
						t.Errorf("the query waits for %+v", w)
					}
				}
				s.becomes(source.Following, "")
				s.describe(store.Following, "")
				s.check(s.nodes[0].Changes.Resume(t.Context(), "q"))
				s.follow(time.Minute)
				s.wantFresh("q", "reader")
			})
		})
	}
}

func TestAgesOfResults(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(s *staleScene){
		"a short start is no cause, but a failure is": func(s *staleScene) {
			s.becomes(source.Starting, "")
			time.Sleep(time.Second)
			s.wantFresh("q")
			s.becomes(source.Retrying, "no login")
			time.Sleep(time.Second)
			s.wantStale("q", "source_failing", 2*time.Second, "no login")
		},
		"a change counts from its commit": func(s *staleScene) {
			s.check(s.nodes[0].Changes.Pause(s.Context(), "q"))
			committed := time.Now().Add(databaseAhead).UTC().Format(time.RFC3339Nano)
			time.Sleep(3 * time.Minute)
			s.orders.Put(log.Headers(nil).Append([]byte(store.HeaderTime), []byte(committed)), []byte("2"), []byte(`{"id":2}`))
			s.store(0)
			s.wantStale("q", "query_paused", 3*time.Minute, "paused")
		},
		"a paused reader": func(s *staleScene) {
			s.check(s.nodes[0].Changes.Pause(s.Context(), "reader"))
			synctest.Wait()
			s.insert(2)
			s.follow(time.Minute)
			s.wantFresh("q")
			s.wantStale("reader", "query_paused", time.Minute, "POST /queries/reader/resume")
		},
		"a copy that changes nothing": func(s *staleScene) {
			s.nodes[0].create(`{"name":"alone","source":{"topic":"shop.orders","table":true},"aggregate":{"n":"count()"}}`)
			s.follow(time.Minute)
			s.describe(store.Copying, "")
			s.insert(1)
			s.follow(time.Minute)
			s.describe(store.Following, "")
			s.follow(time.Minute)
			s.wantFresh("alone")
		},
		"a failed query": func(s *staleScene) {
			s.nodes[0].create(`{"name":"strict","source":{"topic":"shop.orders","table":true},"on_error":"stop",` +
				`"select":{"x":"1 % (id - 2)"}}`)
			s.follow(time.Minute)
			s.insert(2)
			s.follow(time.Minute)
			s.wantStale("strict", "query_failed", time.Minute, "the query has failed")
		},
		"an interval of emit, an ended query and other topics": func(s *staleScene) {
			s.nodes[0].create(`{"name":"slow",` + strings.TrimPrefix(strings.TrimSuffix(countOfOrders, "}"), `{"name":"q",`) +
				`,"emit":{"changes":{"every":"1h"}}}`)
			s.nodes[0].create(`{"name":"ended","source":{"topic":"shop.orders","table":true,"until":"end"}}`)
			s.check(s.bus.CreateTopic("plain", 1))
			s.nodes[0].create(`{"name":"plain","source":{"topic":"plain"}}`)
			s.check(s.nodes[0].Changes.Pause(s.Context(), "plain"))
			s.follow(time.Minute)
			s.insert(2)
			s.follow(time.Minute)
			s.wantFresh("slow")
			s.becomes(source.Paused, "")
			time.Sleep(time.Minute)
			s.wantFresh("ended")
			s.wantStale("plain", "query_paused", 0, "paused") // and not because of the source
			s.wantStale("slow", "source_paused", 2*time.Minute, "paused")
		},
		"a deleted source": func(s *staleScene) {
			s.insert(2)
			s.mu.Lock()
			s.gone = true
			s.mu.Unlock()
			s.check(s.bus.DeleteOwned(s.Context(), "shop.orders"))
			time.Sleep(time.Minute)
			s.wantStale("q", "source_deleting", time.Minute, "create the source again")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(newStaleScene(t)) })
		})
	}
}
