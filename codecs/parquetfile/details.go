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
		if d == 0 && value[0] != '{' && value[0] != '[' {
			return append(dst, value...)
		}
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
		return c.appendTime(dst, value, d)
	}
	return codecs.AppendWithoutDetails(dst, value)
}

// appendTime appends milliseconds or a text, with the microseconds of d, as a string that rowGroup.fromText reads.
func (c *Column) appendTime(dst, value []byte, d codecs.Detail) []byte {
	if value[0] == '"' {
		return append(dst, d.WithMicros(value)...)
	}
	ms, err := strconv.ParseInt(view(value), 10, 64)
	t := time.UnixMilli(ms).Add(time.Duration(d.Nanos()).Truncate(time.Microsecond)).UTC()
	switch year := t.Year(); {
	case err != nil:
	case c.Type == Time && ms >= 0 && ms < dayMs:
		return t.AppendFormat(dst, `"15:04:05.000000"`)
	case c.Type != Time && year >= 0 && year <= 9999:
		return append(t.AppendFormat(append(dst, '"'), time.RFC3339Nano), '"')
	}
	return codecs.AppendWithoutDetails(dst, value)
}
