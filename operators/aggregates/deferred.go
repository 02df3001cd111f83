package aggregates

import (
	"slices"
	"unsafe"

	"leat/codecs"
)

// Adding a value to uniques reads the bag, the uniques, their table and the end of their list. With many groups none of
// these is in the cache of the processor. So AddRows only appends the value to a queue, of which there is one for each
// range of bags. The values of a queue are added together, and all but the first of each bag then find it in the cache.

const (
	queueBits    = 9
	bagsPerQueue = 1 << queueBits
	// minDeferredBags is the number of bags from which values stay in queues after AddRows.
	minDeferredBags = 4 * bagsPerQueue
	// A queue is full with so many values or bytes of keys. It then takes about as much memory as its bags do at least.
	maxQueuedValues = 16 * bagsPerQueue
	maxQueuedKeys   = 128 << 10
)

// valueQueue has values that have yet to be added to their uniques, in the order of their rows.
type valueQueue struct {
	values []queuedValue
	keys   []byte // of the values that are not integers, each after its length
}

type queuedValue struct {
	low, high uint32 // of the mark; a uint64 would cause padding
	bag       uint32 // index in Groups.bags
}

const queuedValueBytes = int(unsafe.Sizeof(queuedValue{}))

func (v queuedValue) mark() uint64 { return uint64(v.high)<<32 | uint64(v.low) }

// deferred has the queues of Groups.
type deferred struct {
	queues []valueQueue
	bytes  int64 // of their contents; they count as memory of the bags
}

// queueUniques is addToBag for uniques.
func (l *List) queueUniques(a *accumulator, r *run, marks []uint64) {
	p, kinds := r.Groups, r.values.Kinds
	queues, shift := l.queue[:], 63 // all bags share one queue
	if p.deferred == nil && len(p.bags) >= minDeferredBags {
		p.deferred = &deferred{}
	}
	if d := p.deferred; d != nil {
		d.queues = append(d.queues, make([]valueQueue, len(p.bags)/bagsPerQueue+1-len(d.queues))...)
		queues, shift = d.queues, queueBits
	}
	bytes := 0
	for _, k := range r.picked {
		row := r.rows[k]
		if kinds[row] <= codecs.Null {
			continue
		}
		bag, mark := int(r.Slots[k])*p.bagWidth+a.bagAt, marks[row]
		q := &queues[bag>>(shift&63)]
		q.values = append(q.values, queuedValue{uint32(mark), uint32(mark >> 32), uint32(bag)})
		if bytes += queuedValueBytes; mark&1 != 0 {
			p.scratch = codecs.AppendKey(p.scratch[:0], r.values.Value(int(row)))
			bytes -= len(q.keys)
			q.keys = appendSized(q.keys, p.scratch)
			bytes += len(q.keys)
		}
		if len(q.values) == maxQueuedValues || len(q.keys) >= maxQueuedKeys {
			bytes -= p.addQueued(q)
		}
	}
	if p.deferred == nil {
		p.addQueued(&queues[0])
		return
	}
	p.deferred.bytes += int64(bytes)
	p.bagBytes += int64(bytes)
}

// HasDeferred reports whether AddDeferred has to be called.
func (p *Groups) HasDeferred() bool { return p.deferred != nil }

// AddDeferred adds the values that AddRows has left in queues. After AddRows, it has to be called before the bags are
// used in any other way. If there are no such values, it frees the queues, and HasDeferred becomes false.
func (p *Groups) AddDeferred() {
	d := p.deferred
	if d == nil || d.bytes == 0 {
		p.deferred = nil
		return
	}
	for i := range d.queues {
		p.addQueued(&d.queues[i])
	}
	p.bagBytes -= d.bytes
	d.bytes = 0
}

// spareBytes returns the memory of the queues that their contents do not use. d may be nil.
func (d *deferred) spareBytes() int64 {
	if d == nil {
		return 0
	}
	n := 0
	for i := range d.queues {
		n += queuedValueBytes*cap(d.queues[i].values) + cap(d.queues[i].keys)
	}
	return int64(n) - d.bytes
}

// addQueued empties a queue, and returns the size that its contents had.
func (p *Groups) addQueued(q *valueQueue) (bytes int) {
	const prefetched = 128
	keys, cached := readerOf(q.keys), p.isCached()
	listed, memory := 0, 0
	for values := range slices.Chunk(q.values, prefetched) {
		if !cached {
			p.prefetchUniques(values)
		}
		for _, v := range values {
			b, x := &p.bags[v.bag], unique{mark: v.mark()}
			if x.mark&1 != 0 {
				x.key = keys.Sized()
			}
			if b.lost {
				continue
			}
			if b.changes++; b.uniques == nil {
				memory += int(b.uniquesOf().memory())
			}
			size := b.uniques.add(x)
			listed, memory = listed+size, memory+indexBytes*min(size, 1)
		}
	}
	p.growth += int64(listed)
	p.bagBytes += int64(listed + memory)
	bytes = queuedValueBytes*len(q.values) + len(q.keys)
	q.values, q.keys = q.values[:0], q.keys[:0]
	return bytes
}
