package webhook

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"leat/log"
	"leat/queries/output"
	"leat/queries/sink"
	"leat/queries/sink/remote"
)

const (
	maxBatchWait = time.Second // the least time between two requests that are not full
	// If so many rows in a row are refused, the receiver is more likely at fault than they are.
	maxRefusedInARow = 10
)

// writer sends rows to an HTTP server, in order and at least once.
//
// A batch is recorded in the progress before it is sent, so it is sent again with the same rows and the same
// idempotency key after a restart. The version of the document is a fence, as for topics.
//
// If the receiver objects to a batch, its first half becomes the batch, until a single row is left. The rest follows in
// parts that double in size.
type writer struct {
	remote.Writer
	receivers *Receivers
	to        *options
	buf       []byte
	body      []byte
	partial   time.Time // when the last request that was not full became due
	rows      []row     // of the batch
	inARow    int       // see remote.Progress.InARow, which follows it with the next batch
}

type row struct {
	offset log.Offset
	value  []byte
}

func (t *writer) Open(ctx context.Context) error {
	found, err := t.Begin(ctx)
	t.inARow = t.Saved.InARow
	switch {
	case err != nil:
		return err
	case !found:
		return t.Save(ctx, remote.Progress{Webhook: t.to.Origin(), From: t.Start, End: t.Start}, log.Block{})
	case t.Saved.From == t.Saved.End:
		return nil
	}
	if end := t.Saved.From + log.Offset(t.to.Batch); end < t.Saved.End { // an edit has reduced "batch"
		next := t.Saved
		next.End = end
		if err := t.Save(ctx, next, log.Block{}); err != nil {
			return err
		}
	}
	end, err := t.collect(t.Saved.From, t.Saved.End, 0)
	if err != nil {
		return err
	}
	if end != t.Saved.End {
		return sink.ErrShort(t.LogTopic(), end, t.Saved.End)
	}
	return t.deliver(ctx)
}

func (t *writer) Next() log.Offset { return t.Saved.End }

// Write sends one batch.
func (t *writer) Write(ctx context.Context, to log.Offset) (err error) {
	next := t.Saved
	most := log.Offset(t.to.Batch)
	if next.End < next.Split {
		most, to = min(most, max(1, 2*(next.End-next.From))), min(to, next.Split)
	} else if to, err = t.awaitFull(ctx, to); err != nil {
		return err
	}
	next.From = next.End
	end, err := t.collect(next.From, min(to, next.From+most), sink.BatchBytes)
	if err == nil && len(t.rows) == 0 {
		end, err = t.endOfOmitted(end, to)
	}
	if err != nil {
		return err
	}
	if end == next.From {
		return sink.ErrShort(t.LogTopic(), end, to)
	}
	next.End, next.Webhook, next.InARow = end, t.to.Origin(), t.inARow
	if err := t.Save(ctx, next, log.Block{}); err != nil {
		return err
	}
	return t.deliver(ctx)
}

