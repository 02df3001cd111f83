// Package sqltime has what SQL adds to package temporal: the texts that Postgres reads and writes, the fields of times,
// and the names of time zones. The zone of the session is UTC, and its DateStyle is "ISO, MDY". Errors have a SQLSTATE.
package sqltime

import (
	"math"
	"math/big"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/sql/sqlstate"
)

// Value is a date, a time of day, a timestamp or an interval.
type Value = temporal.Value

// The lengths of units in microseconds.
const (
	Second = 1_000_000
	Minute = 60 * Second
	Hour   = 60 * Minute
	Day    = 24 * Hour
)

const (
	daysPerMonth = 30            // where an interval is converted
	lastDate     = 2_145_042_905 // 5874897-12-31, in days since 1970
	day2000      = 10_957        // Postgres counts from this day, which decides how it rounds
)

// OutOfRange returns the error for a result that its type cannot hold.
func OutOfRange(what string) error {
	return sqlstate.Errorf(sqlstate.DatetimeFieldOverflow, "%s out of range", what)
}

// Civil returns a finite date or timestamp in UTC. The year 0 is 1 BC.
func Civil(x Value) time.Time {
	return time.Unix(x.Days*(Day/Second)+x.Micros/Second, x.Micros%Second*1000).UTC()
}

// DaysOf returns the days since 1970. Months and days beyond their ranges are carried over.
func DaysOf(year, month, day int64) int64 {
	return time.Date(int(year), time.Month(month), int(day), 0, 0, 0, 0, time.UTC).Unix() / (Day / Second)
}

func daysIn(year, month int64) int64 { return DaysOf(year, month+1, 1) - DaysOf(year, month, 1) }

// IsDate reports whether the calendar has a day.
func IsDate(year, month, day int64) bool {
	return month >= 1 && month <= 12 && day >= 1 && (day <= 28 || day <= daysIn(year, month))
}

// Date returns the date so many days after 1970.
func Date(days int64) (Value, error) {
	if days < temporal.FirstDay || days > lastDate {
		return Value{}, OutOfRange("date")
	}
	return Value{Days: days}, nil
}

// Timestamp returns the timestamp so many days and microseconds after 1970.
func Timestamp(days, micros int64) (Value, error) {
	carried := codecs.FloorDiv(micros, Day)
	if days += carried; days < temporal.FirstDay || days > temporal.LastDay {
		return Value{}, OutOfRange("timestamp")
	}
	return Value{Days: days, Micros: micros - carried*Day}, nil
}

// FromEpoch returns the timestamp so many seconds after 1970.
func FromEpoch(seconds float64) (Value, error) {
	if math.IsInf(seconds, 0) {
		return Value{Infinite: int(math.Copysign(1, seconds))}, nil
	}
	if micros := math.RoundToEven((seconds - day2000*(Day/Second)) * Second); math.Abs(micros) < 1<<63 {
		return Timestamp(day2000, int64(micros))
	}
	return Value{}, OutOfRange("timestamp")
}

// Wrapped returns the time of day so many microseconds after a midnight.
func Wrapped(micros int64) int64 { return micros - codecs.FloorDiv(micros, Day)*Day }

// Round keeps so many digits after the seconds.
func Round(l codecs.Logical, x Value, digits int) (Value, error) {
	if digits >= 6 || x.Infinite != 0 {
		return x, nil
	}
	unit := int64(math.Pow10(6 - digits))
	half := unit / 2
	switch {
	case max(x.Micros, -x.Micros) > math.MaxInt64-half:
		return x, OutOfRange("interval")
	case x.Micros < 0:
		half = -half
	case temporal.HasDate(l) && x.Days < day2000:
		half--
	}
	x.Micros = (x.Micros + half) / unit * unit
	if temporal.HasDate(l) {
		return Timestamp(x.Days, x.Micros)
	}
	return x, nil
}

// Add adds an interval to a timestamp, a time of day or an interval.
func Add(l codecs.Logical, x, interval Value) (Value, error) {
	return overflowing(temporal.Type{Logical: l}.Add(x, interval))
}

// Times multiplies an interval by a number.
func Times(x Value, factor float64) (Value, error) { return overflowing(x.Times(factor)) }

// Over divides an interval by a number.
func Over(x Value, divisor float64) (Value, error) {
	if divisor == 0 {
		return x, sqlstate.Errorf(sqlstate.DivisionByZero, "division by zero")
	}
	return overflowing(x.Over(divisor))
}

