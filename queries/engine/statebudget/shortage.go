package statebudget

import (
	"leat/internal/fault"
	"leat/internal/headroom"
)

// The limits of a query and the budget count what the state contains. The process needs more than that, and the budget
// may have been set too high for the machine. So a job whose state grows also asks what the process really has left.
// If that is too little, keyed state continues on disk, and other state fails the query. Large copies within a step are
// checked where operators make them, see package headroom.

const (
	// minWatchedBytes is the size below which a state is not to blame for a shortage.
	minWatchedBytes = 16 << 20
	// overdrawnStep is the growth after which even a smaller one is checked, if all together exceed the node's budget.
	overdrawnStep = 1 << 20
	// checksPerState is how often a state is checked while it grows by its own size. A check may collect garbage.
	checksPerState = 32
	// copyBytes is the memory that keyed state leaves to its local copy, besides a third of its own size. The copy takes
	// it in bursts that no check precedes, however little state is in memory: compactions read blocks of many tables, and
	// Pebble encodes the first and last keys of all tables in one buffer.
	copyBytes = 64 << 20
)

// growthWatch decides when a state has grown so much that the memory of the process is checked again.
type growthWatch struct{ held, grown int64 }

// due takes the present size of the state. It returns 0 if no check is due, else the growth until the next one.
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

// Adjust takes the memory that the keyed state holds now, and returns the most that it may hold. That falls by a third
// at each shortage, and rises slowly otherwise.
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
