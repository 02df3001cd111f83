package fakebus

import (
	"context"

	"leat/log/bus"
)

// DeleteOwned implements source.TopicOwner.
func (b *Bus) DeleteOwned(ctx context.Context, name string) error {
	if t, ok := b.Topic(name); !ok || !t.Owned {
		return nil
	}
	_ = b.DeleteTopic(ctx, name) // it fails if another call was faster
	return nil
}

// ListTopics implements source.TopicOwner.
func (b *Bus) ListTopics() (list []bus.Topic) {
	for _, name := range b.TopicNames() {
		if t, ok := b.Topic(name); ok && !t.Internal {
			list = append(list, t)
		}
	}
	return list
}

// Locate implements source.TopicOwner.
func (b *Bus) Locate(name string, _ int32) (bus.Location, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if t := b.topics[name]; t != nil {
		return bus.Location{Shard: t.shard, Local: true}, true
	}
	return bus.Location{}, false
}
