package control

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/internal/fault"
	"leat/internal/links"
	"leat/log/bus"
)

// world is a simulated cluster. All of its nodes see the same state, and a change takes effect at once. Tests run in a
// synctest bubble, and call round instead of starting the loops, so the nodes act in a fixed order.
type world struct {
	t       *testing.T
	list    membership.List
	version uint64
	groups  map[uint64]*group // by shard
	nodes   map[uint64]*node  // by member
	fails   map[string]error  // the error that a method of Raft, Store or Mover returns, by its name
	events  []string          // what was changed, in order
	broken  []links.Broken
	initial int // data shards
}

// group is the raft group of a shard.
type group struct {
	votes        map[uint64]bool // by replica
	removed      []uint64
	leader, term uint64
	pinned       bool
}

// node is a member of a world. It implements View, Raft, Store and Mover.
type node struct {
	*world
	r                *reconfigurer
	state            Member
	starting, behind bool
	missedPoll       bool     // it counts as unreachable until it is polled again
	empty            bool     // its replicas have applied nothing
	damaged          []uint64 // shards
	old              *List    // what it uses instead of the current list, until it calls Read
}

// simulate runs a test in a cluster of members a, b, c and so on, with the given priorities. Member a leads all shards.
func simulate(t *testing.T, dataShards int, priorities []int, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{
			t: t, groups: make(map[uint64]*group), nodes: make(map[uint64]*node), fails: make(map[string]error),
			list: membership.List{NextReplicaID: 1}, initial: dataShards,
		}
		var all []membership.Replica
		for i, priority := range priorities {
			name := string(rune('a' + i))
			id := w.list.Add(membership.Node{ID: name, RaftAddress: name + ":1", Priority: priority})
			w.list.Members[i].State = membership.Voting
			all = append(all, membership.Replica{ID: name, ReplicaID: id})
			w.start(id)
		}
		for range 1 + dataShards {
			w.addGroup(all)
		}
		test(w)
	})
}

func (w *world) addGroup(replicas []membership.Replica) {
	g := &group{votes: make(map[uint64]bool), leader: replicas[0].ReplicaID, term: 1}
	for _, r := range replicas {
		g.votes[r.ReplicaID] = true
	}
	w.groups[bus.MetaShard+uint64(len(w.groups))] = g
}

// start starts the node of a member.
func (w *world) start(member uint64) *node {
	n, logger := &node{world: w, state: Member{Reachable: true, RoomBytes: 1 << 40}}, slog.New(slog.DiscardHandler)
	c := &Controller{
		Self: member, InitialShards: w.initial, View: n, Raft: n, Obstacles: &Obstacles{Logger: logger}, Logger: logger,
	}
	n.r = newReconfigurer(c, n)
	w.nodes[member] = n
	return n
}

// stop stops nodes. The shards that they have led elect another leader, if they still have a majority.
func (w *world) stop(members ...uint64) {
	for _, member := range members {
		delete(w.nodes, member)
	}
	w.elect()
}

func (w *world) elect() {
	for _, g := range w.groups {
		var running []uint64
		for replica := range voters(g.votes) {
			if w.nodes[peer.MemberOf(replica)] != nil {
				running = append(running, peer.MemberOf(replica))
			}
		}
		switch {
		case len(running) <= len(voters(g.votes))/2:
			g.leader = 0
		case !slices.Contains(running, g.leader):
			g.leader, g.term = slices.Min(running), g.term+1
		}
	}
}

// run lets every node do its rounds for ten simulated seconds, which is enough for any change that can be completed.
func (w *world) run() {
	for range 100 {
		time.Sleep(reconfigureEvery)
		for _, member := range slices.Sorted(maps.Keys(w.nodes)) {
			n := w.nodes[member]
			n.r.round(w.t.Context())
			n.r.Obstacles.Report(TaskFill, 0, n.r.fillNext(w.t.Context(), n, n))
		}
	}
}

// operator returns the node that gets the requests of the test.
func (w *world) operator() *node { return w.nodes[slices.Min(slices.Collect(maps.Keys(w.nodes)))] }

// add adds a member with priority 0, and does not start it.
func (w *world) add(name string, replaces uint64) (uint64, error) {
	n := w.operator()
	m, err := n.r.AddMember(w.t.Context(), n, bus.Member{ID: name, RaftAddress: name + ":1"}, replaces)
	return m.ReplicaID, err
}

func (w *world) remove(name string) error {
	n := w.operator()
	_, err := n.r.RemoveMember(w.t.Context(), n, name)
	return err
}

