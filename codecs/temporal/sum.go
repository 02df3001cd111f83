package temporal

import (
	"math"
	"math/big"

	"leat/codecs"
	"leat/codecs/decimal"
)

// Intervals are summed as decimals, which aggregates add and retract exactly. Such a decimal has one group of digits
// for each of these parts, the first one lowest. The groups are so wide that the sums of the parts never mix. These
// decimals are stored in the state of queries, so their layout must not change.
const (
	sumMicros = iota
	sumDays
	sumMonths
	sumCount
	sumAbove // the number of values that are infinity
	sumBelow // and -infinity
	sumParts
)

// sumBase is 10^36, which is more than the microseconds of 10^16 intervals of the greatest length.
var sumBase = new(big.Int).Exp(big.NewInt(10), big.NewInt(36), nil)

// Summand returns the decimal that stands for an interval in a sum, and v itself if that is not an interval.
func Summand(v codecs.Value) codecs.Value {
	x, ok := Type{Logical: codecs.LogicalInterval}.Read(v)
	if !ok {
		return v
	}
	parts := [sumParts]int64{sumMicros: x.Micros, sumDays: x.Days, sumMonths: x.Months, sumCount: 1,
		sumAbove: int64(max(0, x.Infinite)), sumBelow: int64(max(0, -x.Infinite))}
	packed, part := new(big.Int), new(big.Int)
	for i := sumParts - 1; i >= 0; i-- {
		packed.Add(packed.Mul(packed, sumBase), part.SetInt64(parts[i]))
	}
	return codecs.DecimalValue(decimal.FromBig(packed))
}

// Sum returns the total of some intervals, given the sum of their summands. It returns null for null.
func Sum(summands codecs.Value) (codecs.Value, error) { return total(summands, false) }

// Mean is like Sum, and returns the average.
func Mean(summands codecs.Value) (codecs.Value, error) { return total(summands, true) }

func total(summands codecs.Value, mean bool) (v codecs.Value, err error) {
	if summands.IsNull() {
		return summands, nil
	}
	digits, _ := summands.Digits() // a sum of summands has far fewer digits than a decimal can have
	var parts [sumParts]int64
	rest, part, half := digits.Big(), new(big.Int), new(big.Int).Rsh(sumBase, 1)
	for i := range parts {
		rest.DivMod(rest.Add(rest, half), sumBase, part) // with half of the base added, a part is never negative
		if !part.Sub(part, half).IsInt64() {
			return codecs.NullValue(), errInterval
		}
		parts[i] = part.Int64()
	}
	x := Value{Months: parts[sumMonths], Days: parts[sumDays], Micros: parts[sumMicros]}
	switch above, below := parts[sumAbove] > 0, parts[sumBelow] > 0; {
	case above && below, !above && !below && !mean && !x.fits():
		err = errInterval
	case above:
		x = Value{Infinite: 1}
	case below:
		x = Value{Infinite: -1}
	case mean:
		x, err = x.Over(float64(parts[sumCount]))
	}
	if err != nil {
		return codecs.NullValue(), err
	}
	return Type{Logical: codecs.LogicalInterval}.Text(x), nil
}

// Length returns the length of an interval in microseconds, for percentiles. It returns v itself if that is no interval
// or is too long, which is more than 290,000 years.
func Length(v codecs.Value) codecs.Value {
	x, ok := Type{Logical: codecs.LogicalInterval}.Read(v)
	if days, micros := x.Span(); ok && x.Infinite == 0 && max(days, -days) < math.MaxInt64/microsPerDay {
		return codecs.IntValue(days*microsPerDay + micros)
	}
	return v
}

// OfLength reverses Length, and returns the key of the interval. It returns null for null.
func OfLength(micros codecs.Value) (codecs.Value, error) {
	t, x := Type{Logical: codecs.LogicalInterval}, Value{Micros: micros.Int()}
	switch {
	case micros.IsNull():
		return micros, nil
	case micros.Kind != codecs.Int && math.Abs(micros.AsFloat()) >= math.MaxInt64:
		return codecs.NullValue(), errInterval
	case micros.Kind != codecs.Int:
		x.Micros = int64(math.Round(micros.AsFloat()))
	}
	return t.Key(t.Text(x)), nil
}
