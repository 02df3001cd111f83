package queries

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/cluster"
	"leat/cluster/membership"
	"leat/connectors"
	"leat/internal/fault"
	"leat/internal/memory"
	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/results"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// clusterNode is a real node in this process, with its manager.
type clusterNode struct {
	id          string
	node        *cluster.Node
	own         cluster.Services // the node's services, which forward writes to the leader
	manager     *manage.Manager
	catalogue   *catalogue.Catalogue
	halt        func()
	managerDone chan struct{} // closed once the manager has ended
	ended       chan struct{} // closed once the node has ended
	err         error         // the node's error, once it has ended
	held        commitGate
}

// commitGate blocks the next epoch commit once it is armed.
type commitGate struct {
	bus.ShardedDocs
	mu      sync.Mutex
	armed   bool
	arrived chan bus.Txn
	release chan struct{}
	outcome chan error // the result of the blocked commit
}

// Transact blocks until release is closed, if the gate is armed.
func (g *commitGate) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	g.mu.Lock()
	stop := g.armed && len(t.Appends) > 0
	g.armed = g.armed && !stop
	g.mu.Unlock()
	if !stop {
		return g.ShardedDocs.Transact(ctx, t)
	}
	g.arrived <- t
	<-g.release
	result, err := g.ShardedDocs.Transact(context.WithoutCancel(ctx), t)
	g.outcome <- err
	return result, err
}

// testCluster is a cluster of nodes in this process.
type testCluster struct {
	t       *testing.T
	founder []membership.Node
	all     map[string]*clusterNode // the running nodes
	written int
}

const patience = testenv.Patience

func startCluster(t *testing.T, ids ...string) *testCluster {
	t.Helper()
	c := &testCluster{t: t, all: make(map[string]*clusterNode)}
	listeners := make(map[string]net.Listener)
	for _, id := range ids {
		listeners[id] = c.listen()
		c.founder = append(c.founder, membership.Node{ID: id, RaftAddress: listeners[id].Addr().String(), URL: "http://" + id, Priority: 1})
	}
	var opening sync.WaitGroup
	opened := make([]*clusterNode, len(ids))
	for i, id := range ids {
		opening.Go(func() {
			opened[i] = c.open(cluster.Config{NodeID: id, Members: c.founder, RaftListener: listeners[id], DataShards: 3})
		})
	}
	opening.Wait()
	for i, id := range ids {
		c.all[id] = opened[i]
		if opened[i] == nil {
			t.FailNow()
		}
	}
	for _, s := range c.all {
		c.eventually(s.id+" is ready", s.node.Ready)
	}
	return c
}

func (c *testCluster) listen() net.Listener {
	c.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}
	return l
}

// open starts a node and its manager. It returns nil if that fails.
func (c *testCluster) open(config cluster.Config) *clusterNode {
	config.Dir, config.URL = c.t.TempDir(), "http://"+config.NodeID
	node, err := cluster.Open(context.Background(), config)
	if err != nil {
		c.t.Error(err)
		return nil
	}
	own := node.Forwarding
	s := &clusterNode{id: config.NodeID, node: node, own: own, managerDone: make(chan struct{}), ended: make(chan struct{})}
	s.held = commitGate{ShardedDocs: own.Documents, arrived: make(chan bus.Txn, 1), release: make(chan struct{}), outcome: make(chan error, 1)}
	s.manager = manage.NewManager(manage.ManagerConfig{
		SinkKinds: connectors.SinkKinds(),
		Topics:    own.Topics, Docs: &s.held, Sinks: own.Topics, Clock: querytest.BubbleClock{}, Leaders: node.Leaders, Owner: s.id, Storage: own.Storage,
		Options: engine.Options{EpochInterval: 10 * time.Millisecond}, HasReplica: own.Topics.HasReplica,
	})
	s.catalogue = catalogue.New(own.Topics, own.Documents, nil, nil, connectors.SinkKinds())
	running, end := context.WithCancel(context.Background())
	querying, rest := context.WithCancel(context.Background())
	go func() {
		defer close(s.ended)
		s.err = node.Run(running)
	}()
	go func() {
		defer close(s.managerDone)
		if err := s.manager.Run(querying); err != nil {
			c.t.Errorf("the queries of %s: %v", s.id, err)
		}
	}()
	s.halt = sync.OnceFunc(func() {
		rest()
		<-s.managerDone
		end()
		<-s.ended
	})
	c.t.Cleanup(s.halt)
	return s
}

func (c *testCluster) eventually(what string, check func() error) {
	c.t.Helper()
	over := time.After(patience)
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for err := check(); err != nil; err = check() {
		select {
		case <-tick.C:
		case <-over:
			c.t.Fatalf("%s: %v", what, err)
		}
	}
}

