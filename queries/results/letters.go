package results

import (
	"slices"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
)

// Letters returns the ranges of the logs that have the remaining dead letters of q between two offsets.
func Letters(topics output.Partitions, parts Parts, from, to log.Offset) (letters []sink.Letters, _ error) {
	for _, part := range parts {
		p, err := topics.Partition(part.Topic, 0)
		if fault.KindOf(err) == fault.NotFound { // its job has never begun, or the log has been released
			continue
		} else if err != nil {
			return nil, err
		}
		first, end := max(p.First, part.From, from-part.Base), min(p.Next, part.rows)
		if end = min(part.Base+end, to) - part.Base; first < end {
			letters = append(letters, sink.Letters{Topic: part.Topic, From: first, To: end, Base: part.Base})
		}
	}
	return letters, nil
}

// RetriableFrom returns the offset of the first dead letter that a retry may send to the sink of the results. The
// earlier ones are older than a version that has written all its rows to that sink. p are the parts of the dead
// letters.
func (p Parts) RetriableFrom(q *catalogue.Query) log.Offset {
	for _, part := range slices.Backward(p) {
		if part.Of.Handover == nil || q.AppendingSink() == nil {
			return part.Base + part.From
		}
	}
	return 0
}

// Staged returns the offset of the first dead letter that no version of q has handled for a retry.
func Staged(docs bus.DocReader, q *catalogue.Query) (next log.Offset, _ error) {
	for _, v := range q.WithEarlier() {
		own, _, err := sink.LoadStaged(docs, v.Shard, v.ID)
		if err != nil {
			return 0, err
		}
		next = max(next, own)
	}
	return next, nil
}
