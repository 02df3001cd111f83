package tables

import "leat/dataflow"

// resumed is where a job has continued to read a partition.
type resumed struct {
	from, next int64 // offsets: where it began, and after the last record so far
	gap        bool  // compaction has removed records between the two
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
	if t.again == nil {
		t.again = map[int]map[string]struct{}{}
	}
	t.again[source-t.First] = map[string]struct{}{}
}

// EndReadAgain is called when a source partition has been read again up to the offset until. It deletes the rows from
// before that offset whose keys did not appear again.
func (t *Table) EndReadAgain(source int, until int64) {
	partition := source - t.First
	seen := t.again[partition]
	delete(t.again, partition)
	var gone []uint32
	for number := range uint32(t.rows.Len()) {
		if !t.rows.Has(number) {
			continue
		}
		row := t.rows.Get(number)
		p := placeOf(row)
		if _, there := seen[string(keyOf(row))]; !there && !isDeleted(row) && p.partition == partition && p.offset < until {
			gone = append(gone, number)
		}
	}
	for _, number := range gone {
		v := versionOf(t.rows.Get(number))
		t.put(number, true, v.key, version{place: v.place, alias: v.alias})
	}
}
