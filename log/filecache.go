package log

import (
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
)

// FileCache is a file system that bounds how many files the partitions on it keep open together. A file that was not
// used for long is closed and opened again by its name when it is used next. Files opened through the methods of FS
// belong to the caller and are not counted. If the process has no descriptor left for one of them, the cache closes
// some of its own files. All methods are safe for concurrent use.
//
// Before a file with bytes that no sync has covered is closed, it is synced. Linux reports an error of writing back
// dirty pages to the descriptors that are open at that time, or otherwise to the next one opened, as long as the kernel
// remembers the file. So if a file were closed with unsynced bytes, it could lose them, and a later sync of it could
// still succeed. An error of such a sync stays with the partition: every later write and sync of its files fails with
// that error.
type FileCache struct {
	FS
	limit    int // maximum number of open segment and index files
	names    sharedNames
	payloads openPayloads

	mu      sync.Mutex
	entered sync.Cond     // signals that a file was added to open, or that places was reduced
	places  int           // number of files that are open or being opened
	open    []*cachedFile // in no order
	hand    int           // where the next search for a file to close begins
}

// A cache closes 1/evictShare of its open files at once, but at most evictMost. Their syncs run concurrently, which
// costs a disk little more than a single one.
const (
	evictShare = 16
	evictMost  = 32
)

// A cache uses 1/payloadShare of its limit for payload files, but at most mostPayloads. A scan reads one payload file
// at a time.
const (
	payloadShare = 16
	mostPayloads = 64
)

// NewFileCache returns files with a cache that keeps at most limit files open, at least 1.
func NewFileCache(files FS, limit int) *FileCache {
	payloads := min(limit/payloadShare, mostPayloads)
	c := &FileCache{FS: files, limit: max(1, limit-payloads), payloads: openPayloads{limit: payloads}}
	c.entered.L = &c.mu
	return c
}

// unbounded is the limit of a partition that shares no cache.
const unbounded = 1 << 30

// cacheOf returns files if it is a FileCache, or a new FileCache on top of it.
func cacheOf(files FS) *FileCache {
	if c, ok := files.(*FileCache); ok {
		return c
	}
	return NewFileCache(files, unbounded)
}

// Create implements FS.
func (c *FileCache) Create(name string) (f File, err error) {
	err = c.spare(func() error { f, err = c.FS.Create(name); return err })
	return f, err
}

// Open implements FS.
func (c *FileCache) Open(name string) (f File, err error) {
	err = c.spare(func() error { f, err = c.FS.Open(name); return err })
	return f, err
}

// List implements FS.
func (c *FileCache) List(dir string) (names []string, err error) {
	err = c.spare(func() error { names, err = c.FS.List(dir); return err })
	return names, err
}

// Remove implements FS. It also closes a payload file, once no reader can open it again. Otherwise its space would be
// freed when its segment is closed, which happens under a lock that readers and appends need.
func (c *FileCache) Remove(name string) error {
	err := c.FS.Remove(name)
	if number, ok := ParsePayloadName(filepath.Base(name)); ok {
		c.payloads.close(func(p openPayload) bool { return p.number == number })
	}
	return err
}

// SyncDir implements FS.
func (c *FileCache) SyncDir(dir string) error {
	return c.spare(func() error { return c.FS.SyncDir(dir) })
}

// spare calls f. If f fails because there is no descriptor left, and the cache can close some of its files, spare calls
// f again.
func (c *FileCache) spare(f func() error) error {
	for {
		err := f()
		if !errors.Is(err, syscall.EMFILE) && !errors.Is(err, syscall.ENFILE) {
			return err
		}
		if c.payloads.closeAll() {
			continue
		}
		c.mu.Lock()
		victims := c.pick()
		c.mu.Unlock()
		if len(victims) == 0 {
			return err
		}
		c.evict(victims)
	}
}

