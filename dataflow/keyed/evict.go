package keyed

import (
	"cmp"
	"math"
	"slices"
)

func (p *Part) setPartial(partial bool) {
	if p.partial != partial {
		p.partial, p.filters = partial, filters{}
		p.era++
	}
}

// bySize divides the spaces. small are the smallest ones, as many as fit in the given memory together, and large are
// the others. Both lists begin with the smallest space. A space that is not cached is in neither, unless it is empty.
func (st *Store) bySize(bytes int64) (large, small []*Space) {
	all := slices.DeleteFunc(slices.Clone(st.spaces), func(s *Space) bool { return s.uncached && s.Len() > 0 })
	slices.SortStableFunc(all, func(x, y *Space) int { return cmp.Compare(x.Bytes(), y.Bytes()) })
	for i, s := range all {
		if bytes -= s.Bytes(); bytes < 0 {
			return all[i:], all[:i]
		}
	}
	return nil, all
}

// Evict removes entries from memory until they take at most the given number of bytes, or only changed ones are left.
// The disk must have everything that the snapshots so far have written.
//
// The small spaces that take up to half of that memory stay complete, so that their misses cost nothing. In the others,
// a clock spares the entries that were used since it last passed them.
func (st *Store) Evict(d Disk, bytes int64) {
	st.Close() // the cursors may not see the entries that are evicted now
	for p := range st.eachPart {
		p.recentMemory = max(p.memory, p.recentMemory-p.recentMemory/8)
		if p.space.uncached {
			p.disk = d
			p.evict(2*p.rows.Len(), math.MaxInt64)
		}
	}
	excess := st.Usage().Memory - bytes
	large, small := st.bySize(bytes / 2)
	for _, s := range small {
		for p := range s.eachPart {
			if p.partial {
				excess -= p.dropDeleted()
			}
		}
	}
	var parts []*Part
	for _, s := range large {
		parts = slices.AppendSeq(parts, s.eachPart)
	}
	// Each round passes over the same share of each part. Two turns of the clock find every row.
	const rounds = 64
	for visits := 2 * rounds * len(parts); visits > 0 && excess > 0; visits-- {
		p := parts[st.hand%len(parts)]
		st.hand = (st.hand + 1) % len(parts)
		p.disk = d
		excess -= p.evict(p.rows.Len()/rounds+1, excess)
	}
}

// evict moves the clock over at most n rows, until it has freed the given memory. It returns the memory that it freed.
func (p *Part) evict(n int, bytes int64) (freed int64) {
	before := p.memory
	for ; n > 0 && p.rows.Len() > 0 && before-p.memory < bytes; n-- {
		if int(p.hand) >= p.rows.Len() {
			p.hand = 0
		}
		row := p.hand
		p.hand++
		switch {
		case !p.rows.Has(row) || p.marks[row]&changed != 0:
		case p.marks[row]&used != 0:
			p.marks[row] &^= used
		default:
			p.setPartial(true)
			p.filled = nil
			if p.marks[row]&deleted == 0 {
				name, _ := p.entry(row)
				p.addToFilter(&p.filters.keys, name)
				p.addToFilter(&p.filters.members, name)
			}
			p.drop(row, true)
		}
	}
	freed = before - p.memory
	if p.filters.bytes() > p.memory && (p.memory == 0 || p.filters.bytes() > p.recentMemory/2) {
		freed, p.filters = freed+p.filters.bytes(), filters{}
	}
	return freed
}

// dropDeleted removes the deleted rows that have not changed, and returns the memory that it freed.
func (p *Part) dropDeleted() (freed int64) {
	before := p.memory
	for row := uint32(0); int(row) < p.rows.Len(); row++ {
		if p.marks[row]&(deleted|changed) == deleted {
			p.drop(row, false)
		}
	}
	return before - p.memory
}

// unfilled returns the smallest partial space that should be in memory, if the entries may take the given number of
// bytes. The limits are lower than those of Evict, so that the two do not undo each other's work.
func (st *Store) unfilled(bytes int64) *Space {
	u := st.Usage()
	if !u.Partial {
		return nil
	}
	if bytes = bytes / 4 * 3; u.Useful > bytes {
		bytes /= 3
	}
	_, small := st.bySize(bytes)
	if i := slices.IndexFunc(small, func(s *Space) bool { return !s.InMemory() }); i >= 0 {
		return small[i]
	}
	return nil
}

// CanFill reports whether Fill has anything to do.
func (st *Store) CanFill(bytes int64) bool { return st.unfilled(bytes) != nil }

// Fill reads at most n further entries into memory, of a partial space that fits if the entries may take the given
// number of bytes. After its last entry the space is complete.
func (st *Store) Fill(bytes int64, n int) (err error) {
	defer Recover(&err)
	if s := st.unfilled(bytes); s != nil {
		s.partialPart().fill(n)
	}
	return nil
}

func (p *Part) fill(n int) {
	p.filled = p.readDisk(p.filled, func(name, value []byte) bool {
		hash := hashOf(name)
		if _, cached := p.find(hash, name); !cached {
			p.add(hash, name, value, 0)
		}
		n -= Weight(name, value)
		return n > 0
	})
	if p.filled != nil {
		return
	}
	p.dropDeleted()
	for row := range p.marks {
		p.marks[row] &^= incomplete
	}
	p.setPartial(false)
	if p.uncounted {
		p.count()
	}
	p.closeCursor()
}
