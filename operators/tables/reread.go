package tables

import (
	"slices"

	"leat/dataflow"
)

// resumed is where a job has continued to read a partition.
type resumed struct {
	from, next int64  // offsets: where it began, and after the last record so far
	gap        bool   // compaction has removed records between the two
	again      bool   // it is being read again
	marks      uint64 // see passOf; 0 until that has been called
}

// omission says that a partition has been read again, so that those of its rows that did not come again are gone. They
// are deleted as truncated rows are, see purge.
type omission struct {
	partition int
	until     int64  // offset up to which it was read again
	pass      uint64 // that the rows which came again have
}

func (o *omission) deletes(v *version) bool {
	return v.place.partition == o.partition && v.place.offset < o.until && v.pass < o.pass
}

// Resume is called with the offset from which a source partition is read, before its first batch.
func (t *Table) Resume(source int, offset int64) {
	t.resumed[source-t.First] = resumed{from: offset, next: offset}
}

// pass notes the offsets of a batch.
func (r *resumed) pass(b *dataflow.Batch) {
	if b.Rows > 0 {
		end := int64(b.Offsets[b.Rows-1]) + 1
		r.gap, r.next = r.gap || end-r.next > int64(b.Rows), end
	}
}

// mayBeOutdated reports whether compaction may have removed a later record of a row before the query read it.
func (t *Table) mayBeOutdated(row place) bool {
	return row.partition < len(t.resumed) && t.resumed[row.partition].gap && row.offset < t.resumed[row.partition].from
}

// ReadAgain is called when a source partition is read again from its first record on, because compaction may have
// removed deletions before the query read them.
func (t *Table) ReadAgain(source int) {
	r := &t.resumed[source-t.First]
	r.again, r.marks = true, 0
}

// passOf returns the number with which the records of a partition mark their rows: 0 unless it is being read again.
// Each pass has a higher number than all before. ReadAgain cannot choose it, because the state is restored later.
func (t *Table) passOf(partition int) uint64 {
	r := &t.resumed[partition]
	if r.again && r.marks == 0 {
		t.passes++
		r.marks = t.passes
	}
	return r.marks
}

// seenAgain marks the row of t.key when its partition is read again and has a record that is older than the row.
func (t *Table) seenAgain(record *version) {
	if old, _ := t.lookup(t.key); t.exists(&old) && old.place.partition == record.place.partition {
		v := old
		v.pass = record.pass
		t.set(t.key, &old, &v)
	}
}

// EndReadAgain is called when a source partition has been read again up to the offset until. It deletes the rows from
// before that offset whose keys did not appear again.
func (t *Table) EndReadAgain(source int, until int64) {
	next := omission{partition: source - t.First, until: until, pass: t.passOf(source - t.First)}
	r := &t.resumed[next.partition]
	r.again, r.marks = false, 0
	t.omissions = append(slices.DeleteFunc(t.omissions, func(o omission) bool {
		return o.partition == next.partition && o.until <= until
	}), next)
	t.beginPurge()
}
