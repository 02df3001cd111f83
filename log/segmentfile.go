package log

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"sort"
	"sync"
)

// segmentFile is a segment with its linked frames, see links.go. ReadAt returns the same bytes as if they had been
// written to it, and Sync makes them durable too. WriteAt must not be used for the range of a linked frame.
//
// It sees the frames that were linked before it was opened, and those that it has linked itself.
type segmentFile struct {
	File
	files    FS
	name     string
	payloads *openPayloads // shared by all segments of a FileCache

	mu sync.RWMutex
	linkTable
	table    File // open from a write until the next Sync, otherwise nil
	unsynced bool // the table may not be durable
	newNames bool // neither may the names in the directory of links, or the name of that directory
}

// openSegment opens a segment file.
func openSegment(files FS, name string) (*segmentFile, error) {
	// The links are removed after the segment. So if they are read first, they cannot be missing for that reason.
	table, err := readLinkTable(files, linksName(name))
	if err != nil {
		return nil, err
	}
	file, err := files.Open(name)
	if err != nil {
		return nil, err
	}
	f := &segmentFile{File: file, files: files, name: name, payloads: new(openPayloads)}
	if table.nextSlot == 0 {
		return f, nil
	}
	base, _ := parseName(filepath.Base(name), segmentSuffix)
	h, err := readSegmentHeader(file, base)
	if _, broken := errors.AsType[*badFrame](err); err != nil && !broken {
		return nil, errors.Join(err, file.Close())
	}
	if h.rewritten == nil {
		f.linkTable, f.unsynced, f.newNames = table, true, true
	}
	return f, nil
}

// linksIn returns the linked frames that overlap a range.
func (f *segmentFile) linksIn(pos, end int64) []link {
	f.mu.RLock()
	links := f.links
	f.mu.RUnlock()
	links = links[sort.Search(len(links), func(i int) bool { return links[i].end() > pos }):]
	return links[:sort.Search(len(links), func(i int) bool { return links[i].pos >= end })]
}

// ReadAt implements File. It returns io.EOF at bytes that a payload file lacks. It may return fs.ErrNotExist if the
// segment has been removed.
func (f *segmentFile) ReadAt(b []byte, off int64) (n int, err error) {
	end := off + int64(len(b))
	for _, l := range f.linksIn(off, end) {
		if before := int(l.pos - off); n < before {
			read, err := f.File.ReadAt(b[n:before], off+int64(n))
			if n += read; n < before {
				return n, err
			}
		}
		stop := int(min(l.end(), end) - off)
		read, err := f.readLinked(&l, b[n:stop], off+int64(n)-l.pos)
		if n += read; n < stop {
			return n, err
		}
	}
	if n == len(b) {
		return n, nil
	}
	read, err := f.File.ReadAt(b[n:], off+int64(n))
	return n + read, err
}

// readLinked reads a part of a linked frame.
func (f *segmentFile) readLinked(l *link, b []byte, within int64) (n int, err error) {
	if within < frameHeaderBytes {
		n = copy(b, l.header[within:])
	}
	if n == len(b) {
		return n, nil
	}
	payload := f.payloads.take(f, l.file)
	if payload.File == nil {
		if payload.File, err = f.openLinked(l.file); err != nil {
			return n, err
		}
	}
	read, err := payload.ReadAt(b[n:], int64(l.offset)+within+int64(n)-frameHeaderBytes)
	f.payloads.keep(payload)
	return n + read, err
}

// openLinked opens a payload file. The errors are as for ReadAt.
func (f *segmentFile) openLinked(number uint64) (File, error) {
	payload, err := f.files.Open(PayloadName(linksName(f.name), number))
	if !errors.Is(err, fs.ErrNotExist) {
		return payload, err
	}
	segment, err := f.files.Open(f.name)
	if err != nil {
		return nil, err
	}
	_ = segment.Close()
	return nil, io.EOF
}

// link appends a frame at pos, which is the end of the file. Its records are in a payload file in dir. It returns false
// if the frame has to be written instead, for example because the file system has no hard links.
func (f *segmentFile) link(pos int64, header *[frameHeaderBytes]byte, dir string, p *Payload) (bool, error) {
	links := linksName(f.name)
	if p.Offset > math.MaxUint32 || f.files.MkdirAll(links) != nil {
		return false, nil
	}
	err := f.files.Link(PayloadName(dir, p.File), PayloadName(links, p.File))
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return false, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.openTable() != nil {
		return false, nil
	}
	l := link{slot: f.nextSlot, pos: pos, file: p.File, offset: uint32(p.Offset), header: *header}
	if _, err := f.table.WriteAt(l.encode(), l.slot); err != nil {
		return false, err
	}
	f.newNames = f.newNames || len(f.links) == 0 || f.links[len(f.links)-1].file != p.File
	f.links, f.nextSlot = append(f.links, l), l.slot+linkBytes
	return true, f.File.Truncate(l.end())
}

