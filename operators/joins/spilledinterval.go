package joins

import (
	"bytes"
	"slices"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/blocks"
	"leat/operators/internal/entry"
)

// spilledInterval is the matcher of a join within an interval. Each joined row is due to one of its rows: the later
// one, or the left one if both have the same time. The matcher takes the next rows in the order of time, looks up their
// partners together, and lets the workbench make the joined rows that are due to them.
//
// The list 'd' has the rows that have not been joined, see Join.addByTime. The index has those that may be partners.
type spilledInterval struct {
	*Join
	due     *blocks.Queue
	index   *rowIndex
	matched *markSet // of the rows in the overflow of the index
	bench   workbench
	hot     *hotJoin  // of the key that follows those on the workbench; nil if there is none
	found   []rowView // buffer of loadKey

	// The rows that have been taken from due and have not been released.
	taken rankRange
	left  []rowView  // those of them that the workbench has not had, by key
	tried sideCounts // is reported when they are released

	pace pace
}

// rankRange has the rows from one rank to another, both included.
type rankRange struct{ first, last rowView }

// takenRowsPerStep is how many rows a step takes at most.
const takenRowsPerStep = 8 << 10

// pace limits how many rows are taken together. Their joined rows wait on disk until all have been made, and each row
// of a hot key may have a great many.
type pace struct {
	limit int
	rows  int   // how many were taken last
	added int64 // disk.added at that time
}

const (
	firstTakenRows = 64
	// waitingPieces is about how many pieces of joined rows should wait, see disk.pieceBytes.
	waitingPieces = 32
)

// adjust sets the limit from the size of the joined rows of the last rows.
func (p *pace) adjust(d *disk) {
	if p.rows == 0 {
		p.limit = firstTakenRows
		return
	}
	fitting := int64(p.rows) * waitingPieces * int64(d.pieceBytes()) / max(1, d.added-p.added)
	p.limit = int(max(1, min(fitting, 4*int64(p.limit), takenRowsPerStep)))
}

func newSpilledInterval(j *Join) *spilledInterval {
	lists := j.disk.lists
	m := &spilledInterval{Join: j, due: lists.Queue([]byte{'d'}), matched: newMarkSet(&j.settings)}
	m.index = newRowIndex(&j.settings, lists, m.matched)
	m.bench.init(j)
	m.bench.owner.only = &m.taken
	m.bench.owner.onMark = m.mark
	return m
}

func (m *spilledInterval) spaces() []*keyed.Space {
	return append([]*keyed.Space{&m.index.overflow.rows.Space, &m.matched.pages.Space}, m.index.newerSpaces()...)
}

// mark is called for the rows of a pair, perhaps repeatedly.
func (m *spilledInterval) mark(r rowView) {
	if m.index.markCopy(r) {
		m.tally.unreported[r.lane.side]--
	}
}

func (m *spilledInterval) isBusy() bool { return m.bench.busy || m.hot != nil || len(m.left) > 0 }

// isPartner reports whether rows of the other side look for those of a side. A semi or an anti join emits only left
// rows.
func (m *spilledInterval) isPartner(side int) bool { return side == Right || m.existence == Pairs }

func (m *spilledInterval) add(rows []rowView) {
	slices.SortFunc(rows, compareRows)
	for i := range rows {
		if r := &rows[i]; len(r.key) > 0 && m.isPartner(r.lane.side) {
			m.index.insert(r)
		}
	}
	m.index.endRun()
	m.addByTime(m.due, slices.DeleteFunc(rows, func(r rowView) bool {
		return r.t < m.progress.t || !m.isPartner(1-r.lane.side)
	}))
}

func (m *spilledInterval) complete(final dataflow.Time) dataflow.Time {
	switch {
	case len(m.left) > 0 || m.hot != nil:
		return m.taken.first.t
	case m.bench.busy: // it has the last of the keys, and makes their joined rows in order
		return max(m.taken.first.t, m.bench.complete())
	}
	return min(final, firstTime(m.due))
}

