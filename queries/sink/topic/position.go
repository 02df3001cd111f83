package topic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/sink"
)

// position is the document "sink-position/{id}/{log}" in a shard of the target topic. All rows of the log before Next
// that belong to partitions that were created in this shard have been appended. A partition that has moved to another
// shard has a position of its own there, see bus.OwnPosition.
//
// It is written in the same transaction as the rows, and its version fences that transaction. So each row is appended
// exactly once, even if transactions are repeated, and independently of other producers.
type position struct {
	Next    log.Offset `json:"next"`
	TopicID uint64     `json:"topic_id,omitempty"`
	Edit    uint64     `json:"edit,omitempty"` // see sink.Lineage
	place
	version uint64 // of the document
	near    bool   // rows can be copied from the log, which is in the same shard
}

// place says where a position is stored.
type place struct {
	shard uint64
	key   string
}

func positionKey(id string, of output.Log) string { return bus.PositionPrefix + id + "/" + string(of) }

func (t *writer) hasNear() bool {
	return slices.ContainsFunc(t.positions, func(p *position) bool { return p.near })
}

// changeOver switches from idempotency keys to positions for the next batches. The last batch must have been appended.
func (t *writer) changeOver(ctx context.Context) error {
	of, err := t.places(ctx)
	if err != nil {
		return err
	}
	if err := t.addShards(ctx, of, t.saved.End); err != nil {
		return err
	}
	return t.openPositions(ctx)
}

// places returns the place of the position of each partition.
func (t *writer) places(ctx context.Context) (of []place, err error) {
	for p := range t.partitions {
		one, err := t.Logs.Partition(t.saved.Topic, p)
		if err != nil {
			return nil, t.explainMissing(ctx, err)
		}
		at := place{one.Shard, positionKey(t.ID, t.Sink.Log)}
		if one.Moved {
			at.key += bus.OwnPosition(t.saved.TopicID, p)
		}
		of = append(of, at)
	}
	return of, nil
}

// openPositions loads the positions, and writes those that are missing without any rows: if such a
// transaction arrives after the query has been deleted, it must not add any.
func (t *writer) openPositions(ctx context.Context) error {
	of, err := t.places(ctx)
	if err == nil {
		err = t.addShards(ctx, of, t.saved.From)
	}
	if err != nil {
		return err
	}
	t.positions, t.done, t.at = nil, nil, t.saved.From
	t.saved.Skips = 0 // those rows are processed again
	known := make(map[place]*position)
	for _, at := range of {
		if known[at] == nil {
			if known[at], err = t.openPosition(ctx, at); err != nil {
				return err
			}
			t.positions = append(t.positions, known[at])
		}
		t.done = append(t.done, known[at])
	}
	return nil
}

func (t *writer) openPosition(ctx context.Context, at place) (*position, error) {
	p, version, err := bus.LoadDoc[position](t.Docs, at.shard, at.key)
	if err != nil {
		return nil, err
	}
	if start := &t.Sink.Start; p.Edit < start.Edit && (p.TopicID != t.saved.TopicID || start.View) {
		p.Next = 0 // it counts the rows that the sink before the edit has written
	}
	// Each transaction that copies reads all rows of the batch, so only one does.
	p.place, p.version, p.near = at, version, at == place{t.Shard, positionKey(t.ID, t.Sink.Log)}
	if version == 0 {
		return &p, t.advance(ctx, &p, 0, bus.Txn{})
	}
	return &p, nil
}

// addShards records the shards of the positions, if there are new ones, and the start of the next batch.
func (t *writer) addShards(ctx context.Context, of []place, next log.Offset) error {
	before, all := t.saved.Shards, slices.Clone(t.saved.Shards)
	for _, at := range of {
		all = append(all, at.shard)
	}
	slices.Sort(all)
	if all = slices.Compact(all); len(all) == len(before) {
		return nil
	}
	t.saved.Shards = all
	err := t.save(ctx, next)
	if err != nil {
		t.saved.Shards = before
	}
	return err
}

// advance commits a transaction with rows for the partitions of a position, and updates it.
func (t *writer) advance(ctx context.Context, p *position, next log.Offset, rows bus.Txn) error {
	rows.Shard = p.shard
	moved := position{Next: next, TopicID: t.saved.TopicID, Edit: t.saved.Edit}
	err := t.Config.SaveDoc(ctx, rows, p.key, &p.version, moved)
	if err == nil {
		p.Next = next
	}
	return err
}

// appends returns the blocks of the batch by the position of their partitions.
func (t *writer) appends() map[*position][]bus.Append {
	rows := map[*position][]bus.Append{}
	for i, block := range t.blocks {
		p := t.done[i]
		if block.Count > 0 {
			rows[p] = append(rows[p], bus.Append{Topic: t.saved.Topic, Partition: int32(i), Block: block})
		}
	}
	return rows
}

// appendOnce appends the batch that ends at an offset, to all shards at the same time.
func (t *writer) appendOnce(ctx context.Context, end log.Offset) error {
	rows := t.appends()
	errs := make([]error, len(t.positions))
	var all sync.WaitGroup
	for i, p := range t.positions {
		if len(rows[p]) > 0 {
			txn := bus.Txn{Appends: rows[p]}
			if t.copies && p.near {
				txn = bus.Txn{Copy: &bus.Copy{Topic: t.LogTopic(), From: t.at, To: end, Bytes: t.copied, Appends: rows[p]}}
			}
			all.Go(func() { errs[i] = t.advance(ctx, p, end, txn) })
		}
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		return t.explainMissing(ctx, fmt.Errorf("append to %q: %w", t.saved.Topic, err))
	}
	if t.at = end; t.at-t.saved.From < sink.MaxUnsaved {
		return nil
	}
	return t.save(ctx, end)
}

// explainMissing handles a NotFound error: if a crash has interrupted the creation of the topic, it opens the missing
// partitions and returns a retryable error. If the topic was deleted, it returns the error of present.
func (t *writer) explainMissing(ctx context.Context, err error) error {
	if fault.KindOf(err) != fault.NotFound {
		return err
	}
	topic, deleted := t.present()
	if deleted != nil {
		return deleted
	}
	if _, err := t.Topics.CreateTopic(ctx, topic.Name, topic.Partitions); err != nil {
		return fmt.Errorf("open the partitions of topic %q: %w", topic.Name, err)
	}
	return fault.New(fault.Unavailable, "not_ready", "the partitions of topic %q were not open yet: %v", topic.Name, err)
}

// DeletePositions deletes the positions of all sinks of a query, which are in the shards of their topics. It must be
// called before the documents in Keys are deleted.
func DeletePositions(ctx context.Context, docs bus.ShardedDocs, shard uint64, id string) error {
	keys := make(map[uint64][]string) // by shard
	for _, of := range []output.Log{output.Results, output.Late, output.Dead} {
		saved, _, err := bus.LoadDoc[progress](docs, shard, sink.ProgressKey(id, of))
		if err != nil {
			return err
		}
		for _, at := range saved.Shards {
			keys[at] = append(keys[at], positionKey(id, of))
		}
	}
	for _, at := range docs.AddedShards() {
		moved, err := docs.Docs(at, positionKey(id, ""))
		if err != nil {
			return err
		}
		for _, doc := range moved {
			keys[at] = append(keys[at], doc.Key)
		}
	}
	for at, deletes := range keys {
		if _, err := docs.Transact(ctx, bus.Txn{Shard: at, Deletes: deletes}); err != nil {
			return fmt.Errorf("delete the position of a sink: %w", err)
		}
	}
	return nil
}
