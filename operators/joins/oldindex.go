package joins

// Releases 0.6 and 0.7 have no blocks. They store all rows of a rowIndex as the overflow does, but in the lists 'l' and
// 'r'. A join empties these lists when it opens: a row moves to a block, or else its record moves to the list 'L' or
// 'R'. Each step leaves a valid state, so the conversion needs no position of its own.

// convert takes the first rows from the old lists, and reports whether there were any.
func (x *rowIndex) convert() (some bool) {
	o := &x.overflow
	for side, list := range o.old {
		size := 0
		for rank, value, found := list.First(); found && size < stepBytes/2; rank, value, found = list.First() {
			name, valueBytes := readListed(value)
			if !x.moveToBlock(name, rank, valueBytes) {
				o.expiring[side].Add(rank, value)
			}
			size += loadedRowBytes + len(name) + valueBytes
			list.Take()
		}
		if size > 0 {
			list.Release()
			some = true
		}
	}
	if some && o.matched != nil {
		o.matched.apply(unmarked)
	}
	return some
}

// moveToBlock moves a row out of the overflow. It returns false if the row is still there.
func (x *rowIndex) moveToBlock(name, rank []byte, valueBytes int) (gone bool) {
	if !x.blocks.hasRoom(len(name) + valueBytes) {
		return false
	}
	o := &x.overflow
	r, found := o.get(name, rank)
	if !found {
		return true
	}
	isInSet := o.matched != nil && o.matched.has(&r)
	if isInSet {
		r.mark = marked
	}
	if !x.blocks.insert(&r) {
		return false
	}
	if isInSet {
		o.matched.note(r)
	}
	o.rows.Remove(name, rank, valueBytes)
	return true
}
