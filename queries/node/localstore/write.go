package localstore

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"leat/internal/fault"
	"leat/internal/tick"
)

// pebbleBatch implements Batch.
type pebbleBatch struct {
	store  *pebbleStore
	batch  pebble.Batch
	sample sample
}

func (s *pebbleStore) NewBatch() Batch { return &pebbleBatch{store: s} }

func (b *pebbleBatch) Put(key, value []byte) {
	b.sample.add(key, value)
	_ = b.batch.Set(key, value, nil) // only an indexed batch has errors
}

func (b *pebbleBatch) Delete(key []byte) {
	b.sample.add(key, nil)
	_ = b.batch.Delete(key, nil)
}

func (b *pebbleBatch) DeleteRange(from, to []byte) {
	b.sample.addRange(from, to)
	_ = b.batch.DeleteRange(from, to, nil)
}

func (b *pebbleBatch) Bytes() int { return b.batch.Len() }

func (b *pebbleBatch) Commit(ctx context.Context, position []byte) error {
	b.store.writing.Lock()
	defer b.store.writing.Unlock()
	return b.commit(ctx, position)
}

// commit is Commit for a caller that holds writing.
func (b *pebbleBatch) commit(ctx context.Context, position []byte) error {
	b.Put([]byte(KeyLimit), position)
	return b.apply(ctx, position)
}

// apply applies the changes, after which the store has the given position. The caller holds writing.
func (b *pebbleBatch) apply(ctx context.Context, position []byte) error {
	s := b.store
	defer func() { b.batch, b.sample = pebble.Batch{}, nil }() // Pebble may keep the memory
	s.tables.add(b.sample)
	if err := s.resize(ctx); err != nil {
		return err
	}
	s.batched = true
	return s.write(ctx, position, func() error {
		entries, obsolete, err := b.sample.measure(s.db)
		if err != nil {
			return err
		}
		s.scheduler.noteBatch(entries, obsolete)
		return s.db.Apply(&b.batch, pebble.NoSync)
	})
}

// write calls a function that changes the entries and the position. The caller holds writing.
func (s *pebbleStore) write(ctx context.Context, position []byte, apply func() error) error {
	if err := s.throttle(ctx); err != nil {
		return err
	}
	err := s.use(apply)
	if err == nil {
		s.written = true
		s.setPosition(position)
	}
	return err
}

// backgroundError is called when background work has failed. If the disk is full, Pebble tries again. Pebble
// holds its mutex during the call, so it must not wait.
func (s *pebbleStore) backgroundError(err error) {
	err = s.check(err)
	s.refused.Store(&err)
}

// pause slows down Pebble, which repeats failed work at once and for ever.
func (s *pebbleStore) pause() {
	select {
	case <-s.closing:
	case <-time.After(s.folder.config.pause):
	}
}

// compactionEnded reports a lack of space itself, because Pebble does not call backgroundError for noSpace.
func (s *pebbleStore) compactionEnded(info pebble.CompactionInfo) {
	if fault.KindOf(info.Err) == fault.DiskFull {
		s.scheduler.noteRefusal(info.Duration)
		s.backgroundError(info.Err)
	}
	s.notify(info.Err)
}

// notify is called at the end of a flush or compaction.
func (s *pebbleStore) notify(err error) {
	if err != nil {
		return
	}
	s.refused.Store(nil)
	s.wakeWriter()
}

// wakeWriter makes throttle look at the store again.
func (s *pebbleStore) wakeWriter() {
	tick.Signal(s.progress)
}

// throttle waits until the store can take a write.
func (s *pebbleStore) throttle(ctx context.Context) error {
	for {
		behind := false
		err := s.use(func() error {
			m := s.db.Metrics()
			behind = int64(m.MemTable.Size) > 2*s.memtable || m.Levels[0].Sublevels >= s.scheduler.stallAt.Load()
			return s.folder.config.Admit(0)
		})
		if err != nil || !behind {
			return err
		}
		if _, err := s.await(ctx, s.progress); err != nil {
			return err
		}
	}
}

// await waits a short time for an event of the background work. It fails if that work cannot go on.
func (s *pebbleStore) await(ctx context.Context, event <-chan struct{}) (happened bool, err error) {
	select {
	case <-event:
		return true, s.Err()
	case <-ctx.Done():
		return false, context.Cause(ctx)
	case <-s.ended:
		return false, s.Err()
	case <-time.After(s.folder.config.pause):
	}
	if refused := s.refused.Swap(nil); refused != nil {
		return false, *refused
	}
	return false, nil
}

