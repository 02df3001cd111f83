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
func (j *Job) spills() bool { return j.keyed.store != nil && j.keyed.copy != nil }

// Nothing is evicted within a step. So a step is limited by the state that it may add, and by what it may read from
// disk.

// keyedStepBytes returns the size of the records after which a step ends.
func (j *Job) keyedStepBytes() int {
	if !j.spills() {
		return math.MaxInt
	}
	return int(min(max(j.keyed.allowance/8, stepGrowth/8), 2*stepGrowth))
}

// rowsOfWideState returns how many records a step may have if each reads an entry from disk. That entry may be far
// larger than the record, as when a row with a long text is deleted.
func (j *Job) rowsOfWideState() int {
	if j.spills() {
		if widest := j.keyed.store.Usage().Widest; widest > 0 {
			return j.keyedStepBytes() / int(widest)
		}
	}
	return math.MaxInt
}

// allow sets the memory that the keyed state may take: what the limit of the query leaves, and at most its share of the
// node's budget. wanted is the memory that it would take if none of it were on disk, and held what it takes now.
func (j *Job) allow(wanted, held int64) {
	own := max(0, j.account.limit-j.flow.graph.ResidentBytes())
	if j.options.KeyedMemory > 0 {
		own = min(own, j.options.KeyedMemory)
	}
	own = min(own, j.keyed.ceiling.adjust(held))
	j.keyed.allowance = min(own, j.account.budget.share(min(own, wanted), held))
}

// isCramped reports whether the keyed state takes more memory than it may.
func (j *Job) isCramped() bool {
	if !j.spills() {
		return false
	}
	u := j.keyed.store.Usage()
	cached, _ := j.flow.graph.Cached()
	j.allow(u.Bytes+cached, u.Memory+cached)
	return u.Memory+cached > j.keyed.allowance
}

// fitState evicts keyed state if it takes more memory than it may. The epoch ends if it has changed the state.
func (j *Job) fitState(ctx context.Context) error {
	if j.recomputation != nil || !j.isCramped() { // nothing can be committed during a recomputation
		return nil
	}
	k := &j.keyed
	k.cramped = true
	if j.changedKeyedBytes() > 0 || !k.logged || j.isDeferring() {
		if err := j.saveState(ctx); err != nil {
			return err
		}
	}
	if err := j.finishCommits(0); err != nil {
		return err
	}
	if err := k.copy.Advance(ctx, j.store.keyedEnd); err != nil {
		return fmt.Errorf("write the state to disk: %w", err)
	}
	cached, _ := j.flow.graph.Cached() // the caches will soon be as large again
	j.flow.graph.Release()
	k.store.Evict(k.copy, k.allowance-min(k.allowance/5, maxEvictedBytes)-min(k.allowance/4, cached))
	return nil
}

// canFill reports whether entries on disk would fit in memory.
func (j *Job) canFill() bool { return j.spills() && j.keyed.store.CanFill(j.keyed.allowance) }

// fill reads a few of the entries on disk into memory, if they fit. Once all are there, the disk is no longer read.
func (j *Job) fill() error {
	if !j.spills() {
		return nil
	}
	return j.keyed.store.Fill(j.keyed.allowance, fillEntries)
}

// closeKeyed ends the use of the disk.
func (j *Job) closeKeyed() {
	if j.keyed.store != nil {
		j.keyed.store.Close()
	}
	if j.keyed.copy != nil {
		j.keyed.copy.Release()
	}
	j.keyed = keyedState{}
}
