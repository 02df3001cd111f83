package engine

import (
	"leat/dataflow"
	"leat/log"
	"leat/queries/engine/checkpoint"
	"leat/queries/results/output"
)

// Another query may read the results of this one. It gets event times and watermarks from the stamps of the rows, see
// output.AppendStamp. They are always written, because a reader also reads the rows from before it was created. When no
// row follows, it takes the watermark from the Frontier, see upstream. So a job that has readers keeps its watermark
// moving, and commits it, even if none of its own rows waits for it.
//
// Invariants:
//
//  1. Once a job has had a reader, it behaves as if it had one until it ends.
//  2. A job does not come to rest with a watermark that its readers wait for and its checkpoint lacks.

// readers says whether other queries read the rows of a job, and what they need from it.
type readers struct {
	topic   bool            // a sink writes a topic, which any query may read
	changes bool            // the rows change, so they have no watermark
	first   <-chan struct{} // Config.Read; nil once exist is set
	exist   bool            // a query reads the results
}

// notice reports whether the results have just got their first reader.
func (r *readers) notice() bool {
	select {
	case <-r.first:
		r.first, r.exist = nil, true
		return true
	default:
		return false
	}
}

// useCheckpoints reports whether other queries may ask for the Frontier of the job.
func (r *readers) useCheckpoints() bool { return r.topic || r.exist }

// waitForWatermark reports whether a reader of the results needs the watermark of the job to move.
func (r *readers) waitForWatermark() bool { return r.exist && !r.changes }

// lackWatermark reports whether the job has acted on a watermark that other queries need and a checkpoint does not
// have. That happens when the watermark moves without any output.
func (r *readers) lackWatermark(advanced dataflow.Time, last *checkpoint.Checkpoint) bool {
	return (r.topic || r.waitForWatermark()) && advanced != dataflow.MinTime &&
		(last.Advanced == nil || *last.Advanced < int64(advanced))
}

// usualStampBytes is roughly what a stamp adds to the record of a row.
const usualStampBytes = 12

// stamper writes the final rows of a query with their stamps.
type stamper struct {
	key, stamp []byte
	headers    log.Headers
}

// add adds the rows of a batch that has event times to the results. partition is as for output.AppendRoute.
func (s *stamper) add(results *log.Block, b *dataflow.Batch, partition int) {
	if len(b.Keys) > 0 {
		for _, row := range b.Selected {
			s.key = append(output.AppendRoute(s.key[:0], -1), b.Keys[row]...)
			s.stamp = output.AppendStamp(s.stamp[:0], b, int(row), false)
			s.headers = append(output.StampHeaders(s.headers[:0], s.stamp), b.HeadersAt(row)...)
			results.AddWithHeaders(s.headers, s.key, b.Values[row])
		}
		return
	}
	s.key = output.AppendStampRoute(s.key[:0], partition)
	route := len(s.key)
	stamped := int32(-1) // the row whose stamp is in s.key, if further rows can use it
	for _, row := range b.Selected {
		if stamped < 0 || !output.HaveSameStamp(b, row, stamped) {
			s.key = output.AppendStamp(s.key[:route], b, int(row), results.Count == 0)
			if results.Count > 0 {
				stamped = row
			}
		}
		results.AddWithHeaders(b.HeadersAt(row), s.key, b.Values[row])
	}
}
