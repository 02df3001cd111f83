package settings

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"leat/codecs"
	"leat/queries/sql/sqltime"
	"leat/queries/sql/sqltype"
)

// domain has the values that a setting takes.
type domain struct {
	typ     string   // as in pg_settings.vartype
	accept  acceptor // nil if the setting cannot be changed
	choices []string // of an enum
	unit    string
}

// acceptor returns a value as SHOW has it, and stores its meaning in next.
type acceptor func(next *Values, value string) (shown string, ok bool)

var (
	anything     = text(func(_ *Values, value string) (string, bool) { return value, true })
	boolean      = domain{typ: "bool", accept: onOrOff}
	milliseconds = domain{typ: "integer", accept: timeout, unit: "ms"}

	isolationLevels = oneOf(string(Serializable), string(RepeatableRead), "read committed", "read uncommitted")
)

func constant(typ string) domain { return domain{typ: typ} }

func text(accept acceptor) domain { return domain{typ: "string", accept: accept} }

func oneOf(values ...string) domain {
	return domain{typ: "enum", choices: values, accept: func(_ *Values, value string) (string, bool) {
		value = strings.ToLower(value)
		return value, slices.Contains(values, value)
	}}
}

func integers(values ...string) domain {
	return domain{typ: "integer", accept: oneOf(values...).accept}
}

// always returns the domain of a boolean that has only one supported value, in any of its spellings.
func always(supported string) domain {
	return domain{typ: "bool", accept: func(next *Values, value string) (string, bool) {
		shown, ok := onOrOff(next, value)
		return shown, ok && shown == supported
	}}
}

// locales accepts some locales with any encoding.
func locales(names ...string) domain {
	return text(func(_ *Values, value string) (string, bool) {
		name, _, _ := strings.Cut(strings.ToLower(value), ".")
		return value, slices.Contains(names, name)
	})
}

func intervalStyles() domain {
	d := oneOf("postgres", "iso_8601")
	known := d.accept
	d.accept = func(next *Values, value string) (string, bool) {
		shown, ok := known(next, value)
		next.style.ISOIntervals = shown == "iso_8601"
		return shown, ok
	}
	return d
}

func sameUser(v *Values, value string) (string, bool) { return value, value == v.user }

func onOrOff(_ *Values, value string) (string, bool) {
	v, err := sqltype.Of(sqltype.Bool).Parse(value)
	if v.Bool() {
		return "on", true
	}
	return "off", err == nil
}

// words returns the parts of a text in lower case, without some of them.
func words(text, separators string, without ...string) []string {
	all := strings.FieldsFunc(strings.ToLower(text), func(c rune) bool { return strings.ContainsRune(separators, c) })
	return slices.DeleteFunc(all, func(word string) bool { return slices.Contains(without, word) })
}

func encoding(_ *Values, value string) (string, bool) {
	name := strings.Join(words(value, `-_' `), "")
	if name == "sqlascii" {
		return "SQL_ASCII", true
	}
	return "UTF8", name == "utf8" || name == "unicode"
}

func dateStyle(_ *Values, value string) (string, bool) {
	return "ISO, MDY", len(words(value, ", ", "iso", "mdy", "us")) == 0
}

func timeout(next *Values, value string) (shown string, ok bool) {
	names, lengths := []string{"ms", "s", "min", "h", "d"}, []int64{1, 1000, 60_000, 3_600_000, 86_400_000}
	number := strings.TrimRight(value, "dhimns ")
	n, err := strconv.ParseFloat(number, 64)
	unit := slices.Index(names, cmp.Or(strings.TrimSpace(value[len(number):]), "ms"))
	if err != nil || unit < 0 || !(n >= 0 && n*float64(lengths[unit]) <= math.MaxInt32) {
		return "", false
	}
	ms := int64(math.Round(n * float64(lengths[unit])))
	next.timeout, shown = time.Duration(ms)*time.Millisecond, "0"
	for i, length := range lengths {
		if ms > 0 && ms%length == 0 {
			shown = fmt.Sprint(ms/length, names[i])
		}
	}
	return shown, true
}

// timeZone prefers the name of a zone to an abbreviation, so that CET has summer time, unlike in AT TIME ZONE.
func timeZone(next *Values, value string) (string, bool) {
	if seconds, ok := secondsEast(value); ok {
		n := max(seconds, -seconds)
		offset := fmt.Sprintf("%02d:%02d:%02d", n/3600, n/60%60, n%60)
		offset = strings.TrimSuffix(strings.TrimSuffix(offset, ":00"), ":00")
		value = "<+" + offset + ">-" + offset
		if seconds < 0 {
			value = "<-" + offset + ">+" + offset
		}
	}
	zone, err := sqltime.Zone(value[strings.IndexByte(value, '>')+1:])
	if err != nil {
		return "", false
	}
	if named, ok := codecs.LookupZone(strings.ToUpper(value)); ok && !strings.ContainsAny(value, "+-") {
		zone = named
	}
	offset, err := sqltime.FixedOffset(zone)
	next.style.Zone = zone
	if offset == 0 && err == nil {
		next.style.Zone = nil
	}
	return cmp.Or(zone.String(), value), max(offset, -offset) < 16*3600
}

// secondsEast reads a time zone that is given as a number of hours, or as in INTERVAL '05:30'.
func secondsEast(value string) (seconds int64, ok bool) {
	quoted, isInterval := strings.CutPrefix(strings.ToLower(value), "interval")
	if !isInterval {
		hours, err := strconv.ParseFloat(value, 64)
		return int64(math.Round(hours * 3600)), err == nil && math.Abs(hours) < 24
	}
	v, err := sqltype.Of(sqltype.Interval).Parse(strings.Trim(quoted, "' "))
	x, _ := sqltype.Interval.Temporal().Read(v) // it fails only after an error
	return x.Micros / sqltime.Second, err == nil && x.Months == 0 && x.Days == 0 && x.Infinite == 0
}
