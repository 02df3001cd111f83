package engine

import (
	"context"
	"fmt"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine/internal/input"
	"leat/queries/node/statebudget"
)

// lane is a source partition as the workers see it. Its records come from the read-ahead queue while it has one, and
// otherwise from its reader. Workers must use the methods of the lane to get and consume batches.
type lane struct {
	*input.Reader

	ahead        *aheadQueue // nil unless the partition is being read ahead
	noAheadUntil log.Offset  // read-ahead is disabled before this offset

	maxRecords int // maximum records in a batch after dataflow.ErrLargeBatch; 0 if there is no such limit
	fanOut     int // recent number of rows that unnest makes per record; 0 if unknown
}

// readBatch fills b with the next records. rows and bytes limit their number and total size, but the first record may
// exceed bytes.
func (r *lane) readBatch(b *input.Batch, topics bus.Topics, readBytes, rows, bytes int) error {
	if f := r.head(); f != nil {
		b.CopyPart(&f.Batch, f.taken, rows, bytes)
		return nil
	}
	return r.Read(b, topics, readBytes, rows, bytes)
}

// readSharedBatch is like readBatch, but takes the records from a feed. It returns false if no feed can supply them.
func (r *lane) readSharedBatch(ctx context.Context, b *input.Batch, rows, bytes int) bool {
	if r.ahead != nil {
		r.ReportPosition()
		return false
	}
	return r.ReadShared(ctx, b, rows, bytes)
}

// putBack returns the records of a batch that was not processed, so that they are read again.
func (r *lane) putBack(b *input.Batch) {
	if r.ahead != nil {
		b.Reset()
	} else {
		r.Unread(b)
	}
}

// consume moves past the records of a batch that has been processed.
func (r *lane) consume(b *input.Batch) {
	r.Advance(b)
	if r.ahead != nil {
		r.consumeFront(len(b.Values))
	}
}

// noteFanOut updates r.fanOut from the size of a batch before and after unnest. The estimate rises at once and falls
// slowly, because a read-ahead batch that expands to too many rows cannot be used.
func (r *lane) noteFanOut(records, rows int) {
	r.fanOut = max(1, rows/max(1, records), r.fanOut*7/8)
}

// explain adds the reader's position to an error from the operators. It returns state limit errors unchanged.
func (r *lane) explain(err error) error {
	if code := fault.CodeOf(err); code == statebudget.CodeStateLimit || code == CodeLateRow {
		return err
	}
	return fmt.Errorf("process %s at offset %d: %w", r, r.Next, err)
}
