package expr

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
)

// TestFieldsWithLiterals: the value and the error are those for an operand that is no plain field, also if the row runs
// out of steps at any point.
func TestFieldsWithLiterals(t *testing.T) {
	t.Parallel()
	values := []codecs.Value{
		{}, codecs.NullValue(), codecs.IntValue(0), codecs.IntValue(-7), codecs.IntValue(math.MaxInt64),
		codecs.FloatValue(2.5), {Kind: codecs.Decimal, Str: "1.25"}, codecs.BytesValue("kaz"),
	}
	for _, s := range []string{"", "a/b/c", "KaZ", "\u212Aaz", "Ä", "ÄBCDE", "ABCDÄ", "k@z", strings.Repeat("K", 65)} {
		values = append(values, codecs.StringValue(s))
	}
	for _, text := range []string{
		"s + 1", "10 - s", "s - 10", "s % 3", "6 / s", "0.5 * s", `split(s, "/")[1]`, `replace(s, "a", "xyz")`,
		"lower(s) in ['kaz', 'k`z', 'ä', 'äbcde', 'abcdä', '', nil]",
	} {
		names := &Fields{}
		e, failure := Parse(text, names)
		if failure != nil {
			t.Fatal(failure)
		}
		compiled := compileValue(e)
		hideFields(e)
		general := compileValue(e)
		for _, v := range values {
			for steps := range int64(2*callWork + 200) {
				outcome := func(value valueFunc) string {
					b := dataflow.Foldable(steps)
					b.Columns = batchOf(names.Paths, row{"s": v}).Columns
					return fmt.Sprint(value(b, 0))
				}
				if got, want := outcome(compiled), outcome(general); got != want {
					t.Fatalf("%s for %v with %d steps: %s, want %s", text, v, steps, got, want)
				}
			}
		}
	}
}

// hideFields replaces each field x with x ?? x.
func hideFields(e *Expr) {
	for _, arg := range e.args {
		hideFields(arg)
	}
	if e.op == opField {
		field := *e
		e.op, e.args = opCoalesce, []*Expr{&field, &field}
	}
}
