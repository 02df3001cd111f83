package engine

import (
	"context"
	"fmt"
	"math"

	"leat/internal/feature"
	"leat/queries/engine/statebudget"
)

// Keyed state that does not fit in memory is read from a local copy of its log. Entries can leave memory only when the
// copy has them, so they are evicted in rounds: the job commits, waits for the copy, and frees part of its memory.
//
// Windows, sessions, joins of streams and rows that wait for the watermark keep their state outside the store, but
// share the allowance of the keyed state. If they take more than half of it when it is used up, they spill: their state
// moves to the keyed store at the beginning of a round. See dataflow.Spiller.

const (
	// maxEvictedBytes limits what one round frees beyond the excess, so that the pause stays short.
	maxEvictedBytes = 32 << 20
	// fillEntries is how many entries are read back into memory between two looks at the sources.
	fillEntries = 2048
)

// spills reports whether the query has keyed state that may be moved to disk.
func (k *keyedState) spills() bool { return k.store != nil && k.copy != nil }

// isOnDisk reports whether a part of the state is only on disk.
func (k *keyedState) isOnDisk() bool { return k.spills() && k.store.IsPartial() }

// spillable returns the state of the Spillers that need not stay in memory, and how much of it they can move now.
func (k *keyedState) spillable() (all, now int64) {
	if !k.spills() || !k.version.Has(feature.SpilledWindows) {
		return 0, 0
	}
	return k.graph.Spillable()
}

// spill moves the state of Spillers to the store if they take much of the allowance, and reports whether it did.
func (k *keyedState) spill() (spilled bool, err error) {
	if _, now := k.spillable(); now <= k.allowance/2 {
		return false, nil
	}
	return k.graph.Spill(k.allowance / 2)
}

// followVersion lets the values of large groups spill once the version of the cluster allows it.
func (k *keyedState) followVersion() {
	for _, v := range k.spilledValues {
		v.SetEnabled(!k.spills() || k.version.Has(feature.SpilledValues))
	}
}

// Nothing is evicted within a step. So a step is limited by the state that it may add, and by what it may read from
// disk.

// stepBytes returns the size of the records after which a step ends.
func (k *keyedState) stepBytes() int {
	if !k.spills() {
		return math.MaxInt
	}
	return int(min(max(k.allowance/8, statebudget.StepGrowth/8), 2*statebudget.StepGrowth))
}

// rowsOfWideState returns how many records a step may have if each reads an entry from disk. That entry may be far
// larger than the record, as when a row with a long text is deleted.
func (k *keyedState) rowsOfWideState() int {
	if k.spills() {
		if widest := k.store.Usage().Widest; widest > 0 {
			return k.stepBytes() / int(widest)
		}
	}
	return math.MaxInt
}

// allow sets the memory that the keyed state and the Spillers may take: what the limit of the query leaves, and at most
// their share of the node's budget. wanted is the memory that the keyed state would take if none of it were on disk,
// and held what it takes now.
func (k *keyedState) allow(wanted, held int64) {
	spillable, _ := k.spillable()
	wanted, held = wanted+spillable, held+spillable
	own := max(0, k.account.MaxBytes()-k.graph.ResidentBytes()+spillable)
	if k.options.keyedMemory > 0 {
		own = min(own, k.options.keyedMemory)
	}
	own = min(own, k.ceiling.Adjust(held))
	k.allowance = min(own, k.account.Share(min(own, wanted), held))
}

// room returns the part of the allowance that the Spillers leave to the keyed state. Those that are in the middle of
// their output do not count, because they are about to free their memory.
func (k *keyedState) room() int64 {
	_, spillable := k.spillable()
	return k.allowance - spillable
}

// isCramped reports whether the keyed state and the Spillers take more memory than they may.
func (k *keyedState) isCramped() bool {
	return k.spills() && k.claim() > k.room()
}

// claim tells the budget what the state takes, so that other queries make room for it, and sets the allowance. It
// returns the memory of the keyed state.
func (k *keyedState) claim() (held int64) {
	if !k.spills() {
		return 0
	}
	u := k.store.Usage()
	cached, _ := k.graph.Cached()
	k.allow(u.Useful+cached, u.Memory+cached)
	return u.Memory + cached
}

// evict frees a part of the memory. All changes must be durable in the keyed log.
func (k *keyedState) evict(ctx context.Context) error {
	if err := k.copy.Advance(ctx, k.logs.KeyedEnd); err != nil {
		return fmt.Errorf("write the state to disk: %w", err)
	}
	cached, _ := k.graph.Cached() // the caches will soon be as large again
	k.graph.Release()
	k.store.Evict(k.copy, k.room()-min(k.allowance/5, maxEvictedBytes)-min(k.allowance/4, cached))
	k.claim()
	return nil
}

// canFill reports whether entries on disk would fit in memory.
func (k *keyedState) canFill() bool { return k.spills() && k.store.CanFill(k.room()) }

// fill reads a few of the entries on disk into memory, if they fit. Once all are there, the disk is no longer read.
func (k *keyedState) fill() error {
	if !k.spills() {
		return nil
	}
	return k.store.Fill(k.room(), fillEntries)
}
