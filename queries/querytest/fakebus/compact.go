package fakebus

import (
	"context"
	"math"

	"leat/log"
	"leat/log/bus"
	"leat/log/compaction"
)

// Compact keeps the newest record of each key in the first partition of a topic, which has to end at a cut.
func (b *Bus) Compact(name string) error { return b.CompactDeletions(name, 0) }

// CompactDeletions is like Compact, and also removes the deletions before an offset.
func (b *Bus) CompactDeletions(name string, before log.Offset) error {
	t, part, err := b.partition(name, 0)
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	t.compacted = true
	if err := part.Seal(); err != nil {
		return err
	}
	_, err = compaction.Run(part, compaction.Options{
		Until: log.Offset(math.MaxInt64), RaftIndex: b.mark, Deletions: before, Pace: func(int) error { return nil },
	})
	return err
}

// CreateTopicWith is like CreateTopic. Of the settings it only notes whether the topic is compacted.
func (b *Bus) CreateTopicWith(
	_ context.Context, name string, partitions int32, _ bus.KeyHash, settings bus.TopicSettings,
) (bus.Topic, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t, err := b.create(name, partitions, bus.MetaShard, false)
	if err == nil {
		b.topics[name].compacted = settings.Retention.Cleanup.Compacts()
	}
	return t, err
}
