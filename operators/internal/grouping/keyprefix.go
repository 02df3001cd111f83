package grouping

import "encoding/binary"

// KeyPrefix returns the first 8 bytes of a key, padded with zeros, as a number that sorts as the key does.
func KeyPrefix(key []byte) (prefix uint64) {
	if len(key) >= 8 {
		return binary.BigEndian.Uint64(key)
	}
	for i, b := range key {
		prefix |= uint64(b) << (56 - 8*i)
	}
	return prefix
}
