package cluster

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"leat/cluster/retention"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// running is a node under test, with its services.
type running struct {
	*Node
	services
	stop   func() error
	result chan error // receives the result of Run; a test that takes it must send nil, for stop
}

// services has the methods of all services of a node.
type services struct {
	*Topics
	*Consumers
	*Documents
	*retention.Storage
	*Admin
}

func servicesOf(s Services) services {
	return services{s.Topics, s.Consumers, s.Documents, s.Storage, s.Admin}
}

// doc returns a document; ok is false if there is none.
func (s services) doc(shard uint64, key string) (d bus.Doc, ok bool) {
	d, err := s.Doc(shard, key)
	return d, err == nil && d.Version != 0
}

// committed returns a group's committed offset.
func (s services) committed(g bus.GroupOffset) (log.Offset, bool) {
	offset, ok, err := s.Committed(g)
	return offset, ok && err == nil
}

// leased returns how many records of a queue are leased.
func (s services) leased(g bus.GroupOffset) (records, attempts int) {
	status, _ := s.QueueStatus(g)
	return status.Jobs, status.Attempts
}

// groups returns the names of a topic's groups.
func (s services) groups(topic, after string, limit int) []string {
	names, _ := s.Groups(topic, after, limit)
	return names
}

func (s services) groupLags(limit int, wanted func(topic, group string) bool) []bus.GroupLag {
	lags, _ := s.GroupLags(limit, wanted)
	return lags
}

// docs returns the documents whose key begins with prefix.
func (s services) docs(shard uint64, prefix string) []bus.Doc {
	all, _ := s.Docs(shard, prefix)
	return all
}

// Forwarding returns the services of the node that forward writes.
func (r *running) Forwarding() services { return servicesOf(r.Node.Forwarding) }

// start opens a node and runs it until the test ends or stop is called.
func start(t testing.TB, c Config) *running {
	t.Helper()
	n, err := Open(t.Context(), c)
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	return serve(t, n)
}

// serve runs an open node until the test ends or stop is called, and waits until it
// is ready.
func serve(t testing.TB, n *Node) *running {
	t.Helper()
	r := run(t, n)
	r.awaitReady(t)
	return r
}

// run is like serve, but does not wait until the node is ready.
func run(t testing.TB, n *Node) *running {
	t.Helper()
	requireVirtualTime(t)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	stopped := false
	r := &running{Node: n, services: servicesOf(n.Services), result: ended}
	r.stop = func() error {
		if stopped {
			return nil
		}
		stopped = true
		cancel()
		return <-ended
	}
	t.Cleanup(func() {
		if err := r.stop(); err != nil {
			t.Errorf("run: %v", err)
		}
	})
	return r
}

func (r *running) awaitReady(t testing.TB) {
	t.Helper()
	testenv.Succeeds(t, "the node is ready", r.Ready)
}

func within(t testing.TB, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

func block(values ...string) log.Block {
	var b log.Block
	for _, v := range values {
		b.Add(nil, []byte(v))
	}
	return b
}

// values reads a whole partition.
func (r *running) values(t testing.TB, topic string, partition int32) []string {
	t.Helper()
	p, err := r.Partition(topic, partition)
	if err != nil {
		t.Fatalf("partition: %v", err)
	}
	var got []string
	for from := p.First; from < p.Next; {
		frames, err := r.Read(topic, partition, from, 1<<20, nil)
		if err != nil {
			t.Fatalf("read: %v", err)
		}
		c := frames.Records(from)
		for rec, ok := c.Next(); ok; rec, ok = c.Next() {
			if rec.Offset != from {
				t.Fatalf("offset %d where %d was due", rec.Offset, from)
			}
			got = append(got, string(rec.Value))
			from++
		}
		if c.Err() != nil {
			t.Fatalf("records: %v", c.Err())
		}
		from = frames.Next() // the read may end with hidden offsets
	}
	return got
}

func TestRecordsSurviveRestart(t *testing.T) { virtual(t, testRecordsSurviveRestart) }
func testRecordsSurviveRestart(t *testing.T) {
	c := Config{Dir: t.TempDir()}
	r := start(t, c)
	ctx := within(t, testenv.Patience)
	if _, err := r.CreateTopic(ctx, "orders", 2); err != nil {
		t.Fatal(err)
	}
	var want []string
	for i := range 50 {
		v := fmt.Sprintf("record %d", i)
		a, err := r.Append(ctx, bus.Append{Topic: "orders", Partition: 1, Block: block(v)})
		if err != nil {
			t.Fatal(err)
		}
		if a.Base != log.Offset(i) || a.BatchID == 0 {
			t.Fatalf("append %d: %+v", i, a)
		}
		want = append(want, v)
	}
	for range 2 {
		if got := r.values(t, "orders", 1); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("got %v", got)
		}
		if err := r.stop(); err != nil {
			t.Fatal(err)
		}
		r = start(t, c)
	}
}

func TestAsyncAppendsAreAnsweredWhenQueued(t *testing.T) {
	virtual(t, testAsyncAppendsAreAnsweredWhenQueued)
}
func testAsyncAppendsAreAnsweredWhenQueued(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	ctx := within(t, testenv.Patience)
	if _, err := r.CreateTopic(ctx, "orders", 1); err != nil {
		t.Fatal(err)
	}
	a, err := r.Append(ctx, bus.Append{Topic: "orders", Block: block("x"), Async: true})
	if err != nil || a.BatchID != 0 {
		t.Fatalf("%+v, %v", a, err)
	}
	// A later synchronous append is stored after it.
	b, err := r.Append(ctx, bus.Append{Topic: "orders", Block: block("y")})
	if err != nil || b.Base != 1 {
		t.Fatalf("%+v, %v", b, err)
	}
	shards := r.Shards()
	if len(shards) != 2 || shards[1].LeaderID != r.ID() || shards[1].Applied < b.BatchID {
		t.Fatalf("shards %+v", shards)
	}
}

// TestMemoryOfIdlePartitions checks the memory of an idle partition against the figure in docs/operations/memory.md. It
// measures the heap, so it does not run in parallel.
func TestMemoryOfIdlePartitions(t *testing.T) { testenv.VirtualTime(t, testMemoryOfIdlePartitions) }
func testMemoryOfIdlePartitions(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir()})
	ctx := within(t, 60*time.Second)
	heap := func() int64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	const topics, partitions = 2, 128
	before := heap()
	var all sync.WaitGroup
	for i := range topics {
		name := fmt.Sprint("t", i)
		if _, err := r.CreateTopic(ctx, name, partitions); err != nil {
			t.Fatal(err)
		}
		for p := range int32(partitions) {
			all.Go(func() {
				if _, err := r.Append(ctx, bus.Append{Topic: name, Partition: p, Block: block("a record")}); err != nil {
					t.Error(err)
				}
			})
		}
	}
	all.Wait()
	each := (heap() - before) / (topics * partitions)
	t.Logf("%d bytes each", each)
	if each > 4<<10 {
		t.Errorf("a partition takes %d bytes", each)
	}
}
