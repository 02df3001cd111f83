//go:build !amd64

package jsontext

import "encoding/binary"

// copyPlain copies a text of at least 16 bytes to a slice of the same length. The result is 0 if the text is ASCII and
// nothing in it has to be escaped. Otherwise the copy may be incomplete.
func copyPlain(to, text []byte) (special uint64) {
	last := len(text) - 8
	for i := 0; i < last && special == 0; i += 8 {
		w := binary.LittleEndian.Uint64(text[i:])
		binary.LittleEndian.PutUint64(to[i:], w)
		special = unplain(w)
	}
	w := binary.LittleEndian.Uint64(text[last:]) // it may overlap the word before
	binary.LittleEndian.PutUint64(to[last:], w)
	return special | unplain(w)
}
