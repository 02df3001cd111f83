// Package rows keeps many small texts in memory that has no pointers, so that the garbage collector passes over it.
package rows

import "encoding/binary"

// None is no number of a row.
const None = ^uint32(0)

// Rows has texts by number. A text never moves or changes as long as somebody refers to it, so views of it stay valid
// also after its row was replaced or removed. The zero value is empty.
type Rows struct {
	places []place
	unused []uint32 // numbers
	blocks []block
	last   uint32   // block that grows
	spare  []uint32 // blocks without memory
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
)

// Overhead is the approximate memory of a text besides its bytes.
const Overhead = 24

// Add adds a row and returns its number, which may be that of a removed one. The text is copied.
func (r *Rows) Add(text []byte) (number uint32) {
	if last := len(r.unused) - 1; last >= 0 {
		number, r.unused = r.unused[last], r.unused[:last]
	} else {
		number = uint32(len(r.places))
		r.places = append(r.places, place{})
	}
	r.put(number, text)
	return number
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

// Replace replaces the text of a row.
func (r *Rows) Replace(number uint32, text []byte) {
	at := r.places[number]
	r.places[number] = place{None, 0} // release must not keep the old text
	r.release(at)
	r.put(number, text)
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

// Len returns one more than the highest number.
func (r *Rows) Len() int { return len(r.places) }

// Has reports whether there is a row with a number below Len.
func (r *Rows) Has(number uint32) bool { return r.places[number].block != None }

func (r *Rows) put(number uint32, text []byte) {
	size := headBytes + len(text)
	if len(r.blocks) == 0 || len(r.blocks[r.last].data)+size > cap(r.blocks[r.last].data) {
		r.begin(size)
	}
	b := &r.blocks[r.last]
	r.places[number] = place{r.last, uint32(len(b.data))}
	b.data = binary.LittleEndian.AppendUint32(b.data, number)
	b.data = binary.LittleEndian.AppendUint32(b.data, uint32(len(text)))
	b.data = append(b.data, text...)
	b.live += size
}

// begin begins a block with room for a text.
func (r *Rows) begin(size int) {
	full, capacity := r.last, minBlockBytes
	if len(r.blocks) > 0 {
		capacity = min(2*cap(r.blocks[full].data), maxBlockBytes)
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

// release is called when a text is no longer in use.
func (r *Rows) release(at place) {
	b := &r.blocks[at.block]
	b.live -= headBytes + int(binary.LittleEndian.Uint32(b.data[at.offset+4:]))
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
			r.put(row, head[headBytes:size])
		}
		offset += size
	}
	r.blocks[number] = block{}
	r.spare = append(r.spare, number)
}
