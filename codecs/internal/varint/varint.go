// Package varint decodes the variable-length integers of Avro and Protobuf. Each byte has seven bits of the
// number, the least significant first, and all bytes but the last have their high bit set. A number of 64 bits has at
// most ten bytes. Encodings that are longer than necessary are accepted.
package varint

import (
	"encoding/binary"
	"math/bits"
)

// MaxBytes is the maximum length of an encoded integer.
const MaxBytes = 10

// Read decodes the integer at b[i] and returns the index after it. The index is -1 if the integer is incomplete or has
// more than 64 bits.
func Read(b []byte, i int) (v uint64, next int) {
	if uint(i) < uint(len(b)) {
		if c := b[i]; c < 0x80 {
			return uint64(c), i + 1
		}
	}
	return Long(b, i)
}

// Long is like Read, but faster for integers of more than one byte.
func Long(b []byte, i int) (uint64, int) {
	if len(b)-i >= 8 {
		x := binary.LittleEndian.Uint64(b[i:])
		if stop := ^x & 0x8080808080808080; stop != 0 {
			x &= stop ^ (stop - 1) // keeps the bytes up to the first one without a continuation bit
			x &= 0x7F7F7F7F7F7F7F7F
			x = x&0x007F007F007F007F | x&0x7F007F007F007F00>>1
			x = x&0x00003FFF00003FFF | x&0x3FFF00003FFF0000>>2
			x = x&0x000000000FFFFFFF | x&0x0FFFFFFF00000000>>4
			return x, i + bits.TrailingZeros64(stop)>>3 + 1
		}
	}
	if i < len(b) {
		if x, n := binary.Uvarint(b[i:]); n > 0 {
			return x, i + n
		}
	}
	return 0, -1
}

// Unzigzag decodes a signed integer. ZigZag encoding maps numbers with a small absolute value to small unsigned ones.
func Unzigzag(v uint64) int64 { return int64(v>>1) ^ -int64(v&1) }

// Clear is like Long, but returns only the index after the integer. It sets the bytes of the integer to 0 in dst, which
// is a copy of b.
func Clear(dst, b []byte, i int) (next int) {
	if len(b)-i >= 8 {
		x := binary.LittleEndian.Uint64(b[i:])
		if stop := ^x & 0x8080808080808080; stop != 0 {
			binary.LittleEndian.PutUint64(dst[i:], x&^(stop^(stop-1)))
			return i + bits.TrailingZeros64(stop)>>3 + 1
		}
	}
	if _, next = Long(b, i); next >= 0 {
		clear(dst[i:next])
	}
	return next
}
