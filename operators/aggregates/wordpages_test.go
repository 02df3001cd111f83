package aggregates

import (
	"slices"
	"testing"
)

// TestWordsInPages: slots begin with zeros and keep their words, while Groups grow, shrink and are used again.
func TestWordsInPages(t *testing.T) {
	t.Parallel()
	const width, many = 37, 10 * pageSlots
	p := newGroups(layout{words: width})
	check := func(step string) {
		t.Helper()
		for slot := range uint32(p.Len()) {
			if row := p.row(slot); row[0] != p.Hash(slot) || row[width-1] != p.Hash(slot) {
				t.Fatalf("after %s, slot %d has %v, want %d at both ends", step, slot, row, p.Hash(slot))
			}
		}
		if used := 8 * width * p.Len(); p.wordsCapacity() < used || p.wordsCapacity() > 2*used {
			t.Fatalf("after %s, %d bytes of words take %d", step, used, p.wordsCapacity())
		}
	}
	fill := func() {
		t.Helper()
		for hash := uint64(1); p.Len() < many; hash++ {
			p.Reserve(3)
			row := p.row(p.AddSlot(hash))
			if slices.Max(row) != 0 {
				t.Fatalf("a new slot has %v", row)
			}
			row[0], row[width-1] = hash, hash
		}
		check("adding slots")
		if p.paged == nil {
			t.Fatal("there are no pages")
		}
	}
	fill()
	for _, kept := range []uint32{8*pageSlots + 1, 8 * pageSlots, 100, 0} {
		p.Retain(func(slot uint32) bool { return slot >= many-kept })
		check("Retain")
		fill()
		p.Recycle()
		fill()
	}
}
