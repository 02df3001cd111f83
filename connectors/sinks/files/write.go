package files

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/sink"
)

// progress is the document "sink/{id}/results" of a sink to files. All rows before From are in files. The rows
// from From to End are a batch that is being written: one file for each folder, of which the first Files are done.
type progress struct {
	From  log.Offset `json:"from"`
	End   log.Offset `json:"end"`
	Files int        `json:"files,omitempty"`
	// Base is added to the offsets in names and rows. It counts the results of earlier versions, and for rows that change
	// all offsets that earlier runs and the sweep have taken. The omitted rows of a backfill with which a batch
	// begins take none. It changes only between batches, and Base+End never decreases.
	Base   log.Offset  `json:"base,omitempty"`
	Sweep  *filesSweep `json:"sweep,omitempty"`
	Sealed bool        `json:"sealed,omitempty"` // the query has been restarted
	// Skipped counts the rows up to LastSkip that have become dead letters.
	Skipped  int64      `json:"skipped,omitempty"`
	LastSkip *sink.Skip `json:"last_skip,omitempty"`
	sink.Lineage
	filesColumns
	filesRun

	yielded *progress // that of the results as it was loaded, in the writer of a retry
}

// hasFiles reports whether a batch has been recorded.
func (p *progress) hasFiles() bool {
	return p.End > 0 || p.Sweep != nil || p.yielded != nil && p.yielded.hasFiles()
}

// writer writes rows to files.
//
// Rows wait in the log. A batch and its columns are recorded in the progress before its first file is written, and the
// names and contents of the files follow from that record (see also separate). So a repeated attempt, or a late one by
// a node that no longer runs the query, replaces a file by an equal one.
type writer struct {
	sink.Config
	*options
	places   *Places
	folder   string // within the place, with a slash at the end
	store    *filesPlace
	saved    progress
	version  uint64 // of its document
	isNew    bool   // it has stored no progress before
	buf      []byte
	written  map[string]string // the layout of the last batch; nil before the first one
	identity sink.Identity     // of rows that change
	followed []string          // earlier runs whose offsets are known to be below saved.Base
}

var _ sink.DifferenceWriter = (*writer)(nil)

const (
	// The progress is recorded after so many files, so that a batch with many folders is finished despite failures.
	filesPerStep = 64
	filesAtOnce  = 4 // uploads
)

func (t *writer) Next() log.Offset { return t.saved.From }

func (t *writer) Rest(context.Context) error { return nil }

func (t *writer) Open(ctx context.Context) (err error) {
	if t.store, err = t.places.find(t.place); err != nil {
		return errStore(err)
	}
	if err := t.loadProgress(); err != nil {
		return err
	}
	if t.Sink.Changes {
		if err := t.identify(ctx); err != nil {
			return err
		}
	}
	if t.isNew && t.Sink.Start.Edit == 0 && (t.Sink.Changes || t.Predecessor != nil) {
		if err := t.follow(ctx); err != nil {
			return err
		}
	}
	// This shows at once, and cheaply, that the store is down.
	prefix := t.folder + t.FirstName + "-" + t.saved.Run + "-" + fileOffset(t.saved.Base+t.saved.From)
	if _, err := t.store.List(ctx, prefix); err != nil {
		return errStore(err)
	}
	if t.saved.From < t.saved.End {
		return nil // Write resumes the batch, once it is known which rows are omitted
	}
	return t.checkRun(ctx, false)
}

func (t *writer) loadProgress() error {
	if t.RetryOf != "" {
		return t.loadRetry()
	}
	doc, first, err := t.LoadDoc()
	if err != nil {
		return err
	}
	t.version = doc.Version
	if t.isNew = first != nil; t.isNew {
		t.saved.From, t.saved.Lineage = first.First, first.Lineage
		t.saved.Base, err = t.Base()
		return err
	}
	if t.saved, err = bus.DecodeDoc[progress](doc); err != nil {
		return err
	}
	if t.saved.hasFiles() {
		t.written = t.layout(&t.saved.Columns)
	}
	mark, err := t.Docs.Doc(t.Shard, bus.RestoredKey)
	t.saved.Restored = t.saved.Restored || t.version < mark.Version
	return err
}

