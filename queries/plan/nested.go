package plan

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/sample"
)

// An aggregate inside another one is refused, except for sum(x): that is also the function that adds up an array. So
// avg(sum(amount)) is valid, and each row fails unless amount is an array. Without a schema only records can tell.

// noteArrayCalls records the calls in an expression that look like aggregates.
func (b *binder) noteArrayCalls(e *expr.Expr, names expr.Scope, inAggregate bool) {
	grouped, isGrouped := names.(*groupedScope)
	for _, found := range e.AggregateLikes() {
		call := sample.ArrayCall{Text: found.Text, Nested: inAggregate || isGrouped}
		for _, path := range found.Fields {
			if isGrouped {
				path = grouped.origin(path)
			}
			call.Fields = append(call.Fields, b.inSource(path, names)...)
		}
		same := func(other sample.ArrayCall) bool { return other.Text == call.Text }
		if i := slices.IndexFunc(b.bound.arrayCalls, same); i >= 0 {
			b.bound.arrayCalls[i].Nested = b.bound.arrayCalls[i].Nested || call.Nested
		} else if len(b.bound.arrayCalls) < maxAmbiguous {
			b.bound.arrayCalls = append(b.bound.arrayCalls, call)
		}
	}
}

// origin returns the field of the rows that a member of the grouped row is computed from; the zero Path for none.
func (s *groupedScope) origin(member codecs.Path) codecs.Path {
	col := s.bound.Spec.groupedColumn(member)
	switch aggregate := col - len(s.bound.keys); {
	case col < 0 || aggregate >= len(s.bound.aggregates):
		return codecs.Path{}
	case aggregate >= 0:
		return s.bound.aggregates[aggregate].Arg.Field()
	}
	return s.bound.keys[col].value.Field()
}

// inSource returns the field of a source that a path in a scope names, as a list of one; nil if it names none.
func (b *binder) inSource(path codecs.Path, names expr.Scope) []sample.Field {
	if len(path.Steps()) == 0 || expr.IsMeta(path) {
		return nil
	}
	if source, within := b.sourceOfPath(path, names); source >= 0 {
		return []sample.Field{{Source: source, Path: within}}
	}
	return nil
}
