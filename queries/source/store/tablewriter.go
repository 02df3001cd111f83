package store

import (
	"slices"

	"leat/log"
)

// TableWriter adds the changes of one table to a Writer, and is used by the same goroutine.
type TableWriter struct {
	w      *Writer
	number int    // in Writer.tables
	id     uint64 // of the topic
	table  Table

	next        log.Offset // of the next record that is added
	unmarked    log.Block  // the records since the last mark
	described   bool       // table has changed since the last mark
	touched     bool       // it is in Writer.touched
	uncommitted bool       // it is in Writer.uncommitted
	multiset    *multiset  // nil unless Remove has needed it

	indexed log.Offset          // the index has the records before this offset
	recent  map[string]Previous // the records from indexed on; nil if they are not being collected
}

// Table returns the description of the table, with all changes by Describe. Its slices must not be changed.
func (t *TableWriter) Table() Table { return t.table }

// Describe replaces the description of the table. In any state but Following, the table leaves the cut with the next
// mark. In state Following, it joins the next cut that is noted. Table.LabelChanges can only be appended to.
func (t *TableWriter) Describe(table Table) {
	table.Topic, table.SchemaVersion = t.table.Topic, t.table.SchemaVersion
	table.LeftMs, table.LastStateFits = t.table.LeftMs, t.table.LastStateFits
	known := t.table.LabelChanges
	added := table.LabelChanges[min(len(known), len(table.LabelChanges)):]
	same := slices.Equal(table.Columns, t.table.Columns) && slices.Equal(table.Key, t.table.Key)
	if t.table.Columns != nil && !same || len(added) > 0 {
		table.SchemaVersion++
		table.LastStateFits = new(false)
	}
	table.LabelChanges = slices.Clip(known)
	for _, c := range added {
		c.SchemaVersion = table.SchemaVersion
		table.LabelChanges = append(table.LabelChanges, c)
	}
	t.table, t.described = table, true
	t.noteLeaving()
	t.touch()
}

// noteLeaving sets Table.LeftMs and Table.LastStateFits if the table leaves the cut with the next mark.
func (t *TableWriter) noteLeaving() {
	t.w.mu.Lock()
	defer t.w.mu.Unlock()
	last := t.w.cut.Topics[t.id]
	if t.belongsToCut() || !last.Whole {
		return
	}
	fits := last.SchemaVersion == t.table.SchemaVersion && len(last.PendingColumns) == 0
	t.table.LeftMs, t.table.LastStateFits, t.described = t.w.cut.ClockMs, &fits, true
}

// Next returns the offset that the next record gets.
func (t *TableWriter) Next() log.Offset { return t.next }

// Put adds a record, and copies its arguments. key must not be nil. An empty row deletes the key.
func (t *TableWriter) Put(headers log.Headers, key, row []byte) {
	before := len(t.unmarked.Bytes)
	t.unmarked.AddWithHeaders(headers, key, row)
	t.w.unmarked += len(t.unmarked.Bytes) - before
	if t.recent != nil {
		t.remember(key, row, t.next)
	}
	t.next++
	t.touch()
}

func (t *TableWriter) touch() {
	if !t.touched {
		t.touched, t.w.touched = true, append(t.w.touched, t)
	}
	if !t.uncommitted {
		t.uncommitted, t.w.uncommitted = true, append(t.w.uncommitted, t)
	}
}
