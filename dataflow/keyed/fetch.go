package keyed

import (
	"bytes"
	"iter"
	"slices"
)

// A lookup on disk seeks in each level of the copy, and reads a block of at least one. Lookups in the order of the keys
// share much of that work: the cursor stays in the same tables and index blocks, and often in the same data block. So
// an operator that knows its next keys passes them to Fetch.

// fetching has the keys on disk that Fetch is about to look up.
type fetching struct {
	keys [][]byte
	text []byte
}

// Fetch reads the entries of some keys from the disk into memory, so that their next use does not. In a Multimap it
// does what the beginning of a Scan from the first member would. It changes no entry. If the space is in memory, it
// does not iterate over the keys.
func (s *Space) Fetch(keys iter.Seq[[]byte]) {
	if s.InMemory() {
		return
	}
	for key := range keys {
		s.partOf(key).listForFetch(key)
	}
	for p := range s.eachPart {
		p.fetchListed()
	}
}

// Fetch is Space.Fetch for keys of one owner.
func (p *Part) Fetch(keys iter.Seq[[]byte]) {
	if !p.partial {
		return
	}
	for key := range keys {
		p.listForFetch(key)
	}
	p.fetchListed()
}

func (p *Part) listForFetch(key []byte) {
	name := key
	if p.lists != nil {
		name = p.nameOf(key, nil)
	}
	if !p.mayBeOnDisk(&p.filters.keys, name) || p.isCached(name) {
		return
	}
	f := &p.fetching
	from := len(f.text)
	f.text = p.appendKey(f.text, name)
	f.keys = append(f.keys, f.text[from:len(f.text):len(f.text)])
}

// isCached reports whether memory has an entry of a Map, or all members of the key with a prefix.
func (p *Part) isCached(name []byte) bool {
	if p.lists != nil {
		return p.hasAllMembers(name)
	}
	_, found := p.find(hashOf(name), name)
	return found
}

func (p *Part) fetchListed() {
	f := &p.fetching
	slices.SortFunc(f.keys, bytes.Compare)
	for _, key := range slices.CompactFunc(f.keys, bytes.Equal) {
		name := key[headBytes:]
		if p.lists == nil {
			p.load(hashOf(name), name)
		} else {
			p.misses++
			p.loadMembers(name)
		}
	}
	clear(f.keys)
	f.keys, f.text = f.keys[:0], f.text[:0]
}
