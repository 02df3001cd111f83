package change

import (
	"context"
	"fmt"
	"time"

	"leat/internal/fault"
	"leat/internal/loss"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/results"
	"leat/queries/sink"
	"leat/queries/spec/sqltable"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// DrainTime is how long Delete waits for the sinks of a query.
const DrainTime = 10 * time.Second

// drainPoll is the interval at which it reads their progress, which may be in several shards.
const drainPoll = 50 * time.Millisecond

// Delete removes a query from the catalogue, after its sinks have written the rows that were committed before the call.
// Its job is stopped and its logs are deleted asynchronously, even if this process exits first.
//
// The error is Conflict "query_has_readers" if other queries read the query. It is that of loss.Check if a plain view
// reads the query, or if a sink cannot write its rows.
func (s *Service) Delete(ctx context.Context, name string) error {
	if err := s.topics.Barrier(ctx, bus.MetaShard); err != nil {
		return fmt.Errorf("wait for the log to catch up: %w", err)
	}
	q, err := s.catalogue.Find(name)
	if err == nil {
		err = s.readerGuard.checkUnread(name)
	}
	if err == nil {
		err = s.checkDeletion(ctx, q)
	}
	if err != nil {
		return fmt.Errorf("delete query %q: %w", name, err)
	}
	remove := func(t *bus.Txn, _ *catalogue.IDs, q *catalogue.Query) (bool, error) {
		if err := s.readerGuard.checkUnread(name); err != nil {
			return true, err
		}
		t.Deletes = []string{catalogue.EntryPrefix + name}
		s.catalogue.PutCleanup(t, q.WithDiscarded()...)
		return false, nil
	}
	return s.catalogue.Alter(ctx, "delete", name, remove)
}

// checkDeletion drains the sinks of q, and passes what its deletion would still destroy to loss.Check.
func (s *Service) checkDeletion(ctx context.Context, q *catalogue.Query) (err error) {
	damage := loss.Damage{Action: fmt.Sprintf("deleting query %q", q.Name)}
	isQuery := func(d *sqltable.Definition) bool { return d.Kind == sqltable.Query && d.Name == q.Name }
	if damage.Dependents, err = s.viewsReading(ctx, isQuery, q.Name); err != nil {
		return err
	}
	if _, err := loss.Check(ctx, damage); err != nil { // before the wait
		return err
	}
	_, err = s.checkDrained(ctx, q, q.Sinks, damage, s.runsNoJobs)
	return err
}

// checkDrained drains some sinks of q, and passes damage to loss.Check with the rows that they have yet to write.
func (s *Service) checkDrained(
	ctx context.Context, q *catalogue.Query, sinks []sink.Sink, damage loss.Damage, dryRun bool,
) (warnings []string, err error) {
	// With consent, a query can be deleted although its shard is lost.
	if damage.Losses, err = s.drain(ctx, q, sinks, dryRun); err != nil && !loss.Allowed(ctx) {
		return nil, err
	}
	damage.Remedy = "repeat the call when they are written"
	if q.Paused {
		damage.Remedy = "resume the query first, so that they are written"
	}
	return loss.Check(ctx, damage)
}

// drain waits until some sinks of q have written the rows that are committed now, and describes those that remain. It
// does not wait for later rows, so it ends under live input too.
func (s *Service) drain(
	ctx context.Context, q *catalogue.Query, sinks []sink.Sink, dryRun bool,
) (unwritten []string, _ error) {
	if len(sinks) == 0 && len(q.Earlier) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, DrainTime)
	defer cancel()
	if err := s.topics.Barrier(ctx, q.Shard); err != nil {
		return nil, fmt.Errorf("wait for the log to catch up: %w", err)
	}
	ends := map[output.Log]log.Offset{}
	for _, to := range sinks {
		p, err := s.topics.Partition(to.Log.Topic(q.ID), 0)
		if err != nil && fault.KindOf(err) != fault.NotFound { // NotFound: the job has never begun
			return nil, err
		}
		ends[to.Log] = p.Next
	}
	for flushed := false; ; flushed = true {
		switch unwritten, fails, err := s.unwritten(q, ends); {
		case err != nil || unwritten == nil || q.Paused || ctx.Err() != nil:
			return unwritten, err
		case fails && (dryRun || loss.Allowed(ctx)): // otherwise the failure gets time to pass
			return unwritten, nil
		case dryRun: // a dry run expects a sink that works to finish
			return nil, nil
		case !flushed:
			if err := s.flush(ctx, q, ends[output.Results]); err != nil {
				return nil, err
			}
		}
		select {
		case <-s.clock.After(drainPoll):
		case <-ctx.Done():
		}
	}
}

