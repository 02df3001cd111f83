package view

import (
	"context"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/exact"
	"leat/codecs/temporal"
	"leat/internal/fault"
	"leat/queries/plan"
	"leat/queries/relation"
	"leat/queries/spec"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
	"leat/queries/stored/catalogue"
)

// maxAmbiguousKeys limits the parts of a key that can be read in two ways.
const maxAmbiguousKeys = 8

// maxNotations limits the keys that other notations of their parts add to a lookup.
const maxNotations = 1 << 10

// groupKeys returns the canonical keys that the parts may stand for, in the order to look for them. types has the type
// of each part. If it is nil, only the notations in the texts are considered.
func groupKeys(texts []string, types []*codecs.Type) ([][]byte, error) {
	keys := [][]byte{nil}
	ambiguous := 0
	for i, text := range texts {
		values := keyValues(text)
		if len(values) > 1 {
			if ambiguous++; ambiguous > maxAmbiguousKeys {
				return nil, fault.New(fault.Invalid, "invalid_parameter",
					`more than %d values of "key" could be either a string or another type: put strings in quotes, like "5"`,
					maxAmbiguousKeys).With("parameter", "key")
			}
		}
		if types != nil && len(keys) < maxNotations {
			values = append(values, otherNotations(values[0], types[i])...)
		}
		longer := make([][]byte, 0, len(keys)*len(values))
		for _, key := range keys {
			for _, v := range values {
				longer = append(longer, codecs.AppendKey(key[:len(key):len(key)], v))
			}
		}
		keys = longer
	}
	return keys, nil
}

// keyValues returns the values that a part of a key may stand for, the likeliest first. A string
// in quotes is that string. Other JSON is its value or, if there is no such group, the text
// itself. Everything else is text. A number with more digits than a float is a decimal before it is rounded.
func keyValues(text string) []codecs.Value {
	written := codecs.StringValue(text)
	if number, _ := codecs.ParseNumber(text); exact.Numbers(number) != number {
		return []codecs.Value{exact.Numbers(number), number.Plain(), written}
	}
	switch v, ok := spec.ReadValue(text); {
	case !ok:
		return []codecs.Value{written}
	case v.Kind == codecs.String:
		return []codecs.Value{v}
	case exact.Numbers(v) != v:
		return []codecs.Value{exact.Numbers(v), v, written}
	default:
		return []codecs.Value{v, written}
	}
}

// otherNotations returns the values that a key of a type may have in place of a written one. So "2026-03-05 09:30Z"
// finds the group "2026-03-05T09:30:00.000000Z", and "PT24H" finds the group "P1D".
func otherNotations(written codecs.Value, member *codecs.Type) (values []codecs.Value) {
	if sortedAs(member) == (sqltype.Type{}) {
		return nil
	}
	t := sqltype.Declared(member)
	if t.Base != sqltype.Char {
		t = t.Plain() // rounding would find the group of another value
	}
	v, err := scalar.DecodeCell(t, written)
	if err != nil || written.Kind == codecs.String && v.IsNumber() && v.IsFinite() { // "5" in quotes is not a number
		return nil
	}
	if codecs.Compare(v, written) != 0 {
		values = append(values, v)
	}
	if t.Is(sqltype.Interval) {
		for _, text := range temporal.Notations(v) {
			values = append(values, codecs.StringValue(text))
		}
	}
	return values
}

// keyTypes returns the types of the parts of a query's keys.
func (v *Views) keyTypes(ctx context.Context, q *catalogue.Query) (types []*codecs.Type, _ error) {
	row, err := v.rowType(ctx, q)
	for _, part := range q.Parsed.Identity() {
		t := memberType(row, memberOf(q.Parsed, part))
		if t.Anything() { // it may be a numeric, which SQL shows through an aggregate that keeps its scale
			t = sqltype.Of(sqltype.Numeric).Codec()
		}
		types = append(types, t)
	}
	return types, err
}

// groupsFor returns the canonical keys that a request may mean. types is as for groupKeys.
func groupsFor(q *plan.Query, texts []string, types []*codecs.Type, window bool) (groups [][]byte, _ error) {
	for _, whole := range withPresent(q.Identity(), texts) {
		if err := viewable(q, len(whole), window); err != nil {
			return nil, err
		}
		for _, spelling := range spellings(q.Identity(), whole) {
			more, err := groupKeys(spelling, types)
			if err != nil {
				return nil, err
			}
			groups = append(groups, more...)
		}
	}
	return groups, nil
}

// spellings returns a key as it is written, and then with its citext parts in lower case if that is another key.
func spellings(identity []relation.Column, texts []string) [][]string {
	lower := slices.Clone(texts)
	for i := range min(len(identity), len(texts)) {
		if identity[i].Caseless {
			lower[i] = strings.ToLower(texts[i])
		}
	}
	return slices.CompactFunc([][]string{texts, lower}, slices.Equal)
}

// memberOf returns the path of the output member that has a column of the identity, nil if there is none.
func memberOf(q *plan.Query, c relation.Column) []string {
	if relation.Has[relation.Extend](q.Rows) && !q.Rows.Selected().Reaches(c) { // "select" has replaced it
		return nil
	}
	if q.Outputs() == nil {
		return []string{c.Name}
	}
	for i, s := range q.Outputs() {
		if q.Selects(i, c) {
			return []string{s.Name}
		}
	}
	return nil
}

// withPresent returns the keys that a request may mean. It may leave out the parts that only tell apart the rows of a
// full join whose keys are null, see relation.Join.Present. Each of these is 1 or null.
func withPresent(identity []relation.Column, texts []string) [][]string {
	const mostOmitted = 3 // each one doubles the lookups
	var omitted []int
	for i := range identity {
		if identity[i].IsPresent() {
			omitted = append(omitted, i)
		}
	}
	keys := [][]string{texts}
	if len(texts) == 0 || len(texts)+len(omitted) != len(identity) || len(omitted) > mostOmitted {
		return keys
	}
	for _, at := range omitted {
		var longer [][]string
		for _, key := range keys {
			longer = append(longer, slices.Insert(slices.Clone(key), at, "1"), slices.Insert(slices.Clone(key), at, "null"))
		}
		keys = longer
	}
	return keys
}
