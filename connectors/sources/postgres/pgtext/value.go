package pgtext

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"strconv"
	"unicode/utf8"

	"leat/codecs"
	"leat/codecs/decimal"
	"leat/queries/source/store"
)

// AppendValue appends the JSON for a member of a row. text is not NULL: the caller writes null for that. The result is
// always valid in a record, because a value that does not fit the form of its type becomes a string with the text.
// AppendValue allocates only to grow dst, and text must not be in the unused capacity of dst.
func AppendValue(dst []byte, t Type, text []byte) []byte {
	if !t.Array {
		return appendElement(dst, t, text, 1)
	}
	if result, ok := appendArray(dst, t, text); ok {
		return result
	}
	return appendText(dst, text)
}

// appendScalar appends a value that is not an array. depth is the number of arrays and objects around it.
func appendScalar(dst []byte, t store.Type, text []byte, depth int) []byte {
	result, ok := dst, false
	switch t {
	case store.Int, store.Float:
		if isFinite(text) {
			return append(dst, text...)
		}
	case store.Decimal:
		if isDecimal(text) {
			return append(dst, text...)
		}
	case store.Bool:
		if len(text) == 1 {
			return strconv.AppendBool(dst, text[0] == 't')
		}
	case store.Timestamp:
		result, ok = appendTimestamp(dst, text)
	case store.Bytes:
		result, ok = appendBytes(dst, text)
	case store.JSON:
		result, ok = codecs.AppendEmbedded(dst, text, depth)
	}
	if ok {
		return result
	}
	return appendText(dst, text)
}

// isFinite tells the numbers that Postgres writes, which are all valid in JSON, from NaN and the infinities.
func isFinite(text []byte) bool { return len(text) > 0 && text[len(text)-1]-'0' <= 9 }

// isDecimal reports whether queries can compute with a numeric. Postgres allows many more digits than they do.
func isDecimal(text []byte) bool {
	if len(text) <= decimal.MaxWhole {
		return isFinite(text)
	}
	whole, fraction, _ := bytes.Cut(bytes.TrimPrefix(text, []byte("-")), []byte("."))
	return len(whole) <= decimal.MaxWhole && len(fraction) <= decimal.MaxDigits
}

// appendTimestamp converts a text such as 2026-03-05 09:30:00.25+00, in which the fraction and the zone are optional.
// It refuses infinity, years before 1, which end in BC, and years after 9999.
func appendTimestamp(dst, text []byte) (result []byte, ok bool) {
	const date, seconds, zeros = len("2026-03-05"), len("2026-03-05 09:30:00"), ".000000"
	text = bytes.TrimSuffix(text, []byte("+00"))
	if len(text) < seconds || len(text) > seconds+len(zeros) || text[date] != ' ' || !isFinite(text) ||
		len(text) > seconds && text[seconds] != '.' {
		return dst, false
	}
	from := len(dst) + 1
	dst = append(append(dst, '"'), text...)
	dst[from+date] = 'T'
	return append(append(dst, zeros[len(text)-seconds:]...), 'Z', '"'), true
}

// appendBytes converts a text such as \x00ff to base64.
func appendBytes(dst, text []byte) (result []byte, ok bool) {
	digits, ok := bytes.CutPrefix(text, []byte(`\x`))
	if !ok {
		return dst, false
	}
	var piece [3 * 64]byte // a multiple of 3, so that only the last piece is padded
	dst = append(dst, '"')
	for len(digits) > 0 {
		n, err := hex.Decode(piece[:], digits[:min(len(digits), 2*len(piece))])
		if err != nil {
			return dst, false
		}
		dst, digits = base64.StdEncoding.AppendEncode(dst, piece[:n]), digits[2*n:]
	}
	return append(dst, '"'), true
}

// appendText appends a string. A byte that is not valid UTF-8 becomes U+FFFD followed by its two hexadecimal digits, so
// that texts which differ only in such bytes stay different.
func appendText(dst, text []byte) []byte {
	if utf8.Valid(text) {
		return codecs.AppendJSONText(dst, text)
	}
	dst = append(dst, '"')
	for len(text) > 0 {
		valid := validPrefix(text)
		from := len(dst)
		dst = codecs.AppendJSONText(dst, text[:valid])
		dst = append(dst[:from], dst[from+1:len(dst)-1]...) // without the quotes
		if text = text[valid:]; len(text) > 0 {
			dst, text = hex.AppendEncode(append(dst, "\uFFFD"...), text[:1]), text[1:]
		}
	}
	return append(dst, '"')
}

// validPrefix returns the number of bytes before the first that is not valid UTF-8.
func validPrefix(text []byte) (n int) {
	for n < len(text) {
		r, size := utf8.DecodeRune(text[n:])
		if r == utf8.RuneError && size == 1 {
			break
		}
		n += size
	}
	return n
}
