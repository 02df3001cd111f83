package dataflow

import (
	"errors"
	"fmt"

	"leat/dataflow/keyed"
)

// Keyed is an Operator that keeps state in spaces of the keyed store, which may be larger than memory. An operator can
// be both Keyed and Stateful, if the order of some of its entries matters.
//
// Spaces are not safe for concurrent use. So if an operator may get batches of several sources, it is a Sharer, or
// locks the spaces itself.
type Keyed interface {
	// Spaces returns the same spaces at each call. Their order is part of the stored format. An operator that returns
	// none does not count as Keyed, and none may return more than 32.
	Spaces() []*keyed.Space
	// Restore applies an entry of the state log, where the old format has all state. Entries come in the order
	// in which they were written. The operator puts what they mean in its spaces, at the latest in Open.
	Restore(e StateEntry) error
}

// NotInStateLog is embedded in a Keyed operator whose state has never been stored in the state log.
type NotInStateLog struct{}

// Restore implements Keyed.
func (NotInStateLog) Restore(StateEntry) error {
	return errors.New("it has no entries in the state log")
}

// Opener is a Keyed operator that has something to do after its state has been restored, before it gets batches or
// watermarks. The work must not grow with the state, except after calls of Restore. An operator without state has to
// work without Open.
type Opener interface {
	Open() error
}

// Cacher is an operator that has some of its keyed state in memory of its own, such as decoded entries, or work that it
// usually finishes before the epoch ends. Flush and Release may be called between any two other calls, also while the
// operator is emitting a watermark or changes.
type Cacher interface {
	// Flush updates the spaces, so that they have the whole state. It is called before each snapshot.
	Flush()
	// Release frees the memory, as far as it can. It is called directly after a snapshot, if memory is short.
	Release()
	// Cached returns the memory of the cache, and roughly the bytes that Flush would change in the spaces.
	Cached() (memory, unflushed int64)
}

// Store returns the store with the spaces of all operators, or nil if none has any.
func (g *Graph) Store() *keyed.Store {
	if g.store != nil {
		return g.store
	}
	for _, n := range g.nodes {
		if n.can.spaces == nil {
			continue
		}
		if g.store == nil {
			g.store = &keyed.Store{}
		}
		g.store.Add(n.number, n.can.spaces...)
	}
	return g.store
}

// Open is called after the state has been restored, see Opener.
func (g *Graph) Open() (err error) {
	defer keyed.Recover(&err)
	for _, n := range g.nodes {
		if op, ok := n.op.(Opener); ok {
			if err := op.Open(); err != nil {
				return fmt.Errorf("restore the state of %s: %w", n.name, err)
			}
		}
	}
	return nil
}

// Flush makes the spaces have all keyed state, see Cacher.
func (g *Graph) Flush() (err error) {
	defer keyed.Recover(&err)
	for _, n := range g.nodes {
		if n.can.cache != nil {
			n.can.cache.Flush()
		}
	}
	return nil
}

// Release frees the caches of the operators, see Cacher.
func (g *Graph) Release() {
	for _, n := range g.nodes {
		if n.can.cache != nil {
			n.can.cache.Release()
		}
	}
}

// Cached returns the sums over all operators, see Cacher.
func (g *Graph) Cached() (memory, unflushed int64) {
	for _, n := range g.nodes {
		if n.can.cache != nil {
			m, u := n.can.cache.Cached()
			memory, unflushed = memory+m, unflushed+u
		}
	}
	return memory, unflushed
}

// UnflushedOf returns the second result of Cached for one operator.
func (g *Graph) UnflushedOf(node int) (unflushed int64) {
	if cache := g.nodes[node].can.cache; cache != nil {
		_, unflushed = cache.Cached()
	}
	return unflushed
}

// Worked is called by an operator that returns from OnWatermark or OnChanges with more to do although it has emitted
// nothing, so that the job can commit and evict entries in between. The job then calls it again.
func Worked(out Emitter) {
	if w, ok := out.(*watched); ok {
		w.moved = true
	}
}
