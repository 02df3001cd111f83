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

const (
	// codeStateLimit is the code of the errors for exceeded limits.
	codeStateLimit = "state_limit"
	// noLimit is larger than any state, and small enough for sums.
	noLimit = 1 << 60
)

// stateAccount enforces the limits on the state of a job. Charge is safe for concurrent use; the other methods are
// called while no operator is running.
type stateAccount struct {
	query string
	limit stateLimit
	reservation

	measured int64        // state at the last call of settle
	grown    atomic.Int64 // since then
	watch    growthWatch
	meter    func(stateBytes int64) error // nil if there is none
}

// stateLimit is the limit on the memory of one job's state, with advice for the error messages.
type stateLimit struct {
	bytes int64
	// spills means that charges may be for keyed state that goes to disk after the step. Such charges may exceed bytes.
	spills bool
	// The advice if the state exceeds bytes, if it exceeds the budget, and if the process runs out of memory.
	limitAdvice, budgetAdvice, memoryAdvice string
}

// newAccount returns the account of a query. Call setLimit before the first charge, and release at the end.
//
// budget may be nil. yields, if not nil, reports whether other jobs may take this job's part of the budget. meter, if
// not nil, gets the size of the state after each change. It may block, and its error is returned to the operator.
func newAccount(query string, budget *Budget, yields func() bool, meter func(stateBytes int64) error) *stateAccount {
	return &stateAccount{query: query, reservation: reservation{budget: budget, yields: yields}, meter: meter}
}

// setLimit replaces the limit.
func (a *stateAccount) setLimit(l stateLimit) { a.limit = l }

// maxBytes returns the limit of the job's own state.
func (a *stateAccount) maxBytes() int64 { return a.limit.bytes }

// budgetBytes returns the limit of all jobs together, or noLimit if there is no budget.
func (a *stateAccount) budgetBytes() int64 {
	if a.budget == nil {
		return noLimit
	}
	return a.budget.max
}

// settledBytes returns the size of the state at the last call of settle.
func (a *stateAccount) settledBytes() int64 { return a.measured }

// endsStep reports whether the state has grown so much that the step should end early.
func (a *stateAccount) endsStep() bool { return a.grown.Load() > stepGrowth }

// admitReadAhead counts the job among those that read ahead. It returns false if maxJobs of them do so already.
func (a *stateAccount) admitReadAhead(maxJobs int) bool { return a.budget.admitAhead(maxJobs) }

// endReadAhead undoes admitReadAhead.
func (a *stateAccount) endReadAhead() { a.budget.resignAhead() }

// report passes the current size of the state to the meter, and returns its error.
func (a *stateAccount) report() error { return a.reportBytes(a.measured + a.grown.Load()) }

func (a *stateAccount) reportBytes(held int64) error {
	if a.meter == nil {
		return nil
	}
	return a.meter(held)
}

// Yield implements dataflow.Yielder.
func (a *stateAccount) Yield() {
	_ = a.report() // the end of the step gets the error again
}

// Charge implements dataflow.Account.
func (a *stateAccount) Charge(bytes int64) error {
	grown := a.grown.Add(bytes)
	if err := a.reportBytes(a.measured + grown); err != nil {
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
	if a.limit.spills {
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
	if err := a.reportBytes(held); err != nil {
		return err
	}
	return a.checkHeadroom(held)
}

func (a *stateAccount) check(held int64) error {
	if held > a.limit.bytes {
		return fault.New(fault.Unprocessable, codeStateLimit,
			"query %q holds %d bytes of state, more than the %d it may hold: %s", a.query, held, a.limit.bytes,
			a.limit.limitAdvice)
	}
	return a.reserve(held)
}

// reserve takes the memory from the budget.
func (a *stateAccount) reserve(held int64) error {
	if others, ok := a.resize(held); !ok {
		return fault.New(fault.Unprocessable, codeStateLimit,
			"query %q holds %d bytes of state and the other queries of this node %d, together more than the %d that "+
				"all may hold: %s",
			a.query, held, others, a.budget.max, a.limit.budgetAdvice)
	}
	return nil
}