// join adds a member and starts it.
func (w *world) join(name string, replaces uint64) *node {
	w.t.Helper()
	id, err := w.add(name, replaces)
	w.must(err)
	return w.start(id)
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// wantEvents checks the changes since its last call.
func (w *world) wantEvents(want ...string) {
	w.t.Helper()
	if !slices.Equal(w.events, want) {
		w.t.Errorf("the changes are\n\t%s\nand not\n\t%s", strings.Join(w.events, "\n\t"), strings.Join(want, "\n\t"))
	}
	w.events = nil
}

// wantMembers checks the names and states of the members, such as "a b c:leaving".
func (w *world) wantMembers(want string) {
	w.t.Helper()
	var all []string
	for _, m := range w.list.Members {
		all = append(all, strings.TrimSuffix(m.ID+":"+m.State, ":"+membership.Voting))
	}
	if got := strings.Join(all, " "); got != want {
		w.t.Errorf("the members are %q, not %q", got, want)
	}
}

// wantObstacle checks that some node reports an obstacle with a text, or that none reports any if the text is "".
func (w *world) wantObstacle(text string) {
	w.t.Helper()
	var all string
	for _, n := range w.nodes {
		for _, o := range n.r.Obstacles.List() {
			all += fmt.Sprintf("%s: %s\n", o.Task, o.Reason)
		}
	}
	if !strings.Contains(all, text) || text == "" && all != "" {
		w.t.Errorf("the obstacles are %q, not %q", all, text)
	}
}

// keepers returns the members that vote in a shard, sorted.
func (w *world) keepers(shard uint64) (all []uint64) {
	for replica := range voters(w.groups[shard].votes) {
		all = append(all, peer.MemberOf(replica))
	}
	slices.Sort(all)
	return all
}

func (n *node) List() List {
	if n.old != nil {
		return *n.old
	}
	return List{List: new(n.list.Clone()), Version: n.version, Copies: 3}
}

func (n *node) Ready() bool            { return !n.starting }
func (n *node) SizeBytes(uint64) int64 { return 1 << 20 }
func (n *node) Unreachable() string    { return "" }
func (n *node) Poll(_ context.Context, member uint64) bool {
	other := n.nodes[member]
	if other != nil {
		other.missedPoll = false
	}
	return other != nil
}

func (n *node) BrokenLinks() []links.Broken { return n.broken }

func (n *node) DataShards() []uint64 { return slices.Sorted(maps.Keys(n.groups))[1:] }

func (n *node) Shard(id uint64) Shard {
	g := n.groups[id]
	return Shard{
		Leader: g.leader, Term: g.term, Own: g.replicaOf(n.r.Self),
		Down: g.leader == 0, Open: g.leader != 0, Pinned: g.pinned,
	}
}

func (g *group) replicaOf(member uint64) uint64 {
	for replica := range g.votes {
		if peer.MemberOf(replica) == member {
			return replica
		}
	}
	return 0
}

func (n *node) Member(id uint64) Member {
	if other := n.nodes[id]; other != nil && !other.missedPoll {
		return other.state
	}
	return Member{}
}

func (n *node) Replica(member, shard uint64) Replica {
	other := n.nodes[member]
	if other == nil || n.groups[shard].replicaOf(member) == 0 {
		return Replica{}
	}
	r := Replica{
		Open: true, Applied: 1000 - member, CaughtUp: other != n && !other.behind,
		Damaged: slices.Contains(other.damaged, shard),
	}
	if other.empty {
		r.Applied = 0
	}
	r.Settled = other.r.Settled(shard)
	return r
}

// change makes a change in a shard that this node has to lead, unless the test lets the method fail.
func (n *node) change(method string, shard, replica uint64, apply func(*group)) error {
	g := n.groups[shard]
	if g.leader != n.r.Self {
		n.t.Errorf("node %d calls %s in shard %d, which node %d leads", n.r.Self, method, shard, g.leader)
	}
	if slices.Contains(g.removed, replica) {
		n.t.Errorf("%s of replica %d, which was removed from shard %d", method, replica, shard)
	}
	if n.fails[method] == nil {
		apply(g)
		n.events = append(n.events, fmt.Sprintf("shard %d: %s %d", shard, method, peer.MemberOf(replica)))
	}
	return n.fails[method]
}

func (n *node) Replicas(_ context.Context, shard uint64) (map[uint64]bool, error) {
	return maps.Clone(n.groups[shard].votes), n.fails["Replicas"]
}

func (n *node) Add(_ context.Context, shard, replica uint64, name string) error {
	for other := range n.groups[shard].votes {
		if n.r.name(other) == name {
			return errors.New("raft refuses a second replica with the same name")
		}
	}
	return n.change("Add", shard, replica, func(g *group) { g.votes[replica] = false })
}

func (n *node) Promote(_ context.Context, shard, replica uint64, _ string) error {
	return n.change("Promote", shard, replica, func(g *group) { g.votes[replica] = true })
}

func (n *node) Remove(_ context.Context, shard, replica uint64) error {
	return n.change("Remove", shard, replica, func(g *group) {
		delete(g.votes, replica)
		g.removed = append(g.removed, replica)
	})
}

func (*node) Resume(_, _ uint64) {}

func (n *node) Transfer(shard, replica uint64) error {
	return n.change("Transfer", shard, replica, func(g *group) { g.leader, g.term = peer.MemberOf(replica), g.term+1 })
}

func (n *node) Read(context.Context) (membership.List, uint64, error) {
	n.old = nil
	return n.list.Clone(), n.version, n.fails["Read"]
}

func (n *node) Write(_ context.Context, list *membership.List, version uint64) error {
	if version != n.version {
		return fault.New(fault.Conflict, "fenced", "the list has changed")
	}
	if err := n.fails["Write"]; err != nil {
		return err
	}
	for _, added := range list.Shards[len(n.list.Shards):] {
		n.addGroup(added.Replicas)
	}
	n.list, n.version = list.Clone(), version+1
	return nil
}

func (n *node) Fill(ctx context.Context, shard uint64, done func(context.Context) error) error {
	if err := n.change("Fill", shard, n.r.Self, func(*group) {}); err != nil {
		return err
	}
	return done(ctx)
}

func (n *node) RemoveMoved(context.Context, uint64) error { return n.fails["RemoveMoved"] }

var errInjected = errors.New("injected failure")
