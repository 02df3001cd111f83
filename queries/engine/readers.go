package engine

import (
	"leat/dataflow"
	"leat/log"
	"leat/queries/output"
)

// Another query may read the results of this one. It gets event times and watermarks from the stamps of the rows, see
// output.AppendStamp. They are always written, because a reader also reads the rows from before it was created. When no
// row follows, it takes the watermark from the checkpoint, see upstream. So a job that has readers keeps its watermark
// moving, and commits it, even if none of its own rows waits for it.

// readers says whether other queries read the results.
type readers struct {
	first <-chan struct{} // Config.Read; nil once exist is set
	exist bool
}

// noticeReaders adapts the job to its first reader.
func (j *Job) noticeReaders() {
	select {
	case <-j.readers.first:
		j.readers = readers{exist: true}
		j.idle.stateful, j.upstream = true, j.newUpstream()
	default:
	}
}

// passesWatermark reports whether other queries may learn the watermark from the checkpoint.
func (j *Job) passesWatermark() bool {
	return j.plan.WritesTopic() || j.readers.exist && !j.plan.Changes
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
			s.headers = output.StampHeaders(s.headers[:0], s.stamp)
			results.AddWithHeaders(s.headers, s.key, b.Values[row])
		}
		return
	}
	s.key = output.AppendStampRoute(s.key[:0], partition)
	route := len(s.key)
	for _, row := range b.Selected {
		s.key = output.AppendStamp(s.key[:route], b, int(row), results.Count == 0)
		results.Add(s.key, b.Values[row])
	}
}
