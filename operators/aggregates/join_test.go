package aggregates

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/dataflow"
	"leat/internal/testenv"
)

// TestJoinIsMerge: two partials that were joined give what they give side by side.
func TestJoinIsMerge(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(t, 200) {
		r := rand.New(rand.NewPCG(seed, 79))
		for _, f := range allFunctions {
			fn := f.Name
			value := func() codecs.Value { return codecstest.RandomValue(r) }
			if f.Numbers {
				value = func() codecs.Value {
					// The moments of integers and of floats are merged in another order.
					if fn == "stddev" && seed%2 == 0 || fn != "stddev" && r.IntN(2) == 0 {
						return codecs.IntValue(r.Int64())
					}
					return codecs.FloatValue(r.NormFloat64())
				}
			}
			list, err := Compile([]Spec{callOf(fn, 50)})
			if err != nil {
				t.Fatal(err)
			}
			p, apart := list.NewGroups(), list.NewGroups()
			for slot := range uint32(2) {
				p.AddSlot(1)
				apart.AddSlot(1)
				for range r.IntN(6) {
					v := codecstest.AsKind(value(), f.Only)
					in := &operand{v: v, by: v, t: dataflow.Time(100*slot) + dataflow.Time(r.IntN(50))}
					list.all[0].add(p, slot, in)
					list.all[0].add(apart, slot, in)
				}
			}
			list.all[0].join(p, 0, Partial{Groups: p, Slot: 1})
			got, gotErr := list.all[0].result([]Partial{{p, 0, 0}})
			want, wantErr := list.all[0].result([]Partial{{apart, 0, 0}, {apart, 1, 1}})
			if got != want || fmt.Sprint(gotErr) != fmt.Sprint(wantErr) {
				t.Fatalf("seed %d: %s joined is %v, %v, side by side %v, %v", seed, fn, got, gotErr, want, wantErr)
			}
			list.Reset(p, 0)
			list.Reset(p, 1)
			if p.bagBytes != 0 || p.unused != p.text.len() {
				t.Fatalf("seed %d: %s leaves %d bytes in bags and %d of %d texts", seed, fn, p.bagBytes, p.text.len()-p.unused, p.text.len())
			}
		}
	}
}
