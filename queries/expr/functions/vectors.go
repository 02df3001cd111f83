package functions

import (
	"math"

	"leat/codecs"
)

// ApplyToInts is Apply for the pairs of two lists of integers, each as in codecs.Value.Num. The results replace x. It
// returns false if it cannot compute all of them as integers; x is then undefined.
func (op Operator) ApplyToInts(x, y []uint64) bool {
	for i := range x {
		if op == Mod && y[i] != 0 {
			x[i] = uint64(remainder(int64(x[i]), int64(y[i])))
			continue
		}
		v, err := integers(op, int64(x[i]), int64(y[i]))
		if err != nil || v.Kind != codecs.Int {
			return false
		}
		x[i] = v.Num
	}
	return true
}

// ApplyToFloats is like ApplyToInts for floats. Where Apply would fail, the result is NaN or infinite. It returns
// false for operators other than the four basic ones.
func (op Operator) ApplyToFloats(x, y []uint64) bool {
	for i := range x {
		a, b := math.Float64frombits(x[i]), math.Float64frombits(y[i])
		switch op {
		case Add:
			a += b
		case Sub:
			a -= b
		case Mul:
			a *= b
		case Div:
			a /= b
		default:
			return false
		}
		x[i] = math.Float64bits(a)
	}
	return true
}
