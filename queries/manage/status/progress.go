package status

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"leat/dataflow"
	"leat/log"
	"leat/log/bus"
	"leat/log/tiered"
	"leat/queries/engine"
	"leat/queries/engine/monitor"
	"leat/queries/manage/internal/runner"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// progressReader fills in the parts of a status that come from the checkpoint and the logs.
type progressReader struct {
	topics     bus.Topics
	tieredTime TieredTime
	clock      bus.Clock
	startedAt  time.Time // when this node started
	// buffers is a pool of *[]byte read buffers. Clients poll the status, and finding the age of one record requires
	// reading the whole frame (batch of records) that contains it.
	buffers sync.Pool
}

// addCheckpoint fills in the fields of s that are derived from q's checkpoint.
func (r *progressReader) addCheckpoint(s *Status, q *catalogue.Query, saved *checkpoint.Checkpoint, withAges bool) {
	if saved.Completed && s.State != runner.StateFailed {
		s.State = runner.StateCompleted
	}
	s.Rows, s.StateSize, s.Warnings = saved.Rows, stateSize(saved, s.State == runner.StateRunning), saved.Warnings
	s.Joins = joinStatus(saved)
	if n := saved.Rows.AllDead(); n > 0 {
		s.Warnings = append(slices.Clip(s.Warnings), fmt.Sprintf(
			"no row has been written, and %d have failed: the dead letters show why", n))
	}
	if now := saved.Now; now != nil && now.Time != dataflow.MinTime {
		s.Now = &NowStatus{TimeMs: int64(now.Time), DueMs: now.Due}
	}
	s.Busy, s.CatchingUp, s.Draining = saved.BusyAt(r.clock.Now()), saved.CatchUp, saved.Draining
	s.Checkpoint = CheckpointStatus{
		Epoch: saved.Epoch, Generation: saved.Generation,
		StateFrom: int64(saved.StateFrom), StateLogBytes: saved.StateLogBytes,
	}
	if k := saved.Keyed; k != nil {
		s.Checkpoint.StateFrom += int64(k.From)
		s.Checkpoint.StateLogBytes += k.LogBytes
	}
	s.Partitions = r.partitions(plan.SourcesOf(q.Parsed), saved, withAges)
	if q.Paused && !saved.Completed {
		s.Warnings = append(slices.Clip(s.Warnings), r.deletedRecordWarnings(s.Partitions, saved)...)
	}
	if q.Parsed.MayCombineRows() && !saved.Completed {
		s.Warnings = append(slices.Clip(s.Warnings), r.futureWatermarkWarnings(q, s.Partitions)...)
	}
}

// stateSize returns the state sizes recorded in a checkpoint.
func stateSize(saved *checkpoint.Checkpoint, running bool) StateSize {
	s := StateSize{StateBytes: saved.StateBytes, StateMemoryBytes: saved.StateBytes}
	if k := saved.Keyed; k != nil {
		s.StateMemoryBytes = max(0, saved.StateBytes-k.Bytes) + k.MemoryBytes
		s.StateDiskBytes, s.StateMisses, s.StateSpilled = k.EncodedBytes, k.Misses, k.Partial
	}
	if running {
		s.StateWarning = saved.LimitWarning()
	} else {
		s.StateMemoryBytes = 0
	}
	return s
}

// isStalled reports whether a query has committed no epoch for a long time, although it has a backlog or no checkpoint
// yet. The check needs no progress report from the node that should run the query. Time before this node started is not
// counted, because the whole cluster may have been down.
func (r *progressReader) isStalled(s *Status, saved *checkpoint.Checkpoint) bool {
	limit := monitor.StallReportedAfter.Milliseconds()
	since := max(saved.MeasuredMs, s.CreatedMs, r.startedAt.UnixMilli())
	return r.clock.Now().UnixMilli()-since > limit && (saved.Generation == 0 ||
		slices.ContainsFunc(s.Partitions, func(p PartitionStatus) bool { return p.LagMs > limit }))
}

// logBytes returns the size of one of q's logs on this node's disk, including the logs of earlier versions.
func (r *progressReader) logBytes(q *catalogue.Query, queryLog output.Log) (bytes int64) {
	for _, v := range q.WithEarlier() {
		if p, err := r.topics.Partition(queryLog.Topic(v.ID), 0); err == nil { // an error means that the log does not exist
			bytes += p.Bytes
		}
	}
	return bytes
}

// deletedRecordWarnings warns about unread records that were deleted while the query was paused.
func (r *progressReader) deletedRecordWarnings(
	partitions []PartitionStatus, saved *checkpoint.Checkpoint,
) (warnings spec.Warnings) {
	var progress []checkpoint.PartitionProgress // indexed like partitions
	for _, source := range saved.Sources {
		progress = append(progress, source.Partitions...)
	}
	for i, p := range partitions {
		now, err := r.topics.Partition(p.Topic, p.Partition)
		lost := now.Deleted(log.Offset(p.Offset))
		if err == nil && p.Lag > 0 && lost > 0 && !saved.MayBeginAt(&progress[i], now.First) &&
			len(warnings) < engine.MaxWarnings {
			warnings = append(warnings, fmt.Sprintf("%d records of topic %q, partition %d, were deleted before the query "+
				"read them: it will fail when it is resumed; pause and resume it once more to continue without them",
				lost, p.Topic, p.Partition))
		}
	}
	return warnings
}

