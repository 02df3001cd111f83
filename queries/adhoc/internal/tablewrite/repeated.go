package tablewrite

import (
	"hash/maphash"
	"slices"

	"leat/log"
)

// Repeated returns how many records of Put have the same key as an earlier one, and one such record.
func (a *Attempt) Repeated() (count int, example log.Record) {
	// Sorted hashes take a fraction of the memory of a set of all keys.
	seed := maphash.MakeSeed()
	var hashes []uint64
	for _, partition := range a.partitions() {
		hashes = hashes[:0]
		for r := range recordsOf(a.records[partition]...) {
			if r.Key != nil {
				hashes = append(hashes, maphash.Bytes(seed, r.Key))
			}
		}
		slices.Sort(hashes)
		suspects := map[uint64]bool{}
		for i := 1; i < len(hashes); i++ {
			if hashes[i] == hashes[i-1] {
				suspects[hashes[i]] = true
			}
		}
		if len(suspects) == 0 {
			continue
		}
		seen := map[string]bool{}
		for r := range recordsOf(a.records[partition]...) {
			switch {
			case !suspects[maphash.Bytes(seed, r.Key)]:
			case !seen[string(r.Key)]:
				seen[string(r.Key)] = true
			case count == 0:
				count, example = 1, *r
			default:
				count++
			}
		}
	}
	return count, example
}
