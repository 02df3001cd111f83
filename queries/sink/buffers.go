package sink

import (
	"context"

	"leat/log"
	"leat/log/bus"
	"leat/queries/node/admission"
)

// A write takes about bufferFactor times the size of its rows, and at most writeBytes.
const (
	bufferFactor = 4
	writeBytes   = 2 * bufferFactor * BatchBytes
)

// ClusterWriter is a writer whose target is in this cluster. Such writers take turns while memory is short. The others
// do not, because a slow server would hold up all sinks.
type ClusterWriter interface {
	// FreeBuffers frees the memory that the writer reuses from one write to the next.
	FreeBuffers()
}

// write calls Writer.Write, and accounts for its memory. own describes the log.
func (p *Pump) write(ctx context.Context, own bus.Partition, to log.Offset) error {
	unwritten := int64(to-p.writer.Next()) * (own.Bytes / max(1, int64(own.Next-own.First)))
	bytes := min(bufferFactor*unwritten, writeBytes)
	w, ok := p.writer.(ClusterWriter)
	if !ok {
		p.config.Memory.Add(bytes)
		defer p.config.Memory.Release(bytes)
		return p.writer.Write(ctx, to)
	}
	if work := admission.WorkFor(unwritten); work != admission.Small {
		if err := p.lease.Acquire(ctx, work, bytes, nil); err != nil {
			return err
		}
	}
	err := p.writer.Write(ctx, to)
	p.bufferBytes = max(p.bufferBytes, bytes)
	if !p.lease.Keep(p.bufferBytes) {
		w.FreeBuffers()
		p.bufferBytes = 0
	}
	return err
}
