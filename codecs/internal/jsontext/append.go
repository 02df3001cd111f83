package jsontext

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// MaxEscapeBytes is the most JSON text that one byte of a string needs, as in \u001f.
const MaxEscapeBytes = 6

// AppendPlain appends text in quotation marks, if all of it is ASCII and nothing has to be escaped. Otherwise it
// returns false, and dst with its old length.
func AppendPlain(dst, text []byte) ([]byte, bool) {
	from, n := len(dst), len(text)
	dst = slices.Grow(dst, n+2)
	quoted := dst[from : from+n+2]
	to, special := quoted[1:n+1], uint64(0)
	switch {
	case n > 16:
		special = copyPlain(to, text)
	case n >= 8: // the two parts may overlap
		first, last := binary.LittleEndian.Uint64(text), binary.LittleEndian.Uint64(text[n-8:])
		binary.LittleEndian.PutUint64(to, first)
		binary.LittleEndian.PutUint64(to[n-8:], last)
		special = unplain(first) | unplain(last)
	case n >= 4:
		first, last := binary.LittleEndian.Uint32(text), binary.LittleEndian.Uint32(text[n-4:])
		binary.LittleEndian.PutUint32(to, first)
		binary.LittleEndian.PutUint32(to[n-4:], last)
		special = unplain(uint64(first)<<32 | uint64(last))
	case n > 0: // these may be the same bytes
		first, middle, last := text[0], text[n/2], text[n-1]
		to[0], to[n/2], to[n-1] = first, middle, last
		special = unplain(uint64(first)|uint64(middle)<<8|uint64(last)<<16) & 0x808080
	}
	if special != 0 {
		return dst, false
	}
	quoted[0], quoted[n+1] = '"', '"'
	return dst[:from+n+2], true
}

// unplain is 0 if and only if stops is, and takes fewer instructions. Flipping bit 1 makes the quotation mark the first
// byte after the control characters, so that one subtraction finds both.
func unplain(w uint64) uint64 { return (w | (w ^ ones*2 - ones*0x21) | (w ^ ones*'\\' - ones)) & highs }

// AppendInt appends an integer in decimal. It may overwrite spare capacity of dst after the result.
func AppendInt(dst []byte, i int64) []byte {
	u := uint64(i)
	if i < 0 {
		dst, u = append(dst, '-'), -u
	}
	const block = 100_000_000
	switch {
	case u < block:
		return appendLeading(dst, digitsOf(u))
	case u < block*block:
		first, last := digitsOf(u/block), digitsOf(u%block)
		zeroBits := bits.TrailingZeros64(first) & 56
		// Both words are written at fixed positions, so that the second write does not wait for the length.
		dst = binary.LittleEndian.AppendUint64(dst, first>>zeroBits|last<<8<<((56-zeroBits)&56)|ones*'0')
		dst = binary.LittleEndian.AppendUint64(dst, last>>zeroBits|ones*'0')
		return dst[:len(dst)-zeroBits>>3]
	}
	return binary.LittleEndian.AppendUint64(AppendInt(dst, int64(u/block)), digitsOf(u%block)|ones*'0')
}

// appendLeading appends a result of digitsOf without leading zeros.
func appendLeading(dst []byte, digits uint64) []byte {
	zeroBits := bits.TrailingZeros64(digits|1<<56) & 56
	dst = binary.LittleEndian.AppendUint64(dst, digits>>zeroBits|ones*'0')
	return dst[:len(dst)-zeroBits>>3]
}

// digitsOf returns the eight decimal digits of a number, one in each byte, the first in the lowest. It divides by
// 10,000, then both halves by 100 at once, and then all four quarters by 10.
func digitsOf(u uint64) uint64 {
	u = u/10_000 | u%10_000<<32
	hundreds := u * 10486 >> 20 & 0x7F_0000007F
	u = hundreds | (u-100*hundreds)<<16
	tens := u * 103 >> 10 & 0x000F_000F_000F_000F
	return tens | (u-10*tens)<<8
}
