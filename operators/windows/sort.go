package windows

import (
	"bytes"
	"cmp"
	"encoding/binary"

	"leat/operators/aggregates"
)

// ranked is a partial result with the first bytes of its key, which decide most comparisons.
type ranked struct {
	prefix             uint64
	aggregates.Partial // Order is by source, then pane
}

// prefixOf returns the first 8 bytes of a key, padded with zeros, as a number that sorts as the key does.
func prefixOf(key []byte) (prefix uint64) {
	if len(key) >= 8 {
		return binary.BigEndian.Uint64(key)
	}
	for i, b := range key {
		prefix |= uint64(b) << (56 - 8*i)
	}
	return prefix
}

func (r ranked) compare(other ranked) int {
	if r.prefix != other.prefix {
		return cmp.Compare(r.prefix, other.prefix)
	}
	if c := bytes.Compare(r.Key(), other.Key()); c != 0 {
		return c
	}
	return int(r.Order - other.Order)
}
