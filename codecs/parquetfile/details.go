package parquetfile

import (
	"slices"
	"strconv"
	"time"

	"leat/codecs"
)

// ResolveDetails appends a row with details (see codecs.AppendDetailed) as plain JSON, in which microseconds, NaN and
// the infinities are strings if their columns can hold them. Other details are dropped, as are those of the members in
// except.
func (s *Schema) ResolveDetails(dst, row []byte, except []string) []byte {
	if row[len(row)-1] != '}' {
		return codecs.AppendWithoutDetails(dst, row)
	}
	return s.resolveParts(dst, row, except)
}

func (c *Column) resolveParts(dst, text []byte, except []string) []byte {
	return codecs.ResolveParts(dst, text, func(dst, name, value []byte, d codecs.Detail) []byte {
		at := 0
		if c.Type != List && c.Type != Map {
			at = c.Position(view(name))
		}
		if at < 0 || slices.Contains(except, view(name)) {
			return codecs.AppendWithoutDetails(dst, value)
		}
		return c.Fields[at].resolve(dst, value, d)
	})
}

func (c *Column) resolve(dst, value []byte, d codecs.Detail) []byte {
	switch {
	case c.Fields != nil && (value[0] == '{' || value[0] == '['):
		return c.resolveParts(dst, value, nil)
	case c.open: // a string would change its type
	case c.Type == Double && d.FloatName() != "":
		return codecs.AppendJSONString(dst, d.FloatName())
	case d.Nanos() != 0 && (c.Type == Timestamp || c.Type == LocalTimestamp || c.Type == Time):
		return append(dst, d.WithMicros(c.timeText(value))...)
	}
	return codecs.AppendWithoutDetails(dst, value)
}

// timeText converts milliseconds to a string that rowGroup.fromText reads. It returns other values as they are.
func (c *Column) timeText(value []byte) []byte {
	ms, err := strconv.ParseInt(view(value), 10, 64)
	switch t := time.UnixMilli(ms).UTC(); {
	case err != nil:
	case c.Type == Time && ms >= 0 && ms < dayMs:
		return t.AppendFormat(nil, `"15:04:05.000"`)
	case c.Type != Time && t.Year() >= 0 && t.Year() <= 9999:
		return t.AppendFormat(nil, `"2006-01-02T15:04:05.000"`)
	}
	return value
}
