package aggregates

import (
	"leat/codecs"
	"leat/internal/headroom"
)

var stringAgg = Function{
	Name:   "string_agg",
	Second: &Second{Name: "separator", Meaning: "%s takes a constant string of at most 256 bytes", IsText: true},
	Doc:    "all strings in the order of `collect`, with the separator between them",
	Only:   codecs.String, Type: aScalar(codecs.String), bag: collect.bag, counted: collect.counted,
}

const maxSeparatorBytes = 256

// listed returns the result of a function that lists n values: an array, or a string if it has a separator.
func (a *accumulator) listed(n int, element func(i int) codecs.Value) codecs.Value {
	if a.Second == nil || !a.Second.IsText {
		return arrayValue(n, element)
	}
	if n == 0 {
		return codecs.NullValue()
	}
	size := 0
	for i := range n {
		size += len(a.separator) + len(element(i).Str)
	}
	text := headroom.Make[byte](size)
	for i := range n {
		text = append(append(text, a.separator...), element(i).Str...)
	}
	return codecs.StringValue(view(text[len(a.separator):]))
}
