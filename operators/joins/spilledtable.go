package joins

import (
	"bytes"
	"slices"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/blocks"
	"leat/operators/internal/entry"
)

// spilledTable is the matcher of a join with a table. It takes the rows of both sides in the order of their ranks. A
// right row replaces the previous one of its key, and a left row is joined to the one that its key has at that moment.
//
//	list 'd'   the rows that have not been taken; see disk.addByTime
//	latest     the last right row of each key, a Map; and a second one for deletions, see edits.go
//	    key    the join key
//	    value  the rank and the cells
//	list 'e'   a timer for each key of these Maps
//	    key    an event time that is not after that of its row, and the join key
//
// Further rows of a key do not move its timer. Instead it is set again if it fires too early. So the state grows with
// the number of keys, not with that of their changes.
type spilledTable struct {
	*Join
	due, timers       *blocks.Queue
	latest, deletions keyed.Map

	tester *owner   // evaluates the condition
	added  [][]byte // timers that are not in the list yet
	stored []byte   // buffer
}

func newSpilledTable(j *Join) *spilledTable {
	lists := j.disk.lists
	return &spilledTable{Join: j, due: lists.Queue([]byte{'d'}), timers: lists.Queue([]byte{'e'}), tester: j.newOwner(1)}
}

func (m *spilledTable) spaces() []*keyed.Space {
	return []*keyed.Space{&m.latest.Space, &m.deletions.Space}
}

func (m *spilledTable) isBusy() bool { return false }

func (m *spilledTable) add(rows []rowView) { m.disk.addByTime(m.due, rows) }

func (m *spilledTable) complete(final dataflow.Time) dataflow.Time {
	return min(final, firstTime(m.due))
}

func (m *spilledTable) mapOf(key []byte) *keyed.Map {
	if isDeletion(key) {
		return &m.deletions
	}
	return &m.latest
}

// last returns the last right row with a key that has been taken, even if it has expired.
func (m *spilledTable) last(key []byte) (r rowView, found bool) {
	value, found := m.mapOf(key).Get(key)
	if !found {
		return r, false
	}
	r = m.readRank(value[:min(len(value), rankBytes)])
	r.key, r.cells = key, value[rankBytes:]
	return r, true
}

// latestAt implements versions.
func (m *spilledTable) latestAt(key []byte, t dataflow.Time) (r rowView, found bool) {
	if len(key) == 0 {
		return r, false
	}
	r, found = m.last(key)
	from, _ := m.reach.span(Left, t)
	return r, found && r.t >= from
}

func (m *spilledTable) step(final dataflow.Time) {
	var rows []rowView
	most := min(takenRowsPerStep, 1+int(4*stepBytes*m.latest.Len()/max(1, m.latest.Bytes())))
	if m.latest.Len() == 0 {
		most = takenRowsPerStep
	}
	for size := 0; len(rows) < most && size < stepBytes && firstTime(m.due) < final; m.due.Take() {
		rank, contents, _ := m.due.First()
		rows, size = append(rows, m.readRow(rank, contents)), size+len(contents)
	}
	m.latest.Fetch(func(yield func([]byte) bool) {
		for i := range rows {
			if key := rows[i].key; len(key) > 0 && !isDeletion(key) && !yield(key) {
				return
			}
		}
	})
	for i := range rows {
		if rows[i].lane.side == Right {
			m.apply(&rows[i])
		} else {
			m.join(&rows[i])
		}
	}
	m.disk.joined.EndRun()
	m.addTimers()
	m.due.Release()
}

// apply makes a right row the last one of its key.
func (m *spilledTable) apply(r *rowView) {
	if m.edits != nil {
		if cells, changed := m.owners[0].completed(m, r); changed {
			r.cells = cells
		}
	}
	m.stored = append(r.appendRank(m.stored[:0]), r.cells...)
	rows := m.mapOf(r.key)
	if _, found := rows.Get(r.key); !found {
		m.added = append(m.added, append(entry.AppendTime(nil, r.t), r.key...))
	}
	rows.Put(r.key, m.stored)
}

// join makes the joined row of a left row, if it has one.
func (m *spilledTable) join(l *rowView) {
	r, found := m.latestAt(l.key, l.t)
	found = found && (m.deletions.Len() == 0 || !m.tester.isDeletedIn(m, &r, l.t))
	var err error
	if found {
		found, err = m.tester.testCells(l.t, [2][]byte{l.cells, r.cells})
	}
	p := joined{t: l.t, pair: pair{l.place(), place{partition: -1}}, cells: [2][]byte{Left: l.cells}}
	switch {
	case err != nil, found && m.existence == Pairs:
		p.pair.right, p.cells[Right] = r.place(), r.cells
	case found != (m.existence == Semi), m.existence == Pairs && !m.outer[Left]:
		return
	}
	if !m.progress.covers(&p) {
		m.disk.addJoined(&p, err != nil)
	}
}

// addTimers adds the new timers to their list.
func (m *spilledTable) addTimers() {
	slices.SortFunc(m.added, bytes.Compare)
	for _, timer := range m.added {
		m.timers.Add(timer, nil)
	}
	m.timers.EndRun()
	clear(m.added)
	m.added = m.added[:0]
}

func (m *spilledTable) expire(final dataflow.Time) (worked bool) {
	var keys [][]byte
	needed := m.reach.needed(Right, final)
	for size := 0; len(keys) < takenRowsPerStep && size < stepBytes && firstTime(m.timers) < needed; m.timers.Take() {
		timer, _, _ := m.timers.First()
		keys, size = append(keys, timer[8:]), size+len(timer)+int(m.latest.Bytes()/max(1, m.latest.Len()))
	}
	if len(keys) == 0 {
		return false
	}
	m.timers.Release()
	m.latest.Fetch(slices.Values(keys))
	for _, key := range keys {
		if r, found := m.last(key); found && r.t >= needed {
			m.added = append(m.added, append(entry.AppendTime(nil, r.t), key...))
		} else {
			m.mapOf(key).Delete(key)
		}
	}
	m.addTimers()
	return true
}
