package tables

// ReadAgain is called when a source partition is read again from its first record on, because deletions that have not
// been read may be missing in it.
func (t *Table) ReadAgain(source int) {
	if t.again == nil {
		t.again = map[int]map[string]struct{}{}
	}
	t.again[source-t.First] = map[string]struct{}{}
}

// EndReadAgain is called when a source partition has been read again up to the offset until. The rows of earlier
// records that have not come again were deleted.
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