// change runs a membership change on the leader of the metadata shard.
func (c *testCluster) change(what func(context.Context, *cluster.Admin) error) {
	c.t.Helper()
	c.eventually("the members are changed", func() error {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		for _, s := range c.all {
			if s.node.Leaders.Leads(bus.MetaShard) {
				return what(ctx, s.own.Admin)
			}
		}
		return errors.New("nobody leads")
	})
}

// settled waits until the voting members are exactly the running nodes.
func (c *testCluster) settled() {
	c.t.Helper()
	for _, s := range c.all {
		c.eventually(s.id+" knows the members", func() error {
			members := s.own.Admin.Members()
			if len(members) != len(c.all) || slices.ContainsFunc(members, func(m bus.Member) bool { return m.State != "voting" || c.all[m.ID] == nil }) {
				return fmt.Errorf("%+v", members)
			}
			return nil
		})
	}
}

// any returns one of the running nodes.
func (c *testCluster) any() *clusterNode {
	for _, s := range c.all {
		return s
	}
	return nil
}

// write appends n records with consecutive event times, each exactly once.
func (c *testCluster) write(n int) {
	c.t.Helper()
	for range n {
		var block log.Block
		block.Add(nil, fmt.Appendf(nil, `{"t":%d}`, c.written))
		a := bus.Append{Topic: "numbers", Block: block, IdempotencyKey: fmt.Sprint("k", c.written)}
		c.eventually("a record is acknowledged", func() error {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			_, err := c.any().own.Topics.Append(ctx, a)
			return err
		})
		c.written++
	}
}

// entry waits until a node knows a query.
func (c *testCluster) entry(s *clusterNode, name string) (e *catalogue.Query) {
	c.t.Helper()
	c.eventually(s.id+" knows "+name, func() (err error) {
		e, err = s.catalogue.Find(name)
		return err
	})
	return e
}

// owner returns the node that runs query e, according to the checkpoint on node s.
func (c *testCluster) owner(s *clusterNode, e *catalogue.Query) string {
	doc, _ := s.own.Documents.Doc(e.Shard, checkpoint.Key(e.ID))
	if doc.Version == 0 {
		return ""
	}
	saved, err := bus.DecodeDoc[checkpoint.Checkpoint](doc)
	if err != nil {
		c.t.Fatal(err)
	}
	owner, _, _ := strings.Cut(saved.Owner, "/")
	return owner
}

// placed waits until every query runs on the leader of its shard and nowhere else. It returns the queries of each node.
func (c *testCluster) placed(names []string) map[string][]string {
	c.t.Helper()
	var by map[string][]string
	c.eventually("every query runs where its shard is led", func() error {
		by = make(map[string][]string)
		for _, name := range names {
			e, err := c.any().catalogue.Find(name)
			if err != nil {
				return err
			}
			for _, s := range c.all {
				if runs := s.manager.Runner.Find(e.ID) != nil; runs != s.node.Leaders.Leads(e.Shard) || runs && c.owner(s, e) != s.id {
					return fmt.Errorf("%s on %s: runs %t, leads %t, by the checkpoint it is on %q", name, s.id, runs, s.node.Leaders.Leads(e.Shard), c.owner(s, e))
				} else if runs {
					by[s.id] = append(by[s.id], name)
				}
			}
		}
		return nil
	})
	return by
}

// remove removes a running node from the cluster, and waits until it has ended and runs no queries.
func (c *testCluster) remove(id string) {
	c.t.Helper()
	s := c.all[id]
	c.change(func(ctx context.Context, n *cluster.Admin) error {
		_, err := n.RemoveMember(ctx, id)
		return err
	})
	delete(c.all, id)
	select {
	case <-s.ended:
		if f := fault.As(s.err); f == nil || f.Code != "member_removed" {
			c.t.Errorf("%s ended with %v", id, s.err)
		}
	case <-time.After(patience):
		c.t.Fatalf("%s still runs", id)
	}
	c.settled()
	c.eventually(id+" runs no query", func() error {
		if n := s.manager.Runner.Len(); n > 0 {
			return fmt.Errorf("%d run", n)
		}
		return nil
	})
}

// wantSums waits until a topic has each window exactly once on node s.
func (c *testCluster) wantSums(s *clusterNode, what, topic string) {
	c.t.Helper()
	var want []string
	for w := 0; w+10 < c.written; w += 10 {
		want = append(want, fmt.Sprintf(`{"n":10,"s":%d,"window_start":%d,"window_end":%d}`, 10*w+45, w, w+10))
	}
	c.wantRows(s, what, topic, want)
}

// wantRows waits until a log has these rows on a node.
func (c *testCluster) wantRows(s *clusterNode, what, topic string, want []string) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("%s on %s", what, s.id), func() error {
		rows, err := results.ReadLog(s.own.Topics, topic, 0, 1000, memory.Unmetered)
		if err != nil {
			return err
		}
		var got []string
		for _, row := range rows.Rows {
			got = append(got, string(row))
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("\n%q, want\n%q", got, want)
		}
		return nil
	})
}

