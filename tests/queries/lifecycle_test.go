package queries

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors"
	"leat/internal/fault"
	"leat/internal/loss"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/spec"
)

func (m *managed) must(call func(context.Context, string) error) {
	m.t.Helper()
	if err := call(context.Background(), "q"); err != nil {
		m.t.Fatal(err)
	}
	synctest.Wait()
}

// restartAnyway restarts a query, with consent to the rows that this loses or repeats.
func (m *managed) restartAnyway(ctx context.Context, name string) error {
	return m.Changes.Restart(loss.WithConsent(ctx, true), name)
}

// rebuildAnyway is like restartAnyway for a rebuild.
func (m *managed) rebuildAnyway(ctx context.Context, body []byte) (string, spec.Warnings, bool, error) {
	return m.Changes.Rebuild(loss.WithConsent(ctx, true), body)
}

// TestPause: a paused query does nothing, also after a restart of the process, and resumes where it stopped.
func TestPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":12,"k":"a"}`})
		m := startManager(t, b, "one")
		m.create(liveSpec)
		m.must(m.Changes.Pause)
		m.must(m.Changes.Pause)
		querytest.Append(t, b, 0, `{"t":22,"k":"a"}`)
		m.wantResults(firstRow)
		if s := m.status("q"); s.State != "paused" || s.Rows.In != 3 || s.Partitions[0].Lag != 1 {
			t.Errorf("status %+v", s)
		}
		m.stop()
		m = startManager(t, b, "two")
		<-time.After(time.Minute) // virtual time
		if s := m.status("q"); s.State != "paused" || s.Rows.In != 3 || s.Checkpoint.Generation != 1 {
			t.Errorf("status after a restart %+v", s)
		}
		wait, err := m.Logs.WaitResults("q", 1)
		if err != nil {
			t.Fatal(err)
		}
		m.must(m.Changes.Resume)
		m.must(m.Changes.Resume)
		<-wait
		m.wantResults(firstRow, secondRow)
		if s := m.status("q"); s.State != "running" || s.Rows.In != 4 {
			t.Errorf("status %+v", s)
		}
		m.stop()
	})
}

func TestRestartResetsState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":12,"k":"a"}`})
		m := startManager(t, b, "one")
		m.create(liveSpec)
		before := m.wantResults(firstRow)
		if err := b.Trim("in", 0, 1); err != nil { // what it sees the second time
			t.Fatal(err)
		}
		m.must(m.Changes.Pause)
		m.must(m.restartAnyway)
		after := m.wantResults(`{"k":"a","n":1,"window_start":0,"window_end":10}`)
		if after.Run == before.Run {
			t.Error("the runs cannot be told apart")
		}
		if s := m.status("q"); s.State != "running" || s.Rows.In != 2 || s.Checkpoint.Generation != 1 {
			t.Errorf("status %+v", s)
		}
		if names := b.TopicNames(); slices.ContainsFunc(names, func(n string) bool { return strings.HasSuffix(n, "/1") }) {
			t.Errorf("logs are left: %v", names)
		}
		m.must(m.Changes.Delete)
		checkClean(t, b)
		m.stop()
	})
}

// TestPauseAndResumeRetryAFailedQuery: that includes a query whose error was permanent.
func TestPauseAndResumeRetryAFailedQuery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`})
		m := startManager(t, b, "one")
		b.Interfere(func(int, bus.Txn) fakebus.Outcome { return fakebus.Pass })
		m.create(liveSpec)
		b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
			if txn.Shard == fakebus.DataShard {
				return fakebus.KillBefore
			}
			return fakebus.Pass
		})
		querytest.Append(t, b, 0, `{"t":2,"k":"a"}`, `{"t":12,"k":"a"}`)
		<-time.After(time.Minute) // virtual time
		if s := m.status("q"); s.State != "failed" {
			t.Fatalf("status %+v", s)
		}
		b.Interfere(nil)
		m.must(m.Changes.Pause)
		m.must(m.Changes.Resume)
		m.wantResults(firstRow)
		m.stop()
	})
}

// TestResumeAfterDeletedRecords: a query fails if records were deleted before it read them, also after a restart of the
// node. Resumed after that, it continues without them and says so.
func TestResumeAfterDeletedRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`})
		m := startManager(t, b, "one")
		m.create(liveSpec)
		m.must(m.Changes.Pause)
		querytest.Append(t, b, 0, `{"t":3,"k":"a"}`, `{"t":4,"k":"a"}`, `{"t":5,"k":"a"}`, `{"t":12,"k":"a"}`)
		if err := b.Trim("in", 0, 4); err != nil {
			t.Fatal(err)
		}
		m.must(m.Changes.Resume)
		synctest.Wait()
		for _, owner := range []string{"two", "three"} {
			if s := m.status("q"); s.State != "failed" || !strings.Contains(s.Error, "deleted") {
				t.Fatalf("status %+v", s)
			}
			m.stop()
			m = startManager(t, b, owner)
			synctest.Wait()
		}
		m.must(m.Changes.Pause)
		m.must(m.Changes.Resume)
		m.wantResults(`{"k":"a","n":3,"window_start":0,"window_end":10}`)
		if s := m.status("q"); s.State != "running" || s.Rows.In != 4 ||
			!slices.ContainsFunc(s.Warnings, func(w string) bool { return strings.HasPrefix(w, "2 records") }) {
			t.Errorf("status %+v", s)
		}
		m.stop()
	})
}

// delayedDocs signals changes of the catalogue only when notify is called.
type delayedDocs struct {
	bus.ShardedDocs
	mu      sync.Mutex
	changed chan struct{}
}

