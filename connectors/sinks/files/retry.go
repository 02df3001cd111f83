package files

import (
	"context"
	"fmt"

	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/sink"
)

// The rows of a retry continue the run of the results, with its columns, and take the next offsets in it. So their
// writer works on the progress of the results. Its own document only has its position in the staged rows, and both are
// written in one transaction, which the former fences.

// retryPosition is the document with the position in the staged rows. The members are those of progress.
type retryPosition struct {
	From  log.Offset `json:"from"`
	End   log.Offset `json:"end"`
	Files int        `json:"files,omitempty"`
	sink.Lineage
}

// loadRetry is loadProgress for the writer of a retry. The writer of the results has yielded between two batches.
func (t *writer) loadRetry() error {
	doc, err := t.LoadRetried()
	if err != nil {
		return err
	}
	results, err := bus.DecodeDoc[progress](doc)
	switch {
	case err != nil:
		return err
	case results.Sealed:
		return sink.ErrSealed()
	case results.Edit != t.Sink.Start.Edit || results.From < results.End:
		return sink.ErrTakenOver()
	}
	own, _, err := t.progressOf(&sink.Version{ID: t.ID, Shard: t.Shard})
	if err != nil {
		return err
	}
	if own.Edit != results.Edit { // the position was for another target
		staged, err := t.Partition()
		if err != nil {
			return err
		}
		own.From = max(own.From, staged.First)
		own.End, own.Files = own.From, 0
	}
	t.version, t.saved = doc.Version, results
	t.saved.From, t.saved.End, t.saved.Files, t.saved.yielded = own.From, own.End, own.Files, &results
	t.saved.Base = results.Base + results.From - own.End
	if t.saved.hasFiles() {
		t.written = t.layout(&t.saved.Columns)
	}
	return nil
}

// recordRetry is record for the writer of a retry.
func (t *writer) recordRetry(ctx context.Context) error {
	before, results := t.saved.yielded, t.saved
	results.From, results.End, results.Files = before.From, before.End, 0
	results.Skipped, results.LastSkip = before.Skipped, before.LastSkip
	results.Base = t.saved.Base + t.saved.End - before.From
	own := retryPosition{t.saved.From, t.saved.End, t.saved.Files, t.saved.Lineage}
	txn := t.OwnTxn()
	txn.Puts = []bus.Doc{{Key: sink.ProgressKey(t.ID, output.Results), Value: bus.EncodeDoc(own)}}
	if err := t.SaveDoc(ctx, txn, sink.ProgressKey(t.RetryOf, output.Results), &t.version, &results); err != nil {
		return fmt.Errorf("write the progress of a retry: %w", err)
	}
	return nil
}
