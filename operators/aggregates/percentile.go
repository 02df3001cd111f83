package aggregates

import (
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
	bag: tallies{arranged: byRank, ranking: ranking{nearestRank, firstOfRanks}},
}

var continuousPercentile = Function{
	Name: "percentile_cont", Second: &percent,
	Doc:     "a percentile as a float, interpolated between the two nearest values; with p = 50, the median",
	Numbers: true, InAnyOrder: true, Type: aFloat,
	bag: tallies{arranged: byRank, ranking: ranking{surroundingRanks, betweenRanks}},
}

var approxPercentile = Function{
	Name: "approx_percentile", Second: &percent, Doc: "a percentile that is off by at most 0.4 %, with little memory",
	Numbers: true, Intervals: true, InAnyOrder: true,
	Type: func(x Argument) *codecs.Type {
		if x.Type.Kinds.Has(codecs.Decimal) {
			return codecs.ScalarType(codecs.Kinds(codecs.Null, codecs.Int, codecs.Float))
		}
		return likeThem(x)
	},
	bag: tallies{coarse: coarse, arranged: byRank, ranking: ranking{nearestRank,
		func(_ *accumulator, key, _ []byte, _ float64) codecs.Value {
			v, _, _ := codecs.DecodeKey(key) // a float, whatever the type of the values
			return v
		}}},
}

// ranks are the positions, from 1 in ascending order, of the one or two neighbouring values on which a percentile
// depends. share says how far it is on the way from the first to the second.
type ranks struct {
	first, second uint64
	share         float64
}

// ranking defines a kind of percentile.
type ranking struct {
	ranks func(n uint64, param int64) ranks // among n > 0 values
	of    func(a *accumulator, first, second []byte, share float64) codecs.Value
}

// result returns the percentile of n values. at returns the key of the value with a rank.
func (k ranking) result(a *accumulator, n uint64, at func(rank uint64) []byte) codecs.Value {
	if n == 0 {
		return codecs.NullValue()
	}
	r := k.ranks(n, a.param)
	first := at(r.first)
	if r.second == r.first {
		return k.of(a, first, first, 0)
	}
	return k.of(a, first, at(r.second), r.share)
}

// allThousandths is 100 percent in thousandths of a percent. Its product with a number of records cannot overflow,
// because that is far below 2^47.
const allThousandths = 100_000

func nearestRank(n uint64, thousandths int64) ranks {
	rank := max(1, (n*uint64(thousandths)+allThousandths-1)/allThousandths)
	return ranks{first: rank, second: rank}
}

func surroundingRanks(n uint64, thousandths int64) ranks {
	position := (n - 1) * uint64(thousandths)
	return ranksAfter(position/allThousandths, float64(position%allThousandths)/allThousandths)
}

// ranksAfter returns the ranks for the position whole + share, where 0 is that of the smallest value.
func ranksAfter(whole uint64, share float64) ranks {
	return ranks{whole + 1, whole + 1 + uint64(math.Ceil(share)), share}
}

func firstOfRanks(a *accumulator, first, _ []byte, _ float64) codecs.Value { return a.keyValue(first) }

// betweenRanks rounds products before it adds them, so that no processor fuses the two.
func betweenRanks(a *accumulator, first, second []byte, share float64) codecs.Value {
	low, high := a.keyValue(first).AsFloat(), a.keyValue(second).AsFloat()
	if math.IsInf(low, 0) && low == high {
		return codecs.FloatValue(low)
	}
	if math.IsInf(high-low, 0) {
		return codecs.FloatValue(float64(low*(1-share)) + float64(high*share))
	}
	return codecs.FloatValue(low + float64(share*(high-low)))
}

var percent = Second{
	Name: "p", Meaning: "%s takes a number from 0 to 100 with at most 3 decimals, as 99.9", Max: 100, Digits: 3,
	IsPercent: true,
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
