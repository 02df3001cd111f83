package queries

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// leadership records which of two nodes leads all shards.
type leadership struct {
	mu      sync.Mutex
	leader  string
	changed chan struct{}
}

func (s *leadership) move(to string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leader = to
	close(s.changed)
	s.changed = make(chan struct{})
}

// nodeLeadership is a leadership as one node sees it.
type nodeLeadership struct {
	*leadership
	name string
}

func (s nodeLeadership) Leads(uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leader == s.name
}

func (s nodeLeadership) HasLeader(uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leader != ""
}

func (s nodeLeadership) LeadersChanged() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

// startTwoNodes creates a bus with two rows. Node "one" is the leader. The returned function on starts the manager of a
// node.
func startTwoNodes(t *testing.T) (b *fakebus.Bus, s *leadership, on func(name string) *managed) {
	b = querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`})
	s = &leadership{leader: "one", changed: make(chan struct{})}
	return b, s, func(name string) *managed {
		return startManager(t, b, name, func(c *manage.ManagerConfig) { c.Leaders = nodeLeadership{s, name} })
	}
}

// TestQueriesFollowTheLeader: a query runs only on the leader of its shard. It continues where it stopped when the
// leader changes, and the leader cleans up after it.
func TestQueriesFollowTheLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, s, on := startTwoNodes(t)
		one, two := on("one"), on("two")
		two.create(liveSpec) // any node accepts the call
		runs := func(m *managed) bool { return m.Runner.Len() > 0 }
		if !runs(one) || runs(two) {
			t.Fatal("the query does not run where its shard is led")
		}
		querytest.Append(t, b, 0, `{"t":12,"k":"a"}`)
		one.wantResults(firstRow)
		two.wantResults(firstRow)
		s.move("two")
		synctest.Wait()
		if runs(one) || !runs(two) {
			t.Fatal("the query has not moved")
		}
		querytest.Append(t, b, 0, `{"t":22,"k":"a"}`)
		one.wantResults(firstRow, secondRow)
		if st := one.status("q"); st.State != "running" || st.Checkpoint.Generation != 2 {
			t.Errorf("status %+v", st)
		}
		if err := one.Changes.Delete(context.Background(), "q"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if left := b.Stored(bus.MetaShard, catalogue.CleanupPrefix); len(left) != 0 || runs(two) {
			t.Errorf("%d are left, runs: %t", len(left), runs(two))
		}
		one.stop()
		two.stop()
	})
}

// stallingDocs is a node whose reads of single documents block once it has learned that it leads a shard. It learns
// that only when told is closed, so that each of its goroutines can first read the catalogue.
type stallingDocs struct {
	*fakebus.Bus
	nodeLeadership
	told, resume chan struct{}
}

func (d stallingDocs) Leads(shard uint64) bool {
	leads := d.nodeLeadership.Leads(shard)
	if leads {
		<-d.told
	}
	return leads
}

func (d stallingDocs) Doc(shard uint64, key string) (bus.Doc, error) {
	select {
	case <-d.told:
		<-d.resume
	default:
	}
	return d.Bus.Doc(shard, key)
}

// TestRunsStartWhileReadsStall: a read may have to go to another node, and take seconds. Statements and status calls
// look up runs, so starting a run must not wait for a read.
func TestRunsStartWhileReadsStall(t *testing.T) {
	t.Parallel()
	testenv.VirtualTime(t, func(t *testing.T) {
		b, s, on := startTwoNodes(t)
		one := on("one")
		one.create(liveSpec)
		one.stop()
		docs := stallingDocs{b, nodeLeadership{s, "two"}, make(chan struct{}), make(chan struct{})}
		two := startManager(t, b, "two", func(c *manage.ManagerConfig) { c.Docs, c.Leaders = docs, docs })
		defer two.stop()
		defer close(docs.resume)
		synctest.Wait()
		s.move("two")
		synctest.Wait()
		close(docs.told)
		synctest.Wait()
		if n := two.Runner.Len(); n != 1 {
			t.Errorf("the new leader has %d runs, want 1", n)
		}
	})
}

// cutOffDocs is a node whose reads of the metadata fail while it is cut off.
type cutOffDocs struct {
	*fakebus.Bus
	isCutOff *atomic.Bool
}

func (d cutOffDocs) check(shard uint64) error {
	if shard == bus.MetaShard && d.isCutOff.Load() {
		return fault.New(fault.Unavailable, "no_quorum", "the leader does not answer")
	}
	return nil
}

func (d cutOffDocs) Doc(shard uint64, key string) (bus.Doc, error) {
	if err := d.check(shard); err != nil {
		return bus.Doc{}, err
	}
	return d.Bus.Doc(shard, key)
}

func (d cutOffDocs) Docs(shard uint64, prefix string) ([]bus.Doc, error) {
	if err := d.check(shard); err != nil {
		return nil, err
	}
	return d.Bus.Docs(shard, prefix)
}

// TestRunsOutlastAFailedCatalogueRead: the queries keep running, and still stop when the node loses their shard.
func TestRunsOutlastAFailedCatalogueRead(t *testing.T) {
	t.Parallel()
	testenv.VirtualTime(t, func(t *testing.T) {
		b, s, _ := startTwoNodes(t)
		docs := cutOffDocs{b, new(atomic.Bool)}
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Docs, c.Leaders = docs, nodeLeadership{s, "one"} })
		defer m.stop()
		m.create(liveSpec)
		synctest.Wait()
		docs.isCutOff.Store(true)
		for _, step := range []struct {
			leader string
			runs   int
		}{{"one", 1}, {"two", 0}} {
			s.move(step.leader)
			synctest.Wait()
			if n := m.Runner.Len(); n != step.runs {
				t.Errorf("with the leader %q, node one has %d runs, want %d", step.leader, n, step.runs)
			}
		}
	})
}

// TestFencedQueryIsReclaimed: if a stale leader claims a query, the real leader claims it back.
func TestFencedQueryIsReclaimed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`})
		s := &leadership{leader: "one", changed: make(chan struct{})}
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Leaders = nodeLeadership{s, "one"} })
		m.create(liveSpec)
		synctest.Wait()
		claimElsewhere(t, b, m, "two")
		querytest.Append(t, b, 0, `{"t":12,"k":"a"}`)
		time.Sleep(time.Second) // virtual time, longer than the first pause between tries
		m.wantResults(firstRow)
		if st := m.status("q"); st.State != "running" || st.Checkpoint.Generation != 3 {
			t.Errorf("status %+v", st)
		}
		m.stop()

		// Without leaders, nothing says that the query belongs to this node, so it is not claimed back.
		m = startManager(t, b, "alone")
		defer m.stop()
		synctest.Wait()
		claimElsewhere(t, b, m, "two")
		querytest.Append(t, b, 0, `{"t":22,"k":"a"}`)
		time.Sleep(time.Second)
		if st := m.status("q"); st.State != stateFailed {
			t.Errorf("status without leaders %+v", st)
		}
	})
}

