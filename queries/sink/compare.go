package sink

import (
	"context"
	"hash/maphash"
	"maps"
	"math"

	"leat/log"
	"leat/queries/output"
)

// comparison selects the records that Sweep.compare compares. Its functions decide on the last record of each key.
type comparison struct {
	isCurrent func(*SweptRow) bool            // false: the current version lacks the key
	isEarlier func(*sweptLog, *SweptRow) bool // false: the earlier versions lack the key
	mayGo     func(*SweptRow) bool            // false: a key that only the earlier versions have is not reported
	rekeyed   bool                            // no earlier key equals a current one
}

// comparedRow is the last record of a key.
type comparedRow struct {
	number int64  // among the current records, or the complement of its number among the earlier ones
	hash   uint64 // of the row
}

// comparer has the keys whose hashes are in the range of one pass over the logs.
type comparer struct {
	comparison
	seed      maphash.Seed
	most      int
	low, high uint64
	last      map[uint64]comparedRow // by the hash of the key
	same      RowSet                 // the current records that equal the earlier row of their key
}

// compare returns the last earlier record of each key that the current version lacks, and the last current record of
// each key whose row differs from the earlier one. It reads each log once if the keys fit the memory, and otherwise
// once for each range of their hashes. Keys and rows are compared by hashes of 64 bits.
func (s *Sweep) compare(ctx context.Context, what comparison) (gone, differ RowSet, err error) {
	gone, differ = newRowSet(s.earlier), newRowSet(s.current)
	c := comparer{
		comparison: what, seed: maphash.MakeSeed(), most: max(1, s.most/2), high: math.MaxUint64, same: newRowSet(s.current),
	}
	c.last = make(map[uint64]comparedRow, min(int64(c.most), records(s.current)))
	for {
		if err := s.scan(ctx, s.current, c.addCurrent); err != nil {
			return gone, differ, err
		}
		if err := s.scan(ctx, s.earlier, c.addEarlier); err != nil {
			return gone, differ, err
		}
		for _, row := range c.last {
			if row.number < 0 {
				gone.add(^row.number)
			} else if !c.same.has(row.number) {
				differ.add(row.number)
			}
		}
		if c.high == math.MaxUint64 {
			return gone, differ, nil
		}
		clear(c.last)
		c.low, c.high = c.high+1, c.high+1+min(c.high-c.low, math.MaxUint64-c.high-1)
	}
}

func (c *comparer) addCurrent(_ *sweptLog, _ log.Offset, r *SweptRow) {
	switch key := maphash.Bytes(c.seed, r.Key); {
	case key < c.low || key > c.high:
	case c.isCurrent(r):
		c.put(key, comparedRow{r.Number, c.hashOf(r)})
	default:
		delete(c.last, key)
	}
}

func (c *comparer) addEarlier(l *sweptLog, _ log.Offset, r *SweptRow) {
	key := maphash.Bytes(c.seed, r.Key)
	if c.rekeyed {
		key = ^key
	}
	if key < c.low || key > c.high {
		return
	}
	isRow := c.isEarlier(l, r)
	switch row, found := c.last[key]; {
	case found && row.number >= 0:
		c.same.set(row.number, isRow && row.hash == c.hashOf(r))
	case isRow && c.mayGo(r):
		c.put(key, comparedRow{number: ^r.Number})
	case found:
		delete(c.last, key)
	}
}

// put stores the row of a key, and halves the range of the pass if there are too many keys.
func (c *comparer) put(key uint64, row comparedRow) {
	c.last[key] = row
	if len(c.last) > c.most {
		c.high = c.low + (c.high-c.low)/2
		maps.DeleteFunc(c.last, func(key uint64, _ comparedRow) bool { return key > c.high })
	}
}

func (c *comparer) hashOf(r *SweptRow) uint64 {
	hash := maphash.Bytes(c.seed, r.Value)
	if len(r.Details) > 0 {
		hash = maphash.Comparable(c.seed, [...]uint64{hash, maphash.Bytes(c.seed, r.Details)})
	}
	return hash
}

// Difference is what turns the rows of one version into those of another. Sweep.Each reads its records.
type Difference struct {
	*Sweep
	Gone   RowSet // the rows of the old version whose keys the new one lacks
	Differ RowSet // the rows of the new version that the old one lacks
}

// Compare compares the rows of two versions by their keys in the logs. Gone has no window before old.From, and Differ
// has none before next.From. If rekeyed is set, equal keys in the logs stand for different rows.
func Compare(ctx context.Context, logs output.Reader, old, next *Version, rekeyed bool) (d Difference, err error) {
	d.Sweep = &Sweep{
		logs: logs, most: maxSweptKeys, earlier: appendLogs(nil, old, nil, 0), current: appendLogs(nil, next, nil, 0),
	}
	d.Gone, d.Differ, err = d.compare(ctx, ofVersions(old, next, rekeyed))
	return d, err
}

// ofVersions returns the comparison for Compare.
func ofVersions(old, next *Version, rekeyed bool) comparison {
	return comparison{
		isCurrent: func(r *SweptRow) bool { return !output.IsWithdrawal(r.LogKey) && next.includes(r) },
		isEarlier: func(_ *sweptLog, r *SweptRow) bool { return !output.IsWithdrawal(r.LogKey) },
		mayGo:     old.includes,
		rekeyed:   rekeyed,
	}
}
