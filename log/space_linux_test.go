package log

import (
	"syscall"
	"testing"
)

func TestSpaceCountsInFragments(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]syscall.Statfs_t{
		"ext4":           {Bsize: 4096, Frsize: 4096},
		"virtiofs":       {Bsize: 1 << 20, Frsize: 4096},
		"without Frsize": {Bsize: 4096},
	} {
		s.Blocks, s.Bfree, s.Bavail = 1024, 512, 256
		if free, total := spaceOf(&s); free != 1<<20 || total != 4<<20 {
			t.Errorf("%s: %d of %d bytes are free, want 1 of 4 MiB", name, free, total)
		}
	}
}
