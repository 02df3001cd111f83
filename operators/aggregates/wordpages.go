package aggregates

import (
	"slices"

	"leat/internal/headroom"
)

// wordPages has the accumulator words of large Groups, so that adding a slot does not copy those of all others. The
// first pages are views of Groups.words, which then keeps its length.
type wordPages struct {
	pages [][]uint64 // each has the words of pageSlots slots
	meter headroom.Meter
}

const (
	pageSlots = 512
	// When Groups.words is full and has at least minPagedWords, new slots get their words in pages.
	minPagedWords = 64 << 10
	// Slots with fewer words than minPagedWidth never get pages. A tally relies on that, and indexes Groups.words.
	minPagedWidth = 4
)

// wordsFrom returns the words of a slot from an index on. Those of other slots may follow.
func (p *Groups) wordsFrom(slot uint32, index int) []uint64 {
	if p.paged == nil {
		return p.words[int(slot)*p.width+index:]
	}
	return p.paged.pages[slot/pageSlots][int(slot%pageSlots)*p.width+index:]
}

func (p *Groups) row(slot uint32) []uint64 { return p.wordsFrom(slot, 0)[:p.width] }

// addWords adds the words of a new slot, which are zero.
func (p *Groups) addWords(slot uint32) {
	pageWords := pageSlots * p.width
	if p.paged == nil {
		if slot%pageSlots != 0 || p.width < minPagedWidth || len(p.words) < minPagedWords ||
			len(p.words)+pageWords <= cap(p.words) {
			p.words = append(withRoom(p.words, p.width), make([]uint64, p.width)...)
			return
		}
		p.paged = &wordPages{pages: slices.Collect(slices.Chunk(p.words, pageWords))}
	}
	if w := p.paged; int(slot/pageSlots) == len(w.pages) {
		w.meter.Add(8 * pageWords)
		w.pages = append(w.pages, headroom.Make[uint64](pageWords)[:pageWords])
	}
	clear(p.row(slot)) // Recycle and Retain leave old words in the pages
}

// trimWords frees the words beyond the last slot, except for the rest of its page.
func (p *Groups) trimWords() {
	if used := p.Len() * p.width; used <= len(p.words) {
		p.words, p.paged = headroom.Clone(p.words[:used]), nil
		return
	}
	p.paged.pages = slices.Clone(p.paged.pages[:(p.Len()+pageSlots-1)/pageSlots])
}

// wordsCapacity returns the bytes that have been allocated for words.
func (p *Groups) wordsCapacity() int {
	if p.paged == nil {
		return 8 * cap(p.words)
	}
	return 8 * (len(p.paged.pages)*pageSlots*p.width + cap(p.words) - len(p.words))
}
