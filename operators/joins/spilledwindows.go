package joins

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/blocks"
	"leat/operators/internal/entry"
)

// spilledWindows is the matcher of a join within windows. It sorts the rows of each window by the hashes of their keys.
// When the window closes, it reads them in that order, and joins as many keys at a time as the workbench takes. It
// never looks a key up.
//
// The rows are in the list 'w':
//
//	key    the start of the window; the high half of the hash of the key, u32 BE; the rank
//	value  see settings.appendContents
type spilledWindows struct {
	*Join
	rows  *blocks.Queue
	bench workbench
	start dataflow.Time // of the window that the workbench has

	taken  []windowRecord   // of one bucket; neither the workbench nor copies has them
	loaded []byte           // key of the last record on the workbench
	hot    *hotBucket       // the bucket that follows those on the workbench; nil if it is not hot
	copies [2]*blocks.Queue // by side, see hotBucket
}

// windowRecord is a record of the list.
type windowRecord struct{ key, contents []byte }

// bucketBytes is the length of the part of a key that all rows with the same window and join key have in common.
const bucketBytes = 8 + 4

func newSpilledWindows(j *Join) *spilledWindows {
	m := &spilledWindows{Join: j, rows: j.disk.lists.Queue([]byte{'w'})}
	m.bench.init(j)
	for side := range m.copies {
		m.copies[side] = j.disk.lists.Queue(copyList(side))
	}
	return m
}

func (m *spilledWindows) spaces() []*keyed.Space { return nil }

func (m *spilledWindows) isBusy() bool { return m.bench.busy || m.hot != nil }

func (m *spilledWindows) expire(dataflow.Time) (worked bool) {
	m.bench.free()
	return m.discardCopies()
}

// discardCopies removes some of what a hotBucket has left, and reports whether there was anything.
func (m *spilledWindows) discardCopies() (some bool) {
	all := func([]byte) bool { return true }
	return m.copies[Left].Discard(all) || m.copies[Right].Discard(all)
}

// bucketed is the place of a row in the list.
type bucketed struct {
	start dataflow.Time
	hash  uint32
	row   uint32
}

func (m *spilledWindows) add(rows []rowView) {
	order := make([]bucketed, len(rows))
	start, end := dataflow.MaxTime, dataflow.MinTime
	for i := range rows {
		r := &rows[i]
		if r.t < start || r.t >= end {
			start, end = m.reach.window(r.t)
		}
		hash := uint64(r.offset) * 0x9E3779B97F4A7C15 // rows that cannot match need not be read together
		if len(r.key) > 0 {
			hash = codecs.KeyHash(r.key)
		}
		order[i] = bucketed{start, uint32(hash >> 32), uint32(i)}
	}
	slices.SortFunc(order, func(x, y bucketed) int {
		switch {
		case x.start != y.start:
			return cmp.Compare(x.start, y.start)
		case x.hash != y.hash:
			return cmp.Compare(x.hash, y.hash)
		}
		return compareRows(rows[x.row], rows[y.row])
	})
	d := &m.disk
	for _, at := range order {
		r := &rows[at.row]
		d.key = r.appendRank(binary.BigEndian.AppendUint32(entry.AppendTime(d.key[:0], at.start), at.hash))
		d.value = m.appendContents(d.value[:0], r)
		m.rows.Add(d.key, d.value)
	}
	m.rows.EndRun()
}

func (m *spilledWindows) complete(final dataflow.Time) dataflow.Time {
	if m.isBusy() {
		return m.start
	}
	if key, found := m.rows.Unpurged(); found {
		return min(final, entry.ReadTime(bucketOfKey(key)))
	}
	return min(final, firstTime(m.rows))
}

func (m *spilledWindows) step(final dataflow.Time) {
	switch {
	case m.bench.busy:
		m.work()
	case m.hot != nil:
		if m.hot.advance() {
			m.hot = nil
		}
	case m.rows.Purge(), m.discardCopies():
	default:
		m.start = firstTime(m.rows)
		m.load()
		if m.loaded != nil {
			m.bench.begin(m.start, final)
			m.work()
		}
	}
}

// work lets the workbench take a step, and releases its rows after the last one.
func (m *spilledWindows) work() {
	m.bench.work()
	if !m.bench.busy {
		m.rows.ReleaseUpTo(m.loaded)
		m.loaded = nil
		m.tally.unreported.take(&m.bench.owner.unmatched)
	}
}

// load fills the workbench with the next buckets of a window. It stops at a hot one.
func (m *spilledWindows) load() {
	for !m.bench.isFull() {
		key, _, found := m.rows.First()
		if !found || entry.ReadTime(bucketOfKey(key)) != m.start {
			break
		}
		if !m.takeBucket(bucketOfKey(key), m.disk.hotBytes) {
			m.hot = &hotBucket{spilledWindows: m}
			return
		}
		for _, record := range m.taken {
			r := m.rowOf(record)
			m.bench.add(&r)
			m.countSpilled(&m.bench.owner.unmatched, &r)
			m.loaded = record.key
		}
	}
	m.taken = nil
}

// takeBucket replaces m.taken with the next records of a bucket, up to about limit bytes of memory. It reports whether
// the bucket has no further ones.
func (m *spilledWindows) takeBucket(bucket []byte, limit int) (ended bool) {
	clear(m.taken)
	m.taken = m.taken[:0]
	for size := 0; ; m.rows.Take() {
		key, contents, _ := m.rows.First()
		if !bytes.HasPrefix(key, bucket) {
			return true
		}
		if size >= limit {
			return false
		}
		m.taken, size = append(m.taken, windowRecord{key, contents}), size+loadedRowBytes+len(contents)
	}
}

func bucketOfKey(key []byte) []byte {
	if len(key) != bucketBytes+rankBytes {
		keyed.Fail(entry.ErrDamaged)
	}
	return key[:bucketBytes]
}

func (m *spilledWindows) rowOf(r windowRecord) rowView {
	return m.readRow(r.key[len(bucketOfKey(r.key)):], r.contents)
}
