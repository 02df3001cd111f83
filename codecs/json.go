package codecs

import (
	"encoding/base64"
	"math"
	"strconv"
	"unicode/utf8"
	"unsafe"

	"leat/codecs/internal/jsontext"
)

// AppendJSON appends v as JSON text without white space outside strings, so the text never contains a line feed.
// Missing, Null, NaN and the infinities are written as null. Numbers keep the notation in which they were read. Other
// Floats have the shortest digits that identify the float64, in the notation of encoding/json (3, 0.1, 1e+21). Bytes
// are a string in standard base64 with padding. The text of Objects and Arrays is copied without its insignificant
// white space.
func AppendJSON(dst []byte, v Value) []byte {
	switch v.Kind {
	case Bool:
		return strconv.AppendBool(dst, v.Num != 0)
	case Int, Float:
		if v.Str != "" {
			if startsWithDetail(v.Str) {
				return AppendJSON(dst, v.WithoutDetail())
			}
			return append(dst, v.Str...)
		}
		if v.Kind == Int {
			return jsontext.AppendInt(dst, int64(v.Num))
		}
		return appendFloat(dst, math.Float64frombits(v.Num))
	case String:
		return AppendJSONString(dst, v.Str)
	case Bytes:
		dst = append(dst, '"')
		dst = base64.StdEncoding.AppendEncode(dst, viewBytes(v.Str))
		return append(dst, '"')
	case Object, Array:
		return jsontext.Compact(dst, viewBytes(v.Str))
	case Uint:
		return strconv.AppendUint(dst, v.Num, 10)
	case Decimal:
		return append(dst, v.Str...)
	}
	return append(dst, "null"...)
}

// AppendElement appends v to the text of an Object or Array that is another Value. Unlike AppendJSON, it marks
// Decimals, so that they are not read as Floats, and keeps details.
func AppendElement(dst []byte, v Value) []byte {
	dst = jsontext.AppendDetail(dst, uint64(v.Detail()))
	switch v.Kind {
	case Object, Array:
		return jsontext.CompactMarked(dst, viewBytes(v.Str))
	case Decimal:
		dst = append(dst, jsontext.DecimalMark)
	}
	return AppendJSON(dst, v)
}

// AppendKeyText appends a value in the notation for keys: strings without quotes and escapes, all others as JSON.
func AppendKeyText(dst []byte, v Value) []byte {
	if v.Kind == String {
		return append(dst, v.Str...)
	}
	return AppendJSON(dst, v.Canonical())
}

// appendFloat appends f in the notation of ECMAScript, as encoding/json does.
func appendFloat(dst []byte, f float64) []byte {
	if short, ok := appendShortFloat(dst, f); ok {
		return short
	}
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return append(dst, "null"...)
	}
	format := byte('f')
	if abs := math.Abs(f); abs != 0 && (abs < 1e-6 || abs >= 1e21) {
		format = 'e'
	}
	dst = strconv.AppendFloat(dst, f, format, -1, 64)
	if n := len(dst); format == 'e' && n >= 4 && dst[n-4] == 'e' && dst[n-3] == '-' && dst[n-2] == '0' {
		dst[n-2] = dst[n-1] // replaces e-09 by e-9
		dst = dst[:n-1]
	}
	return dst
}

// appendShortFloat appends numbers with at most 15 digits, four of them behind the point, as most prices and
// measurements are. No other decimal of so few digits has the same float64, so it is the shortest.
func appendShortFloat(dst []byte, f float64) ([]byte, bool) {
	const scale = 10_000
	abs := math.Abs(f)
	if !(abs < 1e15/scale) {
		return dst, false
	}
	n := int64(abs*scale + 0.5)
	if float64(n)/scale != abs {
		return dst, false
	}
	if math.Signbit(f) {
		dst = append(dst, '-')
	}
	dst = jsontext.AppendInt(dst, n/scale)
	if n %= scale; n == 0 {
		return dst, true
	}
	dst = append(dst, '.', '0'+byte(n/1000), '0'+byte(n/100%10), '0'+byte(n/10%10), '0'+byte(n%10))
	for dst[len(dst)-1] == '0' {
		dst = dst[:len(dst)-1]
	}
	return dst, true
}

const hexDigits = "0123456789abcdef"

// AppendJSONString appends s as a JSON string. It only escapes the quotation mark, the backslash and the control
// characters below U+0020. Each byte of s that is not part of valid UTF-8 is replaced by U+FFFD.
func AppendJSONString(dst []byte, s string) []byte {
	dst, plain := jsontext.AppendPlain(dst, viewBytes(s))
	if plain {
		return dst
	}
	return appendSpecialText(append(dst, '"'), s)
}

// appendSpecialText appends a string with characters that may have to be escaped or replaced, and the closing quotation
// mark.
func appendSpecialText(dst []byte, s string) []byte {
	from, skip, checked := 0, jsontext.SkipPlain, false
	for i := 0; ; {
		if i = skip(viewBytes(s), i); i == len(s) {
			break
		}
		c := s[i]
		if c >= utf8.RuneSelf {
			if !checked {
				checked = true
				if utf8.ValidString(s[i:]) {
					skip = jsontext.SkipText
					continue
				}
			}
			r, n := utf8.DecodeRuneInString(s[i:])
			if r == utf8.RuneError && n == 1 {
				dst = append(dst, s[from:i]...)
				dst = append(dst, "\uFFFD"...)
				from = i + 1
			}
			i += n
			continue
		}
		dst = append(dst, s[from:i]...)
		dst = appendEscape(dst, c)
		i++
		from = i
	}
	dst = append(dst, s[from:]...)
	return append(dst, '"')
}

// AppendJSONText is like AppendJSONString, for a byte slice.
func AppendJSONText(dst, text []byte) []byte { return AppendJSONString(dst, viewString(text)) }

// JSONTextSize returns the number of bytes that AppendJSONText appends.
func JSONTextSize(text []byte) int {
	size := len(`""`) + len(text) + jsontext.EscapedMore(text)
	if utf8.Valid(text) {
		return size
	}
	for i := 0; i < len(text); {
		r, n := utf8.DecodeRune(text[i:])
		if r == utf8.RuneError && n == 1 {
			size += len("\uFFFD") - 1
		}
		i += n
	}
	return size
}

func appendEscape(dst []byte, c byte) []byte {
	switch c {
	case '"', '\\':
		return append(dst, '\\', c)
	case '\n':
		return append(dst, '\\', 'n')
	case '\r':
		return append(dst, '\\', 'r')
	case '\t':
		return append(dst, '\\', 't')
	case '\b':
		return append(dst, '\\', 'b')
	case '\f':
		return append(dst, '\\', 'f')
	}
	return append(dst, '\\', 'u', '0', '0', hexDigits[c>>4], hexDigits[c&15])
}

// viewBytes returns the bytes of s without copying them. They must not be modified.
func viewBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// viewString returns b as a string without copying it. b must not be modified while the string is in use.
func viewString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
