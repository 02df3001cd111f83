package fakebus

import (
	"math"

	"leat/log"
	"leat/log/bus"
)

// Storage implements retention.Storage. It is safe for concurrent use.
type Storage struct{ bus *Bus }

// Storage returns the storage of the bus.
func (b *Bus) Storage() *Storage { return &Storage{bus: b} }

// Spare implements retention.Storage.
func (*Storage) Spare() int64 { return math.MaxInt64 }

// BytesFrom implements retention.Storage.
func (s *Storage) BytesFrom(topic string, p int32, from log.Offset) (int64, error) {
	_, part, err := s.bus.partition(topic, p)
	if err != nil {
		return 0, err
	}
	return part.BytesFrom(from)
}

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
