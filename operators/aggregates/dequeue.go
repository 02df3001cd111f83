package aggregates

import (
	"math/bits"

	"leat/codecs"
)

// dequeuer has the memory with which the values of a queue are sorted by bag and added.
type dequeuer struct {
	bags  []uint16 // for bagsOfRows
	ends  []int32  // by bag of the queue: the end of its values in order
	order []uint16 // indexes of queued values
	used  []int32  // the bags that have values
	keyAt []uint32 // by queued value: the offset of its key, if it has one
	table []uint32 // is lent to uniques, see add
}

// Invariant: the index of a queued value fits in dequeuer.order.
const _ = uint16(maxQueuedValues)

// empty adds the values of a queue to their bags, and returns the size that they had in the queue.
func (s *dequeuer) empty(p *Groups, number int) (bytes int) {
	q, shift := &p.deferred.queues[number], p.deferred.slotShift
	if len(q.values) == 0 {
		return 0
	}
	bags := p.bags[number<<shift*p.bagWidth : min(len(p.bags), (number+1)<<shift*p.bagWidth)]
	s.sort(q, len(bags))
	s.prefetch(q, bags)
	from := int32(0)
	for _, i := range s.used {
		if b := &bags[i]; !b.lost {
			memory := b.memory()
			b.changes += int(s.ends[i] - from)
			p.growth += int64(s.add(q, s.order[from:s.ends[i]], b.uniquesOf()))
			p.recount(b, memory)
		}
		from = s.ends[i]
	}
	bytes = queuedValueBytes*len(q.values) + len(q.keys)
	q.values, q.keys = q.values[:0], q.keys[:0]
	return bytes
}

// sort sets ends, order, used and keyAt. The values of a bag keep their order.
func (s *dequeuer) sort(q *valueQueue, bags int) {
	ends := codecs.Resize(s.ends, bags)
	clear(ends)
	for _, v := range q.values {
		for rest := v.bags; rest != 0; rest &= rest - 1 {
			ends[int(v.first)+bits.TrailingZeros16(rest)]++
		}
	}
	total := int32(0)
	s.used = s.used[:0]
	for i, n := range ends {
		ends[i], total = total, total+n
		if n > 0 {
			s.used = append(s.used, int32(i))
		}
	}
	order := codecs.Resize(s.order, int(total))
	for i, v := range q.values {
		for rest := v.bags; rest != 0; rest &= rest - 1 {
			end := &ends[int(v.first)+bits.TrailingZeros16(rest)]
			order[*end] = uint16(i)
			*end++
		}
	}
	s.ends, s.order, s.keyAt = ends, order, codecs.Resize(s.keyAt, len(q.values))
	for i, keys := 0, readerOf(q.keys); len(keys.Src) > 0; i++ {
		if q.values[i].low&1 != 0 {
			s.keyAt[i] = uint32(len(q.keys) - len(keys.Src))
			keys.Sized()
		}
	}
}

// prefetch reads what add is about to need, like the functions in prefetch.go.
//
//go:noinline
func (s *dequeuer) prefetch(q *valueQueue, bags []bag) (sum uint64) {
	for _, i := range s.used {
		if u := bags[i].uniques; u != nil {
			sum += uint64(u.n) + uint64(u.size())
		}
	}
	from := int32(0)
	for _, i := range s.used {
		if u := bags[i].uniques; u != nil {
			sum += uint64(u.list[0]) + uint64(u.list[len(u.list)/2]) + uint64(u.list[len(u.list)-1])
			for k := from; k < s.ends[i] && u.table != nil; k++ {
				sum += uint64(u.table[homeOf(unique{mark: q.values[s.order[k]].mark()}.hash(), len(u.table))])
			}
		}
		from = s.ends[i]
	}
	return sum
}

// Uniques without a table borrow one while they get values, as long as they have at most maxBorrowing values, and at
// most borrowingBytes in their list for each value that they get. Filling a table that is in the cache then takes less
// time than waiting for one that is not.
const (
	maxBorrowing   = 1024
	borrowingBytes = 64
)

// add adds some values of a queue to uniques, and returns by how many bytes their list has grown.
func (s *dequeuer) add(q *valueQueue, values []uint16, u *uniques) (bytes int) {
	most := int(u.n) + len(values)
	borrows := u.table == nil && most > maxUnindexed && most <= maxBorrowing && u.size() <= borrowingBytes*len(values)
	if borrows {
		s.table = codecs.Resize(s.table, 2<<bits.Len(uint(most)))
		clear(s.table)
		u.borrow(s.table)
	}
	for _, i := range values {
		x := unique{mark: q.values[i].mark()}
		if x.mark&1 != 0 {
			keys := readerOf(q.keys[s.keyAt[i]:])
			x.key = keys.Sized()
		}
		bytes += u.add(x)
	}
	if borrows {
		u.table = nil
	}
	return bytes
}
