package functions

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"leat/codecs"
)

const (
	literalFormat = "a time format is a literal string, like \"yyyy-MM-dd HH:mm\""
	formats       = "text in a format with the letters of Java, as `\"dd.MM.yyyy HH:mm\"`, and back to milliseconds since 1970"
)

var format = Arg{Name: "format", Kinds: KindText, Literal: literalFormat}

var timeFormats = []*Function{
	{Name: "format_time", Also: "date_format strftime format_timestamp time_format format_date timestamptostring",
		Args: []Arg{moment, format, zone}, Result: KindText, Eval: Prepare(formatTime), Doc: formats},
	{Name: "parse_time", Also: "parse_timestamp stringtotimestamp to_timestamp to_date parse_date strptime",
		Args: []Arg{text("s"), format, zone}, Result: KindInt, Eval: Prepare(parseTime), Doc: formats,
		Type: logical(KindInt, codecs.LogicalTimestamp)},
}

// timeLetters has the layouts of package time for the letters of Java's DateTimeFormatter.
var timeLetters = map[string]string{
	"yyyy": "2006", "uuuu": "2006", "yy": "06", "MMMM": "January", "MMM": "Jan", "MM": "01", "M": "1", "dd": "02",
	"d":   "2",
	"DDD": "002", "EEEE": "Monday", "EEE": "Mon", "E": "Mon", "HH": "15", "hh": "03", "h": "3", "mm": "04", "m": "4",
	"ss": "05", "s": "5", "a": "PM", "XXX": "Z07:00", "XX": "Z0700", "X": "Z07", "xxx": "-07:00", "xx": "-0700",
	"Z": "-0700",
}

// layoutOf converts a format to a layout of package time.
func layoutOf(format string) (layout string, zoned bool, err error) {
	probes := [...]time.Time{
		time.Date(2001, 2, 3, 4, 5, 6, 7e6, time.UTC), time.Date(2019, 11, 23, 19, 47, 58, 123e6, time.UTC),
	}
	var want [len(probes)]string
	add := func(part string, literal bool) {
		layout += part
		for i, t := range probes {
			if literal {
				want[i] += part
			} else {
				want[i] += t.Format(part)
			}
		}
	}
	for rest := format; rest != ""; {
		letter := rest[0]
		n := len(rest) - len(strings.TrimLeft(rest, string(rest[:1])))
		part, isLetter := rest[:n], letter|0x20 >= 'a' && letter|0x20 <= 'z'
		rest = rest[n:]
		known := timeLetters[part]
		switch {
		case letter == '\'' && n > 1:
			add(strings.Repeat("'", n/2), true)
			rest = strings.Repeat("'", n%2) + rest
		case letter == '\'':
			end := strings.Index(strings.ReplaceAll(rest, "''", "\x00\x00"), "'")
			if end < 0 {
				return "", false, errors.New("the format has a ' without another one")
			}
			add(strings.ReplaceAll(rest[:end], "''", "'"), true)
			rest = rest[end+1:]
		case (letter == '.' || letter == ',') && strings.HasPrefix(rest, "S"):
			digits := len(rest) - len(strings.TrimLeft(rest, "S"))
			add(part+strings.Repeat("0", digits), false)
			rest = rest[digits:]
		case known != "":
			add(known, false)
			zoned = zoned || letter|0x20 == 'x' || letter == 'Z'
		case isLetter:
			return "", false, fmt.Errorf("%s has no meaning in a time format, which is like yyyy-MM-dd HH:mm:ss.SSS", part)
		default:
			add(part, true)
		}
	}
	for i, t := range probes {
		if t.Format(layout) != want[i] { // a literal part reads like a layout
			return "", false, fmt.Errorf("the format %q is ambiguous; separate its parts by other characters", format)
		}
	}
	return layout, zoned, nil
}

func formatTime(c Call) (Prepared, error) {
	in, err := c.zone(2)
	if err != nil {
		return nil, err
	}
	layout, _, err := layoutOf(c.Args[1].Str)
	return applied(instants{c.Zone, cmp.Or(in, time.UTC), timeText(layout)}.of), err
}

func parseTime(c Call) (Prepared, error) {
	in, err := c.zone(2)
	if err != nil {
		return nil, err
	}
	layout, zoned, err := layoutOf(c.Args[1].Str)
	if in = cmp.Or(in, c.Zone); err == nil && in == nil && !zoned {
		err = errors.New(`the format has no time zone: name it last, like parse_time(s, "dd.MM.yyyy", "Europe/Berlin")`)
	}
	return applied(func(s codecs.Value) (codecs.Value, error) {
		t, err := time.ParseInLocation(layout, s.Str, cmp.Or(in, time.UTC))
		if err != nil {
			return s, fmt.Errorf("%s is no time in the format %s", codecs.Excerpt(s.Str), c.Args[1].Str)
		}
		return codecs.IntValue(t.UnixMilli()), nil
	}), err
}
