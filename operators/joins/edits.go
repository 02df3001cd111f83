package joins

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/internal/entry"
	"leat/operators/tables"
)

// A deletion in a table is a right row of its own, without cells. Its key is deletionMark and the name of the rows that
// it deletes, and that of a truncation is truncationMark; no canonical key begins with these. A left row that finds a
// right row then looks for the latest deletion of that row's name. So a deletion needs no join key, and it expires with
// the rows before it.
const (
	truncationMark = 0xFD
	deletionMark   = 0xFE
)

// Edits connects a join with the operators that read its table.
type Edits struct {
	Versions  *tables.Versions
	Times     *operators.EventTime
	OrderBits int // by which dataflow.Batch.Order of a row is the offset of its record shifted to the left
}

// note is what a right row has after its cells. Most rows have none.
type note struct {
	postponed bool          // see laterows.go
	ownTime   dataflow.Time // of a postponed row
	name      []byte        // see tables.Edit; empty if it is that of the join key
	position  debezium.Position
	oldKey    []byte
	unchanged []codecs.Path
}

func (n *note) appendTo(dst []byte) []byte {
	if n.postponed {
		dst = appendOwnTime(dst, n.ownTime)
	}
	if len(n.name) == 0 && n.position == (debezium.Position{}) && n.unchanged == nil {
		return dst
	}
	dst = binary.AppendUvarint(binary.AppendUvarint(entry.AppendSized(dst, n.name), n.position.Micros), n.position.Log)
	if n.unchanged == nil {
		return dst
	}
	return entry.AppendPaths(entry.AppendSized(dst, n.oldKey), n.unchanged)
}

func readNote(r *entry.Reader) (n note) {
	n.ownTime, n.postponed = readOwnTime(r)
	if len(r.Src) > 0 {
		n.name, n.position = r.Sized(), debezium.Position{Micros: r.Uvarint(), Log: r.Uvarint()}
	}
	if len(r.Src) > 0 {
		n.oldKey, n.unchanged = r.Sized(), r.Paths()
	}
	return n
}

func isDeletion(key []byte) bool { return len(key) > 0 && key[0] >= truncationMark }

// noteOf returns the note of a right row.
func (o *owner) noteOf(row *rowView) note {
	r := o.afterCells(row)
	return readNote(&r)
}

// afterCells returns a reader at the note of a right row.
func (s *settings) afterCells(row *rowView) entry.Reader {
	r := entry.Reader{Src: row.cells}
	if !isDeletion(row.key) {
		for range s.cells[Right] {
			r.Value()
		}
	}
	return r
}

// timedEdits returns the edits of a batch of the table. A deletion is never late: if its time is before the watermark
// that its partition has at its offset, it counts from there on.
func (o *owner) timedEdits(b *dataflow.Batch) []tables.Edit {
	edits, rows := o.edits.Versions.Edits(b.Source), b.Selected
	for i := range edits {
		for len(rows) > 0 && b.Offsets[rows[0]] < edits[i].Offset {
			rows = rows[1:]
		}
		if len(rows) > 0 {
			edits[i].Time = max(edits[i].Time, b.Watermarks[rows[0]])
		} else {
			edits[i].Time = max(edits[i].Time, o.edits.Times.Watermark(b.Source))
		}
	}
	return edits
}

// addDeletions adds the deletions among the edits of a source. Those that have their append times move the watermark,
// as rows do.
func (o *owner) addDeletions(s *share, source int) {
	for _, e := range o.edits.Versions.Edits(source) {
		if !e.Deletes && !e.Truncates || len(e.Name) >= operators.MaxKeyBytes {
			continue
		}
		c := s.open()
		data := append(c.data, truncationMark)
		if e.Deletes {
			data = append(append(c.data, deletionMark), e.Name...)
		}
		s.add(c, e.Time, e.Offset<<o.edits.OrderBits, len(data), (&note{position: e.Position}).appendTo(data))
		times := o.edits.Times
		if !o.edits.Versions.HasEventTime {
			times.SetHighest(source, max(times.Highest(source), e.Appended))
		}
	}
}

// appendNote appends the note of a row with a canonical key.
func (s *share) appendNote(dst, key []byte, e *tables.Edit) []byte {
	n := note{name: e.Name, position: e.Position, oldKey: e.OldKey, unchanged: e.Unchanged}
	if len(n.name) > 0 {
		if s.name = tables.AppendRowName(s.name[:0], key); bytes.Equal(s.name, n.name) {
			n.name = nil
		}
	}
	s.unchanged = s.unchanged || n.unchanged != nil
	return n.appendTo(dst)
}

// versions finds the rows of a table and its deletions, in memory or on disk.
type versions interface {
	// latestAt returns the last row with a key up to t, unless it has expired at t. t must not decrease from call to call.
	latestAt(key []byte, t dataflow.Time) (r rowView, found bool)
	// last returns the row with a key that has been added last, even if it has expired.
	last(key []byte) (r rowView, found bool)
}

func (o *owner) latestAt(key []byte, t dataflow.Time) (r rowView, found bool) {
	return o.rightRow(o.latest(o.lookup(key), t))
}

