package cluster

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/cluster/internal/raftfault"
	"leat/cluster/kv"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
)

// tenant is a client of one namespace, with the contents that it expects.
type tenant struct {
	t      *testing.T
	prefix string
	keys   map[string]uint64 // version by key, of the keys without a TTL
	last   uint64            // the version of the last write
	writes int
}

// repeatIfUnknown is like bus.RetryMoving, for a write that may be applied twice. It also repeats the write if its
// outcome is unknown, as a client has to. That can happen at any change of a leader, and a cluster that starts or grows
// transfers the leadership of its shards to the preferred nodes.
func repeatIfUnknown[T any](ctx context.Context, write func() (T, error)) (T, error) {
	for {
		result, err := bus.RetryMoving(ctx, write)
		if f := fault.As(err); f == nil || f.Code != raftfault.CodeUnknownOutcome || ctx.Err() != nil {
			return result, err
		}
	}
}

// write puts a key and deletes an older one. Some keys have a short TTL. It checks that versions increase.
func (n *tenant) write(r *running) {
	ctx, docs := within(n.t, testenv.Patience), r.Forwarding().Documents
	put := bus.Doc{Key: fmt.Sprint(n.prefix, n.writes), Value: make([]byte, 2000)}
	gone := fmt.Sprint(n.prefix, n.writes/2)
	if n.writes++; n.writes%3 == 0 {
		put.TTLMs = 50
	}
	done, err := repeatIfUnknown(ctx, func() (bus.TxnResult, error) {
		return docs.Transact(ctx, bus.Txn{Shard: docs.NamespaceShard(n.prefix), Puts: []bus.Doc{put}, Deletes: []string{gone}})
	})
	if err != nil || done.Versions[0] <= n.last {
		n.t.Errorf("%q after version %d: %v, %v", put.Key, n.last, done.Versions, err)
		return
	}
	n.last = done.Versions[0]
	if put.TTLMs == 0 {
		n.keys[put.Key] = n.last
	}
	delete(n.keys, gone)
}

// read returns the versions of the keys on a node.
func (n *tenant) read(r *running) map[string]uint64 {
	ctx, keys := within(n.t, testenv.Patience), make(map[string]uint64)
	docs, err := bus.RetryMoving(ctx, func() ([]bus.Doc, error) {
		shard := r.NamespaceShard(n.prefix)
		if err := r.Confirm(ctx, shard); err != nil {
			return nil, err
		}
		return r.Docs(shard, n.prefix)
	})
	must(n.t, err)
	for _, doc := range docs {
		keys[doc.Key] = doc.Version
	}
	return keys
}

// use writes through one node and reads at another, until ctx ends.
func (n *tenant) use(ctx context.Context, g *group) {
	for ctx.Err() == nil && !n.t.Failed() {
		n.write(g.nodes[n.writes%3])
		got := n.read(g.nodes[n.writes%3])
		maps.DeleteFunc(got, func(key string, _ uint64) bool { return n.keys[key] == 0 })
		if !maps.Equal(got, n.keys) {
			n.t.Errorf("%q has %v, want %v", n.prefix, got, n.keys)
		}
		<-time.After(5 * time.Millisecond)
	}
}

// TestMovedNamespaces: when shards are added, namespaces move to them while clients write. Each read sees the last
// write, keys expire, the progress of sinks moves too, and backups made during the move have each key once.
func TestMovedNamespaces(t *testing.T) { virtual(t, testMovedNamespaces) }
func testMovedNamespaces(t *testing.T) {
	testenv.Slow(t)
	g := startGroup(t, 3, func(c *Config) { c.DataShards = 1 })
	r := g.nodes[0]
	var tenants []*tenant
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for i := range 9 {
		n := &tenant{t: t, prefix: kv.PrefixOf(fmt.Sprint("n", i)), keys: make(map[string]uint64)}
		tenants = append(tenants, n)
		_, err := r.Forwarding().Transact(within(t, testenv.Patience), bus.Txn{Shard: firstDataShard, Puts: []bus.Doc{
			{Key: fmt.Sprintf("sink/%d/results", i), Value: fmt.Appendf(nil, `{"kv":"n%d"}`, i)},
			{Key: n.prefix + "first", Value: []byte("x")},
		}})
		must(t, err)
		n.keys = n.read(r)
		clients.Go(func() { n.use(ctx, g) })
	}
	during := ""
	clients.Go(func() { // the last of these backups may coincide with the move
		for during == "" || ctx.Err() == nil && len(r.shards.Store(firstDataShard).Moves().Slots()) == 0 {
			during = r.backUp(t)
		}
	})
	g.addShards(3)
	stop()
	clients.Wait()
	check := func(g *group) {
		t.Helper()
		shards := make(map[uint64]bool)
		for i, n := range tenants {
			shard := g.nodes[0].NamespaceShard(n.prefix)
			shards[shard] = true
			testenv.Eventually(t, n.prefix+" has the keys that do not expire", func() bool { return maps.Equal(n.read(g.nodes[1]), n.keys) })
			if _, ok := g.nodes[1].doc(shard, fmt.Sprintf("sink/%d/results", i)); !ok {
				t.Errorf("shard %d lacks the progress of the sink in %q", shard, n.prefix)
			}
		}
		if len(shards) != 3 {
			t.Errorf("the namespaces are in %v", shards)
		}
		g.nodes[0].awaitOnce(t)
	}
	check(g)
	after := r.backUp(t)
	for i := range g.nodes {
		g.stop(i)
		g.restart(i)
	}
	check(g)
	g = startGroup(t, 3, func(c *Config) { c.Restore = after })
	check(g)
	restored := start(t, Config{Dir: t.TempDir(), Restore: during})
	restored.awaitOnce(t)
	for _, n := range tenants {
		n.write(restored)
		if n.read(restored)[n.prefix+"first"] == 0 {
			t.Errorf("the backup lacks %q", n.prefix)
		}
	}
}

// awaitOnce waits until the documents of each namespace are only in its shard.
func (r *running) awaitOnce(t *testing.T) {
	t.Helper()
	testenv.Succeeds(t, "the old shards have removed what has moved", func() error {
		for _, s := range r.shards.Data() {
			for _, doc := range r.docs(s.ID, kv.Prefix) {
				if name, _, _ := strings.Cut(doc.Key, "\x00"); r.NamespaceShard(name+"\x00") != s.ID {
					return fmt.Errorf("shard %d has %q", s.ID, doc.Key)
				}
			}
		}
		return nil
	})
}
