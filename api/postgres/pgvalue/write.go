// Package pgvalue writes and reads SQL values in the text and the binary format of Postgres's protocol.
//
// The codecs of package pgtype work on the types of Go, which lack some values, such as the numeric 0.00 and a time
// with a zone. So the binary formats are written here, and the tests compare them with Postgres.
package pgvalue

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"strings"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/sql/sqltime"
	"leat/queries/sql/sqltype"
)

const (
	epochDays    = 10_957 // from 1970 to 2000, where the times of Postgres begin
	jsonbVersion = 1
)

// AppendField appends the length of a value and then the value, as in a row.
func AppendField(dst []byte, t sqltype.Type, v codecs.Value, inBinary bool, style sqltype.Style) []byte {
	dst = appendInt(dst, -1, 4)
	start := len(dst)
	switch {
	case v.IsNull():
		return dst
	case inBinary:
		dst = appendBinary(dst, t, v)
	case t.IsInteger():
		dst = strconv.AppendInt(dst, sqltype.Integer(v), 10)
	default:
		dst = append(dst, t.FormatIn(v, style)...)
	}
	binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	return dst
}

// appendInt appends the last bytes of a number.
func appendInt(dst []byte, n int64, size int) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(n)<<(64-8*size))[:len(dst)+size]
}

func appendBinary(dst []byte, t sqltype.Type, v codecs.Value) []byte {
	switch {
	case t.Array:
		return appendArray(dst, t, t.Unpack(v))
	case t.Is(sqltype.Bool):
		return append(dst, byte(v.Num))
	case t.IsInteger():
		return appendInt(dst, sqltype.Integer(v), t.Bits()/8)
	case t.Is(sqltype.Float4):
		return binary.BigEndian.AppendUint32(dst, math.Float32bits(float32(v.AsFloat())))
	case t.Is(sqltype.Float8) && math.IsNaN(v.AsFloat()):
		return appendInt(dst, 0x7ff8<<48, 8)
	case t.Is(sqltype.Float8):
		return binary.BigEndian.AppendUint64(dst, math.Float64bits(v.AsFloat()))
	case t.Is(sqltype.Numeric):
		return appendNumeric(dst, t.Format(v))
	case t.IsTime():
		x, _ := t.Base.Temporal().Read(v) // it is a value of the type
		return appendTime(dst, t.Base, x)
	case t.Is(sqltype.Bytea):
		return append(dst, v.Str...)
	case t.Is(sqltype.UUID):
		dst, _ = hex.AppendDecode(dst, []byte(strings.ReplaceAll(v.Str, "-", ""))) // likewise
		return dst
	case t.Is(sqltype.JSONB):
		dst = append(dst, jsonbVersion)
	case t.Is(sqltype.OID):
		return appendInt(dst, sqltype.Integer(v), 4)
	case t.Is(sqltype.Letter):
		return append(dst, (v.Str + "\x00")[0])
	}
	return append(dst, t.Format(v)...)
}

func appendTime(dst []byte, base sqltype.Base, x temporal.Value) []byte {
	// An infinity has the highest or the lowest number in each field.
	field := func(n int64, size int) {
		if x.Infinite != 0 {
			n = 1<<(8*size-1) - int64(max(x.Infinite, 0))
		}
		dst = appendInt(dst, n, size)
	}
	switch base {
	case sqltype.Date:
		field(x.Days-epochDays, 4)
	case sqltype.Time:
		field(x.Micros, 8)
	case sqltype.TimeTZ:
		field(x.Micros, 8)
		field(-x.Offset, 4)
	case sqltype.Interval:
		field(x.Micros, 8)
		field(x.Days, 4)
		field(x.Months, 4)
	default:
		field((x.Days-epochDays)*sqltime.Day+x.Micros, 8)
	}
	return dst
}

const numericMinus = 0x4000

// numericWords has the signs of the numerics that are not numbers.
var numericWords = map[string]int64{"NaN": 0xc000, "Infinity": 0xd000, "-Infinity": 0xf000}

// appendNumeric appends the number of digits in base 10,000, the exponent of the first, the sign, the decimal places,
// and the digits.
func appendNumeric(dst []byte, text string) []byte {
	sign := numericWords[text]
	if sign != 0 {
		text = ""
	} else if rest, negative := strings.CutPrefix(text, "-"); negative {
		sign, text = numericMinus, rest
	}
	whole, fraction, _ := strings.Cut(text, ".")
	digits := "000"[:-len(whole)&3] + whole + fraction + "000"[:-len(fraction)&3]
	weight := int64((len(whole)+3)/4 - 1)
	for strings.HasPrefix(digits, "0000") {
		digits, weight = digits[4:], weight-1
	}
	for strings.HasSuffix(digits, "0000") {
		digits = digits[:len(digits)-4]
	}
	if digits == "" {
		weight = 0
	}
	for _, n := range [...]int64{int64(len(digits) / 4), weight, sign, int64(len(fraction))} {
		dst = appendInt(dst, n, 2)
	}
	for ; digits != ""; digits = digits[4:] {
		n, _ := strconv.Atoi(digits[:4]) // Format writes no exponent
		dst = appendInt(dst, int64(n), 2)
	}
	return dst
}

func appendArray(dst []byte, t sqltype.Type, a sqltype.Array) []byte {
	var hasNull int64
	if slices.ContainsFunc(a.Elements, codecs.Value.IsNull) {
		hasNull = 1
	}
	dst = appendInt(appendInt(appendInt(dst, int64(len(a.Lengths)), 4), hasNull, 4), int64(t.Element().OID()), 4)
	for _, length := range a.Lengths {
		dst = appendInt(appendInt(dst, int64(length), 4), int64(t.FirstSubscript()), 4)
	}
	for _, element := range a.Elements {
		dst = AppendField(dst, t.Element(), element, true, sqltype.Style{})
	}
	return dst
}
