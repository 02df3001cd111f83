// Package placement decides which nodes of a cluster keep a replica of each data shard.
package placement

import (
	"cmp"
	"slices"
)

// Node is a node that can keep replicas.
type Node struct {
	ID uint64
	// Usable nodes take further replicas: they answer, have disk space and stay in the cluster.
	Usable bool
	// Leaving nodes have to give their replicas away: they are removed from the cluster, or have not answered for long.
	Leaving bool
	// Full nodes answer, but refuse writes for lack of disk space.
	Full bool
	// RoomBytes is how much a usable node can store before it is full.
	RoomBytes int64
	// Tight nodes are short of disk space. They only take a replica that a shard lacks or that a full node gives up.
	Tight bool
}

// Shard is a shard with the nodes that are to keep a replica of it. The first one should lead it, and the last one was
// added last.
type Shard struct {
	ID    uint64
	Nodes []uint64
	Bytes int64 // of one replica
	// Settled is true if the replicas are on these nodes, and each that answers has caught up.
	Settled bool
	// Down is true if the shard has lost its majority. Its replicas cannot change until it has one again.
	Down bool
}

// Change adds a replica of a shard to a node, or removes it.
type Change struct {
	Shard uint64
	Node  uint64
	Add   bool
}

// maxMoves returns how many shards change their nodes at the same time. Each copies a whole shard.
func maxMoves(nodes int) int { return max(2, nodes/4) }

// copyShare is the room that a replica needs, in multiples of its size: the copy is a file before it is unpacked. So
// a node that has given up a shard because it was full does not get it back.
const copyShare = 2

// Plan returns the next changes, at most one for each shard. Its rules:
//
//   - A shard has copies replicas where there are enough nodes with room for them. Shards that lack some come first.
//   - A replica is added before another one is removed, and shards that are changing are left alone. So a shard never
//     has fewer replicas because of a move.
//   - A shard that is down does not keep the others from changing.
//   - A full node gives up one replica after the other.
//   - In the end, no node keeps two more replicas than another one that could take one. A node gets one at a time.
func Plan(shards []Shard, nodes []Node, copies int) (changes []Change) {
	shards = slices.Clone(shards)
	p := newPlan(shards, nodes, copies)
	var removals []Change
	var complete []*Shard
	free := maxMoves(len(nodes))
	for i := range shards {
		s := &shards[i]
		if s.Down {
			s.Settled = false
			continue
		}
		if !s.Settled {
			free--
		}
		if len(s.Nodes) > copies && p.staying(s) >= copies {
			// It counts before the copy is complete, so that no other replica is taken from the node instead.
			from := p.take(s)
			if s.Settled {
				removals = append(removals, Change{Shard: s.ID, Node: from})
			}
		}
	}
	p.sort()
	for i := range shards {
		switch s := &shards[i]; {
		case !s.Settled:
		case p.staying(s) < copies:
			if to, found := p.lightest(s, true); found && len(changes) < free {
				changes = append(changes, p.add(s, to))
			}
		case len(s.Nodes) == copies:
			complete = append(complete, s)
		}
	}
	changes = append(changes, removals[:min(len(removals), max(0, free-len(changes)))]...)
	for len(changes) < free {
		i, to := p.mostUseful(complete)
		if i < 0 || p.nodes[to].receives {
			break
		}
		p.take(complete[i])
		changes, complete = append(changes, p.add(complete[i], to)), slices.Delete(complete, i, i+1)
	}
	return changes
}

// Stranded returns the shards that lack a replica, which no node can take.
func Stranded(shards []Shard, nodes []Node, copies int) (ids []uint64) {
	p := newPlan(shards, nodes, copies)
	for i := range shards {
		if _, found := p.lightest(&shards[i], true); !found && !shards[i].Down && p.staying(&shards[i]) < copies {
			ids = append(ids, shards[i].ID)
		}
	}
	return ids
}

type plan struct {
	nodes   map[uint64]*plannedNode
	targets []*plannedNode // usable nodes, those with the fewest replicas first
}

