package log

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"leat/internal/fault"
)

// Trim raises First to before, but not above Next. Reads below First fail. After a restart First is that of the oldest
// segment again, so call DropTrimmed to remove segments for good.
func (p *Partition) Trim(before Offset) {
	p.layout.mu.Lock()
	defer p.layout.mu.Unlock()
	p.layout.first = max(p.layout.first, min(before, p.layout.end()))
}

// DropTrimmed removes the segments whose records are all below First and below before, the oldest first, each durably
// before the next, and returns the bytes freed. The last segment is never removed, but if most of it is below First a
// new one is created, so that it can be removed next time. Readers of a removed segment finish, or get an error.
func (p *Partition) DropTrimmed(before Offset) (freedBytes int64, err error) {
	if err := p.sealTrimmed(); err != nil {
		return 0, err
	}
	p.maintenance.Lock()
	defer p.maintenance.Unlock()
	for {
		p.layout.mu.Lock()
		if p.layout.closed {
			p.layout.mu.Unlock()
			return freedBytes, p.layout.errClosed()
		}
		if len(p.layout.segments) < 2 || p.layout.segments[1].base > min(p.layout.first, before) {
			p.layout.mu.Unlock()
			return freedBytes, nil
		}
		s, heir := p.layout.segments[0], p.layout.segments[1]
		p.layout.mu.Unlock()
		// The header of the next segment describes the one to be removed, so it has to be durable first.
		if heir.synced < segmentHeaderBytes {
			if _, err := p.sync(); err != nil {
				return freedBytes, fmt.Errorf("sync before dropping trimmed segments: %w", err)
			}
		}
		if err := removeSegment(p.options.FS, p.dir, s.base); err != nil {
			return freedBytes, err
		}
		p.layout.mu.Lock()
		p.layout.segments = slices.Delete(p.layout.segments, 0, 1)
		p.layout.mu.Unlock()
		p.handles.drop(s.base)
		freedBytes += s.sizeBytes
	}
}

// sealShare sets the minimum for sealTrimmed: Options.SegmentBytes/sealShare trimmed bytes.
const sealShare = 64

// sealTrimmed creates a new segment if at least half of the active one is trimmed, so that a log never keeps many more
// trimmed bytes than other records, however long its segments are. Nothing happens if the disk is full.
func (p *Partition) sealTrimmed() error {
	p.writer.Lock()
	defer p.writer.Unlock()
	p.layout.mu.Lock()
	err := p.writable()
	worth := err == nil && p.layout.active != nil && p.layout.trimmedBytes() >= p.options.SegmentBytes/sealShare &&
		2*p.layout.trimmedBytes() >= p.layout.segments[len(p.layout.segments)-1].sizeBytes-segmentHeaderBytes
	p.layout.mu.Unlock()
	if !worth {
		return nil // if writes fail, the next Append reports it
	}
	err = p.roll()
	if errors.Is(err, errNotBegun) && fault.KindOf(err) == fault.DiskFull {
		return nil
	}
	if err != nil {
		return p.fail(fmt.Errorf("begin a segment behind trimmed records: %w", err))
	}
	return nil
}

// removeSegment removes a segment, its index and then its links, durably.
func removeSegment(files FS, dir string, base Offset) error {
	for _, name := range []string{indexName(dir, base), segmentName(dir, base)} {
		if err := files.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return diskError(err, "remove", name)
		}
	}
	if err := files.SyncDir(dir); err != nil {
		return diskError(err, "sync", dir)
	}
	return Remove(files, linksName(segmentName(dir, base)))
}

// CutAfter removes every frame with a raft index above m, durably. The writer calls it for recovery. SyncPoints after
// the cut are invalid then. It is refused, and changes nothing, if some of those frames have been trimmed. After any
// other error the partition takes no more writes.
func (p *Partition) CutAfter(m RaftIndex) error {
	p.writer.Lock()
	defer p.writer.Unlock()
	p.maintenance.Lock()
	defer p.maintenance.Unlock()
	p.layout.mu.Lock()
	err := p.writable()
	nothing := p.layout.raftIndex <= m || len(p.layout.segments) == 0
	p.layout.mu.Unlock()
	if err != nil || nothing {
		return err
	}
	c, err := p.findCut(m)
	if err != nil {
		return fmt.Errorf("cut after raft index %d: %w", m, err)
	}
	if err := p.cut(c); err != nil {
		return p.fail(fmt.Errorf("cut after raft index %d: %w", m, err))
	}
	return nil
}

// cutPoint is where a log ends after a cut.
type cutPoint struct {
	i         int // index of the segment that becomes the last one
	pos       int64
	next      Offset
	raftIndex RaftIndex
	maxTimeMs int64 // latest append time before pos in the segment
}

