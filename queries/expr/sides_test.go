package expr

import (
	"fmt"
	"strings"
	"testing"

	"leat/codecs"
)

// TestSides: the fields that begin with l are those of the left row, and those with r of the right one.
func TestSides(t *testing.T) {
	t.Parallel()
	timestamp := &codecs.Type{Kinds: codecs.Kinds(codecs.String), Logical: codecs.LogicalTimestamp}
	times := &codecs.Type{Kinds: codecs.Kinds(codecs.Object), Fields: []codecs.TypeField{
		{Name: "l", Type: timestamp}, {Name: "r", Type: timestamp},
	}}
	for _, tt := range []struct {
		text, want string
		names      Fields
	}{
		{text: "r < l", want: "true false false, filters false false, texts true"},
		{text: "l + 1 <= r * r2", want: "false true true, filters false false, texts true"},
		{text: "r2 == 1 and l != r and r3", want: "true false true, filters false true, texts true"},
		{text: "l > 1 and (r < 1 or r > 5)", want: "false false false, filters true true, texts false"},
		{"r > l", "false false true, filters false false, texts false", Fields{Envelope: &Changes{Direct: true}}},
		{"r > l", "false false true, filters false false, texts true",
			Fields{Envelope: &Changes{Direct: true, OfTables: true}, Row: times}},
		{text: "r == l"}, {text: "r - l > 0"}, {text: "r > l and r2 != l2"}, {text: "r > l or r == 1"}, {text: "r > other"},
	} {
		e, err := Parse(tt.text, &tt.names)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		if s := e.Sides(func(c int) int { return strings.IndexByte("lr", tt.names.Paths[c].String()[0]) }); s != nil {
			got = fmt.Sprintf("%v %v %v, filters %v %v, texts %v", s.Less, s.Equal, s.Greater, s.Filters[0] != nil,
				s.Filters[1] != nil, s.Texts)
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.text, got, tt.want)
		}
	}
}
