package source_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors/sources/cdc"
	"leat/connectors/sources/cdc/cdctest"
	"leat/internal/fault"
	"leat/internal/taskgroup"
	"leat/log/bus"
	"leat/queries/node/localstore"
	"leat/queries/node/supervisor"
	"leat/queries/querytest/fakebus"
	"leat/queries/source"
	"leat/queries/source/store"
)

// rig is a cluster and its database, in the simulated time of a test.
type rig struct {
	*testing.T
	bus  *fakebus.Bus
	kind *cdctest.Kind

	mu     sync.Mutex
	logged strings.Builder
}

func (r *rig) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.logged.Write(line)
}

func (r *rig) log() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.logged.String()
}

func simulate(t *testing.T, test func(r *rig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(&rig{T: t, bus: fakebus.New(), kind: &cdctest.Kind{}}) })
}

type clock struct{}

func (clock) Now() time.Time                         { return time.Now() }
func (clock) After(d time.Duration) <-chan time.Time { return time.After(d) }

// leading lists the shards that a node leads.
type leading []uint64

func (l leading) Leads(shard uint64) bool       { return slices.Contains(l, shard) }
func (leading) HasLeader(uint64) bool           { return true }
func (leading) LeadersChanged() <-chan struct{} { return nil }

func leads(shards ...uint64) func(*source.Config) {
	return func(c *source.Config) { c.Node.Leaders = leading(shards) }
}

// node is a node of a rig.
type node struct {
	*source.Manager
	r      *rig
	stores localstore.Folder
	stop   func()
}

// start starts a node, which leads all shards unless an option says otherwise.
func (r *rig) start(options ...func(*source.Config)) *node {
	c := source.Config{
		Node:   supervisor.Node{Clock: clock{}, Logger: slog.New(slog.NewTextHandler(r, nil))},
		Topics: r.bus, Docs: r.bus, Kinds: []source.Kind{cdc.NewKind(r.kind)},
		Stores: localstore.NewFolder(localstore.Config{Dir: r.TempDir()}),
	}
	for _, option := range options {
		option(&c)
	}
	group := taskgroup.New(context.Background())
	n := &node{Manager: source.NewManager(c), r: r, stores: c.Stores, stop: group.Close}
	group.Go(func(ctx context.Context) { _ = n.Run(ctx) })
	r.Cleanup(n.stop)
	return n
}

// spec returns the spec of the source shop with these elements of "tables".
func (n *node) spec(tables string) source.Spec {
	n.r.Helper()
	s, err := n.Parse([]byte(`{"name":"shop","postgres":"shop","tables":[`+tables+`]}`), "")
	n.r.must(err)
	return s
}

// follow creates or changes the source shop, and waits until it follows its tables.
func (n *node) follow(tables string) {
	n.r.Helper()
	_, err := n.Put(n.r.Context(), n.spec(tables), false)
	n.r.must(err)
	n.becomes(source.Following, time.Second)
}

func (n *node) resume(name string) error {
	_, err := n.Resume(n.r.Context(), name, false)
	return err
}

// becomes lets time pass, and returns the status of shop, which has to be in a state then.
func (n *node) becomes(state source.State, after time.Duration) source.Status {
	n.r.Helper()
	pass(after)
	s, err := n.Get("shop")
	n.r.must(err)
	if s.State != state {
		n.r.Fatalf("the source is not %s: %+v", state, s)
	}
	return s
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// refused checks the code of an error, and a part of its message.
func (r *rig) refused(err error, code, part string) {
	r.Helper()
	if f := fault.As(err); f == nil || f.Code != code || !strings.Contains(f.Message, part) {
		r.Fatalf("got %v, want the error %s with %q", err, code, part)
	}
}

// hasTopics checks the names of all topics.
func (r *rig) hasTopics(want ...string) {
	r.Helper()
	if got := r.bus.TopicNames(); !slices.Equal(got, want) {
		r.Fatalf("the topics are %v, want %v", got, want)
	}
}

// isEmpty checks that nothing is left of any source, in the cluster and in the database.
func (r *rig) isEmpty() {
	r.Helper()
	r.hasTopics()
	left := r.bus.Stored(bus.MetaShard, "source/")
	for _, shard := range r.bus.DataShards() {
		left = append(left, r.bus.Stored(shard, "")...)
	}
	for _, doc := range left {
		r.Errorf("document %s is left", doc.Key)
	}
	if slots := r.kind.Slots(); len(slots) > 0 {
		r.Errorf("the slots %v are left", slots)
	}
}

// table returns the stored description of a table.
func (r *rig) table(name string) store.Table {
	r.Helper()
	topic, _ := r.bus.Topic(name)
	at, _ := r.bus.Locate(name, 0)
	table, _, err := store.LoadTable(r.bus, at.Shard, topic)
	r.must(err)
	return table
}

// fail makes these methods of the kind return err, which may be nil, and counts their calls.
func (r *rig) fail(err error, methods ...string) *atomic.Int32 {
	var calls atomic.Int32
	r.kind.Intercept(func(_ context.Context, method string, _ cdc.Source) error {
		if !slices.Contains(methods, method) {
			return nil
		}
		calls.Add(1)
		return err
	})
	return &calls
}

// records returns the number of records of each table, which is the number of its copies.
func records(s source.Status) (counts []int64) {
	for _, t := range s.Tables {
		counts = append(counts, t.Records)
	}
	return counts
}

func warns(s source.Status, part string) bool {
	return strings.Contains(strings.Join(s.Warnings, "\n"), part)
}
