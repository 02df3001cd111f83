package input

import (
	"cmp"
	"slices"

	"leat/dataflow"
	"leat/log/bus"
	"leat/operators"
	"leat/queries/plan"
	"leat/queries/stored/checkpoint"
)

// Sources holds a job's partition readers, and the watermark state of each partition.
type Sources struct {
	Readers    []*Reader
	Times      []*operators.EventTime // the watermark state of each partition; indexed like Readers
	Partitions []plan.Partitions      // partition counts, indexed like Plan.Sources
	tables     []table                // the table operator of each partition, or nil for a stream; indexed like Readers
}

// NewSources creates the partition readers for a plan, positioned at the offsets in the given checkpoint.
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
	r.Marker, r.from, r.start, r.floating = at.Idle, at.From, at.Offset, at.Floating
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

// SetTimes restores the event-time state of one partition from a checkpoint. source is an index into s.Readers.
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

// Watermark returns the query's watermark, which is the minimum over the unfinished partitions. It ignores inputs that
// are marked plan.Source.Apart, because no operator depends on their watermarks.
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

// LowestByEvents is like Watermark, but also ignores partitions whose watermark advances with the log time.
func (s *Sources) LowestByEvents() dataflow.Time {
	w := dataflow.MaxTime
	for i, r := range s.Readers {
		if !r.Finished() && !r.Source.Apart && !r.Source.FollowsLogTime() {
			w = min(w, s.Times[i].Watermark(i))
		}
	}
	return w
}

// WatermarkApart returns the lowest watermark of the inputs that Watermark ignores (plan.Source.Apart). If those inputs
// have all ended while others are still being read, it returns MinTime. Returning MaxTime would make tables emit their
// final rows too early.
func (s *Sources) WatermarkApart() dataflow.Time {
	if w := s.lowest(true); w < dataflow.MaxTime || s.Finished() {
		return w
	}
	return dataflow.MinTime
}

// HighestWatermark returns the highest watermark of any partition. Like Watermark, it ignores inputs that are marked
// plan.Source.Apart.
func (s *Sources) HighestWatermark() dataflow.Time {
	w := dataflow.MinTime
	for i, times := range s.Times {
		if !s.Readers[i].Source.Apart {
			w = max(w, times.Watermark(i))
		}
	}
	return w
}

// MarkProcessed notes that the current epoch includes everything read so far from the given partition. It reports
// whether the partition's offset has moved since the last call.
func (s *Sources) MarkProcessed(source int) (moved bool) {
	r, times := s.Readers[source], s.Times[source]
	moved = r.Next > r.processed
	r.processed, r.highest, r.aheadSince = r.Next, times.Highest(source), times.AheadSince(source)
	return moved
}

// Record stores the read position and event times of each partition in cp, which must be a copy of the previous
// checkpoint. hasUnemitted is true if the operators have buffered changes that they have not emitted yet.
func (s *Sources) Record(cp *checkpoint.Checkpoint, topics bus.Topics, hasUnemitted bool) error {
	cp.Sources = slices.Clone(cp.Sources)
	readers := s.Readers
	for i := range cp.Sources {
		list := slices.Clone(cp.Sources[i].Partitions)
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
			if (r.Limit >= 0 || r.Handover != nil) && r.Source.UntilEnd && r.Stop >= 0 {
				list[p].Stop = new(r.Stop)
			}
			r.recordStart(&list[p])
			list[p].NoteEmitted(hasUnemitted)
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
		cp.Sources[i].Partitions, readers = list, readers[len(list):]
	}
	return nil
}

// Positions returns how far the current epoch has read each partition, indexed by input and then by partition.
func (s *Sources) Positions() [][]checkpoint.Position {
	at := make([][]checkpoint.Position, len(s.Partitions))
	for _, r := range s.Readers {
		at[r.Input] = append(at[r.Input], checkpoint.Position{Next: r.processed, Finished: r.Finished()})
	}
	return at
}

// Finished reports whether a bounded run has read everything.
func (s *Sources) Finished() bool {
	return !slices.ContainsFunc(s.Readers, func(r *Reader) bool { return !r.Finished() })
}

// Bounded reports whether every partition reader has an offset at which it stops.
func (s *Sources) Bounded() bool {
	return !slices.ContainsFunc(s.Readers, func(r *Reader) bool { return r.Stop < 0 })
}

// ApplyIdleMarkers advances the partitions' watermarks to the idle markers of the last committed epoch.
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

// Steps returns the plan steps of a graph, with the watermarks to show in the query's status. A plan step that reads an
// input shows the minimum over the input's partitions. All watermarks are capped at the highest input watermark. The
// cap hides the jump to MaxTime at the end of a bounded run.
func (s *Sources) Steps(graph *dataflow.Graph) []dataflow.Step {
	steps := graph.Steps()
	isSource := make([]bool, len(steps))
	for i := range s.Readers {
		step, w := graph.EntryStep(i), s.Times[i].Watermark(i)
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

// PartitionsOf returns the partition count of each input in a checkpoint, in the form that plan.Plan.Build takes.
func PartitionsOf(c *checkpoint.Checkpoint) []plan.Partitions {
	list := make([]plan.Partitions, len(c.Sources))
	for i, s := range c.Sources {
		list[i] = plan.Partitions{Count: len(s.Partitions), Began: cmp.Or(s.Began, len(s.Partitions))}
	}
	return list
}
