package queries

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/sink"
	"leat/queries/spec"
)

// After a restart or a rebuild, a keyed sink has keys that only earlier versions of the query have written. The results
// of these versions say which. So they are kept until the current version has caught up and its pump has swept the
// sink, see sink.Sweeper.

// sweepState is the value of queryVersion.Sweep.
type sweepState string

const (
	sweepDue  sweepState = "due"
	sweepDone sweepState = "done"
)

// keyedSink returns the sink of the results if it has a key, and otherwise nil.
func (q *storedQuery) keyedSink() *sink.Sink {
	i := slices.IndexFunc(q.sinks, func(s sink.Sink) bool { return s.Log == output.Results && s.Key != nil })
	if i < 0 {
		return nil
	}
	return &q.sinks[i]
}

// sweeps reports whether the view of a version defines the keys of its sink. It does not if the version begins at the
// end of a source, because it then continues the earlier results and does not replace them.
func (q *storedQuery) sweeps() bool {
	return q.keyedSink() != nil && q.spec.HasView() &&
		!slices.ContainsFunc(q.spec.Sources, func(s spec.Source) bool { return s.Start.Kind == spec.StartLatest })
}

// inherits reports whether a version sweeps the target to which another one has written keys.
func (q *storedQuery) inherits(from *storedQuery) bool {
	to, before := q.keyedSink(), from.keyedSink()
	return q.sweeps() && before != nil && before.String() == to.String() && before.Address == to.Address
}

// unswept returns the versions whose keys the current one has yet to sweep, oldest first.
func (q *storedQuery) unswept() []*storedQuery {
	return slices.DeleteFunc(slices.Concat(q.discarded, q.earlier), func(v *storedQuery) bool {
		return v.Sweep != sweepDue || !q.inherits(v)
	})
}

// awaitsSweep reports whether a sweep needs the results of a version. It needs all rows of the current one, because the
// view does not have those of every window.
func (q *storedQuery) awaitsSweep(id string) bool {
	unswept := q.unswept()
	return len(unswept) > 0 && id == q.ID || slices.ContainsFunc(unswept, func(v *storedQuery) bool { return v.ID == id })
}

// hasHistory reports whether results stay valid when their records are gone, as those of windows do. Otherwise the
// results are only what holds now.
func (q *storedQuery) hasHistory() bool {
	return !q.spec.Tables() && !(q.spec.Running() && q.spec.Changes)
}

// keyOwner returns sink.Config.Owner. It differs from that of a deleted query with the same name.
func (q *storedQuery) keyOwner() string {
	if q.hasHistory() {
		return ""
	}
	return q.Name + "/" + strconv.FormatInt(q.CreatedMs, 10)
}

// keepForSweep returns those of the ended versions that next has to sweep, and schedules the others for deletion.
func (c *ManagerConfig) keepForSweep(t *bus.Txn, next *storedQuery, ended []*storedQuery) (kept []queryVersion) {
	for _, v := range ended {
		if v.Sweep == sweepDone || !next.inherits(v) {
			c.putCleanup(t, v)
			continue
		}
		one := v.queryVersion
		one.Sweep, one.Text = sweepDue, ""
		kept = append(kept, one)
	}
	return kept
}

// sweeper implements sink.Sweeper for the current version of a query. The pumps of its sink use it one after the other.
type sweeper struct {
	*ManagerConfig
	catalogue *catalogue
	run       *queryRun

	// The steps of catching up.
	ends   [][]log.Offset // of the partitions of each source, when it was first asked
	readAt time.Time      // when the job was found to have read up to ends
	epoch  *uint64        // in which it had, and had waited for idle partitions
	end    *log.Offset    // of the results, once that epoch had settled
}

// query returns the query as it is now; nil if the version of the run is no longer its current one.
func (s *sweeper) query() (*storedQuery, error) {
	q, err := s.catalogue.find(s.run.query.Name)
	if err != nil || q.ID != s.run.query.ID {
		return nil, fault.New(fault.Conflict, "fenced", "query %q has been changed", s.run.query.Name)
	}
	return q, nil
}

