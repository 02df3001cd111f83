package statebudget

import (
	"sync/atomic"

	"leat/internal/fault"
	"leat/internal/headroom"
)

// The state of a job is measured after each step of its loop. But a few records can add gigabytes within one step, so
// the operators also charge their growth to an Account while they work.
const (
	// StepGrowth is the growth of the state, in bytes, after which a step of the job's loop ends early.
	StepGrowth = 16 << 20
	// uncheckedGrowth is how many bytes the state may grow within one step of the job before Charge enforces the memory
	// limits. This slack allows for short-lived state, which is freed when the watermark advances after the step.
	uncheckedGrowth = 32 << 20
)

const (
	// CodeStateLimit is the code of the errors for exceeded limits.
	CodeStateLimit = "state_limit"
	// NoLimit is a limit that no state can reach. It is small enough that adding a size to it cannot overflow.
	NoLimit = 1 << 60
)

// Account enforces the limits on the state of a job. Charge is safe for concurrent use; the other methods are
// called while no operator is running.
type Account struct {
	query string
	limit Limit
	reservation

	measured int64        // bytes of state at the last call of Settle
	grown    atomic.Int64 // bytes added by Charge since the last call of Settle
	watch    growthWatch
	onResize func(stateBytes int64) error // receives the size of the state after each change; may be nil
}

// Limit is the limit on the memory of one job's state, with advice for the error messages.
type Limit struct {
	Bytes int64
	// Spills means that keyed state can spill to disk after each step of the job. During a step, the state may then
	// exceed Bytes.
	Spills bool
	// These fields hold advice for error messages. LimitAdvice applies when the state exceeds Bytes, BudgetAdvice when the
	// node's budget is exhausted, and MemoryAdvice when the process runs out of memory.
	LimitAdvice, BudgetAdvice, MemoryAdvice string
}

// NewAccount returns the account of a query. Call SetLimit before the first call of Charge, and Release at the end.
//
// budget and both callbacks may be nil. preemptible reports whether other jobs may take this job's part of the budget.
// onResize receives the size of the state after each change. It may block, and its error is returned to the operator
// that changed the state.
func NewAccount(query string, budget *Budget, preemptible func() bool, onResize func(stateBytes int64) error) *Account {
	return &Account{query: query, reservation: reservation{budget: budget, preemptible: preemptible}, onResize: onResize}
}

// SetLimit replaces the limit.
func (a *Account) SetLimit(l Limit) { a.limit = l }

// MaxBytes returns the memory limit for the state of this job.
func (a *Account) MaxBytes() int64 { return a.limit.Bytes }

// BudgetBytes returns the memory limit that all jobs on the node share, or NoLimit if there is no budget.
func (a *Account) BudgetBytes() int64 {
	if a.budget == nil {
		return NoLimit
	}
	return a.budget.max
}

// SettledBytes returns the size of the state at the last call of Settle.
func (a *Account) SettledBytes() int64 { return a.measured }

// EndsStep reports whether the state has grown so much that the job should end its current step early.
func (a *Account) EndsStep() bool { return a.grown.Load() > StepGrowth }

// AdmitReadAhead registers the job as one that prefetches input batches. It returns false if maxJobs jobs that share
// the budget are prefetching already.
func (a *Account) AdmitReadAhead(maxJobs int) bool { return a.budget.admitAhead(maxJobs) }

// EndReadAhead undoes AdmitReadAhead.
func (a *Account) EndReadAhead() { a.budget.releaseAhead() }

// Report passes the current size of the state to the onResize callback of NewAccount, and returns the callback's error.
func (a *Account) Report() error { return a.reportBytes(a.measured + a.grown.Load()) }

func (a *Account) reportBytes(held int64) error {
	if a.onResize == nil {
		return nil
	}
	return a.onResize(held)
}

// Yield implements dataflow.Yielder.
func (a *Account) Yield() {
	// An error from the onResize callback can be ignored here. Settle calls onResize again at the end of the job's step,
	// and gets the same error.
	_ = a.Report()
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

// Remeasure corrects the account in the middle of a step of the job's loop. It replaces the operators' estimates of
// their growth (see Charge) with stateBytes, the measured size of the state.
func (a *Account) Remeasure(stateBytes int64) error {
	a.grown.Store(stateBytes - a.measured)
	if err := a.Charge(0); err != nil {
		return err
	}
	return a.checkHeadroom(stateBytes)
}

// Settle records the measured size of the state, in bytes, at the end of a step of the job. It returns an error if that
// size exceeds a limit.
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
			"query %q holds %d bytes of state, more than its limit of %d: %s", a.query, held, a.limit.Bytes,
			a.limit.LimitAdvice)
	}
	return a.reserve(held)
}

// reserve sets the job's share of the node's budget to the given number of bytes. It returns an error if that would
// exceed the budget.
func (a *Account) reserve(held int64) error {
	if others, ok := a.resize(held); !ok {
		return fault.New(fault.Unprocessable, CodeStateLimit,
			"query %q holds %d bytes of state and the other queries of this node hold %d, together more than the node's "+
				"limit of %d: %s",
			a.query, held, others, a.budget.max, a.limit.BudgetAdvice)
	}
	return nil
}
