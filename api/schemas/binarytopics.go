package schemas

import (
	"sync"
	"sync/atomic"

	"leat/codecs/registry"
	"leat/internal/fault"
	"leat/internal/tick"
)

// Watched is the registry as this node knows it.
type Watched interface {
	At(subject string, number int) (registry.Version, error)
	Changed() (state uint64, next <-chan struct{})
}

// BinaryTopics caches which topics have an Avro or Protobuf schema. Every produce request asks it, so a hit takes no
// lock and allocates nothing. It is safe for concurrent use.
type BinaryTopics struct {
	Registry Watched
	// IsLocal reports whether the registry can be read without waiting for another node.
	IsLocal func() bool

	current atomic.Pointer[topicFormats]
}

// maxCachedTopics bounds the cache while topics come and go.
const maxCachedTopics = 1 << 16

// topicFormats is valid until outdated is closed.
type topicFormats struct {
	outdated <-chan struct{}
	byTopic  sync.Map // of string
	size     atomic.Int32
}

func (t *topicFormats) isValid() bool {
	return t != nil && !tick.IsClosed(t.outdated) && t.size.Load() < maxCachedTopics
}

// FormatOf returns "Avro" or "Protobuf" if that is the type of the topic's latest schema. It returns "" for other
// topics, and rather than waiting for another node.
func (b *BinaryTopics) FormatOf(topic string) string {
	cached := b.current.Load()
	if cached.isValid() {
		if format, ok := cached.byTopic.Load(topic); ok {
			return format.(string)
		}
	}
	if !b.IsLocal() {
		return ""
	}
	if !cached.isValid() {
		cached = new(topicFormats)
		_, cached.outdated = b.Registry.Changed()
		b.current.Store(cached)
	}
	format := ""
	switch v, err := b.Registry.At(topic+"-value", registry.Latest); {
	case fault.KindOf(err) == fault.NotFound:
	case err != nil:
		return ""
	case v.Schema.Type == registry.Avro:
		format = "Avro"
	case v.Schema.Type == registry.Protobuf:
		format = "Protobuf"
	}
	cached.byTopic.Store(topic, format)
	cached.size.Add(1)
	return format
}
