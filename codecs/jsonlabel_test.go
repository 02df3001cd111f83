package codecs

import (
	"strings"
	"testing"
)

func TestJSONLabel(t *testing.T) {
	t.Parallel()
	values := map[string]Value{
		"-12": IntValue(-12), "-0": {Kind: Int, Str: "-0"}, `"a\n"`: StringValue("a\n"), "null": {}, "[1]": ArrayValue("[ 1]"),
	}
	for length := range 2 * labelBytes {
		name := strings.Repeat("n", length)
		first, second := NewJSONLabel(name, true), NewJSONLabel(name+`"`, false)
		for capacity := range 3 * labelBytes {
			for text, v := range values {
				var c Columns
				c.Reset(2, 1)
				c.Cols[0].Set(1, v)
				got := [][]byte{AppendJSON(first.Append(make([]byte, 0, capacity)), v)}
				nested, ok := second.AppendColumn(got, &c.Cols[0], []int32{1}, 100)
				want := `{"` + name + `":` + text + `,"` + name + `\"":` + text
				if string(got[0]) != want || !ok || nested != (v.Kind == Array) {
					t.Fatalf("%s (nested: %t, ok: %t), want %s", got[0], nested, ok, want)
				}
			}
		}
	}
}
