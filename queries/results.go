package queries

import (
	"cmp"
	"fmt"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/results"
	"leat/queries/results/output"
)

// Results returns rows of a query's result log.
func (m *Manager) Results(name string, offset log.Offset, limit int) (results.Rows, error) {
	return m.rows(name, output.Results, offset, limit)
}

// Late returns rows of a query's late log.
func (m *Manager) Late(name string, offset log.Offset, limit int) (results.Rows, error) {
	return m.rows(name, output.Late, offset, limit)
}

// DeadLetters returns rows of a query's dead-letter log.
func (m *Manager) DeadLetters(name string, offset log.Offset, limit int) (results.Rows, error) {
	return m.rows(name, output.Dead, offset, limit)
}

func (m *Manager) rows(name string, of output.Log, offset log.Offset, limit int) (results.Rows, error) {
	q, err := m.catalogue.Find(name)
	if err != nil {
		return results.Rows{}, err
	}
	// Read the status first: a checkpoint becomes visible together with its rows.
	s, err := m.status(q, false)
	if err != nil {
		return results.Rows{}, err
	}
	parts, err := results.PartsOf(m.config.Docs, q, of)
	if err != nil {
		return results.Rows{}, err
	}
	rows, err := results.Read(m.config.Topics, parts, offset, limit)
	if err != nil {
		return rows, err
	}
	rows.Run, rows.Changes = cmp.Or(q.Run, q.ID), s.Changes && of == output.Results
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
		p, err := m.config.Topics.Partition(of.Topic(q.ID), 0)
		rows.Complete = last.Topic == of.Topic(q.ID) && (err != nil || rows.Next >= last.Base+p.Next)
	}
	return rows, nil
}

// WaitResults returns a channel that is closed when there may be a row at or after an offset, or
// the query has ended. It may be closed earlier, so callers have to check again.
func (m *Manager) WaitResults(name string, after log.Offset) (<-chan struct{}, error) {
	q, err := m.catalogue.Find(name)
	if err != nil {
		return nil, err
	}
	changed := m.config.Docs.DocsChanged(q.Shard)
	parts, err := results.PartsOf(m.config.Docs, q, output.Results)
	if err != nil {
		return nil, err
	}
	last := parts.Last()
	r := m.runner.runs.Find(q.ID)
	p, err := m.config.Topics.Partition(output.Results.Topic(q.ID), 0)
	if r == nil || err != nil || r.Context().Err() != nil || last.Topic != output.Results.Topic(q.ID) {
		return changed, nil // the query has not started yet, or is paused
	}
	// If the offset is beyond the end of the log, wake up at the next append.
	next := max(0, min(after-last.Base, p.Next))
	grown, err := m.config.Topics.Wait(output.Results.Topic(q.ID), 0, next)
	if err != nil {
		return nil, fmt.Errorf("wait for results: %w", err)
	}
	return r.notify(next, grown), nil
}
