package aggregates

import (
	"encoding/binary"
	"math"
	"math/big"
	"math/rand/v2"
	"testing"

	"leat/codecs"
	"leat/internal/testenv"
)

// anyNumber is a number of some magnitude: of money, of any exponent, or an integer.
func anyNumber(r *rand.Rand, spread int) codecs.Value {
	switch r.IntN(6) {
	case 0:
		return codecs.IntValue(int64(r.Uint64()) >> r.IntN(64))
	case 1:
		return codecs.UintValue(r.Uint64())
	case 2:
		return codecs.FloatValue(math.Copysign(0, -1))
	case 3:
		return codecs.FloatValue(math.Float64frombits(r.Uint64() & (1<<63 | 1<<52 - 1))) // below the normal ones
	case 4:
		return codecs.FloatValue(float64(r.IntN(1_000_000)) / 100)
	}
	return codecs.FloatValue(math.Ldexp(r.Float64()-0.5, r.IntN(2*spread)-spread))
}

// exactSum is the sum of numbers as a float64, rounded once.
func exactSum(values []codecs.Value) float64 {
	total, negative := new(big.Rat), true
	for _, v := range values {
		n := new(big.Rat)
		switch v.Kind {
		case codecs.Float:
			n.SetFloat64(v.Float())
		case codecs.Uint:
			n.SetInt(unsigned(v.Num))
		default:
			n.SetInt64(v.Int())
		}
		negative = negative && v == codecs.FloatValue(math.Copysign(0, -1))
		total.Add(total, n)
	}
	if negative {
		return math.Copysign(0, -1)
	}
	f, _ := total.Float64()
	return f
}

// TestSemantics07FloatSumsAreExact: whatever the magnitudes, the order of the values, how they
// are spread over partials and how often these are stored, the sum is the nearest float64.
func TestSemantics07FloatSumsAreExact(t *testing.T) {
	t.Parallel()
	seed := testenv.Seed(t)
	r := rand.New(rand.NewPCG(seed, seed))
	a := compileOne(t, "sum")
	list := listOf(a)
	for range 1000 {
		spread := []int{4, 60, 1020}[r.IntN(3)]
		values := []codecs.Value{codecs.FloatValue(math.Ldexp(r.Float64(), r.IntN(2*spread)-spread))}
		for range r.IntN(12) {
			values = append(values, anyNumber(r, spread))
		}
		want := exactSum(values)
		for range 3 {
			r.Shuffle(len(values), func(i, k int) { values[i], values[k] = values[k], values[i] })
			var parts []Partial
			for range 1 + r.IntN(3) {
				p := newGroups(layout{words: sumWords})
				parts = append(parts, Partial{p, p.Find(1, []byte("k")), 0})
			}
			for _, v := range values {
				at := &parts[r.IntN(len(parts))]
				a.add(at.Groups, at.Slot, &operand{v: v})
				if r.IntN(4) > 0 {
					continue
				}
				restored := newGroups(layout{words: sumWords})
				slot := restored.Find(1, []byte("k"))
				if err := list.Restore(list.Append(nil, at.Groups, at.Slot), restored, slot); err != nil {
					t.Fatalf("seed %d: %v: %v", seed, values, err)
				}
				*at = Partial{restored, slot, 0}
			}
			got, err := a.result(parts)
			if math.IsInf(want, 0) != (err != nil) || err == nil && got != codecs.FloatValue(want) {
				t.Fatalf("seed %d: the sum of %v is %v, %v, not %v", seed, values, got, err, want)
			}
		}
	}
}

// TestReadsSumsOfOlderState: sums of floats as release 0.1 wrote them go on.
func TestReadsSumsOfOlderState(t *testing.T) {
	t.Parallel()
	a := compileOne(t, "sum")
	word := func(f float64) []byte { return binary.LittleEndian.AppendUint64(nil, math.Float64bits(f)) }
	for _, c := range []struct {
		name   string
		stored []byte
		want   codecs.Value // with 0.25 more
	}{
		{"floats", append([]byte{3, 3}, word(1.5)...), codecs.FloatValue(1.75)},
		{"floats and integers", append(append([]byte{5, 2}, appendUint64s(nil, []uint64{math.MaxUint64, 1<<64 - 7})...), word(1.5)...), codecs.FloatValue(-5.25)},
		{"a decimal too", append(append([]byte{5, 6, 3, '1', '.', '5', 2}, appendUint64s(nil, []uint64{0, 7})...), word(1.5)...), codecs.FloatValue(10.25)},
		{"more than a float holds", append([]byte{3, 3}, word(math.Inf(1))...), codecs.Value{}},
	} {
		p := newGroups(layout{words: sumWords})
		slot := p.Find(1, []byte("k"))
		if err := listOf(a).Restore(c.stored, p, slot); err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		a.add(p, slot, &operand{v: codecs.FloatValue(0.25)})
		if got, err := a.result([]Partial{{p, slot, 0}}); got != c.want && (err == nil || c.want.Kind != codecs.Missing) {
			t.Errorf("%s: %v, %v, not %v", c.name, got, err, c.want)
		}
	}
}
