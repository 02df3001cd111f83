// Package difference computes what turns the rows of a replaced version into those of the version that has taken over
// from it: first the withdrawals of the rows that are gone, and then the rows that differ. Final rows are left out.
//
// The difference is a log of its own, which the results and the sinks without a key read between those of the two
// versions. It follows from the old results and from the backfill in the new ones. Neither is trimmed until it is done,
// so an attempt that is interrupted can begin again. results.Difference describes the fence.
package difference

import (
	"context"
	"fmt"
	"math"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/relation"
	"leat/queries/results"
	"leat/queries/results/view"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
	"leat/queries/stored/checkpoint"
)

// Between returns the difference that a handover between two versions needs, or nil if all their rows are final.
func Between(old, next *catalogue.Query) *catalogue.Difference {
	if !changes(old) && !changes(next) {
		return nil
	}
	return &catalogue.Difference{Rekeyed: !plan.HaveSameKey(old.Parsed, next.Parsed)}
}

func changes(v *catalogue.Query) bool { return v.Parsed.Rows.Changes != relation.AppendOnly }

// Task writes the difference of a version.
type Task struct {
	Topics    bus.Topics
	Docs      bus.Documents
	Old, Next *catalogue.Query
	// Turn is held during the comparison, whose memory would otherwise add up over the queries of a node.
	Turn chan struct{}
}

// Run writes the difference unless it is done. Next must no longer await its takeover. After an error it may be called
// again, on any node.
func (t Task) Run(ctx context.Context) error {
	if err := t.Topics.Barrier(ctx, t.Next.Shard); err != nil {
		return fmt.Errorf("wait for the log to catch up: %w", err)
	}
	saved, version, err := results.LoadDifference(t.Docs, t.Next)
	if err != nil || saved.Done {
		return err
	}
	old, next, err := t.versions()
	if err != nil {
		return err
	}
	d, err := t.compare(ctx, &old, &next)
	if err != nil {
		return fmt.Errorf("compare the rows of two versions: %w", err)
	}
	w := writer{Task: t, version: version}
	if d.Gone.Count()+d.Differ.Count() > 0 {
		if err := w.writeAll(ctx, d); err != nil {
			return err
		}
	}
	w.saved.Done = true
	return w.save(ctx)
}

func (t Task) compare(ctx context.Context, old, next *sink.Version) (sink.Difference, error) {
	select {
	case t.Turn <- struct{}{}:
		defer func() { <-t.Turn }()
	case <-ctx.Done():
		return sink.Difference{}, context.Cause(ctx)
	}
	return sink.Compare(ctx, t.Topics, old, next, t.Next.Handover.Difference.Rekeyed)
}

// versions returns the records to compare, and the first windows whose rows may be withdrawn and written.
func (t Task) versions() (old, next sink.Version, _ error) {
	own, _, err := checkpoint.Load(t.Docs, t.Next.Shard, t.Next.ID)
	if err != nil || own.TookOver == nil || t.Old.Parsed == nil || t.Next.Parsed == nil {
		return old, next, err // a rebuild has replaced it before it took over
	}
	last, _, err := checkpoint.Load(t.Docs, t.Old.Shard, t.Old.ID)
	if err != nil {
		return old, next, err
	}
	oldestOpen := plan.OldestOpen(t.Old.Parsed, last.ResultsWatermark(), last.OldestSession)
	if changes(t.Old) || plan.ClosesWindows(t.Old.Parsed) {
		if old, err = t.rowsBefore(t.Old, last.Ends[output.Results]); err != nil {
			return old, next, err
		}
	}
	// A new window is written if it is open, or if it has records of a window that was open in the old version.
	continuesWindows := plan.ClosesWindows(t.Old.Parsed) && plan.ClosesWindows(t.Next.Parsed)
	if changes(t.Next) || continuesWindows {
		next, err = t.rowsBefore(t.Next, own.TookOver[output.Results])
	}
	old.From, next.From = math.MaxInt64, math.MaxInt64
	if changes(t.Old) {
		old.From = oldestOpen
	}
	if changes(t.Next) {
		next.From = math.MinInt64
		if own.OpenAtTakeover != nil {
			next.From = *own.OpenAtTakeover
		}
	}
	if continuesWindows {
		next.From = min(next.From, oldestOpen)
	}
	return old, next, err
}

// rowsBefore returns the records that a version still has of its results before an offset.
func (t Task) rowsBefore(v *catalogue.Query, end log.Offset) (sink.Version, error) {
	if end == 0 { // the log may not exist
		return sink.Version{}, nil
	}
	// A trim that was decided before the takeover may be under way.
	copied, before, err := view.ReadCopy(t.Docs, v.Shard, v.ID)
	if err != nil {
		return sink.Version{}, err
	}
	p, err := t.Topics.Partition(output.Results.Topic(v.ID), 0)
	if err != nil {
		return sink.Version{}, err
	}
	_, after, err := view.ReadCopy(t.Docs, v.Shard, v.ID)
	if err == nil && after != before {
		err = fault.New(fault.Unavailable, "not_ready", "the results are being trimmed")
	}
	return sink.Version{View: copied.Rows(v.ID), Results: output.Results.Range(v.ID, min(p.First, end), end)}, err
}
