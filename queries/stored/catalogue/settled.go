package catalogue

import (
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/stored/checkpoint"
)

// Settled marks a replaced version whose successor has taken over and whose sinks have written all their rows. Such a
// version has no pumps, and keeps only the logs for which Query.HasLog holds. The members are copies of those in its
// final checkpoint, so that a read of the results need not decode that. It is immutable.
type Settled struct {
	TookOver map[output.Log]log.Offset `json:"took_over,omitempty"`
	Ends     map[output.Log]log.Offset `json:"ends"`
}

// Bounds returns a checkpoint of a version in which at least TookOver and Ends are valid.
func (q *Query) Bounds(docs bus.DocReader) (checkpoint.Checkpoint, error) {
	if q.Settled != nil {
		return q.Settled.bounds(), nil
	}
	saved, _, err := checkpoint.Load(docs, q.Shard, q.ID)
	return saved, err
}

func (s *Settled) bounds() checkpoint.Checkpoint {
	return checkpoint.Checkpoint{TookOver: s.TookOver, Ends: s.Ends}
}

// HasLog reports whether a version still needs one of its logs. Package cleanup deletes the others.
func (q *Query) HasLog(of output.Log) bool {
	switch {
	case q.Role == Discarded:
		return of == output.Results || of == output.View
	case q.Settled == nil:
		return true
	case (of == output.Results || of == output.View) && q.namesUnsweptKeys():
		return true
	}
	return q.Settled.Ends[of] > q.BackfillEnd(new(q.Settled.bounds()), of)
}

// UnusedBefore returns the offset in a log of a version before which nothing reads its rows any more.
func (q *Query) UnusedBefore(of output.Log) log.Offset {
	if q.Settled == nil || of == output.Results && q.namesUnsweptKeys() {
		return 0
	}
	return q.BackfillEnd(new(q.Settled.bounds()), of)
}

// namesUnsweptKeys reports whether the sink of a replaced version may have keys that only its backfill or its view
// names. The version that sweeps them may be a future one, which returns to that target.
func (q *Query) namesUnsweptKeys() bool {
	return q.Sweep == SweepDue && q.KeyedSink() != nil && q.AppendingSink() == nil
}
