package placement

import (
	"math/rand/v2"
	"slices"
	"testing"

	"leat/internal/testenv"
)

// cluster simulates nodes and shards. A change takes effect some steps after it was planned.
type cluster struct {
	t      *testing.T
	random *rand.Rand
	nodes  []Node
	shards []Shard
	since  map[uint64]int // steps until a shard has settled
}

func (c *cluster) node(id uint64) *Node {
	i := slices.IndexFunc(c.nodes, func(n Node) bool { return n.ID == id })
	if i < 0 {
		return nil
	}
	return &c.nodes[i]
}

// apply applies changes, and checks that none endangers a shard.
func (c *cluster) apply(changes []Change) {
	c.t.Helper()
	for i, change := range changes {
		s := &c.shards[slices.IndexFunc(c.shards, func(s Shard) bool { return s.ID == change.Shard })]
		if !s.Settled {
			c.t.Fatalf("shard %d changes again before it has settled", s.ID)
		}
		if slices.ContainsFunc(changes[:i], func(other Change) bool { return other.Shard == s.ID }) {
			c.t.Fatalf("shard %d changes twice in one plan", s.ID)
		}
		if change.Add {
			if !c.node(change.Node).Usable || slices.Contains(s.Nodes, change.Node) {
				c.t.Fatalf("shard %d cannot go to node %d", s.ID, change.Node)
			}
			s.Nodes = append(s.Nodes, change.Node)
		} else {
			before := c.alive(s)
			s.Nodes = slices.DeleteFunc(s.Nodes, func(n uint64) bool { return n == change.Node })
			if alive := c.alive(s); 2*alive <= len(s.Nodes) && alive < before {
				c.t.Fatalf("shard %d has lost its majority by the removal of node %d", s.ID, change.Node)
			}
		}
		s.Settled, c.since[s.ID] = false, 1+c.random.IntN(5)
	}
}

// alive returns how many nodes of a shard answer.
func (c *cluster) alive(s *Shard) (n int) {
	for _, id := range s.Nodes {
		if node := c.node(id); node != nil && (node.Usable || node.Leaving || node.Full) {
			n++
		}
	}
	return n
}

// settle lets the changes of earlier steps take effect.
func (c *cluster) settle() {
	for i := range c.shards {
		if s := &c.shards[i]; !s.Settled {
			c.since[s.ID]--
			s.Settled = c.since[s.ID] <= 0
		}
	}
}

// rest plans until nothing changes, and returns how many changes there were.
func (c *cluster) rest() (changes int) {
	c.t.Helper()
	for quiet := 0; quiet < 10; {
		planned := Plan(c.shards, c.nodes, 3)
		quiet++
		if len(planned) > 0 {
			quiet = 0
		}
		if changes += len(planned); changes > 100*len(c.shards) {
			c.t.Fatal("the plans do not come to rest")
		}
		c.apply(planned)
		c.settle()
	}
	return changes
}

// start returns a cluster at rest. The shards are distributed over its nodes.
func start(t *testing.T, seed, shards, nodes uint64) *cluster {
	c := &cluster{t: t, random: rand.New(rand.NewPCG(seed, 0)), since: make(map[uint64]int)}
	for id := range nodes {
		c.nodes = append(c.nodes, Node{ID: 1 + id, Usable: true})
	}
	for id := range shards {
		c.shards = append(c.shards, Shard{ID: 2 + id, Settled: true})
		for i := range uint64(3) {
			c.shards[id].Nodes = append(c.shards[id].Nodes, 1+(id+i)%nodes)
		}
	}
	if n := c.rest(); n != 0 {
		t.Fatalf("%d changes of %d nodes", n, nodes)
	}
	return c
}

// lose removes a node for good.
func (c *cluster) lose(i int) {
	c.t.Helper()
	c.nodes[i].Usable, c.nodes[i].Leaving = false, true
	c.rest()
	if id := c.nodes[i].ID; slices.ContainsFunc(c.shards, func(s Shard) bool { return slices.Contains(s.Nodes, id) }) {
		c.t.Fatalf("node %d still has replicas", id)
	}
	c.nodes = slices.Delete(c.nodes, i, i+1)
}

// TestPlan: nodes join, leave and die. Each time the plans come to rest, with three replicas of each shard and equal
// loads, and no move endangers a shard.
func TestPlan(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 5) {
		c := start(t, seed, 24, 3)
		for next := uint64(4); next < 40; next++ {
			if len(c.nodes) > 5 && c.random.IntN(4) == 0 {
				c.lose(c.random.IntN(len(c.nodes)))
			} else {
				c.nodes = append(c.nodes, Node{ID: next, Usable: true})
				c.rest()
			}
			c.checkLoads()
		}
	}
}

// TestPlanCopiesNoMoreThanItMust: a node joins with a new shard, which the two with the fewest replicas keep too. Two
// replicas move to it, one from each of them, and no leader changes.
func TestPlanCopiesNoMoreThanItMust(t *testing.T) {
	t.Parallel()
	c := start(t, 1, 3, 3)
	for id := uint64(4); id <= 64; id++ {
		first := 1 + c.random.Uint64N(id-2)
		c.nodes = append(c.nodes, Node{ID: id, Usable: true})
		c.shards = append(c.shards, Shard{ID: 1 + id, Nodes: []uint64{id, first, first + 1}, Settled: true})
		if changes := c.rest(); changes != 4 {
			t.Fatalf("node %d: %d replicas are added or removed", id, changes)
		}
		for i, s := range c.shards {
			if s.Nodes[0] != uint64(1+i) {
				t.Fatalf("node %d: shard %d has lost its leader, and is on %v", id, s.ID, s.Nodes)
			}
		}
		c.checkLoads()
	}
}

