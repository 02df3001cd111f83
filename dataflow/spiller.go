package dataflow

import "leat/dataflow/keyed"

// Spiller is a Stateful operator that can move its state to spaces of the keyed store when memory is short. These
// spaces stay empty until then, so a query whose state fits in memory does not pay for them.
//
// The moments at which Spill is called must not change what the operator emits, or the order in which it does.
type Spiller interface {
	// SpillSpaces returns the same spaces at each call. They follow those of Keyed.Spaces, and their order is part of the
	// stored format. An operator that returns none does not count as a Spiller.
	SpillSpaces() []*keyed.Space
	// Spillable returns the part of StateBytes that need not stay in memory. ready is false while Spill must not be
	// called, because the operator is in the middle of its output.
	Spillable() (bytes int64, ready bool)
	// Spill moves that part to the spaces. The next snapshot is a full one, so the operator need not delete the entries
	// that it has in the state log.
	Spill()
}

// Spillable returns the part of ResidentBytes that Spillers can move to the keyed store, and how much of that they can
// move now.
func (g *Graph) Spillable() (all, now int64) {
	for _, n := range g.nodes {
		if n.can.spiller == nil {
			continue
		}
		bytes, ready := n.can.spiller.Spillable()
		all += bytes
		if ready {
			now += bytes
		}
	}
	return all, now
}

// Spill spills the operators that are ready, the largest first, until together they have at most keep bytes in memory.
// If it returns true, the next snapshot has to be a full one.
func (g *Graph) Spill(keep int64) (spilled bool, err error) {
	defer keyed.Recover(&err)
	for range g.nodes {
		if _, now := g.Spillable(); now <= keep {
			break
		}
		g.largestSpiller().Spill()
		spilled = true
	}
	return spilled, nil
}

// largestSpiller returns the operator that can move the most state now.
func (g *Graph) largestSpiller() (largest Spiller) {
	var most int64
	for _, n := range g.nodes {
		if n.can.spiller == nil {
			continue
		}
		if bytes, ready := n.can.spiller.Spillable(); ready && bytes > most {
			largest, most = n.can.spiller, bytes
		}
	}
	return largest
}

// SpilledBytes returns the size of the spaces of all Spillers, see keyed.Space.Bytes.
func (g *Graph) SpilledBytes() (total int64) {
	for _, n := range g.nodes {
		for _, s := range n.can.spillSpaces {
			total += s.Bytes()
		}
	}
	return total
}

// Sparse is a Keyed operator that does not make its query use the store while it has no entries.
type Sparse interface{ OftenEmpty() }

// UsesStore reports whether an operator is Keyed, or has spilled state. See also Sparse.
func (g *Graph) UsesStore() bool {
	for _, n := range g.nodes {
		if _, sparse := n.op.(Sparse); n.can.keyed != nil && (!sparse || n.stateBytes() > 0) {
			return true
		}
	}
	return g.SpilledBytes() > 0
}
