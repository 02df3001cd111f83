package input

import (
	"cmp"
	"slices"

	"leat/dataflow"
	"leat/operators"
	"leat/queries/engine/checkpoint"
	"leat/queries/plan"
)

// Sources are the partitions that a job reads, numbered across all topics, and their event times.
type Sources struct {
	Readers    []*Reader
	Times      []*operators.EventTime // by reader
	Partitions []plan.Partitions      // by source of the plan
	tables     []table                // by reader; only those with plan.Source.Table have one
}

// NewSources makes the readers of a plan from a checkpoint.
func NewSources(p *plan.Plan, times []*operators.EventTime, saved *checkpoint.Checkpoint) *Sources {
	s := &Sources{Times: times, Partitions: PartitionsOf(saved)}
	for i := range saved.Sources {
		for number, progress := range saved.Sources[i].Partitions {
			r := NewReader(&p.Sources[i], int32(number), progress.Offset)
			r.Input = i
			s.add(r, progress)
		}
	}
	s.ApplyIdleMarkers()
	return s
}

func (s *Sources) add(r *Reader, at checkpoint.PartitionProgress) {
	r.Marker = at.Idle
	if at.Again != nil {
		r.RereadUntil = *at.Again
	}
	if at.Stop != nil {
		r.Stop = *at.Stop
	}
	r.Guided = at.Guided
	s.Readers = append(s.Readers, r)
	s.SetTimes(len(s.Readers)-1, &at)
	s.Times[len(s.Readers)-1].SetGuided(at.Guided)
}

// SetTimes sets the event times of a source to those of a checkpoint.
func (s *Sources) SetTimes(source int, at *checkpoint.PartitionProgress) {
	r := s.Readers[source]
	if at.Highest != nil {
		r.highest = dataflow.Time(*at.Highest)
		s.Times[source].SetHighest(source, r.highest)
	}
	r.aheadSince = dataflow.MinTime
	if at.AheadSince != nil {
		r.aheadSince = dataflow.Time(*at.AheadSince)
		s.Times[source].SetAheadSince(source, r.aheadSince)
	}
}

// Watermark returns the minimum over the partitions that may still have rows, without those that are apart.
func (s *Sources) Watermark() dataflow.Time { return s.lowest(false) }

func (s *Sources) lowest(apart bool) dataflow.Time {
	w := dataflow.MaxTime
	for i, r := range s.Readers {
		if !r.Finished() && r.Source.Apart == apart {
			w = min(w, s.Times[i].Watermark(i))
		}
	}
	return w
}

// LowestByEvents is like watermark, without the partitions that the log time moves when a row needs it.
func (s *Sources) LowestByEvents() dataflow.Time {
	w := dataflow.MaxTime
	for i, r := range s.Readers {
		if !r.Finished() && !r.Source.Apart && !r.Source.FollowsLogTime() {
			w = min(w, s.Times[i].Watermark(i))
		}
	}
	return w
}

// WatermarkApart returns the watermark of the sources with plan.Source.Apart. It is MaxTime only when all sources have
// ended, because tables then emit their rows for the last time. It is MinTime while only the others go on.
func (s *Sources) WatermarkApart() dataflow.Time {
	if w := s.lowest(true); w < dataflow.MaxTime || s.Finished() {
		return w
	}
	return dataflow.MinTime
}

// HighestWatermark returns the maximum over the partitions that are not apart.
func (s *Sources) HighestWatermark() dataflow.Time {
	w := dataflow.MinTime
	for i, times := range s.Times {
		if !s.Readers[i].Source.Apart {
			w = max(w, times.Watermark(i))
		}
	}
	return w
}

// MarkProcessed notes that the epoch has the records of a source up to its next one. It reports whether that has moved.
func (s *Sources) MarkProcessed(source int) (moved bool) {
	r, times := s.Readers[source], s.Times[source]
	moved = r.Next > r.processed
	r.processed, r.highest, r.aheadSince = r.Next, times.Highest(source), times.AheadSince(source)
	return moved
}

