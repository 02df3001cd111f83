package codecs

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// TimeUnit is the unit of a number that stands for an instant, as the time since the Unix epoch.
type TimeUnit uint8

// The units. UnstatedUnit means milliseconds, but numbers with a fraction are refused, because they are most likely
// seconds. With any other unit, instants are rounded down to whole milliseconds.
const (
	UnstatedUnit TimeUnit = iota
	Seconds
	Milliseconds
	Microseconds
	Nanoseconds

	// Dates is no unit: it stands for numbers whose digits may be a date, like 20240305.
	Dates
	// SpreadsheetDays and EpochDays are no units either: they stand for numbers that may count days, since 1899-12-30 as
	// spreadsheets do, or since 1970 as Avro and Parquet do.
	SpreadsheetDays
	EpochDays
)

var timeUnits = [...]struct {
	name, title string
	perSecond   int64
}{{"", "milliseconds", 1e3}, {"s", "seconds", 1}, {"ms", "milliseconds", 1e3}, {"us", "microseconds", 1e6},
	{"ns", "nanoseconds", 1e9}, {"", "dates", 1}, {"", "day numbers of a spreadsheet", 1}, {"", "days since 1970", 1}}

// TimeUnitNames returns the names of the units, without UnstatedUnit.
func TimeUnitNames() []string { return []string{"s", "ms", "us", "ns"} }

// ParseTimeUnit returns the unit with the given short or long name, such as "s" or "seconds".
func ParseTimeUnit(name string) (u TimeUnit, ok bool) {
	for u := Seconds; u <= Nanoseconds; u++ {
		if timeUnits[u].name == name || timeUnits[u].title == strings.ToLower(name) {
			return u, true
		}
	}
	return UnstatedUnit, false
}

// Name returns the short name of the unit: s, ms, us or ns.
func (u TimeUnit) Name() string { return timeUnits[u].name }

// PerSecond returns how many of the unit make a second.
func (u TimeUnit) PerSecond() int64 { return timeUnits[u].perSecond }

// String returns the long name of the unit, such as "seconds".
func (u TimeUnit) String() string { return timeUnits[u].title }

// The range of plausible times, in seconds since the Unix epoch: from 1990 to 2099.
const (
	plausibleFrom = 631_152_000
	plausibleTo   = 4_102_444_800
)

// PlausibleUnit returns the unit in which a number, or a string that contains a number, is a time from 1990 to 2099. It
// returns UnstatedUnit if there is none. There is never more than one, as the ranges of the units do not overlap.
func PlausibleUnit(v Value) TimeUnit {
	number := numberIn(v)
	for u := Seconds; u <= Nanoseconds; u++ {
		if s := number / float64(timeUnits[u].perSecond); s >= plausibleFrom && s < plausibleTo {
			return u
		}
	}
	return UnstatedUnit
}

// numberIn returns a number, or the number in a string. It returns 0 for other text.
func numberIn(v Value) float64 {
	if v.Kind != String {
		return v.AsFloat()
	}
	number, _ := strconv.ParseFloat(strings.TrimSpace(v.Str), 64)
	return number
}

// ApparentUnit is PlausibleUnit, and also recognizes numbers that may be a date: by their digits, with or without a
// time of day, or as a count of days.
func ApparentUnit(v Value) TimeUnit {
	var digits [20]byte // on the stack, because every row with a time before 1990 gets here
	if v.Kind == Int && compactDate(string(strconv.AppendInt(digits[:0], v.Int(), 10))) {
		return Dates
	}
	switch n := numberIn(v); {
	case n < 16_436 || n >= 73_051 || math.Mod(n, 1000) == 0: // whole seconds are more likely times of an example
	case n >= 32_874: // 1990 to 2099
		return SpreadsheetDays
	case n < 25_567: // 2015 to 2039
		return EpochDays
	}
	return PlausibleUnit(v)
}

// Instants converts values to instants: numbers, and strings that contain a number, as the time since the Unix epoch,
// and other strings in every notation that is unambiguous. The zero Instants accepts whole milliseconds, and refuses
// strings without a time zone. Safe for concurrent use.
type Instants struct {
	Unit TimeUnit
	Zone *time.Location // for strings without a time zone; nil = refuse them
}

// Moment returns the instant that a user names, in milliseconds since the Unix epoch. Numbers are in the unit in which
// they are a time from 1990 to 2099, else in milliseconds. The error is a *NoInstant.
func Moment(v Value) (ms int64, err error) { return Instants{Unit: PlausibleUnit(v)}.Of(v) }

