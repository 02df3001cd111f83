//go:build !linux

package doctor

func inMemory(string) bool { return false }

// clockSynced assumes a synchronised clock, because this system does not report it.
func clockSynced() bool { return true }
