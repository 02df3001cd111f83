package temporal

import (
	"cmp"
	"errors"
	"math"
	"time"

	"leat/codecs"
)

// The errors of arithmetic.
var (
	errInterval  = errors.New("interval out of range")
	errTimestamp = errors.New("timestamp out of range")
	errDivision  = errors.New("division by zero")
)

// FirstDay and LastDay are the range of timestamps in Postgres, in days since 1970: from 4714 BC to 294276.
const FirstDay, LastDay = -2_440_588, 106_762_939

// plus adds two finite intervals. ok is false if a part of the result is out of range.
func (v Value) plus(w Value) (sum Value, ok bool) {
	sum = Value{Months: v.Months + w.Months, Days: v.Days + w.Days, Micros: v.Micros + w.Micros}
	return sum, (sum.Micros > v.Micros) == (w.Micros > 0) && sum.fits()
}

func (v Value) fits() bool {
	return v.Months == int64(int32(v.Months)) && v.Days == int64(int32(v.Days)) && v.Micros != math.MinInt64
}

// Negated returns the opposite of an interval.
func (v Value) Negated() Value {
	return Value{Months: -v.Months, Days: -v.Days, Micros: -v.Micros, Infinite: -v.Infinite}
}

// Add adds an interval to a value of the type, which must not be a date: a date is read as a timestamp.
//
// A timestamp gets the months first, then the days, and then the rest. So a month after 31 January is the last day of
// February, and a day may have 23 hours. A time of day wraps around at midnight.
func (t Type) Add(x, interval Value) (Value, error) {
	failure, clock := errTimestamp, t.Logical == codecs.LogicalTime || t.Logical == codecs.LogicalZonedTime
	if !HasDate(t.Logical) {
		failure = errInterval
	}
	switch infinite := cmp.Or(x.Infinite, interval.Infinite); {
	case infinite != 0 && (clock || x.Infinite == -interval.Infinite):
		return x, failure
	case infinite != 0:
		return Value{Infinite: infinite}, nil
	case clock:
		_, x.Micros = floorDiv(x.Micros+interval.Micros%microsPerDay, microsPerDay)
		return x, nil
	case t.Logical == codecs.LogicalInterval:
		if sum, ok := x.plus(interval); ok {
			return sum, nil
		}
		return x, failure
	}
	seconds := x.Days*secondsPerDay + x.Micros/microsPerSecond
	if interval.Months != 0 {
		seconds = t.instantOf(addMonths(seconds+t.offsetAt(seconds), interval.Months))
	}
	if interval.Days != 0 {
		seconds = t.instantOf(seconds + t.offsetAt(seconds) + interval.Days*secondsPerDay)
	}
	days, rest := floorDiv(seconds+interval.Micros/microsPerSecond, secondsPerDay)
	x = Value{Days: days, Micros: rest*microsPerSecond + x.Micros%microsPerSecond + interval.Micros%microsPerSecond}
	if x.Days, x.Micros = x.Span(); x.Days < FirstDay || x.Days > LastDay {
		return x, failure
	}
	return x, nil
}

// addMonths adds months to a time in seconds. A day that the month lacks becomes its last one.
func addMonths(seconds, months int64) int64 {
	days, rest := floorDiv(seconds, secondsPerDay)
	year, month, day := time.Unix(days*secondsPerDay, 0).UTC().Date()
	end := time.Date(year, month+time.Month(months)+1, 0, 0, 0, 0, 0, time.UTC)
	return end.Unix() - int64(max(0, end.Day()-day))*secondsPerDay + rest
}

// At returns the timestamp of a time of day on a date.
func At(date, clock Value) (Value, error) {
	sinceMidnight := Value{Micros: clock.Micros - clock.Offset*microsPerSecond}
	return Type{Logical: codecs.LogicalLocalTimestamp}.Add(date, sinceMidnight)
}

// Times multiplies an interval by a number.
func (v Value) Times(factor float64) (Value, error) {
	return v.scaled(factor, func(n int64) float64 { return float64(float64(n) * factor) })
}

// Over divides an interval by a number.
func (v Value) Over(divisor float64) (Value, error) {
	if divisor == 0 {
		return v, errDivision
	}
	return v.scaled(divisor, func(n int64) float64 { return float64(n) / divisor })
}

// scaled applies a multiplication or a division by a number to each part. The fraction of a month becomes days, and
// that of a day becomes microseconds. The conversions to float64 keep the compiler from fusing operations, so that all
// processors compute the same result.
func (v Value) scaled(by float64, scale func(int64) float64) (Value, error) {
	if v.Infinite != 0 && by != 0 && !math.IsNaN(by) {
		return Value{Infinite: v.Infinite * cmp.Compare(by, 0)}, nil
	}
	rounded := func(f float64) float64 { return math.RoundToEven(f*microsPerSecond) / microsPerSecond }
	months, ofMonth := math.Modf(scale(v.Months))
	days, ofDay := math.Modf(scale(v.Days))
	spill := rounded(float64(ofMonth * daysPerMonth))
	seconds := rounded(float64((ofDay + spill - math.Trunc(spill)) * secondsPerDay))
	carried := math.Trunc(seconds / secondsPerDay)
	days += math.Trunc(spill) + carried
	seconds -= float64(carried * secondsPerDay)
	micros := math.RoundToEven(scale(v.Micros) + float64(seconds*microsPerSecond))
	if v.Infinite == 0 && max(math.Abs(months), math.Abs(days)) <= math.MaxInt32 && math.Abs(micros) < 1<<63 {
		return Value{Months: int64(months), Days: int64(days), Micros: int64(micros)}, nil
	}
	return v, errInterval
}
