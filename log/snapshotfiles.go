package log

import (
	"cmp"
	"sync"
)

// movedFiles records where the files of a closed partition are after Snapshot.MoveFiles.
type movedFiles struct {
	mu  sync.RWMutex // read-locked while a snapshot uses a file, because the cache may open it again by its name
	dir string       // "" = they have not moved
}

// MoveFiles renames the directory of a closed partition, so that a new partition can take its place. All snapshots of
// the old one then read from the new name, even if the rename fails: they must not read the new partition. It does
// nothing if the files have already moved. Unlike the other methods, it may be called by any goroutine.
func (s *Snapshot) MoveFiles(dir string) error {
	t := s.handles
	t.moved.mu.Lock()
	defer t.moved.mu.Unlock()
	if t.moved.dir != "" {
		return nil
	}
	t.moved.dir = dir
	return t.files.Rename(t.dir, dir)
}

// inDir calls use with the directory that has the partition's files. They do not move until it returns.
func (t *handles) inDir(use func(dir string)) {
	t.moved.mu.RLock()
	defer t.moved.mu.RUnlock()
	use(cmp.Or(t.moved.dir, t.dir))
}

// snapshotFile reads a segment file wherever it is at the time.
type snapshotFile struct {
	handles *handles
	base    Offset
	dir     string // in which file is
	file    *cachedFile
}

// ReadAt implements io.ReaderAt.
func (f *snapshotFile) ReadAt(b []byte, off int64) (n int, err error) {
	f.handles.inDir(func(dir string) {
		if f.file == nil || dir != f.dir {
			f.close()
			f.dir, f.file = dir, f.handles.file(segmentName(dir, f.base), false)
		}
		n, err = f.file.ReadAt(b, off)
	})
	return n, err
}

// hasMoved reports whether the last read was from moved files. These cannot be repaired.
func (f *snapshotFile) hasMoved() bool { return f.dir != f.handles.dir }

func (f *snapshotFile) close() {
	if f.file != nil {
		_ = f.file.Close() // only read
		f.file = nil
	}
}
