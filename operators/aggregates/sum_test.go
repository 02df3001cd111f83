package aggregates

import (
	"encoding/hex"
	"fmt"
	"math"
	"strings"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

func decimalOf(digits string) codecs.Value { return codecs.Value{Kind: codecs.Decimal, Str: digits} }

// TestDecimalsStayExact folds values in two partitions and through the stored form.
func TestDecimalsStayExact(t *testing.T) {
	t.Parallel()
	d, i, f := decimalOf, codecs.IntValue, codecs.FloatValue
	uint := codecs.UintValue
	for _, c := range []struct {
		fn     string
		values []codecs.Value
		want   string
	}{
		{"sum", []codecs.Value{d("0.10"), d("0.10"), d("0.10")}, "0.30"},
		{"sum", []codecs.Value{d("1.5"), d("0.125"), i(2), d("-1.625")}, "2.000"},
		{"sum", []codecs.Value{d("99999999999999999999.99"), d("0.01")}, "100000000000000000000.00"},
		{"sum", []codecs.Value{d("0.1"), f(0.5)}, "0.6"},
		{"sum", []codecs.Value{uint(1<<64 - 2), i(1)}, "18446744073709551615"},
		{"sum", []codecs.Value{uint(1<<64 - 2), i(1), i(-3)}, "18446744073709551612"},
		{"sum", []codecs.Value{i(math.MinInt64), i(-1)}, "-9223372036854775809"},
		{"sum", []codecs.Value{uint(1<<64 - 1), i(1)}, "18446744073709551616"},
		{"avg", []codecs.Value{d("0.10"), d("0.20"), d("0.30")}, "0.20"},
		{"avg", []codecs.Value{d("1.00"), d("0.00"), d("1.00")}, "0.66666667"},
		{"avg", []codecs.Value{d("-1.00"), d("0.00"), d("-1.00")}, "-0.66666667"},
		{"min", []codecs.Value{d("0.30"), f(0.3), d("0.2999999999999999999999")}, "0.2999999999999999999999"},
		{"max", []codecs.Value{uint(1<<64 - 2), f(1), uint(1<<64 - 1), i(5)}, "18446744073709551615"},
		{"max", []codecs.Value{d("0.30"), f(0.3)}, "0.30"},
		{"last", []codecs.Value{i(1), {Kind: codecs.Float, Num: math.Float64bits(1.5), Str: "1.50"}}, "1.50"},
		{"stddev", []codecs.Value{d("1"), d("3"), d("2")}, "1"},
		{"stddev", []codecs.Value{uint(1<<64 - 3), uint(1<<64 - 2), uint(1<<64 - 1)}, "1"},
		{"count_distinct", []codecs.Value{uint(1<<64 - 2), uint(1<<64 - 1), d("1.0"), i(1), d("0.10"), f(0.1)}, "4"},
		{"collect", []codecs.Value{uint(1<<64 - 2), d("1.10"), i(1)}, "[18446744073709551614,1.10,1]"},
	} {
		a := compileOne(t, c.fn)
		list := listOf(a)
		parts := []Partial{}
		for from := 0; from < len(c.values); from += 2 {
			p := list.NewGroups()
			for _, v := range c.values[from:min(from+2, len(c.values))] {
				a.add(p, p.Find(1, []byte("k")), &operand{v: v})
			}
			stored := list.Append(nil, p, 0)
			restored := list.NewGroups()
			if err := list.Restore(stored, restored, restored.Find(1, []byte("k"))); err != nil {
				t.Fatalf("%s of %v: %v", c.fn, c.values, err)
			}
			parts = append(parts, Partial{restored, 0, int32(from)})
		}
		v, err := a.result(parts)
		got := string(codecs.AppendJSON(nil, v))
		if err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%s of %v is %s, want %s", c.fn, c.values, got, c.want)
		}
	}
}

// TestNotFiniteAsInSQL folds each value in its own partition and through the stored form, over streams and tables.
func TestNotFiniteAsInSQL(t *testing.T) {
	t.Parallel()
	nan, inf := math.NaN(), math.Inf(1)
	inputs := [][]float64{{2, nan, 4}, {2, inf, 4}, {-inf, 2, inf}}
	for fn, want := range map[string]string{
		"sum": "NaN +Inf NaN", "avg": "NaN +Inf NaN", "min": "2 2 -Inf", "max": "NaN +Inf +Inf", "count": "3 3 3",
		"stddev": "NaN NaN NaN", "corr": "NaN NaN NaN", "count_distinct": "3 3 3", "approx_count_distinct": "3 3 3",
		"percentile": "NaN +Inf +Inf", "percentile_cont": "NaN +Inf +Inf", "approx_percentile": "NaN +Inf +Inf",
		"min_by": "2 2 -Inf", "max_by": "NaN +Inf +Inf",
	} {
		for _, table := range []bool{false, true} {
			var got []string
			for _, values := range inputs {
				got = append(got, fmt.Sprint(foldFloats(t, fn, table, values)))
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s (of a table: %t) gives %s, want %s", fn, table, got, want)
			}
		}
	}
}

func foldFloats(t *testing.T, fn string, table bool, values []float64) float64 {
	var v codecs.Value
	spec := Spec{Fn: fn, Arg: oneRow{&v}, Text: fn, Param: 100_000}
	if second := Named(fn).Second; second != nil && second.IsExpr() {
		spec.By = oneRow{&v}
	}
	list, err := compile([]Spec{spec}, table)
	if err != nil {
		t.Fatal(err)
	}
	total, in := list.NewGroups(), list.NewOperands()
	slot := total.Find(1, []byte("k"))
	for _, x := range values {
		v = codecs.FloatValue(x)
		if reason := list.Evaluate(in, &dataflow.Batch{Times: []dataflow.Time{0}}, 0); reason != "" {
			t.Fatal(reason)
		}
		p, restored := list.NewGroups(), list.NewGroups()
		list.Add(p, p.Find(1, []byte("k")), in)
		if err := list.Restore(list.Append(nil, p, 0), restored, restored.Find(1, []byte("k"))); err != nil {
			t.Fatalf("%s of %v: %v", fn, x, err)
		}
		list.all[0].join(total, slot, Partial{restored, 0, 0})
	}
	result, err := list.all[0].result([]Partial{{total, slot, 0}})
	if err != nil {
		t.Fatalf("%s of %v: %v", fn, values, err)
	}
	return result.AsFloat()
}

// The bytes are stored: those of the first kinds by release 0.1, and all by release 0.2.
func TestStoredValuesGolden(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		v    codecs.Value
		want string
	}{
		{codecs.Value{}, "00"},
		{codecs.BoolValue(true), "020100000000000000"},
		{codecs.IntValue(-1), "03ffffffffffffffff"},
		{codecs.FloatValue(1.5), "04000000000000f83f"},
		{codecs.StringValue("ab"), "05026162"},
		{codecs.ArrayValue("[1]"), "08035b315d"},
		{codecs.UintValue(1<<64 - 2), "09feffffffffffffff"},
		{decimalOf("0.10"), "0a04302e3130"},
		{codecs.Value{Kind: codecs.Float, Num: math.Float64bits(1.5), Str: "1.50"}, "0b04000000000000f83f04312e3530"},
	} {
		got := entry.AppendValue(nil, c.v)
		if hex.EncodeToString(got) != c.want {
			t.Errorf("%v is stored as %x, want %s", c.v, got, c.want)
		}
		if r := readerOf(got); r.Value() != c.v || r.Bad || len(r.Src) > 0 {
			t.Errorf("%x is not read as %v", got, c.v)
		}
	}
}