func (s *pebbleStore) Flush(ctx context.Context) error {
	var flushed <-chan struct{}
	err := s.use(func() (err error) {
		flushed, err = s.db.AsyncFlush()
		return err
	})
	for done := false; err == nil && !done; {
		done, err = s.await(ctx, flushed)
	}
	return err
}

func (s *pebbleStore) Shrink(ctx context.Context) error {
	if err := s.Flush(ctx); err != nil {
		return err
	}
	return s.use(func() error { // outside of it, a write may reopen Pebble with another scheduler
		s.scheduler.shrinking.Add(1)
		defer s.scheduler.shrinking.Add(-1)
		compacting, cancel := context.WithCancelCause(ctx)
		var watching sync.WaitGroup
		defer watching.Wait()
		defer cancel(nil)
		watching.Go(func() { // Compact repeats a compaction for as long as it finds no space
			var err error
			for err == nil {
				_, err = s.await(compacting, nil)
			}
			cancel(err)
		})
		err := s.db.Compact(compacting, nil, []byte(KeyLimit), false)
		if err == nil || ctx.Err() != nil { // that is no failure of the store
			return nil
		}
		return cmp.Or(context.Cause(compacting), err)
	})
}

// tableWriter is the Writer of Ingest.
type tableWriter struct {
	writer *sstable.Writer
	index  indexEstimate
	sample sample
	err    error
}

func (t *tableWriter) Put(key, value []byte) {
	if t.admits(key, value) {
		t.err = t.writer.Set(key, value)
	}
}

func (t *tableWriter) Delete(key []byte) {
	if t.admits(key, nil) {
		t.err = t.writer.Delete(key)
	}
}

// admits reports whether the table is still being written.
func (t *tableWriter) admits(key, value []byte) bool {
	if t.err == nil {
		t.sample.add(key, value)
		t.err = t.index.add(key, value)
	}
	return t.err == nil
}

func (s *pebbleStore) Ingest(ctx context.Context, position []byte, fill func(Writer)) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	// Pebble would put the first table in the last level, because it overlaps nothing. The later ones would then reach
	// that level in two compactions instead of one. So an empty batch comes first, whose position every table overlaps.
	if !s.written {
		if err := (&pebbleBatch{store: s}).commit(ctx, nil); err != nil {
			return err
		}
	}
	if s.batched { // Pebble would wait for that flush itself, and for ever if it fails
		if err := s.Flush(ctx); err != nil {
			return err
		}
		s.batched = false
	}
	return s.write(ctx, position, func() error {
		path := s.files.PathJoin(s.folder.path(s.name), "new.sst")
		written, err := s.writeTable(path, position, fill)
		for errors.Is(err, errSmallBlocks) {
			written, err = s.writeTable(path, position, fill)
		}
		if err == nil {
			s.tables.add(written)
			err = s.reopen()
		}
		if err == nil {
			err = s.addTable(ctx, path, written)
		}
		if err != nil {
			_ = s.files.Remove(path) // the next call would replace it
		}
		return err
	})
}

// addTable makes the file of Ingest a part of the store.
func (s *pebbleStore) addTable(ctx context.Context, path string, written sample) error {
	entries, obsolete, err := written.measure(s.db)
	if err != nil {
		return err
	}
	if err := s.db.Ingest(context.WithoutCancel(ctx), []string{path}); err != nil {
		return err
	}
	s.scheduler.noteTable(entries, obsolete)
	return nil
}

// writeTable writes the file for Ingest. After errSmallBlocks, it has raised s.blockBytes.
func (s *pebbleStore) writeTable(path string, position []byte, fill func(Writer)) (sample, error) {
	file, err := s.files.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	options := s.options.MakeWriterOptions(0, s.db.TableFormat())
	options.DisableValueBlocks = true // see pebbleOptions
	options.BlockSize, options.IndexBlockSize = s.blockBytes, s.blockBytes
	t := tableWriter{
		writer: sstable.NewWriter(objstorageprovider.NewFileWritable(file), options),
		index:  indexEstimate{blockBytes: s.blockBytes},
	}
	fill(&t)
	t.Put([]byte(KeyLimit), position)
	s.blockBytes = t.index.blockBytes
	return t.sample, cmp.Or(t.err, t.writer.Close())
}
