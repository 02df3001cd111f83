package sqltime

import (
	"cmp"
	"strings"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/sql/sqlstate"
)

// Parse reads a date, a timestamp or a time of day.
func Parse(l codecs.Logical, text string) (Value, error) { return ParseIn(l, text, nil) }

// ParseIn is like Parse, with the zone for a text that names none. A nil zone is UTC.
func ParseIn(l codecs.Logical, text string, zone *time.Location) (Value, error) {
	r := reader{logical: l, text: text, rest: strings.Trim(text, spaces)}
	if len(r.rest) > maxTextBytes {
		return Value{}, badSyntax(l, text)
	}
	r.rest = strings.ToLower(r.rest)
	switch sign, word := cutSign(r.rest); {
	case !temporal.HasDate(l):
	case word == "infinity":
		return Value{Infinite: int(sign)}, nil
	case r.rest == "epoch":
		return Value{}, nil
	}
	for r.rest != "" && r.err == nil {
		switch {
		case startsWith(r.rest, digits):
			r.numeric()
		case startsWith(r.rest, letters):
			r.word()
		case startsWith(r.rest, "+-"):
			sign := r.take("+-")
			r.take(spaces)
			r.setZone(Offset(sign + r.take(digits+":")))
		default:
			r.require(r.take(spaces+`,;:()[]"'_/`) != "")
		}
	}
	if r.err != nil {
		return Value{}, r.err
	}
	r.zone = cmp.Or(r.zone, zone)
	return r.value()
}

func badSyntax(l codecs.Logical, text string) error {
	return sqlstate.Errorf(sqlstate.InvalidDatetimeFormat, "invalid input syntax for type %s: %s", l,
		codecs.Excerpt(text))
}

// FieldOutOfRange returns the error for a text with a day or a time that does not exist.
func FieldOutOfRange(text string) error {
	return sqlstate.Errorf(sqlstate.DatetimeFieldOverflow, "date/time field value out of range: %s",
		codecs.Excerpt(text))
}

// reader collects the parts of a time, which may come in many orders. It keeps the first error.
type reader struct {
	logical    codecs.Logical
	text, rest string
	err        error

	date      []string // the numbers of the date, as they are written
	month     int64    // if it is written as a name
	inDate    bool     // the next part follows a separator of the date, so it is no hour, even in 20/Dec/2026:06:30
	julian    bool     // the only number counts days
	clock     clock
	hasClock  bool
	era, half string // ad or bc; am or pm
	zone      *time.Location
}

func (r *reader) take(class string) (run string) {
	run, r.rest = cutWhile(r.rest, class)
	return run
}

func (r *reader) require(ok bool) {
	if !ok && r.err == nil {
		r.err = badSyntax(r.logical, r.text)
	}
}

func (r *reader) setZone(zone *time.Location, err error) {
	r.require(r.zone == nil)
	r.zone, r.err = zone, cmp.Or(r.err, err)
}

func (r *reader) setClock(text string) {
	c, ok := readClock(text, false)
	r.require(ok && !r.hasClock)
	r.clock, r.hasClock = c, true
}

// isOrdinal reports whether the date is a year and a day of that year.
func (r *reader) isOrdinal() bool {
	return r.month == 0 && len(r.date) == 2 && len(r.date[0]) > 2 && len(r.date[1]) == 3 &&
		r.date[1] > "000" && r.date[1] <= "366"
}

func (r *reader) hasDate() bool {
	return len(r.date)+int(min(r.month, 1)) == 3 || r.isOrdinal() || r.julian && len(r.date) == 1
}

// numeric reads a part that begins with a digit.
func (r *reader) numeric() {
	n := r.take(digits)
	beginsDate := len(r.date) > 0 || startsWith(r.rest, "-/") && strings.Count(r.rest, r.rest[:1]) > 1
	switch {
	case startsWith(r.rest, ":") && !r.inDate:
		r.setClock(n + r.take(digits+":."))
	case r.hasDate() || !temporal.HasDate(r.logical) && !beginsDate:
		r.require(r.hasDate() == temporal.HasDate(r.logical))
		r.require(len(n) == len("hhmm") || len(n) == len("hhmmss"))
		if r.err == nil {
			r.setClock(n[:2] + ":" + n[2:4] + ":0" + n[4:] + r.take(digits+"."))
		}
	case len(n) >= len("yymmdd") && len(r.date) == 0 && !r.julian && !startsWith(r.rest, "-/."):
		r.date = []string{n[len(n)-4 : len(n)-2], n[len(n)-2:], n[:len(n)-4]}
	default:
		r.date = append(r.date, n)
		r.separator()
	}
}

