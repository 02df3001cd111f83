package scalar

import (
	"math"
	"strconv"
	"strings"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/dataflow"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltime"
	"leat/queries/sql/sqltype"
)

const (
	timestamps = "timestamp timestamptz"
	allTimes   = "date time timetz timestamp timestamptz interval"
)

var timeFunctions = []function{
	{name: "+ -", takes: "date int4", gives: "date", eval: prepare(timeSum),
		doc: "Adds or subtracts days, or gives the number of days between two dates."},
	{name: "+", takes: "int4 date", gives: "date", eval: prepare(timeSum), internal: true},
	{name: "-", takes: "date date", gives: "int4", eval: ofTwoTimes(sqltime.Difference)},
	{name: "+ -", takes: "T interval", gives: "T", each: "time timetz timestamp timestamptz interval",
		eval: prepare(timeSum), doc: "A month after 31 January is the last day of February. A time of day wraps around."},
	{name: "+", takes: "interval T", gives: "T", each: "time timetz " + timestamps, eval: prepare(timeSum),
		internal: true},
	{name: "+ -", takes: "date interval", gives: "timestamp", eval: prepare(timeSum)},
	{name: "+", takes: "date time", gives: "timestamp", eval: prepare(timeSum)},
	{name: "+", takes: "interval date | time date", gives: "timestamp", eval: prepare(timeSum), internal: true},
	{name: "+", takes: "date timetz | timetz date", gives: "timestamptz", eval: prepare(timeSum), internal: true},
	{name: "-", takes: "T T", gives: "interval", each: timestamps, eval: ofTwoTimes(sqltime.Difference),
		doc: "The difference in days and hours."},
	{name: "-", takes: "time time", gives: "interval", eval: prepare(timeSum)},
	{name: "age", takes: "T T", gives: "interval", each: timestamps, eval: ofTwoTimes(sqltime.Age),
		doc: "The difference in years, months, days and hours. `age(t)` is `age(current_date, t)`."},
	{name: "* /", takes: "interval float8", gives: "interval", eval: prepare(scaledInterval),
		doc: "A fraction of a month becomes days, and that of a day becomes hours."},
	{name: "*", takes: "float8 interval", gives: "interval", eval: prepare(scaledInterval), internal: true},
	{name: "-", takes: "interval", gives: "interval",
		eval: ofTime(func(x temporal.Value) (temporal.Value, error) { return sqltime.Interval(x.Negated()) })},
	{name: "justify_hours", takes: "interval", gives: "interval", eval: ofTime(sqltime.JustifyHours),
		doc: "Converts each 24 hours to a day, each 30 days to a month, or both."},
	{name: "justify_days", takes: "interval", gives: "interval", eval: ofTime(sqltime.JustifyDays)},
	{name: "justify_interval", takes: "interval", gives: "interval", eval: ofTime(sqltime.Justify)},
	{name: "extract", takes: "text T", gives: "numeric", each: allTimes, eval: prepare(extractField),
		doc: "`extract(year FROM t)`, with the units of `date_trunc`, and `epoch`, `dow`, `isodow`, `doy`, `isoyear`, " +
			"`julian` and `timezone`."},
	{name: "date_part", takes: "text T", gives: "float8", each: allTimes, eval: prepare(extractField)},
	{name: "date_trunc", takes: "text T", gives: "T", each: timestamps + " interval", eval: prepare(truncateTime),
		doc: "The start of the `microsecond`, `millisecond`, `second`, `minute`, `hour`, `day`, `week`, `month`, " +
			"`quarter`, `year`, `decade`, `century` or `millennium`, in UTC or in a named zone."},
	{name: "date_trunc", takes: "text timestamptz text", gives: "timestamptz", eval: prepare(truncateTime)},
	{name: "date_bin", takes: "interval T T", gives: "T", each: timestamps, eval: prepare(binTime),
		doc: "`date_bin('15 minutes', t, origin)` is the start of the period in which t lies."},
	{name: "timezone", takes: "text timestamptz | interval timestamptz", gives: "timestamp", eval: inZone(sqltime.Local),
		doc: "`t AT TIME ZONE 'Europe/Berlin'` converts an instant to the local time there, and back."},
	{name: "timezone", takes: "text timestamp | interval timestamp", gives: "timestamptz", eval: inZone(sqltime.Instant)},
	{name: "timezone", takes: "text timetz | interval timetz", gives: "timetz", eval: inZone(clockInZone)},
	{name: "overlaps", takes: "T T T T", gives: "bool", each: "time timetz " + timestamps, eval: rewrite(periodsOverlap),
		nulls: true, doc: "`(start, end) OVERLAPS (start, end)`. An end is not included, and may be an interval."},
	{name: "overlaps", takes: "T interval T T | T T T interval | T interval T interval", gives: "bool",
		each: "time " + timestamps, eval: rewrite(periodsOverlap), nulls: true, internal: true},
	{name: "isfinite", takes: "T", gives: "bool", each: "date interval " + timestamps, safe: true,
		doc: "False for `infinity` and `-infinity`.", eval: infallible(func(v codecs.Value) codecs.Value {
			return codecs.BoolValue(!strings.HasSuffix(v.Str, "infinity"))
		})},
	{name: "to_timestamp", takes: "float8", gives: "timestamptz", doc: "Converts seconds since 1970 to a timestamp.",
		eval: ofFields(func(f []codecs.Value) (temporal.Value, error) { return sqltime.FromEpoch(f[0].AsFloat()) })},
	{name: "make_date", takes: "int4 int4 int4", gives: "date", eval: ofFields(makeDate),
		doc: "Builds a value from its parts, in the order year, month, day, hour, minute, second, zone."},
	{name: "make_time", takes: "int4 int4 float8", gives: "time", eval: ofFields(makeTime)},
	{name: "make_timestamp", takes: "int4 int4 int4 int4 int4 float8", gives: "timestamp", eval: ofFields(makeTimestamp)},
	{name: "make_timestamptz", takes: "int4 int4 int4 int4 int4 float8 text?", gives: "timestamptz",
		eval: ofFields(makeTimestamp)},
	{name: "make_interval", takes: "int4? int4? int4? int4? int4? int4? float8?", gives: "interval",
		eval: ofFields(makeInterval), doc: "Builds an interval from years, months, weeks, days, hours, mins and secs."},
}

