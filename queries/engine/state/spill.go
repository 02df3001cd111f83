package state

import (
	"context"
	"fmt"
	"math"

	"leat/internal/feature"
	"leat/queries/engine/statebudget"
)

// Keyed state that does not fit in memory is read from a local copy of its log. An entry can be evicted only when the
// copy has it. An eviction therefore has three steps: the job commits, waits for the copy, and frees some memory.
//
// Windows, sessions, stream joins and rows that wait for the watermark are Spillers (see dataflow.Spiller). They keep
// their state outside the keyed store, but share its memory allowance. If the allowance is exhausted and they use more
// than half of it, their state moves to the keyed store before the eviction.

const (
	// maxEvictedBytes limits how much memory an eviction frees beyond what the allowance requires, so that the pause
	// stays short.
	maxEvictedBytes = 32 << 20
	// fillEntries is how many entries one call of Fill loads into memory. The job checks its sources between calls.
	fillEntries = 2048
)

// spills reports whether the query has keyed state that may be moved to disk.
func (k *Keyed) spills() bool { return k.store != nil && k.copy != nil }

// IsOnDisk reports whether a part of the state is only on disk.
func (k *Keyed) IsOnDisk() bool { return k.spills() && k.store.IsPartial() }

// spillable returns the bytes of window, session and join state that can spill to disk: in total, and right now.
func (k *Keyed) spillable() (all, now int64) {
	if !k.spills() || !k.Version.Has(feature.SpilledWindows) {
		return 0, 0
	}
	return k.graph.Spillable()
}

// spill moves the state of windows, sessions and joins to the keyed store if that state uses more than half of the
// memory allowance. It reports whether it moved any.
func (k *Keyed) spill() (spilled bool, err error) {
	if _, now := k.spillable(); now <= k.allowance/2 {
		return false, nil
	}
	return k.graph.Spill(k.allowance / 2)
}

// FollowVersion allows the aggregate values of large groups to spill to disk once all nodes of the cluster support
// that.
func (k *Keyed) FollowVersion() {
	for _, v := range k.spilledValues {
		v.SetEnabled(!k.spills() || k.Version.Has(feature.SpilledValues))
	}
}

// Nothing is evicted during a step of the job's loop. The next two methods therefore limit a step by the state that it
// may add, and by the state that it may read from disk.

// StepBytes returns the maximum total size of the records that the job may process in one step of its loop.
func (k *Keyed) StepBytes() int {
	if !k.spills() {
		return math.MaxInt
	}
	return int(min(max(k.allowance/8, statebudget.StepGrowth/8), 2*statebudget.StepGrowth))
}

// RowsOfWideState returns the maximum number of records in one step of the job's loop, assuming that each record loads
// the largest state entry from disk. An entry may be far larger than its record, as when a row with a long text is
// deleted.
func (k *Keyed) RowsOfWideState() int {
	if k.spills() {
		if widest := k.store.Usage().Widest; widest > 0 {
			return k.StepBytes() / int(widest)
		}
	}
	return math.MaxInt
}

// setAllowance computes the memory that the keyed state and the Spillers may use: the query's limit minus all other
// state, capped by the query's share of the node's budget. wanted is the size that the keyed state would have if all of
// it were in memory, and held is its current size in memory.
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

// room returns the memory available to the keyed store: the allowance minus the state of the Spillers. Spillers that
// are in the middle of emitting rows are not subtracted, because they are about to free their memory.
func (k *Keyed) room() int64 {
	_, spillable := k.spillable()
	return k.allowance - spillable
}

// IsOverLimit recomputes the memory allowance, and reports whether the state that can spill exceeds it.
func (k *Keyed) IsOverLimit() bool {
	return k.spills() && k.UpdateAllowance() > k.room()
}

// UpdateAllowance reports the size of the state to the budget, so that other queries make room for it, and recomputes
// the allowance. It returns the bytes of keyed state in memory.
func (k *Keyed) UpdateAllowance() (held int64) {
	if !k.spills() {
		return 0
	}
	u := k.store.Usage()
	cached, _ := k.graph.Cached()
	k.setAllowance(u.Useful+cached, u.Memory+cached)
	return u.Memory + cached
}

// Evict drops entries from memory until the state is below its allowance. All changes must be durable in the keyed log.
func (k *Keyed) Evict(ctx context.Context) error {
	if err := k.copy.Advance(ctx, k.Logs.KeyedEnd); err != nil {
		return fmt.Errorf("write the state to disk: %w", err)
	}
	cached, _ := k.graph.Cached() // leave room for the caches, which will soon be as large again
	k.graph.Release()
	k.store.Evict(k.copy, k.room()-min(k.allowance/5, maxEvictedBytes)-min(k.allowance/4, cached))
	k.UpdateAllowance()
	return nil
}

// CanFill reports whether entries on disk would fit in memory.
func (k *Keyed) CanFill() bool { return k.spills() && k.store.CanFill(k.room()) }

// Fill loads some evicted entries back into memory, if they fit. Once all are loaded, the disk is no longer read.
func (k *Keyed) Fill() error {
	if !k.spills() {
		return nil
	}
	return k.store.Fill(k.room(), fillEntries)
}
