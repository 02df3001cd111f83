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

// If the changes of the state are too large for the transaction of the checkpoint, earlier transactions with the same
// fence write them in chunks. The job does not wait for these, and the commit of the epoch does. Without the record
// that ends the epoch, the chunks are ignored.

const (
	// At most chunksPerWrite chunks of maxWriteBytes share a transaction, and so a sync. A single chunk may be larger.
	chunksPerWrite = 4
	maxWriteBytes  = 1200 << 10
	// maxChunkWrites is the number of transactions in memory at which the job waits. It is enough for the usual changes
	// of an epoch, see changedFactor.
	maxChunkWrites = 8
	// crowdedChunkWrites replaces it while the node has little memory for each job.
	crowdedChunkWrites = 2
)

// chunkQueue has the chunks that are being written, one transaction after the other.
type chunkQueue struct {
	unsent  []bus.Append // the chunks of the next transaction
	writes  []*chunkWrite
	spare   [][]byte // buffers of chunks that have been written
	crowded bool     // see crowdedChunkWrites
}

// chunkWrite is a transaction with chunks.
type chunkWrite struct {
	chunks []bus.Append
	done   chan struct{} // closed when the following fields are set
	err    error         // of this write or an earlier one
	panic  any
}

// AppendState has a copy of a chunk appended before the checkpoint that covers it. An error is that of an earlier
// chunk.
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

// sendChunks begins the transaction of the gathered chunks, if there are any.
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

// writeChunks may apply chunks twice or late. That does no harm: a key has only one value in an epoch, and after the
// epoch the fence no longer holds.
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

// wait returns when the chunks and all earlier ones have been written. w may be nil.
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

// waitUntilAtMost waits until at most so many writes are left. After an error, none is.
func (q *chunkQueue) waitUntilAtMost(most int) (err error) {
	for len(q.writes) > most || err != nil && len(q.writes) > 0 {
		w := q.writes[0]
		err, q.writes[0], q.writes = w.wait(), nil, q.writes[1:]
		if w.panic != nil {
			panic(w.panic) // where the owner of the job can recover it
		}
		for _, chunk := range w.chunks {
			q.spare = append(q.spare, chunk.Block.Bytes[:0])
		}
	}
	return err
}
