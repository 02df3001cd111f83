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
		labels := []JSONLabel{NewJSONLabel(name, true), NewJSONLabel(name+`"`, false), NewJSONLabel("beyond", false)}
		for capacity := range 3 * labelBytes {
			for text, v := range values {
				first := `{"` + name + `":` + text
				got := AppendJSONMembers(make([]byte, 0, capacity), labels, []Value{v, v, v}, len(first))
				if want := first + `,"` + name + `\"":` + text; string(got) != want {
					t.Fatalf("%s, want %s", got, want)
				}
			}
		}
	}
}