func (p *Partition) findCut(m RaftIndex) (cutPoint, error) {
	p.layout.mu.Lock()
	i := len(p.layout.segments) - 1
	for i >= 0 && p.layout.segments[i].raftIndex > m {
		i--
	}
	if i < 0 {
		p.layout.mu.Unlock()
		return cutPoint{}, fault.New(fault.Conflict, "cut_below_first", "the log begins above raft index %d", m)
	}
	at := p.layout.placeOf(i)
	p.layout.mu.Unlock()
	c := cutPoint{i: i, pos: at.pos, next: at.offset, raftIndex: at.s.raftIndex, maxTimeMs: noTime}
	err := p.walk(at, func(*index) int { return -1 }, nil, func(f frame, pos int64) bool {
		if f.raftIndex > m {
			return false
		}
		c.pos, c.next, c.raftIndex = pos+int64(f.size), f.end(), f.raftIndex
		c.maxTimeMs = max(c.maxTimeMs, f.timeMs)
		return true
	})
	return c, err
}

// cut ends the log at c, first for readers, then on disk. The caller must hold writer and maintenance.
func (p *Partition) cut(c cutPoint) error {
	if err := p.removeTimestamps(); err != nil {
		return err
	}
	p.layout.mu.Lock()
	dropped := slices.Clone(p.layout.segments[c.i+1:])
	p.layout.mu.Unlock()
	if len(dropped) > 0 {
		if err := p.reopen(c.i); err != nil {
			return err
		}
	}
	p.layout.mu.Lock()
	s := &p.layout.segments[c.i]
	s.sizeBytes, s.maxTimeMs, s.synced = c.pos, c.maxTimeMs, 0
	p.layout.next, p.layout.raftIndex, p.layout.first = c.next, c.raftIndex, min(p.layout.first, c.next)
	p.layout.active.index.cut(c.pos)
	kept := int64(len(p.layout.active.index.entries)) * indexEntryBytes
	p.reader.hints = [hintSlots]hint{}
	p.layout.cuts++
	p.layout.mu.Unlock()

	// The newest first, so that a crash in between leaves no hole.
	for _, s := range slices.Backward(dropped) {
		p.handles.drop(s.base)
		if err := removeSegment(p.options.FS, p.dir, s.base); err != nil {
			return err
		}
	}
	return errors.Join(truncate(p.layout.active.file, c.pos, segmentName(p.dir, p.layout.active.base)),
		truncate(p.indexFile, kept, indexName(p.dir, p.layout.active.base)))
}

// reopen makes segment i the last and active one.
func (p *Partition) reopen(i int) error {
	p.layout.mu.Lock()
	s, old := p.layout.segments[i], p.layout.active
	p.layout.mu.Unlock()
	h, indexFile, err := openActive(&p.handles, s)
	if err != nil {
		return err
	}
	oldIndexFile := p.indexFile
	p.indexFile = indexFile
	p.layout.mu.Lock()
	p.layout.active = h
	p.layout.segments = p.layout.segments[:i+1]
	p.layout.mu.Unlock()
	p.handles.drop(s.base)
	p.handles.discard(old)
	if err := oldIndexFile.Close(); err != nil {
		return fmt.Errorf("close index in %s: %w", p.dir, err)
	}
	return nil
}

// openActive opens a segment for appending, with a complete index in memory and on disk.
func openActive(t *handles, s segment) (*handle, File, error) {
	f := t.file(segmentName(t.dir, s.base), s.synced < s.sizeBytes)
	x, err := t.loadIndex(f, s)
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	written, err := replaceIndex(t.files, t.dir, x)
	if err == nil {
		err = written.Close()
	}
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return &handle{base: s.base, file: f, index: x, refs: 1}, t.hintFile(indexName(t.dir, s.base)), nil
}

// truncate shortens a file durably: the removed bytes must not reappear after data that is written later.
func truncate(f File, size int64, name string) error {
	if err := f.Truncate(size); err != nil {
		return diskError(err, "truncate", name)
	}
	if err := f.Sync(); err != nil {
		return diskError(err, "sync", name)
	}
	return nil
}

// Remove deletes a partition that is not open. It is not atomic: after a crash or an error, call it again. It returns
// no error if there is no partition.
func Remove(files FS, dir string) error {
	names, err := files.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return diskError(err, "list", dir)
	}
	for _, name := range names {
		name = filepath.Join(dir, name)
		if strings.HasSuffix(name, linksSuffix) {
			err = Remove(files, name)
		} else if err = files.Remove(name); err != nil {
			err = diskError(err, "remove", name)
		}
		if err != nil {
			return err
		}
	}
	if err := files.Remove(dir); err != nil {
		return diskError(err, "remove", dir)
	}
	if err := files.SyncDir(filepath.Dir(dir)); err != nil {
		return diskError(err, "sync", filepath.Dir(dir))
	}
	return nil
}

// copyFile copies the bytes of f from pos to end to a new file, durably.
func copyFile(files FS, f File, pos, end int64, name string) error {
	to, err := files.Create(name)
	if err != nil {
		return diskError(err, "create", name)
	}
	_, err = io.Copy(io.NewOffsetWriter(to, 0), io.NewSectionReader(f, pos, end-pos))
	if err == nil {
		err = to.Sync()
	}
	if err = errors.Join(err, to.Close()); err != nil {
		return diskError(err, "write", name)
	}
	return nil
}
