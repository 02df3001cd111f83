package sink

import (
	"context"
	"hash/maphash"
	"maps"
	"math"
	"math/bits"
	"slices"

	"leat/codecs"
	"leat/log"
	"leat/queries/output"
)

// maxSweptKeys is the number of keys that a sweep compares in one pass over the logs. They take up to 150 MB. The state
// of a query limits its view to a few times as many.
const maxSweptKeys = 1 << 22

// Sweep finds the stale keys of a target, and its live ones, in the results of the versions of a query.
type Sweep struct {
	logs             output.Reader
	current, earlier []sweptLog // oldest first
	most             int        // maxSweptKeys, less in tests
	buf              []byte
}

// End returns the end of the results of the current version that the sweep compares.
func (s *Sweep) End() log.Offset { return s.current[len(s.current)-1].To }

// SetEnd changes End, so that a sweep that is repeated finds the same keys as the first attempt.
func (s *Sweep) SetEnd(end log.Offset) { s.current[len(s.current)-1].To = end }

// EarlierRecords returns the number of records of the earlier versions.
func (s *Sweep) EarlierRecords() int64 { return records(s.earlier) }

// sweptLog is a range of the results of a version.
type sweptLog struct {
	output.Range
	version *Version
	keys    RowKeys
	fields  *keyFields // nil unless an edit has changed the key
	written log.Offset // the sink has certainly written the records before this offset
	only    *RowSet    // if not nil, the other records are passed over
	first   int64      // number of its first record among those of all logs in its list
}

