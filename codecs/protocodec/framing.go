package protocodec

import (
	"encoding/binary"
	"leat/codecs/internal/varint"
)

// In Confluent framing, a message index between the schema ID and the message identifies the type of the message. It
// consists of ZigZag varints: the number of indexes, and for each nesting level the index of a type among those that
// are defined there.
//
//	00             the first type of the file
//	04 02 06       two indexes: the fourth type inside the second type of the file
//
// The first type of the file may also be written as 02 00.

// maxIndexes is the maximum number of indexes in a message index. Types cannot be nested deeper, because the depth of
// schemas has the same limit.
const maxIndexes = MaxSchemaDepth

// CutIndex removes the message index from framed, which is a record without its schema ID, and appends it to index. ok
// is false if framed does not start with a message index.
func CutIndex(index []int, framed []byte) (all []int, message []byte, ok bool) {
	count, i := varint.Read(framed, 0)
	n := varint.Unzigzag(count)
	switch {
	case i < 0 || n < 0 || n > maxIndexes:
		return index, framed, false
	case n == 0:
		return append(index, 0), framed[i:], true
	}
	for range n {
		var v uint64
		if v, i = varint.Read(framed, i); i < 0 || varint.Unzigzag(v) < 0 || varint.Unzigzag(v) > MaxSchemaBytes {
			return index, framed, false
		}
		index = append(index, int(varint.Unzigzag(v)))
	}
	return index, framed[i:], true
}

// AppendIndex appends a message index in its shortest encoding.
func AppendIndex(dst []byte, index []int) []byte {
	if len(index) == 1 && index[0] == 0 {
		return append(dst, 0)
	}
	dst = binary.AppendVarint(dst, int64(len(index)))
	for _, i := range index {
		dst = binary.AppendVarint(dst, int64(i))
	}
	return dst
}
