package statebudget

import (
	"sync/atomic"

	"leat/internal/fault"
	"leat/internal/headroom"
)

// The state of a job is measured after each step. Within a step, few records can add gigabytes to it, so the operators
// charge a Account while they work.
const (
	// StepGrowth is the growth of the state after which a step ends early.
	StepGrowth = 16 << 20
	// uncheckedGrowth is how much the state may grow within a step regardless of its limit. The watermark at the end of
	// the step may release state again.
	uncheckedGrowth = 32 << 20
)

const (
	// CodeStateLimit is the code of the errors for exceeded limits.
	CodeStateLimit = "state_limit"
	// NoLimit is larger than any state, and small enough for sums.
	NoLimit = 1 << 60
)

// Account enforces the limits on the state of a job. Charge is safe for concurrent use; the other methods are
// called while no operator is running.
type Account struct {
	query string
	limit Limit
	reservation

	measured int64        // state at the last call of settle
	grown    atomic.Int64 // since then
	watch    growthWatch
	meter    func(stateBytes int64) error // nil if there is none
}

// Limit is the limit on the memory of one job's state, with advice for the error messages.
type Limit struct {
	Bytes int64
	// Spills means that charges may be for keyed state that goes to disk after the step. Such charges may exceed bytes.
	Spills bool
	// The advice if the state exceeds bytes, if it exceeds the budget, and if the process runs out of memory.
	LimitAdvice, BudgetAdvice, MemoryAdvice string
}

// NewAccount returns the account of a query. Call setLimit before the first charge, and release at the end.
//
// budget may be nil. yields, if not nil, reports whether other jobs may take this job's part of the budget. meter, if
// not nil, gets the size of the state after each change. It may block, and its error is returned to the operator.
func NewAccount(query string, budget *Budget, yields func() bool, meter func(stateBytes int64) error) *Account {
	return &Account{query: query, reservation: reservation{budget: budget, yields: yields}, meter: meter}
}

// SetLimit replaces the limit.
func (a *Account) SetLimit(l Limit) { a.limit = l }

// MaxBytes returns the limit of the job's own state.
func (a *Account) MaxBytes() int64 { return a.limit.Bytes }

// BudgetBytes returns the limit of all jobs together, or NoLimit if there is no budget.
func (a *Account) BudgetBytes() int64 {
	if a.budget == nil {
		return NoLimit
	}
	return a.budget.max
}

// SettledBytes returns the size of the state at the last call of settle.
func (a *Account) SettledBytes() int64 { return a.measured }

// EndsStep reports whether the state has grown so much that the step should end early.
func (a *Account) EndsStep() bool { return a.grown.Load() > StepGrowth }

// AdmitReadAhead counts the job among those that read ahead. It returns false if maxJobs of them do so already.
func (a *Account) AdmitReadAhead(maxJobs int) bool { return a.budget.admitAhead(maxJobs) }

// EndReadAhead undoes admitReadAhead.
func (a *Account) EndReadAhead() { a.budget.releaseAhead() }

// Report passes the current size of the state to the meter, and returns its error.
func (a *Account) Report() error { return a.reportBytes(a.measured + a.grown.Load()) }

func (a *Account) reportBytes(held int64) error {
	if a.meter == nil {
		return nil
	}
	return a.meter(held)
}

// Yield implements dataflow.Yielder.
func (a *Account) Yield() {
	_ = a.Report() // the end of the step gets the error again
}

// Charge implements dataflow.Account.
func (a *Account) Charge(bytes int64) error {
	grown := a.grown.Add(bytes)
	if err := a.reportBytes(a.measured + grown); err != nil {
		return err
	}
	if grown <= uncheckedGrowth {
		return nil
	}
	if grown/headroom.Step != (grown-bytes)/headroom.Step {
		if err := headroom.Check(headroom.Step); err != nil {
			return a.ExplainShortage(err)
		}
	}
	if a.limit.Spills {
		return a.reserve(a.measured + grown)
	}
	return a.check(a.measured + grown)
}

// Remeasure replaces the charges since the last call of settle by the real growth of the state.
func (a *Account) Remeasure(held int64) error {
	a.grown.Store(held - a.measured)
	if err := a.Charge(0); err != nil {
		return err
	}
	return a.checkHeadroom(held)
}

// Settle checks the memory that the state takes at the end of a step.
func (a *Account) Settle(held int64) error {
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

func (a *Account) check(held int64) error {
	if held > a.limit.Bytes {
		return fault.New(fault.Unprocessable, CodeStateLimit,
			"query %q holds %d bytes of state, more than the %d it may hold: %s", a.query, held, a.limit.Bytes,
			a.limit.LimitAdvice)
	}
	return a.reserve(held)
}

// reserve takes the memory from the budget.
func (a *Account) reserve(held int64) error {
	if others, ok := a.resize(held); !ok {
		return fault.New(fault.Unprocessable, CodeStateLimit,
			"query %q holds %d bytes of state and the other queries of this node %d, together more than the %d that "+
				"all may hold: %s",
			a.query, held, others, a.budget.max, a.limit.BudgetAdvice)
	}
	return nil
}
