package epochoutput

import (
	"leat/dataflow"
	"leat/log"
	"leat/queries/output"
)

// usualStampBytes is roughly how many bytes a stamp (a row's encoded event time and watermark) adds to a record.
const usualStampBytes = 12

// stamper writes result rows together with their stamps. A stamp is a row's encoded event time and watermark, which
// downstream queries need.
type stamper struct {
	key, stamp []byte
	headers    log.Headers
}

// add appends the selected rows of b to results. The rows must have event times. partition is the input partition that
// they came from, or -1 for grouped or joined rows.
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
	// Consecutive rows often have the same stamp, so s.key caches the last one. stamped is the row whose stamp is cached,
	// or -1 if there is no reusable stamp.
	stamped := int32(-1)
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
