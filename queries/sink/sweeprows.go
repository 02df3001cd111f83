package sink

import (
	"bytes"
	"context"
	"hash/maphash"
	"maps"
	"math"
	"math/bits"

	"leat/codecs"
	"leat/log"
	"leat/queries/output"
)

// maxSweptKeys is the number of keys that a sweep compares in one pass over the logs. They take up to 150 MB. The state
// of a query limits its view to a few times as many.
const maxSweptKeys = 1 << 22

// sweep finds the stale keys of a target, and its live ones, in the results of the versions of a query.
type sweep struct {
	logs             output.Reader
	current, earlier []sweptLog // oldest first
	most             int        // maxSweptKeys, less in tests
	buf              []byte
}

// sweptLog is a range of the results of a version.
type sweptLog struct {
	output.Range
	version *Version
	keys    rowKeys
	written log.Offset // the sink has certainly written the records before this offset
	first   int64      // number of its first record among those of all logs in its list
}

// appendLogs appends the logs of a version whose sink has written the results before an offset.
func appendLogs(list []sweptLog, v *Version, keys rowKeys, written log.Offset) []sweptLog {
	list = append(list, sweptLog{Range: v.View, version: v, keys: keys, written: v.View.To, first: records(list)})
	return append(list, sweptLog{Range: v.Results, version: v, keys: keys, written: written, first: records(list)})
}

// records returns the number of records in logs.
func records(list []sweptLog) int64 {
	if len(list) == 0 {
		return 0
	}
	last := &list[len(list)-1]
	return last.number(last.To)
}

// number returns the number of a record among those of all logs in the list.
func (l *sweptLog) number(at log.Offset) int64 { return l.first + int64(at-l.From) }

// sweptRow is a record of a sweptLog.
type sweptRow struct {
	key     []byte // in the target
	value   []byte
	logKey  []byte // see package output
	written bool   // see sweptLog.written
	number  int64  // see sweptLog.number
}

// rowSet has a bit for each record of a list of logs.
type rowSet []uint64

func (s rowSet) has(n int64) bool { return s[n/64]>>(n%64)&1 != 0 }

func (s rowSet) count() (n int64) {
	for _, word := range s {
		n += int64(bits.OnesCount64(word))
	}
	return n
}

// next returns the first member from n on, or a number beyond all records.
func (s rowSet) next(n int64) int64 {
	for ; n/64 < int64(len(s)); n += 64 - n%64 {
		if rest := s[n/64] >> (n % 64); rest != 0 {
			return n + int64(bits.TrailingZeros64(rest))
		}
	}
	return n
}

// stale returns the last record in the earlier logs of each key that the target may still have and that the current
// version has neither written nor withdrawn.
func (s *sweep) stale(ctx context.Context) (rowSet, error) {
	return s.lastRows(ctx, s.earlier, s.current, func(l *sweptLog, r sweptRow) bool {
		start := int64(math.MinInt64)
		if window, _, _ := output.GroupOf(r.logKey); window.Kind == codecs.Int {
			start = window.Int()
		}
		return start >= l.version.From && !(r.written && output.IsWithdrawal(r.logKey))
	})
}

// live returns the last row of each key of the current version, unless it is withdrawn.
func (s *sweep) live(ctx context.Context) (rowSet, error) {
	return s.lastRows(ctx, s.current, nil, func(_ *sweptLog, r sweptRow) bool { return !output.IsWithdrawal(r.logKey) })
}

