package kafka

import (
	"bytes"
	"context"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// checkDuplicate returns an error unless a transactional batch has the records that are stored from base on.
//
// A partition recognizes a duplicate by its sequence numbers alone. But a delayed batch of an aborted transaction can
// be stored in the producer's next transaction, and librdkafka gives its own next batch the same numbers. Timestamps
// are not compared, because a client may set them anew for each attempt.
func (r *call) checkDuplicate(ctx context.Context, b *pending, a bus.Append, base log.Offset) error {
	const readBytes = 1 << 20
	if a.Packed != nil {
		a.Block = log.Block{}
		batch, err := r.decodeBatch(ctx, &a.Block, b.records, produceRules{})
		defer r.requestMemory.Give(batch.HeldBytes)
		if err != nil {
			return refuse(batchCode(err), "%v", err)
		}
	}
	defer r.responseMemory.Budget.BeginRead().End()
	var frames log.Frames
	var stored log.Cursor
	sent := a.Block.Records(base, 0)
	for want, more := sent.Next(); more; want, more = sent.Next() {
		got, ok := stored.Next()
		if !ok {
			var err error
			frames, err = r.server.config.Node.ReadUncommitted(
				b.topic, b.partition, want.Offset, readBytes, frames.Bytes(), false)
			switch {
			case err == nil:
			case fault.KindOf(err) != fault.OutOfRange:
				return err
			case r.isDeleted(ctx, b, want.Offset):
				return nil
			}
			stored = frames.Records(want.Offset)
			if got, ok = stored.Next(); !ok {
				return fault.New(fault.Timeout, "unknown_outcome",
					"The batch could not be compared with the stored one at offset %d: send it again", want.Offset)
			}
		}
		if !bytes.Equal(got.Key, want.Key) || !bytes.Equal(got.Value, want.Value) || !bytes.Equal(got.Headers, want.Headers) {
			return a.Producer.ReusedError()
		}
	}
	return nil
}

// isDeleted reports whether the partition of a batch begins after an offset.
func (r *call) isDeleted(ctx context.Context, b *pending, offset log.Offset) bool {
	p, err := r.partition(ctx, b.topic, b.partition)
	return err == nil && offset < p.First
}
