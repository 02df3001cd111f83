// Package fetch serves the results, late rows and dead letters of a query by offset, and lets clients wait for more.
package fetch

import (
	"cmp"
	"context"
	"fmt"

	"leat/internal/fault"
	"leat/internal/memory"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage/internal/runner"
	"leat/queries/manage/status"
	"leat/queries/output"
	"leat/queries/results"
	"leat/queries/spec"
	"leat/queries/stored/catalogue"
)

// Config configures a Fetcher.
type Config struct {
	Topics    bus.Topics
	Docs      bus.Documents
	Catalogue *catalogue.Catalogue
	Runner    *runner.Runner
	Statuses  *status.Reader
}

// Fetcher reads the logs that queries write. It is safe for concurrent use.
type Fetcher struct{ config Config }

// New returns a Fetcher.
func New(c Config) *Fetcher { return &Fetcher{config: c} }

// Rows returns rows of a query's results, late rows or dead letters, or of results.Recomputed. They count in meter, see
// results.ReadLog.
func (f *Fetcher) Rows(
	name string, of output.Log, offset log.Offset, limit int, meter memory.Meter,
) (results.Rows, error) {
	q, err := f.config.Catalogue.Find(name)
	if err != nil {
		return results.Rows{}, err
	}
	// Read the status before the rows. A checkpoint is committed atomically with its rows, so the rows read below are
	// at least as recent as the status.
	s, err := f.config.Statuses.StatusOf(q, false)
	if err != nil {
		return results.Rows{}, err
	}
	parts, stored, err := f.partsOf(q, of)
	if err != nil {
		return results.Rows{}, err
	}
	rows, err := results.Read(f.config.Topics, parts, offset, limit, meter)
	if err != nil {
		return rows, err
	}
	rows.Run, rows.Changes = cmp.Or(q.Run, q.ID), s.Changes && stored == output.Results
	if of == results.Recomputed {
		rows.Version = q.ID
	}
	if len(rows.Rows) == 0 {
		rows.PastEnd = f.pastEnd(parts.Last(), offset)
	}
	for _, p := range s.Partitions {
		if p.Holds {
			rows.Watermark = p.Watermark
		}
	}
	if s.State == runner.StateFailed {
		rows.Stopped = fault.New(fault.Conflict, "query_failed", "query %q has failed: %s", name, s.Error)
	}
	if s.State == runner.StateCompleted {
		last := parts.Last()
		p, err := f.config.Topics.Partition(stored.Topic(q.ID), 0)
		rows.Complete = last.Topic == stored.Topic(q.ID) && (err != nil || rows.Next >= last.Base+p.Next)
	}
	return rows, nil
}

// pastEnd returns how far offset is beyond the end of the last part of a log, or 0 if that end is unknown.
func (f *Fetcher) pastEnd(last results.Part, offset log.Offset) int64 {
	end, err := f.endOf(last)
	if err != nil { // the partition is not open yet
		return 0
	}
	return max(0, int64(offset-end))
}

func (f *Fetcher) endOf(last results.Part) (log.Offset, error) {
	if _, exists := f.config.Topics.Topic(last.Topic); !exists {
		return last.Base, nil
	}
	p, err := f.config.Topics.Partition(last.Topic, 0)
	return last.Base + p.Next, err
}

// End returns the offset after the last row of a query's log that was committed before the call.
func (f *Fetcher) End(ctx context.Context, name string, of output.Log) (log.Offset, error) {
	if err := f.CatchUp(ctx, name); err != nil {
		return 0, err
	}
	q, err := f.config.Catalogue.Find(name)
	if err != nil {
		return 0, err
	}
	parts, _, err := f.partsOf(q, of)
	if err != nil {
		return 0, err
	}
	end, err := f.endOf(parts.Last())
	if fault.CodeOf(err) == spec.CodeUnknownTopic { // the partition is not open yet, and so is empty
		return parts.Last().Base, nil
	}
	return end, err
}

// CatchUp returns when this node has all rows of a query that were committed before the call.
func (f *Fetcher) CatchUp(ctx context.Context, name string) error {
	if err := f.config.Topics.Barrier(ctx, bus.MetaShard); err != nil {
		return err
	}
	q, err := f.config.Catalogue.Find(name)
	if err != nil {
		return err
	}
	for _, v := range q.WithEarlier() {
		if err := f.config.Topics.Barrier(ctx, v.Shard); err != nil {
			return err
		}
	}
	return nil
}

// WaitResults returns a channel that is closed when the query may have a result at or beyond the given offset, or
// when the query has ended. The channel may be closed spuriously, so callers must check again.
func (f *Fetcher) WaitResults(name string, offset log.Offset) (<-chan struct{}, error) {
	q, err := f.config.Catalogue.Find(name)
	if err != nil {
		return nil, err
	}
	f.config.Runner.Watch(context.Background(), q) // Watch has its own timeout
	changed := f.config.Docs.DocsChanged(q.Shard)
	parts, err := results.PartsOf(f.config.Docs, q, output.Results)
	if err != nil {
		return nil, err
	}
	last := parts.Last()
	// After a rebuild, the newest readable results may still belong to a replaced version, v. In that case, wait until v's
	// checkpoint records v's final offsets, and the difference of the next version is done, which is then in the same
	// shard. Only then do the results of the next version become readable.
	if v := last.Of; v.Shard != q.Shard {
		changed = f.config.Docs.DocsChanged(v.Shard)
		if now, err := results.PartsOf(f.config.Docs, q, output.Results); err != nil || len(now) > len(parts) {
			extended := make(chan struct{})
			close(extended)
			return extended, nil
		}
	}
	r := f.config.Runner.Find(q.ID)
	p, err := f.config.Topics.Partition(output.Results.Topic(q.ID), 0)
	if r == nil || err != nil || r.Context().Err() != nil || last.Topic != output.Results.Topic(q.ID) {
		return changed, nil // the query has not started yet, or is paused
	}
	// If the offset is beyond the end of the log, wake up at the next append.
	next := max(0, min(offset-last.Base, p.Next))
	grown, err := f.config.Topics.Wait(output.Results.Topic(q.ID), 0, next)
	if err != nil {
		return nil, fmt.Errorf("wait for results: %w", err)
	}
	return r.Notify(next, grown), nil
}