// TestPlanOfFullDisks: a full node gives up a replica and does not get it back. No replica goes to a node without room,
// not even if a shard lacks one.
func TestPlanOfFullDisks(t *testing.T) {
	t.Parallel()
	c := start(t, 1, 6, 6)
	for i := range 6 {
		c.shards[i].Bytes, c.nodes[i].RoomBytes = 100, 150
	}
	kept := func(node uint64) (n int) {
		for _, s := range c.shards {
			if slices.Contains(s.Nodes, node) {
				n++
			}
		}
		return n
	}
	c.nodes[0] = Node{ID: 1, Full: true}
	if changes := c.rest(); changes != 0 {
		t.Fatalf("%d changes although no node has room", changes)
	}
	c.nodes[3].RoomBytes = 1000
	for steps := 0; kept(1) == 3 && steps < 100; steps++ {
		c.apply(Plan(c.shards, c.nodes, 3))
		c.settle()
	}
	c.nodes[0] = Node{ID: 1, Usable: true, RoomBytes: 100}
	c.rest()
	if kept(1) != 2 || kept(4) != 4 {
		t.Fatalf("the shards are on %v", c.shards)
	}
	c.nodes[3].RoomBytes, c.nodes[5] = 150, Node{ID: 6, Leaving: true}
	if changes, stranded := c.rest(), Stranded(c.shards, c.nodes, 3); changes != 0 || len(stranded) != 3 {
		t.Fatalf("%d changes although no node has room, and %v lack a replica", changes, stranded)
	}
}

// TestPlanOfManyNodes: nodes join and die in a cluster of 100 nodes with 3,000 shards.
func TestPlanOfManyNodes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := start(t, 1, 3000, 100)
	for id := uint64(101); id < 104; id++ {
		c.nodes = append(c.nodes, Node{ID: id, Usable: true})
		c.lose(c.random.IntN(len(c.nodes)))
		c.checkLoads()
	}
}

func (c *cluster) checkLoads() {
	c.t.Helper()
	load, candidates := make(map[uint64]int), make([][]uint64, len(c.shards))
	for i, s := range c.shards {
		if len(s.Nodes) != 3 {
			c.t.Fatalf("shard %d has the nodes %v", s.ID, s.Nodes)
		}
		for _, n := range s.Nodes {
			load[n]++
		}
		candidates[i] = s.Nodes
	}
	leads := make(map[uint64]int)
	for i, id := range Leaders(candidates) {
		if !slices.Contains(candidates[i], id) {
			c.t.Fatalf("node %d leads shard %d of %v", id, c.shards[i].ID, candidates[i])
		}
		leads[id]++
	}
	for what, of := range map[string]map[uint64]int{"keep": load, "lead": leads} {
		low, high := len(c.shards), 0
		for _, n := range c.nodes {
			low, high = min(low, of[n.ID]), max(high, of[n.ID])
		}
		if high > low+1 {
			c.t.Fatalf("%d nodes %s %d to %d shards", len(c.nodes), what, low, high)
		}
	}
}

// TestUrgentAndIdleMoves checks single plans for shards that are down and for nodes that are short of space.
func TestUrgentAndIdleMoves(t *testing.T) {
	t.Parallel()
	roomy, tight := Node{ID: 4, Usable: true, RoomBytes: 1000}, Node{ID: 4, Usable: true, RoomBytes: 1000, Tight: true}
	shard := func(id uint64, bytes int64, nodes ...uint64) Shard {
		return Shard{ID: id, Nodes: nodes, Bytes: bytes, Settled: true}
	}
	down := func(id uint64) Shard { return Shard{ID: id, Nodes: []uint64{1, 8, 9}, Down: true} }
	for name, c := range map[string]struct {
		shards []Shard
		nodes  []Node
		want   []Change
	}{
		"shards that are down do not use up the moves": {
			[]Shard{down(2), down(3), shard(4, 1, 1, 2)}, []Node{{ID: 1}, {ID: 2}, roomy, {ID: 8}, {ID: 9}},
			[]Change{{Shard: 4, Node: 4, Add: true}},
		},
		"a tight node gets no replica for balance": {
			[]Shard{shard(2, 1, 1, 2, 3), shard(3, 1, 1, 2, 3)}, []Node{{ID: 1}, {ID: 2}, {ID: 3}, tight}, nil,
		},
		"a tight node relieves a full one": {
			[]Shard{shard(2, 1, 1, 2, 3)}, []Node{{ID: 1, Full: true}, {ID: 2}, {ID: 3}, tight},
			[]Change{{Shard: 2, Node: 4, Add: true}},
		},
		"the full node with the most bytes is relieved, not the one with the most shards": {
			[]Shard{shard(2, 900, 1, 2, 3, 4), shard(3, 900, 2, 3, 4), shard(4, 0, 1, 2, 4), shard(5, 0, 1, 2, 4)},
			[]Node{{ID: 1, Full: true}, {ID: 2}, {ID: 3, Full: true}, roomy},
			[]Change{{Shard: 2, Node: 3}},
		},
	} {
		if got := Plan(c.shards, c.nodes, 3); !slices.Equal(got, c.want) {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
