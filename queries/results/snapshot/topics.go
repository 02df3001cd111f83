package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/node/workload"
	"leat/queries/plan"
	"leat/queries/results/view"
	"leat/queries/spec/sqltable"
)

// topics implements bus.TopicReader for one run of a plan. Topics in the log are frozen: they end at the offsets
// that they had when the run began.
type topics struct {
	bus.TopicReader
	log    bus.Topics // has the indexes by time
	frozen map[string]*frozenTopic
	served map[string]*servedTopic
	// These two hold the frozen topics of which the run reads only some records.
	skippers map[string]*skipper
	present  map[string][]presentPartition
	watches  []*fieldWatch
	// tails has the partitions of the frozen topics that continue with pending records.
	tails     map[string][]tail
	tailBytes int64
	account   *workload.Account // counts tailBytes; nil until there are tails
}

// frozenTopic is a topic in the log, with the offsets of its partitions at the start of the run.
type frozenTopic struct {
	bus.Topic
	partitions []bus.Partition
	// firsts has, by partition, the first offset after a read has found older records deleted; 0 before that. It is nil
	// if the run must not begin later than in partitions.
	firsts []atomic.Int64
}

// endAt moves the ends of the partitions in ends back to the given offsets. It fails if compaction has passed such an
// offset, because it may then have removed a record that only a later one replaces.
func (t *frozenTopic) endAt(ends map[int32]log.Offset) error {
	for p, end := range ends {
		if int(p) >= len(t.partitions) {
			continue
		}
		at := &t.partitions[p]
		if at.Next = max(at.First, end); at.CompactedTo > at.Next {
			return errCompacted(t.Name)
		}
	}
	return nil
}

func errCompacted(topic string) error {
	return errChanged(fmt.Sprintf("topic %q was compacted", topic))
}

// servedTopic is a virtual topic with one partition, which has the rows of a view, a namespace or a lookup by key.
type servedTopic struct {
	count log.Offset
	scan  *view.Scan // nil if all rows are in the field rows
	// positions has the position in the log of each record that a lookup has found.
	positions []position

	mu   sync.Mutex
	rows log.Block
}

func (r *Reader) open(ctx context.Context, run Run, notices *Notices) (*topics, error) {
	ends, err := r.sourceEnds(run, notices)
	if err != nil {
		return nil, err
	}
	all, _, err := r.config.Writers.Open(ctx, run.Plan, false)
	if err != nil {
		return nil, err
	}
	t := &topics{
		TopicReader: all, log: r.config.Topics, frozen: map[string]*frozenTopic{}, served: map[string]*servedTopic{},
		skippers: map[string]*skipper{}, present: map[string][]presentPartition{}, tails: map[string][]tail{},
	}
	for i := range run.Plan.Sources {
		s := &run.Plan.Sources[i]
		if err := t.freeze(ctx, s, run.Moment, ends); err != nil {
			return nil, err
		}
		if s.Writer == nil {
			continue
		}
		if at, _ := r.config.Topics.Partition(s.Topic, 0); at.First > 0 { // freeze has returned the error
			notices.add(`the oldest rows of view %q have been deleted; "results" in its spec says how long they are kept`,
				s.Writer.Name)
		}
	}
	for _, table := range run.Tables {
		if frozen := t.frozen[table.Topic]; frozen != nil {
			if err := frozen.endAt(table.Ends); err != nil {
				return nil, err
			}
		}
	}
	for _, table := range run.Tables {
		// Another table over the same topic may need other rows.
		if slices.ContainsFunc(run.Tables, func(o Table) bool {
			return o.Definition != table.Definition && o.Topic == table.Topic
		}) {
			table.Needed = nil
		}
		if w := newFieldWatch(table); w != nil {
			t.watches = append(t.watches, w)
		}
		err := cmp.Or(r.serve(ctx, t, table, run), r.addSkipper(ctx, t, run.Plan, table), r.addTails(ctx, t, table))
		if err != nil {
			r.close(t)
			return nil, err
		}
	}
	return t, nil
}

