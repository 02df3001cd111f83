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
}

// bucketBytes is the length of the part of a key that all rows with the same window and join key have in common.
const bucketBytes = 8 + 4

func newSpilledWindows(j *Join) *spilledWindows {
	m := &spilledWindows{Join: j, rows: j.disk.lists.Queue([]byte{'w'})}
	m.bench.init(j)
	return m
}

func (m *spilledWindows) spaces() []*keyed.Space { return nil }

func (m *spilledWindows) isBusy() bool { return m.bench.busy }

func (m *spilledWindows) expire(dataflow.Time) (worked bool) { return false }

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
	if m.bench.busy {
		return m.start
	}
	return min(final, firstTime(m.rows))
}

func (m *spilledWindows) step(final dataflow.Time) {
	if !m.bench.busy {
		m.start = firstTime(m.rows)
		m.load()
		m.bench.begin(m.start, final)
	}
	m.bench.work()
	if !m.bench.busy {
		m.rows.Release()
		m.tally.unreported.take(&m.bench.owner.unmatched)
	}
}

// load fills the workbench with the next keys of a window.
func (m *spilledWindows) load() {
	var bucket []byte
	for key, contents, found := m.rows.First(); found; key, contents, found = m.rows.First() {
		if len(key) != bucketBytes+rankBytes {
			keyed.Fail(entry.ErrDamaged)
		}
		if entry.ReadTime(key) != m.start || m.bench.isFull() && !bytes.HasPrefix(key, bucket) {
			return
		}
		r := m.readRow(key[bucketBytes:], contents)
		m.bench.add(&r)
		m.countSpilled(&m.bench.owner.unmatched, &r)
		m.rows.Take()
		bucket = key[:bucketBytes]
	}
}
