package log

import (
	"errors"
	"io"
	"io/fs"
	"sync"

	"leat/internal/fault"
)

// handle is an open segment file with its index. It stays open until all holders have released it, even after the
// file is removed. Reads of linked frames may then fail with fs.ErrNotExist.
type handle struct {
	base  Offset
	file  *cachedFile
	index *index // of the active segment: guarded by layout.mu; else constant
	large largeFrames

	// The rest is guarded by handles.mu.
	refs int
	used uint64
	gone bool // no longer in the table: the last release closes it
}

// handles is a table of the partition's segment files whose index is in memory. It keeps at most limit of them besides
// those in use and those with unsynced bytes.
type handles struct {
	files *FileCache
	dir   string
	every int
	limit int
	// repair repairs the damage at a position of a segment, see Partition.repair.
	repair func(segment Offset, pos int64) (*Damage, error)

	failed syncFailure
	moved  movedFiles

	// loading is held while a file is opened and its index loaded, and by drop, so that nothing opened before an unlink
	// enters the table after the drop. It is locked before mu.
	loading sync.Mutex

	mu    sync.Mutex
	open  map[Offset]*handle
	clock uint64
}

// file returns a file of the partition without opening it. dirty reports whether it may have unsynced bytes.
func (t *handles) file(name string, dirty bool) *cachedFile {
	f := &cachedFile{cache: t.files, name: name, failed: &t.failed}
	f.dirty.Store(dirty)
	return f
}

// hintFile is like file, for an index file, which may lose bytes.
func (t *handles) hintFile(name string) *cachedFile {
	return &cachedFile{cache: t.files, name: name, failed: &t.failed, hint: true}
}

// retain takes another reference to a handle, which must be held or in the table.
func (t *handles) retain(h *handle) {
	t.mu.Lock()
	h.refs++
	t.mu.Unlock()
}

func (t *handles) release(h *handle) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h.refs--
	t.closeUnused(h)
}

func (t *handles) closeUnused(h *handle) {
	if h.gone && h.refs == 0 {
		// The file has been synced, or is no longer needed.
		_ = h.file.Close()
	}
}

// acquire returns the handle of a sealed segment with a new reference. It opens the file and loads the index if needed.
func (t *handles) acquire(s segment) (*handle, error) {
	if h := t.lookup(s.base); h != nil {
		return h, nil
	}
	t.loading.Lock()
	defer t.loading.Unlock()
	if h := t.lookup(s.base); h != nil {
		return h, nil
	}
	f := t.file(segmentName(t.dir, s.base), s.synced < s.sizeBytes)
	x, err := t.loadIndex(f, s)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	h := &handle{base: s.base, file: f, index: x, refs: 2}
	t.adopt(h)
	return h, nil
}

// lookup returns the handle of base with another reference, or nil if it is not in the table.
func (t *handles) lookup(base Offset) *handle {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.open[base]
	if h != nil {
		h.refs++
		t.clock++
		h.used = t.clock
	}
	return h
}

// adopt adds a handle to the table and releases the caller's reference.
func (t *handles) adopt(h *handle) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h.refs--
	t.clock++
	h.used = t.clock
	if t.open == nil {
		t.open = make(map[Offset]*handle, t.limit+1)
	}
	t.open[h.base] = h
	t.evict()
}

// trim closes files that were kept until they were synced.
func (t *handles) trim() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.evict()
}

// evict closes the least recently used files while there are too many.
func (t *handles) evict() {
	for len(t.open) > t.limit {
		var oldest *handle
		for _, h := range t.open {
			if h.refs == 0 && !h.file.dirty.Load() && (oldest == nil || h.used < oldest.used) {
				oldest = h
			}
		}
		if oldest == nil {
			return
		}
		t.remove(oldest)
	}
}

func (t *handles) remove(h *handle) {
	delete(t.open, h.base)
	h.gone = true
	t.closeUnused(h)
}

// drop removes a handle from the table.
func (t *handles) drop(base Offset) {
	t.loading.Lock()
	defer t.loading.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.open[base]; h != nil {
		t.remove(h)
	}
}

