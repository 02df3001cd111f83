package writers

import (
	"context"
	"slices"

	"leat/dataflow"
	"leat/log"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/results"
	"leat/queries/sink"
	"leat/queries/source/mirrors"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// The last records that a writer has read from a partition tell how far its event time has come. These constants
// limit how many of them are read.
const (
	lastRecords     = 32
	lastRecordBytes = 64 << 10
)

// writer implements engine.Writer.
type writer struct {
	catalogue.Sink
	index *Index
	plan  *plan.Plan
	order plan.Upstream
	relay relay
	gates map[int32]mirrors.Gate // by idle partition of its source
	buf   []byte
}

// Unordered implements engine.Writer.
func (w *writer) Unordered() bool { return w.order.Unordered || w.relay.unordered() }

// Computed implements engine.Writer.
func (w *writer) Computed(ctx context.Context) (log.Offset, error) {
	return w.index.computedRows(ctx, w.Sink)
}

// Written implements engine.Writer.
func (w *writer) Written(ctx context.Context, rows log.Offset) (bool, error) {
	p, err := w.progress()
	if err != nil || p.Done < rows {
		return false, err
	}
	if err := w.index.topics.Barrier(ctx, w.Version.Shard, w.To.Topic); err != nil {
		return false, err
	}
	// As long as the sink was behind, its missing rows could hide as many records of producers.
	_, sole, err := w.index.sole(ctx, w.To.Topic)
	return sole, err
}

func (w *writer) progress() (p sink.Progress, err error) {
	parts, err := results.PartsOfSink(w.index.docs, w.Version, &w.To)
	if err == nil {
		p, _, err = results.SinkProgress(w.index.docs, w.index.spaces, w.To, parts)
	}
	return p, err
}

// Earliest implements engine.Writer.
func (w *writer) Earliest(ctx context.Context, partitions int, seen dataflow.Time) ([]dataflow.Time, error) {
	saved, version, err := checkpoint.Load(w.index.docs, w.Version.Shard, w.Version.ID)
	if err != nil || version == 0 {
		return nil, err
	}
	if !w.order.ByPartition {
		f := saved.Frontier()
		return slices.Repeat([]dataflow.Time{min(seen, w.order.Earliest(f.Watermark, f.OldestSession))}, partitions), nil
	}
	progress, err := w.progress()
	if err != nil || progress.Partitions == 0 {
		return nil, err
	}
	read := saved.Sources[0].Partitions
	if err := w.relay.advance(ctx, read, seen); err != nil {
		return nil, err
	}
	promised, err := w.byMaxDelay(ctx, read, seen)
	if err != nil {
		return nil, err
	}
	bounds := slices.Repeat([]dataflow.Time{seen}, partitions)
	for from := range read {
		if to := from % int(progress.Partitions); to < partitions {
			bound := max(w.relay.bound(from), promised[from])
			if bound < bounds[to] {
				bound = max(bound, w.idleBound(ctx, int32(from), &saved, seen))
			}
			if bound < bounds[to] {
				bounds[to] = min(bounds[to], max(bound, w.after(ctx, int32(from), &read[from])))
			}
		}
	}
	return bounds, nil
}

// byMaxDelay returns the watermarks that "max_delay" gives the partitions which the writer has read to their ends, and
// MinTime for all others. A writer without state does not follow the log time itself.
func (w *writer) byMaxDelay(
	ctx context.Context, read []checkpoint.PartitionProgress, wanted dataflow.Time,
) ([]dataflow.Time, error) {
	source, watermarks := &w.plan.Sources[0], slices.Repeat([]dataflow.Time{dataflow.MinTime}, len(read))
	if source.MaxDelay == 0 {
		return watermarks, nil
	}
	times, err := w.index.topics.LogTimes(ctx, source.Topic, int64(wanted.Plus(source.WatermarkDelay())))
	for p := range min(len(times), len(read)) {
		if read[p].Offset < times[p].End {
			continue
		}
		gaps, err := source.Gaps(w.index.topics, int32(p))
		if err != nil {
			return nil, err
		}
		watermarks[p] = dataflow.Time(gaps.Excuse(times[p].LogMs)).Minus(source.WatermarkDelay())
	}
	return watermarks, err
}

// after returns a lower bound of the event times of the rows that are still to come from a partition of the writer's
// source. The last records that the writer has read tell it, even if they were filtered out.
func (w *writer) after(ctx context.Context, from int32, at *checkpoint.PartitionProgress) dataflow.Time {
	source := &w.plan.Sources[0]
	if at.Finished() {
		return dataflow.MaxTime
	}
	if source.MaxDelay > 0 {
		return at.Watermark(source.WatermarkDelay())
	}
	if at.Offset == 0 || w.relay.unordered() {
		return dataflow.MinTime
	}
	if t, ok := w.order.After(ctx, w.recordsBefore(from, at.Offset)); ok {
		return t
	}
	if source.EventTime >= 0 {
		return at.Watermark(source.WatermarkDelay())
	}
	return dataflow.MinTime
}

// recordsBefore returns the values of the last records before an offset in a partition of the writer's source. They are
// valid until the next call. There are fewer of them if they are large, and none if they cannot be read.
func (w *writer) recordsBefore(p int32, end log.Offset) (values [][]byte) {
	topics, topic := w.index.topics, w.plan.Sources[0].Topic
	at, err := topics.Partition(topic, p)
	if err != nil {
		return nil
	}
	for _, n := range []int64{lastRecords, 2, 1} {
		from, err := output.StartOfLast(topics, topic, at, end, n)
		if err != nil {
			return nil
		}
		frames, err := topics.Read(topic, p, from, lastRecordBytes, w.buf)
		if err != nil {
			return nil
		}
		w.buf, values = frames.Bytes(), values[:0]
		cursor := frames.Records(from)
		for r, ok := cursor.Next(); ok && r.Offset < end; r, ok = cursor.Next() {
			values = append(values, r.Value)
		}
		if frames.Next() >= end {
			return values
		}
	}
	return nil
}

// relay passes the bounds of an earlier query through a writer without state, which reads the topic of that query and
// has no idle markers of its own. It takes the same three steps as a reader of that topic, see engine.Writers. Each
// step may have to wait for a later call. The zero relay has no earlier query, and knows no bounds.
type relay struct {
	writer *writer // the earlier query

	bounds []dataflow.Time // by partition of its topic, after step 1; nil before
	rows   log.Offset      // how many rows it has to write before bounds hold
	ends   []log.Offset    // by partition, after step 2; nil before
	passed []dataflow.Time // the last bounds that reached step 3
}

func (r *relay) unordered() bool { return r.writer != nil && r.writer.Unordered() }

// bound returns a lower bound of the event times in the unread part of a partition.
func (r *relay) bound(partition int) dataflow.Time {
	if partition >= len(r.passed) {
		return dataflow.MinTime
	}
	return r.passed[partition]
}

// advance takes the steps that are possible now. read is how far the topic has been read.
func (r *relay) advance(ctx context.Context, read []checkpoint.PartitionProgress, seen dataflow.Time) error {
	if r.writer == nil {
		return nil
	}
	if r.bounds == nil {
		bounds, err := r.writer.Earliest(ctx, len(read), seen)
		if err != nil || bounds == nil {
			return err
		}
		if r.rows, err = r.writer.Computed(ctx); err != nil {
			return err
		}
		r.bounds = bounds
	}
	if r.ends == nil {
		if written, err := r.writer.Written(ctx, r.rows); err != nil || !written {
			return err
		}
		ends := make([]log.Offset, len(r.bounds))
		for p := range ends {
			at, err := r.writer.index.topics.Partition(r.writer.To.Topic, int32(p))
			if err != nil {
				return err
			}
			ends[p] = at.End() // the rows may be behind an open transaction
		}
		r.ends = ends
	}
	for p, end := range r.ends {
		if p < len(read) && read[p].Offset < end && !read[p].Finished() {
			return nil
		}
	}
	r.passed, r.bounds, r.ends = r.bounds, nil, nil
	return nil
}
