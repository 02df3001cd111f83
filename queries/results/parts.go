package results

import (
	"math"
	"slices"

	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// Part is the log of one version of a query. The rows of all versions form one sequence of offsets, in which the rows
// of this log start at base.
type Part struct {
	Topic string
	Base  log.Offset
	rows  log.Offset // number of rows in the log; MaxInt64 while it may grow
}

// Parts are the parts of a log, oldest first.
type Parts []Part

// Last returns the part that may still grow.
func (p Parts) Last() Part { return p[len(p)-1] }

// PartsOf returns the parts of a log, oldest first; there is at least one. Until the end of an earlier version's log is
// known, the later versions have no offsets and are left out.
func PartsOf(docs bus.DocReader, q *catalogue.Query, of output.Log) (Parts, error) {
	base := q.Before[of]
	var parts Parts
	for _, v := range q.Earlier {
		saved, _, err := checkpoint.Load(docs, v.Shard, v.ID)
		if err != nil {
			return nil, err
		}
		if saved.Ends == nil {
			return append(parts, Part{of.Topic(v.ID), base, math.MaxInt64}), nil
		}
		parts = append(parts, Part{of.Topic(v.ID), base, saved.Ends[of]})
		base += saved.Ends[of]
	}
	return append(parts, Part{of.Topic(q.ID), base, math.MaxInt64}), nil
}

// SinkProgress returns how far a sink has written the parts of its log, as an offset across all versions. A sink writes
// the parts in order, so the newest version with any progress decides. found is false if the sink has not started.
func SinkProgress(
	docs bus.Documents, spaces sink.Namespaces, q *catalogue.Query, to sink.Sink, parts Parts,
) (p sink.Progress, found bool, err error) {
	versions := q.WithEarlier()
	for i, part := range slices.Backward(parts) {
		for _, same := range versions[i].Sinks {
			if same.Log != to.Log || same.String() != to.String() {
				continue
			}
			p, found, err = sink.LoadProgress(docs, spaces, versions[i].Shard, versions[i].ID, same)
			switch {
			case err != nil:
				return p, false, err
			case !found:
				continue
			}
			p.Done += part.Base
			if p.LastSkip != nil {
				p.LastSkip.Offset += part.Base
			}
			return p, true, nil
		}
	}
	return p, false, nil
}