// unwritten describes the rows before ends, offsets in the logs of q's current version, that its sinks have yet to
// write. fails means that the last attempt of one of these sinks has failed.
func (s *Service) unwritten(
	q *catalogue.Query, ends map[output.Log]log.Offset,
) (texts []string, fails bool, err error) {
	if texts, err = s.unwrittenOfFormerSinks(q); err != nil {
		return nil, false, err
	}
	for _, to := range q.Sinks {
		end, isDrained := ends[to.Log]
		if !isDrained {
			continue
		}
		rows, err := s.backlog(q, to, end)
		if err != nil {
			return nil, false, err
		}
		d, _, err := results.LoadDifference(s.docs, q)
		if err != nil {
			return nil, false, err
		}
		text := fmt.Sprintf("sink %s has yet to write %d of its rows", to, rows)
		if !d.Done && q.GetsDifference(&to) {
			text = fmt.Sprintf("sink %s has yet to write the rows that the last replacement has changed", to)
		} else if rows <= 0 {
			continue
		}
		if q.Paused {
			text += ", and the query is paused"
		} else if failure := s.sinkFailure(q, to.Log); failure != "" {
			text, fails = text+", and fails with: "+failure, true
		}
		texts = append(texts, text)
	}
	return texts, fails, nil
}

// unwrittenOfFormerSinks describes the rows that replaced versions have yet to write to sinks that q lacks.
func (s *Service) unwrittenOfFormerSinks(q *catalogue.Query) (texts []string, _ error) {
	for _, v := range q.Earlier {
		for _, to := range v.Sinks {
			if now := q.SinkOf(to.Log); v.Settled != nil || now != nil && now.String() == to.String() {
				continue
			}
			saved, _, err := checkpoint.Load(s.docs, v.Shard, v.ID)
			if err != nil {
				return nil, err
			}
			done, err := s.catalogue.SinkPosition(v, &to)
			if err != nil {
				return nil, err
			}
			if rows := saved.Ends[to.Log] - done; rows > 0 {
				texts = append(texts, fmt.Sprintf("sink %s of an earlier spec has yet to write %d of its rows", to, rows))
			}
		}
	}
	return texts, nil
}

// backlog returns how many rows a sink has yet to write before an offset in the log of q's current version. It
// includes the rows of earlier versions, and is negative if the sink is past the offset.
func (s *Service) backlog(q *catalogue.Query, to sink.Sink, end log.Offset) (log.Offset, error) {
	parts, err := results.PartsOfSink(s.docs, q, &to)
	if err != nil {
		return 0, err
	}
	last := parts.Last()
	if last.Topic != to.Log.Topic(q.ID) { // the current version has yet to take over, or its difference is not done
		p, err := s.topics.Partition(last.Topic, 0)
		if err != nil {
			return 0, err
		}
		end = p.Next
	}
	progress, found, err := results.SinkProgress(s.docs, s.spaces, to, parts)
	switch {
	case found:
	case to.Start.Edit != 0 && !to.Start.View:
		progress.Done = last.Base + to.Start.From
	default:
		progress.Done = parts[0].Base + parts[0].From
	}
	return last.Base + end - progress.Done, err
}

// sinkFailure returns the error with which the sink of a log is being retried, or "".
func (s *Service) sinkFailure(q *catalogue.Query, of output.Log) string {
	now, _ := s.statuses.StatusOf(q, false) // without a status, the caller waits for the sink as for one that works
	for _, to := range now.Sinks {
		if to.Log == of {
			return to.Error
		}
	}
	return ""
}

// flush makes a sink that collects rows write those before an offset of q's results at once.
func (s *Service) flush(ctx context.Context, q *catalogue.Query, before log.Offset) error {
	if to := q.SinkOf(output.Results); to == nil || !to.InFiles {
		return nil
	}
	return s.catalogue.Alter(ctx, "flush", q.Name, func(t *bus.Txn, _ *catalogue.IDs, now *catalogue.Query) (bool, error) {
		if now.ID != q.ID || now.FlushBefore >= before {
			return true, nil
		}
		e := now.Entry
		e.FlushBefore = before
		return false, catalogue.Put(t, e)
	})
}
