package utf8text

import "unicode/utf8"

// The sizes of the records for which a Mask pays. The upper limit bounds the memory of a decoder.
const (
	minMaskedBytes = 128
	maxMaskedBytes = 128 << 10
)

// Mask is a copy of a binary record with which all strings in a range are validated at once. That is several times
// quicker than validating each, because no branch depends on their lengths.
//
// The caller clears each byte of the range that is neither ASCII nor part of a string. At least one byte that is not
// part of a string must be between any two strings, so that no character can span them.
type Mask []byte

// Reset makes m a copy of a record. m is empty if the strings of that record should be validated one by one.
func (m *Mask) Reset(record []byte) {
	m.Drop()
	if len(record) >= minMaskedBytes && len(record) <= maxMaskedBytes {
		*m = append(*m, record...)
	}
}

// Drop empties m, and keeps its memory.
func (m *Mask) Drop() { *m = (*m)[:0] }

// Clear clears a range and returns its end. It returns -1 if that is beyond a limit, which is at most the length of m.
func (m Mask) Clear(from, end, limit int) int {
	if end > limit {
		return -1
	}
	clear(m[from:end])
	return end
}

// Valid reports whether all strings in a range are UTF-8.
func (m Mask) Valid(from, end int) bool { return utf8.Valid(m[from:end]) }
