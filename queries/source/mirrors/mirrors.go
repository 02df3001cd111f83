// Package mirrors reports how current the mirrors are, that is, the topics that sources copy from Kafka. Log time keeps
// advancing while Kafka is down, so it cannot show whether a mirror is idle or how old it is. The broker's
// confirmations are used instead. The same applies to derived topics, which sinks fill from mirrors.
package mirrors

import (
	"context"
	"math"
	"sync"
	"time"

	"leat/log"
	"leat/log/bus"
	"leat/queries/source/confirmation"
)

const (
	// cacheTime is how long loaded confirmations are used, so that the partitions of a topic share one read.
	cacheTime = 50 * time.Millisecond
	// minQuietMs is the shortest wait that Quiet returns. During an outage the remaining time does not shrink, so a very
	// short one would make the caller poll too often.
	minQuietMs = 200
)

// Sources is what queries need to know about the topics of Kafka sources.
type Sources interface {
	// Locate says where a partition is, without asking another node.
	Locate(topic string, p int32) (bus.Location, bool)
	// Origin returns the kind of source that fills a topic, its connection, and the name of the external topic or table.
	Origin(topic string) (kind, connection, name string, ok bool)
	// Await waits until the given topics of the named source have caught up with Kafka; see source.Manager.Await.
	Await(ctx context.Context, name string, topics []bus.Topic) error
	// OffsetAtTimestamp finds a record by its producer's timestamp. If ctx ends, the next call continues the search.
	OffsetAtTimestamp(ctx context.Context, topic string, p int32, ms int64) (log.Timestamped, error)
}

// Config has what a Reader needs. Errors are faults.
type Config struct {
	Topics  bus.Topics
	Docs    bus.DocReader
	Clock   bus.Clock
	Sources Sources
	// Origins returns the mirrors from which queries fill topic, directly or indirectly.
	Origins func(topic string) ([]bus.Topic, error)
}

// Reader reads confirmations. It is safe for concurrent use.
type Reader struct {
	config Config

	mu      sync.Mutex
	cached  map[place]loaded
	cleared time.Time
}

// place identifies the partitions that a topic has in a shard.
type place struct{ topic, shard uint64 }

type loaded struct {
	topic confirmation.Topic
	err   error
}

// NewReader returns a Reader.
func NewReader(c Config) *Reader { return &Reader{config: c} }

// load returns the last confirmation of a mirrored partition, or the zero value.
func (r *Reader) load(mirror bus.Topic, p int32) (confirmation.Partition, error) {
	at, ok := r.config.Sources.Locate(mirror.Name, p)
	if !ok {
		return confirmation.Partition{}, nil
	}
	now, key := r.config.Clock.Now(), place{mirror.ID, at.Shard}
	r.mu.Lock()
	if r.cached == nil || now.Sub(r.cleared).Abs() >= cacheTime {
		r.cached, r.cleared = map[place]loaded{}, now
	}
	l, ok := r.cached[key]
	r.mu.Unlock()
	if !ok {
		l.topic, l.err = confirmation.Load(r.config.Docs, at.Shard, mirror.Source(), mirror.ID)
		r.mu.Lock()
		r.cached[key] = l
		r.mu.Unlock()
	}
	return l.topic.Partition(p), l.err
}

// Age is the time up to which a mirror is known to have all records of its broker.
type Age struct {
	AsOfMs    int64 // for a partition without a confirmation, the time at which its copy began
	Partition int32 // the partition that determines AsOfMs
	Copying   bool  // some partition has never been fetched up to its end
}

// Age returns the age of a mirror.
func (r *Reader) Age(mirror bus.Topic) (Age, error) {
	age := Age{AsOfMs: math.MaxInt64}
	for p := range mirror.Partitions {
		c, err := r.load(mirror, p)
		if err != nil {
			return age, err
		}
		if c.AtMs == 0 {
			c.AtMs, age.Copying = r.beganMs(mirror, p), true
		}
		if c.AtMs < age.AsOfMs {
			age.AsOfMs, age.Partition = c.AtMs, p
		}
	}
	return age, nil
}

// beganMs returns when the source began to copy partition p. That can be later than the creation of the topic, because
// partitions can be added.
func (r *Reader) beganMs(mirror bus.Topic, p int32) int64 {
	at, _ := r.config.Sources.Locate(mirror.Name, p)
	position, _ := r.config.Docs.Doc(at.Shard, bus.MirrorKey(mirror.ID, p)) // after an error, the topic's time is used
	return max(mirror.CreatedMs, position.CreatedMs)
}

// Confirmed returns the last confirmation of partition p of the topic name, or the zero value if it cannot be read.
// needed is false unless the topic is a mirror or derived from one. For a derived topic, End is 0, and SinceMs to AtMs
// is the period in which all partitions of its mirrors have been current. If r is nil, needed is always false.
func (r *Reader) Confirmed(name string, p int32) (c confirmation.Partition, needed bool) {
	if r == nil {
		return c, false
	}
	if topic, _ := r.config.Topics.Topic(name); topic.Mirrored {
		c, _ = r.load(topic, p) // Age reports the error
		return c, true
	}
	origins, err := r.config.Origins(name)
	if err != nil || len(origins) == 0 {
		return c, err != nil
	}
	c.AtMs = math.MaxInt64
	for _, mirror := range origins {
		for p := range mirror.Partitions {
			one, _ := r.load(mirror, p)
			if one.CurrentMs == 0 {
				return confirmation.Partition{}, true
			}
			c.AtMs, c.CurrentMs = min(c.AtMs, one.AtMs), max(c.CurrentMs, one.CurrentMs)
		}
	}
	c.SinceMs = min(c.CurrentMs, c.AtMs)
	return c, true
}

// Quiet implements bus.Topics.Quiet. For mirrors and derived topics, only time that the broker has confirmed counts
// as quiet.
func (r *Reader) Quiet(
	ctx context.Context, name string, p int32, spanMs int64,
) (leftMs int64, end log.Offset, err error) {
	c, needed := r.Confirmed(name, p)
	if !needed {
		return r.config.Topics.Quiet(ctx, name, p, spanMs)
	}
	leftMs, end = c.UntilIdleMs(spanMs), c.End
	if topic, _ := r.config.Topics.Topic(name); !topic.Mirrored {
		unconfirmedMs := max(0, r.config.Clock.Now().UnixMilli()-c.AtMs)
		var ownMs int64
		ownMs, end, err = r.config.Topics.Quiet(ctx, name, p, spanMs+unconfirmedMs)
		leftMs = max(leftMs, min(ownMs, spanMs))
	}
	if leftMs > 0 {
		leftMs = max(leftMs, minQuietMs)
	}
	return leftMs, end, err
}

// Recovering reports whether a current or recent outage prevents some partition of the topic name from counting as
// idle.
func (r *Reader) Recovering(name string, idleMs int64) bool {
	topic, _ := r.config.Topics.Topic(name)
	for p := range topic.Partitions {
		if c, needed := r.Confirmed(name, p); needed && !c.IsSettled(r.config.Clock.Now().UnixMilli(), idleMs) {
			return true
		}
	}
	return false
}