// isView reports whether the rows of t are read from the view of a query. A view has only the last window of each
// group, so the rows of a query with windows are read from its results instead.
func (t Table) isView() bool { return t.Kind == sqltable.Query && t.IsServed() }

// freeze records the offsets at which the topic of s ends for this run. sourceEnds has these offsets for the tables of
// sources.
func (t *topics) freeze(ctx context.Context, s *plan.Source, m *Moment, sourceEnds map[string]log.Offset) error {
	topic, exists := t.TopicReader.Topic(s.Topic)
	if !exists {
		if s.Writer != nil { // the query has not started, and a notice already says so
			t.served[s.Topic] = &servedTopic{}
		}
		return nil
	}
	partitions, err := partitionsOf(t.TopicReader, topic)
	if err != nil {
		return err
	}
	frozen := &frozenTopic{Topic: topic, partitions: partitions}
	// The deleted records of a view or a source may have been replaced by others, which the run would not read.
	if !topic.Internal && !topic.Owned && (m == nil || !m.patience.Past) {
		frozen.firsts = make([]atomic.Int64, len(partitions))
	}
	t.frozen[s.Topic] = frozen
	if end, ok := sourceEnds[s.Topic]; ok {
		return frozen.endAt(map[int32]log.Offset{0: end})
	}
	return m.end(ctx, frozen)
}

func partitionsOf(topics bus.TopicReader, topic bus.Topic) (list []bus.Partition, err error) {
	list = make([]bus.Partition, topic.Partitions)
	for p := range topic.Partitions {
		if list[p], err = topics.Partition(topic.Name, p); err != nil {
			return nil, fmt.Errorf("look at %s/%d: %w", topic.Name, p, err)
		}
	}
	return list, nil
}

// serve replaces the topic of table by a servedTopic if its rows are not in the log, or if the statement needs only
// some keys.
func (r *Reader) serve(ctx context.Context, t *topics, table Table, run Run) error {
	name := table.Topic
	if t.served[name] != nil {
		return nil
	}
	rows, found, err := r.lookup(ctx, table, run.Moment, t.frozen[name])
	switch {
	case found || err != nil:
	case table.Kind == sqltable.Namespace:
		rows.Block, err = r.readNamespace(ctx, table.Name, nil, run.MemoryBytes)
	case table.isView():
		q, err := r.version(table.Writer)
		if err != nil {
			return err
		}
		scan, err := r.config.Views.Scan(ctx, q, run.Moment.round(table.Writer, run.MemoryBytes))
		if err == nil {
			t.served[name] = &servedTopic{count: scan.Count, scan: scan}
		}
		return cmp.Or(err, r.checkRewrite(ctx, table, run.Moment))
	case table.Present:
		return r.servePresent(ctx, t, table)
	default:
		return nil
	}
	t.served[name] = &servedTopic{count: log.Offset(rows.Count), rows: rows.Block, positions: rows.positions}
	return err
}

// close releases the resources of t at the end of a run.
func (r *Reader) close(t *topics) {
	t.account.Release()
	for _, s := range t.skippers {
		s.saveZones(r.summaries)
		r.zones.fit(s.zones)
	}
	for _, s := range t.served {
		if s.scan != nil {
			s.scan.Close()
		}
	}
}

// Topic implements bus.TopicReader.
func (t *topics) Topic(name string) (bus.Topic, bool) {
	if t.served[name] != nil {
		return bus.Topic{Name: name, Partitions: 1}, true
	}
	topic, exists := t.TopicReader.Topic(name)
	if f := t.frozen[name]; f != nil && f.ID == topic.ID {
		return f.Topic, true
	}
	return topic, exists
}

// Partition implements bus.TopicReader.
func (t *topics) Partition(topic string, p int32) (bus.Partition, error) {
	if s := t.served[topic]; s != nil {
		return bus.Partition{Next: s.count}, nil
	}
	at, err := t.committed(topic, p)
	if list := t.tails[topic]; int(p) < len(list) {
		at.Next += list[p].pending
	}
	return at, err
}