// futureWatermarkWarnings warns about watermarks that are more than a day in the future, because rows with correct
// event times are then late.
func (r *progressReader) futureWatermarkWarnings(
	q *catalogue.Query, partitions []PartitionStatus,
) (warnings spec.Warnings) {
	limit := r.clock.Now().UnixMilli() + (24 * time.Hour).Milliseconds()
	for _, p := range partitions {
		if p.Watermark != nil && *p.Watermark > limit && len(warnings) < engine.MaxWarnings {
			warnings = append(warnings, fmt.Sprintf(
				`the watermark of topic %q, partition %d, is more than a day ahead of the log, at %s: records with `+
					`earlier event times are late; %s`,
				p.Topic, p.Partition, spec.InstantText(*p.Watermark), monitor.SubjectOf(q).AheadAdvice(p.Topic)))
		}
	}
	return warnings
}

// partitions returns the status of all input partitions. It sets PartitionStatus.Holds for the partitions that hold
// back the query's watermark: those with the lowest watermark. An idle partition counts only if its watermark is
// strictly lower than that of every active partition. An idle partition of a mirror can lag like this until Kafka
// confirms that it is idle.
func (r *progressReader) partitions(
	sources []plan.Source, saved *checkpoint.Checkpoint, withAges bool,
) []PartitionStatus {
	list := []PartitionStatus{}
	// watermarks holds the watermark of each partition, or MaxTime for a partition that has been read to its end.
	var watermarks []dataflow.Time
	lowest, active := dataflow.MaxTime, dataflow.MaxTime
	// The plan and the checkpoint may have different numbers of sources if they do not match.
	for i := range min(len(sources), len(saved.Sources)) {
		topic := sources[i].Topic
		described, _ := r.topics.Topic(topic)
		delay := cmp.Or(saved.Sources[i].Delay, &spec.Delay{Ms: sources[i].WatermarkDelay()})
		for number, p := range saved.Sources[i].Partitions {
			s := PartitionStatus{Topic: topic, Source: described.Source(), Partition: int32(number), Offset: int64(p.Offset)}
			if w := sources[i].Writer; w != nil {
				s.Query = w.Name
			}
			r.addLag(&s, p, withAges)
			s.guided, s.ahead, s.FollowsLogTime = p.Guided, p.AheadSince != nil, saved.Sources[i].LogTime
			s.Idle = p.Idle != nil && p.Idle.Offset == p.Offset && s.Lag == 0 && s.HeldBy == nil
			watermark := p.Watermark(delay.Ms)
			w := int64(watermark)
			if watermark != dataflow.MinTime && !sources[i].Static {
				s.Watermark = &w
			}
			if p.Finished() {
				watermark = dataflow.MaxTime
			}
			lowest = min(lowest, watermark)
			if !s.Idle {
				active = min(active, watermark)
			}
			watermarks, list = append(watermarks, watermark), append(list, s)
		}
	}
	for i, watermark := range watermarks {
		list[i].Holds = watermark == lowest && watermark < dataflow.MaxTime && (!list[i].Idle || lowest < active)
	}
	return list
}

// addLag sets the fields of s that say how far the query, whose progress is read, is behind in the partition.
func (r *progressReader) addLag(s *PartitionStatus, read checkpoint.PartitionProgress, withAge bool) {
	now, err := r.topics.Partition(s.Topic, s.Partition)
	if err != nil {
		s.lagUnknown = !read.Finished()
		return
	}
	s.Lag, s.HeldBy = r.lag(s.Topic, now, read)
	known := s.Lag == 0
	if !known && withAge {
		s.LagMs, known = r.age(s.Topic, now, read.Offset)
	}
	s.lagUnknown = !known
}

// lag returns the number of records left to read. The count includes records that were deleted unread, but not those of
// aborted transactions. lag also returns the open producer transaction that blocks further reading, or nil.
func (r *progressReader) lag(
	topic string, now bus.Partition, s checkpoint.PartitionProgress,
) (records int64, hold *bus.Hold) {
	hold = now.Hold()
	if s.Stop != nil && *s.Stop <= now.Next {
		now.Next, hold = *s.Stop, nil
	}
	offsets := max(0, int64(now.Next-s.Offset))
	visible, err := r.topics.Lag(topic, now, s.Offset)
	if err != nil {
		return offsets, hold
	}
	return min(offsets, now.Deleted(s.Offset)+visible), hold
}

// age returns the age of the first record at or after from, or 0 if there is none. If known is false, the record cannot
// be read now, and ms is only a lower bound.
func (r *progressReader) age(topic string, p bus.Partition, from log.Offset) (ms int64, known bool) {
	buf, ok := r.buffers.Get().(*[]byte)
	if !ok {
		buf = new([]byte)
	}
	defer r.buffers.Put(buf)
	from = max(from, p.First)
	frames, err := r.topics.Read(topic, p.Partition, from, 1, *buf)
	if tiered.IsUnreadable(err) {
		if latestMs, ok := r.tieredTime.of(topic, p.Partition, from); ok {
			return max(0, r.clock.Now().UnixMilli()-latestMs), false
		}
	}
	if err != nil {
		return 0, false
	}
	*buf = frames.Bytes()
	cursor := frames.Records(from)
	record, ok := cursor.Next()
	if !ok {
		return 0, max(from, frames.Next()) >= p.Next
	}
	return max(0, r.clock.Now().UnixMilli()-record.TimeMs), true
}
