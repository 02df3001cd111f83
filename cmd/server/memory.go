package server

import (
	"cmp"
	"context"
	"io/fs"

	"leat/cmd/config"
	"leat/internal/headroom"
	"leat/internal/memory"
)

const (
	// assumedMemory is the memory of a machine that does not tell, in bytes.
	assumedMemory = 2 << 30
	// minMemory is the lowest --max-memory-bytes.
	minMemory = 128 << 20
)

// FileRunStateBytes returns the limit for the state of a query that runs over files: what a node would have for all.
func FileRunStateBytes() int64 {
	return cmp.Or(headroom.Available(realProcess{}.Root()), assumedMemory) / 2
}

// checkMemory completes the limits on memory. root is the file system of the machine.
func (c *Settings) checkMemory(root fs.FS) error {
	if c.MemoryBytes != 0 && c.MemoryBytes < minMemory {
		return config.Errorf("--max-memory-bytes has to be 134217728 (128MiB) or more")
	}
	if c.StateBytes != 0 && c.StateBytes < 1<<20 {
		return config.Errorf("--max-state-bytes has to be 1048576 (1MiB) or more")
	}
	available := cmp.Or(headroom.Available(root), c.MemoryBytes)
	c.memory = min(available, cmp.Or(c.MemoryBytes, available))
	c.StateBytes = cmp.Or(c.StateBytes, cmp.Or(c.memory, assumedMemory)/2)
	return nil
}

// newBudget returns the budget of a node with so many bytes of memory; 0 = unknown.
func newBudget(bytes int64) *memory.Budget {
	return memory.NewBudget(cmp.Or(bytes-processReserve(bytes), memory.Unlimited))
}

// processReserve returns the bytes of a node's memory that are not for its heap. They are for the pages of the program,
// the kernel's socket buffers, and what is allocated while a garbage collection runs.
func processReserve(bytes int64) int64 { return min(128<<20, bytes/4) }

// balanceMemory runs the budget of the node until ctx ends.
func (e *runningNode) balanceMemory(ctx context.Context) error {
	return e.memory.Run(ctx, func() (liveBytes, collections int64) {
		liveBytes, collections = e.process.Heap()
		return liveBytes - e.ballast, collections
	})
}
