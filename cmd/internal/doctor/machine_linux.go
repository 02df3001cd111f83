package doctor

import (
	"syscall"
)

// Magic numbers of file systems in memory, from statfs(2).
const (
	tmpfsMagic = 0x01021994
	ramfsMagic = 0x858458f6
)

// timeError is the state that adjtimex(2) returns if the clock is not synchronised.
const timeError = 5

func inMemory(dir string) bool {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil {
		return false
	}
	kind := uint32(s.Type)
	return kind == tmpfsMagic || kind == ramfsMagic
}

func clockSynced() bool {
	state, err := syscall.Adjtimex(&syscall.Timex{})
	return err == nil && state != timeError
}