// separator skips what stands between two parts of a date.
func (r *reader) separator() {
	r.inDate = !r.hasDate() && r.take("-/.") != "" && startsWith(r.rest, digits+letters)
}

// word reads a part that begins with a letter.
func (r *reader) word() {
	switch word := r.take(letters); word {
	case "at", "on":
	case "t":
		r.require((r.hasDate() || !temporal.HasDate(r.logical)) && startsWith(r.rest, digits))
	case "j":
		r.require(len(r.date) == 0)
		r.julian = true
	case "ad", "bc":
		r.require(r.era == "")
		r.era = word
	case "am", "pm":
		r.require(r.half == "" && !startsWith(r.rest, "-"))
		r.half = word
	case "allballs":
		r.setClock("0:0")
	case "now", "today", "tomorrow", "yesterday":
		r.err = sqlstate.Errorf(sqlstate.FeatureNotSupported, "the time '%s' is not supported", word).
			WithHint("Write now(), current_date, current_date + 1 or current_date - 1.")
	default:
		if month := monthNamed(word); month > 0 {
			r.require(r.month == 0 && !r.hasDate())
			r.month = month
			r.separator()
		} else if !isWeekday(word) {
			more := r.take(letters + digits + "+-/_:")
			zone, err := Zone(word + more)
			r.require(err == nil || more != "" && (r.hasDate() || r.hasClock))
			r.setZone(zone, err)
		}
	}
}

// days returns the date. The year is the first number if that has three digits or more, and otherwise the last one.
func (r *reader) days() (days int64, ok bool) {
	written, others := r.date[0], r.date[1:]
	last := len(r.date) - 1
	if len(written) <= 2 {
		written, others = r.date[last], r.date[:last]
	}
	year, _ := number(written)
	switch {
	case r.julian:
		return year + temporal.FirstDay, true
	case len(written) <= 2 && r.era != "bc":
		year = 1970 + (year+30)%100
	case year == 0:
		return 0, false
	case r.era == "bc":
		year = 1 - year
	}
	month, _ := number(others[0])
	day, _ := number(others[len(others)-1])
	if r.isOrdinal() {
		return DaysOf(year, 1, day), true
	}
	month = cmp.Or(r.month, month)
	return DaysOf(year, month, day), IsDate(year, month, day)
}

func (r *reader) value() (x Value, err error) {
	valid := r.half == "" || r.clock.hour <= 12
	switch r.half {
	case "am":
		r.clock.hour %= 12
	case "pm":
		r.clock.hour = r.clock.hour%12 + 12
	}
	micros, ok := r.clock.length()
	x.Micros = micros
	if ok && r.hasDate() {
		x.Days, ok = r.days()
	} else if ok && r.month == 0 && len(r.date) > 0 && len(r.date[0]) <= 2 {
		month, _ := number(r.date[0])
		ok = IsDate(1, month, 1)
	}
	switch dated := temporal.HasDate(r.logical); {
	case !ok || !valid || micros > Day:
		return x, FieldOutOfRange(r.text)
	case (dated || len(r.date) > 0 || r.month > 0) && !r.hasDate(), !dated && !r.hasClock:
		return x, badSyntax(r.logical, r.text)
	case r.logical == codecs.LogicalDate:
		return Date(x.Days)
	case r.logical == codecs.LogicalLocalTimestamp:
		return Timestamp(x.Days, micros)
	case r.logical == codecs.LogicalTimestamp:
		return Instant(x, r.zone)
	}
	if _, err := FixedOffset(cmp.Or(r.zone, time.UTC)); err != nil && !r.hasDate() {
		return x, badSyntax(r.logical, r.text)
	}
	if r.logical == codecs.LogicalTime {
		return Value{Micros: micros}, nil
	}
	utc, err := Instant(x, r.zone)
	return Value{Micros: micros, Offset: ((x.Days-utc.Days)*Day + micros - utc.Micros) / Second}, err
}
