package log

import (
	"cmp"
	"syscall"
)

// blockBytes returns the unit of the block counts. Bsize is only the preferred size of a transfer, which is 1 MiB on
// virtiofs. The kernel fills in a missing Frsize, but its emulators may not.
func blockBytes(s *syscall.Statfs_t) int64 { return int64(cmp.Or(s.Frsize, s.Bsize)) }
