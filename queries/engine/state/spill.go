package state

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
func (k *Keyed) spills() bool { return k.store != nil && k.copy != nil }

// IsOnDisk reports whether a part of the state is only on disk.
func (k *Keyed) IsOnDisk() bool { return k.spills() && k.store.IsPartial() }

// spillable returns the state of the Spillers that need not stay in memory, and how much of it they can move now.
func (k *Keyed) spillable() (all, now int64) {
	if !k.spills() || !k.Version.Has(feature.SpilledWindows) {
		return 0, 0
	}
	return k.graph.Spillable()
}

// spill moves the state of Spillers to the store if they take much of the allowance, and reports whether it did.
func (k *Keyed) spill() (spilled bool, err error) {
	if _, now := k.spillable(); now <= k.allowance/2 {
		return false, nil
	}
	return k.graph.Spill(k.allowance / 2)
}

// FollowVersion lets the values of large groups spill once the version of the cluster allows it.
func (k *Keyed) FollowVersion() {
	for _, v := range k.spilledValues {
		v.SetEnabled(!k.spills() || k.Version.Has(feature.SpilledValues))
	}
}

// Nothing is evicted within a step. So a step is limited by the state that it may add, and by what it may read from
// disk.

// StepBytes returns the size of the records after which a step ends.
func (k *Keyed) StepBytes() int {
	if !k.spills() {
		return math.MaxInt
	}
	return int(min(max(k.allowance/8, statebudget.StepGrowth/8), 2*statebudget.StepGrowth))
}

// RowsOfWideState returns how many records a step may have if each reads an entry from disk. That entry may be far
// larger than the record, as when a row with a long text is deleted.
func (k *Keyed) RowsOfWideState() int {
	if k.spills() {
		if widest := k.store.Usage().Widest; widest > 0 {
			return k.StepBytes() / int(widest)
		}
	}
	return math.MaxInt
}

// setAllowance sets the memory that the keyed state and the Spillers may take: what the limit of the query leaves, and at most
// their share of the node's budget. wanted is the memory that the keyed state would take if none of it were on disk,
// and held what it takes now.
func (k *Keyed) setAllowance(wanted, held int64) {
	spillable, _ := k.spillable()
	wanted, held = wanted+spillable, held+spillable
	own := max(0, k.Account.MaxBytes()-k.graph.ResidentBytes()+spillable)
	if k.options.KeyedMemory > 0 {
		own = min(own, k.options.KeyedMemory)
	}
	own = min(own, k.ceiling.Adjust(held))
	k.allowance = min(own, k.Account.Share(min(own, wanted), held))
}

// room returns the part of the allowance that the Spillers leave to the keyed state. Those that are in the middle of
// their output do not count, because they are about to free their memory.
func (k *Keyed) room() int64 {
	_, spillable := k.spillable()
	return k.allowance - spillable
}

// IsOverLimit reports whether the keyed state and the Spillers take more memory than they may.
func (k *Keyed) IsOverLimit() bool {
	return k.spills() && k.UpdateAllowance() > k.room()
}

// UpdateAllowance tells the budget what the state takes, so that other queries make room for it, and sets the allowance. It
// returns the memory of the keyed state.
func (k *Keyed) UpdateAllowance() (held int64) {
	if !k.spills() {
		return 0
	}
	u := k.store.Usage()
	cached, _ := k.graph.Cached()
	k.setAllowance(u.Useful+cached, u.Memory+cached)
	return u.Memory + cached
}

// Evict frees a part of the memory. All changes must be durable in the keyed log.
func (k *Keyed) Evict(ctx context.Context) error {
	if err := k.copy.Advance(ctx, k.Logs.KeyedEnd); err != nil {
		return fmt.Errorf("write the state to disk: %w", err)
	}
	cached, _ := k.graph.Cached() // the caches will soon be as large again
	k.graph.Release()
	k.store.Evict(k.copy, k.room()-min(k.allowance/5, maxEvictedBytes)-min(k.allowance/4, cached))
	k.UpdateAllowance()
	return nil
}

// CanFill reports whether entries on disk would fit in memory.
func (k *Keyed) CanFill() bool { return k.spills() && k.store.CanFill(k.room()) }

// Fill reads a few of the entries on disk into memory, if they fit. Once all are there, the disk is no longer read.
func (k *Keyed) Fill() error {
	if !k.spills() {
		return nil
	}
	return k.store.Fill(k.room(), fillEntries)
}
