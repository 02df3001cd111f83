package jsontext

import (
	"encoding/binary"
	"encoding/hex"
	"math/bits"
	"unicode/utf16"
	"unicode/utf8"
)

const (
	ones  = 0x0101010101010101
	highs = 0x8080808080808080
)

// stops finds the first byte of w (in little-endian order) that has to be escaped in a string or is outside ASCII. The
// lowest set bit of the result is the high bit of this byte. Higher bits may be wrong. The result is 0 if and only if
// there is no such byte.
func stops(w uint64) uint64 { return escaped(w) | w&highs }

// escaped is like stops, but only finds quotation marks, backslashes and control characters.
func escaped(w uint64) uint64 {
	quote := w ^ ones*'"'
	slash := w ^ ones*'\\'
	return ((quote-ones)&^quote | (slash-ones)&^slash | (w-ones*' ')&^w) & highs
}

// SkipPlain returns the index of the first byte at or after i that has to be escaped in a string or is outside ASCII;
// len(b) if there is none.
func SkipPlain(b []byte, i int) int {
	for ; len(b)-i >= 8; i += 8 {
		if stop := stops(binary.LittleEndian.Uint64(b[i:])); stop != 0 {
			return i + bits.TrailingZeros64(stop)>>3
		}
	}
	for i < len(b) && b[i] >= ' ' && b[i] < utf8.RuneSelf && b[i] != '"' && b[i] != '\\' {
		i++
	}
	return i
}

// SkipText is like SkipPlain, but does not stop at bytes outside ASCII.
func SkipText(b []byte, i int) int {
	for ; len(b)-i >= 8; i += 8 {
		if stop := escaped(binary.LittleEndian.Uint64(b[i:])); stop != 0 {
			return i + bits.TrailingZeros64(stop)>>3
		}
	}
	for i < len(b) && b[i] >= ' ' && b[i] != '"' && b[i] != '\\' {
		i++
	}
	return i
}

// zeros returns a word that has the high bit set for each byte of x that is 0, and no other bits.
func zeros(x uint64) uint64 {
	const lows = ones * 0x7F
	return ^((x&lows + lows) | x | lows)
}

// EscapedMore returns the number of bytes by which escaping makes b longer in a JSON string. Quotation marks,
// backslashes and control characters are escaped, with the short form such as \n if there is one.
func EscapedMore(b []byte) (more int) {
	for ; len(b) >= 8; b = b[8:] {
		w := binary.LittleEndian.Uint64(b)
		more += bits.OnesCount64(zeros(w^ones*'"') | zeros(w^ones*'\\'))
		for controls := zeros(w & (ones * 0xE0)); controls != 0; controls &= controls - 1 {
			more += escapeMore(b[bits.TrailingZeros64(controls)>>3])
		}
	}
	for _, c := range b {
		more += escapeMore(c)
	}
	return more
}

func escapeMore(c byte) int {
	switch {
	case c == '"', c == '\\', c == '\n', c == '\r', c == '\t', c == '\b', c == '\f':
		return 1
	case c < ' ':
		return len(`\u0000`) - 1
	}
	return 0
}

// SkipString validates the string whose opening quotation mark is b[i-1]. It returns the index after the closing
// quotation mark, and whether the string contains an escape.
func SkipString(b []byte, i int, f *Fault) (end int, escaped bool) {
	start := i - 1
	for {
		for len(b)-i >= 8 {
			stop := stops(binary.LittleEndian.Uint64(b[i:]))
			if stop != 0 {
				i += bits.TrailingZeros64(stop) >> 3
				break
			}
			i += 8
		}
		if i >= len(b) {
			return f.set(start, "a string without its closing quotation mark"), false
		}
		switch c := b[i]; {
		case c == '"':
			return i + 1, escaped
		case c == '\\':
			escaped = true
			if i = skipEscape(b, i, f); i < 0 {
				return -1, false
			}
		case c < ' ':
			return f.set(i, "a control character inside a string"), false
		case c < utf8.RuneSelf:
			i++
		default:
			if i = skipRunes(b, i, f); i < 0 {
				return -1, false
			}
		}
	}
}

// String returns the content of the string that begins at b[i], without escapes, and the index after it. Text without
// escapes is a view of b. end is -1 if the string is invalid.
func String(b []byte, i int, f *Fault) (text []byte, end int) {
	end, escaped := SkipString(b, i+1, f)
	if end < 0 {
		return nil, -1
	}
	text = b[i+1 : end-1]
	if escaped {
		text = AppendUnescaped(nil, text)
	}
	return text, end
}

// skipRunes skips and validates a sequence of characters outside ASCII.
func skipRunes(b []byte, i int, f *Fault) int {
	for i < len(b) && b[i] >= utf8.RuneSelf {
		r, n := utf8.DecodeRune(b[i:])
		if r == utf8.RuneError && n == 1 {
			return f.set(i, "invalid UTF-8 inside a string, perhaps of a code page such as Latin-1")
		}
		i += n
	}
	return i
}

// skipEscape skips and validates the escape that starts with the backslash b[i]. It skips both halves of a surrogate
// pair.
func skipEscape(b []byte, i int, f *Fault) int {
	if i+1 >= len(b) {
		return f.set(i, "an incomplete escape sequence")
	}
	switch b[i+1] {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		return i + 2
	case 'u':
	default:
		return f.set(i, "an unknown escape inside a string")
	}
	unit := hex4(b, i+2)
	switch {
	case unit < 0:
		return f.set(i, `\u without four hexadecimal digits`)
	case unit < 0xD800 || unit > 0xDFFF:
		return i + 6
	case unit <= 0xDBFF && i+7 < len(b) && b[i+6] == '\\' && b[i+7] == 'u':
		if low := hex4(b, i+8); low >= 0xDC00 && low <= 0xDFFF {
			return i + 12
		}
	}
	return f.set(i, "an unpaired surrogate escape")
}

// hex4 returns the value of the four hexadecimal digits at b[i], or -1.
func hex4(b []byte, i int) int {
	var unit [2]byte
	if n, _ := hex.Decode(unit[:], b[min(i, len(b)):min(i+4, len(b))]); n < len(unit) {
		return -1
	}
	return int(binary.BigEndian.Uint16(unit[:]))
}

// AppendUnescaped appends a string without its escapes. body is the text between the quotation marks, which SkipString
// must have accepted.
func AppendUnescaped(dst, body []byte) []byte {
	for i := 0; i < len(body); {
		if body[i] != '\\' {
			from := i
			for i < len(body) && body[i] != '\\' {
				i++
			}
			dst = append(dst, body[from:i]...)
			continue
		}
		c := body[i+1]
		i += 2
		if c != 'u' {
			dst = append(dst, unescapeByte(c))
			continue
		}
		r := rune(hex4(body, i))
		i += 4
		if utf16.IsSurrogate(r) {
			r = utf16.DecodeRune(r, rune(hex4(body, i+2)))
			i += 6
		}
		dst = utf8.AppendRune(dst, r)
	}
	return dst
}

func unescapeByte(c byte) byte {
	switch c {
	case 'b':
		return '\b'
	case 'f':
		return '\f'
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 't':
		return '\t'
	}
	return c
}
