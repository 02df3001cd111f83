package kafka

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/log"
	"leat/queries/sink"
	"leat/queries/sink/records"
)

func (w *writer) Write(ctx context.Context, to log.Offset) error {
	for from := w.next; w.next == from; {
		if err := w.tryBatch(ctx, to); err != nil {
			return err
		}
	}
	return nil
}

// tryBatch either writes the next batch, or removes an obstacle to it.
func (w *writer) tryBatch(ctx context.Context, to log.Offset) error {
	b, err := w.collect(ctx, to)
	if err != nil {
		return err
	}
	if b.usedConfig { // no row is skipped because of an outdated setting
		switch config, err := w.producer.loadConfig(ctx, w.producer.target); {
		case err != nil:
			return waits(err)
		case config != *w.producer.config.Load():
			return w.connect(ctx)
		}
	}
	if b.Next == w.next {
		return waits(w.encoder.Unblock(ctx, w.next, to))
	}
	if b.Skipped != nil {
		if err := w.Refuse(b.Skipped[0]); err != nil {
			return cmp.Or(w.Rest(ctx), err)
		}
	}
	err = w.commit(ctx, b)
	if !errors.Is(err, errTooLarge) {
		return err
	}
	w.maxBytes = b.bytes / 2
	if len(b.records) == 1 {
		w.maxBytes, w.tooLarge = batchBytes, new(b.lastRow)
	}
	return w.connect(ctx)
}

// collect encodes the next rows before to. Unless the sink may pass a refused row, a batch can only begin with one.
func (w *writer) collect(ctx context.Context, to log.Offset) (b *batch, err error) {
	b = &batch{sink: &w.Sink, time: w.Clock.Now()}
	config := w.producer.config.Load()
	w.keyIDs.expire()
	var keyErr error
	b.Next, err = w.encoder.Read(w.next, min(to, w.next+batchRows), batchBytes, func(r *records.Row) bool {
		if r.Record.Key, keyErr = w.keyIDs.translate(ctx, r.Record.Key); keyErr != nil {
			return false
		}
		size := sizeOf(&r.Record)
		refusal := r.Err
		if w.tooLarge != nil && *w.tooLarge == r.Offset {
			refusal = errTooLarge
		} else if refusal == nil {
			refusal = config.refusal(r.Record.Key, size)
			b.usedConfig = b.usedConfig || refusal != nil
		}
		switch {
		case refusal == nil && b.records != nil && b.bytes+size >= min(w.maxBytes, w.pacedBytes):
			return false
		case refusal == nil:
			b.add(r)
		case len(b.Skipped) == batchSkips || w.OnRefusal != sink.DeadLetter && r.Offset > w.next:
			return false
		default:
			b.Skipped = append(b.Skipped, *sink.NewSkip(r.Offset, refusal))
		}
		return true
	})
	if err == nil && b.Next == w.next {
		err = waits(keyErr)
	}
	return b, err
}

// commit writes a batch and its position, and then the dead letters.
func (w *writer) commit(ctx context.Context, b *batch) error {
	all := b.records
	var position *kgo.Record
	if all != nil && w.producer.id != "" {
		position = b.record(w.producer.positions, w.producer.id)
		position.Timestamp = b.time
		all = append(all, position)
	}
	if err := w.send(ctx, all); err != nil {
		return err
	}
	if position != nil {
		w.positionsFrom = max(w.positionsFrom, position.Offset) // the answer to a repeated request may have no offset
	}
	if w.Clock.Now().Sub(b.time) < answerTimeout {
		w.pacedBytes = min(2*w.pacedBytes, batchBytes)
	}
	w.next = b.Next
	if b.Skipped == nil {
		return nil
	}
	return w.store(ctx, b.Skipped)
}

// send writes records if this is still the sink's writer. After errTooLarge, the writer can continue with connect.
func (w *writer) send(ctx context.Context, records []*kgo.Record) error {
	if err := w.checkFence(ctx); err != nil || len(records) == 0 {
		return err
	}
	err := w.producer.send(ctx, records, kgo.TryCommit)
	if errors.Is(err, errTooLarge) {
		return err
	}
	return waits(err)
}
