package epochstore

import (
	"context"
	"fmt"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/checkpoint"
	"leat/queries/results/output"
)

// State changes that are too large for the checkpoint's transaction are written ahead of it, in chunks. The
// transactions with the chunks have the same fence as the checkpoint. The job continues while they are written, but the
// commit of the epoch waits for them. A restore ignores chunks that are not followed by the record that ends their
// epoch.

const (
	// One transaction, and so one disk sync, has at most chunksPerWrite chunks and maxWriteBytes bytes. A single chunk may
	// exceed maxWriteBytes.
	chunksPerWrite = 4
	maxWriteBytes  = 1200 << 10
	// maxChunkWrites is the number of queued transactions at which AppendState blocks. It is enough for the usual changes
	// of an epoch, see changedFactor in package engine.
	maxChunkWrites = 8
	// crowdedChunkWrites replaces maxChunkWrites while so many jobs are busy that each has little memory.
	crowdedChunkWrites = 2
)

// chunkQueue holds the chunks that are being written. Its transactions run one at a time, in order.
type chunkQueue struct {
	unsent  []bus.Append // the chunks of the next transaction
	writes  []*chunkWrite
	spare   [][]byte // buffers of chunks that have been written
	crowded bool     // memory is short, so crowdedChunkWrites applies
}

// chunkWrite is one transaction that appends chunks.
type chunkWrite struct {
	chunks []bus.Append
	done   chan struct{} // closed when the following fields are set
	err    error         // the error of this write, or of an earlier one
	panic  any
}

// AppendState queues a copy of chunk for the given log. The chunk is appended before the next checkpoint. If
// AppendState returns an error, the write of an earlier chunk has failed.
func (s *Store) AppendState(ctx context.Context, to output.Log, chunk log.Block) error {
	q, bytes := &s.chunks, len(chunk.Bytes)
	for _, other := range q.unsent {
		bytes += len(other.Block.Bytes)
	}
	if bytes > maxWriteBytes {
		s.sendChunks(ctx)
	}
	most := maxChunkWrites
	if q.crowded {
		most = crowdedChunkWrites
	}
	if err := q.waitUntilAtMost(most - 1); err != nil {
		return err
	}
	copied := bus.Append{Topic: to.Topic(s.ID)}
	if last := len(q.spare) - 1; last >= 0 {
		copied.Block.Bytes, q.spare = q.spare[last], q.spare[:last]
	}
	copied.Block.Append(&chunk)
	if q.unsent = append(q.unsent, copied); len(q.unsent) == chunksPerWrite {
		s.sendChunks(ctx)
	}
	return nil
}

// SetCrowded says whether the node has little memory for each job. If so, fewer chunks are queued.
func (s *Store) SetCrowded(crowded bool) { s.chunks.crowded = crowded }

// FreeBuffers frees the buffers that are kept for later chunks.
func (s *Store) FreeBuffers() { s.chunks.spare = nil }

// sendChunks starts a transaction with the unsent chunks, if there are any.
func (s *Store) sendChunks(ctx context.Context) {
	q := &s.chunks
	if len(q.unsent) == 0 {
		return
	}
	w, before := &chunkWrite{chunks: q.unsent, done: make(chan struct{})}, q.last()
	q.unsent, q.writes = nil, append(q.writes, w)
	txn := bus.Txn{Shard: s.Shard, Fence: &bus.Fence{Key: checkpoint.Key(s.ID), Version: s.version}, Appends: w.chunks}
	go func() { // chunkQueue.waitUntilAtMost waits for done
		defer close(w.done)
		defer func() {
			if w.panic = recover(); fault.LogPanic(s.Logger, "writing state", w.panic) {
				w.err = fault.New(fault.Internal, "internal", "write state: %v", w.panic)
			}
		}()
		if w.err = before.wait(); w.err == nil {
			w.err = s.writeChunks(ctx, txn)
		}
	}()
}

// writeChunks runs a transaction with retries, so its chunks may be applied twice or late. That is harmless: a key has
// only one value per epoch, and the fence refuses the transaction once the epoch has been committed.
func (s *Store) writeChunks(ctx context.Context, txn bus.Txn) error {
	err := s.retry(ctx, func() error {
		_, err := s.Docs.Transact(ctx, txn)
		return err
	})
	if err != nil {
		return fmt.Errorf("write state: %w", err)
	}
	return nil
}

// wait blocks until this write and all earlier ones have finished. w may be nil.
func (w *chunkWrite) wait() error {
	if w == nil {
		return nil
	}
	<-w.done
	return w.err
}

// last returns the newest write, or nil.
func (q *chunkQueue) last() *chunkWrite {
	if len(q.writes) == 0 {
		return nil
	}
	return q.writes[len(q.writes)-1]
}

// waitUntilAtMost blocks until the number of queued writes is <= most. If a write fails, it waits for all the others
// too.
func (q *chunkQueue) waitUntilAtMost(most int) (err error) {
	for len(q.writes) > most || err != nil && len(q.writes) > 0 {
		w := q.writes[0]
		err, q.writes[0], q.writes = w.wait(), nil, q.writes[1:]
		if w.panic != nil {
			panic(w.panic) // re-panic on the job's goroutine, whose caller can recover
		}
		for _, chunk := range w.chunks {
			q.spare = append(q.spare, chunk.Block.Bytes[:0])
		}
	}
	return err
}
