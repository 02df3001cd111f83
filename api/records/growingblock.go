package records

import (
	"slices"

	"leat/log"
)

// Memory is the memory of a request. *transport.Request implements it.
type Memory interface {
	// Reserve may wait.
	Reserve(bytes int64) error
	// ReserveSpare does not wait. It reserves nothing and returns false if memory is short.
	ReserveSpare(bytes int64) bool
	ReleaseSpare(bytes int64)
}

// Collect fills an empty block with the records that read passes to add, which may take far more than the estimated
// bytes. If the node has no memory to spare for them, Collect waits for it and calls read again, as Common.File does.
func Collect(block *log.Block, estimate int, memory Memory, read func(add func(record *log.Block)) error) error {
	if err := memory.Reserve(int64(min(estimate, smallFile))); err != nil {
		return err
	}
	kept := growingBlock{block: block, memory: memory}
	if estimate > smallFile && memory.ReserveSpare(int64(estimate)) {
		block.Bytes, kept.reserved = make([]byte, 0, estimate), int64(estimate)
	} else {
		block.Bytes = slices.Grow(block.Bytes, min(estimate, smallFile))
	}
	if err := read(kept.add); err != nil || !kept.dropped {
		return err
	}
	if err := memory.Reserve(int64(kept.size)); err != nil {
		return err
	}
	*block = log.Block{Bytes: make([]byte, 0, kept.size)}
	return read(block.Append)
}

// growingBlock collects records of unknown size in a block. Beyond smallFile, it reserves spare memory for them.
type growingBlock struct {
	block    *log.Block
	memory   Memory
	size     int   // bytes of all records that were added
	reserved int64 // the capacity of the block, or 0 while it is small
	dropped  bool  // the block stays empty, and records are only counted
}

func (g *growingBlock) add(record *log.Block) {
	g.size += len(record.Bytes)
	if !g.dropped && g.size > max(smallFile, int(g.reserved)) {
		g.grow()
	}
	if !g.dropped {
		g.block.Append(record)
	}
}

// grow moves the records to a larger block, or drops them if there is no memory for it.
func (g *growingBlock) grow() {
	capacity := int64(g.size + g.size/2)
	if !g.memory.ReserveSpare(capacity) {
		g.drop()
		return
	}
	g.block.Bytes = append(make([]byte, 0, capacity), g.block.Bytes...)
	g.memory.ReleaseSpare(g.reserved)
	g.reserved = capacity
}

// drop empties the block, and releases its memory.
func (g *growingBlock) drop() {
	*g.block = log.Block{}
	g.memory.ReleaseSpare(g.reserved)
	g.reserved, g.dropped = 0, true
}
