package queries

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/output"
	"leat/queries/spec"
)

// Rows are records of one of a query's own logs, in the order they were committed. Offsets have
// no gaps: row i has offset From+i. The caller owns the rows.
type Rows struct {
	Rows []json.RawMessage
	From log.Offset
	Next log.Offset // offset for the next call
	// Skipped counts the requested rows before From that have been trimmed.
	Skipped int64
	// Complete is true if the query has ended and there are no rows after Next.
	Complete bool
	// Watermark is the watermark of the query in epoch ms; nil if there is none yet.
	Watermark *int64
	// Run identifies the run of the query. After a restart it changes and rows count from 0
	// again.
	Run string
	// Stopped is why the query has failed; nil if it has not.
	Stopped error
}

const (
	maxRows      = 1000
	maxRowsBytes = 16 << 20
)

// readLog reads up to limit rows from a log of the query, or fewer if they take more than 16 MiB.
// A log that does not exist yet is empty. If rows at from have been trimmed, it begins with the
// first row that exists.
func readLog(topics Topics, topic string, from log.Offset, limit int) (Rows, error) {
	rows := Rows{From: from, Next: from}
	if from < 0 {
		return rows, fault.New(fault.Invalid, "invalid_offset", "offset %d is negative", from)
	}
	if _, ok := topics.Topic(topic); !ok {
		return rows, nil
	}
	to := from + log.Offset(max(0, min(limit, maxRows)))
	var buf []byte
	for {
		next, err := output.Scan(topics, topic, rows.Next, to, maxRowsBytes, &buf, func(_ log.Offset, values, _ [][]byte) {
			for _, value := range values {
				rows.Rows = append(rows.Rows, slices.Clone(output.Readable(value)))
			}
		})
		rows.Next = next
		f := fault.As(err)
		switch {
		case f != nil && f.Code == spec.CodeUnknownTopic && len(rows.Rows) == 0:
			return rows, nil // the topic exists, but its partition is not open yet
		case !isTrimmed(err):
			return rows, err
		case len(rows.Rows) > 0:
			return rows, nil // the next call reports the error
		}
		first := firstOffset(topics, topic)
		to += first - rows.Next
		rows.Skipped = int64(first - from)
		rows.From, rows.Next = first, first
	}
}

// Results returns rows of a query's result log.
func (m *Manager) Results(name string, offset log.Offset, limit int) (Rows, error) {
	return m.rows(name, output.Results, offset, limit)
}

// Late returns rows of a query's late log.
func (m *Manager) Late(name string, offset log.Offset, limit int) (Rows, error) {
	return m.rows(name, output.Late, offset, limit)
}

// DeadLetters returns rows of a query's dead-letter log.
func (m *Manager) DeadLetters(name string, offset log.Offset, limit int) (Rows, error) {
	return m.rows(name, output.Dead, offset, limit)
}

func (m *Manager) rows(name string, of output.Log, offset log.Offset, limit int) (Rows, error) {
	q, err := m.catalogue.find(name)
	if err != nil {
		return Rows{}, err
	}
	// Read the status first: a checkpoint becomes visible together with its rows.
	s, err := m.status(q, false)
	if err != nil {
		return Rows{}, err
	}
	parts, err := m.config.partsOf(q, of)
	if err != nil {
		return Rows{}, err
	}
	rows, err := readParts(m.config.Topics, parts, offset, limit)
	if err != nil {
		return rows, err
	}
	rows.Run = cmp.Or(q.Run, q.ID)
	for _, p := range s.Partitions {
		if p.Holds {
			rows.Watermark = p.Watermark
		}
	}
	if s.State == stateFailed {
		rows.Stopped = fault.New(fault.Conflict, "query_failed", "query %q has failed: %s", name, s.Error)
	}
	if s.State == stateCompleted {
		last := parts[len(parts)-1]
		p, err := m.config.Topics.Partition(of.Topic(q.ID), 0)
		rows.Complete = last.topic == of.Topic(q.ID) && (err != nil || rows.Next >= last.base+p.Next)
	}
	return rows, nil
}

// WaitResults returns a channel that is closed when there may be a row at or after an offset, or
// the query has ended. It may be closed earlier, so callers look again.
func (m *Manager) WaitResults(name string, after log.Offset) (<-chan struct{}, error) {
	q, err := m.catalogue.find(name)
	if err != nil {
		return nil, err
	}
	changed := m.config.Docs.DocsChanged(q.Shard)
	parts, err := m.config.partsOf(q, output.Results)
	if err != nil {
		return nil, err
	}
	last := parts[len(parts)-1]
	r := m.runner.find(q.ID)
	p, err := m.config.Topics.Partition(output.Results.Topic(q.ID), 0)
	if r == nil || err != nil || r.ctx.Err() != nil || last.topic != output.Results.Topic(q.ID) {
		return changed, nil // the query has not started yet, or is paused
	}
	// Wait for a distant row in steps.
	next := max(0, min(after-last.base, p.Next))
	grown, err := m.config.Topics.Wait(output.Results.Topic(q.ID), 0, next)
	if err != nil {
		return nil, fmt.Errorf("wait for results: %w", err)
	}
	return r.notify(next, grown), nil
}
