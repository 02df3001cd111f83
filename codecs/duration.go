package codecs

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

const msPerDay = 24 * 60 * 60 * 1000

// durationUnits are the units of a duration, in the order they are written.
var durationUnits = [...]struct {
	name string
	ms   int64
}{{"d", msPerDay}, {"h", 60 * 60 * 1000}, {"m", 60 * 1000}, {"s", 1000}, {"ms", 1}}

// ErrDuration says how a duration is written.
var ErrDuration = errors.New(`a duration has to be like "90s", "1h30m", "500ms" or "2d", or an integer of milliseconds`)

// unitNamed returns the short name of a unit, which may be written in full, as in 5 minutes.
func unitNamed(name string) string {
	switch strings.ToLower(name) {
	case "day", "days":
		return "d"
	case "hour", "hours", "hr", "hrs":
		return "h"
	case "minute", "minutes", "min", "mins":
		return "m"
	case "second", "seconds", "sec", "secs":
		return "s"
	case "millisecond", "milliseconds", "millis":
		return "ms"
	}
	return name
}

// ParseDuration reads a duration such as 90s, 1h30m, 1.5s or 2d, in milliseconds. A
// day is 24 hours. Units are d, h, m, s and ms, also written out, each at most once and from
// large to small; a fraction must come to whole milliseconds. A duration is not negative.
func ParseDuration(text string) (ms int64, err error) {
	rest, unit := strings.TrimSpace(text), 0
	if rest == "" {
		return 0, ErrDuration
	}
	if rest[0] == '-' {
		return 0, errors.New("a duration cannot be negative")
	}
	for rest != "" {
		digits := strings.IndexFunc(rest, func(r rune) bool { return (r < '0' || r > '9') && r != '.' })
		if digits < 0 {
			return 0, fmt.Errorf(`%q has no unit: write "90s", "1h30m", "500ms" or "2d"`, text)
		}
		if digits == 0 {
			return 0, ErrDuration
		}
		number := rest[:digits]
		rest = strings.TrimLeft(rest[digits:], " ")
		letters := strings.IndexFunc(rest, func(r rune) bool { return r|0x20 < 'a' || r|0x20 > 'z' })
		if letters < 0 {
			letters = len(rest)
		}
		name := unitNamed(rest[:letters])
		rest = strings.TrimLeft(rest[letters:], " ")
		for unit < len(durationUnits) && durationUnits[unit].name != name {
			unit++
		}
		if unit == len(durationUnits) {
			return 0, ErrDuration
		}
		part, err := scaleDecimal(number, durationUnits[unit].ms)
		if err != nil {
			return 0, err
		}
		unit++
		if ms > math.MaxInt64-part {
			return 0, ErrDurationTooLong
		}
		ms += part
	}
	if ms > MaxDurationMs {
		return 0, ErrDurationTooLong
	}
	return ms, nil
}

// MaxDurationMs keeps sums of durations and event times far from overflow: about
// 10,000 years.
const MaxDurationMs = 10_000 * 366 * msPerDay

// ErrDurationTooLong is the error for a duration above MaxDurationMs.
var ErrDurationTooLong = errors.New("a duration cannot be longer than 10,000 years")

// scaleDecimal returns number × unit, exactly.
func scaleDecimal(number string, unit int64) (int64, error) {
	whole, fraction, dotted := strings.Cut(number, ".")
	if whole == "" || dotted && fraction == "" || strings.Contains(fraction, ".") {
		return 0, ErrDuration
	}
	w, err := strconv.ParseInt(whole, 10, 64)
	if err != nil || w > math.MaxInt64/unit {
		return 0, ErrDurationTooLong
	}
	ms := w * unit
	scale := unit
	for _, digit := range fraction {
		if (scale == 0 || scale%10 != 0) && digit != '0' {
			return 0, errors.New("a duration has to be a whole number of milliseconds")
		}
		scale /= 10
		ms += int64(digit-'0') * scale
	}
	return ms, nil
}

// FormatDuration writes milliseconds so that ParseDuration reads them back.
func FormatDuration(ms int64) string {
	if ms == 0 {
		return "0s"
	}
	var b []byte
	for _, unit := range durationUnits {
		if n := ms / unit.ms; n > 0 {
			b = strconv.AppendInt(b, n, 10)
			b = append(b, unit.name...)
			ms %= unit.ms
		}
	}
	return string(b)
}