// NoInstant is the error for a value that is not an instant.
type NoInstant struct {
	Value  string // the value for the message, truncated if it is long
	Reason string
	NoZone bool     // the value is a time without a time zone
	Unit   TimeUnit // the unit in which the value would be a plausible instant, if it is known
	// Formats has the formats of parse_time that may read the value, if its notation is not clear from the value alone.
	Formats []string
}

// Error returns the value and the reason.
func (e *NoInstant) Error() string { return e.Value + " " + e.Reason }

// Of returns the instant for which v stands, in milliseconds since the Unix epoch. The error is a *NoInstant.
func (r Instants) Of(v Value) (ms int64, err error) {
	switch v.Kind {
	case Int:
		if r.Unit == UnstatedUnit {
			if v.Int() < 1e13 || v.Int() >= 1e14 { // a date with a time of day has 14 digits, like 20240305140700
				return v.Int(), nil
			}
			if text := strconv.FormatInt(v.Int(), 10); compactDate(text) {
				return 0, &NoInstant{Value: text, Reason: dateOrNumber, Formats: formatsOf(text)}
			}
			return v.Int(), nil
		}
		ms, ok := r.Unit.milliseconds(v.Int())
		if !ok {
			return 0, &NoInstant{Value: strconv.FormatInt(v.Int(), 10), Reason: "is out of range in " + r.Unit.String()}
		}
		return ms, nil
	case Float:
		if f := v.Float(); (r.Unit == UnstatedUnit || r.Unit == Milliseconds) && f == math.Trunc(f) && math.Abs(f) < 1<<63 {
			return int64(f), nil
		}
		ms, err := r.number(strconv.FormatFloat(v.Float(), 'f', -1, 64))
		if no, ok := errors.AsType[*NoInstant](err); ok && v.IsFinite() {
			no.Value = string(AppendJSON(nil, v))
		}
		return ms, err
	case Uint, Decimal:
		text := string(AppendJSON(nil, v))
		if !strings.Contains(text, ".") {
			text += "." // a number, and no date without separators
		}
		return r.number(text)
	case String:
		return r.Text(v.Str)
	}
	return 0, &NoInstant{Value: v.Kind.String(), Reason: notATime}
}

// Text is like Of, for a string.
func (r Instants) Text(s string) (ms int64, err error) {
	if ms, ok := ParseTime(s); ok {
		return ms, nil
	}
	trimmed := strings.TrimSpace(s)
	// .NET writes /Date(milliseconds)/. An offset may follow the number, but does not change the instant.
	if inner, ok := strings.CutPrefix(trimmed, "/Date("); ok && strings.HasSuffix(inner, ")/") {
		inner = inner[:len(inner)-len(")/")]
		if at := strings.LastIndexAny(inner, "+-"); at > 0 {
			inner = inner[:at]
		}
		return Instants{Unit: Milliseconds}.number(inner)
	}
	if strings.Trim(trimmed, "+-.0123456789") == "" && !strings.ContainsAny(strings.TrimLeft(trimmed, "+-"), "+-") &&
		strings.Count(trimmed, ".") < 2 {
		return r.number(trimmed)
	}
	return r.spelled(s)
}

// milliseconds converts n units to milliseconds, rounded down. ok is false if the result is out of range.
func (u TimeUnit) milliseconds(n int64) (ms int64, ok bool) {
	switch per := timeUnits[u].perSecond; {
	case per < 1000:
		return n * 1000, n <= math.MaxInt64/1000 && n >= math.MinInt64/1000
	default:
		return FloorDiv(n, per/1000), true
	}
}

// FloorDiv returns the quotient, rounded down. The divisor is positive.
func FloorDiv(n, by int64) int64 {
	q := n / by
	if n%by < 0 {
		q--
	}
	return q
}

// number converts a decimal number without an exponent. It reads the digits without converting them to a float64, so
// that fractions of seconds result in exact milliseconds.
func (r Instants) number(text string) (ms int64, err error) {
	refused := func(reason string) (int64, error) {
		return 0, &NoInstant{Value: Excerpt(text), Reason: reason}
	}
	whole, fraction, dotted := strings.Cut(text, ".")
	fraction = strings.TrimRight(fraction, "0")
	n, parseErr := strconv.ParseInt(whole, 10, 64)
	switch {
	case errors.Is(parseErr, strconv.ErrRange):
		return refused("is out of range")
	case parseErr != nil:
		return refused(notATime)
	case r.Unit == UnstatedUnit && fraction != "":
		e := &NoInstant{Value: text, Reason: "is not a whole number of milliseconds"}
		e.Unit = ApparentUnit(StringValue(text))
		return 0, e
	case r.Unit == UnstatedUnit && !dotted && compactDate(whole):
		return 0, &NoInstant{Value: Excerpt(text), Reason: dateOrNumber, Formats: formatsOf(text)}
	}
	ms, ok := r.Unit.milliseconds(n)
	if !ok {
		return refused("is out of range in " + r.Unit.String())
	}
	if r.Unit == Seconds {
		part, _ := strconv.ParseInt((fraction + "000")[:3], 10, 64)
		rest := len(fraction) > 3
		if text[0] != '-' {
			return ms + part, nil
		}
		ms -= part
		if rest {
			ms--
		}
		return ms, nil
	}
	// For smaller units than seconds, the fraction only matters for negative numbers, which are rounded down.
	if text[0] == '-' && fraction != "" && n%(timeUnits[r.Unit].perSecond/1000) == 0 {
		ms--
	}
	return ms, nil
}

