package top

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unsafe"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/dataflow/rows"
	"leat/operators"
	"leat/operators/internal/entry"
)

// A ranking of a Windows is needed only when its window closes, so it is not kept in order. Its candidates are appended
// as they come. When there are 2N, the first N are selected, and from then on all rows behind the last of these are
// dropped at once. So a row takes constant time on average, and many rows share an entry of the keyed store:
//
//	space     key                            member  value
//	0 heads   group                          name    head | rows that do not fill a block
//	1 blocks  group | 'b' | number u32 | name        rows
//	          group | 'r' | position | name          cells of a long row
//
//	name      end of the window | its start | canonical keys of Per
//	head      count | blocks | arrived | width | emitted | length, last     uvarints; see head
//	row       length, rank | length of the cells | cells, unless they are long
//	rank      as in standing | position
//	position  event time | lane u32 | order u64
//
// group is the key group of the values of WindowsConfig.Fixed. Times and cells are as package entry writes them. The
// entries depend only on the sequence of the rows, not on batches or epochs.

const (
	blockEntry = 'b'
	cellsEntry = 'r'

	boundsBytes   = 16      // at the beginning of a name
	positionBytes = 20      // at the end of a rank
	blockBytes    = 2 << 10 // rows of this size leave the head, which is written again whenever a row is added
	longCells     = 1 << 10 // cells above this size have an entry of their own, so that a selection does not read them
)

// head describes the candidates of a ranking.
type head struct {
	count   uint64 // candidates
	blocks  uint64
	arrived uint64 // all rows that have been candidates
	width   uint64 // columns of a row
	emitted uint64 // first rows, once the window has closed
	last    []byte // rank of the last row that the latest selection has kept; empty before the first
	tail    []byte // the rows that are not in blocks
}

func decodeHead(value []byte) head {
	in := entry.Reader{Src: value}
	h := head{count: in.Uvarint(), blocks: in.Uvarint(), arrived: in.Uvarint(), width: in.Uvarint(),
		emitted: in.Uvarint(), last: in.Sized()}
	h.tail = in.Src
	return h
}

func (h *head) append(dst []byte) []byte {
	for _, n := range [...]uint64{h.count, h.blocks, h.arrived, h.width, h.emitted} {
		dst = binary.AppendUvarint(dst, n)
	}
	return append(entry.AppendSized(dst, h.last), h.tail...)
}

// candidate is a decoded row. It has views of the encoded one.
type candidate struct {
	rank  []byte
	cells []byte // nil if they are long
	size  int    // of the cells
}

func appendCandidate(dst []byte, c candidate) []byte {
	return append(binary.AppendUvarint(entry.AppendSized(dst, c.rank), uint64(c.size)), c.cells...)
}

// decodeCandidates appends the rows of a block or a tail to a list.
func decodeCandidates(list []candidate, text []byte) []candidate {
	for len(text) > 0 {
		var c candidate
		c.rank, text = keyed.Cut(text)
		if size, n := binary.Uvarint(text); size > longCells {
			c.size, text = int(size), text[n:]
		} else {
			c.size, c.cells, text = int(size), text[n:n+int(size)], text[n+int(size):]
		}
		list = append(list, c)
	}
	return list
}

func appendPosition(dst []byte, t dataflow.Time, lane uint32, order uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(entry.AppendTime(dst, t), lane), order)
}

// positionOf returns the part of a rank that appendPosition has written.
func positionOf(rank []byte) []byte { return rank[len(rank)-positionBytes:] }

// readPosition returns the parts of a position that follow its time.
func readPosition(position []byte) (lane uint32, order uint64) {
	return binary.BigEndian.Uint32(position[8:]), binary.BigEndian.Uint64(position[12:])
}

// candidates is a ranking that is in use.
type candidates struct {
	head
	group [1]byte
	name  []byte

	isNew   bool   // heads does not have it
	changed bool   // tail has the memory of buffer, and the head has to be stored
	buffer  []byte // kept from one ranking to the next
}

// owner has the rankings of some key groups.
type owner struct {
	*Windows
	due   dataflow.Time // the earliest end of the rankings that it has added since the last watermark
	grown int           // bytes of state that have not been charged

	// The rows of a ranking often come close together, so it stays open for several batches.
	open              []candidates
	index             rows.Index // of open
	memory, unflushed int        // of open, see Windows.Cached

	listed []*closed   // see Windows.list
	sorted []candidate // memory for closed.rows

	one                                 [1]standing
	places                              []standing
	selected                            []candidate
	encoder                             cellEncoder
	name, key, rank, cells, value, kept []byte // buffers
}

const (
	// The open rankings of an owner are stored when they have reached this number, or this size at the end of a batch.
	maxOpen      = 512
	maxOpenBytes = 1 << 20

	candidatesBytes = int(unsafe.Sizeof(candidates{}))
)

func (w *Windows) owner(number int) *owner {
	if w.owners[number] == nil {
		w.owners[number] = &owner{Windows: w, due: dataflow.MaxTime}
	}
	return w.owners[number]
}