func overflowing(x Value, err error) (Value, error) {
	if err != nil {
		return x, sqlstate.Errorf(sqlstate.DatetimeFieldOverflow, "%v", err)
	}
	return x, nil
}

// Difference subtracts two timestamps. The result has days and less than 24 hours.
func Difference(a, b Value) (Value, error) {
	if a.Infinite != 0 || b.Infinite != 0 {
		return a, sqlstate.Errorf(sqlstate.DatetimeFieldOverflow, "cannot subtract infinite dates or timestamps")
	}
	return JustifyHours(Value{Days: a.Days - b.Days, Micros: a.Micros - b.Micros})
}

// Age subtracts two timestamps field by field. A month that is borrowed is as long as that of the earlier one.
func Age(a, b Value) (Value, error) {
	if a.Infinite != 0 || b.Infinite != 0 {
		return a, OutOfRange("timestamp")
	}
	if temporal.Compare(a, b) < 0 {
		x, err := Age(b, a)
		return x.Negated(), err
	}
	late, early := Civil(a), Civil(b)
	x := Value{Months: int64(12*(late.Year()-early.Year())) + int64(late.Month()-early.Month()),
		Days: int64(late.Day() - early.Day()), Micros: a.Micros - b.Micros}
	if x.Micros < 0 {
		x.Days, x.Micros = x.Days-1, x.Micros+Day
	}
	if x.Days < 0 {
		x.Months, x.Days = x.Months-1, x.Days+daysIn(int64(early.Year()), int64(early.Month()))
	}
	return x, nil
}

// total returns days and microseconds as microseconds. ok is false if these are too many for an int64.
func total(days, micros int64) (sum int64, ok bool) {
	sum = days*Day + micros
	return sum, max(days, -days) <= math.MaxInt64/Day && (sum >= days*Day) == (micros >= 0)
}

// Micros returns the days and microseconds of x as microseconds.
func Micros(x Value) *big.Int {
	n := big.NewInt(x.Days)
	return n.Add(n.Mul(n, big.NewInt(Day)), big.NewInt(x.Micros))
}

// Bin returns the latest timestamp up to x that is a whole number of strides away from an origin.
func Bin(stride, x, origin Value) (Value, error) {
	length, strideFits := total(stride.Days, stride.Micros)
	distance, distanceFits := total(x.Days-origin.Days, x.Micros-origin.Micros)
	switch {
	case x.Infinite != 0:
		return x, nil
	case origin.Infinite != 0:
		return x, OutOfRange("origin")
	case stride.Months != 0:
		return x, sqlstate.Errorf(sqlstate.FeatureNotSupported, "date_bin cannot use months or years").
			WithHint("Use date_trunc('month', t).")
	case !strideFits || !distanceFits || stride.Infinite != 0:
		return x, OutOfRange("interval")
	case length <= 0:
		return x, sqlstate.Errorf(sqlstate.DatetimeFieldOverflow, "stride must be greater than zero")
	}
	return Timestamp(x.Days, x.Micros-(distance-codecs.FloorDiv(distance, length)*length))
}

// carry moves whole units from a smaller part of an interval to a larger one, and gives both the same sign.
func carry(large, small, unit int64) (int64, int64) {
	switch large, small = large+small/unit, small%unit; {
	case large > 0 && small < 0:
		return large - 1, small + unit
	case large < 0 && small > 0:
		return large + 1, small - unit
	}
	return large, small
}

// Interval returns x, or an error if one of its parts is out of range.
func Interval(x Value) (Value, error) { return Add(codecs.LogicalInterval, Value{}, x) }

// JustifyHours makes a day of every 24 hours.
func JustifyHours(x Value) (Value, error) {
	x.Days, x.Micros = carry(x.Days, x.Micros, Day)
	return Interval(x)
}

// JustifyDays makes a month of every 30 days.
func JustifyDays(x Value) (Value, error) {
	x.Months, x.Days = carry(x.Months, x.Days, daysPerMonth)
	return Interval(x)
}

// Justify makes days of hours and months of days, so that all parts have the same sign.
func Justify(x Value) (Value, error) {
	x.Days, x.Micros = carry(x.Months*daysPerMonth+x.Days, x.Micros, Day)
	x.Months = 0
	return JustifyDays(x)
}