// reserve increments places for a file that is about to be opened, and closes other files if the limit is reached. The
// caller must not hold a file of the cache.
func (c *FileCache) reserve() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.places >= c.limit {
		victims := c.pick()
		var busy *cachedFile
		if len(victims) == 0 {
			if len(c.open) == 0 {
				c.entered.Wait()
				continue
			}
			busy = c.open[c.hand%len(c.open)]
			c.hand++
		}
		c.mu.Unlock()
		if busy != nil {
			busy.use.Lock() // its users wait for nothing but the disk, so they release it soon
			if busy.file == nil {
				busy.use.Unlock()
			} else {
				victims = append(victims, busy)
			}
		}
		c.evict(victims)
		c.mu.Lock()
	}
	c.places++
}

// pick selects files that have not been used since the last search, or otherwise any that are not in use, and locks
// them. The caller must hold mu.
func (c *FileCache) pick() (victims []*cachedFile) {
	want := min(len(c.open)/evictShare+1, evictMost)
	for range 2 * len(c.open) {
		f := c.open[c.hand%len(c.open)]
		c.hand = (c.hand + 1) % len(c.open)
		if f.used.Swap(false) || !f.use.TryLock() {
			continue
		}
		if f.file == nil { // picked already, or being closed
			f.use.Unlock()
			continue
		}
		if victims = append(victims, f); len(victims) == want {
			break
		}
	}
	return victims
}

// evict closes locked files and unlocks them.
func (c *FileCache) evict(victims []*cachedFile) {
	var syncs sync.WaitGroup
	for _, f := range victims {
		if f.dirty.Load() && !f.hint {
			syncs.Go(func() { f.syncOpen() })
		}
	}
	syncs.Wait()
	for _, f := range victims {
		_ = f.shut() // the file is synced, or its contents may be lost
		f.use.Unlock()
	}
}

// enter adds a file to open. reserve must have been called for it.
func (c *FileCache) enter(f *cachedFile) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f.slot = len(c.open)
	c.open = append(c.open, f)
	c.entered.Broadcast()
}

// leave decrements places for a file. listed means that the file is in open.
func (c *FileCache) leave(f *cachedFile, listed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if listed {
		last := len(c.open) - 1
		c.open[f.slot], c.open[last].slot = c.open[last], f.slot
		c.open[last] = nil
		c.open = c.open[:last]
	}
	c.places--
	c.entered.Broadcast()
}

// cachedFile is a file that its cache may close while it is not in use. One goroutine at a time calls Sync.
type cachedFile struct {
	cache *FileCache
	name  string
	hint  bool // an index and not a segment: its contents may be lost, so it is closed without a sync

	use    sync.RWMutex // read-locked while file is used, write-locked to open or close it
	file   File         // nil while it is closed
	closed bool         // for good

	used   atomic.Bool  // whether it was used since the last search for files to close
	dirty  atomic.Bool  // it may have bytes that no sync has covered
	failed *syncFailure // shared by the files of a partition

	slot int // its place in cache.open, guarded by cache.mu
}

// syncFailure is the first sync error of a partition's files. After it, the contents on the disk are unknown, and a
// later sync cannot prove anything about them. It outlives the files.
type syncFailure struct{ first atomic.Pointer[error] }

func (s *syncFailure) note(err error) { s.first.CompareAndSwap(nil, &err) }

func (s *syncFailure) error() error {
	if err := s.first.Load(); err != nil {
		return *err
	}
	return nil
}

// create creates the file.
func (f *cachedFile) create() error {
	f.cache.reserve()
	file, err := f.cache.Create(f.name)
	if err != nil {
		f.cache.leave(f, false)
		return err
	}
	if !f.hint {
		file = &segmentFile{File: file, files: f.cache, name: f.name, payloads: &f.cache.payloads}
	}
	f.use.Lock()
	defer f.use.Unlock()
	f.file = file
	f.cache.enter(f)
	return nil
}

func (f *cachedFile) open() (File, error) {
	if f.hint {
		return f.cache.Open(f.name)
	}
	segment, err := openSegment(f.cache, f.name)
	if err != nil {
		return nil, err
	}
	segment.payloads = &f.cache.payloads
	return segment, nil
}

