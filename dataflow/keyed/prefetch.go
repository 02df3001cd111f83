package keyed

import (
	"iter"

	"leat/dataflow/rows"
)

// A lookup in a large space spends most of its time waiting for the index and the entry to come from main memory. The
// processor can wait for many words at once if they are read directly after each other. So an operator that knows its
// next keys passes them to Prefetch.

const (
	// PrefetchedKeys is how many keys to pass to Prefetch at a time. With many more, the first would have left the
	// processor's cache again when they are used.
	PrefetchedKeys = 256
	// minPrefetchedBytes is the size of an index below which it stays in the processor's cache anyway.
	minPrefetchedBytes = 512 << 10
)

// Prefetch makes the next use of some keys faster, by Get in a Map and by Scan in a Multimap. It changes nothing, and
// never reads the disk. If the space is small, it does not iterate over the keys.
func (s *Space) Prefetch(keys iter.Seq[[]byte]) {
	large := false
	for p := range s.eachPart {
		large = large || p.keyIndex().Bytes() >= minPrefetchedBytes/len(s.parts)
	}
	if !large {
		return
	}
	for key := range keys {
		s.partOf(key).listForPrefetch(key)
	}
	for p := range s.eachPart {
		p.prefetchListed()
	}
}

// Prefetch is Space.Prefetch for keys of one owner.
func (p *Part) Prefetch(keys iter.Seq[[]byte]) {
	if p.keyIndex().Bytes() < minPrefetchedBytes/len(p.space.parts) {
		return
	}
	for key := range keys {
		p.listForPrefetch(key)
	}
	p.prefetchListed()
}

// PrefetchMembers is like Prefetch, for the methods of a Multimap that take a key and a member.
func (p *Part) PrefetchMembers(members iter.Seq2[[]byte, []byte]) {
	if p.index.Bytes() < minPrefetchedBytes/len(p.space.parts) {
		return
	}
	for key, member := range members {
		p.hashes = append(p.hashes, hashOf(p.nameOf(key, member)))
	}
	p.index.Prefetch(p.hashes, &p.rows)
	p.hashes = p.hashes[:0]
}

func (p *Part) keyIndex() *rows.Index {
	if p.lists != nil {
		return &p.lists.first
	}
	return &p.index
}

func (p *Part) listForPrefetch(key []byte) {
	if p.lists != nil {
		key = p.nameOf(key, nil)
	}
	p.hashes = append(p.hashes, hashOf(key))
}

func (p *Part) prefetchListed() {
	p.keyIndex().Prefetch(p.hashes, &p.rows)
	p.hashes = p.hashes[:0]
}