func (d *delayedDocs) DocsChanged(shard uint64) <-chan struct{} {
	if shard != bus.MetaShard {
		return d.ShardedDocs.DocsChanged(shard)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.changed
}

func (d *delayedDocs) notify() {
	d.mu.Lock()
	defer d.mu.Unlock()
	close(d.changed)
	d.changed = make(chan struct{})
}

// TestResumeThroughAnotherNode: the node that runs a failed query starts it again, even if it
// learns of the pause only after the query has been resumed.
func TestResumeThroughAnotherNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, s, on := startTwoNodes(t)
		two := on("two")
		two.create(liveSpec)
		b.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
			if txn.Shard == fakebus.DataShard {
				return fakebus.KillBefore
			}
			return fakebus.Pass
		})
		docs := &delayedDocs{ShardedDocs: b, changed: make(chan struct{})}
		one := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Docs, c.Leaders = docs, nodeLeadership{s, "one"} })
		if st := one.status("q"); one.Runner.Find("1") == nil || st.State != stateFailed {
			t.Fatalf("the query has not failed: %+v", st)
		}
		b.Interfere(nil)
		two.must(two.Changes.Pause)
		two.must(two.Changes.Resume)
		if st := one.status("q"); st.State != stateFailed {
			t.Fatalf("the node has learned of the change too early: %+v", st)
		}
		docs.notify()
		synctest.Wait()
		querytest.Append(t, b, 0, `{"t":12,"k":"a"}`)
		two.wantResults(firstRow)
		one.stop()
		two.stop()
	})
}

func TestLifecycleOfUnknownQueries(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, nil)
	m := manage.NewManager(manage.ManagerConfig{Topics: b, Docs: b, SinkKinds: connectors.SinkKinds(), Clock: querytest.Clock{}, Owner: "one"})
	for _, call := range []func(context.Context, string) error{m.Changes.Pause, m.Changes.Resume, m.Changes.Restart} {
		if err := call(t.Context(), "q"); fault.KindOf(err) != fault.NotFound {
			t.Errorf("got %v", err)
		}
	}
}

// readCounter counts the reads of the input topic.
type readCounter struct {
	*fakebus.Bus
	reads atomic.Int64
}

func (b *readCounter) Read(topic string, p int32, from log.Offset, most int, buf []byte) (log.Frames, error) {
	if topic == "in" {
		b.reads.Add(1)
	}
	return b.Bus.Read(topic, p, from, most, buf)
}

// TestResultsDoNotReadTheSource: the cost of reading results does not depend on the query's backlog.
func TestResultsDoNotReadTheSource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &readCounter{Bus: querytest.Bus(t, []string{`{"t":1,"k":"a"}`, `{"t":2,"k":"a"}`, `{"t":12,"k":"a"}`})}
		m := startManager(t, b.Bus, "one", func(c *manage.ManagerConfig) { c.Topics = b })
		m.create(liveSpec)
		m.must(m.Changes.Pause)
		querytest.Append(t, b.Bus, 0, `{"t":22,"k":"a"}`)
		before := b.reads.Load()
		if touched, err := m.Dependencies.Touched("q"); err != nil || !slices.Equal(touched.Topics, []string{"in"}) {
			t.Errorf("it touches %+v, %v", touched, err)
		}
		if rows := m.wantResults(firstRow); b.reads.Load() != before || rows.Watermark == nil || *rows.Watermark != 12 {
			t.Errorf("%d readings, %+v", b.reads.Load()-before, rows)
		}
		if s := m.status("q"); b.reads.Load() == before || s.Partitions[0].Lag != 1 || s.Partitions[0].LagMs == 0 {
			t.Errorf("%d readings, status %+v", b.reads.Load()-before, s)
		}
		m.stop()
	})
}

// TestResumeRetriesAFailedQuery: it needs no pause first. A query that is running is not interrupted.
func TestResumeRetriesAFailedQuery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"a":1}`})
		var damaged atomic.Int64
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Topics = lossyReads{b, &damaged} })
		defer m.stop()
		m.create(`{"name":"q","source":{"topic":"in"}}`)
		settle()
		if s := m.status("q"); s.State != stateFailed {
			t.Fatalf("the query is %s", s.State)
		}
		damaged.Store(-1)
		var generations []uint64
		for range 2 {
			m.must(m.Changes.Resume)
			settle()
			generations = append(generations, m.status("q").Checkpoint.Generation)
		}
		m.wantResults(`{"a":1}`)
		if generations[0] != generations[1] {
			t.Errorf("the generations are %v", generations)
		}
	})
}

// TestResumeAloneSkipsNoRecords: repeating a resume request, on any node, never skips deleted records.
func TestResumeAloneSkipsNoRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"a":1}`})
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(`{"name":"q","source":{"topic":"in"}}`)
		m.must(m.Changes.Pause)
		querytest.Append(t, b, 0, `{"a":2}`, `{"a":3}`)
		if err := b.Trim("in", 0, 2); err != nil {
			t.Fatal(err)
		}
		other := startManager(t, b, "two")
		other.stop() // it answers requests, and runs no query
		for _, node := range []*managed{m, m, other} {
			node.must(node.Changes.Resume)
			settle()
			if s, diagnostics := m.status("q"), node.Changes.ResumeWarnings("q"); s.State != stateFailed || len(diagnostics) != 1 {
				t.Fatalf("the query is %s, with the warnings %q", s.State, diagnostics)
			}
		}
		m.must(m.Changes.Pause)
		m.must(m.Changes.Resume)
		m.wantResults(`{"a":1}`, `{"a":3}`)
	})
}
