package sample

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/expr/functions"
	"leat/queries/spec"
	"leat/queries/spec/lower"
)

// CheckSpellings finds the keys and orders that some records show to depend on how their values are written.
func (v *Values) CheckSpellings(ctx context.Context, records func(topic string) [][]byte) (mistakes []spec.Mistake) {
	for _, s := range v.Spellings {
		var values []codecs.Value
		for _, f := range s.Fields {
			values = append(values, v.Sources[f.Source].spelled(ctx, f, records)...)
		}
		check := twoSpellings
		if s.Ordered {
			check = misordered
		}
		if text := check(values, expr.FieldText(s.Fields[0].Path)); text != "" {
			mistakes = append(mistakes, spec.Mistake{At: s.At, Text: text})
		}
	}
	return mistakes
}

// spelled returns the strings in a field of some records. s may be nil.
func (s *Source) spelled(ctx context.Context, f lower.Field, records func(string) [][]byte) (values []codecs.Value) {
	if s == nil || s.Converts {
		return nil
	}
	columns := s.Decode(ctx, []codecs.Path{f.Path}, records(s.Topic))
	for row := 0; columns != nil && row < columns.Rows; row++ {
		if v := columns.Cols[0].Value(row); v.Kind == codecs.String {
			values = append(values, v)
		}
	}
	return values
}

// twoSpellings describes two keys that differ although their values are equal. It returns "" if there are none.
func twoSpellings(keys []codecs.Value, field string) string {
	first := map[string]codecs.Value{}
	for _, v := range keys {
		rank, _ := expr.TimeRank(v)
		if other, seen := first[rank.Str]; !seen {
			first[rank.Str] = v
		} else if other.Str != v.Str {
			return fmt.Sprintf("keys are compared as they are written, and the sampled records have both %q and %q: write "+
				"epoch_ms(%s) to compare times, or string(%[3]s) to compare texts", other.Str, v.Str, field)
		}
	}
	return ""
}

// misordered describes two times that are not in ISO 8601, and whose texts are in another order than they are. It
// returns "" if there are none, or if a text is no time.
func misordered(texts []codecs.Value, field string) string {
	instants := map[string]int64{}
	for _, v := range texts {
		ms, err := codecs.Instants{Zone: time.UTC}.Text(v.Str)
		if err != nil || !functions.IsTimeText(v) {
			return ""
		}
		if _, isISO := expr.TimeRank(v); !isISO {
			instants[v.Str] = ms
		}
	}
	sorted := slices.Sorted(maps.Keys(instants))
	for i := 1; i < len(sorted); i++ {
		if instants[sorted[i-1]] > instants[sorted[i]] {
			return fmt.Sprintf("%s is sorted as text, so %q is before %q: write epoch_ms(%[1]s) to sort times, or "+
				"string(%[1]s) to sort texts", field, sorted[i-1], sorted[i])
		}
	}
	return ""
}
