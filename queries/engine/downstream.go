package engine

import (
	"leat/dataflow"
	"leat/queries/engine/checkpoint"
)

// Another query may read the results of this one. It gets event times and watermarks from the stamps of the rows, see
// output.AppendStamp. Stamps are always written, because a reader also reads rows from before it was created. When no
// further row comes, the reader takes the watermark from the checkpoint's Frontier. A job with readers therefore keeps
// advancing and committing its watermark, even if none of its own rows waits for it.
//
// Invariants:
//
//  1. Once a job has had a reader, it behaves as if it had one until it ends.
//  2. A job does not rest while its checkpoint lacks a watermark that its readers wait for.

// downstream says whether other queries read the rows of a job, and what they need from it.
type downstream struct {
	topic   bool            // a sink writes a topic, which any query may read
	changes bool            // the rows change, so they have no watermark
	first   <-chan struct{} // Config.Read; nil once exist is set
	exist   bool            // a query reads the results
}

// notice reports whether the results have just got their first reader.
func (r *downstream) notice() bool {
	select {
	case <-r.first:
		r.first, r.exist = nil, true
		return true
	default:
		return false
	}
}

// useCheckpoints reports whether other queries may ask for the Frontier of the job.
func (r *downstream) useCheckpoints() bool { return r.topic || r.exist }

// waitForWatermark reports whether a reader of the results needs the watermark of the job to move.
func (r *downstream) waitForWatermark() bool { return r.exist && !r.changes }

// lackWatermark reports whether other queries need the watermark advanced, and the checkpoint last does not have it.
// That happens when the watermark moves without any output.
func (r *downstream) lackWatermark(advanced dataflow.Time, last *checkpoint.Checkpoint) bool {
	return (r.topic || r.waitForWatermark()) && advanced != dataflow.MinTime &&
		(last.Advanced == nil || *last.Advanced < int64(advanced))
}
