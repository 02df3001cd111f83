package view

import (
	"slices"
	"time"

	"leat/log"
)

const (
	// hotTableTime is how long a table in memory survives pressure after its last use. A request may be filling it.
	hotTableTime = time.Second
	// minSpillBytes is the size below which a table is rebuilt so quickly that it never moves to disk.
	minSpillBytes = 256 << 10
)

// belongsOnDisk reports whether a view is large, or has been too large for the memory.
func (v *Views) belongsOnDisk(l *logs) bool {
	_, spilled := v.tables.spilled.Load(l.query.ID)
	return spilled || l.isLarge(v.largeBytes)
}

// memoryBytes returns the size of the tables in memory. It does not wait for the store on disk to open.
func (s *tables) memoryBytes() (sum int64) {
	if !s.mu.TryLock() {
		return s.measured.Load()
	}
	defer s.mu.Unlock()
	for _, t := range s.all {
		if store, ok := t.store.(*memoryStore); ok {
			sum += store.bytes.Load()
		}
	}
	s.measured.Store(sum)
	return sum
}

// shrink frees excess bytes, beginning with the least recently used table. Later requests for these views use the disk,
// so a table that is still in use can be dropped by a later call.
func (s *tables) shrink(excess int64) {
	if !s.mu.TryLock() {
		return
	}
	defer s.mu.Unlock()
	now := s.clock.Now()
	for _, t := range slices.Backward(s.byUse()) {
		store, ok := t.store.(*memoryStore)
		if !ok || excess <= 0 {
			continue
		}
		size := store.bytes.Load()
		spills, cold := s.folder != nil && size >= minSpillBytes, now.Sub(t.used) >= hotTableTime
		if spills {
			s.spilled.Store(t.name.ID, now)
		}
		if cold {
			delete(s.all, t.name)
		}
		if spills || cold {
			excess -= size
		}
	}
}

// expireSpills lets small views return to memory.
func (s *tables) expireSpills() {
	for id, since := range s.spilled.Range {
		if s.clock.Now().Sub(since.(time.Time)) > unusedFor {
			s.spilled.Delete(id)
		}
	}
}

// batchSize limits one step of the work on a table.
type batchSize struct {
	bytes    int   // of the rows that are written
	groups   int   // see table.plan
	reserved int64 // bytes in the pool, which the caller has to release
}

const (
	plannedGroupBytes = 48
	batchCopies       = 2 // a row is in the edit, and in the batch of the store
	// maxBatchDivisor bounds how much smaller batches get, so that a table always advances.
	maxBatchDivisor = 16
)

// reserveBatch reserves the memory for a step over at most so many records. It lowers the limits if the pool is short.
func (v *Views) reserveBatch(records log.Offset, bytes, groups int) batchSize {
	for divisor := 1; ; divisor *= 2 {
		b := batchSize{bytes: max(1, bytes/divisor), groups: max(1, groups/divisor)}
		b.reserved = batchCopies*min(int64(b.bytes), int64(records)*2*rowOverhead) +
			plannedGroupBytes*min(int64(b.groups), int64(records))
		if divisor == maxBatchDivisor {
			v.config.Memory.Add(b.reserved)
			return b
		}
		if v.config.Memory.TryReserve(b.reserved) {
			return b
		}
	}
}
