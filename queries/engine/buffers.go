package engine

import (
	"leat/dataflow"
	"leat/queries/engine/internal/epochoutput"
	"leat/queries/engine/internal/epochstore"
	"leat/queries/engine/internal/input"
	"leat/queries/engine/internal/state"
)

// buffers measures and frees the memory that a job reuses from step to step.
type buffers struct {
	flow    *flow
	epoch   *epochoutput.Output
	store   *epochstore.Store
	state   *state.State
	workers *workers

	drained epochoutput.Buffer // receives the output of the operators in drainer.drain
}

// shrink releases the lease of a job that has nothing to read. It keeps enough buffers for a typical step of the
// job if the node has room for them. No commit may be pending.
func (b *buffers) shrink() {
	b.workers.readAhead.shrink()
	b.store.FreeBuffers()
	b.epoch.Shrink()
	if !b.flow.lease.Keep(b.bytes()) {
		b.free()
	}
}

// bytes estimates the memory that free releases.
func (b *buffers) bytes() int64 {
	bytes := b.epoch.Capacity() + b.drained.Capacity() + b.state.BufferBytes()
	for _, r := range b.flow.sources.Readers {
		bytes += r.BufferBytes()
	}
	for _, w := range b.workers.list {
		rows := cap(w.records.Rows.Times)
		bytes += rows * (input.RecordOverhead + len(w.records.Rows.Columns.Cols)*dataflow.CellBytes)
		bytes += w.output.Capacity()
	}
	return int64(bytes) + b.workers.readAhead.queuedBytes()
}

// free releases the buffers. Records that have been read and not processed are read again. No commit may be pending.
func (b *buffers) free() {
	b.workers.readAhead.discard()
	for _, r := range b.flow.sources.Readers {
		r.FreeBuffers()
	}
	for _, w := range b.workers.list { // keep the workers themselves: the graph points to them
		w.records = input.Batch{}
		w.output.Free()
	}
	b.drained.Free()
	b.epoch.Free()
	b.store.FreeBuffers()
	b.state.FreeBuffers()
}
