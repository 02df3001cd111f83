package fakebus

import (
	"bytes"
	"context"
	"hash/fnv"
	"slices"
	"sync"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// Sinks implements topic.Producer. It is safe for concurrent use.
type Sinks struct {
	bus   *Bus
	mu    sync.Mutex
	seen  map[keyedAppend]seenAppend
	judge func(call int) Outcome
	calls int
}

type keyedAppend struct {
	topic     string
	partition int32
	key       string
}

type seenAppend struct {
	body []byte
	base log.Offset
}

// Sinks returns a topic.Producer that writes to the bus and remembers the idempotency keys that it
// has seen.
func (b *Bus) Sinks() *Sinks { return &Sinks{bus: b, seen: map[keyedAppend]seenAppend{}} }

// ForgetKeys forgets all idempotency keys, as if other producers had used enough new ones.
func (s *Sinks) ForgetKeys() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.seen)
}

// Interfere sets a function that decides what happens to each append, numbered from 0. A delayed
// append is lost.
func (s *Sinks) Interfere(judge func(call int) Outcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.judge, s.calls = judge, 0
}

// CreateTopic implements topic.Producer.
func (s *Sinks) CreateTopic(_ context.Context, name string, partitions int32) (bus.Topic, error) {
	err := s.bus.CreateTopic(name, partitions)
	topic, _ := s.bus.Topic(name)
	if err != nil && topic.Partitions != partitions {
		return bus.Topic{}, err
	}
	return topic, nil
}

// KeyPartition implements topic.Producer.
func (s *Sinks) KeyPartition(key []byte, _ bus.KeyHash, partitions int32) int32 {
	h := fnv.New32a()
	_, _ = h.Write(key)
	return int32(h.Sum32() % uint32(partitions))
}

// Append implements topic.Producer.
func (s *Sinks) Append(ctx context.Context, a bus.Append) (bus.Appended, error) {
	if err := ctx.Err(); err != nil {
		return bus.Appended{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	outcome := Pass
	if s.judge != nil {
		outcome = s.judge(s.calls)
	}
	s.calls++
	switch outcome {
	case LostUnknown, DelayedUnknown:
		return bus.Appended{}, errUnknown
	case Refused:
		return bus.Appended{}, fault.New(fault.Unavailable, "no_quorum", "no quorum")
	case KillBefore, KillDelayed:
		return bus.Appended{}, ErrKilled
	}
	id := keyedAppend{a.Topic, a.Partition, a.IdempotencyKey}
	before, duplicate := s.seen[id]
	if duplicate && !bytes.Equal(before.body, a.Block.Bytes) {
		return bus.Appended{}, fault.New(fault.Unprocessable, "idempotency_conflict",
			"key %q was used for another body", id.key)
	}
	if !duplicate {
		s.bus.mu.Lock()
		base, err := s.bus.append(a)
		s.bus.mu.Unlock()
		if err != nil {
			return bus.Appended{}, err
		}
		before = seenAppend{body: slices.Clone(a.Block.Bytes), base: base}
		if id.key != "" {
			s.seen[id] = before
		}
	}
	switch outcome {
	case AppliedUnknown:
		return bus.Appended{}, errUnknown
	case KillAfter:
		return bus.Appended{}, ErrKilled
	}
	return bus.Appended{Partition: a.Partition, Base: before.base, Count: a.Block.Count, Duplicate: duplicate}, nil
}
