// Package packed defines packed arrays, which hold some decoded fields of each element instead of JSON text. A decoder
// may return one for a path that has element paths, see codecs.Path.WithElements.
//
// A packed array is a codecs.Value of the kind Array. It is never stored, and only code that has asked for it may read
// its Str:
//
//	array    0, the number of elements in 4 bytes, the elements
//	element  the cells that are not missing, 0
//	cell     the column + 1, the kind, Num, the length of Str (all uvarints), Str
package packed

import (
	"encoding/binary"
	"unsafe"

	"leat/codecs"
)

const headerBytes = 5

// Is reports whether the Str of an Array is packed. JSON text never starts with a zero byte.
func Is(array string) bool { return len(array) >= headerBytes && array[0] == 0 }

// Len returns the number of elements of a packed array.
func Len(array string) int { return int(binary.LittleEndian.Uint32(viewBytes(array)[1:])) }

// Unpack sets the cells of Len(array) rows, starting at row first. These cells must be missing. Their strings refer to
// the memory of array.
func Unpack(array string, cols []codecs.Column, first int) {
	b, at := viewBytes(array), headerBytes
	next := func() uint64 {
		n, size := binary.Uvarint(b[at:])
		at += size
		return n
	}
	for row := first; at < len(b); row++ {
		for column := next(); column != 0; column = next() {
			kind, num, size := codecs.Kind(next()), next(), int(next())
			cols[column-1].Set(row, codecs.Value{Kind: kind, Num: num, Str: array[at : at+size]})
			at += size
		}
	}
}

func viewBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

func viewString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
