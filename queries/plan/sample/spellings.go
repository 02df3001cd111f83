package sample

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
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

// spelled returns the strings and the Protobuf messages in a field of some records. s may be nil.
func (s *Source) spelled(ctx context.Context, f lower.Field, records func(string) [][]byte) (values []codecs.Value) {
	if s == nil || s.Converts {
		return nil
	}
	hasMessages := s.Format != nil && strings.HasPrefix(s.Format.String(), codecs.FormatProtobuf)
	columns := s.Decode(ctx, []codecs.Path{f.Path}, records(s.Topic))
	for row := 0; columns != nil && row < columns.Rows; row++ {
		if v := columns.Cols[0].Value(row); v.Kind == codecs.String || v.Kind == codecs.Object && hasMessages {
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
		if v.Kind == codecs.Object {
			rank.Str = withoutDefaults(v)
		}
		other, seen := first[rank.Str]
		switch {
		case !seen:
			first[rank.Str] = v
		case other.Str == v.Str:
		case v.Kind == codecs.String:
			return fmt.Sprintf("keys are compared as they are written, and the sampled records have both %q and %q: write "+
				"epoch_ms(%s) to compare times, or string(%[3]s) to compare texts", other.Str, v.Str, field)
		case !slices.Equal(namesIn(other), namesIn(v)):
			return fmt.Sprintf("%s is a whole Protobuf message, and the sampled records have equal ones in two versions "+
				"of the schema: name its fields, or write toJSON(%[1]s) to tell the versions apart", field)
		}
	}
	return ""
}

// withoutDefaults returns a text of a value without the members that a version of its message may lack.
func withoutDefaults(v codecs.Value) string {
	if v.Kind != codecs.Object {
		return string(codecs.AppendJSON(nil, v))
	}
	var members []string
	for name, part := range v.Parts() {
		if text := withoutDefaults(part); !slices.Contains([]string{"", "null", "0", "false", `""`, "[]"}, text) {
			members = append(members, fmt.Sprintf("%q:{%s}", name, text))
		}
	}
	slices.Sort(members)
	return strings.Join(members, ",")
}

// namesIn returns the names of the members of an object, at any depth.
func namesIn(v codecs.Value) (names []string) {
	if v.Kind == codecs.Object {
		for name, part := range v.Parts() {
			names = append(append(names, name), namesIn(part)...)
		}
	}
	return names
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