// committed is like Partition for a topic in the log, without the pending records.
func (t *topics) committed(topic string, p int32) (bus.Partition, error) {
	if list := t.present[topic]; int(p) < len(list) {
		return bus.Partition{Partition: p, Next: list[p].count}, nil
	}
	return t.stored(topic, p)
}

// Gaps implements bus.TopicReader.
func (t *topics) Gaps(topic string, p int32) (bus.Gaps, error) {
	if t.served[topic] != nil {
		return nil, nil
	}
	return t.TopicReader.Gaps(topic, p)
}

// OffsetAtTime is that of bus.Topics. It is called after the topics have been frozen, so a copy of Kafka that lags
// behind the time gets no older record below the end of the run.
func (t *topics) OffsetAtTime(topic string, p int32, ms int64) (log.Offset, error) {
	if t.served[topic] != nil || t.present[topic] != nil { // tables with keys have no start
		return 0, nil
	}
	at, err := t.stored(topic, p)
	if err != nil {
		return 0, err
	}
	found, err := t.log.OffsetAtTime(topic, p, ms)
	return min(max(found, at.First), at.Next), err
}

// stored returns a partition of the log as it was when the run began.
func (t *topics) stored(topic string, p int32) (bus.Partition, error) {
	if f := t.frozen[topic]; f != nil && int(p) < len(f.partitions) {
		at := f.partitions[p]
		if f.firsts != nil {
			at.First = max(at.First, log.Offset(f.firsts[p].Load()))
		}
		return at, nil
	}
	return t.TopicReader.Partition(topic, p)
}

// noteTrim lets a run that has yet to read a partition begin with the records that are left. If none of its records is
// left, the table may have been truncated, and the statement has to start over.
func (t *topics) noteTrim(topic string, p int32) {
	f := t.frozen[topic]
	if f == nil || int(p) >= len(f.firsts) {
		return
	}
	if now, err := t.TopicReader.Partition(topic, p); err == nil && !now.Compacted && now.First < f.partitions[p].Next {
		f.firsts[p].Store(int64(now.First))
	}
}

// Read implements bus.TopicReader.
func (t *topics) Read(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	if s := t.served[topic]; s != nil {
		return s.read(from, buf)
	}
	if list := t.tails[topic]; list != nil {
		return list[p].read(from, maxBytes, buf, func(from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
			return t.readCommitted(topic, p, from, maxBytes, buf)
		})
	}
	return t.readCommitted(topic, p, from, maxBytes, buf)
}

func (t *topics) readCommitted(topic string, p int32, from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
	if list := t.present[topic]; list != nil {
		return list[p].read(from, maxBytes, buf, t.reader(topic, p))
	}
	if s := t.skippers[topic]; s != nil {
		return s.read(p, from, maxBytes, buf, t.reader(topic, p))
	}
	return t.reader(topic, p)(from, maxBytes, buf)
}

// reader returns the function that reads a partition of the log.
func (t *topics) reader(topic string, p int32) readFunc {
	return func(from log.Offset, maxBytes int, buf []byte) (log.Frames, error) {
		frames, err := t.TopicReader.Read(topic, p, from, maxBytes, buf)
		if fault.KindOf(err) == fault.OutOfRange {
			t.noteTrim(topic, p)
		}
		if began, _ := t.stored(topic, p); err == nil && began.Compacted {
			// Compaction may have removed a record that is replaced only after the end of the snapshot, or the tombstone of a
			// row that the run has already read.
			var now bus.Partition
			now, err = t.TopicReader.Partition(topic, p)
			if now.CompactedTo > began.Next || now.Deletions > max(began.Deletions, from) {
				err = errCompacted(topic)
			}
		}
		for _, w := range t.watches {
			if w.table.Topic == topic && err == nil {
				w.look(frames, from)
			}
		}
		return frames, err
	}
}

func (s *servedTopic) read(from log.Offset, buf []byte) (_ log.Frames, err error) {
	if from >= s.count {
		return log.Frames{}, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var first log.Offset
	if s.scan != nil {
		s.rows.Reset()
		if first, err = s.scan.Read(from, &s.rows); err != nil {
			return log.Frames{}, err
		}
	}
	return log.MemoryFrames(buf, first, 0, s.rows), nil
}