// awaitFull waits until the log has the rows or the bytes for a full request, and returns its end. It waits only until
// maxBatchWait after the last request that was not full, so a row after a quiet second is sent at once.
func (t *writer) awaitFull(ctx context.Context, to log.Offset) (_ log.Offset, err error) {
	waited := t.Clock.After(min(maxBatchWait, max(0, maxBatchWait-t.Clock.Now().Sub(t.partial))))
	measured, size := t.Saved.End, 0
	measure := func(_ log.Offset, values, _ [][]byte) {
		for _, value := range values {
			size += len(value)
		}
	}
	for late := to == t.End; to < t.Saved.End+log.Offset(t.to.Batch) && !late; {
		measured, err = output.Scan(t.Logs, t.LogTopic(), measured, to, sink.BatchBytes-size, &t.buf, measure)
		if err != nil || measured < to || size >= sink.BatchBytes {
			return to, err
		}
		grown, err := t.Logs.Wait(t.LogTopic(), 0, to)
		if err != nil {
			return 0, fmt.Errorf("wait for %s: %w", t.LogTopic(), err)
		}
		select {
		case <-grown:
		case <-waited:
			late, t.partial = true, t.Clock.Now()
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
		own, err := t.Partition()
		if err != nil {
			return 0, err
		}
		to = min(own.Next, t.End)
	}
	return to, nil
}

// endOfOmitted returns the end of the omitted records that begin at from, looking at no more than sink.BatchBytes.
// They form one empty batch, because recording each of many withdrawals by itself would delay the next row.
func (t *writer) endOfOmitted(from, to log.Offset) (end log.Offset, err error) {
	end = from
	pass := func(first log.Offset, _, keys [][]byte) {
		for i := 0; i < len(keys) && end == first+log.Offset(i) && t.Sink.Omits(keys[i]); i++ {
			end++
		}
	}
	_, err = output.Scan(t.Logs, t.LogTopic(), from, to, sink.BatchBytes, &t.buf, pass)
	return end, err
}

// Rest records that the last batch has been sent.
func (t *writer) Rest(ctx context.Context) error {
	if t.Saved.From == t.Saved.End {
		return nil
	}
	next := t.Saved
	next.From, next.InARow = next.End, t.inARow
	return t.Save(ctx, next, log.Block{})
}

// collect reads the rows of a batch. It stops after maxBytes bytes, if that is not 0, and returns the offset after the
// last row.
func (t *writer) collect(from, to log.Offset, maxBytes int) (end log.Offset, err error) {
	t.rows = t.rows[:0]
	return output.Scan(t.Logs, t.LogTopic(), from, to, maxBytes, &t.buf, func(first log.Offset, values, keys [][]byte) {
		for i, value := range values {
			if !t.Sink.Omits(keys[i]) {
				t.rows = append(t.rows, row{first + log.Offset(i), bytes.Clone(value)})
			}
		}
	})
}

// deliver sends the batch, or the first part of it that the receiver accepts.
func (t *writer) deliver(ctx context.Context) error {
	for len(t.rows) > 0 {
		refusal, err := t.receivers.post(ctx, t.to, t.delivery(), t.Patience)
		switch {
		case err != nil:
			return err
		case refusal == "":
			t.inARow = 0
			return nil
		case len(t.rows) == 1:
			return t.skip(ctx, sink.Skip{Offset: t.rows[0].offset, Reason: refusal})
		}
		half, next := len(t.rows)/2, t.Saved
		next.End, next.Split = t.rows[half].offset, max(next.Split, next.End)
		if err := t.Save(ctx, next, log.Block{}); err != nil {
			return err
		}
		t.rows = t.rows[:half]
	}
	return nil
}

// delivery returns the request for the batch. The key of a part has its end too, because it begins where the refused
// batch did, whose response the receiver may have stored.
func (t *writer) delivery() delivery {
	key := fmt.Sprintf("%s/%s%s/%d", t.FirstName, t.ID, t.Saved.Run, t.Saved.From)
	if t.Saved.From < t.Saved.Split {
		key += fmt.Sprint("-", t.Saved.End)
	}
	d := delivery{key: key, at: t.Clock.Now(), body: t.rows[0].value}
	if t.to.Batch > 1 {
		t.body = t.body[:0]
		for i, r := range t.rows {
			t.body = append(append(t.body, "[,"[min(i, 1)]), r.value...)
		}
		t.body = append(t.body, ']')
		d.body = t.body
	}
	return d
}

// skip turns the only row of the batch into a dead letter. The receiver has called it malformed, so that needs no
// consent, unless too many in a row are refused.
func (t *writer) skip(ctx context.Context, refused sink.Skip) error {
	if t.inARow++; t.inARow >= maxRefusedInARow || t.OnRefusal == sink.Stop {
		if err := t.Refuse(refused); err != nil {
			return err
		}
	}
	var letters log.Block
	if err := t.AddLetterOf(&letters, refused); err != nil {
		return err
	}
	next := t.Saved
	next.From, next.Skipped, next.LastSkip, next.InARow = next.End, next.Skipped+1, &refused, t.inARow
	return t.Save(ctx, next, letters)
}