// Record sets the progress of the sources in a copy of the previous checkpoint. held says that the operators hold back
// changes.
func (s *Sources) Record(next *checkpoint.Checkpoint, topics Topics, held bool) error {
	next.Sources = slices.Clone(next.Sources)
	readers := s.Readers
	for i := range next.Sources {
		list := slices.Clone(next.Sources[i].Partitions)
		for p, r := range readers[:len(list)] {
			if r.Source.Table {
				if err := r.checkDeletions(topics, list[p].Offset); err != nil {
					return err
				}
				if until := r.RereadUntil; until > 0 {
					list[p].Again = &until
				} else {
					list[p].Again = nil
				}
			}
			if r.Limit >= 0 && r.Source.UntilEnd && r.Stop >= 0 {
				list[p].Stop = new(r.Stop)
			}
			list[p].NoteEmitted(held)
			list[p].Offset, list[p].Idle, list[p].Guided = r.processed, r.Marker, r.Guided
			t := int64(r.highest)
			if r.highest != dataflow.MinTime {
				list[p].Highest = &t
			}
			list[p].AheadSince = nil
			if r.aheadSince != dataflow.MinTime {
				list[p].AheadSince = new(int64(r.aheadSince))
			}
		}
		next.Sources[i].Partitions, readers = list, readers[len(list):]
	}
	return nil
}

// Positions returns how far the epoch has read the partitions, by source of the plan.
func (s *Sources) Positions() [][]checkpoint.Position {
	at := make([][]checkpoint.Position, len(s.Partitions))
	for _, r := range s.Readers {
		at[r.Input] = append(at[r.Input], checkpoint.Position{Next: r.processed, Finished: r.Finished()})
	}
	return at
}

// Finished reports whether a bounded run has read everything.
func (s *Sources) Finished() bool {
	for _, r := range s.Readers {
		if !r.Finished() {
			return false
		}
	}
	return true
}

// Bounded reports whether the run has an end.
func (s *Sources) Bounded() bool {
	return !slices.ContainsFunc(s.Readers, func(r *Reader) bool { return r.Stop < 0 })
}

// ApplyIdleMarkers applies the markers of the last committed epoch to the watermarks.
func (s *Sources) ApplyIdleMarkers() {
	for i, r := range s.Readers {
		if r.Marker != nil {
			s.Times[i].SetMark(i, r.Marker.Watermark)
		}
	}
}

// HasUnread reports whether a partition has records that have not been read.
func (s *Sources) HasUnread() bool {
	return slices.ContainsFunc(s.Readers, func(r *Reader) bool { return r.Backlog() > 0 })
}

// Steps returns the steps of a graph. The watermark of a source is the minimum over its partitions. Those
// of the other steps are bounded by it: they are at MaxTime once a bounded run has read everything.
func (s *Sources) Steps(of *dataflow.Graph) []dataflow.Step {
	steps := of.Steps()
	isSource := make([]bool, len(steps))
	for i := range s.Readers {
		step, w := of.EntryStep(i), s.Times[i].Watermark(i)
		if isSource[step] {
			w = min(w, steps[step].Watermark)
		}
		isSource[step], steps[step].Watermark = true, w
	}
	highest := dataflow.MinTime
	for step, is := range isSource {
		if is {
			highest = max(highest, steps[step].Watermark)
		}
	}
	for i := range steps {
		steps[i].Watermark = min(steps[i].Watermark, highest)
	}
	return steps
}

// PartitionsOf returns the partitions that the operators are made for.
func PartitionsOf(c *checkpoint.Checkpoint) []plan.Partitions {
	list := make([]plan.Partitions, len(c.Sources))
	for i, s := range c.Sources {
		list[i] = plan.Partitions{Count: len(s.Partitions), Began: cmp.Or(s.Began, len(s.Partitions))}
	}
	return list
}
