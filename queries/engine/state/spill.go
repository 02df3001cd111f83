package state

import (
	"context"
	"fmt"
	"math"

	"leat/internal/feature"
	"leat/queries/engine/statebudget"
)

// Keyed state that does not fit in memory is read from an on-disk store, which applies the state's changelog. An entry
// can be evicted only when that store has it. To evict, the job therefore commits its epoch, waits for the on-disk
// store to apply the epoch, and only then frees memory.
//
// Windows, sessions, stream joins and operators that buffer rows until the watermark implement dataflow.Spiller. Their
// state is normally not keyed state, but counts against the same memory limit, Keyed.allowance. If that limit is
// reached and they use more than half of it, their state is converted to keyed state, so that it can be evicted too.

const (
	// maxEvictedBytes caps the headroom that an eviction frees below the memory limit. The cap keeps evictions short,
	// because they pause the job.
	maxEvictedBytes = 32 << 20
	// fillEntries is how many evicted entries one call of Fill loads back into memory. The job checks for new input
	// between calls.
	fillEntries = 2048
)

// spills reports whether the query has keyed state that may be moved to disk.
func (k *Keyed) spills() bool { return k.store != nil && k.disk != nil }

// IsOnDisk reports whether a part of the state is only on disk.
func (k *Keyed) IsOnDisk() bool { return k.spills() && k.store.IsPartial() }

// spillable returns the size of the window, session and join state that can spill to disk. all is the total, and now is
// the part that can spill at this moment.
func (k *Keyed) spillable() (all, now int64) {
	if !k.spills() || !k.Version.Has(feature.SpilledWindows) {
		return 0, 0
	}
	return k.graph.Spillable()
}

// spill converts window, session and join state to keyed state, which can be evicted to disk. It does so only if that
// state takes more than half of the memory allowed (k.allowance), and reports whether it converted any.
func (k *Keyed) spill() (spilled bool, err error) {
	if _, now := k.spillable(); now <= k.allowance/2 {
		return false, nil
	}
	return k.graph.Spill(k.allowance / 2)
}

// FollowVersion lets aggregates spill the collected values of large groups to disk, once the cluster's feature version
// supports that.
func (k *Keyed) FollowVersion() {
	for _, v := range k.spilledValues {
		v.SetEnabled(!k.spills() || k.Version.Has(feature.SpilledValues))
	}
}

// State is evicted only between the steps of the job's loop, so a step must not use too much memory. StepBytes limits
// the state that a step may add, and RowsOfWideState limits the state that it may load from disk.

// StepBytes returns the maximum total size of the records that the job may process in one step of its loop.
func (k *Keyed) StepBytes() int {
	if !k.spills() {
		return math.MaxInt
	}
	return int(min(max(k.allowance/8, statebudget.StepGrowth/8), 2*statebudget.StepGrowth))
}

// RowsOfWideState returns the maximum number of records in one step of the job's loop. It assumes the worst case, in
// which each record loads the largest state entry from disk. The size of the records is no guide: a short delete record
// may load a row with a long text.
func (k *Keyed) RowsOfWideState() int {
	if k.spills() {
		if widest := k.store.Usage().Widest; widest > 0 {
			return k.StepBytes() / int(widest)
		}
	}
	return math.MaxInt
}

// setAllowance sets k.allowance, the memory that spillable state may use. That is the query's memory limit minus the
// state that cannot spill, capped by the query's share of the node's budget. wanted is the size that the keyed state
// would have if all of it were in memory, and held is its current size in memory.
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

// room returns the memory available to keyed state: k.allowance minus the window, session and join state that can
// spill. The state of an operator that is emitting rows is not subtracted, because it is about to be freed.
func (k *Keyed) room() int64 {
	_, spillable := k.spillable()
	return k.allowance - spillable
}

// IsOverLimit recomputes the memory limit for spillable state, and reports whether the state exceeds it.
func (k *Keyed) IsOverLimit() bool {
	return k.spills() && k.UpdateAllowance() > k.room()
}

// UpdateAllowance recomputes how much spillable state may stay in memory. It also reports the state's size to the
// node's budget, so that other queries make room. It returns the bytes of keyed state in memory.
func (k *Keyed) UpdateAllowance() (held int64) {
	if !k.spills() {
		return 0
	}
	u := k.store.Usage()
	cached, _ := k.graph.Cached()
	k.setAllowance(u.Useful+cached, u.Memory+cached)
	return u.Memory + cached
}

// Evict drops keyed entries from memory until the state is below its memory limit. The caller must have committed all
// changes of the state.
func (k *Keyed) Evict(ctx context.Context) error {
	if err := k.disk.Advance(ctx, k.Logs.KeyedEnd); err != nil {
		return fmt.Errorf("write the state to disk: %w", err)
	}
	cached, _ := k.graph.Cached() // leave room for the operators' caches, which are emptied next but soon refill
	k.graph.Release()
	k.store.Evict(k.disk, k.room()-min(k.allowance/5, maxEvictedBytes)-min(k.allowance/4, cached))
	k.UpdateAllowance()
	return nil
}

// CanFill reports whether there is enough free memory for Fill to load evicted entries back from disk.
func (k *Keyed) CanFill() bool { return k.spills() && k.store.CanFill(k.room()) }

// Fill loads some evicted entries back into memory, if they fit. Once all are loaded, the disk is no longer read.
func (k *Keyed) Fill() error {
	if !k.spills() {
		return nil
	}
	return k.store.Fill(k.room(), fillEntries)
}
