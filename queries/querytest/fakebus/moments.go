package fakebus

import (
	"context"
	"maps"
	"slices"

	"leat/log"
	"leat/log/bus"
)

// moments has a time of its own, which only Advance moves. So it does not change the append times that tests set.
type moments struct {
	nowMs  int64
	passed []passedMoments // the oldest first
	pins   map[*bus.Pin]bool
}

// passedMoments has the state of the bus at the moments after those of the element before it.
type passedMoments struct {
	lastMs  int64
	offsets map[uint64][]log.Offset // by the ID of a topic
	firsts  map[*log.Partition]log.Offset
	docs    map[docKey]bus.Doc
}

// stableOffsets returns those of a topic. The caller holds mu.
func (b *Bus) stableOffsets(t *topic) (offsets []log.Offset) {
	for _, part := range t.parts {
		end := part.Next()
		if open := b.transactions[part].open; open != nil {
			end = open.First
		}
		offsets = append(offsets, end)
	}
	return offsets
}

// Ends implements moments.Log.
func (b *Bus) Ends(_ context.Context, topics []string, atMs int64) (bus.Ends, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	ends := bus.Ends{
		Offsets: map[string][]log.Offset{}, Cuts: map[string]bus.CutDoc{}, LogMs: b.moments.nowMs, AwaitedMs: atMs,
	}
	if atMs > b.moments.nowMs {
		ends.Awaited = []uint64{DataShard}
		return ends, nil
	}
	at := passedMoments{docs: b.docs}
	if atMs != bus.Present {
		at = b.moments.passed[slices.IndexFunc(b.moments.passed, func(m passedMoments) bool { return m.lastMs >= atMs })]
	}
	for _, name := range topics {
		t := b.topics[name]
		if t == nil {
			return ends, unknownTopic(name)
		}
		ends.Offsets[name] = b.stableOffsets(t)
		if atMs != bus.Present {
			clear(ends.Offsets[name])
			copy(ends.Offsets[name], at.offsets[t.ID])
			if slices.ContainsFunc(t.parts, func(p *log.Partition) bool { return p.First() > at.firsts[p] }) {
				ends.Trimmed = append(ends.Trimmed, name)
			}
		}
		if t.Owned {
			ends.Cuts[t.Source()] = bus.CutDoc{
				Doc: at.docs[docKey{t.shard, bus.CutKey(t.Source())}], Shard: t.shard,
				Base: at.docs[docKey{t.shard, bus.CutBaseKey(t.Source())}],
			}
		}
	}
	return ends, nil
}

// AllShards implements moments.Log.
func (b *Bus) AllShards(ctx context.Context, atMs int64) (bus.Ends, error) {
	return b.Ends(ctx, nil, atMs)
}

// ClockMs implements moments.Log.
func (b *Bus) ClockMs() int64 { return 0 }

// Advance implements moments.Log. The time comes at once.
func (b *Bus) Advance(_ uint64, toMs, _ int64) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if toMs > b.moments.nowMs {
		now := passedMoments{lastMs: toMs, offsets: map[uint64][]log.Offset{}, docs: maps.Clone(b.docs)}
		maps.DeleteFunc(now.docs, func(key docKey, _ bus.Doc) bool { return !bus.IsCutKey(key.key) })
		now.firsts = map[*log.Partition]log.Offset{}
		for _, t := range b.topics {
			now.offsets[t.ID] = b.stableOffsets(t)
			for _, p := range t.parts {
				now.firsts[p] = p.First()
			}
		}
		b.moments.nowMs, b.moments.passed = toMs, append(b.moments.passed, now)
	}
	done := make(chan struct{})
	close(done)
	return done
}

// Pin implements moments.Log.
func (b *Bus) Pin(_ context.Context, pin bus.Pin) (release func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.moments.pins == nil {
		b.moments.pins = map[*bus.Pin]bool{}
	}
	b.moments.pins[&pin] = true
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.moments.pins, &pin)
	}
}

// PinEverywhere implements moments.Log.
func (b *Bus) PinEverywhere(ctx context.Context, ms int64) (release func(), reachedMs int64, complete bool) {
	return b.Pin(ctx, bus.Pin{Ms: ms}), 0, false
}

// Pins returns the number of pins that have not been released.
func (b *Bus) Pins() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.moments.pins)
}

// Pinned implements moments.Log.
func (b *Bus) Pinned(id string) (list []int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for pin := range b.moments.pins {
		if pin.Covers(id) {
			list = append(list, pin.Ms)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}