// hold returns the file, which it opens if necessary. The file stays open until release.
func (f *cachedFile) hold() (File, error) {
	for {
		f.use.RLock()
		if f.file != nil {
			if !f.used.Load() {
				f.used.Store(true)
			}
			return f.file, nil
		}
		f.use.RUnlock()
		if err := f.reopen(); err != nil {
			return nil, err
		}
	}
}

func (f *cachedFile) release() { f.use.RUnlock() }

func (f *cachedFile) reopen() error {
	f.cache.reserve()
	f.use.Lock()
	defer f.use.Unlock()
	if f.file != nil || f.closed {
		f.cache.leave(f, false)
		if f.closed {
			return fs.ErrClosed
		}
		return nil
	}
	file, err := f.open()
	if err != nil {
		f.cache.leave(f, false)
		return err
	}
	f.file = file
	f.used.Store(true)
	f.cache.enter(f)
	return nil
}

// ReadAt implements File. It returns fs.ErrNotExist if the cache had closed the file and the file was removed since
// then.
func (f *cachedFile) ReadAt(b []byte, off int64) (int, error) {
	file, err := f.hold()
	if err != nil {
		return 0, err
	}
	defer f.release()
	return file.ReadAt(b, off)
}

// WriteAt implements File.
func (f *cachedFile) WriteAt(b []byte, off int64) (int, error) {
	file, err := f.holdToWrite()
	if err != nil {
		return 0, err
	}
	defer f.release()
	n, err := file.WriteAt(b, off)
	f.soil()
	return n, err
}

// link is segmentFile.link. The file must be a segment.
func (f *cachedFile) link(pos int64, header *[frameHeaderBytes]byte, dir string, p *Payload) (bool, error) {
	file, err := f.holdToWrite()
	if err != nil {
		return false, err
	}
	defer f.release()
	defer f.soil()
	return file.(*segmentFile).link(pos, header, dir, p)
}

// startWriting is Advised.StartWriting, if the file is an open segment and takes advice.
func (f *cachedFile) startWriting(off, n int64) {
	f.use.RLock()
	defer f.use.RUnlock()
	if segment, open := f.file.(*segmentFile); open {
		if file, ok := segment.File.(Advised); ok {
			file.StartWriting(off, n)
		}
	}
}

// Truncate implements File.
func (f *cachedFile) Truncate(size int64) error {
	file, err := f.holdToWrite()
	if err != nil {
		return err
	}
	defer f.release()
	err = file.Truncate(size)
	f.soil()
	return err
}

func (f *cachedFile) holdToWrite() (File, error) {
	file, err := f.hold()
	if err != nil {
		return nil, err
	}
	if err := f.failed.error(); err != nil {
		f.release()
		return nil, err
	}
	return file, nil
}

// soil marks the file as unsynced after a write, which a concurrent sync may have missed in part.
func (f *cachedFile) soil() {
	if !f.dirty.Load() {
		f.dirty.Store(true)
	}
}

// Sync implements File. If every byte has been synced it does nothing.
func (f *cachedFile) Sync() error {
	f.use.RLock() // wait until the cache has synced and closed the file, if it is doing so
	dirty := f.dirty.Load() && f.failed.error() == nil
	f.use.RUnlock()
	if dirty {
		if _, err := f.hold(); err != nil {
			return err
		}
		f.syncOpen()
		f.release()
	}
	return f.failed.error()
}

// syncOpen syncs the file, which is held and open.
func (f *cachedFile) syncOpen() {
	f.dirty.Store(false)
	if err := f.file.Sync(); err != nil {
		f.failed.note(err)
	}
}

// Size implements File.
func (f *cachedFile) Size() (int64, error) {
	file, err := f.hold()
	if err != nil {
		return 0, err
	}
	defer f.release()
	return file.Size()
}

// Close closes the file for good, without a sync.
func (f *cachedFile) Close() error {
	f.use.Lock()
	defer f.use.Unlock()
	f.closed = true
	return f.shut()
}

// shut closes the file. The next use opens it again. The caller must hold use for writing.
func (f *cachedFile) shut() error {
	if f.file == nil {
		return nil
	}
	err := f.file.Close()
	f.file = nil
	f.cache.leave(f, true)
	return err
}
