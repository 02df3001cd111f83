package timed

import "leat/codecs"

// Table is the operator whose rows a Filter gets. Rows may be filtered on their way, but not changed or delayed. The
// Filter then stores a reference for a wide row, and asks the table for its cells when the row is due.
//
// The table retracts a row before it forgets it, and that removes the reference. So a row is only missing if a
// condition had another value when it was retracted. Nothing is emitted for it then.
type Table interface {
	// AppendKey appends the key of a row that the table has emitted.
	AppendKey(dst []byte, columns *codecs.Columns, row int) []byte
	// Emitted returns the cells of the row that was last emitted for a key, or nil. They do not change afterwards.
	Emitted(key []byte) (cells []byte)
}

const (
	// A reference is referenceByte followed by the key of the row. No cell begins with that byte.
	referenceByte = 0xFF
	// maxCopiedBytes is the size of the cells up to which a row is copied. A reference would save little, and its lookup
	// may have to read the disk.
	maxCopiedBytes = 64
)

// load sets f.loaded to the cells of the entries in f.list, or nil for a missing row. It shortens the list once they
// fill a batch.
func (f *Filter) load() {
	f.loaded = f.loaded[:0]
	size := 0
	for i := range f.list {
		cells := f.list[i].cells
		if len(cells) > 0 && cells[0] == referenceByte {
			cells = f.Table.Emitted(cells[1:])
		}
		f.loaded, size = append(f.loaded, cells), size+len(cells)
		if size >= maxBytes {
			clear(f.list[i+1:])
			f.list = f.list[:i+1]
			return
		}
	}
}
