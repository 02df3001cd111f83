package aggregates

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/internal/testenv"
)

// acceptedValues returns values of all the kinds that a function takes.
func acceptedValues(fn *Function) []codecs.Value {
	i, f, d := codecs.IntValue, codecs.FloatValue, decimalOf
	negative := f(math.Copysign(0, -1))
	texts := []codecs.Value{codecs.StringValue("b"), codecs.StringValue("a"), codecs.BoolValue(true), codecs.ArrayValue("[1,2]"),
		codecs.StringValue("")}
	pool := []codecs.Value{
		i(0), i(5), i(-7), i(math.MaxInt64), i(math.MinInt64), codecs.UintValue(math.MaxUint64), f(0), negative, f(0.1), f(2.5),
		f(1e300), f(-1e300), f(5e-324), d("0.10"), d("2"), d("-1.125"), d("99999999999999999999"), codecs.NullValue(),
	}
	if !fn.Numbers {
		pool = append(pool, texts...)
	}
	pool = append(pool, f(math.NaN()), f(math.Inf(1)), f(math.Inf(-1)))
	for k, v := range pool {
		pool[k] = codecstest.AsKind(v, fn.Only)
	}
	return pool
}

// TestRetract adds values of a table and retracts some: the results are those of a group that only ever had the rest.
func TestRetract(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := testenv.Rand(t)
	for _, fn := range allFunctions {
		if !fn.FollowsTables() {
			continue
		}
		pool := acceptedValues(fn)
		list, err := CompileTable([]Spec{callOf(fn.Name, 2)})
		if err != nil {
			t.Fatal(err)
		}
		result := func(p *Groups) string {
			v, err := list.Result(0, []Partial{p.Partial(0, 0)})
			if err != nil {
				return err.Error()
			}
			if !v.IsFinite() {
				return fmt.Sprint(v.Float())
			}
			return string(codecs.AppendJSON(nil, v))
		}
		operandsOf := func(row [2]codecs.Value) Operands { return Operands{{v: row[0], by: row[1]}, {}} }
		rounds := 300
		if fn.ForSQL || fn.Only != codecs.Missing { // they share most of their code with others
			rounds = 30
		}
		for range rounds {
			r.Shuffle(len(pool), func(i, j int) { pool[i], pool[j] = pool[j], pool[i] })
			few := pool[:1+r.IntN(4)]
			p, left := list.NewGroups(), [][2]codecs.Value(nil)
			slot := p.Find(1, []byte("k"))
			for range 30 {
				if at := len(left); at > 0 && r.IntN(2) == 0 {
					at = r.IntN(at)
					list.Retract(p, slot, operandsOf(left[at]))
					left = slices.Delete(left, at, at+1)
				} else {
					v := [2]codecs.Value{few[r.IntN(len(few))], few[r.IntN(len(few))]}
					list.Add(p, slot, operandsOf(v))
					left = append(left, v)
				}
				fresh := list.NewGroups()
				fresh.Find(1, []byte("k"))
				for _, v := range left {
					list.Add(fresh, 0, operandsOf(v))
				}
				if got, want := result(p), result(fresh); got != want {
					t.Fatalf("%s of %v is %s, want %s", fn.Name, left, got, want)
				}
				if empty := list.IsEmpty(p.Partial(slot, 0)); empty != (len(left) == 0) {
					t.Fatalf("%s: empty is %v with %d rows", fn.Name, empty, len(left))
				}
				restored := list.NewGroups()
				if err := list.Restore(list.Append(nil, p, slot), restored, restored.Find(1, []byte("k"))); err != nil {
					t.Fatal(err)
				}
				p = restored
			}
		}
	}
}

// TestInstead: each function follows tables, or says what does.
func TestInstead(t *testing.T) {
	t.Parallel()
	for _, fn := range allFunctions {
		if fn.FollowsTables() == (fn.Instead != "") {
			t.Errorf("%s: %q", fn.Name, fn.Instead)
		}
	}
}
