package writers

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"leat/dataflow"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/results/view"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// resultLog is the result log of a query, as one job of another query reads it. It implements engine.Writer.
//
// If the rows are a table, the log begins with those that the view has kept of trimmed results. They have the offsets
// just before the first result. They stay as they are while the reader needs them, because the results are not trimmed
// any further until it has passed them.
type resultLog struct {
	index  *Index
	writer *spec.Writer
	topic  string
	copy   view.Copy   // zero for a stream
	sealed atomic.Bool // the writer has completed, and this node has all of its rows
}

// query returns the version that writes the log. Its shard may change.
func (l *resultLog) query() (*catalogue.Query, error) {
	q, err := l.index.catalogue.Find(l.writer.Name)
	if err == nil && q.ID != l.writer.ID {
		err = fault.New(fault.Unavailable, "not_ready", "query %q has been rebuilt or restarted", q.Name)
	}
	return q, err
}

// open finds the beginning of the log. starts says that the reader has no checkpoint yet.
func (l *resultLog) open(ctx context.Context, starts bool) error {
	q, err := l.query()
	if err == nil && starts {
		err = view.StopTrims(ctx, l.index.topics, l.index.docs, q.Shard, q.ID)
	}
	if err == nil {
		err = l.index.topics.Barrier(ctx, q.Shard)
	}
	if err == nil && l.writer.Table {
		l.copy, _, err = view.ReadCopy(l.index.docs, q.Shard, q.ID)
	}
	if err != nil {
		return fmt.Errorf("open the results of query %q: %w", l.writer.Name, err)
	}
	return nil
}

// readCopy reads rows of the view. They have the append time 0, so that each result is newer.
func (l *resultLog) readCopy(from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	var rows log.Block
	_, err := output.Scan(l.index.topics, output.View.Topic(l.writer.ID), from+l.copy.End-l.copy.Results, l.copy.End,
		max(1, maxBytes), &buf, func(_ log.Offset, values, keys [][]byte) {
			for i := range values {
				rows.Add(keys[i], values[i])
			}
		})
	if err == nil && rows.Count == 0 {
		err = fault.New(fault.Unavailable, "not_ready", "this node does not have the view of query %q yet", l.writer.Name)
	}
	if err != nil {
		return log.Frames{}, err
	}
	return log.MemoryFrames(buf, from, 0, rows), nil
}

// Unordered implements engine.Writer. The rows carry their watermarks, so they need no guide.
func (l *resultLog) Unordered() bool { return false }

// Earliest implements engine.Writer. It also seals the log if the writer has completed.
func (l *resultLog) Earliest(ctx context.Context, _ int, _ dataflow.Time) ([]dataflow.Time, error) {
	q, err := l.query()
	if err != nil {
		return nil, err
	}
	saved, _, err := checkpoint.Load(l.index.docs, q.Shard, q.ID)
	f := saved.Frontier()
	switch {
	case err != nil || f.Retired:
		return nil, err
	case f.Completed:
		err = l.index.topics.Barrier(ctx, q.Shard)
		l.sealed.Store(err == nil)
		return nil, err
	case l.writer.Table:
		return nil, nil
	}
	return []dataflow.Time{f.Watermark}, nil
}

// Computed implements engine.Writer. The rows are in the log as soon as they are computed.
func (l *resultLog) Computed(context.Context) (log.Offset, error) { return 0, nil }

// Written implements engine.Writer.
func (l *resultLog) Written(ctx context.Context, _ log.Offset) (bool, error) {
	q, err := l.query()
	if err == nil {
		err = l.index.topics.Barrier(ctx, q.Shard)
	}
	return err == nil, err
}

// Progress returns the sources and the frontier of a query whose results the job reads, also indirectly.
func (j *OfJob) Progress(ctx context.Context, of *spec.Writer) ([]plan.Source, checkpoint.Frontier, error) {
	q, err := (&resultLog{index: j.index, writer: of}).query()
	if err != nil {
		return nil, checkpoint.Frontier{}, err
	}
	saved, version, err := checkpoint.Load(j.index.docs, q.Shard, q.ID)
	f := saved.Frontier()
	if err == nil && (version == 0 || f.Retired || q.Unreadable != nil) {
		err = fault.New(fault.Unavailable, "not_ready", "query %q is not running", q.Name)
	}
	if err == nil {
		err = j.index.topics.Barrier(ctx, q.Shard)
	}
	if err != nil {
		return nil, f, err
	}
	return plan.SourcesOf(q.Parsed), f, nil
}

// AppendedTopics implements engine.Writers. A query that can no longer run has none.
func (j *OfJob) AppendedTopics(ctx context.Context, of *spec.Writer) (topics []string, err error) {
	q, err := (&resultLog{index: j.index, writer: of}).query()
	var p *plan.Plan
	if err == nil {
		p, err = j.index.catalogue.Compile(ctx, q)
	}
	if fault.Retryable(err) || ctx.Err() != nil {
		return nil, err
	} else if err != nil {
		return nil, nil
	}
	return plan.AppendedTopics(p.AppendedSources(), func(w *spec.Writer) ([]string, error) {
		return j.AppendedTopics(ctx, w)
	})
}

// resultTopics are the topics of a job that reads other queries.
type resultTopics struct {
	bus.Topics
	logs []*resultLog
}

func (t *resultTopics) find(topic string) *resultLog {
	if i := slices.IndexFunc(t.logs, func(l *resultLog) bool { return l.topic == topic }); i >= 0 {
		return t.logs[i]
	}
	return nil
}

// Partition implements bus.Topics.
func (t *resultTopics) Partition(topic string, p int32) (bus.Partition, error) {
	l := t.find(topic)
	if l == nil {
		return t.Topics.Partition(topic, p)
	}
	sealed := l.sealed.Load()
	at, err := t.Topics.Partition(topic, p)
	at.Sealed = sealed
	if at.First <= l.copy.Results {
		at.First = l.copy.Results - (l.copy.End - l.copy.From)
	}
	return at, err
}

// Read implements bus.Topics.
func (t *resultTopics) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	if l := t.find(topic); l != nil && from < l.copy.Results {
		return l.readCopy(from, maxBytes, buf)
	}
	return t.Topics.Read(topic, p, from, maxBytes, buf)
}

// Open returns the topics and the writers for one job of a plan. The queries that it reads must have started. starts
// says that the job will make the first checkpoint of a stored query.
func (x *Index) Open(ctx context.Context, reader *plan.Plan, starts bool) (bus.Topics, *OfJob, error) {
	writers := &OfJob{index: x, reader: reader, known: map[int]*writer{}, results: resultTopics{Topics: x.topics}}
	for i := range reader.Sources {
		if w := reader.Sources[i].Writer; w != nil {
			l := &resultLog{index: x, writer: w, topic: reader.Sources[i].Topic}
			if err := l.open(ctx, starts); err != nil {
				return nil, nil, err
			}
			writers.results.logs = append(writers.results.logs, l)
		}
	}
	if writers.results.logs == nil {
		return x.topics, writers, nil
	}
	return &writers.results, writers, nil
}
