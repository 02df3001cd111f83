package sweep

import (
	"context"
	"fmt"
	"math"
	"slices"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/log/tiered"
	"leat/queries/engine"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// endOfHistory returns sink.Version.From for an earlier version of a query. A sweep keeps the rows of windows before
// that time. They may come from records that the current version has not read, because those records have expired or
// lie before its start, so it could not compute the rows again.
func (s *Sweeper) endOfHistory(ctx context.Context, earlier, q *catalogue.Query) (from int64, err error) {
	if !keepsHistory(earlier, q) {
		return math.MinInt64, nil
	}
	saved, _, err := checkpoint.Load(s.Docs, earlier.Shard, earlier.ID)
	if err != nil {
		return 0, err
	}
	if len(saved.Sources) > len(earlier.Parsed.Topics()) { // its state did not fit its plan
		return math.MaxInt64, nil
	}
	own, _, err := checkpoint.Load(s.Docs, q.Shard, q.ID)
	if err != nil {
		return 0, err
	}
	sources := plan.SourcesOf(q.Parsed)
	var p *plan.Plan
	missed := dataflow.MinTime // the highest event time that a record may have which q has not read
	for i, read := range saved.Sources {
		name := earlier.Parsed.Topics()[i].Topic
		if again, err := s.recomputed(earlier.Parsed.Topics()[i].Writer, q); err != nil {
			return allHistory(err)
		} else if again {
			continue
		}
		topic, exists := s.Topics.Topic(name)
		now := slices.IndexFunc(sources, func(source plan.Source) bool { return source.Topic == name })
		if !exists || topic.ID != read.TopicID || now < 0 {
			return math.MaxInt64, nil
		}
		for partition, progress := range read.Partitions {
			start, err := startOf(s.Topics, &sources[now], int32(partition))
			if q.Handover != nil && now < len(own.Sources) && partition < len(own.Sources[now].Partitions) {
				if start = own.Sources[now].Partitions[partition].From; start <= progress.From {
					continue
				}
			}
			switch {
			case err != nil:
				return 0, err
			case start == 0 || !hasReadTimes(&progress, earlier.Parsed.Topics()[i]):
				continue
			case earlier.Parsed.HasStages(), earlier.Parsed.Rows.Facts().CrossesWindows:
				return math.MaxInt64, nil // a record also affects later windows
			case p == nil:
				if p, err = s.Catalogue.Compile(ctx, earlier); err != nil {
					return allHistory(err)
				}
			}
			before, err := engine.HighestBefore(ctx, s.Topics, s.Values, p, int32(partition), start)
			if err != nil {
				return allHistory(err)
			}
			highest, err := s.highestRead(&p.Sources[0], int32(partition), progress.Highest)
			if err != nil {
				return allHistory(err)
			}
			missed = max(missed, min(before, highest))
		}
	}
	if missed == dataflow.MinTime {
		return math.MinInt64, nil
	}
	return int64(missed.Plus(1)), nil
}

// keepsHistory reports whether the sweep by q keeps the rows of an earlier version whose records have expired.
func keepsHistory(earlier, q *catalogue.Query) bool {
	return earlier.HasHistory() && (q.HasHistory() || earlier.Parsed.Rows.Grouped)
}

// recomputed reports whether q reads a later version of a writer, which has computed all rows again: it uses the same
// topics, and has missed none of their records. earlier may be nil.
func (s *Sweeper) recomputed(earlier *spec.Writer, q *catalogue.Query) (bool, error) {
	if earlier == nil {
		return false, nil
	}
	now, _ := q.Reads.Writer(earlier.Name, q.Name)
	if now == nil || now.ID == earlier.ID || !slices.Equal(now.Topics, earlier.Topics) {
		return false, nil
	}
	for todo, seen := []*spec.Writer{now}, map[string]bool{}; len(todo) > 0; todo = todo[1:] {
		w, err := s.Catalogue.Readable(todo[0].Name)
		if err != nil || w.ID != todo[0].ID {
			return false, err
		}
		if at, err := s.Topics.Partition(todo[0].Topic(), 0); err != nil || at.First > 0 {
			return false, err
		}
		for _, source := range plan.SourcesOf(w.Parsed) {
			if source.Writer != nil && !seen[source.Topic] {
				todo, seen[source.Topic] = append(todo, source.Writer), true
			}
			topic, _ := s.Topics.Topic(source.Topic)
			for p := range topic.Partitions {
				if start, err := startOf(s.Topics, &source, p); err != nil || start > 0 {
					return false, err
				}
			}
		}
	}
	return true, nil
}

// allHistory returns the result of endOfHistory after an error. If the error is permanent, all rows are kept.
func allHistory(err error) (from int64, _ error) {
	expired := fault.KindOf(err) == fault.OutOfRange // more records have just expired
	if expired || fault.Retryable(err) || tiered.IsUnreadable(err) {
		return 0, err
	}
	return math.MaxInt64, nil
}

// startOf returns the offset at which a query that begins now would start to read a partition.
func startOf(topics bus.Topics, source *plan.Source, partition int32) (log.Offset, error) {
	p, err := topics.Partition(source.Topic, partition)
	if err != nil {
		return 0, fmt.Errorf("look at %s/%d: %w", source.Topic, partition, err)
	}
	return source.StartIn(topics, p)
}

// hasReadTimes reports whether a query may have read a record with an event time from a partition of a source. Records
// before "live_from" leave no highest time.
func hasReadTimes(p *checkpoint.PartitionProgress, source *spec.Source) bool {
	return p.Highest != nil || source.LiveFrom > 0 && p.Offset > p.From
}

// highestRead returns a bound of the times that a query has read from a partition, given the highest one in its
// checkpoint. With "max_delay", that time stands still during a gap.
func (s *Sweeper) highestRead(source *plan.Source, partition int32, saved *int64) (dataflow.Time, error) {
	savedMs := int64(dataflow.MinTime)
	if saved != nil {
		savedMs = *saved
	}
	if source.MaxDelay == 0 {
		return dataflow.Time(savedMs), nil
	}
	gaps, err := source.Gaps(s.Topics, partition)
	if gap, ok := gaps.At(savedMs + 1); ok {
		savedMs = gap.UntilMs
	}
	return dataflow.Time(savedMs), err
}
