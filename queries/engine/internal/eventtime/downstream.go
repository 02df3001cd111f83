package eventtime

import (
	"leat/dataflow"
	"leat/queries/stored/checkpoint"
)

// A downstream query may read the results of this one. It gets event times and watermarks from a stamp on each row, see
// output.AppendStamp. Stamps are always written, because a downstream query also reads rows from before it was created.
// When no further row comes, the downstream query takes the watermark from the checkpoint's Frontier. A job with
// downstream queries therefore keeps advancing and committing its watermark, even if none of its rows waits for it.
//
// Invariants:
//
//  1. Once a job has had a downstream query, it behaves as if it had one until the job ends.
//  2. A job does not go idle while its checkpoint lacks a watermark that a downstream query waits for.

// Downstream says whether other queries read the rows of a job, and what they need from it.
type Downstream struct {
	Topic   bool            // a sink writes a topic, which any query may read
	Changes bool            // the results are changes, which carry no watermark
	First   <-chan struct{} // closed when a query first reads the results; nil once Exist is set
	Exist   bool            // a query reads the results
}

// notice reports whether another query has just begun to read the results. It returns true at most once.
func (r *Downstream) notice() bool {
	select {
	case <-r.First:
		r.First, r.Exist = nil, true
		return true
	default:
		return false
	}
}

// UseCheckpoints reports whether other queries may read the job's progress from its checkpoints.
func (r *Downstream) UseCheckpoints() bool { return r.Topic || r.Exist }

// WaitForWatermark reports whether a downstream query depends on the job's watermark.
func (r *Downstream) WaitForWatermark() bool { return r.Exist && !r.Changes }

// LackWatermark reports whether downstream queries need a newer watermark than the given checkpoint records. advanced
// is the operators' current watermark. The checkpoint falls behind when the watermark moves without any output.
func (r *Downstream) LackWatermark(advanced dataflow.Time, last *checkpoint.Checkpoint) bool {
	return (r.Topic || r.WaitForWatermark()) && advanced != dataflow.MinTime &&
		(last.Advanced == nil || *last.Advanced < int64(advanced))
}