// replace puts a handle for a file that has just replaced another one in the place of the old handle. It returns the
// new one with a reference.
func (t *handles) replace(x *index) *handle {
	t.loading.Lock()
	defer t.loading.Unlock()
	t.mu.Lock()
	if old := t.open[x.base]; old != nil {
		t.remove(old)
	}
	t.mu.Unlock()
	h := &handle{base: x.base, file: t.file(segmentName(t.dir, x.base), false), index: x, refs: 2}
	t.adopt(h)
	return h
}

// discard releases a handle that is not in the table, and closes it after its last use.
func (t *handles) discard(h *handle) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h.refs--
	h.gone = true
	t.closeUnused(h)
}

func (t *handles) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, h := range t.open {
		t.remove(h)
	}
}

// distrust removes a wrong index file. The next use of the segment creates it again.
func (t *handles) distrust(base Offset) error {
	t.drop(base)
	err := t.files.Remove(indexName(t.dir, base))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// loadIndex reads the index of a sealed segment, adds missing entries by scanning the segment, and then replaces the
// file. It stops at damage in the segment, which a later read reports.
func (t *handles) loadIndex(f File, s segment) (*index, error) {
	x, whole := readIndex(t.files, t.dir, s.base, t.every, s.sizeBytes)
	loaded := len(x.entries)
	if err := t.extendIndex(f, s, x); err != nil {
		return nil, err
	}
	if whole && len(x.entries) == loaded {
		return x, nil
	}
	if file, err := replaceIndex(t.files, t.dir, x); err == nil {
		_ = file.Close() // an error does not matter: an incomplete index is built again
	}
	return x, nil
}

// extendIndex scans a segment from the last entry of x on and adds entries.
func (t *handles) extendIndex(f File, s segment, x *index) error {
	scan := scanner{file: f, pos: segmentHeaderBytes, end: s.sizeBytes, next: s.base, chunk: probeChunk}
	maxTimeMs := noTime
	if n := len(x.entries); n > 0 {
		e := x.entries[n-1]
		scan.pos, scan.next, scan.raftIndex, scan.indexed = int64(e.pos), x.offset(n-1), e.raftIndex, true
		maxTimeMs = e.maxTimeMs
	} else {
		h, err := readSegmentHeader(f, s.base)
		if err != nil {
			return corruptOr(err, segmentName(t.dir, s.base), 0)
		}
		scan.raftIndex = h.raftIndex
		scan.chunk = scanChunk
	}
	for {
		pos, raftIndex := scan.pos, scan.raftIndex
		fr, err := scan.frame()
		var broken *badFrame
		if errors.Is(err, io.EOF) || errors.As(err, &broken) {
			return nil
		}
		if err != nil {
			return err
		}
		if x.wants(pos) {
			x.add(fr, pos, maxTimeMs, raftIndex)
		}
		maxTimeMs = max(maxTimeMs, fr.timeMs)
	}
}

// mend repairs the damage that a read has found at a position of a segment, and returns nil if the read can continue
// there. left is how many more places the read may repair. Errors other than a *badFrame are returned unchanged.
func (t *handles) mend(segment Offset, pos int64, err error, left *int) error {
	var broken *badFrame
	if !errors.As(err, &broken) {
		return err
	}
	corrupt := corruptAt(segmentName(t.dir, segment), pos, broken)
	if *left--; *left < 0 {
		return corrupt
	}
	d, err := t.repair(segment, pos)
	if err != nil && fault.KindOf(err) == fault.Unavailable {
		return err
	}
	if err != nil && d != nil {
		return corruptAt(d.File, pos, bad("%v; records can be read again from offset %d", broken, d.To)).
			With("resume_offset", int64(d.To))
	}
	if err != nil {
		return corrupt
	}
	return nil
}

// corruptOr turns a *badFrame into a fault with the file and the position, and returns other errors unchanged.
func corruptOr(err error, name string, pos int64) error {
	if broken, ok := errors.AsType[*badFrame](err); ok {
		return corruptAt(name, pos, broken)
	}
	return err
}
