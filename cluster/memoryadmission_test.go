package cluster

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/internal/memory"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/log/bus/work"
)

const (
	smallMemory = 8 << 20
	pageBytes   = 60_000
	// pageMemory is an upper bound for the memory of one page.
	pageMemory = 66_000
)

func pageKey(name any) string { return state.PrefixOf("pages") + fmt.Sprint(name) }

func putPage(shard uint64, name any) bus.Txn {
	return bus.Txn{Shard: shard, Puts: []bus.Doc{{Key: pageKey(name), Value: make([]byte, pageBytes)}}}
}

// transact repeats a transaction after temporary errors.
func (r *running) transact(t testing.TB, txn bus.Txn) error {
	for ctx := within(t, testenv.Patience); ; time.Sleep(shards.RetryEvery) {
		_, err := r.Forwarding().Transact(ctx, txn)
		if kind := fault.KindOf(err); kind != fault.Unavailable && kind != fault.Timeout || ctx.Err() != nil {
			return err
		}
	}
}

// fillPages writes to all data shards concurrently, until each writer is refused with a message that contains the given
// text.
func (r *running) fillPages(t *testing.T, text string) {
	var writers sync.WaitGroup
	for _, shard := range r.DataShards() {
		for writer := range 30 {
			writers.Go(func() {
				var err error
				for i := 0; err == nil && i < smallMemory/pageBytes; i++ {
					err = r.transact(t, putPage(shard, fmt.Sprint(writer, "/", i)))
				}
				if fault.CodeOf(err) != "quota_exceeded" || !strings.Contains(err.Error(), text) {
					t.Errorf("the writes end with %v, want %q", err, text)
				}
			})
		}
	}
	writers.Wait()
}

// wantFull checks that the values on a node with all shards take half of smallMemory, give or take one page per shard.
func (r *running) wantFull(t *testing.T) {
	t.Helper()
	var used, shards int64
	for _, s := range r.shards.Data() {
		must(t, r.Confirm(within(t, testenv.Patience), s.ID))
		used, shards = used+s.Store.Memory().Usage[state.Values], shards+1
	}
	if used < smallMemory/2-pageMemory || used > smallMemory/2+shards*pageMemory {
		t.Errorf("the values take %d bytes, want about %d", used, smallMemory/2)
	}
}

func TestFullKeyValueStore(t *testing.T) { virtual(t, testFullKeyValueStore) }
func testFullKeyValueStore(t *testing.T) {
	config := Config{Dir: t.TempDir(), DataShards: 2, Memory: memory.NewBudget(smallMemory)}
	r, ctx := start(t, config), within(t, testenv.Patience)
	must(t, r.transact(t, putPage(firstDataShard, "first")))
	r.fillPages(t, "delete keys, or give the node more memory")
	r.wantFull(t)

	pinned := config.Memory.Pool(memory.PinnedState)
	pinned.Add(pinned.Limit()) // queries take all that is left
	_, err := r.CreateTopic(ctx, "orders", 1)
	must(t, err)
	for _, a := range []bus.Append{{}, {IdempotencyKey: "k"}, {Producer: &bus.Producer{ID: 1}}} {
		a.Topic, a.Block = "orders", block("record")
		_, err = r.Append(ctx, a)
		must(t, err)
	}
	_, err = r.CommitGroup(ctx, bus.GroupOffset{Topic: "orders", Group: "g"}, 0)
	must(t, err)
	must(t, r.transact(t, bus.Txn{Shard: firstDataShard, Puts: []bus.Doc{{Key: "checkpoint", Value: []byte("1")}}}))
	must(t, r.transact(t, putPage(firstDataShard, "first")))
	pinned.Release(pinned.Used())

	must(t, r.stop())
	config.Memory.Balance()
	for _, pool := range config.Memory.Usage() {
		if pool.Bytes != 0 {
			t.Errorf("a stopped node has %d bytes in the pool %v", pool.Bytes, pool.Use)
		}
	}
	r = start(t, config)
	if err := r.transact(t, putPage(firstDataShard, "new")); fault.CodeOf(err) != "quota_exceeded" {
		t.Errorf("after a restart: %v", err)
	}
	for _, shard := range r.DataShards() {
		txn := bus.Txn{Shard: shard}
		for i, d := range r.docs(shard, state.NamespacePrefix) {
			if i%2 == 0 {
				txn.Deletes = append(txn.Deletes, d.Key)
			} else {
				txn.Puts = append(txn.Puts, bus.Doc{Key: d.Key, Value: d.Value, TTLMs: 1})
			}
		}
		must(t, r.transact(t, txn))
	}
	testenv.Eventually(t, "the memory is free", func() bool { return config.Memory.Pool(memory.Keys).Used() < pageBytes })
	must(t, r.transact(t, putPage(firstDataShard, "new")))
}

