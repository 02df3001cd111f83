package aggregates

import (
	"math"
	"math/bits"
	"unsafe"

	"leat/codecs"
)

// Adding a value to uniques reads the bag, the uniques, their table and the end of their list. In large Groups none of
// these is in the cache of the processor. So AddRows only appends the value to a queue, of which there is one for each
// range of slots. The values of a queue are later added bag by bag, see dequeue.go.
//
// Aggregates that count the same column with different filters form a family. A value is queued once for all of them.

const (
	// minDeferredBytes is the size of Groups from which values are queued.
	minDeferredBytes = 512 << 10
	// minDeferredRows is the number of rows from which it pays to make the queues.
	minDeferredRows = 32
	bagsPerQueue    = 512
	// A queue is full with so many values or bytes of keys. It then takes about as much memory as its bags do at least.
	maxQueuedValues = 16 * bagsPerQueue
	maxQueuedKeys   = 128 << 10
	maxFamilyBags   = 16
	recentBits      = 12
)

// valueQueue has values that have yet to be added to their uniques, in the order of their rows.
type valueQueue struct {
	values []queuedValue
	keys   []byte // of the values that are not integers, each after its length
}

type queuedValue struct {
	low, high uint32 // of the mark; a uint64 would cause padding
	first     uint16 // the first bag of the family, counted from the first of the queue
	bags      uint16 // bit i is set if the value is for the bag first+i
}

const queuedValueBytes = int(unsafe.Sizeof(queuedValue{}))

func (v queuedValue) mark() uint64 { return uint64(v.high)<<32 | uint64(v.low) }

// deferred has the queues of Groups.
type deferred struct {
	queues    []valueQueue
	slotShift int   // a queue is for 1<<slotShift slots
	bytes     int64 // of the contents of the queues; they count as memory of the bags
	// recent has some of the last integers, each at a place that depends on its hash. Values tend to be repeated soon,
	// and need not be queued again. This relies on bags never losing values while the Groups have queues.
	recent [1 << recentBits]recentValue
}

// recentValue says which bags have an integer, or will get it from a queue.
type recentValue struct {
	mark  uint64
	first uint32 // index in Groups.bags
	bags  uint32 // as in queuedValue
}

// findFamilies sets accumulator.family and inFamily. The aggregates must have their sameHashes.
func findFamilies(all []accumulator) {
	for i := range all {
		a, first := &all[i], &all[all[i].sameHashes]
		if a.inFamily = a.isDistinct() && first != a && a.bagAt-first.bagAt < maxFamilyBags; a.inFamily {
			first.family = append(first.family, i)
		}
	}
}

// addUniques is addToBag for the uniques of aggregate i.
func (l *List) addUniques(i int, in *Prepared, r *run) {
	a, p := &l.all[i], r.Groups
	marks := in.hashesOf(a, i)
	switch {
	case p.deferred == nil:
		a.addMarks(r, marks)
	case in.evaluated || !a.inFamily:
		l.queue(a, r, marks, l.bagsOfRows(a, in, r))
	}
}

// beginRows decides whether AddRows queues the values of so many rows.
func (p *Groups) beginRows(rows int) {
	if p.deferred == nil && rows >= minDeferredRows && p.Bytes() >= minDeferredBytes {
		p.deferred = &deferred{slotShift: max(0, bits.Len(uint(bagsPerQueue/p.bagWidth))-1)}
	}
	if d := p.deferred; d != nil {
		d.queues = append(d.queues, make([]valueQueue, p.Len()>>d.slotShift+1-len(d.queues))...)
	}
}

// addMarks adds the values at once.
func (a *accumulator) addMarks(r *run, marks []uint64) {
	p, kinds := r.Groups, r.values.Kinds
	for _, k := range r.picked {
		row, b := r.rows[k], p.bag(r.Slots[k], a.bagAt)
		if kinds[row] <= codecs.Null || b.lost {
			continue
		}
		x := unique{mark: marks[row]}
		if x.mark&1 != 0 {
			p.scratch = codecs.AppendKey(p.scratch[:0], r.values.Value(int(row)))
			x.key = p.scratch
		}
		b.changes++
		if b.uniques == nil {
			p.bagBytes += b.uniquesOf().memory()
		}
		if size := int64(b.uniques.add(x)); size > 0 {
			p.growth, p.bagBytes = p.growth+size, p.bagBytes+size+indexBytes
		}
	}
}

