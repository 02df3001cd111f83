package jsontext

import "golang.org/x/sys/cpu"

// hasMasks reports whether the processor has the instructions of classify.
func hasMasks() bool { return cpu.X86.HasAVX2 }

// classify sets c to the masks of a block.
//
//go:noescape
func classify(block *[blockBytes]byte, c *classes)
