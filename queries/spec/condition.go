package spec

import (
	"leat/codecs"
	"leat/queries/expr"
)

// Parse converts the filter to an expression. The result is nil for an empty list and after a problem. what is the name
// of the condition in messages.
func (f *Filter) Parse(r *Reporter, names expr.Scope, what string) *expr.Expr {
	var e *expr.Expr
	if f.At.Kind != codecs.Array {
		var err error
		if e, err = expr.Parse(f.Expr, names); err != nil {
			r.Invalid(f.At, "%v", err)
			return nil
		}
	} else {
		e = conditions{r, names, f.Expr == ""}.combine(expr.All, f.Conditions)
	}
	if e != nil && e.Kinds().Excludes(expr.KindBool) {
		r.Invalid(f.At, "%s must be a condition, not %s", what, e.Kinds())
	}
	return e
}

// conditions converts a list of conditions to an expression.
type conditions struct {
	*Reporter
	names expr.Scope
	mixed bool // not all of them are expressions
}

// combine returns nil for an empty list and after a problem.
func (c conditions) combine(join func(...*expr.Expr) (*expr.Expr, error), list []Condition) *expr.Expr {
	operands := make([]*expr.Expr, 0, len(list))
	for i := range list {
		if e := c.one(&list[i]); e != nil {
			operands = append(operands, e)
		}
	}
	if len(operands) == 0 || len(operands) < len(list) {
		return nil
	}
	e, err := join(operands...)
	if err != nil {
		c.Invalid(list[0].At.Parent, "%v", err)
		return nil
	}
	return e
}

func (c conditions) one(written *Condition) *expr.Expr {
	var e *expr.Expr
	var err error
	switch written.Op {
	case "":
		if c.mixed && expr.Calls(written.Expr, "now") {
			c.Invalid(written.At, `a filter with now() cannot have conditions like {"field": …}: write them as expressions`)
			return nil
		}
		if e, err = expr.Parse(written.Expr, c.names); err == nil && e.Kinds().Excludes(expr.KindBool) {
			c.Invalid(written.At, "a condition must be true or false, not %s", e.Kinds())
			return nil
		}
	case "and":
		return c.combine(expr.All, written.Nested)
	case "or":
		return c.combine(expr.Any, written.Nested)
	case "not":
		if e = c.one(&written.Nested[0]); e == nil {
			return nil
		}
		e, err = expr.Not(e)
	default:
		e, err = expr.Compare(c.names, written.Field, written.Op, written.Values)
	}
	if err != nil {
		c.Invalid(written.At, "%v", err)
		return nil
	}
	return e
}