// plannedNode is a node as it will be once the present moves are complete.
type plannedNode struct {
	Node
	load     int   // replicas
	bytes    int64 // of these replicas
	receives bool  // a replica is being copied to it
}

func newPlan(shards []Shard, nodes []Node, copies int) *plan {
	p := &plan{nodes: make(map[uint64]*plannedNode)}
	for _, n := range nodes {
		p.nodes[n.ID] = &plannedNode{Node: n}
		if n.Usable {
			p.targets = append(p.targets, p.nodes[n.ID])
		}
	}
	for _, s := range shards {
		for i, id := range s.Nodes {
			if p.nodes[id] == nil {
				p.nodes[id] = &plannedNode{Node: Node{ID: id, Leaving: true}}
			}
			n := p.nodes[id]
			n.bytes += s.Bytes
			n.load++
			if !s.Settled && !s.Down && i >= copies && i == len(s.Nodes)-1 {
				n.receives, n.RoomBytes = true, n.RoomBytes-s.Bytes
			}
		}
	}
	return p
}

func (p *plan) sort() {
	slices.SortFunc(p.targets, func(a, b *plannedNode) int {
		return cmp.Or(cmp.Compare(a.load, b.load), cmp.Compare(a.ID, b.ID))
	})
}

// staying returns how many replicas of a shard are on nodes that do not leave.
func (p *plan) staying(s *Shard) (n int) {
	for _, id := range s.Nodes {
		if !p.nodes[id].Leaving {
			n++
		}
	}
	return n
}

// add returns the change that adds a replica of a shard to a node.
func (p *plan) add(s *Shard, to uint64) Change {
	n := p.nodes[to]
	n.load, n.receives, n.RoomBytes = n.load+1, true, n.RoomBytes-s.Bytes
	p.sort()
	return Change{Shard: s.ID, Node: to, Add: true}
}

// take returns the node that gives up a shard, and counts it as done.
func (p *plan) take(s *Shard) (from uint64) {
	n, _ := p.heaviest(s)
	n.load, n.bytes, n.Full = n.load-1, n.bytes-s.Bytes, false
	return n.ID
}

// mostUseful returns the shard that should move next, -1 if none does, and the node that gets it. It is the one that
// moves between the most unequal nodes, so that no node gives up a replica and then needs another one.
func (p *plan) mostUseful(shards []*Shard) (best int, to uint64) {
	best, most := -1, 2*2-1 // a difference of two replicas, in weights
	for i, s := range shards {
		from, weight := p.heaviest(s)
		if target, found := p.lightest(s, from.Full); found && (!from.Full || s.Bytes > 0) {
			if gap := weight - 2*p.nodes[target].load; gap > most {
				best, to, most = i, target, gap
			}
		}
	}
	return best, to
}

// lightest returns the usable node with the fewest replicas that can get one of the shard. A tight node only
// counts if the move is urgent.
func (p *plan) lightest(s *Shard, urgent bool) (id uint64, found bool) {
	for _, n := range p.targets {
		if (urgent || !n.Tight) && n.RoomBytes >= copyShare*s.Bytes && !slices.Contains(s.Nodes, n.ID) {
			return n.ID, true
		}
	}
	return 0, false
}

// heaviest returns the node that gives up the shard first: one that leaves, a full one, or the one with the most
// replicas. Its weight is twice their number, and one more unless it should lead the shard, so that leaders stay.
// Of several full nodes it is the one that keeps the most bytes, because each of them needs relief.
func (p *plan) heaviest(s *Shard) (from *plannedNode, most int) {
	const full, leaving = 1 << 20, 1 << 30
	for i, id := range s.Nodes {
		n := p.nodes[id]
		weight := 2*n.load + min(i, 1)
		switch {
		case n.Leaving:
			weight += leaving
		case n.Full:
			weight += full
		}
		heavier := i == 0 || weight > most
		if i > 0 && n.Full && from.Full && !n.Leaving && !from.Leaving && n.bytes != from.bytes {
			heavier = n.bytes > from.bytes
		}
		if heavier {
			from, most = n, weight
		}
	}
	return from, most
}
