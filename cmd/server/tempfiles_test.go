package server

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"leat/internal/fault"
	"leat/log"
)

// limitedSpace admits a number of bytes.
type limitedSpace struct {
	left  int
	noted bool
}

func (s *limitedSpace) NoteDiskFull() { s.noted = true }

func (s *limitedSpace) AdmitCopy(bytes int) error {
	if s.left -= bytes; s.left < 0 {
		return fault.New(fault.DiskFull, "disk_full", "full")
	}
	return nil
}

// overQuota is a file system that cannot create files.
type overQuota struct{ log.FS }

func (overQuota) Create(string) (log.File, error) { return nil, syscall.EDQUOT }

// TestTempFiles: temporary files leave nothing in the data directory, are separate, and respect the disk's reserve.
func TestTempFiles(t *testing.T) {
	t.Parallel()
	dir, space := t.TempDir(), &limitedSpace{left: 4}
	if err := os.WriteFile(filepath.Join(dir, tempName), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	temp := newTempFiles(log.OS(), dir, space)
	for _, c := range []struct {
		text string
		fits bool
	}{{"abc", true}, {"d", true}, {"e", false}} {
		if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
			t.Errorf("the directory has %v, %v", left, err)
		}
		file, err := temp.create()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = file.Close() })
		_, err = file.WriteAt([]byte(c.text), 0)
		read := make([]byte, 9)
		n, _ := file.ReadAt(read, 0)
		if c.fits && string(read[:n]) != c.text || !c.fits && fault.KindOf(err) != fault.DiskFull {
			t.Errorf("after writing %q, the file has %q: %v", c.text, read[:n], err)
		}
	}
	_, err := newTempFiles(overQuota{log.OS()}, dir, space).create()
	if fault.KindOf(err) != fault.DiskFull || !space.noted {
		t.Errorf("an exceeded quota gives %v, and is reported: %t", err, space.noted)
	}
}
