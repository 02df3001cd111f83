package snapshot

import (
	"slices"
	"time"

	"leat/internal/headroom"
)

// hotIndexTime is how long an index survives memory pressure after its last use. The next statement would build it
// again, which takes the same memory and reads the whole table.
const hotIndexTime = 5 * time.Second

func (s *indexes) bytes() (sum int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range s.all {
		sum += int64(x.size) * indexedKeyBytes
	}
	return sum
}

// shrink drops the least recently used indexes to free excess bytes, and returns how many are left to free.
func (s *indexes) shrink(excess int64) int64 {
	tight := headroom.IsTight()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, func(x *index) bool {
		drop := excess > 0 && x.size > 0 && (tight || time.Since(x.used) >= hotIndexTime)
		if drop {
			excess -= int64(x.size) * indexedKeyBytes
		}
		return drop
	})
	return excess
}

func (s *zoneMaps) bytes() (sum int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.all {
		sum += int64(m.size) * zoneMemory
	}
	return sum
}

// keptZoneBytes is the memory for zones that survives pressure. It covers more than 2 GiB of records.
const keptZoneBytes = 1 << 20

// shrink drops the least recently used maps to free excess bytes.
func (s *zoneMaps) shrink(excess int64) {
	excess = min(excess, s.bytes()-keptZoneBytes)
	s.mu.Lock()
	defer s.mu.Unlock()
	for excess > 0 && len(s.all) > 0 {
		excess -= int64(s.all[0].size) * zoneMemory
		s.all = slices.Delete(s.all, 0, 1)
	}
}
