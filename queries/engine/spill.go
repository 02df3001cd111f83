package engine

import (
	"context"
	"fmt"
	"math"
)

// Keyed state that does not fit in memory is read from a local copy of its log. Entries can leave memory only when the
// copy has them, so they are evicted in rounds: the job commits, waits for the copy, and frees part of its memory.

const (
	// maxEvictedBytes limits what one round frees beyond the excess, so that the pause stays short.
	maxEvictedBytes = 32 << 20
	// fillEntries is how many entries are read back into memory between two looks at the sources.
	fillEntries = 2048
)

// spills reports whether the query has keyed state that may be moved to disk.
func (k *keyedState) spills() bool { return k.store != nil && k.copy != nil }

// Nothing is evicted within a step. So a step is limited by the state that it may add, and by what it may read from
// disk.

// stepBytes returns the size of the records after which a step ends.
func (k *keyedState) stepBytes() int {
	if !k.spills() {
		return math.MaxInt
	}
	return int(min(max(k.allowance/8, stepGrowth/8), 2*stepGrowth))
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

// allow sets the memory that the keyed state may take: what the limit of the query leaves, and at most its share of the
// node's budget. wanted is the memory that it would take if none of it were on disk, and held what it takes now.
func (k *keyedState) allow(wanted, held int64) {
	own := max(0, k.flow.account.limit-k.flow.graph.ResidentBytes())
	if k.flow.options.KeyedMemory > 0 {
		own = min(own, k.flow.options.KeyedMemory)
	}
	own = min(own, k.ceiling.adjust(held))
	k.allowance = min(own, k.flow.account.budget.share(min(own, wanted), held))
}

// isCramped reports whether the keyed state takes more memory than it may.
func (k *keyedState) isCramped() bool {
	if !k.spills() {
		return false
	}
	u := k.store.Usage()
	cached, _ := k.flow.graph.Cached()
	k.allow(u.Bytes+cached, u.Memory+cached)
	return u.Memory+cached > k.allowance
}

// evict frees a part of the memory. All changes must be durable in the keyed log.
func (k *keyedState) evict(ctx context.Context) error {
	if err := k.copy.Advance(ctx, k.logs.keyedEnd); err != nil {
		return fmt.Errorf("write the state to disk: %w", err)
	}
	cached, _ := k.flow.graph.Cached() // the caches will soon be as large again
	k.flow.graph.Release()
	k.store.Evict(k.copy, k.allowance-min(k.allowance/5, maxEvictedBytes)-min(k.allowance/4, cached))
	return nil
}

// canFill reports whether entries on disk would fit in memory.
func (k *keyedState) canFill() bool { return k.spills() && k.store.CanFill(k.allowance) }

// fill reads a few of the entries on disk into memory, if they fit. Once all are there, the disk is no longer read.
func (k *keyedState) fill() error {
	if !k.spills() {
		return nil
	}
	return k.store.Fill(k.allowance, fillEntries)
}
