package engine

import (
	"sync/atomic"

	"leat/internal/fault"
	"leat/internal/headroom"
)

// The state of a job is measured after each step. Within a step, few records can add gigabytes to it, so the operators
// charge a stateAccount while they work.
const (
	// stepGrowth is the growth of the state after which a step ends early.
	stepGrowth = 16 << 20
	// uncheckedGrowth is how much the state may grow within a step regardless of its limit. The watermark at the end of
	// the step may release state again.
	uncheckedGrowth = 32 << 20
)

// stateAccount enforces the limits on the state of a job. Charge is safe for concurrent use; the other methods are
// called while no operator is running.
type stateAccount struct {
	query  string
	limit  int64
	budget reservation
	spills bool // charges may be for keyed state that goes to disk after the step
	// What helps if the state exceeds the limit or the budget.
	limitAdvice, budgetAdvice string
	memoryAdvice              string // or if the process runs out of memory

	measured int64        // state at the last call of settle
	grown    atomic.Int64 // since then
	watch    growthWatch
	meter    jobMeter
}

// Charge implements dataflow.Account.
func (a *stateAccount) Charge(bytes int64) error {
	grown := a.grown.Add(bytes)
	if err := a.meter.set(a.measured + grown); err != nil {
		return err
	}
	if grown <= uncheckedGrowth {
		return nil
	}
	if grown/headroom.Step != (grown-bytes)/headroom.Step {
		if err := headroom.Check(headroom.Step); err != nil {
			return a.explainShortage(err)
		}
	}
	if a.spills {
		return a.reserve(a.measured + grown)
	}
	return a.check(a.measured + grown)
}

// correct replaces the charges since the last call of settle by the real growth of the state.
func (a *stateAccount) correct(held int64) error {
	a.grown.Store(held - a.measured)
	if err := a.Charge(0); err != nil {
		return err
	}
	return a.checkHeadroom(held)
}

// settle checks the memory that the state takes at the end of a step.
func (a *stateAccount) settle(held int64) error {
	a.measured = held
	a.grown.Store(0)
	if err := a.check(held); err != nil {
		return err
	}
	if err := a.meter.set(held); err != nil {
		return err
	}
	return a.checkHeadroom(held)
}

func (a *stateAccount) check(held int64) error {
	if held > a.limit {
		return fault.New(fault.Unprocessable, codeStateLimit,
			"query %q holds %d bytes of state, more than the %d it may hold: %s", a.query, held, a.limit, a.limitAdvice)
	}
	return a.reserve(held)
}

// reserve takes the memory from the budget.
func (a *stateAccount) reserve(held int64) error {
	if others, ok := a.budget.resize(held); !ok {
		return fault.New(fault.Unprocessable, codeStateLimit,
			"query %q holds %d bytes of state and the other queries of this node %d, together more than the %d that "+
				"all may hold: %s",
			a.query, held, others, a.budget.budget.max, a.budgetAdvice)
	}
	return nil
}
