package sink

import (
	"context"
	"fmt"
	"reflect"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/output"
)

// A version that has taken over from another one begins with a backfill, which computes all rows again. A keyed target
// has most of them already. So it gets only the last record of each key in the backfill, and only if that differs from
// the last row that the earlier version has written. The sweep then deletes the keys that the backfill lacks.
//
// If the query has a view, all pumps of the version omit the same records, because the logs of both versions are kept
// until the sweep is done. Without a view there is no sweep, and the comparison uses the results that are left.

// DifferenceWriter is a keyed writer that passes over the records for which Config.IsOmitted holds.
type DifferenceWriter interface {
	KeyedWriter
	// Repeats returns the result of Sweep.Repeats for its target.
	Repeats(ctx context.Context, s *Sweep) (Omitted, error)
}

// Omitted is a set of offsets in the results of the current version. The zero value is empty.
type Omitted struct {
	from, to log.Offset
	set      RowSet // numbers the records from the offset from on
	growing  bool   // later records may be omitted too, see keyless.go
}

func (o *Omitted) has(at log.Offset) bool {
	return at >= o.from && at < o.to && o.set.has(int64(at-o.from))
}

// findOmitted finds the records of a backfill or of a view that the writer need not write. The writer has to be open.
func (p *Pump) findOmitted(ctx context.Context) (err error) {
	c := &p.config
	w, ok := p.writer.(DifferenceWriter)
	switch start := &c.Sink.Start; {
	case !ok:
	case start.View && w.Next() < start.From:
		*c.omitted, err = p.findReplaced(ctx, start.From)
	case start.Edit > 0 && !start.View && c.Sink.Changes:
		p.keyFields = newKeyFields(&c.Sink)
	case start.Edit == 0 && w.Next() < c.BackfillEnd:
		if *c.omitted, err = p.omitRepeats(ctx, w); err != nil {
			// As in endSweep, this is no reason for the current version to fail.
			return fault.New(fault.Unavailable, "not_ready", "compare the rows with those of the earlier version: %v", err)
		}
	}
	return err
}

// omitRepeats compares the rest of the backfill with the rows of the predecessor.
func (p *Pump) omitRepeats(ctx context.Context, w DifferenceWriter) (_ Omitted, err error) {
	c := &p.config
	v := &Version{ID: c.ID, Shard: c.Shard, Sink: c.Sink, Results: c.Sink.Log.Range(c.ID, w.Next(), c.BackfillEnd)}
	s := &Sweep{logs: c.Logs, most: maxSweptKeys, current: appendLogs(nil, v, w.KeysOf(v), 0)}
	if s.earlier, err = p.rowsOfPredecessor(ctx, w); err != nil {
		return Omitted{}, err
	}
	return w.Repeats(ctx, s)
}

// rowsOfPredecessor returns the logs of the version before this one. It returns none unless the target has each of
// their rows in the form that this version would write.
func (p *Pump) rowsOfPredecessor(ctx context.Context, w KeyedWriter) ([]sweptLog, error) {
	c := &p.config
	v, err := c.Predecessor(ctx)
	if err != nil || v == nil {
		return nil, err
	}
	old, own := &v.Sink, &c.Sink
	progress, _, err := LoadProgress(c.Docs, c.Spaces, v.Shard, v.ID, v.Sink)
	if err != nil {
		return nil, fmt.Errorf("load the progress of the earlier sink: %w", err)
	}
	hasAll := progress.Skipped == 0 && len(progress.Warnings) == 0 && progress.written() >= old.Start.From
	sameForm := old.Format.Name == own.Format.Name && old.Format.Pin == own.Format.Pin &&
		!old.KeepsHeaders && !own.KeepsHeaders && reflect.DeepEqual(old.Options, own.Options)
	if !hasAll || !sameForm {
		return nil, nil
	}
	if old.Start.Edit > 0 && !old.Start.View { // the target has not got the rows from before that edit
		v.View, v.Results.From = output.Range{}, min(max(v.Results.From, old.Start.From), v.Results.To)
	}
	return appendLogs(nil, v, w.KeysOf(v), progress.written()), nil
}

// Repeats returns the records of the current version that the target does not need: those that a later record of their
// key replaces, and those that equal the last row of their key in the earlier logs. holds reports whether the target is
// still the one that an earlier version has written to.
func (s *Sweep) Repeats(ctx context.Context, holds func(*Version) bool) (Omitted, error) {
	if err := s.findLatest(ctx, s.earlier); err != nil {
		return Omitted{}, err
	}
	held := map[*Version]bool{}
	for _, l := range s.earlier {
		held[l.version] = l.From < l.To && holds(l.version) || held[l.version]
	}
	repeats := newRowSet(s.current) // records without a key in the target are not omitted
	_, differ, err := s.compare(ctx, comparison{
		isCurrent: func(r *SweptRow) bool {
			repeats.add(r.Number)
			return true
		},
		isEarlier: func(l *sweptLog, r *SweptRow) bool {
			return r.Written && !output.IsWithdrawal(r.LogKey) && held[l.version]
		},
		mayGo: func(*SweptRow) bool { return false },
	})
	for i, word := range differ.words {
		repeats.words[i] &^= word
	}
	return Omitted{from: s.End() - log.Offset(records(s.current)), to: s.End(), set: repeats}, err
}
