package expr

import (
	"fmt"
	"testing"

	"leat/codecs"
	"leat/dataflow"
)

// TestLoweredComparison: the result and the error are those of the general comparison, also if the row runs out of
// steps at any point.
func TestLoweredComparison(t *testing.T) {
	t.Parallel()
	values := []codecs.Value{{}, codecs.NullValue(), codecs.IntValue(1), codecs.BytesValue("kaz")}
	for _, s := range []string{"", "kaz", "KAZ", "kaZz", "Ka", "k@z", "k[z", "k`z", "k{z", "\u212Aaz", "KÄZ", "k\xFFz"} {
		values = append(values, codecs.StringValue(s))
	}
	for _, text := range []string{
		`lower(s) == "kaz"`, `lower(s) != "kaz"`, `lower(s) == "KAZ"`, `lower(s) == ""`, `lower(s) == "käz"`,
		"lower(s) == 'k`z'", `lower(s) == "k{z"`, `lower(s) < "kaz"`, `upper(s) == "KAZ"`, `lower(s[1:]) == "az"`,
	} {
		names := &Fields{}
		e, failure := Parse(text, names)
		if failure != nil {
			t.Fatal(failure)
		}
		general, compiled := compareResult(e, compileValue(e.args[0]), e.args[1].value), compileTest(e)
		for _, v := range values {
			for steps := range int64(3*callWork + 100) {
				outcome := func(test testFunc) string {
					b := dataflow.Foldable(steps)
					b.Columns = batchOf(names.Paths, row{"s": v}).Columns
					return fmt.Sprint(test(b, 0))
				}
				if got, want := outcome(compiled), outcome(general); got != want {
					t.Fatalf("%s for %v with %d steps: %s, want %s", text, v, steps, got, want)
				}
			}
		}
	}
}
