package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"leat/cluster/fsm"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
)

// TestFollowerBehindCompaction: a follower gets a snapshot when the others have dropped the entries that it lacks. It
// then has the same records with their headers, topics, groups and documents, also after a restart.
func TestFollowerBehindCompaction(t *testing.T) { virtual(t, testFollowerBehindCompaction) }
func testFollowerBehindCompaction(t *testing.T) {
	testenv.Slow(t)
	g := startGroup(t, 3, func(c *Config) {
		c.DataShards, c.RaftLogBytes, c.CheckpointEvery = 1, 256<<10, 20*time.Millisecond
	})
	g.createTopic("orders", 2)
	g.append("orders", 0, "first")
	g.createTopic("headed", 1)
	g.appendWithHeader()
	down := g.follower(2)
	g.stop(down)
	had := g.configs[down].stoppedIndex(t)
	want := [][]string{{"first"}, nil}
	padding := string(make([]byte, 20_000))
	for i := range 200 {
		v := fmt.Sprintf("%d%s", i, padding)
		g.append("orders", int32(i%2), v)
		want[i%2] = append(want[i%2], v)
	}
	g.appendWithHeader()
	g.createTopic("later", 1)
	g.append("later", 0, "x")
	g.do(2, func(n *running) error {
		_, err := n.CommitGroup(within(t, 10*time.Second), bus.GroupOffset{Group: "g", Topic: "orders", Partition: 1}, 7)
		return err
	})
	g.do(2, func(n *running) error {
		_, err := n.Transact(within(t, 10*time.Second), bus.Txn{Shard: 2, Puts: []bus.Doc{{Key: "k", Value: []byte("v")}}})
		return err
	})
	leader := g.nodes[g.leader(2)]
	g.awaitDropped(leader, had, func() {
		want[0] = append(want[0], fmt.Sprint(len(want[0]), padding))
		g.append("orders", 0, want[0][len(want[0])-1])
	})
	check := func() {
		t.Helper()
		for p := range want {
			g.wantValues(down, "orders", int32(p), want[p])
		}
		g.wantValues(down, "later", 0, []string{"x"})
		g.wantHeaders(down, 2)
		n := g.nodes[down]
		testenv.Eventually(t, "the group and the document are there", func() bool {
			offset, _ := n.committed(bus.GroupOffset{Group: "g", Topic: "orders", Partition: 1})
			d, _ := n.doc(2, "k")
			return offset == 7 && string(d.Value) == "v"
		})
	}
	// Stop the follower repeatedly while it catches up.
	for i := range 6 {
		g.open(down)
		<-time.After(time.Duration(i) * 60 * time.Millisecond)
		g.stop(down)
	}
	g.restart(down)
	check()
	g.append("orders", 0, "last")
	want[0] = append(want[0], "last")
	check()
	g.stop(down)
	g.restart(down)
	check()
}

// appendWithHeader appends a record with a header to the topic "headed".
func (g *group) appendWithHeader() {
	g.t.Helper()
	var b log.Block
	b.AddWithHeaders(log.Headers{}.Set([]byte("trace"), []byte("x")), nil, []byte("v"))
	g.do(2, func(n *running) error {
		ctx := within(g.t, 10*time.Second)
		if _, err := n.AwaitPartition(ctx, "headed", 0); err != nil { // this node may not have learnt of the topic yet
			return err
		}
		_, err := n.Append(ctx, bus.Append{Topic: "headed", Block: b})
		return err
	})
}

// wantHeaders checks that a node has the given number of records from that topic, with their headers.
func (g *group) wantHeaders(i, records int) {
	g.t.Helper()
	g.wantValues(i, "headed", 0, slices.Repeat([]string{"v"}, records))
	frames, err := g.nodes[i].Read("headed", 0, 0, 1<<20, nil)
	if err != nil {
		g.t.Fatal(err)
	}
	cursor := frames.Records(0)
	for r, ok := cursor.Next(); ok; r, ok = cursor.Next() {
		if value, _ := r.Headers.Get([]byte("trace")); string(value) != "x" {
			g.t.Errorf("record %d has the headers %q", r.Offset, r.Headers)
		}
	}
}

