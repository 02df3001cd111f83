package kafka

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/connectors/kafkaconn"
	"leat/log/bus"
	"leat/queries/source/confirmation"
)

// Kafka removes a tombstone no sooner than delete.retention.ms after it was written. A mirror that takes longer to read
// it keeps the deleted key for ever. So after a delay, a hole in the offsets that were unread then stops the topic, if
// the delay was that long.

const (
	// shortestInterruption is the shortest time without a fetch that counts as a delay.
	shortestInterruption = time.Second
	// shortestBacklog is the same for the time that a partition is behind although it is being read. It lets a source
	// catch up with a topic that keeps its tombstones only for moments.
	shortestBacklog = time.Minute
)

// reading says how promptly a partition has been read. Times are by the clocks of the nodes. It is stored only together
// with other changes of the position, so its times may be too early.
type reading struct {
	LastMs     int64 `json:"last_ms,omitempty"`     // when a fetch last returned records or found none
	CompleteMs int64 `json:"complete_ms,omitempty"` // the mirror has all that Kafka had at this time
	// DeletionsMs is delete.retention.ms as it was known before any delay; 0 if the topic was not compacted.
	DeletionsMs int64 `json:"deletions_ms,omitempty"`
	// The records before Kafka's offset DelayedTo have had to wait for DelayMs. Both are 0 once they have been read.
	DelayedTo int64 `json:"delayed_to,omitempty"`
	DelayMs   int64 `json:"delay_ms,omitempty"`
}

// milestone is the last stable offset that a partition had at some time.
type milestone struct{ offset, atMs int64 }

// restoreReading completes the times of a loaded position with the last confirmation, which covers the time in which
// the partition was idle.
func (c *copier) restoreReading(p *partition, confirmed map[uint64]confirmation.Topic) (err error) {
	if _, loaded := confirmed[p.topicID]; !loaded {
		if confirmed[p.topicID], err = confirmation.Load(c.host.Docs, c.shard, c.entry.Spec.Name, p.topicID); err != nil {
			return err
		}
	}
	r, confirmedMs := &p.at.Reading, confirmed[p.topicID].Partition(p.index).AtMs
	r.LastMs, r.CompleteMs = max(r.LastMs, confirmedMs), max(r.CompleteMs, confirmedMs)
	return nil
}

// begin starts the times of a position that has none, and reports whether it has to be stored. They begin now, because
// an unknown delay must not stop a topic.
func (r *reading) begin(nowMs int64) (changed bool) {
	if r.LastMs != 0 {
		return false
	}
	r.LastMs, r.CompleteMs = nowMs, nowMs
	return true
}

// noteAnswer updates the reading of a partition with the answer to a fetch, before its records are copied.
func (p *partition) noteAnswer(answer *kmsg.FetchResponseTopicPartition, sentMs, nowMs int64) {
	r, stable := &p.at.Reading, stableOffset(answer)
	if p.end == 0 { // an empty mirror has no key that could survive its deletion
		*r = reading{LastMs: sentMs, CompleteMs: sentMs}
	}
	if p.at.Offset >= r.DelayedTo {
		r.DelayedTo, r.DelayMs, r.DeletionsMs = 0, 0, cmp.Or(r.DeletionsMs, p.mirror.Retention.DeletionsMs)
	}
	if p.at.Offset >= p.milestone.offset {
		r.CompleteMs, p.milestone = max(r.CompleteMs, p.milestone.atMs), milestone{stable, sentMs}
	}
	var delayMs int64
	if ms := nowMs - r.LastMs; ms >= shortestInterruption.Milliseconds() {
		delayMs = ms
	}
	limitMs := max(shortestBacklog.Milliseconds(), cmp.Or(r.DeletionsMs, bus.DefaultDeletionsMs))
	if ms := nowMs - r.CompleteMs; ms >= limitMs {
		delayMs = max(delayMs, ms)
	}
	if delayMs > 0 {
		r.DelayedTo, r.DelayMs = answer.HighWatermark, max(r.DelayMs, delayMs)
	} else if r.DelayedTo == 0 {
		r.DeletionsMs = p.mirror.Retention.DeletionsMs
	}
	if len(answer.RecordBatches) > 0 || p.at.Offset >= stable {
		r.LastMs = sentMs
	}
}

// delayedHole returns the first offset that an answer lacks among the delayed ones, unless their loss is accepted.
func (p *partition) delayedHole(answer *kmsg.FetchResponseTopicPartition) (offset int64, found bool) {
	from := p.at.Offset
	if int(p.index) < len(p.mirror.AcceptedEnds) {
		from = max(from, p.mirror.AcceptedEnds[p.index])
	}
	if from >= p.at.Reading.DelayedTo {
		return 0, false
	}
	e := extentOf(answer.RecordBatches, from)
	return e.holeStart, e.holeEnd != 0 && e.holeStart < p.at.Reading.DelayedTo
}

// judgeHole stops the topic of a partition if a delayed hole may have had tombstones. It asks Kafka for the settings,
// because they may have changed during the delay. The partition waits meanwhile, and then fetches its records again.
func (c *copier) judgeHole(p *partition, offset int64) {
	p.busy = true
	c.start(func(ctx context.Context) completion {
		settings := c.kafka.settings(ctx, []*mirror{p.mirror})[0]
		return func(ctx context.Context) error {
			p.busy = false
			presentMs := retentionOf(settings.Named).DeletionsMs
			if kafkaconn.Denied(settings.Err) {
				presentMs = cmp.Or(p.mirror.Retention.DeletionsMs, bus.DefaultDeletionsMs)
			} else if settings.Err != nil {
				c.fail(fmt.Errorf("ask for the retention of tombstones: %w", settings.Err), p)
				return nil
			}
			if cause := p.lostTombstones(offset, presentMs); cause != nil {
				return c.stopAfterFlush(ctx, p, cause)
			}
			r, nowMs := &p.at.Reading, c.host.Node.Clock.Now().UnixMilli()
			*r = reading{LastMs: nowMs, CompleteMs: r.CompleteMs, DeletionsMs: presentMs}
			if presentMs == 0 { // there are no tombstones to miss
				r.CompleteMs = nowMs
			}
			return nil
		}
	})
}

// lostTombstones returns a stop if the delay was as long as Kafka has kept tombstones before it or keeps them now.
// presentMs is 0 if the topic is not compacted now.
func (p *partition) lostTombstones(hole, presentMs int64) *stop {
	r := p.at.Reading
	keptMs := min(cmp.Or(r.DeletionsMs, presentMs), cmp.Or(presentMs, r.DeletionsMs))
	if keptMs == 0 || r.DelayMs < keptMs {
		return nil
	}
	cause := stopAt(p.index, p.at.Offset, "deletions of keys may have been missed: Kafka has compacted offset %d of "+
		"partition %d before it was read, and the source was delayed for %v, while delete.retention.ms is %d",
		hole, p.index, (time.Duration(r.DelayMs) * time.Millisecond).Round(time.Second), keptMs)
	cause.Tombstones = true
	return cause
}

// acceptHoles makes a resumed topic continue over the holes in all records that Kafka has now.
func (m *mirror) acceptHoles(ctx context.Context, kafka *client, now *metadata) error {
	all := now.partitionsOf(m.remote)
	ends, err := kafka.listOffsets(ctx, now, all, latest, readUncommitted)
	m.AcceptedEnds = make([]int64, len(all))
	for _, p := range all {
		m.AcceptedEnds[p.index] = ends[p]
	}
	return err
}
