package topic

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"leat/log/bus"
	"leat/queries/sink"
)

// Release 0.1 had no positions, and later releases up to 0.5 did without them while a member might have had 0.1. The
// rows from From to End of such a progress are a batch that may have been appended, with an idempotency key derived
// from its range. A sink that finds one completes that batch, and continues with positions.

// repeat appends the recorded batch again.
func (t *writer) repeat(ctx context.Context) error {
	t.encoder.KeepSchema(t.saved.End)
	end, err := t.collect(ctx, t.saved.From, t.saved.End, 0, nil)
	if err != nil {
		return err
	}
	if end != t.saved.End { // the document counts the refused rows already
		return sink.ErrShort(t.LogTopic(), end, t.saved.End)
	}
	return t.append(ctx)
}

// append appends the batch to all partitions at the same time.
func (t *writer) append(ctx context.Context) error {
	key := fmt.Sprintf("%s/%d-%d", t.LogTopic(), t.saved.From, t.saved.End)
	errs := make([]error, len(t.blocks))
	var all sync.WaitGroup
	for i, block := range t.blocks {
		if block.Count == 0 {
			continue
		}
		all.Go(func() {
			_, errs[i] = t.Topics.Append(ctx, bus.Append{
				Topic: t.saved.Topic, Partition: int32(i), Block: block, IdempotencyKey: key,
			})
		})
	}
	all.Wait()
	if err := cmp.Or(errs...); err != nil {
		return t.explainMissing(ctx, fmt.Errorf("append to %q: %w", t.saved.Topic, err))
	}
	return nil
}