func ofTime(f func(temporal.Value) (temporal.Value, error)) prepare {
	return func(call *Expr) (evaluator, error) {
		read, write := timeReader(call.Args[0]), timeWriter(call.Type)
		return unary(func(v codecs.Value) (codecs.Value, error) { return write(f(read(v))) }), nil
	}
}

func ofTwoTimes(f func(a, b temporal.Value) (temporal.Value, error)) prepare {
	return func(call *Expr) (evaluator, error) {
		left, right, write := timeReader(call.Args[0]), timeReader(call.Args[1]), timeWriter(call.Type)
		return binary(func(a, b codecs.Value) (codecs.Value, error) { return write(f(left(a), right(b))) }), nil
	}
}

func ofFields(f func([]codecs.Value) (temporal.Value, error)) prepare {
	return func(call *Expr) (evaluator, error) {
		write := timeWriter(call.Type)
		return many(func(_ *dataflow.Batch, args []codecs.Value) (codecs.Value, error) { return write(f(args)) }), nil
	}
}

// parsedOnce returns parse for the texts of an argument. A constant is parsed now, and its error refuses the statement.
func parsedOnce[T any](e *Expr, parse func(string) (T, error)) (func(string) (T, error), error) {
	if e.Op != OpConstant {
		return parse, nil
	}
	parsed, err := parse(e.Value.Str)
	return func(string) (T, error) { return parsed, nil }, err
}

// timeSum moves one operand by the other, which is a number of days, an interval or a time of day.
func timeSum(call *Expr) (evaluator, error) {
	l, minus := call.Type.Base.Logical(), call.Name == "-"
	swapped := !minus && (HasDate(call.Args[1].Type) || call.Args[0].Type.Is(sqltype.Interval))
	return ofTwoTimes(func(x, by temporal.Value) (temporal.Value, error) {
		if swapped {
			x, by = by, x
		}
		by.Micros -= by.Offset * sqltime.Second
		if minus {
			by = by.Negated()
		}
		if l == codecs.LogicalDate && x.Infinite == 0 {
			return sqltime.Date(x.Days + by.Days)
		}
		return sqltime.Add(l, x, by)
	}), nil
}

