package windows

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"leat/operators/aggregates"
)

// ranked is a partial with the first bytes of its key, which are mostly enough for sorting.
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

// fewRanked is the length up to which comparing is faster than distributing.
const fewRanked = 64

// sortRanked sorts a list with the help of another one of the same length, and returns both. It distributes the
// partials by each byte of the prefix, from the last to the first, and then compares those with the same prefix.
func sortRanked(list, other []ranked) (sorted, spare []ranked) {
	if len(list) <= fewRanked {
		slices.SortFunc(list, ranked.compare)
		return list, other
	}
	different := uint64(0)
	for i := range list {
		different |= list[i].prefix ^ list[0].prefix
	}
	for shift := 0; shift < 64; shift += 8 {
		if byte(different>>shift) == 0 {
			continue
		}
		var next [256]int // by byte: the index of the next partial with it
		for i := range list {
			next[byte(list[i].prefix>>shift)]++
		}
		at := 0
		for b, n := range next {
			next[b], at = at, at+n
		}
		for i := range list {
			b := byte(list[i].prefix >> shift)
			other[next[b]] = list[i]
			next[b]++
		}
		list, other = other, list
	}
	for from, to := 0, 0; from < len(list); from = to {
		for to = from + 1; to < len(list) && list[to].prefix == list[from].prefix; {
			to++
		}
		if to-from > 1 {
			slices.SortFunc(list[from:to], ranked.compare)
		}
	}
	return list, other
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