// openTable opens the table for writing. The caller must hold mu.
func (f *segmentFile) openTable() error {
	if f.table != nil {
		return nil
	}
	name := filepath.Join(linksName(f.name), tableName)
	table, err := f.files.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		table, err = f.files.Create(name)
	}
	if err == nil {
		f.table, f.unsynced = table, true
	}
	return err
}

// Sync implements File.
func (f *segmentFile) Sync() error {
	f.mu.Lock()
	var err error
	if f.unsynced {
		err = f.openTable()
	}
	table, newNames := f.table, f.newNames
	f.table, f.unsynced, f.newNames = nil, false, false
	f.mu.Unlock()
	if table != nil {
		err = errors.Join(table.Sync(), table.Close())
	}
	if newNames && err == nil {
		err = errors.Join(f.files.SyncDir(linksName(f.name)), f.files.SyncDir(filepath.Dir(f.name)))
	}
	if err != nil {
		return err
	}
	return f.File.Sync()
}

// Truncate implements File. It only shortens the file, at the end of a frame.
func (f *segmentFile) Truncate(size int64) error {
	if err := f.File.Truncate(size); err != nil {
		return err
	}
	// Otherwise a power cut could leave holes without their frames.
	if len(f.linksIn(size, math.MaxInt64)) > 0 {
		if err := f.File.Sync(); err != nil {
			return err
		}
	}
	return f.dropLinksAfter(size)
}

// dropLinksAfter removes the linked frames that end after size, durably. They would hide what is appended later.
func (f *segmentFile) dropLinksAfter(size int64) error {
	dropped := f.linksIn(size, math.MaxInt64)
	if f.unreadable != nil || len(dropped) == 0 {
		return f.unreadable
	}
	return f.changeTable(func() error {
		f.links, f.nextSlot = slices.Clip(f.links[:len(f.links)-len(dropped)]), dropped[0].slot
		return f.table.Truncate(f.nextSlot)
	})
}

// changeTable calls change with mu held and the table open, and then syncs.
func (f *segmentFile) changeTable(change func() error) error {
	f.mu.Lock()
	err := f.openTable()
	if err == nil {
		err = change()
	}
	f.mu.Unlock()
	if err != nil {
		return err
	}
	return f.Sync()
}

// overwrite replaces whole frames or the header, durably. Payload files stay as they are, because the raft log may
// refer to them: the new frames are in the segment's own file.
func (f *segmentFile) overwrite(data []byte, pos int64) error {
	if _, err := f.WriteAt(data, pos); err != nil {
		return err
	}
	replaced := f.linksIn(pos, pos+int64(len(data)))
	if err := f.File.Sync(); err != nil || len(replaced) == 0 {
		return err
	}
	return f.changeTable(func() error {
		first, last := replaced[0].slot, replaced[len(replaced)-1].slot
		f.links = slices.DeleteFunc(slices.Clone(f.links), func(l link) bool { return first <= l.slot && l.slot <= last })
		_, err := f.table.WriteAt(make([]byte, last+linkBytes-first), first)
		return err
	})
}

// rewrite is like Rewrite. Of linked frames it writes only the entries again, because their records are durable.
func (f *segmentFile) rewrite(pos, end int64) error {
	links := f.linksIn(pos, end)
	for i := range links {
		if err := Rewrite(f.File, pos, max(pos, links[i].pos)); err != nil {
			return err
		}
		pos = links[i].end()
	}
	if err := Rewrite(f.File, pos, max(pos, end)); err != nil || len(links) == 0 {
		return err
	}
	size, err := f.Size()
	if err == nil {
		err = f.File.Truncate(size) // no write to the file covers its length
	}
	if err != nil {
		return err
	}
	return f.changeTable(func() error { return Rewrite(f.table, links[0].slot, links[len(links)-1].slot+linkBytes) })
}

// Close implements File.
func (f *segmentFile) Close() error {
	f.payloads.close(func(p openPayload) bool { return p.segment == f })
	f.mu.Lock()
	defer f.mu.Unlock()
	err := f.File.Close()
	if f.table != nil {
		err, f.table = errors.Join(err, f.table.Close()), nil
	}
	return err
}