func scaledInterval(call *Expr) (evaluator, error) {
	scale, at := sqltime.Times, 0
	if call.Name == "/" {
		scale = sqltime.Over
	} else if call.Args[0].Type.IsNumber() {
		at = 1
	}
	read, write := timeReader(call.Args[at]), timeWriter(call.Type)
	return binary(func(x, y codecs.Value) (codecs.Value, error) {
		args := [...]codecs.Value{x, y}
		return write(scale(read(args[at]), args[1-at].AsFloat()))
	}), nil
}

func extractField(call *Expr) (evaluator, error) {
	l, read, asFloat := call.Args[1].Type.Base.Logical(), timeReader(call.Args[1]), call.Type.IsFloat()
	if asFloat && l == codecs.LogicalDate {
		l = codecs.LogicalLocalTimestamp
	}
	field, err := parsedOnce(call.Args[0], func(name string) (sqltime.Field, error) { return sqltime.FieldOf(l, name) })
	return binary(func(name, v codecs.Value) (codecs.Value, error) {
		f, err := field(name.Str)
		if err != nil {
			return v, err
		}
		if from, to := f.Position(); to > 0 && to <= len(v.Str) && temporal.HasDate(l) && sqltime.IsOrdinary(v.Str) {
			for from < to-1 && v.Str[from] == '0' {
				from++
			}
			v = codecs.Value{Kind: codecs.Decimal, Str: v.Str[from:to]}
		} else {
			v = f.Extract(l, read(v))
		}
		if asFloat && !v.IsNull() {
			v = codecs.FloatValue(v.AsFloat())
		}
		return v, nil
	}), err
}

func truncateTime(call *Expr) (evaluator, error) {
	l, read, write := call.Type.Base.Logical(), timeReader(call.Args[1]), timeWriter(call.Type)
	unit, err := parsedOnce(call.Args[0], func(name string) (sqltime.Field, error) { return sqltime.UnitOf(l, name) })
	if err != nil || len(call.Args) == 2 {
		return binary(func(name, v codecs.Value) (codecs.Value, error) {
			f, err := unit(name.Str)
			if err != nil {
				return v, err
			}
			if _, to := f.Position(); to > 0 && temporal.HasDate(l) && sqltime.IsOrdinary(v.Str) {
				return codecs.StringValue(v.Str[:to] + firstTimestamp[to:]), nil
			}
			return write(f.Truncate(l, read(v)))
		}), err
	}
	zone, err := zoneArgument(call.Args[2])
	return ternary(func(name, v, zoneName codecs.Value) (codecs.Value, error) {
		z, err := zone(zoneName.Str)
		if err != nil {
			return v, err
		}
		f, err := unit(name.Str)
		if err != nil {
			return v, err
		}
		return write(f.TruncateIn(read(v), z))
	}), err
}

func binTime(call *Expr) (evaluator, error) {
	stride, read, origin := timeReader(call.Args[0]), timeReader(call.Args[1]), timeReader(call.Args[2])
	write := timeWriter(call.Type)
	return ternary(func(x, y, z codecs.Value) (codecs.Value, error) {
		return write(sqltime.Bin(stride(x), read(y), origin(z)))
	}), nil
}

// zoneArgument reads the name of a zone, or the interval by which it is east of Greenwich.
func zoneArgument(e *Expr) (func(string) (*time.Location, error), error) {
	if e.Type.IsText() {
		return parsedOnce(e, sqltime.Zone)
	}
	return parsedOnce(e, func(text string) (*time.Location, error) {
		x, _ := sqltype.Interval.Temporal().Read(codecs.StringValue(text))
		switch {
		case x != temporal.Value{Micros: x.Micros}:
			return nil, sqlstate.Errorf(sqlstate.InvalidParameterValue, "a time zone must not include months or days")
		case x.Micros/sqltime.Day != 0:
			return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "a time zone must be less than 24 hours").
				WithHint("Add the interval to the time.")
		}
		return time.FixedZone("", int(x.Micros/sqltime.Second)), nil
	})
}

func inZone(convert func(temporal.Value, *time.Location) (temporal.Value, error)) prepare {
	return func(call *Expr) (evaluator, error) {
		read, write := timeReader(call.Args[1]), timeWriter(call.Type)
		zone, err := zoneArgument(call.Args[0])
		return binary(func(name, v codecs.Value) (codecs.Value, error) {
			z, err := zone(name.Str)
			if err != nil {
				return v, err
			}
			return write(convert(read(v), z))
		}), err
	}
}

