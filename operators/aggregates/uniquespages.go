package aggregates

import "leat/internal/headroom"

// A long list of uniques is divided into pages. One array would be copied whenever it grows, and under a limit on the
// address space it may find no free range, although the state is within its budget.
//
// Page i has the values whose offsets are i after a shift by listPageBits. So no value spans two pages, and the pages
// after a very long value are empty. Each page has a spare capacity of at least one word, so that a word can be read or
// written wherever a value begins.
const (
	listPageBits  = 22
	listPageBytes = 1 << listPageBits
)

// largeUniques has the fields that few uniques need.
type largeUniques struct {
	pages []listPage // from page 1 on
	bytes int        // of these pages
	meter headroom.Meter
	wide  []uint64 // replaces the table when an offset no longer fits there
}

type listPage struct {
	start  int // the offset of its first value
	values []byte
}

// size returns the length of the list in bytes.
func (u *uniques) size() int {
	if u.large == nil {
		return len(u.list)
	}
	return len(u.list) + u.large.bytes
}

// from returns the rest of a page from the offset of a value on.
func (u *uniques) from(at int) []byte {
	if at < listPageBytes {
		return u.list[at:]
	}
	p := &u.large.pages[at>>listPageBits-1]
	return p.values[at-p.start:]
}

// isWide reports whether the hash table is in u.large.wide.
func (u *uniques) isWide() bool { return u.large != nil && u.large.wide != nil }

// lastPage returns the page for the next value, after the first page has become full.
func (u *uniques) lastPage() *[]byte {
	if u.large == nil {
		u.large = &largeUniques{}
	}
	l, at := u.large, u.size()
	for len(l.pages) < at>>listPageBits {
		l.meter.Add(listPageBytes)
		l.pages = append(l.pages, listPage{start: at})
	}
	return &l.pages[len(l.pages)-1].values
}

// growPage returns the page with room for so many more bytes.
func growPage(page []byte, size int) []byte {
	const doubledBytes = 1 << 20
	if len(page) < doubledBytes {
		return headroom.Grow(page, max(2*wordBytes, len(page))+size)
	}
	return append(headroom.Make[byte](min(len(page)+doubledBytes, listPageBytes)+size), page...)
}

func clonePage(page []byte) []byte {
	return append(headroom.Make[byte](len(page)+wordBytes), page...)
}

// clone returns a deep copy, or nil if l is nil.
func (l *largeUniques) clone() *largeUniques {
	if l == nil {
		return nil
	}
	c := &largeUniques{bytes: l.bytes, wide: headroom.Clone(l.wide)}
	for _, p := range l.pages {
		c.meter.Add(len(p.values))
		c.pages = append(c.pages, listPage{p.start, clonePage(p.values)})
	}
	return c
}

// appendList appends all pages.
func (u *uniques) appendList(dst []byte) []byte {
	for at := 0; at < u.size(); at += len(u.from(at)) {
		dst = append(dst, u.from(at)...)
	}
	return dst
}
