package sqltime

import (
	"math"
	"math/big"
	"strconv"
	"strings"
	"sync"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/sql/sqlstate"
)

// Field is what extract takes from a time. Those up to millennium are also units, in the order of their lengths.
type Field uint8

const (
	microsecond Field = iota
	millisecond
	second
	minute
	hour
	day
	week
	month
	quarter
	year
	decade
	century
	millennium
	isoYear
	julian
	epoch
	dayOfWeek
	isoDayOfWeek
	dayOfYear
	zoneSeconds
	zoneHour
	zoneMinute
)

var units = [...]Value{microsecond: {Micros: 1}, millisecond: {Micros: 1000}, second: {Micros: Second},
	minute: {Micros: Minute}, hour: {Micros: Hour}, day: {Days: 1}, week: {Days: 7}, month: {Months: 1},
	quarter: {Months: 3}, year: {Months: 12}, decade: {Months: 120}, century: {Months: 1200},
	millennium: {Months: 12_000}}

var fieldNames = sync.OnceValue(func() map[string]Field {
	fields := map[string]Field{}
	for f, names := range [...]string{
		microsecond: "microsecond microseconds us usec usecs usecond useconds",
		millisecond: "millisecond milliseconds ms msec msecs msecond mseconds",
		second:      "second seconds s sec secs", minute: "minute minutes m min mins", hour: "hour hours h hr hrs",
		day: "day days d", week: "week weeks w", month: "month months mon mons", quarter: "quarter qtr",
		year: "year years y yr yrs", decade: "decade decades dec decs", century: "century centuries c cent",
		millennium: "millennium millenniums millennia mil mils", isoYear: "isoyear", julian: "julian j", epoch: "epoch",
		dayOfWeek: "dow", isoDayOfWeek: "isodow", dayOfYear: "doy", zoneSeconds: "timezone", zoneHour: "timezone_hour",
		zoneMinute: "timezone_minute",
	} {
		for name := range strings.FieldsSeq(names) {
			fields[name] = Field(f)
		}
	}
	return fields
})

func unknownUnit(name string, l codecs.Logical) error {
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, "unit %s not recognized for type %s", codecs.Excerpt(name), l)
}

func unsupportedUnit(name string, l codecs.Logical) error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "unit %q not supported for type %s", name, l)
}

// FieldOf returns a field that can be extracted from the values of a type.
func FieldOf(l codecs.Logical, name string) (Field, error) {
	f, ok := fieldNames()[strings.ToLower(name)]
	switch {
	case !ok:
		return f, unknownUnit(name, l)
	case f == epoch:
	case f >= zoneSeconds:
		ok = l == codecs.LogicalTimestamp || l == codecs.LogicalZonedTime
	case f <= hour:
		ok = l != codecs.LogicalDate
	default:
		ok = temporal.HasDate(l) || l == codecs.LogicalInterval && f <= millennium && f != week
	}
	if !ok {
		return f, unsupportedUnit(name, l)
	}
	return f, nil
}

// UnitOf returns a field to which timestamps or intervals can be truncated.
func UnitOf(l codecs.Logical, name string) (Field, error) {
	switch f, ok := fieldNames()[strings.ToLower(name)]; {
	case f >= zoneSeconds, f == week && l == codecs.LogicalInterval:
		return f, unsupportedUnit(name, l)
	case !ok || f > millennium:
		return f, unknownUnit(name, l)
	default:
		return f, nil
	}
}

// Position returns where an ordinary date or timestamp has the digits of the field. to is 0 if it has none.
func (f Field) Position() (from, to int) {
	switch f {
	case year:
		return 0, 4
	case month:
		return 5, 7
	case day:
		return 8, 10
	case hour:
		return 11, 13
	case minute:
		return 14, 16
	}
	return 0, 0
}

// Extract returns a field of a value as a numeric. The fields of an infinite value are infinite if they grow with it,
// and otherwise null.
func (f Field) Extract(l codecs.Logical, x Value) codecs.Value {
	switch {
	case x.Infinite != 0 && (f >= year && f <= epoch || l == codecs.LogicalInterval && (f == hour || f == day)):
		return codecs.FloatValue(math.Inf(x.Infinite))
	case x.Infinite != 0:
		return codecs.NullValue()
	case f <= second:
		return scaled(x.Micros%Minute, 3*int(f))
	case f == epoch && l == codecs.LogicalDate:
		return scaled(x.Days*(Day/Second), 0)
	case f == epoch:
		return secondsOf(x)
	case f == julian && l != codecs.LogicalDate:
		x.Days -= temporal.FirstDay
		return quotient(Micros(x), Day, julianScale(x.Micros))
	}
	return scaled(f.whole(l, x), 0)
}

