package sample

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/spec"
)

// Values has what one stage of a query expects of the kinds of values.
type Values struct {
	Sources    []*Source // nil for one that reads stages, which have no records to look at
	Keys       []Comparison
	ArrayCalls []ArrayCall
	Equalities []Comparison
}

// Field is a field in the records of one of Values.Sources.
type Field struct {
	Source int
	Path   codecs.Path
}

// Comparison is a test for equality in a join.
type Comparison struct {
	Kinds  [2]expr.Kinds // of its sides, as far as the spec and the schemas say; see ComparableKinds
	Fields [2]*Field     // by side: the field that tells more; nil if there is none
	// Warning describes the comparison if its sides have these kinds, which are never equal. It may return "".
	Warning func(kinds [2]expr.Kinds) string
}

// ArrayCall is an expr.AggregateLike with the fields that its argument comes from.
type ArrayCall struct {
	Text   string
	Fields []Field
	Nested bool // it is in the argument of an aggregate, or takes the result of one
}

// ComparableKinds returns the kinds of the values that may be equal to a value of some kinds in a join.
func ComparableKinds(kinds expr.Kinds) expr.Kinds {
	if kinds &^= expr.KindNull; kinds&expr.KindNumber != 0 {
		kinds |= expr.KindNumber // 1 and 1.0 are equal
	}
	return kinds
}

// NeverEqual reports whether no values of two sets of comparable kinds are equal. An empty set is an unknown one.
func NeverEqual(kinds [2]expr.Kinds) bool {
	return kinds[0] != 0 && kinds[1] != 0 && kinds[0]&kinds[1] == 0
}

// Notice returns warnings about the kinds of the values in some records of each topic. With isNew, it also warns about
// what is suspect without any records. settled is true if further records cannot lead to another warning.
func (v *Values) Notice(
	ctx context.Context, records func(topic string) [][]byte, isNew bool,
) (warnings spec.Warnings, settled bool) {
	samples := map[string][][]byte{}
	seen := func(f Field) expr.Kinds {
		s := v.Sources[f.Source]
		if s == nil {
			return expr.KindAny
		}
		if _, read := samples[s.Topic]; !read {
			samples[s.Topic] = records(s.Topic)
		}
		var kinds codecs.KindSet
		columns := s.Decode(ctx, []codecs.Path{f.Path}, samples[s.Topic])
		for row := 0; columns != nil && row < columns.Rows; row++ {
			if v := columns.Cols[0].Value(row); !v.IsNull() {
				kinds |= codecs.Kinds(v.Kind)
			}
		}
		return expr.KindsOf(kinds)
	}
	keys, keysSettled := noticeComparisons(v.Keys, seen)
	calls, callsSettled := v.noticeArrayCalls(seen, isNew)
	equal, equalSettled := noticeComparisons(v.Equalities, seen)
	return slices.Concat(keys, calls, equal), keysSettled && callsSettled && equalSettled
}

func noticeComparisons(list []Comparison, seen func(Field) expr.Kinds) (warnings spec.Warnings, settled bool) {
	settled = true
	for _, c := range list {
		for side, f := range c.Fields {
			if f != nil {
				c.Kinds[side] = ComparableKinds(seen(*f))
			}
		}
		settled = settled && c.Kinds[0]&c.Kinds[1] != 0
		if !NeverEqual(c.Kinds) {
			continue
		}
		if text := c.Warning(c.Kinds); text != "" {
			warnings = append(warnings, text)
		}
	}
	return warnings, settled
}

// noticeArrayCalls warns about calls whose arguments are no arrays in sampled records. With unseen, it also warns about
// nested ones of which the records tell nothing. settled is true if further records cannot lead to another warning.
func (v *Values) noticeArrayCalls(seen func(Field) expr.Kinds, unseen bool) (warnings spec.Warnings, settled bool) {
	settled = true
	for _, call := range v.ArrayCalls {
		var kinds expr.Kinds
		for _, f := range call.Fields {
			kinds |= seen(f) &^ expr.KindNull
		}
		if kinds.Set()&codecs.Kinds(codecs.Array) != 0 {
			continue
		}
		settled = false
		text := call.Text + " is not an aggregate here, but a function of an array, so "
		switch {
		case kinds != 0:
			text += fmt.Sprintf("rows fail: its argument is %s in the records that were looked at", kinds)
		case unseen && call.Nested:
			text += "rows fail if its argument is a number"
		default:
			continue
		}
		if call.Nested {
			text += `; aggregates cannot be nested: make the inner one a stage in "with", and aggregate its rows ` +
				`with "source": {"query": NAME}`
		} else {
			text += `; the aggregate goes into "aggregate"`
		}
		warnings = append(warnings, text)
	}
	return warnings, settled
}
