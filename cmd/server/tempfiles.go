package server

import (
	"errors"
	"path/filepath"
	"sync"
	"syscall"

	"leat/codecs/recordfile"
	"leat/internal/fault"
	"leat/log"
)

// tempName is the name that a temporary file has in the data directory, from its creation until it is unlinked.
const tempName = "upload.tmp"

// diskSpace accounts for the space of files that are not part of the log.
type diskSpace interface {
	AdmitCopy(bytes int) error
	NoteDiskFull()
}

// tempFiles creates temporary files in the data directory, because a container or a service may be unable to write
// anywhere else. A file is unlinked while it is still empty, so it takes no space after a crash.
type tempFiles struct {
	files log.FS
	name  string
	space diskSpace
	mu    sync.Mutex // held while a file has the name
}

func newTempFiles(files log.FS, dataDir string, space diskSpace) *tempFiles {
	t := &tempFiles{files: files, name: filepath.Join(dataDir, tempName), space: space}
	_ = files.Remove(t.name) // it exists only after a crash within create
	return t
}

func (t *tempFiles) create() (recordfile.TempFile, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	file, err := t.files.Create(t.name)
	if err != nil {
		return nil, t.classify(err)
	}
	if err := t.files.Remove(t.name); err != nil {
		return nil, t.classify(errors.Join(err, file.Close()))
	}
	return tempFile{file, t}, nil
}

// classify returns the fault for an error of the file system.
func (t *tempFiles) classify(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		t.space.NoteDiskFull()
		return fault.New(fault.DiskFull, "disk_full", "The disk has no space for a temporary file: %w", err)
	}
	return fault.New(fault.Internal, "internal", "write a temporary file: %w", err)
}

// tempFile is a file whose writes leave the reserve of the disk free.
type tempFile struct {
	log.File
	of *tempFiles
}

func (f tempFile) WriteAt(p []byte, offset int64) (int, error) {
	if err := f.of.space.AdmitCopy(len(p)); err != nil {
		return 0, err
	}
	n, err := f.File.WriteAt(p, offset)
	if err != nil {
		return n, f.of.classify(err)
	}
	return n, nil
}
