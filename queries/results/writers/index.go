// Package writers tells a query how far event time has advanced in the query that writes its source topic. With that,
// a partition without new records does not hold back the watermark. See engine.Writers. It also opens the results
// of the queries that a query reads directly.
package writers

import (
	"cmp"
	"context"
	"time"

	"leat/internal/fault"
	"leat/internal/iolock"
	"leat/internal/readscope"
	"leat/internal/tick"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/results"
	"leat/queries/sink"
	"leat/queries/source/mirrors"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/catalogue"
)

// writerTimeout limits the wait for the shard of another query, which may have no leader.
const writerTimeout = 2 * time.Second

// maxChain is the highest number of queries that a reader follows back from its topic. Queries may form a cycle.
const maxChain = 8

// Index finds the queries whose sinks write topics. It is safe for concurrent use.
type Index struct {
	topics    bus.Topics
	docs      bus.Documents
	spaces    sink.Namespaces
	catalogue *catalogue.Catalogue
	mirrors   *mirrors.Reader

	mu      iolock.Mutex    // held while the catalogue is read
	changed <-chan struct{} // closed when byTopic may be out of date; nil before it is built
	byTopic map[string][]catalogue.Sink
}

// New returns an index of the queries in a catalogue. mirrored may be nil.
func New(
	topics bus.Topics, docs bus.Documents, spaces sink.Namespaces, queries *catalogue.Catalogue, mirrored *mirrors.Reader,
) *Index {
	return &Index{topics: topics, docs: docs, spaces: spaces, catalogue: queries, mirrors: mirrored}
}

// SinksTo returns the sinks that write a topic, or a namespace after sqltable.NamespacePrefix. The caller must not
// change the list.
func (x *Index) SinksTo(topic string) ([]catalogue.Sink, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if tick.IsClosed(x.changed) {
		x.changed = nil
	}
	if x.changed == nil {
		changed := x.catalogue.Changed()
		all, err := x.catalogue.All()
		if all == nil && err != nil { // reconcile reports single entries that cannot be decoded
			return nil, err
		}
		x.changed, x.byTopic = changed, map[string][]catalogue.Sink{}
		for _, q := range all {
			for _, to := range q.Sinks {
				name := cmp.Or(to.Topic, sqltable.NamespacePrefix+to.Namespace)
				x.byTopic[name] = append(x.byTopic[name], catalogue.Sink{Version: q, To: to})
			}
		}
	}
	return x.byTopic[topic], nil
}

// only returns the sink that writes a topic. ok is false if there is none, or more than one.
func (x *Index) only(topic string) (s catalogue.Sink, ok bool, err error) {
	list, err := x.SinksTo(topic)
	if len(list) != 1 {
		return s, false, err
	}
	return list[0], true, nil
}

// sole is like only, but ok is also false if producers write the topic too, so that it has more records than the query
// has rows. After a restart or a rebuild these numbers cannot be compared, because the topic also has the rows of
// earlier runs and their deletions. In that case the query counts as the only writer if it has created the topic.
func (x *Index) sole(ctx context.Context, name string) (s catalogue.Sink, ok bool, err error) {
	s, ok, err = x.only(name)
	topic, exists := x.topics.Topic(name)
	if !ok || !exists || (s.Version.Restarted || s.Version.Run != "") && topic.CreatedMs >= s.Version.CreatedMs {
		return s, ok && exists, err
	}
	var records log.Offset
	for p := range topic.Partitions {
		at, err := x.topics.Partition(name, p)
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
	rows, err := x.computedRows(ctx, s)
	return s, err == nil && records <= rows, err
}

// computedRows returns the number of rows in the log of a sink, with those of earlier versions.
func (x *Index) computedRows(ctx context.Context, s catalogue.Sink) (log.Offset, error) {
	if err := x.topics.Barrier(readscope.Without(ctx), s.Version.Shard); err != nil {
		return 0, err
	}
	parts, err := results.PartsOfSink(x.docs, s.Version, &s.To)
	if err != nil {
		return 0, err
	}
	last := parts.Last()
	own, err := x.topics.Partition(last.Topic, 0)
	if fault.KindOf(err) == fault.NotFound { // the query has not started yet
		return last.Base, nil
	}
	return last.Base + own.Next, err
}

// WriterOf implements plan.WriterCheck.
func (x *Index) WriterOf(ctx context.Context, topic string) string {
	if s, ok, _ := x.sole(ctx, topic); ok && s.To.Log == output.Results {
		return s.Version.Name
	}
	return ""
}

// Passes implements plan.WriterCheck.
func (x *Index) Passes(ctx context.Context, topic string, p int32) bool {
	for range maxChain {
		s, ok, _ := x.sole(ctx, topic)
		if !ok || !s.To.Follow || s.To.Log != output.Results {
			return ok
		}
		source := &s.Version.Parsed.Sources[0]
		at, err := x.topics.Partition(source.Topic, p)
		if err != nil || at.End() > 0 || source.UntilEnd || source.IdleTimeout > 0 || source.MaxDelay > 0 {
			return true
		}
		topic = source.Topic
	}
	return false
}

// OfJob finds the writers of the sources of one job, see engine.Writers.
type OfJob struct {
	index   *Index
	reader  *plan.Plan
	known   map[int]*writer // by source
	results resultTopics
}

// Writer returns the only writer of a source; nil if there is none. The result is the same value as long as the writer
// is not changed.
func (j *OfJob) Writer(ctx context.Context, source int) (engine.Writer, error) {
	if l := j.results.find(j.reader.Sources[source].Topic); l != nil {
		return l, nil
	}
	relate := func(p *plan.Plan, to *sink.Sink) plan.Upstream { return j.reader.Upstream(source, p, to) }
	first, err := j.index.writerOf(ctx, j.reader.Sources[source].Topic, j.known[source], relate)
	if first == nil {
		return nil, err
	}
	j.known[source] = first
	for w, n := first, 1; w != nil && n < maxChain; w, n = w.relay.writer, n+1 {
		if !w.order.ByPartition || w.plan.Sources[0].IdleTimeout > 0 {
			break
		}
		from := &w.plan.Sources[0]
		earlier, err := j.index.writerOf(ctx, from.Topic, w.relay.writer, w.order.Through)
		if err != nil {
			return nil, err
		}
		if earlier != w.relay.writer {
			w.relay = relay{writer: earlier}
		}
	}
	return first, nil
}

// writerOf returns the only writer of a topic; nil if there is none. It returns known if that is still up to date.
func (x *Index) writerOf(
	ctx context.Context, topic string, known *writer, relate func(*plan.Plan, *sink.Sink) plan.Upstream,
) (*writer, error) {
	s, ok, err := x.sole(ctx, topic)
	if !ok {
		return nil, err
	}
	if known != nil && known.Version.Revision == s.Version.Revision {
		return known, nil
	}
	p, err := x.catalogue.Compile(ctx, s.Version)
	switch {
	case fault.Retryable(err):
		return nil, err
	case err != nil: // it cannot run
		return nil, nil
	}
	return &writer{Sink: s, index: x, plan: p, order: relate(p, &s.To), gates: map[int32]mirrors.Gate{}}, nil
}