// appendLogs appends the logs of a version whose sink has written the results before an offset.
func appendLogs(list []sweptLog, v *Version, keys RowKeys, written log.Offset) []sweptLog {
	l := sweptLog{Range: v.View, version: v, keys: keys, written: v.View.To, first: records(list)}
	if v.Rekeyed != nil {
		l.fields = newKeyFields(&v.Sink)
	}
	list = append(list, l)
	l.Range, l.written, l.first = v.Results, written, records(list)
	return append(list, l)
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

// SweptRow is a record in the results of a version.
type SweptRow struct {
	Key     []byte // in the target
	Value   []byte
	Details []byte // see output.Details
	LogKey  []byte // see package output
	Headers log.Headers
	Written bool  // the sink has certainly written it
	Number  int64 // among the records of the current version, or among those of all earlier ones
}

// clone returns a copy with memory of its own, which is allocated at once.
func (r *SweptRow) clone() SweptRow {
	own := *r
	buf := make([]byte, 0, len(r.Key)+len(r.Value)+len(r.Details)+len(r.LogKey)+len(r.Headers))
	keep := func(text []byte) []byte {
		if text == nil {
			return nil
		}
		buf = append(buf, text...)
		return slices.Clip(buf[len(buf)-len(text):])
	}
	own.Key, own.Value, own.Details = keep(r.Key), keep(r.Value), keep(r.Details)
	own.LogKey, own.Headers = keep(r.LogKey), keep(r.Headers)
	return own
}

// RowSet is a set of records of the logs that a sweep compares.
type RowSet struct {
	logs  []sweptLog
	words []uint64 // a bit for each record
}

func newRowSet(of []sweptLog) RowSet { return RowSet{of, make([]uint64, records(of)/64+1)} }

func (s RowSet) has(n int64) bool { return s.words[n/64]>>(n%64)&1 != 0 }

func (s RowSet) add(n int64) { s.words[n/64] |= 1 << (n % 64) }

func (s RowSet) set(n int64, isMember bool) {
	s.words[n/64] &^= 1 << (n % 64)
	if isMember {
		s.add(n)
	}
}

// Count returns the number of records in the set.
func (s RowSet) Count() (n int64) {
	for _, word := range s.words {
		n += int64(bits.OnesCount64(word))
	}
	return n
}

// next returns the first member from n on, or a number beyond all records.
func (s RowSet) next(n int64) int64 {
	for ; n/64 < int64(len(s.words)); n += 64 - n%64 {
		if rest := s.words[n/64] >> (n % 64); rest != 0 {
			return n + int64(bits.TrailingZeros64(rest))
		}
	}
	return n
}

// Stale returns the last record in the earlier logs of each key that the target may still have and that the current
// version has neither written nor withdrawn.
func (s *Sweep) Stale(ctx context.Context) (RowSet, error) {
	if err := s.findLatest(ctx, s.current); err != nil {
		return RowSet{}, err
	}
	return s.lastRows(ctx, s.earlier, s.current, func(l *sweptLog, r *SweptRow) bool {
		return l.version.includes(r) && !(r.Written && output.IsWithdrawal(r.LogKey))
	})
}

// includes reports whether the window of a row begins at v.From or later.
func (v *Version) includes(r *SweptRow) bool {
	if v.From == math.MinInt64 {
		return true
	}
	window, _, _ := output.GroupOf(r.LogKey)
	return window.Kind == codecs.Int && window.Int() >= v.From
}

// Live returns the last row of each key of the current version, unless it is withdrawn.
func (s *Sweep) Live(ctx context.Context) (RowSet, error) {
	if err := s.findLatest(ctx, s.current); err != nil {
		return RowSet{}, err
	}
	return s.lastRows(ctx, s.current, nil, func(_ *sweptLog, r *SweptRow) bool { return !output.IsWithdrawal(r.LogKey) })
}

// findLatest makes scans of the logs of a version pass over the records that their groups have replaced, if the version
// has been reshaped.
func (s *Sweep) findLatest(ctx context.Context, list []sweptLog) error {
	if len(list) == 0 || !list[0].version.Reshaped || list[0].only != nil {
		return nil
	}
	byGroup := slices.Clone(list)
	for i := range byGroup {
		byGroup[i].keys, byGroup[i].fields = nil, nil
	}
	latest, err := s.lastRows(ctx, byGroup, nil, func(*sweptLog, *SweptRow) bool { return true })
	if err != nil {
		return err
	}
	for i := range list {
		list[i].only = &latest
	}
	return nil
}

// lastRows returns the last record of each key in the logs of, if it is wanted and the key is not in the logs except.
//
// Keys are compared by a hash of 64 bits, so a collision can only leave a record out. If the keys do not fit the
// memory, each pass over the logs handles a range of the hashes.
func (s *Sweep) lastRows(
	ctx context.Context, of, except []sweptLog, wanted func(*sweptLog, *SweptRow) bool,
) (RowSet, error) {
	set, seed := newRowSet(of), maphash.MakeSeed()
	last := map[uint64]int64{} // the number of a record by the hash of its key
	for low, high := uint64(0), uint64(math.MaxUint64); ; {
		err := s.scan(ctx, of, func(l *sweptLog, at log.Offset, r *SweptRow) {
			switch h := maphash.Bytes(seed, r.Key); {
			case h < low || h > high:
			case !wanted(l, r):
				delete(last, h)
			default:
				last[h] = l.number(at)
				if len(last) > s.most {
					high = low + (high-low)/2
					maps.DeleteFunc(last, func(h uint64, _ int64) bool { return h > high })
				}
			}
		})
		if err == nil && len(last) > 0 {
			err = s.scan(ctx, except, func(_ *sweptLog, _ log.Offset, r *SweptRow) { delete(last, maphash.Bytes(seed, r.Key)) })
		}
		for _, n := range last {
			set.add(n)
		}
		if err != nil || high == math.MaxUint64 {
			return set, err
		}
		clear(last)
		low, high = high+1, high+1+min(high-low, math.MaxUint64-high-1)
	}
}

// scan calls row for all records of logs that have a key in the target.
func (s *Sweep) scan(ctx context.Context, list []sweptLog, row func(*sweptLog, log.Offset, *SweptRow)) (err error) {
	for i := range list {
		l := &list[i]
		for at := l.From; at < l.To; {
			if at, err = s.read(ctx, l, at, func(at log.Offset, r *SweptRow) { row(l, at, r) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// maxReads ends a batch of records that are far apart, so that a transaction of the target is not idle for long.
const maxReads = 64

// Each calls take with the records of a set, in batches that belong to one version. take owns them.
func (s *Sweep) Each(ctx context.Context, set RowSet, take func(*Version, []SweptRow) error) error {
	for i := range set.logs {
		l := &set.logs[i]
		var rows []SweptRow
		size, reads := 0, 0
		add := func(at log.Offset, r *SweptRow) {
			if set.has(l.number(at)) {
				rows = append(rows, r.clone())
				size += len(r.Key) + len(r.Value)
			}
		}
		next := func(at log.Offset) log.Offset { return at + log.Offset(set.next(l.number(at))-l.number(at)) }
		for at := next(l.From); at < l.To; {
			end, err := s.read(ctx, l, at, add)
			if err != nil {
				return err
			}
			at, reads = next(end), reads+1
			if len(rows) == 0 || at < l.To && len(rows) < BatchRows && size < BatchBytes && reads < maxReads {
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
func (s *Sweep) read(
	ctx context.Context, l *sweptLog, from log.Offset, row func(log.Offset, *SweptRow),
) (end log.Offset, err error) {
	if ctx.Err() != nil {
		return from, context.Cause(ctx)
	}
	var headers []log.Headers
	var r SweptRow
	end, err = output.ScanHeaders(s.logs, l.Topic, from, min(l.To, from+BatchRows), BatchBytes, &s.buf, &headers,
		func(first log.Offset, values, logKeys [][]byte) {
			keys := l.decode(values, logKeys, headers)
			l.fields.decode(values)
			for i, value := range values {
				at := first + log.Offset(i)
				if l.only != nil && !l.only.has(l.number(at)) || l.fields.isKeyless(i) {
					continue
				}
				if key, err := keys.Key(i); err == nil && key != nil {
					r = SweptRow{key, value, output.Details(headers[i]), logKeys[i], headers[i], at < l.written, l.number(at)}
					row(at, &r)
				}
			}
		})
	if err == nil && end == from {
		err = ErrShort(l.Topic, end, l.To)
	}
	return end, err
}

// decode returns the keys that some records have in the target.
func (l *sweptLog) decode(values, logKeys [][]byte, headers []log.Headers) RowKeys {
	keys := l.keys
	if l.version.Sink.KeptKey == KeyInIdentity {
		translator, _ := keys.(KeyTranslator)
		keys = identityKeys{logKeys, translator}
	} else if keys == nil {
		keys = groupKeys(logKeys)
	}
	if l.version.Sink.KeysNeedDetails() {
		keys.Decode(WithDetails(values, headers))
	} else {
		keys.Decode(values)
	}
	return keys
}

// EachStale calls take with the stale keys, like Each.
func (s *Sweep) EachStale(ctx context.Context, take func(*Version, []SweptRow) error) error {
	set, err := s.Stale(ctx)
	if err != nil {
		return err
	}
	return s.Each(ctx, set, take)
}
