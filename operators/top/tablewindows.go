package top

import (
	"encoding/binary"

	"leat/dataflow"
	"leat/internal/headroom"
	"leat/operators/internal/entry"
)

// With Rows.Windowed, each window has rankings of its own, whose keys begin with the end of the window. When the
// watermark reaches it, the first rows are emitted as final ones, and the rankings are deleted. That may take several
// epochs, so Table.open counts the rows of each ranking that have been emitted and deleted.

// noteOpen records that a ranking of a window has rows.
func (t *Table) noteOpen(per []byte) {
	if _, found := t.open.Get(nil, per); !found {
		t.open.Insert(nil, per, nil)
		t.due = min(t.due, entry.ReadTime(per))
	}
}

// closeWindows is OnWatermark for rankings of windows.
func (t *Table) closeWindows(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	e := &t.emitting
	if !e.final {
		if w < t.due || t.open.Len() == 0 {
			return true, nil
		}
		e.forget()
	}
	switch {
	case t.outdated:
		t.rerank()
		dataflow.Worked(out)
		return false, nil
	case len(e.ops) == 0 && len(e.rankings) == 0:
		t.decideClosed(w)
		if !e.final {
			return true, nil
		}
	}
	if len(e.ops) > 0 {
		if sent, err := t.emit(out); !sent {
			return false, err
		}
	}
	for budget := maxDecided; len(e.ops) == 0 && len(e.rankings) > 0 && budget > 0; {
		if budget -= t.purge(e.rankings[0], budget); budget > 0 {
			e.rankings = e.rankings[1:]
		}
	}
	t.stamp()
	dataflow.Worked(out)
	return false, nil
}

// decideClosed is like decide for the next rankings of windows that end at w or earlier. It lists all their first rows.
func (t *Table) decideClosed(w dataflow.Time) {
	e := &t.emitting
	if e.from == nil {
		e.from = entry.AppendTime(nil, t.due)
	}
	var rows []groupOp
	work, due := 0, dataflow.MaxTime
	for per, value := range t.open.Scan(nil, e.from) {
		if due = entry.ReadTime(per); due > w {
			break
		}
		e.final, e.from = true, per
		before, seen := len(rows), 0
		rows, seen = t.compareFirst(rows, per, value)
		if !t.compareWritten(per) {
			rows = rows[:before]
			break
		}
		e.rankings = append(e.rankings, per)
		if work += 1 + seen; work+len(e.ops) >= maxDecided {
			break
		}
	}
	if e.ops = append(headroom.Grow(e.ops, len(rows)), rows...); len(e.ops) == 0 && len(e.rankings) == 0 {
		e.forget()
		t.due = due
	}
}

// emittedFinal deletes a group whose final row has been emitted.
func (t *Table) emittedFinal(key []byte, g group) {
	if t.dirty.Len() > 0 { // OnChanges must not take the remaining groups for the first ones
		t.dirty.Delete(nil, g.per)
	}
	t.order.Delete(g.per, t.memberOf(key, g))
	t.groups.Delete(key)
	if g.is(written) {
		t.written.Delete(g.per, key)
	}
	value, _ := t.open.Get(nil, g.per)
	emitted, _ := binary.Uvarint(value)
	t.value = binary.AppendUvarint(t.value[:0], emitted+1)
	if t.Ties {
		t.value = append(t.value, g.rank...)
	}
	t.open.Put(nil, g.per, t.value)
}

// purge deletes what is left of a ranking whose first rows have been emitted, and returns how much work that was. If it
// is less than most, the ranking is gone.
func (t *Table) purge(per []byte, most int) (work int) {
	t.listed = t.listed[:0]
	for member, value := range t.order.Scan(per, nil) {
		if t.listed = append(t.listed, [2][]byte{member, value}); len(t.listed) == most {
			break
		}
	}
	for _, e := range t.listed {
		key, _ := decodePlace(e[0], e[1])
		t.order.Delete(per, e[0])
		t.groups.Delete(key)
	}
	clear(t.listed)
	if work = len(t.listed); work == most {
		return work
	}
	work += 1 + t.removeFinals(per)
	t.open.Delete(nil, per)
	if t.dirty.Len() > 0 {
		t.dirty.Delete(nil, per)
	}
	return min(work, most-1)
}

// NextWatermark implements dataflow.Waiter.
func (t *Table) NextWatermark() dataflow.Time {
	if !t.rows.Windowed || t.open.Len() == 0 {
		return dataflow.MaxTime
	}
	return t.due
}
