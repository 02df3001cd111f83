package relation

import (
	"errors"

	"leat/codecs"
	"leat/queries/expr"
)

// This file has the descriptions of values that several kinds of nodes use.

// errNoFields is the error of values.At for a path below a value that is neither an object nor an array.
var errNoFields = errors.New("the value has no fields")

// sameValues describes a column whose fields all have one type, which usually is the unknown one.
type sameValues expr.Type

// At implements values.
func (v sameValues) At(codecs.Path) (expr.Type, error) { return expr.Type(v), nil }

// fieldValues describes a field of another column.
type fieldValues struct {
	record values
	path   codecs.Path
}

// At implements values.
func (v fieldValues) At(below codecs.Path) (expr.Type, error) {
	return v.record.At(v.path.Concat(below))
}

// computedValues describes a column with the values of an expression or an aggregate.
type computedValues struct {
	expr.Type
	// anyFields means that nothing is known about the fields of the values, not even whether there are any.
	anyFields bool
}

// computed returns the type of values that are computed from a field of the rows. from is the zero Path if there is no
// such field.
func (p *Properties) computed(of *codecs.Type, kinds expr.Kinds, from codecs.Path) computedValues {
	t := p.other
	if len(from.Steps()) > 0 {
		t = p.Type(from).Unknown()
	}
	t.Of, t.Kinds = of, kinds
	return computedValues{Type: t}
}

// valuesOf is like computed, for an expression over the rows. e is nil if it has a problem.
func (p *Properties) valuesOf(e *expr.Expr) computedValues {
	if e == nil {
		return computedValues{Type: p.other}
	}
	return p.computed(e.Type(), e.Kinds(), e.Field())
}

// At implements values.
func (v computedValues) At(below codecs.Path) (expr.Type, error) {
	t := v.Unknown()
	switch {
	case len(below.Steps()) == 0:
		return v.Type, nil
	case v.anyFields:
		return t, nil
	case v.Kinds.Excludes(expr.KindOther):
		return t, errNoFields
	}
	if of, err := v.Of.At(below); err == nil {
		t.Of = of
	}
	return t, expr.CheckAny(v.Of, below)
}

// instants describes a bound of a window that is added to the rows.
func (p *Properties) instants() computedValues {
	return p.computed(expr.InstantType(), expr.KindInt, codecs.Path{})
}
