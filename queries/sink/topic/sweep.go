package topic

import (
	"context"
	"errors"
	"fmt"
	"math"

	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/sink"
	"leat/queries/sink/records"
)

// progressOf loads the progress of another version.
func (t *writer) progressOf(v *sink.Version) (saved progress, version uint64, err error) {
	return bus.LoadDoc[progress](t.Docs, v.Shard, sink.ProgressKey(v.ID, output.Results))
}

// Seal marks the progress, so that no pump opens it again, and then moves the positions beyond all rows, for pumps that
// are open.
func (t *writer) Seal(ctx context.Context, v *sink.Version) error {
	saved, version, err := t.progressOf(v)
	if err == nil && !saved.Sealed {
		saved.Sealed = true
		err = t.Config.SaveDoc(ctx, bus.Txn{Shard: v.Shard}, sink.ProgressKey(v.ID, output.Results), &version, saved)
	}
	if err != nil || len(saved.Shards) == 0 || saved.TopicID != t.saved.TopicID {
		return err
	}
	old := writer{Config: t.Config, Driver: t.Driver, saved: saved, partitions: t.partitionsOf(&saved)}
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
func (t *writer) partitionsOf(other *progress) int32 {
	if other.Partitions == 0 {
		return t.partitions
	}
	return min(other.Partitions, t.partitions)
}

func (*writer) Diverged() bool { return false }

func (*writer) KeysOf(v *sink.Version) sink.RowKeys { return records.TextKeys(&v.Sink) }

// Sweep appends a record without a value for each stale key, to the partition that has the last row of the key.
func (t *writer) Sweep(ctx context.Context, s *sink.Sweep) (deleted int64, err error) {
	if err := t.followTopic(ctx); err != nil {
		return 0, err
	}
	err = s.EachStale(ctx, func(v *sink.Version, rows []sink.SweptRow) error {
		saved, _, err := t.progressOf(v)
		if err != nil || saved.TopicID != t.saved.TopicID { // it has written nothing to this topic
			return err
		}
		t.emptyBlocks()
		for _, r := range rows {
			t.blocks[t.partitionOf(&v.Sink, r.LogKey, r.Key, t.partitionsOf(&saved))].Add(r.Key, nil)
		}
		deleted += int64(len(rows))
		return t.appendDeletions(ctx)
	})
	return deleted, err
}

// appendDeletions appends the blocks. The positions stay where they are, but fence the transactions.
func (t *writer) appendDeletions(ctx context.Context) error {
	for p, appends := range t.appends() {
		if err := t.advance(ctx, p, p.Next, bus.Txn{Appends: appends}); err != nil {
			return t.explainMissing(ctx, fmt.Errorf("append to %q: %w", t.saved.Topic, err))
		}
	}
	return nil
}

// Repeats implements sink.DifferenceWriter. A key stays in its partition only while their number is the same.
func (t *writer) Repeats(ctx context.Context, s *sink.Sweep) (sink.Omitted, error) {
	var failed error
	omitted, err := s.Repeats(ctx, func(v *sink.Version) bool {
		saved, _, err := t.progressOf(v)
		failed = errors.Join(failed, err)
		return saved.TopicID == t.saved.TopicID && t.partitionsOf(&saved) == t.partitions
	})
	return omitted, errors.Join(err, failed)
}
