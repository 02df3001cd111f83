package jsontext

import "bytes"

// DecimalMark precedes the decimals in the text of Objects and Arrays (see codecs.AppendElement). JSON allows it there
// as white space.
const DecimalMark = '\r'

// Compact appends valid JSON text to dst without the white space outside strings. For invalid text the result is
// undefined, but Compact does not panic.
func Compact(dst, src []byte) []byte { return compact(dst, src, false, false) }

// CompactMarked is like Compact, but keeps the marks of decimals and details.
func CompactMarked(dst, src []byte) []byte { return compact(dst, src, true, true) }

// CompactDetailed is like Compact, but keeps the marks of details.
func CompactDetailed(dst, src []byte) []byte { return compact(dst, src, false, true) }

func compact(dst, src []byte, decimals, details bool) []byte {
	from := 0
	for i := 0; i < len(src); {
		switch src[i] {
		case '"':
			i = closingQuote(src, i+1)
		case ' ', '\n', '\r', '\t':
			dst = append(dst, src[from:i]...)
			i = SkipSpace(src, i)
			from = i
			if details {
				dst = AppendDetail(dst, DetailAt(src, i))
			}
			if decimals && IsMarked(src, i) {
				from--
			}
		default:
			i++
		}
	}
	return append(dst, src[from:]...)
}

// IsMarked reports whether there is a number with a DecimalMark at b[i].
func IsMarked(b []byte, i int) bool {
	return i > 0 && i < len(b) && b[i-1] == DecimalMark && (b[i] == '-' || b[i]-'0' <= 9)
}

// closingQuote returns the index after the quotation mark that ends the string whose
// body starts at b[i].
func closingQuote(b []byte, i int) int {
	for {
		n := bytes.IndexByte(b[i:], '"')
		if n < 0 {
			return len(b)
		}
		slashes := i + n
		for slashes > i && b[slashes-1] == '\\' {
			slashes--
		}
		end := i + n + 1
		if (i+n-slashes)%2 == 0 {
			return end
		}
		i = end
	}
}
