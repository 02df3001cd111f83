package postgres

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"leat/codecs"
	"leat/connectors/sinks/internal/rawjson"
)

// Rows are sent as JSON, and json_to_recordset reads each value with the input function of the column's type. So a
// text that is too long is refused, where a cast would cut it. This file converts the values whose notation in a row
// differs from that of Postgres. All values are valid JSON without white space around them.

// hasNUL reports whether a string in the value has the character U+0000.
func hasNUL(value []byte) bool {
	for {
		i := bytes.IndexByte(value, '\\')
		if i < 0 || bytes.HasPrefix(value[i:], []byte(`\u0000`)) {
			return i >= 0
		}
		value = value[i+2:]
	}
}

func (c *tableColumn) isJSON() bool { return c.Scalar == "json" || c.Scalar == "jsonb" }

// appendValue appends the JSON from which Postgres reads a value for the column.
func (c *tableColumn) appendValue(dst, value []byte) (_ []byte, err error) {
	switch {
	case !c.Array:
		return c.appendScalar(dst, value)
	case value[0] != '[':
		return append(dst, value...), nil // null, or an array in the notation of Postgres
	case c.isJSON():
		return codecs.AppendJSONString(dst, documentArray(value)), nil
	}
	dst = append(dst, '[')
	first := len(dst)
	codecs.EachPart(value, func(_, element []byte) {
		if len(dst) > first {
			dst = append(dst, ',')
		}
		if err == nil && element[0] == '[' {
			dst, err = c.appendValue(dst, element)
		} else if err == nil {
			dst, err = c.appendScalar(dst, element)
		}
	})
	return append(dst, ']'), err
}

func (c *tableColumn) appendScalar(dst, value []byte) ([]byte, error) {
	switch {
	case rawjson.IsNull(value):
	case c.Category == "D" && rawjson.IsNumber(value):
		return appendTime(dst, string(value), c.Scalar)
	case c.Scalar == "bytea":
		data, err := base64.StdEncoding.DecodeString(rawjson.Text(value))
		if err != nil {
			return dst, errors.New("a value for a column of type bytea has to be bytes, or text in base64")
		}
		return append(hex.AppendEncode(append(dst, `"\\x`...), data), '"'), nil
	case c.Category == "V" && rawjson.IsBool(value): // Debezium sends bit(1) as a boolean
		return append(dst, map[byte]string{'t': `"1"`, 'f': `"0"`}[value[0]]...), nil
	case c.Scalar == "hstore" && value[0] == '{':
		return codecs.AppendJSONString(dst, hstoreText(value)), nil
	case (c.Scalar == "int8" || c.Scalar == "int4" || c.Scalar == "int2") && rawjson.IsNumber(value):
		if bytes.ContainsAny(value, ".eE") {
			return append(dst, wholeNumber(string(value))...), nil
		}
	}
	return append(dst, value...), nil
}

// significand splits a JSON number into its digits without zeros at either end, and their power of ten.
func significand(number string) (digits string, power int) {
	number, exponent, _ := strings.Cut(strings.ToLower(strings.TrimPrefix(number, "-")), "e")
	whole, fraction, _ := strings.Cut(number, ".")
	shift, _ := strconv.ParseInt(exponent, 10, 16) // 0 without an exponent; the limit if it is out of range
	all := strings.TrimLeft(whole+fraction, "0")
	if digits = strings.TrimRight(all, "0"); digits == "" {
		return "", 0
	}
	return digits, int(shift) - len(fraction) + len(all) - len(digits)
}

// wholeNumber returns 12 for 12.0 and for 1.2e1. It returns numbers with a fraction as they are.
func wholeNumber(number string) string {
	digits, power := significand(number)
	switch {
	case digits == "":
		return "0"
	case power < 0 || power > 19:
		return number
	case number[0] == '-':
		digits = "-" + digits
	}
	return digits + strings.Repeat("0", power)
}

// appendTime appends a number of milliseconds since 1970 as a string for a column of a date or time type.
func appendTime(dst []byte, number, scalar string) ([]byte, error) {
	const most = 1 << 53 // about the year 287,000
	ms, err := strconv.ParseFloat(number, 64)
	if err != nil || math.Abs(ms) > most {
		return dst, fmt.Errorf("%s is out of range for milliseconds since 1970", codecs.Excerpt(number))
	}
	whole := math.Floor(ms)
	t := time.UnixMilli(int64(whole)).Add(time.Duration(math.Round((ms-whole)*1000)) * time.Microsecond).UTC()
	dst = append(dst, '"')
	if scalar == "time" || scalar == "timetz" {
		return append(t.AppendFormat(dst, "15:04:05.999999-07"), '"'), nil
	}
	year, era := t.Year(), `"`
	if year < 1 {
		year, era = 1-year, ` BC"`
	}
	return append(t.AppendFormat(fmt.Appendf(dst, "%04d", year), "-01-02 15:04:05.999999-07"), era...), nil
}

// doubleQuoted returns an element of an array or of an hstore in the notation of Postgres.
func doubleQuoted(text string) string {
	return `"` + strings.ReplaceAll(strings.ReplaceAll(text, `\`, `\\`), `"`, `\"`) + `"`
}

// documentArray returns an array of JSON documents in the notation of Postgres. In JSON, a document that is an array
// would be taken for another dimension.
func documentArray(value []byte) string {
	var elements []string
	codecs.EachPart(value, func(_, element []byte) {
		if rawjson.IsNull(element) {
			elements = append(elements, "NULL")
		} else {
			elements = append(elements, doubleQuoted(string(element)))
		}
	})
	return "{" + strings.Join(elements, ",") + "}"
}

func hstoreText(object []byte) string {
	var pairs []string
	codecs.EachPart(object, func(name, value []byte) {
		text := "NULL"
		if !rawjson.IsNull(value) {
			text = doubleQuoted(rawjson.Text(value))
		}
		pairs = append(pairs, doubleQuoted(string(name))+"=>"+text)
	})
	return strings.Join(pairs, ",")
}
