package engine

import (
	"cmp"
	"slices"

	"leat/dataflow"
	"leat/operators"
	"leat/queries/engine/checkpoint"
	"leat/queries/plan"
)

// sources are the partitions that a job reads, numbered across all topics, and their event times.
type sources struct {
	readers    []*partitionReader
	times      []*operators.EventTime // by reader
	partitions []plan.Partitions      // by source of the plan
	tables     []table                // by reader; only those with plan.Source.Table have one
}

// newSources makes the readers of a plan from a checkpoint.
func newSources(p *plan.Plan, times []*operators.EventTime, saved *checkpoint.Checkpoint) *sources {
	s := &sources{times: times, partitions: partitionsOf(saved)}
	for i := range saved.Sources {
		for number, progress := range saved.Sources[i].Partitions {
			r := newReader(&p.Sources[i], int32(number), progress.Offset)
			r.input = i
			s.add(r, progress)
		}
	}
	s.applyIdleMarkers()
	return s
}

func (s *sources) add(r *partitionReader, at checkpoint.PartitionProgress) {
	r.marker = at.Idle
	if at.Again != nil {
		r.again = *at.Again
	}
	if at.Stop != nil {
		r.stop = *at.Stop
	}
	r.guided = at.Guided
	s.readers = append(s.readers, r)
	s.setTimes(len(s.readers)-1, &at)
	s.times[len(s.readers)-1].SetGuided(at.Guided)
}

// setTimes sets the event times of a source to those of a checkpoint.
func (s *sources) setTimes(source int, at *checkpoint.PartitionProgress) {
	r := s.readers[source]
	if at.Highest != nil {
		r.highest = dataflow.Time(*at.Highest)
		s.times[source].SetHighest(source, r.highest)
	}
	r.aheadSince = dataflow.MinTime
	if at.AheadSince != nil {
		r.aheadSince = dataflow.Time(*at.AheadSince)
		s.times[source].SetAheadSince(source, r.aheadSince)
	}
}

// watermark returns the minimum over the partitions that may still have rows, without those that are apart.
func (s *sources) watermark() dataflow.Time { return s.lowest(false) }

func (s *sources) lowest(apart bool) dataflow.Time {
	w := dataflow.MaxTime
	for i, r := range s.readers {
		if !r.finished() && r.source.Apart == apart {
			w = min(w, s.times[i].Watermark(i))
		}
	}
	return w
}

// lowestByEvents is like watermark, without the partitions that the log time moves when a row needs it.
func (s *sources) lowestByEvents() dataflow.Time {
	w := dataflow.MaxTime
	for i, r := range s.readers {
		if !r.finished() && !r.source.Apart && !r.source.FollowsLogTime() {
			w = min(w, s.times[i].Watermark(i))
		}
	}
	return w
}

// watermarkApart returns the watermark of the sources with plan.Source.Apart. It is MaxTime only when all sources have
// ended, because tables then emit their rows for the last time. It is MinTime while only the others go on.
func (s *sources) watermarkApart() dataflow.Time {
	if w := s.lowest(true); w < dataflow.MaxTime || s.finished() {
		return w
	}
	return dataflow.MinTime
}

// highestWatermark returns the maximum over the partitions that are not apart.
func (s *sources) highestWatermark() dataflow.Time {
	w := dataflow.MinTime
	for i, times := range s.times {
		if !s.readers[i].source.Apart {
			w = max(w, times.Watermark(i))
		}
	}
	return w
}

// cover notes that the epoch has the records of a source up to its next one. It reports whether that has moved.
func (s *sources) cover(source int) (moved bool) {
	r, times := s.readers[source], s.times[source]
	moved = r.next > r.covered
	r.covered, r.highest, r.aheadSince = r.next, times.Highest(source), times.AheadSince(source)
	return moved
}

// record sets the progress of the sources in a copy of the previous checkpoint. held says that the operators hold back
// changes.
func (s *sources) record(next *checkpoint.Checkpoint, topics Topics, held bool) error {
	next.Sources = slices.Clone(next.Sources)
	readers := s.readers
	for i := range next.Sources {
		list := slices.Clone(next.Sources[i].Partitions)
		for p, r := range readers[:len(list)] {
			if r.source.Table {
				if err := r.checkDeletions(topics, list[p].Offset); err != nil {
					return err
				}
				if until := r.again; until > 0 {
					list[p].Again = &until
				} else {
					list[p].Again = nil
				}
			}
			if r.limit >= 0 && r.source.UntilEnd && r.stop >= 0 {
				list[p].Stop = new(r.stop)
			}
			list[p].NoteEmitted(held)
			list[p].Offset, list[p].Idle, list[p].Guided = r.covered, r.marker, r.guided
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

// positions returns how far the epoch has read the partitions, by source of the plan.
func (s *sources) positions() [][]checkpoint.Position {
	at := make([][]checkpoint.Position, len(s.partitions))
	for _, r := range s.readers {
		at[r.input] = append(at[r.input], checkpoint.Position{Next: r.covered, Finished: r.finished()})
	}
	return at
}

// finished reports whether a bounded run has read everything.
func (s *sources) finished() bool {
	for _, r := range s.readers {
		if !r.finished() {
			return false
		}
	}
	return true
}

// bounded reports whether the run has an end.
func (s *sources) bounded() bool {
	return !slices.ContainsFunc(s.readers, func(r *partitionReader) bool { return r.stop < 0 })
}

// applyIdleMarkers applies the markers of the last committed epoch to the watermarks.
func (s *sources) applyIdleMarkers() {
	for i, r := range s.readers {
		if r.marker != nil {
			s.times[i].SetMark(i, r.marker.Watermark)
		}
	}
}

// hasBacklog reports whether a partition has records that have not been read.
func (s *sources) hasBacklog() bool {
	return slices.ContainsFunc(s.readers, func(r *partitionReader) bool { return r.backlog() > 0 })
}

// steps returns the steps of a graph. The watermark of a source is the minimum over its partitions. Those
// of the other steps are bounded by it: they are at MaxTime once a bounded run has read everything.
func (s *sources) steps(of *dataflow.Graph) []dataflow.Step {
	steps := of.Steps()
	isSource := make([]bool, len(steps))
	for i := range s.readers {
		step, w := of.EntryStep(i), s.times[i].Watermark(i)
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

// partitionsOf returns the partitions that the operators are made for.
func partitionsOf(c *checkpoint.Checkpoint) []plan.Partitions {
	list := make([]plan.Partitions, len(c.Sources))
	for i, s := range c.Sources {
		list[i] = plan.Partitions{Count: len(s.Partitions), Began: cmp.Or(s.Began, len(s.Partitions))}
	}
	return list
}
