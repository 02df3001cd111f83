package difference

import (
	"context"
	"fmt"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/results"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
)

// writer is one attempt to write the log and the document of a difference.
type writer struct {
	Task
	saved   results.Difference // the range has the records of this attempt
	version uint64             // of the document
}

func (w *writer) topic() string { return output.Results.Topic(catalogue.DifferenceID(w.Next.ID)) }

// writeAll appends the records of d.
func (w *writer) writeAll(ctx context.Context, d sink.Difference) error {
	if err := w.begin(ctx); err != nil {
		return err
	}
	form := newWithdrawals(w.Old, w.Next)
	if err := w.write(ctx, d, d.Gone, form.add); err != nil {
		return err
	}
	w.saved.Rows = w.saved.End
	return w.write(ctx, d, d.Differ, func(b *log.Block, r *sink.SweptRow) {
		b.AddRecord(&log.Record{Key: r.LogKey, Value: r.Value, Headers: r.Headers})
	})
}

// begin fences off earlier attempts, and trims their records.
func (w *writer) begin(ctx context.Context) error {
	if err := output.Open(ctx, w.Topics, w.topic(), w.Next.Shard); err != nil {
		return err
	}
	if err := w.save(ctx); err != nil {
		return err
	}
	if err := w.Topics.Barrier(ctx, w.Next.Shard); err != nil {
		return fmt.Errorf("wait for the log to catch up: %w", err)
	}
	p, err := w.Topics.Partition(w.topic(), 0)
	if err != nil || p.Next == 0 {
		return err
	}
	w.saved.From, w.saved.End = p.Next, p.Next
	_, err = w.transact(ctx, bus.Txn{Trims: []bus.Trim{{Topic: w.topic(), Before: p.Next}}})
	return err
}

// write appends a record for each row in a set.
func (w *writer) write(
	ctx context.Context, d sink.Difference, set sink.RowSet, add func(*log.Block, *sink.SweptRow),
) error {
	return d.Each(ctx, set, func(_ *sink.Version, rows []sink.SweptRow) error {
		var block log.Block
		for i := range rows {
			add(&block, &rows[i])
			if len(block.Bytes) < sink.BatchBytes && i < len(rows)-1 {
				continue
			}
			if err := w.append(ctx, block); err != nil {
				return err
			}
			block = log.Block{}
		}
		return nil
	})
}

func (w *writer) append(ctx context.Context, block log.Block) error {
	result, err := w.transact(ctx, bus.Txn{Appends: []bus.Append{{Topic: w.topic(), Block: block}}})
	if err != nil {
		return err
	}
	if base := result.Bases[0]; base != w.saved.End {
		return fault.New(fault.Internal, "internal", "rows of %s were appended at %d, not at %d", w.topic(), base,
			w.saved.End)
	}
	w.saved.End += log.Offset(block.Count)
	return nil
}

// save writes the document. Its trim removes nothing, but is refused while the query moves, so that no difference is
// published that the new shard lacks.
func (w *writer) save(ctx context.Context) error {
	own := output.Results.Topic(w.Next.ID)
	if err := output.Open(ctx, w.Topics, own, w.Next.Shard); err != nil {
		return err
	}
	result, err := w.transact(ctx, bus.Txn{
		Puts:  []bus.Doc{{Key: results.DifferenceKey(w.Next.ID), Value: bus.EncodeDoc(w.saved)}},
		Trims: []bus.Trim{{Topic: own}},
	})
	if err == nil {
		w.version = result.Versions[0]
	}
	return err
}

// transact runs a transaction behind the fence. It works on a full disk, because the logs of both versions can be
// trimmed only afterwards.
func (w *writer) transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	t.Shard, t.Frees = w.Next.Shard, true
	t.Fence = &bus.Fence{Key: results.DifferenceKey(w.Next.ID), Version: w.version}
	result, err := w.Docs.Transact(ctx, t)
	if err != nil {
		err = fmt.Errorf("write the difference between two versions: %w", err)
	}
	return result, err
}