// TestFailureIsKnownEverywhere: every node reports that a query has failed and why, until it is started again.
func TestFailureIsKnownEverywhere(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		spec   string
		reason string
		do     func(t *testing.T, b *fakebus.Bus)
	}{
		"a record": {strings.Replace(liveSpec, `{`, `{"on_error":"stop",`, 1), "event time is missing", func(t *testing.T, b *fakebus.Bus) { querytest.Append(t, b, 0, `{"k":"a"}`) }},
		"the source": {liveSpec, `topic "in"`, func(t *testing.T, b *fakebus.Bus) {
			if err := b.DeleteTopic(t.Context(), "in"); err != nil {
				t.Fatal(err)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b, s, on := startTwoNodes(t)
				one, two := on("one"), on("two")
				one.create(tt.spec)
				synctest.Wait()
				if st := two.status("q"); st.State != "running" {
					t.Fatalf("it is %s: %s", st.State, st.Error)
				}
				tt.do(t, b)
				for range 2 { // the one that runs it, then the other
					time.Sleep(time.Minute) // virtual time
					for _, m := range []*managed{one, two} {
						if st := m.status("q"); st.State != "failed" || !strings.Contains(st.Error, tt.reason) {
							t.Errorf("it is %s: %s", st.State, st.Error)
						}
						if rows, err := fetchtest.Results(m.Logs, "q", 0, 10); err != nil || rows.Stopped == nil {
							t.Errorf("results: %+v, %v", rows, err)
						}
					}
					s.move("two")
				}
				claimElsewhere(t, b, two, "three")
				if st := one.status("q"); st.State != "running" || st.Error != "" {
					t.Errorf("started again it is %s: %s", st.State, st.Error)
				}
				if err := one.Changes.Pause(t.Context(), "q"); err != nil {
					t.Fatal(err)
				}
				if st := one.status("q"); st.State != "paused" {
					t.Errorf("paused it is %s", st.State)
				}
				if err := one.Changes.Delete(t.Context(), "q"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute) // virtual time
				if _, there := b.Topic("in"); !there {
					if err := b.CreateTopic("in", 1); err != nil {
						t.Fatal(err)
					}
				}
				checkClean(t, b)
				one.stop()
				two.stop()
			})
		})
	}
}

