package aggregates

import (
	"slices"

	"leat/internal/headroom"
)

// texts stores the strings of Groups in pages, so that a new one does not move the others. The position of a text is
// the number of its page, followed by pageBits bits for its offset there. The zero value is empty.
type texts struct {
	open []byte     // the last page
	full *fullPages // nil while there is only one page, as in most Groups
}

// fullPages are the pages that take no more texts.
type fullPages struct {
	pages    [][]byte
	spare    [][]byte // empty pages that reset has kept
	bytes    int      // of pages
	capacity int      // of pages and spare
	meter    headroom.Meter
}

// A page has at most pageBytes, unless it has only one text.
const (
	pageBits  = 18
	pageBytes = 1 << pageBits
)

// at returns n bytes at a position. Changes to them may be lost after the next call of add.
func (t *texts) at(position, n uint64) []byte {
	page := t.open
	if t.full != nil && position>>pageBits < uint64(len(t.full.pages)) {
		page = t.full.pages[position>>pageBits]
	}
	return page[position%pageBytes:][:n]
}

// add appends a text that is not empty, and returns its position.
func (t *texts) add(s string) (position uint64) {
	if len(t.open) > 0 && len(t.open)+len(s) > pageBytes {
		t.turnPage(max(len(s), pageBytes))
	}
	position = uint64(len(t.open))
	if t.full != nil {
		position |= uint64(len(t.full.pages)) << pageBits
	}
	t.open = append(headroom.Grow(t.open, len(s)), s...)
	return position
}

// turnPage begins a page with the given capacity.
func (t *texts) turnPage(capacity int) {
	if t.full == nil {
		t.full = &fullPages{}
	}
	f := t.full
	if cap(t.open)-len(t.open) > pageBytes/8 {
		t.open = headroom.Clone(t.open)
	}
	f.pages = append(f.pages, t.open)
	f.bytes += len(t.open)
	f.capacity += cap(t.open)
	if last := len(f.spare) - 1; last >= 0 && capacity == pageBytes {
		t.open = f.spare[last]
		f.spare = slices.Delete(f.spare, last, last+1)
		f.capacity -= pageBytes
		return
	}
	f.meter.Add(capacity)
	t.open = headroom.Make[byte](capacity)
}

// len returns the bytes of all texts.
func (t *texts) len() int {
	if t.full == nil {
		return len(t.open)
	}
	return t.full.bytes + len(t.open)
}

// capacity returns the bytes that have been allocated.
func (t *texts) capacity() int {
	if t.full == nil {
		return cap(t.open)
	}
	return t.full.capacity + cap(t.open)
}

// reset removes all texts, and keeps the pages of the usual size for the next ones.
func (t *texts) reset() {
	t.open = t.open[:0]
	f := t.full
	if f == nil {
		return
	}
	for _, page := range f.pages {
		if cap(page) == pageBytes {
			f.spare = append(f.spare, page[:0])
		}
	}
	f.pages, f.bytes, f.capacity = nil, 0, len(f.spare)*pageBytes
}

// trim frees the spare memory.
func (t *texts) trim() {
	t.open = headroom.Clone(t.open)
	if f := t.full; f != nil {
		f.capacity -= len(f.spare) * pageBytes
		f.spare = nil
	}
}
