// Package sweep tells the keyed sink of a restarted, rebuilt or edited query when to delete the keys that only earlier
// specs have written, and where to find them. The sink does the deleting, see sink.Sweeper.
package sweep

import (
	"context"
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/engine/monitor"
	"leat/queries/node/supervisor"
	"leat/queries/output"
	"leat/queries/results/view"
	"leat/queries/sink"
	"leat/queries/source/mirrors"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// Sweeper implements sink.Sweeper for the current version of a query. It is not safe for concurrent use.
type Sweeper struct {
	supervisor.Node
	Catalogue *catalogue.Catalogue
	Topics    bus.Topics
	Docs      bus.DocReader
	Mirrors   *mirrors.Reader  // may be nil
	Query     *catalogue.Query // the version, as it was when its run started
	Monitor   *monitor.Monitor // of the query's job
	Values    engine.Values    // for the lookups of the query; nil if there are no namespaces

	readiness readiness // the state of CaughtUp
}

// query returns the query as it is now. It fails if s.Query is no longer its current version.
func (s *Sweeper) query() (*catalogue.Query, error) {
	q, err := s.Catalogue.Find(s.Query.Name)
	if err != nil || q.ID != s.Query.ID {
		return nil, fault.New(fault.Conflict, "fenced", "query %q has been changed", s.Query.Name)
	}
	return q, nil
}

// Due implements sink.Sweeper.
func (s *Sweeper) Due() bool {
	q, err := s.query()
	return err != nil || q.NeedsSweep() // after an error, CaughtUp asks again
}

// Discarded implements sink.Sweeper. It leaves out versions whose shard is down: they write nothing, and must not hold
// up a query that was restarted to get away from that shard.
func (s *Sweeper) Discarded() (list []sink.Version) {
	q, err := s.query()
	if err != nil {
		return nil
	}
	for _, v := range q.Unswept() {
		if v.Role == catalogue.Discarded && s.HasLeader(v.Shard) {
			list = append(list, sink.Version{ID: v.ID, Shard: v.Shard, Sink: *v.KeyedSink()})
		}
	}
	return list
}

// Unreachable implements sink.Sweeper.
func (s *Sweeper) Unreachable() error {
	q, err := s.query()
	if err != nil {
		return nil // the run is about to be stopped
	}
	for _, v := range q.Unswept() {
		if !s.HasLeader(v.Shard) {
			return fault.New(fault.Unavailable, "no_quorum",
				"it needs the results of the earlier run to delete stale rows, and their shard %d has no leader", v.Shard)
		}
	}
	return nil
}

// CaughtUp implements sink.Sweeper, see readiness. After an error the answer is no, and the sink asks again later.
func (s *Sweeper) CaughtUp(ctx context.Context) (end log.Offset, ok bool) {
	q, err := s.query()
	if err != nil || s.Unreachable() != nil {
		return 0, false
	}
	return s.readiness.check(ctx, currentRun{s, q}, s.Clock.Now())
}

// failed reports whether err is an error, and logs it. The level is low, because the job runs into the same errors and
// reports them in the status.
func (s *Sweeper) failed(err error) bool {
	if err != nil {
		s.Logger.Debug("queries: a sweep is delayed", "query", s.Query.Name, "err", err)
	}
	return err != nil
}

// Versions implements sink.Sweeper.
func (s *Sweeper) Versions(ctx context.Context) (current sink.Version, earlier []sink.Version, err error) {
	q, err := s.query()
	if err != nil {
		return current, nil, err
	}
	if q.KeyedSink() == nil { // an edit has removed the sink, and its pump is about to be stopped
		return current, nil, fault.New(fault.Conflict, "fenced", "query %q has been changed", q.Name)
	}
	for _, v := range q.Unswept() {
		one, err := s.Version(ctx, v)
		if err == nil {
			one.From, err = s.endOfHistory(ctx, v, q)
		}
		if err != nil {
			return current, nil, err
		}
		earlier = append(earlier, one)
	}
	current, err = s.Version(ctx, q)
	current.Edited = q.EditedKeys
	return current, earlier, err
}

// Predecessor returns the result of sink.Config.Predecessor for a version that has taken over.
func (s *Sweeper) Predecessor(ctx context.Context, of *catalogue.Query) (*sink.Version, error) {
	q, err := s.query()
	if err != nil {
		return nil, err
	}
	all := q.WithEarlier()
	at := slices.IndexFunc(all, func(v *catalogue.Query) bool { return v.ID == of.ID })
	if at < 1 || !of.SharesKeysWith(all[at-1]) {
		return nil, nil
	}
	// A topic of events lacks the backfill of that version, and has its other rows in the partitions of their sources.
	if all[at-1].AppendingSink() != nil {
		return nil, nil
	}
	v, err := s.Version(ctx, all[at-1])
	return &v, err
}

// Version returns the ranges of the logs that hold the remaining results of a version.
func (s *Sweeper) Version(ctx context.Context, q *catalogue.Query) (sink.Version, error) {
	v := sink.Version{ID: q.ID, Shard: q.Shard, Sink: *q.KeyedSink(), Reshaped: q.Reshaped, Rekeyed: q.RekeyedSinks()}
	if err := s.Topics.Barrier(ctx, q.Shard); err != nil {
		return v, fmt.Errorf("wait for the log to catch up: %w", err)
	}
	copied, before, err := view.ReadCopy(s.Docs, q.Shard, q.ID)
	if err != nil {
		return v, err
	}
	results, err := s.Topics.Partition(output.Results.Topic(q.ID), 0)
	if err != nil && fault.KindOf(err) != fault.NotFound { // NotFound: its job has never begun
		return v, err
	}
	if v.Whole, err = checkpoint.LoadSourceWhole(s.Docs, q.Shard, q.ID); err != nil {
		return v, err
	}
	v.View, v.Results = copied.Rows(q.ID), output.Results.Range(q.ID, results.First, results.Next)
	_, after, err := view.ReadCopy(s.Docs, q.Shard, q.ID)
	if err == nil && after != before {
		err = fault.New(fault.Unavailable, "not_ready", "the results are being trimmed")
	}
	return v, err
}

// Done implements sink.Sweeper.
func (s *Sweeper) Done(ctx context.Context, deleted int64) error {
	err := s.Catalogue.Change(ctx, func(t *bus.Txn, _ *catalogue.IDs) (bool, error) {
		q, err := s.query()
		if err != nil || !q.NeedsSweep() {
			return true, err
		}
		s.Catalogue.PutCleanup(t, q.Discarded...)
		e := q.Entry
		e.Discarded, e.Earlier = nil, slices.Clone(e.Earlier)
		e.EditedKeys = e.EditedKeys && q.Resumes != s.Query.Resumes // a later edit has not been swept
		if !e.EditedKeys {
			e.Rekeyed = nil
		}
		for i := range e.Earlier {
			if q.AwaitsSweep(e.Earlier[i].ID) {
				e.Earlier[i].Sweep = catalogue.SweepDone
			}
		}
		return false, catalogue.Put(t, e)
	})
	if err == nil {
		s.Logger.Info("queries: a sink has deleted the rows of earlier runs", "query", s.Query.Name,
			"sink", s.Query.KeyedSink().String(), "keys", deleted)
	}
	return err
}
