package rows

// Index finds numbers of rows by a hash. It may have several rows with the same hash. The zero value is empty.
type Index struct {
	table []entry // open addressing, the length is a power of two; an entry is next to its place or after it
	used  int
	seen  entry // keeps the compiler from removing the reads of Prefetch
}

// IndexOverhead is the approximate memory of a row in an Index.
const IndexOverhead = 16

// entry has the hash in the upper half, and in the lower one the number + 1, or 0 if the place is free.
type entry uint64

func newEntry(hash, number uint32) entry { return entry(hash)<<32 | entry(number+1) }

func (e entry) hash() uint32   { return uint32(e >> 32) }
func (e entry) number() uint32 { return uint32(e) - 1 }

// Len returns the number of rows.
func (x *Index) Len() int { return x.used }

// Bytes returns the memory of the index.
func (x *Index) Bytes() int { return 8 * len(x.table) }

// Clear removes all rows, in time proportional to their number.
func (x *Index) Clear() {
	if 8*(x.used+1) < len(x.table) {
		x.table = nil
	}
	clear(x.table)
	x.used = 0
}

// Find returns the first row with a hash for which is holds.
func (x *Index) Find(hash uint32, is func(number uint32) bool) (number uint32, found bool) {
	if x.used == 0 {
		return 0, false
	}
	mask := uint32(len(x.table) - 1)
	for i := hash & mask; x.table[i] != 0; i = (i + 1) & mask {
		if e := x.table[i]; e.hash() == hash && is(e.number()) {
			return e.number(), true
		}
	}
	return 0, false
}

// Prefetch brings the places of some hashes into the processor's cache, and a row with each hash. It overwrites the
// hashes. Each loop is short and has independent reads, so that the processor waits for many at once.
func (x *Index) Prefetch(hashes []uint32, r *Rows) { r.Prefetch(x.Guess(hashes), true) }

// Guess is the first half of Prefetch, for rows that are kept elsewhere. It overwrites the hashes with the number of a
// row for each hash that the index has, and returns these numbers.
func (x *Index) Guess(hashes []uint32) []uint32 {
	if x.used == 0 {
		return nil
	}
	mask, seen, numbers := uint32(len(x.table)-1), entry(0), hashes[:0]
	for _, hash := range hashes {
		seen |= x.table[hash&mask]
	}
	for _, hash := range hashes {
		if number, found := x.Find(hash, func(uint32) bool { return true }); found {
			numbers = append(numbers, number)
		}
	}
	x.seen = seen
	return numbers
}

// Add adds a row that the index does not have.
func (x *Index) Add(hash, number uint32) {
	if 3*x.used >= 2*len(x.table) {
		old := x.table
		x.table = make([]entry, max(8, 2*len(old)))
		for _, e := range old {
			if e != 0 {
				x.place(e)
			}
		}
	}
	x.place(newEntry(hash, number))
	x.used++
}

func (x *Index) place(e entry) {
	mask := uint32(len(x.table) - 1)
	i := e.hash() & mask
	for x.table[i] != 0 {
		i = (i + 1) & mask
	}
	x.table[i] = e
}

// at returns the place of a row that the index has.
func (x *Index) at(hash, number uint32) uint32 {
	mask := uint32(len(x.table) - 1)
	i := hash & mask
	for x.table[i] != newEntry(hash, number) {
		i = (i + 1) & mask
	}
	return i
}

// Replace puts another row with the same hash in the place of one that the index has.
func (x *Index) Replace(hash, old, next uint32) { x.table[x.at(hash, old)] = newEntry(hash, next) }

// Remove removes a row that the index has.
func (x *Index) Remove(hash, number uint32) {
	if x.used--; x.used == 0 {
		x.table = nil
		return
	}
	mask := uint32(len(x.table) - 1)
	free := x.at(hash, number)
	for i := (free + 1) & mask; x.table[i] != 0; i = (i + 1) & mask {
		// An entry moves to the free place if that is between its own place and i.
		if own := x.table[i].hash() & mask; (i-own)&mask >= (i-free)&mask {
			x.table[free], free = x.table[i], i
		}
	}
	x.table[free] = 0
}

// Touch brings the places of some hashes into the processor's cache, see Prefetch.
func (x *Index) Touch(hashes []uint32) {
	mask, seen := uint32(len(x.table)-1), entry(0)
	for i := 0; i < len(hashes) && x.used > 0; i++ {
		seen |= x.table[hashes[i]&mask]
	}
	x.seen = seen
}