// scaled returns the Decimal n / 10^scale.
func scaled(n int64, scale int) codecs.Value {
	text := strconv.FormatInt(n, 10)
	if scale > 0 {
		unsigned := strings.TrimPrefix(text, "-")
		text = text[:len(text)-len(unsigned)] + strings.Repeat("0", max(0, scale+1-len(unsigned))) + unsigned
		text = text[:len(text)-scale] + "." + text[len(text)-scale:]
	}
	return codecs.Value{Kind: codecs.Decimal, Str: text}
}

func quotient(n *big.Int, by int64, scale int) codecs.Value {
	return codecs.Value{Kind: codecs.Decimal, Str: new(big.Rat).SetFrac(n, big.NewInt(by)).FloatString(scale)}
}

// julianScale returns the places that the division of numerics gives to a fraction of a day.
func julianScale(micros int64) int {
	scale := 28
	for limit := int64(865); micros >= limit; limit *= 10_000 {
		scale -= 4
	}
	return scale
}

// secondsOf returns the seconds since 1970 or since midnight, or those of an interval, whose years have 365.25 days.
func secondsOf(x Value) codecs.Value {
	years := x.Months / 12
	x = Value{Days: years*365 + years/4 + x.Months%12*daysPerMonth + x.Days + x.Micros/Day,
		Micros: years%4*(Day/4) + x.Micros%Day - x.Offset*Second}
	if micros, ok := total(x.Days, x.Micros); ok {
		return scaled(micros, 6)
	}
	return quotient(Micros(x), Second, 6)
}

// whole returns a field that has no fraction.
func (f Field) whole(l codecs.Logical, x Value) int64 {
	switch {
	case f == minute:
		return x.Micros / Minute % 60
	case f == hour:
		return x.Micros / Hour
	case f >= zoneSeconds:
		return [...]int64{x.Offset, x.Offset / 3600, x.Offset / 60 % 60}[f-zoneSeconds]
	case f == julian:
		return x.Days - temporal.FirstDay
	case l != codecs.LogicalInterval:
		return int64(f.ofDate(Civil(x)))
	case f == day:
		return x.Days
	case f == month:
		return x.Months % 12
	case f == quarter:
		return x.Months%12/3 + 1
	}
	return x.Months / units[f].Months
}

func (f Field) ofDate(t time.Time) int {
	switch f {
	case day:
		return t.Day()
	case month:
		return int(t.Month())
	case quarter:
		return (int(t.Month()) + 2) / 3
	case dayOfWeek:
		return int(t.Weekday())
	case isoDayOfWeek:
		return (int(t.Weekday())+6)%7 + 1
	case dayOfYear:
		return t.YearDay()
	case decade:
		return int(codecs.FloorDiv(int64(t.Year()), 10))
	case week:
		_, n := t.ISOWeek()
		return n
	case isoYear:
		n, _ := t.ISOWeek()
		return Ordinal(n, 1)
	}
	return Ordinal(t.Year(), int(units[f].Months/12))
}

// Ordinal returns in which period of so many years a year lies. The one before the first is -1.
func Ordinal(year, years int) int {
	if year > 0 {
		return (year + years - 1) / years
	}
	return year/years - 1
}

// Length returns the interval of a unit.
func (f Field) Length() Value { return units[f] }

// Truncate drops what is smaller than the unit from a timestamp or an interval.
func (f Field) Truncate(l codecs.Logical, x Value) (Value, error) {
	switch {
	case f <= day || l == codecs.LogicalInterval || x.Infinite != 0:
		return f.truncateInterval(x), nil
	case f == week:
		return Timestamp(x.Days+1-isoDayOfWeek.whole(l, x), 0)
	}
	t, first := Civil(x), int64(0)
	if f >= century { // these begin with a year 1
		first = 1
	}
	months, length := (int64(t.Year())-first)*12+int64(t.Month())-1, units[f].Months
	return Timestamp(DaysOf(first, codecs.FloorDiv(months, length)*length+1, 1), 0)
}

// TruncateIn truncates an instant by the clocks of a zone. Units below a day keep the offset that the instant has.
func (f Field) TruncateIn(x Value, zone *time.Location) (Value, error) {
	local, err := Local(x, zone)
	if err != nil || x.Infinite != 0 {
		return x, err
	}
	if f < day {
		return Timestamp(x.Days, x.Micros-local.Micros%units[f].Micros)
	}
	if local, err = f.Truncate(codecs.LogicalLocalTimestamp, local); err != nil {
		return x, err
	}
	return Instant(local, zone)
}

func (f Field) truncateInterval(x Value) Value {
	unit := units[f]
	switch {
	case f < day:
		x.Micros -= x.Micros % unit.Micros
	case f < month:
		x.Micros = 0
	default:
		x.Months, x.Days, x.Micros = x.Months-x.Months%unit.Months, 0, 0
	}
	return x
}
