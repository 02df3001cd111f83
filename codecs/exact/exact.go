// Package exact keeps the long numbers of JSON apart. A decoder reads a number with a fraction or an exponent as a
// Float, which keeps its notation but is compared by about 16 digits.
package exact

import (
	"bytes"
	"math"
	"strconv"
	"unsafe"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

// longRun is the least length of the digits and the point of a long number. A float64 keeps 15 digits.
const longRun = 16

// Numbers returns v with a Decimal in place of each long number, at any depth, that its Float would round. All other
// numbers stay as they are, so a value without such a number keeps its canonical key and its memory.
func Numbers(v codecs.Value) codecs.Value {
	switch {
	case len(v.Str) < longRun:
	case v.Kind == codecs.Object || v.Kind == codecs.Array:
		v.Str = inText(v.Str)
	default:
		if d, rounded := number(v.WithoutDetail()); rounded {
			return d.WithDetail(v.Detail())
		}
	}
	return v
}

// number returns the Decimal for a Float that differs from its notation, and otherwise v and false.
func number(v codecs.Value) (_ codecs.Value, rounded bool) {
	if v.Kind != codecs.Float || isShortest(v) {
		return v, false
	}
	if n, ok := v.Digits(); ok && n.Fits() {
		if d := codecs.DecimalValue(n); codecs.Compare(d, v) != 0 {
			return d, true
		}
	}
	return v, false
}

// isShortest spares most floats the arithmetic of decimals. If it is true, v equals its notation.
func isShortest(v codecs.Value) bool {
	const exactIntegers = 1 << 53 // from here on, a float does not stand for its shortest digits
	var written, shortest [32]byte
	return math.Abs(v.Float()) < exactIntegers && bytes.Equal(SignificantDigits(append(written[:0], v.Str...)),
		SignificantDigits(strconv.AppendFloat(shortest[:0], v.Float(), 'e', -1, 64)))
}

// SignificantDigits returns the digits of a JSON number without its sign, decimal point, exponent, and leading or
// trailing zeros. It overwrites text.
func SignificantDigits(text []byte) []byte {
	digits := text[:0]
	for _, c := range text {
		if c|0x20 == 'e' {
			break
		}
		if c > '0' || c == '0' && len(digits) > 0 {
			digits = append(digits, c)
		}
	}
	return bytes.TrimRight(digits, "0")
}

// inText is Numbers for the text of an Object or Array. A long number covers one of each longRun bytes, so most bytes
// are never read.
func inText(text string) string {
	var (
		b               = unsafe.Slice(unsafe.StringData(text), len(text))
		marked          []byte // replaces text[:copied]
		copied, outside int    // text[outside] is not within a string
		fault           jsontext.Fault
	)
	for i := longRun - 1; i < len(b); i += longRun {
		if !inRun(b[i]) {
			continue
		}
		var from int
		if from, i = runAround(b, i); i-from < longRun || i < len(b) && b[i]|0x20 != 'e' && isUsual(b[from:i]) {
			continue
		}
		if from > 0 && b[from-1] == '-' {
			from--
		}
		end, form, bits := jsontext.Number(b, from, &fault)
		if end < 0 {
			continue
		}
		d, rounded := number(codecs.ElementValue(form, bits, b, from, end))
		if !rounded {
			continue
		}
		if outside = skipStrings(b, outside, from); outside == from {
			marked, copied = codecs.AppendElement(append(marked, b[copied:from]...), d), end
		}
	}
	if marked == nil {
		return text
	}
	return string(append(marked, b[copied:]...))
}

func inRun(c byte) bool { return c-'0' <= 9 || c == '.' }

// runAround returns the bounds of the digits and points around b[at].
func runAround(b []byte, at int) (from, end int) {
	from, end = at, at
	for from > 0 && inRun(b[from-1]) {
		from--
	}
	for end < len(b) && inRun(b[end]) {
		end++
	}
	return from, end
}

// skipStrings returns the first index from to on that is not within a string. b[at] must not be within one.
func skipStrings(b []byte, at, to int) int {
	var fault jsontext.Fault
	for at < to {
		if b[at] != '"' {
			at++
		} else if at = jsontext.Skip(b, at, 0, &fault); at < 0 {
			return len(b)
		}
	}
	return at
}
