package sink

import (
	"context"
	"fmt"
	"math"

	"leat/internal/fault"
	"leat/log/bus"
	"leat/queries/output"
)

// progressOf loads the progress of another version.
func (t *topicWriter) progressOf(v *Version) (saved topicProgress, version uint64, err error) {
	doc, err := t.Docs.Doc(v.Shard, key(v.ID, output.Results))
	if err == nil && doc.Version != 0 {
		saved, err = bus.DecodeDoc[topicProgress](doc)
	}
	return saved, doc.Version, err
}

// seal marks the progress, so that no pump opens it again, and then moves the positions beyond all rows, for pumps that
// are open.
func (t *topicWriter) seal(ctx context.Context, v *Version) error {
	saved, version, err := t.progressOf(v)
	if err == nil && !saved.Sealed {
		saved.Sealed = true
		err = t.Config.save(ctx, bus.Txn{Shard: v.Shard}, key(v.ID, output.Results), &version, saved)
	}
	if err != nil || len(saved.Shards) == 0 || saved.TopicID != t.saved.TopicID {
		return err
	}
	old := topicWriter{Config: t.Config, saved: saved, partitions: t.partitionsOf(&saved)}
	old.ID = v.ID
	of, err := old.places(ctx)
	if err != nil {
		return err
	}
	sealed := map[place]bool{}
	for _, at := range of {
		if sealed[at] {
			continue
		}
		p, err := old.openPosition(ctx, at)
		if err == nil && p.Next != math.MaxInt64 {
			err = old.advance(ctx, p, math.MaxInt64, bus.Txn{})
		}
		if err != nil {
			return err
		}
		sealed[at] = true
	}
	return nil
}

// partitionsOf returns the number of partitions that another version has written to. The topic may have grown since.
func (t *topicWriter) partitionsOf(other *topicProgress) int32 {
	if other.Partitions == 0 {
		return t.partitions
	}
	return min(other.Partitions, t.partitions)
}

func (*topicWriter) diverged() bool { return false }

func (*topicWriter) keysOf(v *Version) rowKeys { return newTopicKeys(&v.Sink) }

// sweep appends a record without a value for each stale key, to the partition that has the last row of the key.
func (t *topicWriter) sweep(ctx context.Context, s *sweep) (deleted int64, err error) {
	if err := t.followTopic(ctx); err != nil {
		return 0, err
	}
	err = s.eachStale(ctx, func(v *Version, rows []sweptRow) error {
		saved, _, err := t.progressOf(v)
		if err != nil || saved.TopicID != t.saved.TopicID { // it has written nothing to this topic
			return err
		}
		if t.done == nil {
			return fault.New(fault.Unavailable, "not_ready", "a node of the cluster has not been reached since the start")
		}
		t.emptyBlocks()
		for _, r := range rows {
			t.blocks[t.partitionOf(&v.Sink, r.logKey, r.key, t.partitionsOf(&saved))].Add(r.key, nil)
		}
		deleted += int64(len(rows))
		return t.appendDeletions(ctx)
	})
	return deleted, err
}

// appendDeletions appends the blocks. The positions stay where they are, but fence the transactions.
func (t *topicWriter) appendDeletions(ctx context.Context) error {
	for p, appends := range t.appends() {
		if err := t.advance(ctx, p, p.Next, bus.Txn{Appends: appends}); err != nil {
			return t.explainMissing(ctx, fmt.Errorf("append to %q: %w", t.saved.Topic, err))
		}
	}
	return nil
}
