package change

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/internal/loss"
	"leat/queries/spec"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqlstate"
	"leat/queries/stored/authz"
	"leat/queries/stored/catalogue"
)

// This file builds the errors and warnings about queries and views that depend on a changed definition.

// obstacle describes a dependent query or view that blocks a change. Either the dependent would break or lose rows, or
// the caller lacks permission to update it.
type obstacle struct {
	query string // name of the dependent query; "" for a view that is not materialized
	// broken describes a dependent that the change would break, and reason says why. Consent overcomes that.
	broken, reason string
	// err refuses the change for another cause. Both err and broken are empty if the dependent was broken already.
	err error
	// warning is reported if the change is made anyway.
	warning string
}

// refusal returns the error for c.obstacles, or nil if the change may be made. The losses of the changed query may name
// dependents, so they come after the check of permissions. Broken dependents come last, and are all named. So a client
// that gets DependentObjectsStillExist knows all that its consent would permit.
func (c *cascade) refusal() error {
	var broken []string
	var first obstacle
	for _, o := range c.obstacles {
		if o.err != nil {
			return o.err
		}
		if o.broken != "" {
			first, broken = cmp.Or(first, o), append(broken, o.broken)
		}
	}
	if f := fault.As(c.rootRefusal); f != nil && broken != nil { // consent would permit both
		both := *f
		both.Message += "; that would also break " + strings.Join(broken, ", ")
		return &both
	}
	if c.rootRefusal != nil || broken == nil || loss.Allowed(c.ctx) && !c.change.KeepDependents {
		return c.rootRefusal
	}
	hint := fmt.Sprintf("First change %s so that it works with both definitions, or drop it.", first.broken)
	if !c.change.KeepDependents {
		hint += fmt.Sprintf(" To make the change anyway, use %s.", howto.AllowLoss)
	}
	return sqlstate.Errorf(sqlstate.DependentObjectsStillExist, "cannot change %q, because that would break %s: %s",
		c.change.Name, strings.Join(broken, ", "), first.reason).WithHint("%s", hint)
}

func (c *cascade) brokenObstacle(dependent string, compileErr error) obstacle {
	reason := errorMessage(compileErr)
	return obstacle{
		broken: dependent, reason: reason,
		warning: fmt.Sprintf("%s does not work with the new definition of %q: %s", dependent, c.change.Name, reason),
	}
}

// errorMessage returns the message of an error from compiling a statement or a spec.
func errorMessage(compileErr error) string {
	if e := sqlstate.As(sqltable.ErrorOf(compileErr)); e != nil {
		return e.Message
	}
	return compileErr.Error()
}

func (c *cascade) lossObstacle(q *catalogue.Query, lost string) obstacle {
	hint := "Nothing has been changed"
	if remedy := c.editRemedy(); remedy != "" {
		hint += "; " + remedy
	}
	return obstacle{
		err: sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
			"materialized view %q would have to be rebuilt, but %s", q.Name, lost).
			WithHint("%s. To rebuild it anyway, use %s.", hint, howto.AllowLoss),
	}
}

// editRemedy says whether an edit of the changed query would avoid a loss, or returns "".
func (c *cascade) editRemedy() string {
	switch {
	case c.rootEditable:
		return "to apply the change to new records only, use " + cmp.Or(c.change.fromNowAdvice, howto.FromNow)
	case c.change.FromNow && c.editRefusal != nil:
		return fmt.Sprintf("the change cannot be applied to new records only (%v)", c.editRefusal)
	case c.change.FromNow:
		return "the change cannot be applied to new records only"
	}
	return ""
}

func (c *cascade) forbiddenObstacle(dependent string) obstacle {
	problem := fmt.Sprintf("%s that the token does not cover depends on %q", dependent, c.change.Name)
	return obstacle{
		err: fault.New(fault.Forbidden, "forbidden", "%s: ask an administrator to make the change", problem).
			With("scope", "query"),
		warning: problem + ", and keeps the earlier definition",
	}
}

// BrokenViews returns a warning for each non-materialized view that mentions the named query and no longer compiles. It
// is called after the query has been changed or deleted. The warnings omit names that the caller may not read.
func (s *Service) BrokenViews(ctx context.Context, query string) (warnings spec.Warnings) {
	// Ignore the error: the change is already stored, and this function only adds warnings.
	views, _ := s.compiler.tables.ViewsMentioning(query)
	if views == nil {
		return nil
	}
	future := s.compiler.forecast()
	if q, err := s.catalogue.Find(query); err == nil && future.switchTo(ctx, q, newest(q).Version) != nil {
		return nil
	}
	for _, view := range views {
		compileErr := future.checkView(authz.Unrestricted(ctx), view)
		if compileErr == nil || fault.Retryable(compileErr) || ctx.Err() != nil {
			continue
		}
		text := fmt.Sprintf("view %q no longer works: %s; replace it or drop it", view, errorMessage(compileErr))
		if fault.KindOf(future.checkView(ctx, view)) == fault.Forbidden {
			text = "a view that the token does not cover no longer works"
		}
		if !slices.Contains(warnings, text) {
			warnings = append(warnings, text)
		}
	}
	return warnings
}