// bagsOfRows returns queuedValue.bags for each row, and ignores whether its value is null.
func (l *List) bagsOfRows(a *accumulator, in *Prepared, r *run) []uint16 {
	bags := codecs.Resize(l.dequeuer.bags, len(r.rows))
	clear(bags)
	for _, k := range r.picked {
		bags[k] = 1
	}
	for i := 0; i < len(a.family) && !in.evaluated; i++ { // evaluated operands are not shared
		other := &l.all[a.family[i]]
		taken, bit := in.inputs[other.sameFilter].taken, uint16(1)<<(other.bagAt-a.bagAt)
		for k, row := range r.rows {
			if other.filter == nil {
				bags[k] |= bit
			} else {
				bags[k] |= bit * uint16(taken[row])
			}
		}
	}
	l.dequeuer.bags = bags
	return bags
}

// queue appends the values of the rows to their queues. There is no branch on whether an integer is recent, because the
// processor could not predict it.
func (l *List) queue(a *accumulator, r *run, marks []uint64, bagsOf []uint16) {
	p, d, kinds, bytes := r.Groups, r.Groups.deferred, r.values.Kinds, 0
	shift, width := d.slotShift&31, uint32(p.bagWidth)
	for k, row := range r.rows {
		slot, mark, bags := r.Slots[k], marks[row], uint32(bagsOf[k])
		q, first := &d.queues[slot>>shift], slot*width+uint32(a.bagAt)
		switch {
		case kinds[row] <= codecs.Null || mark&1 != 0 && bags == 0:
			continue
		case mark&1 != 0:
			bytes += q.appendKey(p, r.values.Value(int(row)))
		default:
			seen := &d.recent[(mark+uint64(first)<<40)*0x9E3779B97F4A7C15>>(64-recentBits)]
			known := seen.bags
			if (seen.mark^mark)|uint64(seen.first^first) != 0 {
				known = 0
			}
			*seen, bags = recentValue{mark, first, known | bags}, bags&^known
		}
		// The value is always written, but becomes part of the queue only if some bag needs it.
		n, added := len(q.values), int((bags+math.MaxUint16)>>16)
		if n == cap(q.values) { // append would make many more copies
			q.values = append(make([]queuedValue, 0, min(max(4*n, 32), maxQueuedValues)), q.values...)
		}
		firstInQueue := uint16(first - slot>>shift<<shift*width)
		q.values[:n+1][n] = queuedValue{uint32(mark), uint32(mark >> 32), firstInQueue, uint16(bags)}
		q.values, bytes = q.values[:n+added], bytes+added*queuedValueBytes
		if n+added == maxQueuedValues || len(q.keys) >= maxQueuedKeys {
			bytes -= l.dequeuer.empty(p, int(slot>>shift))
		}
	}
	d.bytes += int64(bytes)
	p.bagBytes += int64(bytes)
}

// appendKey appends the key of a value, and returns its size in the queue.
func (q *valueQueue) appendKey(p *Groups, v codecs.Value) (bytes int) {
	before := len(q.keys)
	p.scratch = codecs.AppendKey(p.scratch[:0], v)
	q.keys = appendSized(q.keys, p.scratch)
	return len(q.keys) - before
}

// HasDeferred reports whether AddDeferred has to be called.
func (p *Groups) HasDeferred() bool { return p.deferred != nil }

// AddDeferred adds the values that AddRows has left in queues. After AddRows, it has to be called before the bags are
// read or removed. If there are no such values, it frees the queues, and HasDeferred becomes false. It uses scratch
// memory of l.
func (l *List) AddDeferred(p *Groups) {
	d := p.deferred
	if d == nil || d.bytes == 0 {
		p.deferred = nil
		return
	}
	for i := range d.queues {
		l.dequeuer.empty(p, i)
	}
	p.bagBytes -= d.bytes
	d.bytes = 0
}

// spareBytes returns the memory of the queues that their contents do not use. d may be nil.
func (d *deferred) spareBytes() int64 {
	if d == nil {
		return 0
	}
	n := int(unsafe.Sizeof(*d))
	for i := range d.queues {
		n += queuedValueBytes*cap(d.queues[i].values) + cap(d.queues[i].keys)
	}
	return int64(n) - d.bytes
}