// candidates returns a ranking, which is valid until the next call. hash is that of the route.
func (o *owner) candidates(hash uint64, start, end dataflow.Time, per []byte) *candidates {
	o.name = append(entry.AppendTime(entry.AppendTime(o.name[:0], end), start), per...)
	place := uint32((hash ^ uint64(end)) * 0x9E3779B97F4A7C15 >> 32)
	if at, found := o.index.Find(place, func(at uint32) bool { return bytes.Equal(o.open[at].name, o.name) }); found {
		return &o.open[at]
	}
	if len(o.open) == maxOpen || len(per) > maxRouted {
		o.store()
	}
	o.index.Add(place, uint32(len(o.open)))
	o.open = slices.Grow(o.open, 1)[:len(o.open)+1]
	c := &o.open[len(o.open)-1]
	c.group[0], c.name = byte(hash), append(c.name[:0], o.name...)
	value, found := o.heads.Get(c.group[:], c.name)
	c.isNew = !found
	if found {
		c.head = decodeHead(value)
	} else {
		o.due, o.grown = min(o.due, end), o.grown+len(c.name)
	}
	return c
}

// store stores the open rankings that have changed, and closes all.
func (o *owner) store() {
	for i := range o.open {
		c := &o.open[i]
		if c.changed {
			o.value, c.buffer = c.append(o.value[:0]), c.tail
			if c.isNew {
				o.heads.Insert(c.group[:], c.name, o.value)
			} else {
				o.heads.Put(c.group[:], c.name, o.value)
			}
		}
		c.head, c.changed = (head{}), false
		if cap(c.buffer)+cap(c.name) > 4*blockBytes {
			c.buffer, c.name = nil, nil
		}
	}
	o.open = o.open[:0]
	o.index.Clear()
	o.measure()
}

// measure sets o.memory and o.unflushed, and returns the size of the open rankings.
func (o *owner) measure() (size int) {
	o.memory, o.unflushed = cap(o.open)*candidatesBytes+o.index.Bytes(), 0
	for i, all := 0, o.open[:cap(o.open)]; i < len(all); i++ { // closed rankings keep their buffers
		c := &all[i]
		bytes := len(c.last) + len(c.tail)
		size += bytes
		if c.changed {
			o.memory, o.unflushed = o.memory+cap(c.name)+len(c.last)+cap(c.tail), o.unflushed+len(c.name)+bytes
		} else {
			o.memory += cap(c.name) + cap(c.buffer)
		}
	}
	return size
}

// endBatch frees the memory that long rows have taken.
func (o *owner) endBatch() {
	if o.measure() > maxOpenBytes {
		o.store()
	}
	o.grown, o.one[0] = 0, standing{}
	for _, buffer := range [...]*[]byte{&o.name, &o.key, &o.rank, &o.cells, &o.value, &o.kept} {
		*buffer = operators.Reusable(*buffer)
	}
}

// add adds a candidate.
func (o *owner) add(c *candidates, rank, cells []byte) {
	if !c.changed {
		c.tail, c.buffer, c.changed = append(c.buffer[:0], c.tail...), nil, true
	}
	row := candidate{rank, cells, len(cells)}
	o.grown += len(rank) + len(cells)
	if row.size > longCells {
		o.blocks.Insert(o.cellsKey(c, &row), cells)
		row.cells = nil
	}
	c.tail, c.count = appendCandidate(c.tail, row), c.count+1
	if c.count == 2*uint64(o.N) {
		o.selectFirst(c)
	} else {
		o.seal(c)
	}
}

// seal moves the tail of a ranking to a block if it is long enough.
func (o *owner) seal(c *candidates) {
	if len(c.tail) >= blockBytes {
		o.blocks.Insert(o.blockKey(c, c.blocks), c.tail)
		c.tail, c.blocks = c.tail[:0], c.blocks+1
	}
}

// selectFirst drops all candidates but the first N.
func (o *owner) selectFirst(c *candidates) {
	o.selected = o.sort(o.selected[:0], c)
	o.drop(c, o.selected[o.N:])
	c.tail, o.kept = o.kept[:0], c.tail // the rows are views of the old tail
	c.count, c.blocks, c.last = uint64(o.N), 0, bytes.Clone(o.selected[o.N-1].rank)
	for _, row := range o.selected[:o.N] {
		c.tail = appendCandidate(c.tail, row)
		o.seal(c)
	}
	clear(o.selected)
}

// sort appends the candidates of a ranking to a list, in order.
func (o *owner) sort(list []candidate, c *candidates) []candidate {
	from := len(list)
	for number := range c.blocks {
		block, _ := o.blocks.Get(o.blockKey(c, number))
		list = decodeCandidates(list, block)
	}
	list = decodeCandidates(list, c.tail)
	slices.SortFunc(list[from:], func(x, y candidate) int { return bytes.Compare(x.rank, y.rank) })
	return list
}

// drop deletes all blocks of a ranking, and the long cells of some rows.
func (o *owner) drop(c *candidates, list []candidate) {
	for number := range c.blocks {
		o.blocks.Delete(o.blockKey(c, number))
	}
	o.dropCells(c, list)
}

func (o *owner) dropCells(c *candidates, list []candidate) {
	for i := range list {
		o.grown -= len(list[i].rank) + list[i].size
		if list[i].size > longCells {
			o.blocks.Delete(o.cellsKey(c, &list[i]))
		}
	}
}

// blockKey and cellsKey return keys of Windows.blocks, which are valid until the next call of either.
func (o *owner) blockKey(c *candidates, number uint64) []byte {
	o.key = append(binary.BigEndian.AppendUint32(append(o.key[:0], c.group[0], blockEntry), uint32(number)), c.name...)
	return o.key
}

func (o *owner) cellsKey(c *candidates, row *candidate) []byte {
	position := positionOf(row.rank)
	o.key = append(append(append(o.key[:0], c.group[0], cellsEntry), position...), c.name...)
	return o.key
}
