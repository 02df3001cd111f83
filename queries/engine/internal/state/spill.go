package state

import (
	"context"
	"fmt"
	"math"

	"leat/queries/node/statebudget"
)

// Keyed state that does not fit in memory is read from an on-disk store, which applies the state's changelog. An entry
// can be evicted only when that store has it. To evict, the job therefore commits its epoch, waits for the on-disk
// store to apply the epoch, and only then frees memory.
//
// Some operators keep their state outside the keyed state, but can spill it (see dataflow.Spiller). They are windows,
// sessions, stream joins, and operators that buffer rows until the watermark. Their state shares one memory limit,
// Keyed.allowance, with the keyed state. When the limit is reached and these operators use more than half of it, the
// job converts their state to keyed state, which can be evicted.

const (
	// An eviction frees extra memory to leave headroom below the limit. maxEvictedBytes caps that headroom, so that an
	// eviction pauses the job only briefly.
	maxEvictedBytes = 32 << 20
	// fillEntries is how many evicted entries one call of Fill loads back into memory. The job checks for new input
	// between calls.
	fillEntries = 2048
)

// spills reports whether the query has keyed state that may be moved to disk.
func (k *Keyed) spills() bool { return k.store != nil && k.disk != nil }

// IsOnDisk reports whether a part of the state is only on disk.
func (k *Keyed) IsOnDisk() bool { return k.spills() && k.store.IsPartial() }

// spillable returns the total size of the window, session and join state that supports spilling. The ready result is
// the portion that is in memory and can be spilled immediately.
func (k *Keyed) spillable() (total, ready int64) {
	if !k.spills() {
		return 0, 0
	}
	total, ready = k.graph.Spillable()
	indexes, inMemory := k.indexBytes()
	return total + indexes, ready + inMemory
}

// spill converts window, session and join state to keyed state, which can be evicted to disk. It does so only if that
// state takes more than half of the memory that the indexes of joins leave, and reports whether it converted any.
func (k *Keyed) spill() (spilled bool, err error) {
	_, indexes := k.indexBytes()
	half := max(0, k.allowance-indexes) / 2
	if _, ready := k.graph.Spillable(); !k.spills() || ready <= half {
		return false, nil
	}
	return k.graph.Spill(half)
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

// RowsOfWideState returns the maximum number of records that the job may process in one step of its loop. It assumes
// the worst case, in which each record loads the largest state entry from disk. A limit on input bytes is not enough,
// because a small delete record can load a large row.
func (k *Keyed) RowsOfWideState() int {
	if k.spills() {
		if widest := k.store.Usage().Widest; widest > 0 {
			return k.StepBytes() / int(widest)
		}
	}
	return math.MaxInt
}

// setAllowance recomputes k.allowance, the memory limit for spillable state. The allowance is the query's memory limit
// minus the state that cannot spill. It never exceeds the query's share of the node's budget.
//
// The demand parameter is the memory that the keyed state would need without eviction, and usage is the memory that it
// uses now.
func (k *Keyed) setAllowance(demand, usage int64) {
	spillable, _ := k.spillable()
	indexes, inMemory := k.indexBytes()
	demand, usage = demand+spillable, usage+spillable-indexes+inMemory
	own := max(0, k.Account.MaxBytes()-k.graph.ResidentBytes()+spillable)
	if k.options.KeyedMemory > 0 {
		own = min(own, k.options.KeyedMemory)
	}
	own = min(own, k.ceiling.Adjust(usage))
	k.Account.GiveWay(spillable == 0 && k.givesWay()) // windows and joins are costly to convert
	k.allowance = min(own, k.Account.Share(min(own, demand), usage))
	k.limitIndexes()
}

func (k *Keyed) givesWay() bool { return k.GivesWay != nil && k.GivesWay() }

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

// Evict drops keyed entries from memory until the state is below its memory limit. An epoch commit must have stored
// all changes of the state.
func (k *Keyed) Evict(ctx context.Context) error {
	if err := k.disk.Advance(ctx, k.Logs.KeyedEnd); err != nil {
		return fmt.Errorf("write the state to disk: %w", err)
	}
	// Graph.Release empties the operators' caches, but they soon refill, so evict enough to leave room for them.
	cached, _ := k.graph.Cached()
	k.graph.Release()
	k.store.Evict(k.disk, k.room()-min(k.allowance/5, maxEvictedBytes)-min(k.allowance/4, cached))
	k.UpdateAllowance()
	return nil
}

// CanFill reports whether there is enough free memory for Fill to load evicted entries back from disk. That is not
// worthwhile for a state that gives way.
func (k *Keyed) CanFill() bool { return k.spills() && !k.givesWay() && k.store.CanFill(k.room()) }

// Fill loads a batch of evicted entries back into memory, if there is room. Once no entry is evicted, lookups no longer
// read the disk.
func (k *Keyed) Fill() error {
	if !k.spills() {
		return nil
	}
	return k.store.Fill(k.room(), fillEntries)
}
