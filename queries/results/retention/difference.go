package retention

import (
	"context"
	"math"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/results"
	"leat/queries/sink"
	"leat/queries/stored/catalogue"
)

// enforceInDifference trims the difference of v to what later logs have left of the retention, and returns its size.
// isSpent means that they have used all bytes.
func (t *Trimmer) enforceInDifference(
	ctx context.Context, v *catalogue.Query, left bus.Retention, isSpent bool,
) (bytes int64, _ error) {
	d, _, err := results.LoadDifference(t.Docs, v)
	if err != nil || !d.Done || d.From == d.End {
		return 0, err
	}
	topic := output.Results.Topic(catalogue.DifferenceID(v.ID))
	p, err := t.Topics.Partition(topic, 0)
	if err != nil || !t.leadsVersion(v) {
		return p.Bytes, err
	}
	due := p.Next
	if !isSpent {
		if due, err = t.Storage.Due(topic, 0, left); err != nil {
			return 0, err
		}
	}
	written, err := t.writtenOfDifference(v, d)
	if due = min(due, written); err == nil && due > p.First {
		_, err = t.Docs.Transact(ctx, bus.Txn{Shard: v.Shard, Trims: []bus.Trim{{Topic: topic, Before: due}}})
	}
	return p.Bytes, err
}

// writtenOfDifference returns the offset before which the sink of v needs no more rows of its difference d.
func (t *Trimmer) writtenOfDifference(v *catalogue.Query, d results.Difference) (log.Offset, error) {
	to := v.SinkOf(output.Results)
	if to == nil || !v.GetsDifference(to) {
		return math.MaxInt64, nil
	}
	p, _, err := sink.LoadProgress(t.Docs, t.Spaces, v.Shard, catalogue.DifferenceID(v.ID), *to)
	return max(p.Done, d.StartOf(v, to)), err
}

// isUsedByDifference reports whether the difference of v or of its successor is not done, or whether the sink of v has
// yet to write the former.
func (t *Trimmer) isUsedByDifference(v, next *catalogue.Query) (bool, error) {
	if d, _, err := results.LoadDifference(t.Docs, next); err != nil || !d.Done {
		return true, err
	}
	d, _, err := results.LoadDifference(t.Docs, v)
	if err != nil || !d.Done {
		return true, err
	}
	written, err := t.writtenOfDifference(v, d)
	return written < d.End, err
}

// trimmedDifference returns the number of rows in the difference of v. isGone is false until all have been trimmed.
func (t *Trimmer) trimmedDifference(v *catalogue.Query) (rows log.Offset, isGone bool, _ error) {
	d, _, err := results.LoadDifference(t.Docs, v)
	if err != nil || d.From == d.End {
		return 0, d.Done, err
	}
	p, err := t.Topics.Partition(output.Results.Topic(catalogue.DifferenceID(v.ID)), 0)
	if fault.KindOf(err) == fault.NotFound { // the log is not open yet
		return 0, false, nil
	}
	return d.End - d.From, d.Done && p.First >= d.End, err
}