// errStore returns an error after which the sink tries again. Whatever the store says, it may be repaired.
func errStore(err error) error { return fault.New(fault.Unavailable, "not_ready", "%v", err) }

// record stores the progress. After an error the writer is not used again.
func (t *writer) record(ctx context.Context) error {
	if t.RetryOf != "" {
		return t.recordRetry(ctx)
	}
	if err := t.SaveDoc(ctx, t.OwnTxn(), sink.ProgressKey(t.ID, t.Sink.Log), &t.version, &t.saved); err != nil {
		return fmt.Errorf("write the progress of a sink: %w", err)
	}
	return nil
}

// inTurn calls a function that holds a batch in memory.
func (t *writer) inTurn(ctx context.Context, call func() error) error {
	select {
	case t.store.turns <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-t.store.turns }()
	return call()
}

// Write waits until a batch is due, and writes it.
func (t *writer) Write(ctx context.Context, _ log.Offset) error {
	if t.saved.From < t.saved.End {
		if err := t.inTurn(ctx, func() error { return t.resume(ctx) }); err != nil {
			return err
		}
		return t.checkRun(ctx, false)
	}
	t.Healthy()
	end, err := t.await(ctx)
	if err != nil {
		return err
	}
	first := !t.saved.hasFiles()
	if err := t.inTurn(ctx, func() error { return t.begin(ctx, end) }); err != nil {
		return err
	}
	return t.checkRun(ctx, first) // another query may have begun at the same time
}

