package queries

import (
	"context"
	"slices"
	"sync"
	"time"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/sink"
)

// writerTimeout limits the wait for the shard of another query, which may have no leader.
const writerTimeout = 2 * time.Second

// writerIndex finds the queries whose sinks write topics. It is safe for concurrent use.
type writerIndex struct {
	config    *ManagerConfig
	catalogue *catalogue

	mu      sync.Mutex
	changed <-chan struct{} // closed when byTopic may be out of date; nil before it is built
	byTopic map[string][]versionSink
}

// only returns the sink that writes a topic. ok is false if there is none, or more than one.
func (x *writerIndex) only(topic string) (s versionSink, ok bool, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	select {
	case <-x.changed:
		x.changed = nil
	default:
	}
	if x.changed == nil {
		changed := x.config.Docs.DocsChanged(bus.MetaShard)
		all, err := x.catalogue.all()
		if all == nil && err != nil { // reconcile reports single entries that cannot be decoded
			return s, false, err
		}
		x.changed, x.byTopic = changed, map[string][]versionSink{}
		for _, q := range all {
			for _, to := range q.sinks {
				x.byTopic[to.Topic] = append(x.byTopic[to.Topic], versionSink{q, to})
			}
		}
	}
	if list := x.byTopic[topic]; len(list) == 1 {
		return list[0], true, nil
	}
	return s, false, nil
}

// sole is like only, but ok is also false if producers seem to write the topic too: it is older than the query, and has
// more records than the query has rows.
func (x *writerIndex) sole(ctx context.Context, name string) (s versionSink, ok bool, err error) {
	s, ok, err = x.only(name)
	topic, exists := x.config.Topics.Topic(name)
	if !ok || !exists || topic.CreatedMs >= s.version.CreatedMs {
		return s, ok && exists, err
	}
	var records log.Offset
	for p := range topic.Partitions {
		at, err := x.config.Topics.Partition(name, p)
		if err != nil {
			return s, false, err
		}
		records += at.Next
	}
	if records == 0 {
		return s, true, nil
	}
	ctx, stop := context.WithTimeout(ctx, writerTimeout)
	defer stop()
	rows, err := x.config.computedRows(ctx, s)
	return s, err == nil && records <= rows, err
}

// computedRows returns the number of rows in the log of a sink, with those of earlier versions.
func (c *ManagerConfig) computedRows(ctx context.Context, s versionSink) (log.Offset, error) {
	if err := c.Topics.Barrier(ctx, s.version.Shard); err != nil {
		return 0, err
	}
	parts, err := c.partsOf(s.version, s.to.Log)
	if err != nil {
		return 0, err
	}
	last := parts[len(parts)-1]
	own, err := c.Topics.Partition(last.topic, 0)
	if fault.KindOf(err) == fault.NotFound { // the query has not started yet
		return last.base, nil
	}
	return last.base + own.Next, err
}

// usesOnePartition reports whether the sink that writes a topic puts all rows into partition 0.
func (x *writerIndex) usesOnePartition(ctx context.Context, topic string) bool {
	s, ok, _ := x.sole(ctx, topic)
	return ok && !s.to.Follow && s.to.Key == nil
}

// Passes implements plan.WriterCheck.
func (x *writerIndex) Passes(ctx context.Context, topic string, p int32, byAppendTime bool) bool {
	s, ok, _ := x.sole(ctx, topic)
	if !ok || byAppendTime || !s.to.Follow || s.to.Log != output.Results {
		return ok
	}
	source := &s.version.spec.Sources[0]
	at, err := x.config.Topics.Partition(source.Topic, p)
	return err != nil || at.Next > 0 || source.UntilEnd || source.IdleTimeout > 0 || x.usesOnePartition(ctx, source.Topic)
}

// jobWriters implements engine.Writers for one job.
type jobWriters struct {
	index  *writerIndex
	reader *plan.Plan
	known  map[int]*writer // by source
}

