package datum

import (
	"math"

	"leat/codecs"
	"leat/codecs/decimal"
)

// Float returns v for a float or a double. It is a number, or a result of codecs.FloatName.
func (v Datum) Float() (f float64, ok bool) {
	if v.Literal == "-0" { // an Int, which has no sign
		return math.Copysign(0, -1), true
	}
	if v.Value.Kind == codecs.String {
		for _, f := range [...]float64{math.NaN(), math.Inf(1), math.Inf(-1)} {
			if v.Value.Str == codecs.FloatName(f) {
				return f, true
			}
		}
	}
	return v.Value.AsFloat(), v.Value.IsNumber()
}

// RestoreFloat returns the float in the detail of v, for which JSON has null, a name or 0. Without one, it returns v.
// Encoders call it only where the schema has a place for a float.
func (v Datum) RestoreFloat() Datum {
	if f, ok := v.Detail.Float(); ok {
		return Datum{Value: codecs.FloatValue(f), Detail: v.Detail, Node: v.Node}
	}
	return v
}

// Equals reports whether f has the value of v, for which Float is ok: exactly, or in its shortest digits.
func (v Datum) Equals(f float64) bool {
	if !v.Value.IsNumber() || !v.Value.IsFinite() {
		return true
	}
	if whole := Whole(v.Value); whole.Kind == codecs.Int && f < 1<<63 && float64(int64(f)) == f &&
		int64(f) == whole.Int() {
		return true
	}
	digits, ok := v.Value.Digits()
	return ok && digits.Cmp(decimal.FromFloat(f)) == 0
}
