package queries

import (
	"cmp"
	"context"
	"fmt"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/catalogue"
	"leat/queries/engine"
	"leat/queries/engine/checkpoint"
	"leat/queries/plan"
	"leat/queries/results"
	"leat/queries/results/output"
)

// resultsEnv is what a resultReader needs from the rest of the manager.
type resultsEnv struct {
	findRun            func(id string) *queryRun // nil if the version does not run on this node
	status             func(q *catalogue.Query, ages bool) (Status, error)
	awaitedTransaction func(q *catalogue.Query, s *Status) heldInput
	watch              func(ctx context.Context, v *catalogue.Query) // waker.watch
}

// resultReader reads the logs that queries write, and explains why one has no further rows. It is safe for concurrent
// use.
type resultReader struct {
	env       resultsEnv
	clock     engine.Clock
	topics    Topics
	docs      Documents
	catalogue *catalogue.Catalogue
	writers   plan.WriterCheck
}

// Results returns rows of a query's result log.
func (rr *resultReader) Results(name string, offset log.Offset, limit int) (results.Rows, error) {
	return rr.rows(name, output.Results, offset, limit)
}

// Late returns rows of a query's late log.
func (rr *resultReader) Late(name string, offset log.Offset, limit int) (results.Rows, error) {
	return rr.rows(name, output.Late, offset, limit)
}

// DeadLetters returns rows of a query's dead-letter log.
func (rr *resultReader) DeadLetters(name string, offset log.Offset, limit int) (results.Rows, error) {
	return rr.rows(name, output.Dead, offset, limit)
}

func (rr *resultReader) rows(name string, of output.Log, offset log.Offset, limit int) (results.Rows, error) {
	q, err := rr.catalogue.Find(name)
	if err != nil {
		return results.Rows{}, err
	}
	// Read the status first: a checkpoint becomes visible together with its rows.
	s, err := rr.env.status(q, false)
	if err != nil {
		return results.Rows{}, err
	}
	parts, err := results.PartsOf(rr.docs, q, of)
	if err != nil {
		return results.Rows{}, err
	}
	rows, err := results.Read(rr.topics, parts, offset, limit)
	if err != nil {
		return rows, err
	}
	rows.Run, rows.Changes = cmp.Or(q.Run, q.ID), s.Changes && of == output.Results
	rows.Keys06 = q.Semantics().Records06
	for _, p := range s.Partitions {
		if p.Holds {
			rows.Watermark = p.Watermark
		}
	}
	if s.State == stateFailed {
		rows.Stopped = fault.New(fault.Conflict, "query_failed", "query %q has failed: %s", name, s.Error)
	}
	if s.State == stateCompleted {
		last := parts.Last()
		p, err := rr.topics.Partition(of.Topic(q.ID), 0)
		rows.Complete = last.Topic == of.Topic(q.ID) && (err != nil || rows.Next >= last.Base+p.Next)
	}
	return rows, nil
}

// WaitResults returns a channel that is closed when there may be a row at or after an offset, or
// the query has ended. It may be closed earlier, so callers have to check again.
func (rr *resultReader) WaitResults(name string, after log.Offset) (<-chan struct{}, error) {
	q, err := rr.catalogue.Find(name)
	if err != nil {
		return nil, err
	}
	rr.env.watch(context.Background(), q) // it has a time limit of its own
	changed := rr.docs.DocsChanged(q.Shard)
	parts, err := results.PartsOf(rr.docs, q, output.Results)
	if err != nil {
		return nil, err
	}
	last := parts.Last()
	if v := q.WithEarlier()[len(parts)-1]; v.Shard != q.Shard { // the rows go on when that version has been retired
		changed = rr.docs.DocsChanged(v.Shard)
		if saved, _, _ := checkpoint.Load(rr.docs, v.Shard, v.ID); saved.Ends != nil {
			retired := make(chan struct{})
			close(retired)
			return retired, nil
		}
	}
	r := rr.env.findRun(q.ID)
	p, err := rr.topics.Partition(output.Results.Topic(q.ID), 0)
	if r == nil || err != nil || r.Context().Err() != nil || last.Topic != output.Results.Topic(q.ID) {
		return changed, nil // the query has not started yet, or is paused
	}
	// If the offset is beyond the end of the log, wake up at the next append.
	next := max(0, min(after-last.Base, p.Next))
	grown, err := rr.topics.Wait(output.Results.Topic(q.ID), 0, next)
	if err != nil {
		return nil, fmt.Errorf("wait for results: %w", err)
	}
	return r.notify(next, grown), nil
}
