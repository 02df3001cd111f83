package sink

import (
	"context"
	"fmt"
	"hash/maphash"
	"reflect"
	"slices"

	"leat/internal/fault"
	"leat/log"
	"leat/queries/output"
)

// A version that has taken over from another one begins with a backfill, which computes all rows again. A keyed target
// has most of them already. So it gets only the last record of each key in the backfill, and only if that differs from
// the last row that the earlier version has written. The sweep then deletes the keys that the backfill lacks.
//
// All pumps of the version omit the same records, because the logs of both versions are kept until the sweep is done.

// DifferenceWriter is a keyed writer that can pass over records.
type DifferenceWriter interface {
	KeyedWriter
	// OmitRepeats makes Write pass over the records of Sweep.Repeats.
	OmitRepeats(ctx context.Context, s *Sweep) error
}

// Omitted is a set of offsets in the results of the current version. The zero value is empty.
type Omitted struct{ set RowSet }

// Has reports whether the record at an offset is in the set.
func (o Omitted) Has(at log.Offset) bool {
	if o.set.logs == nil {
		return false
	}
	results := &o.set.logs[len(o.set.logs)-1]
	return at >= results.From && at < results.To && o.set.has(results.number(at))
}

// omitRepeats tells the writer which records of the backfill it need not write. The writer has to be open.
func (p *Pump) omitRepeats(ctx context.Context) error {
	w, ok := p.writer.(DifferenceWriter)
	if !ok || p.writer.Next() >= p.config.BackfillEnd || p.config.Sweeper == nil || !p.config.Sweeper.Due() {
		return nil
	}
	s, err := p.planSweep(ctx, w)
	if err == nil {
		err = p.narrowToBackfill(s)
	}
	if err == nil {
		err = w.OmitRepeats(ctx, s)
	}
	if err != nil { // as in endSweep, this is no reason for the current version to fail
		return fault.New(fault.Unavailable, "not_ready", "compare the rows with those of the earlier version: %v", err)
	}
	return nil
}

// narrowToBackfill makes s compare the backfill with the newest earlier version. It leaves that out too, unless the
// target has each of its rows in the form that this version would write.
func (p *Pump) narrowToBackfill(s *Sweep) error {
	s.SetEnd(p.config.BackfillEnd)
	earlier := slices.DeleteFunc(s.earlier, func(l sweptLog) bool { return l.version.ID == p.config.ID })
	s.earlier = nil
	if len(earlier) == 0 {
		return nil
	}
	last := &earlier[len(earlier)-1]
	v, old, own := last.version, &last.version.Sink, &p.config.Sink
	progress, _, err := LoadProgress(p.config.Docs, p.config.Spaces, v.Shard, v.ID, v.Sink)
	if err != nil {
		return fmt.Errorf("load the progress of the earlier sink: %w", err)
	}
	hasAll := progress.Skipped == 0 && progress.Warnings == nil && old.Start.Edit == 0
	sameForm := old.Format.Name == own.Format.Name && old.Format.Pin == own.Format.Pin && old.EarlierSchemas == nil &&
		!old.KeepsHeaders && !own.KeepsHeaders && reflect.DeepEqual(old.Options, own.Options)
	if hasAll && sameForm {
		s.earlier = appendLogs(nil, v, last.keys, last.written)
	}
	return nil
}

// Repeats returns the records of the current version that the target does not need: those that a later record of their
// key replaces, and those that equal the last row of their key in the earlier logs. holds reports whether the target is
// still the one that an earlier version has written to.
func (s *Sweep) Repeats(ctx context.Context, holds func(*Version) bool) (Omitted, error) {
	seed := maphash.MakeSeed()
	hashOf := func(r *SweptRow) uint64 {
		return maphash.Comparable(seed, [...]uint64{
			maphash.Bytes(seed, r.Key), maphash.Bytes(seed, r.Value), maphash.Bytes(seed, r.Details),
		})
	}
	live, err := s.lastRows(ctx, s.earlier, nil, func(_ *sweptLog, r SweptRow) bool {
		return r.Written && !output.IsWithdrawal(r.LogKey)
	})
	if err != nil {
		return Omitted{}, err
	}
	var present []uint64
	err = s.Each(ctx, live, func(v *Version, rows []SweptRow) error {
		if holds(v) {
			for i := range rows {
				present = append(present, hashOf(&rows[i]))
			}
		}
		return nil
	})
	if err != nil {
		return Omitted{}, err
	}
	slices.Sort(present)
	last, err := s.lastRows(ctx, s.current, nil, func(*sweptLog, SweptRow) bool { return true })
	if err != nil {
		return Omitted{}, err
	}
	repeats := RowSet{s.current, make([]uint64, len(last.words))}
	err = s.scan(ctx, s.current, func(_ *sweptLog, _ log.Offset, r SweptRow) {
		_, same := slices.BinarySearch(present, hashOf(&r))
		if !last.has(r.Number) || same && !output.IsWithdrawal(r.LogKey) {
			repeats.words[r.Number/64] |= 1 << (r.Number % 64)
		}
	})
	return Omitted{repeats}, err
}
