package log

import (
	"path/filepath"
	"sync"
)

const (
	spillName      = "unpacked.tmp"
	spillPageBytes = 128 << 10
	// maxSpillBytes holds one batch of the largest size for each of 256 partitions.
	maxSpillBytes = 256 * MaxUnpackedBytes
	// The file takes at most 1/spillShare of the free space of its disk. It also leaves spareBytes free, or a third of
	// a small disk, so that it is not the reason why the node runs short of space.
	spillShare = 4
	spareBytes = 2 << 30
)

// spillFile stores unpacked batches for which there is no room in memory. The file has no name and is never synced, so
// it disappears with the process. It exists only while it has a batch. It is safe for concurrent use.
type spillFile struct {
	files FS
	dir   string // "" = nothing is stored

	mu    sync.Mutex
	file  File
	pages int   // in the file, used or not
	free  []int // numbers of the unused ones
}

// spilled is the place of some bytes in a spillFile. It is valid until it is passed to release.
type spilled struct {
	file  File
	pages []int
}

// write stores data. It returns false if there is no room, or if the disk fails.
func (f *spillFile) write(data []byte) (spilled, bool) {
	s, ok := f.allocate((len(data) + spillPageBytes - 1) / spillPageBytes)
	for _, page := range s.pages {
		n, err := s.file.WriteAt(data[:min(len(data), spillPageBytes)], int64(page)*spillPageBytes)
		if err != nil {
			f.release(s)
			return spilled{}, false
		}
		data = data[n:]
	}
	return s, ok
}

func (f *spillFile) allocate(pages int) (spilled, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if missing := pages - len(f.free); missing > 0 && !f.grow(missing) {
		return spilled{}, false
	}
	rest := len(f.free) - pages
	s := spilled{f.file, append([]int(nil), f.free[rest:]...)}
	f.free = f.free[:rest]
	return s, true
}

// grow adds free pages. The caller must hold mu.
func (f *spillFile) grow(pages int) bool {
	if f.dir == "" || !f.hasRoom(int64(pages)*spillPageBytes) {
		return false
	}
	if f.file == nil {
		name := filepath.Join(f.dir, spillName)
		file, err := f.files.Create(name)
		if err != nil {
			return false
		}
		if f.files.Remove(name) != nil {
			_ = file.Close() // it is empty
			return false
		}
		f.file = file
	}
	for range pages {
		f.free = append(f.free, f.pages)
		f.pages++
	}
	return true
}

// hasRoom reports whether the file may grow by more bytes. The caller must hold mu.
func (f *spillFile) hasRoom(more int64) bool {
	size := int64(f.pages) * spillPageBytes
	if size+more > maxSpillBytes {
		return false
	}
	disk, measures := f.files.(interface {
		Space(dir string) (free, total int64, err error)
	})
	if !measures {
		return true
	}
	free, total, err := disk.Space(f.dir)
	return err == nil && size+more <= (size+free)/spillShare && free-more >= min(spareBytes, total/3)
}

// release frees the pages of s.
func (f *spillFile) release(s spilled) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.free = append(f.free, s.pages...); len(f.free) == f.pages {
		_ = f.file.Close() // its contents are no longer needed
		f.file, f.pages, f.free = nil, 0, nil
	}
}

// readAt fills buf with the stored bytes from a position on.
func (s spilled) readAt(buf []byte, pos int) error {
	for len(buf) > 0 {
		within := pos % spillPageBytes
		at := int64(s.pages[pos/spillPageBytes])*spillPageBytes + int64(within)
		n, err := s.file.ReadAt(buf[:min(len(buf), spillPageBytes-within)], at)
		if err != nil {
			return err
		}
		buf, pos = buf[n:], pos+n
	}
	return nil
}