// reachable reports whether the shard of a version has a leader.
func (s *sweeper) reachable(v *storedQuery) bool {
	return s.Leaders == nil || s.Leaders.HasLeader(v.Shard)
}

// Due implements sink.Sweeper.
func (s *sweeper) Due() bool {
	q, err := s.query()
	return err != nil || len(q.unswept()) > 0 // after an error, CaughtUp asks again
}

// Discarded implements sink.Sweeper. It leaves out versions whose shard is down: they write nothing, and must not hold
// up a query that was restarted to get away from that shard.
func (s *sweeper) Discarded() (list []sink.Version) {
	q, err := s.query()
	if err != nil {
		return nil
	}
	for _, v := range q.unswept() {
		if v.role == discarded && s.reachable(v) {
			list = append(list, sink.Version{ID: v.ID, Shard: v.Shard, Sink: *v.keyedSink()})
		}
	}
	return list
}

// CaughtUp implements sink.Sweeper. The job has caught up when it has read what the sources had at the first call, and
// has emitted all that follows from it. After an error the answer is no; the job reports such errors itself.
func (s *sweeper) CaughtUp(ctx context.Context) (end log.Offset, ok bool) {
	q, err := s.query()
	if err != nil || slices.ContainsFunc(q.unswept(), func(v *storedQuery) bool { return !s.reachable(v) }) {
		return 0, false
	}
	if s.end != nil {
		return *s.end, true
	}
	saved, _, err := engine.LoadCheckpoint(s.Docs, q.Shard, q.ID)
	if err != nil {
		return 0, false
	}
	if s.epoch == nil && (saved.Completed || s.hasRead(ctx, q, &saved) && !s.awaitsMarkers(q, &saved)) {
		s.epoch = &saved.Epoch
	}
	if s.epoch == nil || !saved.Completed && !s.run.monitor.settled(*s.epoch) {
		return 0, false
	}
	if s.Topics.Barrier(ctx, q.Shard) != nil {
		return 0, false
	}
	results, err := s.Topics.Partition(output.Results.Topic(q.ID), 0)
	if err != nil {
		return 0, false
	}
	s.end = &results.Next
	return *s.end, true
}

// hasRead reports whether the job has read the sources up to s.ends.
func (s *sweeper) hasRead(ctx context.Context, q *storedQuery, saved *engine.Checkpoint) bool {
	if s.ends == nil {
		s.ends = s.endsOfSources(ctx, q)
	}
	if s.ends == nil || len(saved.Sources) < len(s.ends) {
		return false
	}
	for i, ends := range s.ends {
		read := saved.Sources[i].Partitions
		for p, end := range ends {
			if p >= len(read) || read[p].Again != nil || read[p].Offset < end && !read[p].Finished() {
				return false
			}
		}
	}
	return true
}

// endsOfSources returns the ends of the partitions of each source; nil if one of them is not known.
func (s *sweeper) endsOfSources(ctx context.Context, q *storedQuery) (ends [][]log.Offset) {
	for i := range q.spec.Sources {
		name := q.spec.Sources[i].Topic
		topic, ok := s.Topics.Topic(name)
		if !ok || s.Topics.Barrier(ctx, q.Shard, name) != nil {
			return nil
		}
		ends = append(ends, nil)
		for p := range topic.Partitions {
			one, err := s.Topics.Partition(name, p)
			if err != nil {
				return nil
			}
			ends[i] = append(ends[i], one.Next)
		}
	}
	return ends
}

// writerPatience is the time within which a job gets the idle markers of a topic that another query writes.
const writerPatience = 10 * time.Second