// createQueries creates the topics, and then queries until each data shard has one.
func (c *testCluster) createQueries() (names []string) {
	c.t.Helper()
	for _, topic := range []string{"numbers", "sums"} {
		c.eventually("a topic is made", func() error {
			_, err := c.any().own.Topics.CreateTopic(c.t.Context(), topic, 1)
			return err
		})
	}
	for shards := map[uint64]bool{}; len(shards) < 3; {
		name := fmt.Sprint("q", len(names))
		spec := fmt.Sprintf(`{"name":%q,"source":{"topic":"numbers","event_time":"t"},"window":{"tumbling":10},"aggregate":{"n":"count()","s":"sum(t)"}`, name)
		if len(names) == 0 {
			spec += `,"sink":{"topic":"sums"}`
		}
		c.eventually(name+" is made", func() error {
			_, _, _, err := c.any().manager.Changes.Create(c.t.Context(), []byte(spec+"}"))
			return err
		})
		shards[c.entry(c.any(), name).Shard] = true
		names = append(names, name)
	}
	return names
}

// join adds a node and starts it.
func (c *testCluster) join(id string) *clusterNode {
	c.t.Helper()
	l := c.listen()
	c.change(func(ctx context.Context, n *cluster.Admin) error {
		_, err := n.AddMember(ctx, bus.Member{ID: id, RaftAddress: l.Addr().String(), Priority: 1}, 0)
		return err
	})
	s := c.open(cluster.Config{NodeID: id, RaftListener: l, Invitation: c.invitation()})
	if s == nil {
		c.t.FailNow()
	}
	c.all[id] = s
	c.settled()
	return s
}

// releaseAfterTakeover releases the blocked commit of node s once witness sees that another node has claimed the query.
func (c *testCluster) releaseAfterTakeover(s, witness *clusterNode, held bus.Txn) {
	defer close(s.held.release)
	for {
		changed := witness.own.Documents.DocsChanged(held.Shard)
		if doc, _ := witness.own.Documents.Doc(held.Shard, held.Fence.Key); doc.Version != held.Fence.Version {
			return
		}
		select {
		case <-changed:
		case <-c.t.Context().Done():
			return
		}
	}
}

// TestQueriesMoveWithTheMembers: a new node gets queries to run. The queries of a removed node continue elsewhere, and
// its pending commit is refused. Every window appears exactly once, in the results and in the sink topic.
func TestQueriesMoveWithTheMembers(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := startCluster(t, "a", "b", "c")
	names := c.createQueries()
	c.write(40)
	d := c.join("d")
	c.write(40)
	c.eventually("the new node runs a query", func() error { // without a transfer, it may lead only its own new shard
		by := c.placed(names)
		for _, s := range c.all {
			if len(by["d"]) > 0 || len(by[s.id]) == 0 {
				continue
			}
			if err := s.own.Admin.Transfer(t.Context(), c.entry(s, by[s.id][0]).Shard, d.own.Admin.ID()); err == nil {
				return nil
			}
		}
		if len(by["d"]) == 0 {
			return fmt.Errorf("%q", by)
		}
		return nil
	})
	d.held.mu.Lock()
	d.held.armed = true
	d.held.mu.Unlock()
	c.write(20)
	held := <-d.held.arrived // an epoch with rows
	go c.releaseAfterTakeover(d, c.all["a"], held)
	c.remove("d")
	if err := <-d.held.outcome; err == nil {
		t.Error("what the removed node wrote was taken")
	}
	c.write(20)
	by := c.placed(names)
	busiest := "a"
	for id, runs := range by {
		if len(runs) > len(by[busiest]) {
			busiest = id
		}
	}
	c.remove(busiest)
	c.write(41) // the last one closes the window before it
	c.placed(names)
	for _, s := range c.all {
		for _, name := range names {
			c.wantSums(s, name, output.Results.Topic(c.entry(s, name).ID))
		}
		c.wantSums(s, "what was written to a topic", "sums")
	}
}

// invitation returns what a new node needs in order to join.
func (c *testCluster) invitation() *membership.Invitation {
	c.t.Helper()
	m, err := c.any().own.Admin.Membership(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	out := &membership.Invitation{Cluster: m.Cluster, DataShards: m.DataShards, AddedShards: m.AddedShards, Placed: m.Placed}
	for _, s := range m.Members {
		out.Members = append(out.Members, membership.Member{ID: s.ID, ReplicaID: s.ReplicaID, RaftAddress: s.RaftAddress, URL: s.URL, Priority: s.Priority, State: s.State})
	}
	return out
}
