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

// Part is the log of one version of a query, or its difference. The rows of all versions form one sequence of
// offsets, in which a row of this log has its own offset plus Base.
type Part struct {
	Of    *catalogue.Query // the version
	ID    string           // under which a sink stores its progress in the log
	Topic string
	Base  log.Offset
	From  log.Offset // the rows before this offset of the log are not part of the sequence, as those of a backfill
	rows  log.Offset // number of rows in the log; MaxInt64 while it may grow
}

// Parts are the parts of a log, oldest first.
type Parts []Part

// Last returns the part that may still grow.
func (p Parts) Last() Part { return p[len(p)-1] }

// RebuiltAt returns the offset of the first result of q since its last rebuild, or 0. p are the parts of its results.
func (p Parts) RebuiltAt(q *catalogue.Query) log.Offset {
	for _, part := range slices.Backward(p) {
		if part.Of.Handover == nil {
			return part.Base
		}
	}
	return q.RebuiltAt
}

// PartsOf returns the parts of a log, oldest first; there is at least one. Until the end of an earlier version's log is
// known, the later versions have no offsets and are left out. So is a version that has yet to take over, or
// whose difference is not done.
func PartsOf(docs bus.DocReader, q *catalogue.Query, of output.Log) (Parts, error) {
	return partsOf(docs, q, of, false)
}

// PartsOfSink is like PartsOf for the rows that a sink of q gets, which may include backfills.
func PartsOfSink(docs bus.DocReader, q *catalogue.Query, to *sink.Sink) (Parts, error) {
	return partsOf(docs, q, to.Log, q.GetsBackfill(to))
}

func partsOf(docs bus.DocReader, q *catalogue.Query, of output.Log, withBackfills bool) (parts Parts, err error) {
	next := q.Before[of]
	for _, v := range q.WithEarlier() {
		var saved checkpoint.Checkpoint
		if v != q || v.Handover != nil {
			if saved, err = v.Bounds(docs); err != nil {
				return nil, err
			}
		}
		if of == output.Results && !withBackfills {
			d, _, err := LoadDifference(docs, v)
			if err != nil || !d.Done && parts != nil {
				return parts, err
			}
			id := catalogue.DifferenceID(v.ID)
			if d.From < d.End {
				parts = append(parts, Part{Of: v, ID: id, Topic: of.Topic(id), Base: next - d.From, From: d.From, rows: d.End})
				next += d.End - d.From
			}
		}
		p := Part{Of: v, ID: v.ID, Topic: of.Topic(v.ID), Base: next, rows: math.MaxInt64}
		switch awaits := v.AwaitsTakeover(&saved); {
		case awaits && parts != nil:
			return parts, nil
		case !awaits && !withBackfills:
			p.From = v.BackfillEnd(&saved, of)
			p.Base -= p.From
		}
		if v == q || saved.Ends == nil {
			return append(parts, p), nil
		}
		p.rows = saved.Ends[of]
		parts, next = append(parts, p), p.Base+p.rows
	}
	return parts, nil
}

// SinkProgress returns how far a sink has written the parts of its log, as an offset across all versions. A sink writes
// the parts in order, so the newest one with any progress decides. found is false if the sink has not started.
func SinkProgress(
	docs bus.Documents, spaces sink.Namespaces, to sink.Sink, parts Parts,
) (p sink.Progress, found bool, err error) {
	for _, part := range slices.Backward(parts) {
		for _, same := range part.Of.Sinks {
			if same.Log != to.Log || same.String() != to.String() {
				continue
			}
			own, exists, err := sink.LoadProgress(docs, spaces, part.Of.Shard, part.ID, same)
			switch {
			case err != nil:
				return own, false, err
			case !exists:
				continue
			}
			p, found = own, true
			p.Done += part.Base
			if p.LastSkip != nil {
				p.LastSkip.Offset += part.Base
			}
			if !p.OnlyRetired {
				return p, true, nil
			}
		}
	}
	return p, found, nil
}
