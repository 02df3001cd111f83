package expr

import (
	"strings"
	"testing"

	"leat/codecs"
)

// describe writes a type with the types of its members and elements.
func describe(t *codecs.Type) string {
	text := t.Kinds.Values().String()
	if t.Anything() {
		text = "any"
	}
	if t.Items != nil {
		text += "[" + describe(t.Items) + "]"
	}
	var members []string
	for _, f := range t.Fields {
		members = append(members, f.Name+": "+describe(f.Type))
	}
	if members != nil {
		text += "{" + strings.Join(members, ", ") + "}"
	}
	return text
}

// TestTypes: the type of a result is known where that of its parts is.
func TestTypes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"{a: 1, b: string(x), (x): 2}":                  "object",
		"{a: 1, b: {c: lower(x)}}":                      "object{a: int, b: object{c: string}}",
		"[1, len(x)]":                                   "array[int]",
		"merge({a: 1, b: 2}, {b: 'x', c: 1.5})":         "object{a: int, b: string, c: float}",
		"[{a: 1}, {a: 1.5, b: true}]":                   "array[object{a: int or float, b: bool}]",
		"words(x) ?? []":                                "array[string]",
		"concat(x, 'a')":                                "string",
		"sum(words(x), len(#))":                         "int",
		"abs(int(x))":                                   "int",
		"(decimal(x) ?? 0) * 2":                         "int or decimal",
		"reduce(words(x), #acc + len(#), 0)":            "int",
		"reduce(words(x), {n: #acc.n + 0.5}, {n: 0})":   "object{n: int or float}",
		"reduce(words(x), [#acc], 0)":                   "any",
		"get({a: 1, b: 'x'}, 'b')":                      "string",
		"values(fromPairs(map(words(x), [#, len(#)])))": "array[int]",
		"[x]":                                  "array[any]",
		"filter(split(x, ','), # != '')":       "array[string]",
		"sort(concat(words(x), split(x, '')))": "array[string]",
		"map(words(x), {n: len(#)})":           "array[object{n: int}]",
		"try(int(x), 0)":                       "int",
		"min(x, y)":                            "int, float or decimal",
		"min(lower(x), 'a')":                   "string",
	} {
		e, err := Parse(text, &Fields{})
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if got := describe(e.Type()); got != want {
			t.Errorf("%s is %s, want %s", text, got, want)
		}
	}
}

// TestDeepExpressions: the work for an expression grows with its parts, and does not double with each level.
func TestDeepExpressions(t *testing.T) {
	t.Parallel()
	for _, around := range [][2]string{
		{"sort(", ")"}, {"map([", "], # + 1)"}, {"sum([1, ", "], # * 2)"}, {"any(x, ", ")"}, {"filter(x, ", ") == x"},
		{"(", " in [y])"}, {"reduce([1], #acc + ", ", 0.5)"}, {"map(", ", {a: #, b: #})"},
	} {
		const levels = 25
		text := strings.Repeat(around[0], levels) + "x" + strings.Repeat(around[1], levels)
		e, err := Parse(text, &Fields{})
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		e.Type()
		e.Value()
	}
	const reason = "the expression has more than 500 parts"
	text := strings.Repeat("nullif(", 25) + "x" + strings.Repeat(", 1)", 25)
	if _, err := Parse(text, &Fields{}); err == nil || !strings.HasPrefix(err.Error(), reason) {
		t.Errorf("%s: %v, want %s", text, err, reason)
	}
}
