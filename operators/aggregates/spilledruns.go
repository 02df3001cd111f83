package aggregates

import (
	"bytes"
	"cmp"
	"container/heap"
	"encoding/binary"
	"slices"

	"leat/dataflow/keyed"
	"leat/internal/headroom"
	"leat/operators/internal/entry"
)

// For the format of runs see spilled.go.
const (
	runBlockBytes = 8 << 10 // a block ends at this size
	prefixBytes   = 48
)

// appendBlockMember appends the member of a block that ends with a value, without the number of the block.
func appendBlockMember(dst []byte, run uint64, last []byte) []byte {
	var prefix [prefixBytes]byte
	copy(prefix[:], last)
	return append(binary.BigEndian.AppendUint64(dst, run), prefix[:]...)
}

// runWriter appends ascending values to a run.
type runWriter struct {
	sets   *keyed.Multimap
	name   []byte
	run    uint64
	blocks uint32

	block, last []byte
	added       int64 // bytes since the last call of flush
	meter       headroom.Meter
}

// add keeps a view of the value until the next call of a method.
func (w *runWriter) add(value []byte, count uint64) {
	w.block, w.last = binary.AppendUvarint(appendSized(w.block, value), count), value
	if len(w.block) >= runBlockBytes {
		w.endBlock()
	}
}

func (w *runWriter) endBlock() {
	w.meter.Add(len(w.block))
	w.sets.Insert(w.name, binary.BigEndian.AppendUint32(appendBlockMember(nil, w.run, w.last), w.blocks), w.block)
	w.added += int64(len(w.block))
	w.block, w.blocks = w.block[:0], w.blocks+1
}

// flush stores all values, and returns by how many bytes the run has grown since the last call.
func (w *runWriter) flush() (added int64) {
	if len(w.block) > 0 {
		w.endBlock()
	}
	added, w.added = w.added, 0
	return added
}

// valueCursor reads different values in ascending order. It begins before the first one.
type valueCursor struct {
	value []byte // stays valid after next
	count uint64
	next  func() (found bool)
}

// valuePlace is a slot of a tally, or an offset in the list of uniques.
type valuePlace struct {
	head uint64 // the first bytes of the value, which decide most comparisons
	at   int
}

// sortedValues returns the values that a bag has in memory. The bag must not change while they are read.
func (b *bag) sortedValues() *valueCursor {
	var places []valuePlace
	var valueAt func(at int) []byte
	add := func(at int) {
		var head [8]byte
		copy(head[:], valueAt(at))
		places = append(places, valuePlace{binary.BigEndian.Uint64(head[:]), at})
	}
	t, u := b.tally, b.uniques
	if t != nil {
		places, valueAt = headroom.Make[valuePlace](t.Len()), func(slot int) []byte { return t.Key(uint32(slot)) }
		for slot := range t.Len() {
			add(slot)
		}
	} else if u != nil {
		places, valueAt = headroom.Make[valuePlace](int(u.n)), u.listedAt
		for at := 0; at < u.size(); at += len(u.listedAt(at)) {
			add(at)
		}
	}
	slices.SortFunc(places, func(x, y valuePlace) int {
		if x.head != y.head {
			return cmp.Compare(x.head, y.head)
		}
		return bytes.Compare(valueAt(x.at), valueAt(y.at))
	})
	c := &valueCursor{count: 1}
	c.next = func() bool {
		if len(places) == 0 {
			return false
		}
		if t != nil {
			c.count = t.words[places[0].at]
		}
		c.value, places = valueAt(places[0].at), places[1:]
		return true
	}
	return c
}

// listedAt returns the bytes of the value at an offset of the list.
func (u *uniques) listedAt(at int) []byte {
	values := u.from(at)
	if word, size := headOf(values); word&1 == 0 {
		return values[:size]
	}
	_, next := u.keyAt(at)
	return values[:next-at]
}

// runReader is the cursor of a run. It has one block in memory.
type runReader struct {
	valueCursor
	sets *keyed.Multimap
	name []byte
	run  uint64

	member, block []byte
	current, rest []byte // the block from the current value on, and after that value
	ended         bool

	removes bool  // it removes the blocks that it has read
	removed int64 // their size
}

func (s *SpilledValues) readRun(name []byte, run uint64) *runReader {
	r := &runReader{sets: s.sets, name: name, run: run, member: appendBlockMember(nil, run, nil)}
	r.next = r.advance
	return r
}

func (r *runReader) advance() (found bool) {
	if len(r.rest) == 0 && !r.ended {
		r.nextBlock()
	}
	if r.ended {
		return false
	}
	in := entry.Reader{Src: r.rest}
	r.value, r.count = in.Sized(), in.Uvarint()
	if in.Bad {
		keyed.Fail(entry.ErrDamaged)
	}
	r.current, r.rest = r.rest, in.Src
	return true
}

// nextBlock reads the first block after r.member.
func (r *runReader) nextBlock() {
	if r.removes && r.block != nil {
		r.sets.Remove(r.name, r.member, len(r.block))
		r.removed += int64(len(r.block))
	}
	r.block, r.current, r.ended = nil, nil, true
	for member, block := range r.sets.Scan(r.name, append(slices.Clip(r.member), 0)) {
		if bytes.HasPrefix(member, r.member[:8]) {
			r.member, r.block, r.rest, r.ended = member, block, block, false
		}
		break
	}
}

// has reports whether the run has a value. The values of successive calls ascend.
func (r *runReader) has(value []byte) bool {
	var room [8 + prefixBytes]byte
	if member := appendBlockMember(room[:0], r.run, value); !r.ended && bytes.Compare(r.member, member) < 0 {
		r.member, r.rest = bytes.Clone(member), nil
	}
	for bytes.Compare(r.value, value) < 0 && r.advance() {
	}
	return bytes.Equal(r.value, value)
}

// trim removes the values before the current one from its block. It returns by how many bytes the run has shrunk since
// the last call.
func (r *runReader) trim() (removed int64) {
	passed := len(r.block) - len(r.current)
	if passed > 0 {
		r.sets.Put(r.name, r.member, r.current)
		r.block = r.current
	}
	removed, r.removed = r.removed+int64(passed), 0
	return removed
}

// mergeValues returns the values of all cursors with the sums of their counts. Each of the cursors is always at its
// first value that has not been returned.
func mergeValues(all []*valueCursor) *valueCursor {
	h := cursorHeap(slices.DeleteFunc(all, func(c *valueCursor) bool { return !c.next() }))
	heap.Init(&h)
	merged := &valueCursor{}
	merged.next = func() bool {
		if len(h) == 0 {
			return false
		}
		merged.value, merged.count = h[0].value, 0
		for len(h) > 0 && bytes.Equal(h[0].value, merged.value) {
			merged.count += h[0].count
			if h[0].next() {
				heap.Fix(&h, 0)
			} else {
				heap.Pop(&h)
			}
		}
		return true
	}
	return merged
}

// cursorHeap orders cursors by their values.
type cursorHeap []*valueCursor

func (h cursorHeap) Len() int           { return len(h) }
func (h cursorHeap) Less(i, j int) bool { return bytes.Compare(h[i].value, h[j].value) < 0 }
func (h cursorHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *cursorHeap) Push(x any)        { *h = append(*h, x.(*valueCursor)) }

func (h *cursorHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