func (o *owner) last(key []byte) (r rowView, found bool) {
	id := o.lookup(key)
	if id == noKey {
		return r, false
	}
	return o.rightRow(o.index.keys[id].last[Right])
}

// rightRow returns the row in a slot, which may be -1.
func (o *owner) rightRow(slot int64) (r rowView, found bool) {
	if slot < 0 {
		return r, false
	}
	listed := o.sides[Right].row(slot)
	return listed.chunk.view(listed.i), true
}

// isDeleted reports whether the right row in a slot has been deleted up to t. t must not decrease from call to call.
func (o *owner) isDeleted(slot int64, t dataflow.Time) bool {
	if !o.deletes {
		return false
	}
	row, _ := o.rightRow(slot)
	return o.isDeletedIn(o, &row, t)
}

// isDeletedIn is isDeleted for any row of a table.
func (o *owner) isDeletedIn(table versions, row *rowView, t dataflow.Time) bool {
	n := o.noteOf(row)
	o.key = append(append(o.key[:0], deletionMark), n.name...)
	if len(n.name) == 0 {
		o.key = tables.AppendRowName(o.key, row.key)
	}
	name := len(o.key)
	o.key = append(o.key, truncationMark)
	for _, key := range [][]byte{o.key[:name], o.key[name:]} {
		deletion, found := table.latestAt(key, t)
		if !found {
			continue
		}
		// The order in the log counts, because the time of a deletion may come from another clock than those of rows.
		order := cmp.Compare(row.offset, deletion.offset)
		if row.lane.number != deletion.lane.number {
			own := *row
			own.t = o.ownTime(row)
			order = cmp.Or(n.position.Compare(o.noteOf(&deletion).position), compareRows(own, deletion))
		}
		if order < 0 {
			return true
		}
	}
	return false
}

// appendVersions adds rows and deletions of the table to the lists.
func (o *owner) appendVersions(rows []waitingRow) {
	for i := range rows {
		w := &rows[i]
		if o.hasPostponed.Load() && o.isOutdated(o, w.chunk.view(w.i)) {
			w.chunk.remove(w.i)
			continue
		}
		o.deletes = o.deletes || isDeletion(w.chunk.keyOf(w.i))
		if w.chunk.share.unchanged {
			o.complete(w)
		}
		o.append(Right, w, indexHash(w.chunk.keyOf(w.i)))
	}
}

// complete replaces a right row that has unchanged columns by one with the values of the previous row. It is called
// just before the row is added to the lists.
func (o *owner) complete(w *waitingRow) {
	row, s := w.chunk.view(w.i), w.chunk.share
	cells, changed := o.completed(o, &row)
	if !changed {
		return
	}
	c, i := s.put(w.t, row.offset, row.key, cells)
	s.written += c.rows[i].logged()
	w.chunk.remove(w.i)
	w.chunk, w.i = c, i
}

// completed returns the cells of a right row with the values of the previous one, if it has unchanged columns.
func (o *owner) completed(table versions, row *rowView) (cells []byte, changed bool) {
	n := o.noteOf(row)
	if n.unchanged == nil {
		return nil, false
	}
	values := o.valuesOf(row)
	if old, found := o.previous(table, row, &n); found {
		from := o.valuesOf(&old)
		for _, column := range n.unchanged {
			debezium.CopyColumn(o.cellPaths, values, from, column)
		}
	} else if row.t >= o.progress.t { // otherwise it has been restored, and was completed before
		for _, column := range n.unchanged {
			if o.unknown == nil && debezium.Reads(o.cellPaths, column) {
				o.unknown = tables.UnknownValue(o.edits.Versions.Topic, column)
			}
		}
	}
	for _, v := range values {
		cells = entry.AppendValue(cells, v)
	}
	n.unchanged = nil
	return n.appendTo(cells), true
}

// previous returns the row that a right row with a note replaces, unless that has expired.
func (o *owner) previous(table versions, row *rowView, n *note) (old rowView, found bool) {
	key := row.key
	if len(n.oldKey) > 0 {
		key = n.oldKey
	}
	old, found = table.last(key)
	if !found {
		return old, false
	}
	name := o.noteOf(&old).name
	from, _ := o.reach.span(Left, row.t)
	return old, o.ownTime(&old) >= from && (len(name) == 0 || len(n.name) == 0 || bytes.Equal(name, n.name))
}

func (o *owner) valuesOf(row *rowView) (values []codecs.Value) {
	r := entry.Reader{Src: row.cells}
	for range o.cells[Right] {
		values = append(values, r.Value())
	}
	return values
}

// Warnings implements dataflow.Warner.
func (j *Join) Warnings() (all []string) {
	o := j.owners[0] // a table with edits has no other
	const cameLate = `came late, so left rows up to the watermark were joined without them; ` +
		`"max_delay" or "max_out_of_orderness" in its source says how far behind a row may be`
	if o.edits == nil && j.hasPostponed.Load() {
		all = append(all, "rows of a joined table "+cameLate)
	}
	if o.edits != nil && slices.ContainsFunc(o.shares, func(s *share) bool { return s.side == Right && s.late }) {
		all = append(all, fmt.Sprintf("topic %q: rows of the table %s", o.edits.Versions.Topic, cameLate))
	}
	return all
}