// await returns the end of the next batch once it is large or old enough, is flushed, or no more rows can come. The age
// of a row counts from its commit, so that restarts do not delay it.
func (t *writer) await(ctx context.Context) (end log.Offset, err error) {
	wait := t.every
	if ms, ok := output.TimeAt(t.Logs, t.LogTopic(), 0, t.saved.From); ok {
		wait -= max(0, t.Clock.Now().Sub(time.UnixMilli(ms)))
	}
	timer, due, size := t.Clock.After(max(0, wait)), wait <= 0, 0
	for end = t.saved.From; ; {
		var flushBefore log.Offset
		var flushed <-chan struct{}
		if t.Flush != nil {
			flushBefore, flushed = t.Flush()
		}
		own, err := t.Partition()
		if err != nil {
			return 0, err
		}
		end, err = t.Scan(end, min(own.Next, t.End), t.maxBytes-size, &t.buf, nil,
			func(_ log.Offset, values, _ [][]byte) {
				for _, value := range values {
					size += len(value)
				}
			})
		if err != nil || due || t.saved.From < flushBefore || size >= t.maxBytes || end >= t.End {
			return end, err
		}
		grown, err := t.Logs.Wait(t.LogTopic(), 0, end)
		if err != nil {
			return 0, fmt.Errorf("wait for %s: %w", t.LogTopic(), err)
		}
		select {
		case <-grown:
		case <-flushed:
		case <-t.watchSweep(ctx):
		case <-timer:
			due = true
		case <-t.Ended:
			due = true
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
	}
}

// watchSweep returns a channel for the time to ask again whether the query has caught up; nil if no sweep waits for
// that. The answer takes several calls, so the sweep would be several batches late if only the pump asked.
func (t *writer) watchSweep(ctx context.Context) <-chan time.Time {
	if t.Sweeper == nil || !t.Sweeper.Due() {
		return nil
	}
	if _, ok := t.Sweeper.CaughtUp(ctx); ok {
		return nil
	}
	return t.Clock.After(sink.SweepEvery)
}

// begin records a batch that ends at an offset or before, and writes it.
func (t *writer) begin(ctx context.Context, end log.Offset) error {
	if err := t.declare(ctx); err != nil {
		return err
	}
	for at := t.saved.From; t.Sink.Changes && at < min(end, t.BackfillEnd) && t.IsOmitted(at); at++ {
		t.saved.Base--
	}
	// Short rows and rare folders need more memory than their text. A node that is short of it writes smaller files.
	b, err := t.load(end, max(min(2*t.maxBytes, int(t.Memory.Limit()/2)), minBatchMemory))
	if err != nil {
		return err
	}
	if err := t.settle(ctx, b); err != nil {
		return err
	}
	t.saved.End = b.end
	if err := t.record(ctx); err != nil {
		return err
	}
	if err := t.separate(ctx, b, t.store.ClaimFolders); err != nil {
		return err
	}
	return t.finish(ctx, b)
}

// resume writes the rest of the recorded batch.
func (t *writer) resume(ctx context.Context) error {
	b, err := t.load(t.saved.End, 0)
	if err != nil {
		return err
	}
	if err := t.separate(ctx, b, t.store.ClaimFolders); err != nil {
		return err
	}
	t.deleteUnfinished(ctx, b.files[t.saved.Files:min(len(b.files), t.saved.Files+filesPerStep)])
	return t.finish(ctx, b)
}

// deleteUnfinished deletes what an interrupted attempt has stored of some files.
func (t *writer) deleteUnfinished(ctx context.Context, files []*fileRows) {
	for _, file := range files {
		// If this fails, only space is lost. The time is later than any that the store may have.
		if err := t.store.DeleteUnfinished(ctx, t.fileName(file), t.Clock.Now().AddDate(100, 0, 0)); err != nil {
			return
		}
	}
}

// finish writes the files of the recorded batch that are not done.
func (t *writer) finish(ctx context.Context, b *fileBatch) error {
	if len(b.files) == 0 { // all rows are omitted
		t.saved.From = t.saved.End
		return t.record(ctx)
	}
	t.Memory.Add(int64(b.memory))
	defer t.Memory.Release(int64(b.memory))
	for {
		unfit, err := t.newUnfitRows(ctx)
		if err == nil {
			err = t.putAll(ctx, b, unfit)
		}
		if !errors.Is(err, errUnfit) {
			return err
		}
		if err := t.widen(ctx, unfit.wider); err != nil {
			return err
		}
	}
}

// putAll is finish with the present columns. It returns errUnfit if they have to be widened first.
func (t *writer) putAll(ctx context.Context, b *fileBatch, unfit *unfitRows) error {
	encoder := t.newEncoder(unfit)
	for files := range slices.Chunk(b.files[t.saved.Files:], filesPerStep) {
		misfits := t.saved.Misfits
		err := t.put(ctx, encoder, files)
		if errors.Is(err, errUnfit) {
			err = t.refuseUnfit(ctx, b, encoder, unfit)
			t.saved.Misfits = misfits
			if err == nil {
				err = t.put(ctx, encoder, files)
			}
		}
		if err != nil {
			return err
		}
		if t.saved.Files += len(files); t.saved.Files == len(b.files) {
			t.saved.From, t.saved.Files = t.saved.End, 0
		}
		if err := t.record(ctx); err != nil {
			return err
		}
		t.Healthy()
	}
	return nil
}

// put stores files, several at once.
func (t *writer) put(ctx context.Context, encode fileEncoder, files []*fileRows) error {
	uploads, ctx := errgroup.WithContext(ctx)
	uploads.SetLimit(filesAtOnce)
	for _, file := range files {
		if len(file.rows) == 0 { // all of them are dead letters
			continue
		}
		name := t.fileName(file)
		write, err := encode(file)
		if err != nil {
			_ = uploads.Wait()
			return fault.New(fault.Internal, "internal", "encode %s: %w", name, err)
		}
		uploads.Go(func() error { return t.store.Put(ctx, name, t.compressed(write)) })
	}
	if err := uploads.Wait(); err != nil {
		return errStore(err)
	}
	return nil
}