// compactDate reports whether digits are a plausible date such as 20240305, optionally followed by a time such as
// 140700.
func compactDate(digits string) bool {
	if len(digits) != 8 && len(digits) != 14 {
		return false
	}
	year, month, day := twoDigits(digits, 0), twoDigits(digits, 4), twoDigits(digits, 6)
	date := (year == 19 || year == 20) && month >= 1 && month <= 12 && day >= 1 && day <= 31
	return date && (len(digits) == 8 ||
		twoDigits(digits, 8) < 24 && twoDigits(digits, 10) < 60 && twoDigits(digits, 12) < 60)
}

// Excerpt quotes at most 40 characters of a text for a message.
func Excerpt(text string) string {
	const most = 40
	count := 0
	for at := range text {
		if count++; count > most {
			return strconv.Quote(text[:at]) + "…"
		}
	}
	return strconv.Quote(text)
}

// ParseTimeOfDay parses a time of day such as 14:07 or 14:07:00.250. The result is in milliseconds since midnight.
func ParseTimeOfDay(text string) (ms int64, ok bool) {
	p := timeParser{rest: text}
	if len(text) > maxTimeText || p.clock() != "" || p.rest != "" || !strings.Contains(text, ":") || p.hour > 23 ||
		p.minute > 59 || p.second > 59 {
		return 0, false
	}
	return int64((p.hour*60+p.minute)*60+p.second)*1000 + int64(p.ms), true
}

// plainSpaces replaces the spaces of typography, which Java and browsers write before AM and PM, by plain ones.
var plainSpaces = strings.NewReplacer("\u00a0", " ", "\u2009", " ", "\u202f", " ")

// PlainTime rewrites a time in one of the notations of Instants as "2024-03-05 14:07:00.250 +01:00". It keeps the time
// of day, all digits of the fraction, and the offset or the name of the zone if there is one. ok is false for other
// texts, and for numbers.
func PlainTime(s string) (plain string, ok bool) {
	s = strings.TrimSpace(plainSpaces.Replace(s))
	if strings.HasPrefix(s, "/Date(") {
		ms, err := Instants{}.Text(s)
		return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04:05.000 -07:00"), err == nil
	}
	p := timeParser{rest: s}
	if p.parse() != "" {
		return "", false
	}
	zone := p.zoneName
	if p.zoned {
		zone = time.Time{}.In(time.FixedZone("", p.offset*60)).Format("-07:00")
	}
	plain = fmt.Sprintf("%04d-%02d-%02d %02d:%02d:%02d%s %s", p.year, p.month, p.day, p.hour, p.minute, p.second,
		p.fraction, zone)
	return strings.TrimSpace(plain), true
}

// spelled parses the notations that ParseTime does not accept.
func (r Instants) spelled(s string) (ms int64, err error) {
	p := timeParser{rest: strings.TrimSpace(plainSpaces.Replace(s))}
	if reason := p.parse(); reason != "" {
		return 0, &NoInstant{Value: Excerpt(s), Reason: reason, Formats: formatsOf(s)}
	}
	seconds := int64(daysSinceEpoch(p.year, p.month, p.day)*24+p.hour)*3600 + int64(p.minute*60+p.second)
	switch {
	case p.zoned:
		seconds -= int64(p.offset) * 60
	case p.zoneName != "":
		zone, err := namedZone(p.zoneName)
		if err != nil {
			return 0, &NoInstant{Value: Excerpt(s), Reason: "has a time zone that does not exist"}
		}
		seconds = InZone(seconds, zone)
	case r.Zone == nil:
		return 0, &NoInstant{Value: Excerpt(s), Reason: "has no time zone, like Z or +01:00", NoZone: true}
	default:
		seconds = InZone(seconds, r.Zone)
	}
	return seconds*1000 + int64(p.ms), nil
}
