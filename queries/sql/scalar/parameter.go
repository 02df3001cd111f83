package scalar

import (
	"strconv"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// Placeholder returns a null of type *t, which stands for a parameter while a statement is only described. If *t is
// Unknown, the first conversion of the placeholder stores its type there.
func Placeholder(t *sqltype.Type) *Expr {
	e := Null(*t)
	e.infers = t
	return e
}

// Sample gives the value 1 to a null that may have come from a Placeholder, for clauses that refuse a null.
func Sample(e *Expr) *Expr {
	v, _ := e.Type.Parse("1") // the other types stay null
	sample := Constant(v, e.Type)
	sample.infers = e.infers
	return sample
}

// Parameter returns an expression that evaluates to the constant (*values)[index], so that a plan can be used with
// other values. It fails while *values is nil, which keeps it from being folded into the plan.
func Parameter(values *[]*Expr, index int, t sqltype.Type) *Expr {
	eval := many(func(*dataflow.Batch, []codecs.Value) (codecs.Value, error) {
		if *values == nil {
			return codecs.Value{}, sqlstate.Errorf(sqlstate.UndefinedParameter, "no value found for parameter %d", index+1)
		}
		return (*values)[index].Value, nil
	})
	name := "$" + strconv.Itoa(index+1)
	return &Expr{Op: OpCall, Type: t, Name: name, fn: &function{nulls: true, safe: true}, eval: eval}
}
