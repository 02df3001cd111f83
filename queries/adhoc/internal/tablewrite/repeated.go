package tablewrite

import (
	"hash/maphash"
	"slices"
)

// Repeated returns how many records have the same key as an earlier record of the attempt, and one such key.
func (a *Attempt) Repeated() (count int, example []byte) {
	// Sorted hashes take a fraction of the memory of a set of keys. A collision could only cause a wrong notice.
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
		repeated := map[uint64]bool{}
		for i := 1; i < len(hashes); i++ {
			if hashes[i] == hashes[i-1] {
				count++
				repeated[hashes[i]] = true
			}
		}
		for r := range recordsOf(a.records[partition]...) {
			if example != nil || len(repeated) == 0 {
				break
			}
			if repeated[maphash.Bytes(seed, r.Key)] {
				example = r.Key
			}
		}
	}
	return count, example
}
