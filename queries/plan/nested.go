package plan

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/spec"
)

// An aggregate inside another one is refused, except for sum(x): that is also the function that adds up an array. So
// avg(sum(amount)) is valid, and each row fails unless amount is an array. Without a schema only records can tell.

// arrayCall is an expr.AggregateLike with the fields of the sources that its argument comes from.
type arrayCall struct {
	text   string
	fields []sourceField
	nested bool // it is in the argument of an aggregate, or takes the result of one
}

type sourceField struct {
	source int
	path   codecs.Path
}

// noteArrayCalls records the calls in an expression that look like aggregates.
func (b *binder) noteArrayCalls(e *expr.Expr, names expr.Scope, inAggregate bool) {
	grouped, isGrouped := names.(*groupedScope)
	for _, found := range e.AggregateLikes() {
		call := arrayCall{text: found.Text, nested: inAggregate || isGrouped}
		for _, path := range found.Fields {
			if isGrouped {
				path = grouped.origin(path)
			}
			call.fields = append(call.fields, b.inSource(path, names)...)
		}
		same := func(other arrayCall) bool { return other.text == call.text }
		if i := slices.IndexFunc(b.bound.arrayCalls, same); i >= 0 {
			b.bound.arrayCalls[i].nested = b.bound.arrayCalls[i].nested || call.nested
		} else if len(b.bound.arrayCalls) < maxAmbiguous {
			b.bound.arrayCalls = append(b.bound.arrayCalls, call)
		}
	}
}

// origin returns the field of the rows that a member of the grouped row is computed from; the zero Path for none.
func (s *groupedScope) origin(member codecs.Path) codecs.Path {
	col, _, found := s.column(member)
	switch aggregate := col - len(s.bound.keys); {
	case !found || aggregate >= len(s.bound.aggregates):
		return codecs.Path{}
	case aggregate >= 0:
		return s.bound.aggregates[aggregate].Arg.Field()
	case s.bound.keyExprs[col] != nil:
		return s.bound.keyExprs[col].Field()
	}
	return s.bound.Spec.GroupBy[col].Path
}

// inSource returns the field of a source that a path in a scope names, as a list of one; nil if it names none.
func (b *binder) inSource(path codecs.Path, names expr.Scope) []sourceField {
	if len(path.Steps()) == 0 || expr.IsMeta(path) {
		return nil
	}
	if source, within := b.sourceOfPath(path, names); source >= 0 {
		return []sourceField{{source, within}}
	}
	return nil
}

// noticeArrayCalls warns about calls whose arguments are no arrays in sampled records. With unseen, it also warns about
// nested ones of which the records tell nothing. settled is true if further records cannot lead to another warning.
func (p *stage) noticeArrayCalls(
	seen func(source int, field codecs.Path) expr.Kinds, unseen bool,
) (warnings spec.Warnings, settled bool) {
	settled = true
	for _, call := range p.bound.arrayCalls {
		var kinds expr.Kinds
		for _, f := range call.fields {
			kinds |= seen(f.source, f.path) &^ expr.KindNull
		}
		if kinds.Set()&codecs.Kinds(codecs.Array) != 0 {
			continue
		}
		settled = false
		text := call.text + " is not an aggregate here, but a function of an array, so "
		switch {
		case kinds != 0:
			text += fmt.Sprintf("rows fail: its argument is %s in the records that were looked at", kinds)
		case unseen && call.nested:
			text += "rows fail if its argument is a number"
		default:
			continue
		}
		if call.nested {
			text += `; aggregates cannot be nested: make the inner one a stage in "with", and aggregate its rows ` +
				`with "source": {"query": NAME}`
		} else {
			text += `; the aggregate goes into "aggregate"`
		}
		warnings = append(warnings, text)
	}
	return warnings, settled
}
