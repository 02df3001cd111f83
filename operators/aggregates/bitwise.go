package aggregates

import (
	"encoding/binary"
	"math"
	"math/bits"

	"leat/codecs"
)

var (
	boolAnd = logical("bool_and", "whether all values are true", inAll)
	boolOr  = logical("bool_or", "whether at least one value is true", inAny)
	bitAnd  = bitwise("bit_and", "the bits that are set in all integers", inAll)
	bitOr   = bitwise("bit_or", "the bits that are set in at least one integer", inAny)
	bitXor  = bitwise("bit_xor", "the bits that are set in an odd number of integers", inOdd)
)

func inAll(set, values uint64) bool { return set == values }
func inAny(set, _ uint64) bool      { return set > 0 }
func inOdd(set, _ uint64) bool      { return set%2 == 1 }

func logical(name, doc string, isSet func(set, values uint64) bool) Function {
	state := bitCounts{codecs.Bool, 1, isSet}
	return Function{Name: name, Doc: doc, Only: codecs.Bool, InAnyOrder: true, Type: aScalar(codecs.Bool),
		words: state, ofTables: state}
}

func bitwise(name, doc string, isSet func(set, values uint64) bool) Function {
	state := bitCounts{codecs.Int, 64, isSet}
	return Function{Name: name, Doc: doc, Numbers: true, Only: codecs.Int, InAnyOrder: true, Type: aScalar(codecs.Int),
		words: state, ofTables: state}
}

// bitCounts has a word with the number of values, and then for each bit the number of values in which it is set.
type bitCounts struct {
	kind  codecs.Kind // of the values and the result
	width int         // number of bits
	isSet func(set, values uint64) bool
}

func (c bitCounts) layout() (n int, places []int) { return 1 + c.width, nil }

func (bitCounts) add(_ *Groups, w []uint64, in *operand) { countBits(w, in.v, 1) }

func (bitCounts) retract(_ *Groups, w []uint64, in *operand) { countBits(w, in.v, math.MaxUint64) } // -1

func countBits(w []uint64, v codecs.Value, n uint64) {
	w[0] += n
	for rest := asInteger(v).Num; rest != 0; rest &= rest - 1 {
		w[1+bits.TrailingZeros64(rest)] += n
	}
}

// asInteger returns a number that equals an Int, such as the float 2.0, as that Int.
func asInteger(v codecs.Value) codecs.Value {
	if v.Kind == codecs.Float || v.Kind == codecs.Decimal {
		v, _, _ = codecs.DecodeKey(codecs.AppendKey(nil, v)) // the key is valid
	}
	return v
}

func (bitCounts) join(_ *Groups, w []uint64, _ *Groups, other []uint64) { addCounters(w, other) }

func addCounters(w, other []uint64) {
	for i, n := range other {
		w[i] += n
	}
}

func (c bitCounts) result(a *accumulator, parts []Partial) (codecs.Value, error) {
	var total [1 + 64]uint64
	for _, part := range parts {
		addCounters(total[:], part.words(a))
	}
	if total[0] == 0 {
		return codecs.NullValue(), nil
	}
	v := codecs.Value{Kind: c.kind}
	for bit := range c.width {
		if c.isSet(total[1+bit], total[0]) {
			v.Num |= 1 << bit
		}
	}
	return v, nil
}

func (bitCounts) append(dst []byte, _ *Groups, w []uint64) []byte { return appendCounters(dst, w) }

func (bitCounts) restore(r *reader, _ *Groups, w []uint64) { r.counters(w) }

// appendCounters stores the number of counters without the zeros at the end, and these counters.
func appendCounters(dst []byte, w []uint64) []byte {
	for len(w) > 0 && w[len(w)-1] == 0 {
		w = w[:len(w)-1]
	}
	dst = binary.AppendUvarint(dst, uint64(len(w)))
	for _, n := range w {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func (r *reader) counters(w []uint64) {
	clear(w)
	n := r.Uvarint()
	if n > uint64(len(w)) {
		r.Bad = true
		return
	}
	for i := range n {
		w[i] = r.Uvarint()
	}
}
