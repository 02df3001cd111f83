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

// Prefetch makes the next use of some keys faster. It changes nothing, and never reads the disk. If the space is small,
// it does not iterate over the keys.
func (m *Map) Prefetch(keys iter.Seq[[]byte]) {
	if m.index.Bytes() < minPrefetchedBytes {
		return
	}
	for key := range keys {
		m.hashes = append(m.hashes, hashOf(key))
	}
	m.prefetch(&m.index)
}

// Prefetch is like Map.Prefetch, for Scan.
func (m *Multimap) Prefetch(keys iter.Seq[[]byte]) {
	if m.lists.first.Bytes() < minPrefetchedBytes {
		return
	}
	for key := range keys {
		m.hashes = append(m.hashes, hashOf(m.nameOf(key, nil)))
	}
	m.prefetch(&m.lists.first)
}

func (s *Space) prefetch(index *rows.Index) {
	index.Prefetch(s.hashes, &s.rows)
	s.hashes = s.hashes[:0]
}
