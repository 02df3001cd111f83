package writers

import (
	"context"

	"leat/dataflow"
	"leat/queries/stored/checkpoint"
)

// idleBound applies the "idle_timeout" of a writer without state, which has no idle markers of its own. It returns how
// far up to seen a partition of its source is ignored; MinTime unless it is idle.
func (w *writer) idleBound(
	ctx context.Context, from int32, saved *checkpoint.Checkpoint, seen dataflow.Time,
) dataflow.Time {
	source := &w.plan.Sources[0]
	if source.IdleTimeout == 0 {
		return dataflow.MinTime
	}
	confirmed, needed := w.index.mirrors.Confirmed(source.Topic, from) // first, so that the answer of Quiet covers it
	left, end, err := w.index.topics.Quiet(ctx, source.Topic, from, source.IdleTimeout)
	if err != nil || left > 0 || end != saved.Sources[0].Partitions[from].Offset {
		delete(w.gates, from)
		return dataflow.MinTime
	}
	if !needed {
		return seen
	}
	gate := w.gates[from]
	bound := gate.Pass(seen, saved.MeasuredMs, confirmed.AtMs)
	w.gates[from] = gate
	return bound
}
