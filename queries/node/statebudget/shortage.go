package statebudget

import (
	"leat/internal/fault"
	"leat/internal/headroom"
)

// A query's memory limit and the Budget count only the contents of the state. The process needs more memory than that,
// and the Budget may be too high for the machine. A job whose state grows therefore also checks how much memory the
// process really has left. If too little is left, keyed state spills to disk, and growth of other state fails the
// query. Operators that copy much data at once make the same check themselves, with package headroom.

const (
	// minWatchedBytes is the state size at which a job starts to check the free memory of the process. A smaller state
	// is unlikely to be the cause of a shortage.
	minWatchedBytes = 16 << 20
	// While the total state exceeds the node's budget, even a small state triggers a memory check each time it grows by
	// overdrawnStep bytes.
	overdrawnStep = 1 << 20
	// checksPerState limits how often a growing state checks the free memory of the process: at most once each time it
	// grows by 1/checksPerState of its size. A check is costly, because it may run the garbage collector.
	checksPerState = 32
	// pebbleReserveBytes is the fixed part of the memory reserved for Pebble, which stores spilled keyed state on disk.
	// The variable part is a third of the in-memory size of keyed state. Even with little state, Pebble allocates in
	// bursts that no limit covers: a compaction reads blocks from many SSTables, and the key bounds of all SSTables are
	// encoded in one buffer.
	pebbleReserveBytes = 64 << 20
)

// growthWatch tracks the growth of a job's state, to decide when to check the free memory of the process again.
type growthWatch struct{ held, grown int64 }

// due decides whether it is time to check the free memory of the process. If so, it returns how many bytes the state
// may grow before the next check. Otherwise it returns 0. stateBytes is the current size of the state.
func (w *growthWatch) due(stateBytes int64) (interval int64) {
	w.held, w.grown = stateBytes, w.grown+max(0, stateBytes-w.held)
	if interval = max(headroom.Step, stateBytes/checksPerState); stateBytes < minWatchedBytes || w.grown < interval {
		return 0
	}
	w.grown = 0
	return interval
}

// checkHeadroom returns an error if unspillable state is growing and the process is low on memory. The argument is the
// current size of that state, in bytes.
func (a *Account) checkHeadroom(held int64) error {
	grows := held/overdrawnStep > a.watch.held/overdrawnStep
	next := a.watch.due(held)
	if grows && a.budget.isOverdrawn() {
		next = max(next, headroom.Step)
	}
	if next > 0 {
		if err := headroom.Check(next); err != nil {
			return a.ExplainShortage(err)
		}
	}
	return nil
}

func (a *Account) ExplainShortage(cause error) error {
	return fault.New(fault.Unprocessable, CodeStateLimit, "query %q has run out of memory: %v: %s",
		a.query, cause, a.limit.MemoryAdvice)
}

// Ceiling limits the memory of keyed state after the process has been short of memory. The zero value is no limit.
type Ceiling struct {
	bytes int64
	watch growthWatch
}

// Adjust takes the in-memory size of keyed state, in bytes, and returns the new limit. The limit drops to two thirds of
// that size whenever the process is short of memory, and rises slowly otherwise.
func (c *Ceiling) Adjust(held int64) int64 {
	switch next := c.watch.due(held); {
	case next == 0:
	case headroom.IsTight() || headroom.Check(next+held/3+pebbleReserveBytes) != nil:
		c.bytes = max(held/3*2, minWatchedBytes)
	case c.bytes > 0:
		c.bytes += next / 2
	}
	if c.bytes == 0 {
		return NoLimit
	}
	return c.bytes
}
