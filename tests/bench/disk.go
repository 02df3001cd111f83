//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// syncLoop repeatedly appends size bytes to a file and syncs it. Its latency is the minimum for an acknowledged write
// of one client on this disk. The file grows with each write, as a log that is not preallocated does.
func syncLoop(dir string, size int, run time.Duration) (out outcome, err error) {
	f, err := os.CreateTemp(dir, "sync-*")
	if err != nil {
		return out, fmt.Errorf("make a file to sync: %w", err)
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	piece := make([]byte, size)
	for i := range piece {
		piece[i] = byte(i * 7)
	}
	for start := time.Now(); time.Since(start) < run; {
		began := time.Now()
		if _, err := f.Write(piece); err != nil {
			return out, fmt.Errorf("append: %w", err)
		}
		if err := syscall.Fdatasync(int(f.Fd())); err != nil {
			return out, fmt.Errorf("sync: %w", err)
		}
		out.latency = append(out.latency, time.Since(began))
	}
	out.perSecond = float64(len(out.latency)) / run.Seconds()
	return out, nil
}

// diskBytes returns the disk space that the files below dir occupy. A file with several names counts once. Files may
// be deleted meanwhile.
func diskBytes(dir string) (int64, error) {
	total, counted := int64(0), map[uint64]bool{}
	err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		var s syscall.Stat_t
		if err == nil && !d.IsDir() {
			err = syscall.Stat(path, &s)
		}
		if !counted[s.Ino] {
			total, counted[s.Ino] = total+s.Blocks*512, true
		}
		if errors.Is(err, os.ErrNotExist) && path != dir {
			return nil
		}
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("measure %s: %w", dir, err)
	}
	return total, nil
}
