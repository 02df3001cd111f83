package change

import (
	"context"
	"fmt"
	"maps"

	"leat/internal/fault"
	"leat/internal/howto"
	"leat/queries/output"
	"leat/queries/plan/statecompat"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
)

// startSinks records where the sinks begin that an edit has given q. e must have the new spec.
func (s *Service) startSinks(
	ctx context.Context, q *catalogue.Query, e *editedEntry, sinks []statecompat.NewSink,
) error {
	if sinks == nil {
		return nil
	}
	if err := s.topics.Barrier(ctx, q.Shard); err != nil {
		return fmt.Errorf("wait for the log to catch up: %w", err)
	}
	e.SinkStarts = map[output.Log]sink.Start{}
	maps.Copy(e.SinkStarts, q.SinkStarts)
	for _, to := range sinks {
		start := sink.Start{Edit: e.Resumes, From: q.SinkStarts[to.Log].From}
		if !to.Continues {
			own, err := s.topics.Partition(to.Log.Topic(q.ID), 0)
			if err != nil && fault.KindOf(err) != fault.NotFound { // NotFound: the job has never begun
				return err
			}
			start.From = own.Next
		}
		e.SinkStarts[to.Log] = start
		if to.Log != output.Results {
			continue
		}
		if len(q.Unswept()) > 0 || len(q.WithEntry(e.Entry).Unswept()) > 0 {
			return fault.New(fault.Conflict, codeIncompatible, "the sink has yet to delete the rows of an earlier run, so "+
				"an edit cannot replace it: %s does", howto.RebuildWithSpec.For(q.Name)).With("differences", []string{"/sink"})
		}
		e.EditedKeys = false
	}
	return nil
}
