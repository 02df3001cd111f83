package engine

import (
	"strings"

	"leat/internal/fault"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/spec/sqltable"
)

// Strictness makes a job stop where a dead letter would leave out records that are not to blame: at a row of a group,
// unless the spec has "on_error", and at a record that contradicts inferred columns. It also stops at first records
// whose join keys are never equal, or whose times have another unit.
type Strictness struct {
	// Tolerates reports whether the records with a misfit are dead letters. Workers call it concurrently. If it is nil,
	// plan.Plan.MayLeaveOut decides.
	Tolerates func(sqltable.Misfit) bool
}

// MisfitError is the error of a job that has stopped at a record for which a table needs another column.
type MisfitError struct {
	sqltable.Misfit
	Record string // says where the job has stopped, without advice
	cause  error
}

func (e *MisfitError) Error() string { return e.cause.Error() }

func (e *MisfitError) Unwrap() error { return e.cause }

// stopOnError returns an error if the current operation of o has a dead letter at which the query has to stop. The
// epoch is then not committed, so the query's output is a prefix of what it would have been.
func (f *flow) stopOnError(o *epochoutput.Buffer) error {
	for d := range o.DeadLetters {
		stopped := func(why string) error { return fault.New(fault.Unprocessable, "row_failed", "stopped at %s%s", d, why) }
		switch m, isMisfit := sqltable.MisfitOf(d.Reason); {
		case isMisfit && f.stopsAt(m):
			record, _, _ := strings.CutLast(d.String(), "; hint: ")
			return &MisfitError{m, "stopped at " + record, stopped("")}
		case f.plan.StopOnError:
			return stopped(`; "on_error" is "stop"`)
		case d.Grouped && f.isStrict() && !f.plan.MayLeaveOut(""):
			return stopped("; correct the expression, or add " + f.plan.Subject().OnError() + " to leave out such rows")
		}
	}
	return nil
}

func (f *flow) isStrict() bool { return f.strictness != nil && !f.repeats }

func (f *flow) stopsAt(m sqltable.Misfit) bool {
	switch {
	case !f.isStrict():
		return false
	case f.strictness.Tolerates == nil:
		return !f.plan.MayLeaveOut(m.Table)
	}
	return !f.strictness.Tolerates(m)
}

// skipsFailedChanges reports whether the changes of groups that fail are no dead letters. The group of a window becomes
// one when it closes, if it still fails then. A running group may never close, so Strictness does not wait for that.
func (f *flow) skipsFailedChanges() bool {
	return !f.plan.Tables && (!f.isStrict() || f.plan.Window == nil || !f.plan.Window.Running)
}
