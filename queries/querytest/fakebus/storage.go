package fakebus

import (
	"leat/log"
	"leat/log/bus"
)

// Storage implements retention.Storage. It is safe for concurrent use.
type Storage struct {
	bus   *Bus
	short func() int64
}

// Storage returns the storage of the bus. short returns how many bytes are missing; nil if there
// are always enough.
func (b *Bus) Storage(short func() int64) *Storage { return &Storage{bus: b, short: short} }

// Due implements retention.Storage.
func (s *Storage) Due(topic string, p int32, keep bus.Retention) (log.Offset, error) {
	_, part, err := s.bus.partition(topic, p)
	if err != nil {
		return 0, err
	}
	s.bus.mu.Lock()
	now := s.bus.nowMs
	s.bus.mu.Unlock()
	before := part.First()
	if keep.TTLMs > 0 {
		young, err := part.OffsetAtTime(now - keep.TTLMs)
		if err != nil {
			return 0, err
		}
		before = max(before, young)
	}
	if keep.MaxBytes > 0 {
		kept, err := part.OffsetKeeping(keep.MaxBytes)
		if err != nil {
			return 0, err
		}
		before = max(before, kept)
	}
	return before, nil
}

// Shortage implements retention.Storage.
func (s *Storage) Shortage() int64 {
	if s.short == nil {
		return 0
	}
	return s.short()
}

// Reclaim implements retention.Storage.
func (s *Storage) Reclaim(shard uint64) error {
	s.bus.mu.Lock()
	defer s.bus.mu.Unlock()
	for _, t := range s.bus.topics {
		for _, p := range t.parts {
			if t.shard != shard {
				continue
			}
			if _, err := p.DropTrimmed(p.First()); err != nil {
				return err
			}
		}
	}
	return nil
}
