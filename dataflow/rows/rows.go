// Package rows keeps many small texts in memory that has no pointers, so that the garbage collector passes over it.
package rows

import (
	"encoding/binary"

	"leat/internal/headroom"
)

// None is no number of a row.
const None = ^uint32(0)

// Rows has texts by number. A text never moves or changes as long as somebody refers to it, so views of it stay valid
// also after its row was replaced or removed. The zero value is empty.
//
// A method that needs more memory than the process has left panics with a *headroom.Shortage.
type Rows struct {
	places []place
	unused []uint32 // numbers
	blocks []block
	last   uint32   // block that grows
	spare  []uint32 // blocks without memory
	seen   byte     // keeps the compiler from removing the reads of Prefetch
	meter  headroom.Meter
}

type place struct{ block, offset uint32 }

// block has texts one after the other, each after its number and its size, 4 bytes each.
type block struct {
	data []byte
	live int // bytes of texts that are still in use
}

const (
	headBytes     = 8
	minBlockBytes = 1 << 10
	maxBlockBytes = 256 << 10 // but for larger texts

	minMeteredBlocks = 16
)

// Overhead is the approximate memory of a text besides its bytes.
const Overhead = 24

// Make adds a row, whose number may be that of a removed one. The caller has to fill its text before it calls another
// method.
func (r *Rows) Make(size int) (number uint32, text []byte) {
	if last := len(r.unused) - 1; last >= 0 {
		number, r.unused = r.unused[last], r.unused[:last]
	} else {
		number = uint32(len(r.places))
		r.places = append(r.places, place{})
	}
	return number, r.place(number, size)
}

// Get returns the text of a row, a view, and nil for None.
func (r *Rows) Get(number uint32) []byte {
	if number == None {
		return nil
	}
	at := r.places[number]
	head := r.blocks[at.block].data[at.offset:]
	end := headBytes + binary.LittleEndian.Uint32(head[4:])
	return head[headBytes:end:end]
}

// Prefetch brings the beginnings of some rows into the processor's cache. With whole, it goes on for up to
// prefetchedBytes of each.
func (r *Rows) Prefetch(numbers []uint32, whole bool) {
	const lineBytes, prefetchedBytes = 64, 512
	longest, seen := 0, byte(0)
	for _, number := range numbers {
		longest = max(longest, len(r.Get(number)))
	}
	for i := 0; whole && longest > lineBytes && i < len(numbers); i++ {
		text := r.Get(numbers[i])
		for at := min(len(text), prefetchedBytes) - 1; at > 0; at -= lineBytes {
			seen |= text[at]
		}
	}
	r.seen = seen | byte(longest)
}

// Remake is like Make, but replaces the text of a row.
func (r *Rows) Remake(number uint32, size int) (text []byte) {
	at := r.places[number]
	r.places[number] = place{None, 0} // release must not keep the old text
	r.release(at)
	return r.place(number, size)
}

// Remove removes a row.
func (r *Rows) Remove(number uint32) {
	at := r.places[number]
	r.places[number] = place{None, 0}
	r.unused = append(r.unused, number)
	if len(r.unused) == len(r.places) {
		*r = Rows{}
		return
	}
	r.release(at)
}

// RemoveAll removes several rows. Unlike Remove for each, it never moves a text that is about to be removed.
func (r *Rows) RemoveAll(numbers []uint32) {
	if r.unused = append(r.unused, numbers...); len(r.unused) == len(r.places) {
		*r = Rows{}
		return
	}
	for _, number := range numbers {
		at := &r.places[number]
		r.blocks[at.block].live -= r.sizeAt(*at)
		*at = place{None, at.block} // the offset remembers the block for the next loop
	}
	for _, number := range numbers {
		if block := r.places[number].offset; block != r.last {
			r.tidy(block)
		}
	}
}

// Len returns one more than the highest number.
func (r *Rows) Len() int { return len(r.places) }

// Has reports whether there is a row with a number below Len.
func (r *Rows) Has(number uint32) bool { return r.places[number].block != None }

// place gives a row memory for a text of some length, and returns it.
func (r *Rows) place(number uint32, length int) (text []byte) {
	size := headBytes + length
	for len(r.blocks) == 0 || len(r.blocks[r.last].data)+size > cap(r.blocks[r.last].data) {
		r.begin(size)
	}
	b := &r.blocks[r.last]
	r.places[number] = place{r.last, uint32(len(b.data))}
	b.data = binary.LittleEndian.AppendUint32(b.data, number)
	b.data = binary.LittleEndian.AppendUint32(b.data, uint32(length))
	from := len(b.data)
	b.data, b.live = b.data[:from+length], b.live+size
	return b.data[from : from+length : from+length]
}

// begin begins a block with room for a text.
func (r *Rows) begin(size int) {
	full, capacity := r.last, minBlockBytes
	if len(r.blocks) > 0 {
		capacity = min(2*cap(r.blocks[full].data), maxBlockBytes)
	}
	// Operators do not charge all that they store, such as the entries of a cache that is flushed. A few blocks are not
	// to blame for a shortage, however often they are replaced.
	if len(r.blocks)-len(r.spare) >= minMeteredBlocks {
		r.meter.Add(max(size, capacity))
	}
	fresh := block{data: make([]byte, 0, max(size, capacity))}
	if last := len(r.spare) - 1; last >= 0 {
		r.last, r.spare = r.spare[last], r.spare[:last]
		r.blocks[r.last] = fresh
	} else {
		r.last = uint32(len(r.blocks))
		r.blocks = append(r.blocks, fresh)
	}
	if r.last != full {
		r.tidy(full)
	}
}

// sizeAt returns the size of a text with its head.
func (r *Rows) sizeAt(at place) int {
	return headBytes + int(binary.LittleEndian.Uint32(r.blocks[at.block].data[at.offset+4:]))
}

// release is called when a text is no longer in use.
func (r *Rows) release(at place) {
	r.blocks[at.block].live -= r.sizeAt(at)
	if at.block != r.last {
		r.tidy(at.block)
	}
}

// tidy copies the texts of a block to the last one, and frees it, if most of its texts are no longer in use.
func (r *Rows) tidy(number uint32) {
	b := r.blocks[number]
	if 2*b.live >= len(b.data) {
		return
	}
	for offset := 0; offset < len(b.data) && b.live > 0; {
		head := b.data[offset:]
		row, size := binary.LittleEndian.Uint32(head), headBytes+int(binary.LittleEndian.Uint32(head[4:]))
		if r.places[row] == (place{number, uint32(offset)}) {
			b.live -= size
			copy(r.place(row, size-headBytes), head[headBytes:size])
		}
		offset += size
	}
	r.blocks[number] = block{}
	r.spare = append(r.spare, number)
}