// lastRows returns the last record of each key in the logs of, if it is wanted and the key is not in the logs except.
//
// Keys are compared by a hash of 64 bits, so a collision can only leave a record out. If the keys do not fit the
// memory, each pass over the logs handles a range of the hashes.
func (s *sweep) lastRows(
	ctx context.Context, of, except []sweptLog, wanted func(*sweptLog, sweptRow) bool,
) (rowSet, error) {
	set, seed := make(rowSet, records(of)/64+1), maphash.MakeSeed()
	last := map[uint64]int64{} // the number of a record by the hash of its key
	for low, high := uint64(0), uint64(math.MaxUint64); ; {
		err := s.scan(ctx, of, func(l *sweptLog, at log.Offset, r sweptRow) {
			switch h := maphash.Bytes(seed, r.key); {
			case h < low || h > high:
			case !wanted(l, r):
				delete(last, h)
			default:
				if last[h] = l.number(at); len(last) > s.most {
					high = low + (high-low)/2
					maps.DeleteFunc(last, func(h uint64, _ int64) bool { return h > high })
				}
			}
		})
		if err == nil && len(last) > 0 {
			err = s.scan(ctx, except, func(_ *sweptLog, _ log.Offset, r sweptRow) { delete(last, maphash.Bytes(seed, r.key)) })
		}
		for _, n := range last {
			set[n/64] |= 1 << (n % 64)
		}
		if err != nil || high == math.MaxUint64 {
			return set, err
		}
		clear(last)
		low, high = high+1, high+1+min(high-low, math.MaxUint64-high-1)
	}
}

// scan calls row for all records of logs that have a key in the target.
func (s *sweep) scan(ctx context.Context, list []sweptLog, row func(*sweptLog, log.Offset, sweptRow)) (err error) {
	for i := range list {
		l := &list[i]
		for at := l.From; at < l.To; {
			if at, err = s.read(ctx, l, at, func(at log.Offset, r sweptRow) { row(l, at, r) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// maxReads ends a batch of records that are far apart, so that a transaction of the target is not idle for long.
const maxReads = 64

// each calls take with the records of a set, in batches that belong to one version. take owns them.
func (s *sweep) each(ctx context.Context, list []sweptLog, set rowSet, take func(*Version, []sweptRow) error) error {
	for i := range list {
		l := &list[i]
		var rows []sweptRow
		size, reads := 0, 0
		add := func(at log.Offset, r sweptRow) {
			if set.has(l.number(at)) {
				r.key, r.value, r.logKey = bytes.Clone(r.key), bytes.Clone(r.value), bytes.Clone(r.logKey)
				rows = append(rows, r)
				size += len(r.key) + len(r.value)
			}
		}
		next := func(at log.Offset) log.Offset { return at + log.Offset(set.next(l.number(at))-l.number(at)) }
		for at := next(l.From); at < l.To; {
			end, err := s.read(ctx, l, at, add)
			if err != nil {
				return err
			}
			at, reads = next(end), reads+1
			if len(rows) == 0 || at < l.To && len(rows) < batchRows && size < batchBytes && reads < maxReads {
				continue
			}
			if err := take(l.version, rows); err != nil {
				return err
			}
			rows, size, reads = nil, 0, 0
		}
	}
	return nil
}

// read calls row for a batch of records from an offset on, except those without a key in the target, and returns the
// offset after the batch. A row is valid only during the call.
func (s *sweep) read(
	ctx context.Context, l *sweptLog, from log.Offset, row func(log.Offset, sweptRow),
) (end log.Offset, err error) {
	if ctx.Err() != nil {
		return from, context.Cause(ctx)
	}
	end, err = output.Scan(s.logs, l.Topic, from, min(l.To, from+batchRows), batchBytes, &s.buf,
		func(first log.Offset, values, logKeys [][]byte) {
			keys := l.keys
			if keys == nil {
				keys = groupKeys(logKeys)
			}
			keys.decode(values)
			for i, value := range values {
				at := first + log.Offset(i)
				if key, err := keys.key(i); err == nil && key != nil {
					row(at, sweptRow{key, value, logKeys[i], at < l.written, l.number(at)})
				}
			}
		})
	if err == nil && end == from {
		err = errShort(l.Topic, end, l.To)
	}
	return end, err
}

// eachStale calls take with the stale keys, like each.
func (s *sweep) eachStale(ctx context.Context, take func(*Version, []sweptRow) error) error {
	set, err := s.stale(ctx)
	if err != nil {
		return err
	}
	return s.each(ctx, s.earlier, set, take)
}
