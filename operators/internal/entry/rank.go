package entry

import (
	"encoding/binary"

	"leat/codecs"
)

// AppendRank appends bytes that sort as the values do. No rank is the beginning of another one.
func AppendRank(dst []byte, v codecs.Value, descending, nullsFirst bool) []byte {
	if v.IsNull() && nullsFirst {
		return append(dst, 0)
	}
	if v.IsNull() {
		return append(dst, 0xFF) // neither a key nor an inverted key begins with that byte, or with 0
	}
	from := len(dst)
	dst = append(codecs.AppendKey(dst, v), 0) // the key of a number may be the beginning of a greater one
	if descending {
		Invert(dst[from:])
	}
	return dst
}

// Invert reverses the order of texts of which none is the beginning of another one.
func Invert(text []byte) {
	for ; len(text) >= 8; text = text[8:] {
		binary.LittleEndian.PutUint64(text, ^binary.LittleEndian.Uint64(text))
	}
	for i := range text {
		text[i] = ^text[i]
	}
}
