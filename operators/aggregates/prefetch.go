package aggregates

// With many groups, most of the time for a row is spent waiting for memory. A loop that only reads, and has no branches
// that depend on what it reads, lets the processor wait for many rows at once. The functions here do that ahead of the
// real work. They return a sum of what they have read and are not inlined, or the compiler would remove the loops.

// cachedBytes is the size up to which Groups are assumed to be in the cache of the processor.
const cachedBytes = 256 << 10

func (p *Groups) isCached() bool { return p.Len() == 0 || p.Bytes() <= cachedBytes }

// PrefetchKeys reads what Find will need for the hashes of some rows.
//
//go:noinline
func (p *Groups) PrefetchKeys(hashes []uint64, rows []int32) (sum uint64) {
	if p.isCached() || len(p.keys) == 0 {
		return 0
	}
	mask := uint64(len(p.table) - 1)
	for _, row := range rows {
		slot := max(p.table[home(hashes[row])&mask], 1) - 1
		sum += p.hashes[slot] + uint64(p.keys[p.ends[slot]-1])
	}
	return sum
}

// PrefetchSlots reads the accumulators of some slots, and their sketches.
//
//go:noinline
func (p *Groups) PrefetchSlots(slots []uint32) (sum uint64) {
	const lineWords = 8
	if p.isCached() {
		return 0
	}
	for _, slot := range slots {
		for row, i := p.row(slot), 0; i < len(row); i += lineWords {
			sum += row[i]
		}
		for i := range p.bagWidth {
			b := p.bag(slot, i)
			sum += uint64(b.changes + len(b.list))
		}
	}
	for _, slot := range slots {
		for i := range p.bagWidth {
			sum += p.bag(slot, i).sketch.prefetch()
		}
	}
	return sum
}

// prefetchSketches reads the sketches to which rows are about to be added.
//
//go:noinline
func (a *accumulator) prefetchSketches(r *run) (sum uint64) {
	p := r.Groups
	if p.isCached() {
		return 0
	}
	for _, k := range r.picked {
		sum += uint64(p.bag(r.Slots[k], a.bagAt).changes)
	}
	for _, k := range r.picked {
		if s := p.bag(r.Slots[k], a.bagAt).sketch; s != nil {
			sum += uint64(len(s.sparse)) + s.changed
		}
	}
	for _, k := range r.picked {
		sum += p.bag(r.Slots[k], a.bagAt).sketch.prefetch()
	}
	return sum
}

// prefetch reads the middle of the list. s may be nil.
func (s *sketch) prefetch() uint64 {
	if s == nil || len(s.sparse) == 0 {
		return 0
	}
	return uint64(s.sparse[len(s.sparse)/2])
}
