package aggregates

import (
	"iter"
	"math"

	"leat/codecs"
)

// sqlFunctions are those from which, besides Functions, the aggregates of SQL are composed. Specs cannot name them.
var sqlFunctions = []*Function{
	forSQL("count_all", count),
	forSQL("count_distinct_all", countDistinct),
	forSQL("min_all", least),
	forSQL("max_all", greatest),
	forSQL("any_value", Function{Type: oneOfThem, words: first.words, counted: least.counted}),
	forSQL("numeric_sum", typedSum(codecs.Decimal)),
	forSQL("float_sum", typedSum(codecs.Float)),
	forSQL("comoment", comoment),
	forSQL("notated_mode", Function{
		Second: &chosenBy, notated: true, InAnyOrder: true, Type: oneOfThem, bag: mode.bag,
	}),
	forSQL("at_fraction", Function{
		Second: &fractionBits, InAnyOrder: true, Sorts: true, Type: oneOfThem,
		bag: tallies{arranged: byRank, ranking: ranking{discreteFraction, firstOfRanks}},
	}),
	forSQL("around_fraction", Function{
		Second: &fractionBits, InAnyOrder: true, Type: aScalar(codecs.Bytes),
		bag: tallies{arranged: byRank, ranking: ranking{continuousFraction, bothOfRanks}},
	}),
}

func forSQL(name string, f Function) *Function {
	f.Name, f.ForSQL = name, true
	return &f
}

// fractionBits is a parameter with the bits of a float from 0 to 1. With the sign bit, it counts from the greatest
// value down.
var fractionBits = Second{Name: "fraction", Min: math.MinInt64, Max: math.MaxInt64}

func discreteFraction(n uint64, param int64) ranks {
	rank := max(1, uint64(math.Ceil(math.Float64frombits(uint64(param)&^signBit)*float64(n))))
	return ranks{first: rank, second: rank}.reversedIf(param < 0, n)
}

func continuousFraction(n uint64, param int64) ranks {
	whole, share := math.Modf(math.Float64frombits(uint64(param)&^signBit) * float64(n-1))
	return ranksAfter(uint64(whole), share).reversedIf(param < 0, n)
}

func (r ranks) reversedIf(reversed bool, n uint64) ranks {
	if reversed {
		r.first, r.second = n+1-r.first, n+1-r.second
	}
	return r
}

// bothOfRanks leaves the interpolation to the caller. It returns the keys of the two values and of the share.
func bothOfRanks(_ *accumulator, first, second []byte, share float64) codecs.Value {
	return codecs.BytesValue(string(first) + string(second) + string(codecs.AppendKey(nil, codecs.FloatValue(share))))
}

// Fold returns the result of a function without a bag over some values, each with its second argument. The function
// has to accept them, and none may be null.
func Fold(name string, values iter.Seq2[codecs.Value, codecs.Value]) (codecs.Value, error) {
	fn := Named(name)
	a := &accumulator{Function: fn, text: name}
	a.size, _ = fn.words.layout()
	p := &Groups{words: make([]uint64, a.size)}
	for a.operand.v, a.operand.by = range values {
		fn.words.add(p, p.words, &a.operand)
	}
	return fn.words.result(a, []Partial{{Groups: p}})
}
