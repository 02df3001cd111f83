//go:build linux || darwin

package log

import (
	"fmt"
	"syscall"
)

// Space returns the number of free bytes for writers on the file system of dir, and its total size.
func (osFS) Space(dir string) (free, total int64, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0, 0, fmt.Errorf("measure the free space of %s: %w", dir, err)
	}
	free, total = spaceOf(&s)
	return free, total, nil
}

func spaceOf(s *syscall.Statfs_t) (free, total int64) {
	return int64(s.Bavail) * blockBytes(s), int64(s.Blocks) * blockBytes(s)
}