// TestFullMetadata: on a node without free memory, existing topics, groups and producers keep working, and new ones are
// refused.
func TestFullMetadata(t *testing.T) { virtual(t, testFullMetadata) }
func testFullMetadata(t *testing.T) {
	config, ctx := Config{Dir: t.TempDir()}, within(t, testenv.Patience)
	r := start(t, config)
	group := func(n int) bus.GroupOffset { return bus.GroupOffset{Topic: "t1", Group: fmt.Sprint(n)} }
	produce := func(a bus.Append) (any, error) {
		a.Topic, a.Block = "t1", block("record")
		return r.Append(ctx, a)
	}
	writes := []struct {
		name string
		do   func(n int) (any, error)
	}{
		{"topic", func(n int) (any, error) { return r.CreateTopic(ctx, fmt.Sprint("t", n), 1) }},
		{"idempotency key", func(n int) (any, error) { return produce(bus.Append{IdempotencyKey: fmt.Sprint(n)}) }},
		{"producer", func(n int) (any, error) { return produce(bus.Append{Producer: &bus.Producer{ID: int64(n)}}) }},
		{"group", func(n int) (any, error) { return r.CommitGroup(ctx, group(n), 0) }},
		{"lease", func(n int) (any, error) {
			done, err := r.take(ctx, "t1", fmt.Sprint(n), 10, work.Exchange{LeaseMs: 1})
			if err == nil && done.Blocked == work.BlockedByMemory {
				err = fault.New(fault.Exhausted, "quota_exceeded", "the queue is blocked")
			}
			return done, err
		}},
		{"document", func(n int) (any, error) {
			return r.Transact(ctx, bus.Txn{Shard: firstDataShard, Puts: []bus.Doc{{Key: fmt.Sprint("doc", n)}}})
		}},
	}
	for _, w := range writes {
		_, err := w.do(1)
		must(t, err)
	}
	must(t, r.stop())
	config.Memory = memory.NewBudget(1000)
	r = start(t, config)
	for _, w := range writes {
		if _, err := w.do(1); err != nil {
			t.Errorf("an existing %s: %v", w.name, err)
		}
		if _, err := w.do(2); fault.CodeOf(err) != "quota_exceeded" {
			t.Errorf("a new %s: %v", w.name, err)
		}
	}
	_, err := produce(bus.Append{})
	must(t, err)
	_, err = r.DeleteGroup(ctx, "t1", "1")
	must(t, err)
}

func TestWritesWaitForTheValuesOfABackup(t *testing.T) {
	virtual(t, testWritesWaitForTheValuesOfABackup)
}
func testWritesWaitForTheValuesOfABackup(t *testing.T) {
	budget := memory.NewBudget(smallMemory)
	r := start(t, Config{Dir: t.TempDir(), Memory: budget, CheckpointEvery: time.Hour})
	r.fillPages(t, "keys and values")
	_, write, err := r.Backup(t.Context(), "")
	must(t, err)
	var txn bus.Txn
	for _, d := range r.docs(firstDataShard, state.NamespacePrefix) {
		txn = bus.Txn{Shard: firstDataShard, Puts: []bus.Doc{d}}
		if _, err = r.Transact(within(t, testenv.Patience), txn); err != nil {
			break
		}
	}
	used := budget.Pool(memory.Keys).Used()
	// Keys may use half of the budget, and overwritten values another sixteenth (retainedShare in package admission).
	if fault.CodeOf(err) != "overloaded" || used > smallMemory/2+smallMemory/16 {
		t.Errorf("replacing all values ends with %v and %d bytes", err, used)
	}
	must(t, write(io.Discard))
	must(t, r.transact(t, txn))
}

func TestSmallestReplicaLimitsWrites(t *testing.T) {
	t.Parallel()
	for name, isDown := range map[string]bool{"running": false, "down": true} {
		runVirtual(t, name, func(t *testing.T) {
			g := startGroup(t, 3, func(c *Config) {
				c.Members[2].Priority = 0
				c.Memory = memory.NewBudget(1 << 30)
				if c.NodeID == "c" {
					c.Memory = memory.NewBudget(smallMemory)
				}
			})
			small := g.nodes[2].identity.ReplicaID
			testenv.Eventually(t, "the small node has reported", func() bool {
				return g.nodes[0].peers.Status(small) != nil && g.nodes[1].peers.Status(small) != nil
			})
			if isDown {
				g.stop(2)
			}
			g.nodes[0].fillPages(t, `Node "c"`)
			for _, u := range append(g.configs[0].Memory.Usage(), g.configs[1].Memory.Usage()...) {
				if u.Refusals > 0 {
					t.Errorf("a large node counts refusals: %+v", u)
				}
			}
			if isDown {
				g.restart(2)
			}
			var used int64
			for _, s := range g.nodes[2].shards.Data() {
				testenv.Succeeds(t, "the node has caught up", func() error { return s.ReadGate.Wait(t.Context()) })
				used += s.Store.Memory().Usage[state.Values]
			}
			// A leader may lag in the other shards, so the bound is not as tight as on a single node.
			if used < smallMemory/2-pageMemory || used > smallMemory*3/4 {
				t.Errorf("the values take %d bytes, want about %d", used, smallMemory/2)
			}
		})
	}
}

// TestCatchUpWithTooLittleMemory: a node that returns with less memory than its shard needs stays behind.
func TestCatchUpWithTooLittleMemory(t *testing.T) { virtual(t, testCatchUpWithTooLittleMemory) }
func testCatchUpWithTooLittleMemory(t *testing.T) {
	testenv.Slow(t)
	g := startGroup(t, 3, func(c *Config) { c.DataShards = 1 })
	g.createTopic("orders", 1)
	g.stop(2)
	for i := range 6 * smallMemory / pageBytes {
		must(t, g.nodes[0].transact(t, putPage(firstDataShard, i)))
	}
	budget := memory.NewBudget(smallMemory)
	g.configs[2].Memory = budget
	g.open(2)
	g.awaitObstacle("give it more memory")
	g.append("orders", 0, "the others continue")
	if used := budget.Pool(memory.Keys).Used(); used > 4*smallMemory { // entries may precede the first report
		t.Errorf("the node has taken %d bytes", used)
	}
	g.stop(2)
	g.configs[2].Memory = nil
	g.restart(2)
	g.wantValues(2, "orders", 0, []string{"the others continue"})
}
