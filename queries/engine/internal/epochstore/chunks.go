package epochstore

import (
	"context"
	"fmt"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/stored/checkpoint"
)

// An epoch's state changes may be too large for the transaction that commits the epoch. They are then split into state
// chunks, which separate transactions append before the epoch commit. Like the epoch commit, these transactions are
// fenced by the version of the stored checkpoint. The job keeps working while they are in flight, but the epoch commit
// waits for them. A restore ignores state chunks that are not followed by their epoch's end marker.

const (
	// State chunks are batched, because each transaction costs one disk sync. A batch holds at most chunksPerWrite chunks
	// and maxWriteBytes bytes. A chunk larger than maxWriteBytes is sent alone.
	chunksPerWrite = 4
	maxWriteBytes  = 1200 << 10
	// maxChunkWrites is the number of queued transactions at which AppendState blocks, to apply backpressure. The queue is
	// sized to hold the state changes of a typical epoch; see changedFactor in package engine.
	maxChunkWrites = 8
	// crowdedChunkWrites replaces maxChunkWrites under memory pressure, when many jobs are busy at once.
	crowdedChunkWrites = 2
)

// chunkQueue holds the chunks of state that are being appended ahead of an epoch commit. Its transactions run one at a
// time, in order.
type chunkQueue struct {
	unsent  []bus.Append // state chunks queued for the next transaction
	writes  []*chunkWrite
	spare   [][]byte // free list of buffers for state chunks
	crowded bool     // true if the node is under memory pressure, which lowers the limit on queued transactions
}

// chunkWrite is one transaction that appends chunks of state ahead of an epoch commit.
type chunkWrite struct {
	chunks []bus.Append
	done   chan struct{} // closed when the write has finished and err and panic are set
	err    error         // the error of this write, or of an earlier one
	panic  any
}

// AppendState queues a copy of chunk, a block of state entries, to be appended to the given log before the next
// checkpoint is written. An error means that the write of an earlier chunk has failed.
func (s *Store) AppendState(ctx context.Context, stateLog output.Log, chunk log.Block) error {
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
	copied := bus.Append{Topic: stateLog.Topic(s.ID)}
	if last := len(q.spare) - 1; last >= 0 {
		copied.Block.Bytes, q.spare = q.spare[last], q.spare[:last]
	}
	copied.Block.Append(&chunk)
	if q.unsent = append(q.unsent, copied); len(q.unsent) == chunksPerWrite {
		s.sendChunks(ctx)
	}
	return nil
}

// SetCrowded sets whether the node is under memory pressure. If so, AppendState buffers less state before it blocks.
func (s *Store) SetCrowded(crowded bool) { s.chunks.crowded = crowded }

// FreeBuffers frees the buffers that AppendState keeps for reuse.
func (s *Store) FreeBuffers() { s.chunks.spare = nil }

// sendChunks starts a transaction with the chunks of state that AppendState has queued, if there are any.
func (s *Store) sendChunks(ctx context.Context) {
	q := &s.chunks
	if len(q.unsent) == 0 {
		return
	}
	w, before := &chunkWrite{chunks: q.unsent, done: make(chan struct{})}, q.last()
	q.unsent, q.writes = nil, append(q.writes, w)
	txn := bus.Txn{Shard: s.Shard, Fence: &bus.Fence{Key: checkpoint.Key(s.ID), Version: s.version}, Appends: w.chunks}
	go func() { // chunkQueue.waitUntilAtMost waits for this goroutine to close w.done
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

// writeChunks runs txn, which appends chunks of state, and retries it on failure. Retries can duplicate or reorder
// chunks. Within an epoch this is harmless, because each state key has only one value. After the epoch commit, the
// fence on txn rejects any delayed attempt.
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

// waitUntilAtMost blocks until the queue holds no more than the given number of writes. If a write fails, it drains the
// whole queue and returns the error.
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
