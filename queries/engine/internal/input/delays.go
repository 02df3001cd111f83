package input

import (
	"slices"

	"leat/dataflow"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/stored/checkpoint"
)

// A checkpoint has the highest time of each partition, and the watermark is that time minus the delay of the source. An
// edit that makes the delay longer would lower the watermark, and let rows into windows that have been closed. So the
// first job with the new delay stores the old watermark as an idle marker.

// WithDelaysOf returns the progress of the sources for a job with plan p. No watermark is lower than in saved.
func WithDelaysOf(p *plan.Plan, saved []checkpoint.SourceProgress) []checkpoint.SourceProgress {
	all := slices.Clone(saved)
	for i, delay := range p.Delays() {
		s := &all[i]
		if s.Delay == nil && i < len(p.FirstDelays) {
			s.Delay = &p.FirstDelays[i]
		}
		if s.Delay == nil && p.Sources[i].NeedsDelay && delay.Ms > 0 { // the spec alone does not tell this default
			s.Delay = &delay
		}
		if s.Delay == nil || *s.Delay == delay {
			continue
		}
		s.Partitions = slices.Clone(s.Partitions)
		for k := range s.Partitions {
			changeDelay(&s.Partitions[k], *s.Delay, delay)
		}
		s.Delay = &delay
	}
	return all
}

func changeDelay(p *checkpoint.PartitionProgress, old, next spec.Delay) {
	w := p.Watermark(old.Ms)
	if old.OfAppends && !next.OfAppends && p.Highest != nil {
		// Highest is an append time, which may be far ahead of the event times.
		p.Highest = new(int64(dataflow.Time(*p.Highest).Minus(old.Ms)))
	}
	if p.Watermark(next.Ms) < w {
		p.Idle = &checkpoint.IdleMarker{Offset: p.Offset, Watermark: w}
	}
}
