package runner

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"leat/internal/fault"
	"leat/queries/engine"
	"leat/queries/spec/sqltable"
)

// misfits is the part of a Run that waits at a record which contradicts inferred columns. Package change then replaces
// the version, or says why it cannot. Nothing of this is stored: the next run stops at the same record.
type misfits struct {
	awaited   atomic.Pointer[AwaitedMisfit]
	tolerated sync.Map // has each sqltable.Misfit whose records are dead letters
}

// AwaitedMisfit is the record at which a run waits.
type AwaitedMisfit struct {
	sqltable.Misfit
	refusals chan error
}

// Refuse tells the run that its query cannot get the column. It then fails with that error, unless its spec lets it
// leave out the record.
func (a *AwaitedMisfit) Refuse(why error) {
	select {
	case a.refusals <- why:
	default:
	}
}

// AwaitedMisfit returns nil unless r waits for a version with other columns. r may be nil.
func (r *Run) AwaitedMisfit() *AwaitedMisfit {
	if r == nil {
		return nil
	}
	return r.misfits.awaited.Load()
}

// runStrictly runs a job. If that stops at a misfit, it waits until r has to halt or the misfit is refused.
func (u *Runner) runStrictly(r *Run, config engine.Config) error {
	config.Strictness = &engine.Strictness{Tolerates: func(m sqltable.Misfit) bool {
		_, is := r.misfits.tolerated.Load(m)
		return is
	}}
	halt := r.handover.halt
	if r.handover.isAskedToHalt() {
		halt = nil
	}
	err := engine.NewJob(config).Run(r.Context())
	stop, isMisfit := errors.AsType[*engine.MisfitError](err)
	if !isMisfit {
		return err
	}
	if halt == nil && r.current.Load() { // it can read no further, so its successor has to take over here
		return engine.ErrHalted
	}
	awaited := &AwaitedMisfit{stop.Misfit, make(chan error, 1)}
	r.monitor.JobFailed(err)
	r.misfits.awaited.Store(awaited)
	defer r.misfits.awaited.Store(nil)
	u.signalHandover()
	select {
	case <-r.Context().Done():
		return context.Cause(r.Context())
	case <-halt:
	case why := <-awaited.refusals:
		if !config.Plan.MayLeaveOut(stop.Table) {
			return fault.New(fault.Unprocessable, fault.CodeOf(err), "%s; %v", stop.Record, why)
		}
		r.misfits.tolerated.Store(stop.Misfit, true)
	}
	return errRunAgain
}

// errRunAgain asks for another job at once.
var errRunAgain = fault.New(fault.Unavailable, "not_ready", "the job starts again")
