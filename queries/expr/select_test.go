package expr

import (
	"math"
	"slices"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/testenv"
)

// TestSelect: Select keeps the rows for which Eval is true.
func TestSelect(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	numbers := []codecs.Value{codecs.IntValue(10), codecs.IntValue(-3), codecs.FloatValue(10), codecs.FloatValue(10.5),
		codecs.FloatValue(math.NaN()), codecs.IntValue(1<<53 + 1), codecs.NullValue(), {}}
	texts := []codecs.Value{codecs.StringValue("ok"), codecs.StringValue("fail"), codecs.StringValue(""), codecs.NullValue(), {}}
	odd := []codecs.Value{codecs.BoolValue(true), codecs.UintValue(math.MaxUint64), codecs.StringValue("10"), codecs.IntValue(1),
		codecs.ObjectValue("{}"), {Kind: codecs.Decimal, Str: "10.0"}}
	decided := 0
	for _, text := range []string{
		`status == "ok"`, `status != "ok"`, `"ok" == status`, `amount > 10`, `amount >= 10`, `amount < 10`, `amount <= 10`,
		`amount == 10`, `amount != 10`, `status == "ok" and amount > 10`, `amount > 10 and status != "ok" and amount < 11`,
		`amount >= 10.5`, `amount == 10.0`, `9.5 < amount`,
	} {
		names := &Fields{}
		e, failure := Parse(text, names)
		if failure != nil {
			t.Fatal(failure)
		}
		filter := e.Filter()
		if _, ok := filter.(dataflow.Selector); !ok {
			t.Errorf("%s is decided row by row", text)
			continue
		}
		for range 200 {
			rows := make([]row, 12)
			for i := range rows {
				rows[i] = row{"amount": numbers[r.IntN(len(numbers))], "status": texts[r.IntN(len(texts))]}
				if r.IntN(50) == 0 {
					rows[i][[]string{"amount", "status"}[r.IntN(2)]] = odd[r.IntN(len(odd))]
				}
			}
			if checkSelect(t, text, filter, names, rows) {
				decided++
			}
		}
	}
	if decided < 1000 {
		t.Errorf("only %d batches were decided at once", decided)
	}
}

// checkSelect compares Select with Eval, and reports whether Select has decided the rows.
func checkSelect(t *testing.T, text string, filter dataflow.Expr, names *Fields, rows []row) (decided bool) {
	t.Helper()
	b := batchOf(names.Paths, rows...)
	all, kept := make([]int32, len(rows)), make([]int32, len(rows))
	for i := range all {
		all[i] = int32(i)
	}
	n, ok := filter.(dataflow.Selector).Select(b, all, kept)
	if !ok {
		return false
	}
	var want []int32
	for _, i := range all {
		v, err := filter.Eval(b, int(i))
		if err != nil {
			t.Fatalf("%s of %v: %v", text, rows[i], err)
		}
		if v.Bool() {
			want = append(want, i)
		}
	}
	if !slices.Equal(kept[:n], want) {
		t.Fatalf("%s of %v: %v, want %v", text, rows, kept[:n], want)
	}
	return true
}
