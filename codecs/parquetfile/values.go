package parquetfile

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"math"
	"strings"
	"time"

	"github.com/parquet-go/parquet-go"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

const (
	dayMs        = 24 * 60 * 60 * 1000
	maxMs        = math.MaxInt64/1000 - 1
	int32Digits  = 9
	int64Digits  = 18 // a decimal with more has 16 bytes
	decimalBytes = 16
)

// scalar converts the value at b[i], which is not null, for a column that has no fields. exact is false if it does not
// fit. v is null then, except for a time, which is cut to microseconds.
func (g *rowGroup) scalar(c *Column, b []byte, i int) (v parquet.Value, end int, exact bool) {
	switch lead := b[i]; {
	case c.Type == JSON:
		end = skip(b, i)
		return parquet.ByteArrayValue(b[i:end]), end, true
	case lead == '"':
		var fault jsontext.Fault
		text, end := jsontext.String(b, i, &fault)
		if c.Type == Text {
			return parquet.ByteArrayValue(text), orEnd(b, end), end >= 0
		}
		v, exact = g.fromText(c, text)
		return v, orEnd(b, end), exact
	case lead == '-' || lead-'0' <= 9:
		n := readNumber(b, i)
		if v, exact = g.fromNumber(c, &n); !exact {
			v = parquet.Value{}
		}
		return v, i + len(n.text), exact
	case c.Type == Bool && (lead == 't' || lead == 'f'):
		return parquet.BooleanValue(lead == 't'), skip(b, i), true
	}
	return v, skip(b, i), false
}

func (g *rowGroup) fromNumber(c *Column, n *number) (v parquet.Value, ok bool) {
	switch c.Type {
	case Double:
		f, ok := n.double()
		return parquet.DoubleValue(f), ok
	case Decimal:
		high, low, ok := n.unscaled(c.Precision, c.Scale)
		if c.Precision <= int32Digits {
			return parquet.Int32Value(int32(low)), ok
		}
		if c.Precision <= int64Digits {
			return parquet.Int64Value(int64(low)), ok
		}
		g.memory = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(g.memory, high), low)
		return parquet.FixedLenByteArrayValue(g.memory[len(g.memory)-decimalBytes:]), ok
	}
	i, ok := n.integer()
	if !ok && (c.Type == Timestamp || c.Type == LocalTimestamp || c.Type == Time) {
		return fromFraction(c, n)
	}
	switch c.Type {
	case Int:
		return parquet.Int64Value(i), ok
	case Timestamp, LocalTimestamp:
		return parquet.Int64Value(i * 1000), ok && i >= -maxMs && i <= maxMs
	case Time:
		return parquet.Int64Value(i * 1000), ok && i >= 0 && i < dayMs
	case Date:
		return parquet.Int32Value(int32(i / dayMs)), ok && i%dayMs == 0 && i >= -maxMs && i <= maxMs
	}
	return v, false
}

// fromFraction converts milliseconds with a fraction. A small timestamp does not fit, because it probably counts
// seconds.
func fromFraction(c *Column, n *number) (v parquet.Value, exact bool) {
	_, low, ok := n.unscaled(int64Digits, 3)
	micros := int64(low)
	if c.Type == Time {
		return parquet.Int64Value(micros), ok && micros >= 0 && micros < dayMs*1000
	}
	return parquet.Int64Value(micros), ok && codecs.PlausibleUnit(codecs.IntValue(micros)) == codecs.Microseconds
}

func (g *rowGroup) fromText(c *Column, text []byte) (v parquet.Value, exact bool) {
	from := len(g.memory)
	switch c.Type {
	case Bytes:
		if all, err := base64.StdEncoding.AppendDecode(g.memory, text); err == nil {
			g.memory = all
			return parquet.ByteArrayValue(all[from:]), true
		}
	case UUID:
		if len(text) != 36 || text[8] != '-' || text[13] != '-' || text[18] != '-' || text[23] != '-' {
			break
		}
		all, err := hex.AppendDecode(g.memory, []byte(strings.ReplaceAll(view(text), "-", "")))
		if err == nil && len(all)-from == 16 {
			g.memory = all
			return parquet.FixedLenByteArrayValue(all[from:]), true
		}
	case Double: // databases have numbers that JSON lacks
		switch view(text) {
		case "NaN":
			return parquet.DoubleValue(math.NaN()), true
		case "Infinity":
			return parquet.DoubleValue(math.Inf(1)), true
		case "-Infinity":
			return parquet.DoubleValue(math.Inf(-1)), true
		}
	case Date:
		if t, err := time.Parse(time.DateOnly, view(text)); err == nil {
			return parquet.Int32Value(int32(t.UnixMilli() / dayMs)), true
		}
	case Time:
		if t, err := time.Parse(time.TimeOnly, view(text)); err == nil {
			return parquet.Int64Value(t.AddDate(1970, 0, 0).UnixMicro()), t.Nanosecond()%1000 == 0
		}
	case Timestamp, LocalTimestamp:
		t, ok := parseTimestamp(view(text))
		if _, offset := t.Zone(); ok && (offset == 0 || c.Type == Timestamp) {
			return parquet.Int64Value(t.UnixMicro()), t.Nanosecond()%1000 == 0
		}
	}
	return v, false
}

// parseTimestamp reads a time in ISO 8601. Without a zone it is in UTC.
func parseTimestamp(text string) (t time.Time, ok bool) {
	const dateAndTime = len(time.DateTime)
	layout := "2006-01-02T15:04:05"
	switch {
	case len(text) < dateAndTime:
		layout = time.DateOnly
	case strings.ContainsAny(text[dateAndTime:], "Z+-"):
		layout = time.RFC3339
	}
	t, err := time.Parse(layout, strings.Replace(text, " ", "T", 1))
	return t, err == nil
}
