package statements

import (
	"cmp"
	"context"
	"errors"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/loss"
	"leat/queries/node/workload"
	"leat/queries/sql/sqlstate"
)

// Codes of faults.
const (
	codeOverloaded     = "overloaded"
	codeUnknownOutcome = "unknown_outcome"
	codeNoQuorum       = "no_quorum"
	codeStateLimit     = "state_limit"
)

const lessWorkAdvice = "Select fewer rows, check that each join has a condition, or create a materialized view"

// ErrCanceled is the error of a statement whose context has been cancelled.
var ErrCanceled = sqlstate.Errorf(sqlstate.QueryCanceled, "canceling statement due to user request")

// explain gives a SQLSTATE to an error that has none.
func (e *execution) explain(ctx context.Context, err error) error {
	tellsOutcome := hasState(err, sqlstate.SerializationFailure) || hasState(err, sqlstate.StatementCompletionUnknown)
	if sqlstate.As(err) != nil && (ctx.Err() == nil || tellsOutcome) {
		return err
	}
	f := cmp.Or(fault.As(err), fault.New(fault.Internal, "internal", "%w", err))
	switch {
	case errors.Is(err, workload.ErrEvicted):
		return sqlstate.Errorf(sqlstate.OutOfMemory, "%s", f.Message).
			WithHint("%s, whose state continues on disk.", lessWorkAdvice)
	case f.Code == codeUnknownOutcome:
		return faultState{f, sqlstate.Errorf(sqlstate.StatementCompletionUnknown, "%s", f.Message).
			WithHint("Check whether the statement has taken effect before you run it again.")}
	case f.Code == loss.CodeDependents:
		return faultState{f, &sqlstate.Error{Code: sqlstate.DependentObjectsStillExist, Message: f.Message}}
	case f.Code == codeOverloaded:
	case f.Code == codeNoQuorum && ctx.Err() == nil: // its cause is a deadline, but not that of the statement
	case errors.Is(cmp.Or(context.Cause(ctx), err), context.DeadlineExceeded):
		return sqlstate.Errorf(sqlstate.QueryCanceled, "canceling statement due to statement timeout of %v", e.Timeout).
			WithHint("%s. Or allow more time with %s.", lessWorkAdvice, howto.Timeout)
	case ctx.Err() != nil || errors.Is(err, context.Canceled):
		return ErrCanceled
	case f.Code == codeStateLimit:
		return sqlstate.Errorf(sqlstate.OutOfMemory, "the statement needs more memory than the node can spare, at most %d MiB",
			e.config.Limits.MemoryBytes>>20).WithHint("%s, whose state continues on disk.", lessWorkAdvice)
	}
	return faultState{f, &sqlstate.Error{Code: stateOf(f.Kind), Message: f.Message}}
}

// faultState is a fault with its SQLSTATE.
type faultState struct {
	fault *fault.Error
	state *sqlstate.Error
}

func (f faultState) Error() string   { return f.state.Error() }
func (f faultState) Unwrap() []error { return []error{f.state, f.fault} }

func stateOf(kind fault.Kind) string {
	switch kind {
	case fault.Invalid, fault.Unprocessable:
		return sqlstate.InvalidParameterValue
	case fault.NotFound:
		return sqlstate.UndefinedObject
	case fault.Conflict, fault.Precondition, fault.OutOfRange:
		return sqlstate.ObjectNotInPrerequisiteState
	case fault.TooLarge:
		return sqlstate.ProgramLimitExceeded
	case fault.Unauthorized, fault.Forbidden:
		return sqlstate.InsufficientPrivilege
	case fault.NotLeader, fault.Unavailable:
		return sqlstate.CannotConnectNow
	case fault.Timeout:
		return sqlstate.StatementCompletionUnknown
	case fault.Exhausted:
		return sqlstate.InsufficientResources
	case fault.DiskFull:
		return sqlstate.DiskFull
	}
	return sqlstate.InternalError
}

func hasState(err error, code string) bool {
	e := sqlstate.As(err)
	return e != nil && e.Code == code
}