// awaitsMarkers reports whether the job may be about to close windows that an earlier version has closed, because a
// partition has not got its idle marker yet. Their rows would be deleted and then written again.
func (s *sweeper) awaitsMarkers(q *storedQuery, saved *engine.Checkpoint) bool {
	if q.spec.Tables() || q.spec.Changes && q.spec.Join == nil && saved.Rows.Waiting == 0 { // no row waits for them
		return false
	}
	if s.readAt.IsZero() {
		s.readAt = s.Clock.Now()
	}
	var patience time.Duration
	list, _ := s.catalogue.all() // a query that cannot be read writes nothing
	for i := range q.spec.Sources {
		source := &q.spec.Sources[i]
		writes := func(other *storedQuery) bool {
			return slices.ContainsFunc(other.sinks, func(to sink.Sink) bool { return to.Topic == source.Topic })
		}
		if source.IdleTimeout > 0 {
			patience = max(patience, time.Duration(source.IdleTimeout)*time.Millisecond+time.Second)
		} else if slices.ContainsFunc(list, writes) {
			patience = max(patience, writerPatience)
		}
	}
	if s.Clock.Now().Sub(s.readAt) >= patience {
		return false
	}
	return slices.ContainsFunc(q.unswept(), func(v *storedQuery) bool {
		before, _, err := engine.LoadCheckpoint(s.Docs, v.Shard, v.ID)
		return err != nil || before.ClosedBefore(0) > saved.ClosedBefore(0)
	})
}

// Versions implements sink.Sweeper.
func (s *sweeper) Versions(ctx context.Context) (current sink.Version, earlier []sink.Version, err error) {
	q, err := s.query()
	if err != nil {
		return current, nil, err
	}
	for _, v := range q.unswept() {
		one, err := s.version(ctx, v)
		if err == nil {
			one.From, err = s.endOfHistory(ctx, v, q)
		}
		if err != nil {
			return current, nil, err
		}
		earlier = append(earlier, one)
	}
	current, err = s.version(ctx, q)
	return current, earlier, err
}

// version describes the rows that a version has kept.
func (s *sweeper) version(ctx context.Context, q *storedQuery) (sink.Version, error) {
	v := sink.Version{ID: q.ID, Shard: q.Shard, Sink: *q.keyedSink()}
	if err := s.Topics.Barrier(ctx, q.Shard); err != nil {
		return v, fmt.Errorf("wait for the log to catch up: %w", err)
	}
	view, before, err := readViewRows(s.Docs, q.Shard, q.ID)
	if err != nil {
		return v, err
	}
	results, err := s.Topics.Partition(output.Results.Topic(q.ID), 0)
	if err != nil && fault.KindOf(err) != fault.NotFound { // NotFound: its job has never begun
		return v, err
	}
	v.View = output.Range{Topic: output.View.Topic(q.ID), From: view.From, To: view.End}
	v.Results = output.Range{Topic: output.Results.Topic(q.ID), From: results.First, To: results.Next}
	_, after, err := readViewRows(s.Docs, q.Shard, q.ID)
	if err == nil && after != before {
		err = fault.New(fault.Unavailable, "not_ready", "the results are being trimmed")
	}
	return v, err
}

// Done implements sink.Sweeper.
func (s *sweeper) Done(ctx context.Context, deleted int64) error {
	err := s.catalogue.change(ctx, func(t *bus.Txn, _ *idSequence) (bool, error) {
		q, err := s.query()
		if err != nil || len(q.unswept()) == 0 {
			return true, err
		}
		t.Frees = true
		s.putCleanup(t, q.discarded...)
		e := q.entry
		e.Discarded, e.Earlier = nil, slices.Clone(e.Earlier)
		for i := range e.Earlier {
			if q.awaitsSweep(e.Earlier[i].ID) {
				e.Earlier[i].Sweep = sweepDone
			}
		}
		return false, putEntry(t, e)
	})
	if err == nil {
		s.Logger.Info("queries: a sink has deleted the rows of earlier runs", "query", s.run.query.Name,
			"sink", s.run.query.keyedSink().String(), "keys", deleted)
	}
	return err
}
