package statebudget

import (
	"leat/internal/fault"
	"leat/internal/headroom"
)

// The limit of a query and the budget count only the contents of the state. The process needs more than that, and the
// budget may be too high for the machine. A job whose state grows therefore also checks how much memory the process
// really has left. If that is too little, keyed state spills to disk, and other state fails the query. Operators check
// large copies within a step themselves, see package headroom.

const (
	// minWatchedBytes is the size below which a state is too small to be blamed for a shortage.
	minWatchedBytes = 16 << 20
	// While the total state exceeds the node's budget, even a small state triggers a memory check each time it grows by
	// overdrawnStep bytes.
	overdrawnStep = 1 << 20
	// checksPerState is the number of checks while a state doubles in size. A check may run the garbage collector.
	checksPerState = 32
	// copyBytes is the memory that keyed state leaves free for its copy on disk, in addition to a third of its own size.
	// The copy allocates in unchecked bursts, however little state is in memory: compactions read blocks of many tables,
	// and Pebble encodes the first and last keys of all tables in one buffer.
	copyBytes = 64 << 20
)

// growthWatch decides when a state has grown so much that the memory of the process is checked again.
type growthWatch struct{ held, grown int64 }

// due records held as the current size of the state. If a check is due, it returns the growth in bytes until the next
// check. Otherwise it returns 0.
func (w *growthWatch) due(held int64) (next int64) {
	w.held, w.grown = held, w.grown+max(0, held-w.held)
	if next = max(headroom.Step, held/checksPerState); held < minWatchedBytes || w.grown < next {
		return 0
	}
	w.grown = 0
	return next
}

// checkHeadroom fails if state that has to stay in memory grows, and the process has no room for more of it.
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

// Adjust records held as the current memory of the keyed state, and returns the new ceiling. The ceiling drops to two
// thirds of held at each shortage, and rises slowly otherwise.
func (c *Ceiling) Adjust(held int64) int64 {
	switch next := c.watch.due(held); {
	case next == 0:
	case headroom.IsTight() || headroom.Check(next+held/3+copyBytes) != nil:
		c.bytes = max(held/3*2, minWatchedBytes)
	case c.bytes > 0:
		c.bytes += next / 2
	}
	if c.bytes == 0 {
		return NoLimit
	}
	return c.bytes
}