// claimElsewhere claims the query "q" as another node would.
func claimElsewhere(t *testing.T, b *fakebus.Bus, m *managed, owner string) {
	t.Helper()
	e, err := m.catalogue.Find("q")
	if err != nil {
		t.Fatal(err)
	}
	doc, _ := b.Doc(e.Shard, checkpoint.Key(e.ID))
	saved, err := bus.DecodeDoc[checkpoint.Checkpoint](doc)
	if err != nil {
		t.Fatal(err)
	}
	saved.Generation, saved.Owner = saved.Generation+1, owner
	value, err := json.Marshal(saved)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.Transact(t.Context(), bus.Txn{Shard: e.Shard, Puts: []bus.Doc{{Key: doc.Key, Value: value}}}); err != nil {
		t.Fatal(err)
	}
}

// splitLeadership leads either only the shard of the queries, or all other shards.
type splitLeadership struct{ queries bool }

func (p splitLeadership) Leads(shard uint64) bool         { return (shard == fakebus.DataShard) == p.queries }
func (p splitLeadership) HasLeader(uint64) bool           { return true }
func (p splitLeadership) LeadersChanged() <-chan struct{} { return nil }

// slowBus is slow to create a log, and ignores the caller's context meanwhile.
type slowBus struct {
	*fakebus.Bus
	log            string
	asked, granted chan struct{}
}

func (b *slowBus) CreateInternal(ctx context.Context, name string, shard uint64) (bus.Topic, error) {
	if name == b.log {
		close(b.asked)
		<-b.granted
	}
	return b.Bus.CreateInternal(ctx, name, shard)
}

// TestCleanupByTheNodeThatRanTheQuery: a query is deleted while its node is still creating its logs. Nothing of it
// remains, although another node leads the metadata shard.
func TestCleanupByTheNodeThatRanTheQuery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`})
		slow := &slowBus{Bus: b, log: output.Late.Topic("1"), asked: make(chan struct{}), granted: make(chan struct{})}
		one := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Leaders = splitLeadership{} })
		two := startManager(t, b, "two", func(c *manage.ManagerConfig) { c.Leaders, c.Topics = splitLeadership{queries: true}, slow })
		one.create(liveSpec)
		<-slow.asked
		if err := one.Changes.Delete(t.Context(), "q"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		close(slow.granted)
		synctest.Wait()
		checkClean(t, b)
		one.stop()
		two.stop()
	})
}
