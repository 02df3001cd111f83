package dataflow

import "leat/codecs"

// Routes has the keys of the rows of a batch, which decide to which owner each row goes. The zero value is ready to
// use.
type Routes struct {
	// Hashes has codecs.KeyHash of the key of each selected row. For a row without a key it may be any number that
	// depends on nothing but the row.
	Hashes []uint64
	// Prepared has whatever else Route has made for Receive. It is kept from batch to batch, so that Route can reuse its
	// memory.
	Prepared any

	keys  []byte
	spans []keySpan // by row
	owned [][]int32 // by owner: its selected rows
}

// keySpan is the place of a key in Routes.keys.
type keySpan struct{ from, to uint32 }

// keptKeyBytes is the largest buffer for keys that is reused.
const keptKeyBytes = 256 << 10

// reset prepares the routes for a batch with so many rows.
func (r *Routes) reset(rows int) {
	r.Hashes, r.spans = codecs.Resize(r.Hashes, rows), codecs.Resize(r.spans, rows)
	if r.keys = r.keys[:0]; cap(r.keys) > keptKeyBytes {
		r.keys = nil
	}
}

// Keys returns the keys that have been added, one after the other. Append the next key to the result, and pass that to
// Add. The result also shows how much memory the keys take, see Batch.CheckSize.
func (r *Routes) Keys() []byte { return r.keys }

// Add sets the key of a row and its hash. keys is the result of Keys with that key appended.
func (r *Routes) Add(row int32, keys []byte) {
	from := len(r.keys)
	r.keys, r.spans[row], r.Hashes[row] = keys, keySpan{uint32(from), uint32(len(keys))}, codecs.KeyHash(keys[from:])
}

// SetIntegers sets the keys and hashes of all selected rows, if codecs.HasIntKey is true for their cells in the key
// columns. Such keys have the same size, so they are written column by column. Otherwise it adds no key, and returns
// false. No key may have been added before.
func (r *Routes) SetIntegers(b *Batch, columns []int) bool {
	size := len(columns) * codecs.IntKeyBytes
	keys := codecs.Resize(r.keys, size*len(b.Selected))
	r.keys = keys[:0]
	for i, c := range columns {
		kinds, nums := b.Columns.Cols[c].Kinds, b.Columns.Cols[c].Nums
		at := i * codecs.IntKeyBytes
		for _, row := range b.Selected {
			if !codecs.HasIntKey(kinds[row], nums[row]) {
				return false
			}
			codecs.PutIntKey((*[codecs.IntKeyBytes]byte)(keys[at:at+codecs.IntKeyBytes]), nums[row])
			at += size
		}
	}
	r.keys = keys
	hash := codecs.KeyHash(nil)
	for i, row := range b.Selected {
		from := i * size
		if size > 0 {
			hash = codecs.KeyHash(keys[from : from+size])
		}
		r.spans[row], r.Hashes[row] = keySpan{uint32(from), uint32(from + size)}, hash
	}
	return true
}

// Key returns the key that was added for a row.
func (r *Routes) Key(row int32) []byte {
	s := r.spans[row]
	return r.keys[s.from:s.to:s.to]
}

// split lists the selected rows of each owner.
func (r *Routes) split(selected []int32, owners int) {
	r.owned = codecs.Resize(r.owned, owners)
	for owner := range r.owned {
		r.owned[owner] = r.owned[owner][:0]
	}
	for _, row := range selected {
		own := &r.owned[OwnerOf(r.Hashes[row], owners)]
		*own = append(*own, row)
	}
}