// Writer implements engine.Writers.
func (j *jobWriters) Writer(ctx context.Context, source int) (engine.Writer, error) {
	s, ok, err := j.index.sole(ctx, j.reader.Sources[source].Topic)
	if !ok {
		return nil, err
	}
	if w := j.known[source]; w != nil && w.version.version == s.version.version {
		return w, nil
	}
	p, err := j.index.config.compile(ctx, s.version)
	switch {
	case fault.Retryable(err):
		return nil, err
	case err != nil: // it cannot run
		return nil, nil
	}
	j.known[source] = &writer{versionSink: s, index: j.index, plan: p, order: j.reader.Upstream(source, p, &s.to)}
	return j.known[source], nil
}

// writer implements engine.Writer.
type writer struct {
	versionSink
	index *writerIndex
	plan  *plan.Plan
	order plan.Upstream
	buf   []byte
}

// Unordered implements engine.Writer.
func (w *writer) Unordered() bool { return w.order.Unordered }

// Computed implements engine.Writer.
func (w *writer) Computed(ctx context.Context) (log.Offset, error) {
	return w.index.config.computedRows(ctx, w.versionSink)
}

// Written implements engine.Writer.
func (w *writer) Written(ctx context.Context, rows log.Offset) (bool, error) {
	p, err := w.progress()
	if err != nil || p.Done < rows {
		return false, err
	}
	return true, w.index.config.Topics.Barrier(ctx, w.version.Shard, w.to.Topic)
}

func (w *writer) progress() (p sink.Progress, err error) {
	parts, err := w.index.config.partsOf(w.version, w.to.Log)
	if err == nil {
		p, _, err = w.index.config.sinkProgress(w.version, w.to, parts)
	}
	return p, err
}

// Earliest implements engine.Writer.
func (w *writer) Earliest(ctx context.Context, partitions int) ([]dataflow.Time, error) {
	saved, version, err := engine.LoadCheckpoint(w.index.config.Docs, w.version.Shard, w.version.ID)
	if err != nil || version == 0 {
		return nil, err
	}
	if !w.order.ByPartition {
		return slices.Repeat([]dataflow.Time{w.order.Earliest(saved.Output())}, partitions), nil
	}
	progress, err := w.progress()
	if err != nil || progress.Partitions == 0 {
		return nil, err
	}
	bounds := slices.Repeat([]dataflow.Time{dataflow.MaxTime}, partitions)
	for from, at := range saved.Sources[0].Partitions {
		if to := int32(from) % progress.Partitions; int(to) < partitions {
			bounds[to] = min(bounds[to], w.after(ctx, int32(from), to, &at))
		}
	}
	return bounds, nil
}

// after returns a lower bound of the event times of the rows that are still to come from a partition of the writer's
// source. They go to the partition to. The last record that the writer has read tells it, even if it was filtered out.
func (w *writer) after(ctx context.Context, from, to int32, at *engine.PartitionProgress) dataflow.Time {
	topics, source := w.index.config.Topics, &w.plan.Sources[0]
	if at.Finished() || at.Offset == 0 && from > 0 && w.index.usesOnePartition(ctx, source.Topic) {
		return dataflow.MaxTime
	}
	if source.IdleTimeout > 0 { // a writer without state has no idle markers of its own
		left, end, err := topics.Quiet(ctx, source.Topic, from, source.IdleTimeout)
		if err == nil && left <= 0 && end == at.Offset {
			return dataflow.MaxTime
		}
	}
	if at.Offset == 0 {
		return dataflow.MinTime
	}
	if frames, err := topics.Read(source.Topic, from, at.Offset-1, 1, w.buf); err == nil {
		w.buf = frames.Bytes()
		cursor := frames.Records(at.Offset - 1)
		if r, ok := cursor.Next(); ok && r.Offset < at.Offset {
			if t, ok := w.order.After(ctx, r.Value); ok {
				return t
			}
		}
	}
	if source.EventTime >= 0 {
		return at.Watermark(source.WatermarkDelay())
	}
	// The event times are unknown. If all records so far were filtered out, those that follow probably are too.
	read, unread := topics.Partition(source.Topic, from)
	written, unwritten := topics.Partition(w.to.Topic, to)
	if unread == nil && unwritten == nil && read.Next == at.Offset && written.Next == 0 {
		return dataflow.MaxTime
	}
	return dataflow.MinTime
}
