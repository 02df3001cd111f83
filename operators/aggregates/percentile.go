package aggregates

import (
	"fmt"
	"math"

	"leat/codecs"
)

// A percentile uses the nearest rank: it is the smallest value such that at least that percentage of all values are not
// above it, and the minimum for 0.

var percentile = Function{
	Name: "percentile", Second: &percent,
	Doc: "the smallest value that has at least p percent of all values at or below it; p is from 0 to 100, " +
		"with up to 3 decimals",
	Numbers: true, Intervals: true, InAnyOrder: true, Type: oneOfThem,
	Notice: func(x Argument, param int64) string { return noticeOfPercent("percentile", x, param) },
	bag: tallies{arranged: byRank, of: func(a *accumulator, r *reading) codecs.Value {
		if key := r.sorted().percentile(r.total, a.param); key != nil {
			return a.keyValue(key)
		}
		return codecs.NullValue()
	}},
}

var approxPercentile = Function{
	Name: "approx_percentile", Second: &percent, Doc: "a percentile that is off by at most 0.4 %, with little memory",
	Numbers: true, Intervals: true, InAnyOrder: true,
	Type: func(x Argument) *codecs.Type {
		if x.Type.Kinds.Has(codecs.Decimal) {
			return codecs.ScalarType(codecs.Kinds(codecs.Null, codecs.Int, codecs.Float))
		}
		return oneOfThem(x)
	},
	Notice: func(x Argument, param int64) string { return noticeOfPercent("approx_percentile", x, param) },
	bag: tallies{coarse: coarse, arranged: byRank, of: func(a *accumulator, r *reading) codecs.Value {
		v := codecs.NullValue()
		if key := r.sorted().percentile(r.total, a.param); key != nil {
			v, _, _ = codecs.DecodeKey(key) // a float, whatever the type of the values
		}
		return v
	}},
}

var percent = Second{
	Name: "p", Meaning: "%s takes a number from 0 to 100 with at most 3 decimals, as 99.9", Max: 100, Digits: 3,
}

// noticeOfPercent explains a percentage below 1, which is a fraction of 1 in other languages.
func noticeOfPercent(fn string, x Argument, thousandths int64) string {
	if thousandths <= 0 || thousandths >= 1000 {
		return ""
	}
	return fmt.Sprintf("%s(%s, %v) means %[3]v percent; for %v percent write %[1]s(%[2]s, %[4]v)", fn, x.Text,
		float64(thousandths)/1000, float64(thousandths)/10)
}

// approx_percentile is percentile of values that are rounded to 8 significant bits. So it is at most one part in 256
// off the exact result, whatever the order of the values, and has at most 128 values for each power of two.

const droppedBits = 52 - 7 // of the fraction of a float64

func coarse(x float64) float64 {
	const half, smallestNormal = 1 << (droppedBits - 1), 0x1p-1022
	if math.Abs(x) < smallestNormal { // the fraction has fewer significant bits
		fraction, exponent := math.Frexp(x)
		return math.Ldexp(math.Round(fraction*256), exponent-8)
	}
	word := math.Float64bits(x)
	if y := math.Float64frombits((word + half) &^ (1<<droppedBits - 1)); !math.IsInf(y, 0) {
		return y
	}
	return math.Float64frombits(word &^ (1<<droppedBits - 1))
}
