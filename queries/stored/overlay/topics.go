package overlay

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// Base is the log below an overlay. None of these calls changes a topic or a record.
type Base interface {
	bus.TopicReader
	ListTopics() []bus.Topic
	InternalTopics() map[string]uint64
	Settings(topic string) (bus.TopicSettings, error)
	Lag(topic string, p bus.Partition, from log.Offset) (int64, error)
	OffsetAtTime(topic string, p int32, ms int64) (log.Offset, error)
	Quiet(ctx context.Context, topic string, p int32, spanMs int64) (leftMs int64, end log.Offset, err error)
	LogTimes(ctx context.Context, topic string, wantMs int64) ([]bus.PartitionTime, error)
	Barrier(ctx context.Context, shard uint64, topics ...string) error
	KeyPartition(key []byte, hash bus.KeyHash, partitions int32) int32
}

// Topics has further topics and partitions, which are empty, and other settings. It is safe for concurrent use.
type Topics struct {
	Base

	mu       sync.Mutex
	changed  map[string]bus.Topic
	settings map[string]bus.TopicSettings
}

// NewTopics returns an overlay without changes.
func NewTopics(stored Base) *Topics {
	return &Topics{Base: stored, changed: map[string]bus.Topic{}, settings: map[string]bus.TopicSettings{}}
}

// Topic returns a topic by name.
func (t *Topics) Topic(name string) (bus.Topic, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if topic, changed := t.changed[name]; changed {
		return topic, true
	}
	return t.Base.Topic(name)
}

// ListTopics returns the topics, sorted by name.
func (t *Topics) ListTopics() []bus.Topic {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := slices.Collect(maps.Values(t.changed))
	for _, topic := range t.Base.ListTopics() {
		if _, changed := t.changed[topic.Name]; !changed {
			list = append(list, topic)
		}
	}
	slices.SortFunc(list, func(a, b bus.Topic) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// isAdded reports whether only the overlay has a partition.
func (t *Topics) isAdded(name string, p int32) bool {
	stored, _ := t.Base.Topic(name)
	topic, _ := t.Topic(name)
	return stored.Partitions <= p && p < topic.Partitions
}

// Partition returns the status of a partition.
func (t *Topics) Partition(topic string, p int32) (bus.Partition, error) {
	if t.isAdded(topic, p) {
		return bus.Partition{Partition: p}, nil
	}
	return t.Base.Partition(topic, p)
}

// Gaps returns the gaps in the log time of a partition.
func (t *Topics) Gaps(topic string, p int32) (bus.Gaps, error) {
	if t.isAdded(topic, p) {
		return nil, nil
	}
	return t.Base.Gaps(topic, p)
}

// Read reads records.
func (t *Topics) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	if t.isAdded(topic, p) {
		return log.Frames{}, nil
	}
	return t.Base.Read(topic, p, from, maxBytes, buf)
}

// OffsetAtTime returns the offset of the first record from a time on.
func (t *Topics) OffsetAtTime(topic string, p int32, ms int64) (log.Offset, error) {
	if t.isAdded(topic, p) {
		return 0, nil
	}
	return t.Base.OffsetAtTime(topic, p, ms)
}

// Barrier waits for a shard and for those of some topics.
func (t *Topics) Barrier(ctx context.Context, shard uint64, topics ...string) error {
	stored := slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return t.isAdded(name, 0) })
	return t.Base.Barrier(ctx, shard, stored...)
}

// Settings returns those that a topic has itself.
func (t *Topics) Settings(topic string) (bus.TopicSettings, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if settings, changed := t.settings[topic]; changed {
		return settings, nil
	}
	return t.Base.Settings(topic)
}

// ChangeSettings changes the settings of a whole topic.
func (t *Topics) ChangeSettings(_ context.Context, topic string, _ int32, change func(*bus.TopicSettings) error) error {
	settings, err := t.Settings(topic)
	if err != nil {
		return err
	}
	settings.Named = maps.Clone(settings.Named)
	if err := change(&settings); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.settings[topic] = settings
	return nil
}

// CreateTopicWith adds a topic. It fails with Conflict if the topic exists.
func (t *Topics) CreateTopicWith(
	_ context.Context, name string, partitions int32, hash bus.KeyHash, settings bus.TopicSettings,
) (bus.Topic, error) {
	if _, exists := t.Topic(name); exists {
		return bus.Topic{}, fault.New(fault.Conflict, "topic_exists", "topic %q already exists", name)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	topic := bus.Topic{ID: firstVersion + uint64(len(t.changed)), Name: name, Partitions: partitions, KeyHash: hash}
	t.changed[name], t.settings[name] = topic, settings
	return topic, nil
}

// CreateTopic is CreateTopicWith for the topic of a sink.
func (t *Topics) CreateTopic(ctx context.Context, name string, partitions int32) (bus.Topic, error) {
	return t.CreateTopicWith(ctx, name, partitions, bus.Murmur2, bus.TopicSettings{})
}

// GrowTopic adds partitions to a topic that exists.
func (t *Topics) GrowTopic(_ context.Context, name string, partitions int32) (bus.Topic, error) {
	topic, _ := t.Topic(name)
	topic.Partitions = partitions
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changed[name] = topic
	return topic, nil
}

// DeleteTopic fails.
func (t *Topics) DeleteTopic(context.Context, string) error { return errRecords() }

// CreateInternal fails, because no query runs over an overlay.
func (t *Topics) CreateInternal(context.Context, string, uint64) (bus.Topic, error) {
	return bus.Topic{}, errRecords()
}

// Append fails.
func (t *Topics) Append(context.Context, bus.Append) (bus.Appended, error) {
	return bus.Appended{}, errRecords()
}