func clockInZone(x temporal.Value, zone *time.Location) (temporal.Value, error) {
	offset, err := sqltime.FixedOffset(zone)
	return temporal.Value{Micros: sqltime.Wrapped(x.Micros + (offset-x.Offset)*sqltime.Second), Offset: offset}, err
}

// periodsOverlap replaces intervals by the ends that they give.
func periodsOverlap(call *Expr) (*Expr, error) {
	ranks := make([]*Expr, len(call.Args))
	for i, a := range call.Args {
		if a.Type.Is(sqltype.Interval) {
			a = newCall(function{name: "+", eval: prepare(timeSum)}, call.Args[i-1].Type.Plain(), call.Args[i-1], a)
		}
		ranks[i] = Rank(a)
	}
	return newCall(function{name: call.Name, eval: many(ranksOverlap), nulls: true, safe: true}, call.Type, ranks...), nil
}

// ranksOverlap is null only if the result depends on an end that is null.
func ranksOverlap(_ *dataflow.Batch, args []codecs.Value) (codecs.Value, error) {
	early, late := args[:2], args[2:]
	for _, p := range [...][]codecs.Value{early, late} {
		if p[0].IsNull() || !p[1].IsNull() && p[1].Str < p[0].Str {
			p[0], p[1] = p[1], p[0]
		}
	}
	if late[0].Str < early[0].Str {
		early, late = late, early
	}
	switch {
	case early[1].IsNull():
	case early[0].Str < late[0].Str && late[0].Str < early[1].Str:
		return codecs.BoolValue(true), nil
	case !late[1].IsNull():
		return codecs.BoolValue(early[0].Str == late[0].Str), nil
	}
	return codecs.NullValue(), nil
}

func makeDate(f []codecs.Value) (temporal.Value, error) {
	written, month, day := sqltype.Integer(f[0]), sqltype.Integer(f[1]), sqltype.Integer(f[2])
	year := written
	if year < 0 { // -1 is 1 BC
		year++
	}
	if written == 0 || !sqltime.IsDate(year, month, day) {
		return temporal.Value{}, sqlstate.Errorf(sqlstate.DatetimeFieldOverflow,
			"date field value out of range: %d-%02d-%02d", written, month, day)
	}
	return sqltime.Date(sqltime.DaysOf(year, month, day))
}

func makeTime(f []codecs.Value) (temporal.Value, error) {
	hour, minute, micros := sqltype.Integer(f[0]), sqltype.Integer(f[1]), math.RoundToEven(f[2].AsFloat()*sqltime.Second)
	x := temporal.Value{Micros: hour*sqltime.Hour + minute*sqltime.Minute + int64(micros)}
	if hour < 0 || minute < 0 || minute > 59 || !(micros >= 0 && micros <= sqltime.Minute) || x.Micros > sqltime.Day {
		return x, sqlstate.Errorf(sqlstate.DatetimeFieldOverflow, "time field value out of range: %d:%02d:%02g", hour,
			minute, f[2].AsFloat())
	}
	return x, nil
}

func makeTimestamp(f []codecs.Value) (temporal.Value, error) {
	date, err := makeDate(f)
	if err != nil {
		return date, err
	}
	x, err := makeTime(f[3:])
	var zone *time.Location
	if err == nil && len(f) > 6 {
		if name := f[6].Str; strings.IndexAny(name, "+-") == 0 {
			zone, err = sqltime.Offset(name)
		} else {
			zone, err = sqltime.Zone(name)
		}
	}
	x.Days = date.Days
	if err != nil {
		return x, err
	}
	return sqltime.Instant(x, zone)
}

func makeInterval(f []codecs.Value) (x temporal.Value, err error) {
	units := [...]temporal.Value{{Months: 12}, {Months: 1}, {Days: 7}, {Days: 1}, {Micros: sqltime.Hour},
		{Micros: sqltime.Minute}, {Micros: sqltime.Second}}
	for i, v := range f {
		var ok bool
		if x, ok = x.PlusUnits(strconv.FormatFloat(v.AsFloat(), 'f', -1, 64), units[i]); !ok {
			return x, sqltime.OutOfRange("interval")
		}
	}
	return x, nil
}