func (m *spilledInterval) step(final dataflow.Time) {
	if !m.isBusy() {
		m.take(final)
	}
	if !m.bench.busy && m.hot == nil {
		m.load()
		m.bench.begin(m.taken.first.t, m.taken.last.t.Plus(1))
	}
	if m.bench.busy {
		m.bench.work()
	} else if m.hot.step() {
		m.hot = nil
	}
	m.index.endRun()
	for side, rows := range m.matched.apply(marked) {
		m.tally.unreported[side] -= rows
	}
	if !m.isBusy() {
		m.due.Release()
		m.tally.unreported.take(&m.tried)
	}
}

// take takes the next rows before final.
func (m *spilledInterval) take(final dataflow.Time) {
	m.left = nil
	m.pace.adjust(&m.disk)
	for size := 0; len(m.left) < m.pace.limit && size < stepBytes/2 && firstTime(m.due) < final; m.due.Take() {
		rank, contents, _ := m.due.First()
		m.left, size = append(m.left, m.readRow(rank, contents)), size+len(contents)
		m.countSpilled(&m.tried, &m.left[len(m.left)-1])
	}
	m.pace.rows, m.pace.added = len(m.left), m.disk.added
	m.taken = rankRange{m.left[0], m.left[len(m.left)-1]}
	slices.SortFunc(m.left, func(x, y rowView) int { return bytes.Compare(x.key, y.key) })
}

// load fills the workbench with the rows of the next keys. It stops at a hot key.
func (m *spilledInterval) load() {
	for fetched := 0; len(m.left) > 0 && !m.bench.isFull() && !m.index.hasReadEnough() && m.hot == nil; {
		if fetched <= 0 {
			fetched = min(len(m.left), keyed.PrefetchedKeys)
			m.index.fetchPartners(m.left[:fetched])
		}
		key, n := m.left[0].key, 1
		for n < len(m.left) && bytes.Equal(m.left[n].key, key) {
			n++
		}
		if rows := m.left[:n]; !m.loadKey(key, rows) {
			slices.SortFunc(rows, compareRows)
			m.hot = newHotJoin(m.Join, hotInterval{m.index, rows}, func(r rowView) {
				r.key = key // a piece does not keep it
				m.mark(r)
			})
		}
		m.left, fetched = m.left[n:], fetched-n
	}
}

// loadKey adds the rows that have been taken for a key, and those that they may be joined to. If those are too
// large, it adds nothing.
func (m *spilledInterval) loadKey(key []byte, rows []rowView) (fits bool) {
	defer func() { m.found = slices.Delete(m.found, 0, len(m.found)) }()
	var needs [2]bool
	for i := 0; i < len(rows) && len(key) > 0; i++ {
		side := rows[i].lane.side
		needs[1-side] = true
		needs[Right] = needs[Right] || m.once // a left row may already be joined to an earlier right row
	}
	size := 0
	for side, needed := range needs {
		if !needed {
			continue
		}
		var from [8]byte
		entry.AppendTime(from[:0], m.reach.needed(side, m.taken.first.t))
		_, to := m.reach.span(1-side, m.taken.last.t)
		m.index.scan(side, key, from[:], to, func(r rowView) bool {
			m.found, size = append(m.found, r), size+r.loadedBytes()
			return size <= m.disk.hotBytes
		})
		if size > m.disk.hotBytes {
			return false
		}
	}
	for i := range m.found {
		m.bench.add(&m.found[i])
	}
	for i := range rows {
		if !needs[rows[i].lane.side] { // otherwise it has come from the index
			m.bench.add(&rows[i])
		}
	}
	return true
}

// has reports whether the joined row of two slots of an owner, -1 for none, is due to a row in the range.
func (r *rankRange) has(o *owner, left, right int64) bool {
	side, slot := Left, left
	if left < 0 || right >= 0 && o.existence == Pairs && o.sides[Right].row(right).t > o.sides[Left].row(left).t {
		side, slot = Right, right
	}
	listed := o.sides[side].row(slot)
	if listed.t > r.first.t && listed.t < r.last.t {
		return true
	}
	row := listed.chunk.view(listed.i)
	return compareRows(r.first, row) <= 0 && compareRows(row, r.last) <= 0
}

func (m *spilledInterval) expire(final dataflow.Time) (worked bool) {
	m.bench.free()
	worked = m.index.expire(final, nil)
	m.index.endRun()
	return worked
}