// stoppedIndex returns the raft index that a stopped node has reached in the first data shard.
func (c *Config) stoppedIndex(t *testing.T) uint64 {
	t.Helper()
	whole := c.withDefaults()
	m := fsm.New(fsm.Config{Shard: 2, Dir: c.Dir + "/shards/2", FS: whole.FS})
	index, err := m.Open(nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	return index
}

// held is a state machine that applies nothing after a raft index until released is closed.
type held struct {
	sm.IOnDiskStateMachine
	after    uint64
	released chan struct{}
}

func (h held) Update(entries []sm.Entry) ([]sm.Entry, error) {
	if entries[len(entries)-1].Index > h.after {
		<-h.released
	}
	return h.IOnDiskStateMachine.Update(entries)
}

// TestLaggingNodeServesReads: while a node catches up with a shard, it serves reads from the leader's replica. They
// include everything that was acknowledged, and the node's own writes.
func TestLaggingNodeServesReads(t *testing.T) { virtual(t, testLaggingNodeServesReads) }
func testLaggingNodeServesReads(t *testing.T) {
	g := startGroup(t, 3, func(c *Config) { c.DataShards = 1 })
	g.createTopic("orders", 2)
	g.append("orders", 0, "old")
	down := g.follower(2)
	g.wantValues(down, "orders", 0, []string{"old"})
	g.stop(down)
	known := g.nodes[g.leader(2)].shards.Get(2).Store.Applied()
	g.append("orders", 0, "new")
	released := make(chan struct{})
	g.configs[down].intercept = func(shard uint64, m sm.IOnDiskStateMachine) sm.IOnDiskStateMachine {
		if shard == bus.MetaShard {
			return m
		}
		return held{m, known, released}
	}
	g.open(down)
	t.Cleanup(func() { close(released) }) // before the node stops
	n, ctx := g.nodes[down].Forwarding(), within(t, testenv.Patience)
	must(t, n.Confirm(ctx, 2))
	if got := g.nodes[down].values(t, "orders", 0); !slices.Equal(got, []string{"old", "new"}) {
		t.Fatalf("it has %q", got)
	}
	arrived, err := n.Wait("orders", 0, 2)
	must(t, err)
	changed := n.DocsChanged(2)
	_, err = n.Append(ctx, bus.Append{Topic: "orders", Partition: 0, Block: block("own")})
	must(t, err)
	_, err = n.Transact(ctx, bus.Txn{Shard: 2, Puts: []bus.Doc{{Key: "k", Value: []byte("v")}}})
	must(t, err)
	place := bus.GroupOffset{Group: "g", Topic: "orders"}
	_, err = n.CommitGroup(ctx, place, 1)
	must(t, err)
	for what, c := range map[string]<-chan struct{}{"record": arrived, "document": changed} {
		select {
		case <-c:
		case <-ctx.Done():
			t.Fatalf("no %s has arrived", what)
		}
	}
	if got := g.nodes[down].values(t, "orders", 0); !slices.Equal(got, []string{"old", "new", "own"}) {
		t.Errorf("after its own append it has %q", got)
	}
	if d, _ := n.doc(2, "k"); string(d.Value) != "v" {
		t.Errorf("its own document is %+v", d)
	}
	if at, ok := n.committed(place); !ok || at != 1 {
		t.Errorf("the group has committed %d, %v", at, ok)
	}
	if lags := n.groupLags(1, nil); !slices.Equal(lags, []bus.GroupLag{{Topic: "orders", Group: "g", Records: 1}}) {
		t.Errorf("the lags are %+v", lags)
	}
	if p, err := n.Partition("orders", 0); err != nil || p.Next != 3 || p.Shard != 2 {
		t.Errorf("the partition is %+v, %v", p, err)
	}
	if _, err := n.Partition("none", 0); fault.KindOf(err) != fault.NotFound {
		t.Errorf("a topic that does not exist: %v", err)
	}
	if g.nodes[down].Ready() == nil || g.nodes[down].shards.Get(2).Reader.IsCurrent() {
		t.Error("the node has caught up already")
	}
}
