package store

import (
	"context"
	"fmt"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// batch has the changes of one transaction of the log.
type batch struct {
	blocks   []log.Block // by the number of a table
	tables   [][]byte    // the same: the encoded Table, nil if it has not changed
	bytes    int         // of the blocks
	position any
}

func newBatch(tables int) *batch {
	return &batch{blocks: make([]log.Block, tables), tables: make([][]byte, tables)}
}

// keptBytes is the most memory that a table keeps for its next records. With many tables, each may have had a full
// batch at some time.
const keptBytes = 64 << 10

// take moves the changes of a table since the last mark to the batch.
func (b *batch) take(t *TableWriter) {
	b.blocks[t.number].Append(&t.unmarked)
	b.bytes += len(t.unmarked.Bytes)
	t.unmarked.Reset()
	if cap(t.unmarked.Bytes) > 2*batchBytes {
		t.unmarked = log.Block{}
	}
	if t.described {
		b.tables[t.number] = bus.EncodeDoc(t.table)
	}
	t.touched, t.described = false, false
}

func (b *batch) reset() {
	for i := range b.blocks {
		if block := &b.blocks[i]; cap(block.Bytes) > keptBytes && block.Count == 0 {
			*block = log.Block{}
		} else {
			block.Reset()
		}
	}
	clear(b.tables)
	b.bytes, b.position = 0, nil
}

// storeBatches stores what has been marked, one batch at a time, until there is an error. version is that of the
// document with the position.
func (w *Writer) storeBatches(version uint64) (err error) {
	c := &w.config
	defer func() {
		if cause := recover(); fault.LogPanic(c.Logger, "the writer of source "+c.Source, cause) {
			err = fault.New(fault.Internal, "internal", "store the changes: %v", cause)
		}
	}()
	for b := newBatch(len(w.tables)); ; b.reset() {
		w.mu.Lock()
		for w.durable == w.marks && w.ctx.Err() == nil {
			w.changed.Wait()
		}
		b, w.marked = w.marked, b
		marks, cut := w.marks, w.cut.takeDocs(c.Source)
		w.changed.Broadcast()
		w.mu.Unlock()
		if w.ctx.Err() != nil {
			return context.Cause(w.ctx)
		}

		result, err := c.Docs.Transact(w.ctx, w.transaction(b, cut, version))
		if err != nil {
			return fmt.Errorf("store the changes: %w", err)
		}
		version = result.Versions[0]

		w.mu.Lock()
		w.durable, w.position = marks, b.position
		w.changed.Broadcast()
		w.mu.Unlock()
	}
}

// transaction returns the transaction for a batch. Its first put is the position.
func (w *Writer) transaction(b *batch, cut []bus.Doc, version uint64) bus.Txn {
	c, key := &w.config, PositionKey(w.config.Source)
	t := bus.Txn{Shard: c.Shard, Fence: &bus.Fence{Key: key, Version: version}, Puts: []bus.Doc{
		{Key: key, Value: bus.EncodeDoc(positionDoc{Position: bus.EncodeDoc(b.position)})},
	}}
	t.Puts = append(t.Puts, cut...)
	for i, topic := range c.Tables {
		if b.blocks[i].Count > 0 {
			t.Appends = append(t.Appends, bus.Append{Topic: topic, Block: b.blocks[i]})
		}
		if b.tables[i] != nil {
			t.Puts = append(t.Puts, bus.Doc{Key: TableKey(c.Source, w.tables[i].id), Value: b.tables[i]})
		}
	}
	return t
}
