package view

import (
	"context"
	"slices"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/internal/fault"
	"leat/queries/catalogue"
	"leat/queries/plan"
	"leat/queries/plan/relation"
	"leat/queries/spec"
)

// maxAmbiguousKeys limits the parts of a key that can be read in two ways.
const maxAmbiguousKeys = 8

// groupKeys returns the canonical keys that the parts may stand for, in the order to look for
// them.
func groupKeys(texts []string) ([][]byte, error) {
	keys := [][]byte{nil}
	ambiguous := 0
	for _, text := range texts {
		values := keyValues(text)
		if len(values) > 1 {
			if ambiguous++; ambiguous > maxAmbiguousKeys {
				return nil, fault.New(fault.Invalid, "invalid_parameter",
					`more than %d keys can be a string or another value: write strings in quotes, as "5"`,
					maxAmbiguousKeys).With("parameter", "key")
			}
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
// itself. Everything else is text.
func keyValues(text string) []codecs.Value {
	written := codecs.StringValue(text)
	switch v, ok := spec.ReadValue(text); {
	case !ok:
		return []codecs.Value{written}
	case v.Kind == codecs.String:
		return []codecs.Value{v}
	default:
		return []codecs.Value{v, written}
	}
}

// withIntervalKeys returns the parts of a key as they are, and with the intervals in their other usual notations. So
// the group "P1D" is also found as "PT24H".
func (v *Views) withIntervalKeys(ctx context.Context, q *catalogue.Query, texts []string) ([][]string, error) {
	keys := [][]string{texts}
	for i, text := range texts {
		written := keyValues(text)[0]
		if q.Semantics().As04() || written.Kind != codecs.String {
			continue
		}
		notations := temporal.Notations(written)
		if notations == nil {
			continue
		}
		row, err := v.tableType(ctx, q)
		if err != nil {
			return nil, err
		}
		if timeType(row, memberOf(q.Parsed, q.Parsed.Identity()[i])) != codecs.LogicalInterval {
			continue
		}
		for _, key := range keys[:min(len(keys), 1<<maxAmbiguousKeys)] {
			for _, other := range notations {
				keys = append(keys, slices.Replace(slices.Clone(key), i, i+1, other))
			}
		}
	}
	return keys, nil
}

// memberOf returns the path of the output member that has a column of the identity, nil if there is none.
func memberOf(q *plan.Query, c relation.Column) []string {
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
