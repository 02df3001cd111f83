package sample

import (
	"context"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// Values compares what one stage expects of the kinds of values with the records of its sources.
type Values struct {
	lower.Expected
	Sources []*Source // nil for one that reads stages, which have no records to look at
}

// Check compares the query with the kinds of the values in some records of each topic. settled is true if further
// records cannot lead to another mistake.
func (v *Values) Check(
	ctx context.Context, records func(topic string) [][]byte,
) (mistakes []spec.Mistake, settled bool) {
	samples := map[string][][]byte{}
	seen := func(f lower.Field) expr.Kinds {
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
	calls, callsSettled := v.noticeArrayCalls(seen)
	equal, equalSettled := noticeComparisons(v.Equalities, seen)
	return slices.Concat(keys, calls, equal), keysSettled && callsSettled && equalSettled
}

func noticeComparisons(
	list []lower.Comparison, seen func(lower.Field) expr.Kinds,
) (mistakes []spec.Mistake, settled bool) {
	settled = true
	for _, c := range list {
		for side, f := range c.Fields {
			if f != nil {
				c.Kinds[side] = lower.ComparableKinds(seen(*f))
			}
		}
		settled = settled && c.Kinds[0]&c.Kinds[1] != 0
		if !lower.NeverEqual(c.Kinds) {
			continue
		}
		if text := c.Warning(c.Kinds); text != "" {
			mistakes = append(mistakes, spec.Mistake{At: c.At, Text: text})
		}
	}
	return mistakes, settled
}

// noticeArrayCalls finds the calls whose arguments are no arrays in sampled records.
func (v *Values) noticeArrayCalls(seen func(lower.Field) expr.Kinds) (mistakes []spec.Mistake, settled bool) {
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
		if kinds == 0 {
			continue
		}
		text := fmt.Sprintf("%s is not an aggregate here, but a function of an array, and its argument is %s in the "+
			"sampled records", call.Text, kinds)
		if call.Nested {
			text += `; aggregates cannot be nested: make the inner one a stage in "with", and aggregate its rows ` +
				`with "source": {"query": NAME}`
		} else {
			text += "; put the aggregate in " + expr.AggregatePlace(call.OfPattern)
		}
		mistakes = append(mistakes, spec.Mistake{At: call.At, Text: text})
	}
	return mistakes, settled
}
