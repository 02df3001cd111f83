package keyed

import (
	"math/bits"

	"leat/codecs"
)

// filter is a Bloom filter with the keys of a part that have entries only on disk. It spares a new key the search of
// the disk, which takes a hundred times as long even if the disk has filters of its own.
//
// It is not stored. A part builds one by reading its keys, a few at a time, once the lookups of absent keys have
// cost about as much as that will. So the work is in proportion to what it saves, and causes no pause. In the same way
// it replaces a filter that has become too full.
//
// A Multimap has a second filter with whole names, for the new members of keys that exist. The filters of the disk do
// not help with those, because they usually have only keys, see PrefixLen.
type filter struct {
	words  []uint64 // a key sets four bits of one word; nil if there is no filter
	ready  bool     // all keys on disk have been added
	after  []byte   // how far they have been read, see readDisk
	keys   int64    // how many have been added
	absent int64    // lookups of absent keys since the filter was begun
}

const (
	// A filter is made for twice as many keys as the part has entries, with this many bits for each. It is useless
	// with less than minFilterBits for each present entry.
	filterBits    = 10
	minFilterBits = 5
	// A lookup of an absent key costs about as much as reading keysPerSearch keys.
	keysPerSearch = 32
	// While a filter is built, filterKeys keys are read after every filterSearches lookups of absent keys.
	filterKeys     = 4096
	filterSearches = 32
)

func (f *filter) bytes() int64 { return 8 * int64(len(f.words)) }

// filters are those of a part. A Map does not use members.
type filters struct{ keys, members filter }

func (f *filters) bytes() int64 { return f.keys.bytes() + f.members.bytes() }

// place returns the word and the bits of a name in a filter of the part. It does not use the bits of the key group.
func (p *Part) place(f *filter, name []byte) (word *uint64, mask uint64) {
	if p.lists != nil && f == &p.filters.keys {
		name = prefixOf(name)
	}
	h := codecs.KeyHash(name)
	at, _ := bits.Mul64(h, uint64(len(f.words)))
	return &f.words[at], 1<<(h>>8&63) | 1<<(h>>14&63) | 1<<(h>>20&63) | 1<<(h>>26&63)
}

// addToFilter is called for an entry that is only on disk.
func (p *Part) addToFilter(f *filter, name []byte) {
	if f.words == nil {
		return
	}
	if word, mask := p.place(f, name); *word&mask != mask {
		*word |= mask
		f.keys++
	}
}

// mayBeOnDisk reports whether the key of a name may have entries that are not in memory. With the filter of members, it
// reports whether that name may be among them.
func (p *Part) mayBeOnDisk(f *filter, name []byte) bool {
	if !f.ready {
		return p.partial
	}
	word, mask := p.place(f, name)
	return *word&mask == mask
}

// noteAbsent is called when the disk has not had a key or a member. The cursor of the part must not be in use.
func (p *Part) noteAbsent(f *filter) {
	if f.absent++; f.absent%filterSearches != 0 || p.space.uncached { // Evict would drop the filter
		return
	}
	if f.words == nil || f.ready {
		entries := p.likelySize().Entries
		bytes := min(entries*2*filterBits/8, max(p.memory, p.recentMemory)/4)
		full := f.keys*filterBits >= 8*f.bytes() && bytes > f.bytes()/2*3 || f.keys*minFilterBits >= 8*f.bytes()
		if !full || f.absent*keysPerSearch < entries || 8*bytes < entries*minFilterBits {
			return
		}
		*f = filter{words: make([]uint64, bytes/8+1)}
	}
	n := filterKeys
	f.after = p.readDisk(f.after, func(name, value []byte) bool {
		// Entries whose deletions the disk does not have yet would fill the filter, and it would be built again and again.
		if _, cached := p.find(hashOf(name), name); !cached {
			p.addToFilter(f, name)
		}
		n -= 1 + (len(name)+len(value))>>8
		return n > 0
	})
	f.ready = f.after == nil
}
