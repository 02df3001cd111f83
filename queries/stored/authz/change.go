package authz

import (
	"context"
	"errors"

	"leat/internal/fault"
)

// Change describes, for the audit log, a client's attempt to change a query or another definition. It has no spec or
// statement, because the options of a sink may contain a secret.
type Change struct {
	Action     string // such as "create" or "pause"
	Kind       string // such as "query" or "view"
	Name       string
	FormerName string // only for the action "rename"
	Err        error  // the result of the attempt
}

// IsUncertain reports whether the attempt ended with an error after which the change may still have been stored.
func (c Change) IsUncertain() bool {
	kind := fault.KindOf(c.Err)
	return c.Err != nil && (kind == fault.Timeout || kind == fault.Unavailable ||
		errors.Is(c.Err, context.Canceled) || errors.Is(c.Err, context.DeadlineExceeded))
}
