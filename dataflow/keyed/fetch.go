package keyed

import (
	"bytes"
	"iter"
	"slices"
)

// A lookup on disk seeks in each level of the copy, and reads a block of at least one. Lookups in the order of the keys
// share much of that work: the cursor stays in the same tables and index blocks, and often in the same data block. So
// an operator that knows its next keys passes them to Fetch.

// FetchedKeys is how many keys to pass to Fetch at a time, if an operator knows more.
const FetchedKeys = 4096

// maxFetchedBytes is about how much a part reads in one call. Its other keys are looked up when they are used, so large
// entries do not fill the memory before the operator can stop.
const maxFetchedBytes = 2 << 20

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
		p.fetchListed(s.multi)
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
	p.fetchListed(p.space.multi)
}

// FetchMembers is like Fetch, for the methods that take a key and a member.
func (m *Multimap) FetchMembers(key []byte, members iter.Seq[[]byte]) {
	p := m.partOf(key)
	if !p.partial {
		return
	}
	for member := range members {
		if name := p.nameOf(key, member); p.mayBeOnDisk(&p.filters.members, name) {
			p.list(name)
		}
	}
	p.fetchListed(false)
}

func (p *Part) listForFetch(key []byte) {
	name := key
	if p.lists != nil {
		name = p.nameOf(key, nil)
	}
	if p.mayBeOnDisk(&p.filters.keys, name) && !p.isCached(name) {
		p.list(name)
	}
}

// list queues a name for fetchListed, unless the queued names already take maxFetchedBytes.
func (p *Part) list(name []byte) {
	f := &p.fetching
	if len(f.text)+len(name) > maxFetchedBytes {
		return
	}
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

// fetchListed looks the listed names up. With prefixes, they stand for all members of their keys.
func (p *Part) fetchListed(prefixes bool) {
	f, full := &p.fetching, p.memory+maxFetchedBytes
	defer f.reset() // a failed read panics, and other workers go on until their batch ends
	slices.SortFunc(f.keys, bytes.Compare)
	for _, key := range slices.CompactFunc(f.keys, bytes.Equal) {
		name := key[headBytes:]
		if prefixes {
			p.misses++
			p.loadMembers(name)
		} else {
			p.load(hashOf(name), name)
		}
		if p.memory >= full {
			break
		}
	}
}

func (f *fetching) reset() {
	clear(f.keys)
	f.keys, f.text = f.keys[:0], f.text[:0]
}
