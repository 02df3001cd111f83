// Package tablerows has the operators that make the rows of a table from something else: from constants, from a stream,
// or from the arrays of another table. They number these rows, and queue them until the output has room.
package tablerows

import (
	"cmp"
	"encoding/binary"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// Shape describes the rows that an operator emits. Columns that it does not list are missing.
type Shape struct {
	Names    []string // of all columns, for dead letters
	Kept     []int    // columns that are copied from the input
	Elements []int    // columns that differ among the rows which come from one input row
	Number   int      // column for the number of each row; -1 = none
}

// queue has the rows that have not been emitted. It stores them as runs: rows with consecutive numbers that have the
// same Kept cells. So a long series takes no more memory than one row. There are two spaces:
//
//	chunks    key: its number, u64 BE   value: runs, each as rows<<1 | retracted, first number, cells, elements
//	progress  key: empty                value: the fields of a cursor
//
// Numbers are uvarints. Cells and elements follow their sizes, and are as package entry writes them.
type queue struct {
	dataflow.NotInStateLog
	Shape
	chunks, progress keyed.Map
	cursor
	retracts bool // some row may be a retraction

	open, cells []byte // the chunk that is being written, and a buffer
	out         dataflow.Batch
	fitting     int // rows that the next batch should have at most, because a larger one was refused; 0 = any
}

// cursor is the progress of a queue.
type cursor struct {
	chunk    uint64 // the first one
	run      uint64 // offset of its first run that has rows left
	emitted  uint64 // rows of that run
	element  uint64 // offset of the next row in the elements of that run
	numbered uint64 // for the operator: how many rows it has had
}

func (c *cursor) fields() [5]*uint64 {
	return [...]*uint64{&c.chunk, &c.run, &c.emitted, &c.element, &c.numbered}
}

type run struct {
	rows, first     uint64
	retracted       bool
	cells, elements []byte
}

func readRun(in *entry.Reader) run {
	head := in.Uvarint()
	return run{rows: head >> 1, retracted: head&1 != 0, first: in.Uvarint(), cells: in.Sized(), elements: in.Sized()}
}

// Limits of an emitted batch. maxBytes is also roughly the size of a chunk.
const (
	maxRows  = 1024
	maxBytes = 128 << 10
)

// Spaces implements dataflow.Keyed.
func (q *queue) Spaces() []*keyed.Space { return []*keyed.Space{&q.chunks.Space, &q.progress.Space} }

// Open implements dataflow.Opener.
func (q *queue) Open() error {
	q.retracts = !q.Drained()
	if q.progress.Len() > 0 {
		stored, _ := q.progress.Get(nil)
		in := entry.Reader{Src: stored}
		for _, field := range q.fields() {
			*field = in.Uvarint()
		}
	}
	return nil
}

func (q *queue) saveCursor() {
	if q.cursor == (cursor{}) {
		q.progress.Delete(nil)
		return
	}
	q.cells = q.cells[:0]
	for _, field := range q.fields() {
		q.cells = binary.AppendUvarint(q.cells, *field)
	}
	q.progress.Put(nil, q.cells)
}

func chunkKey(number uint64) []byte { return binary.BigEndian.AppendUint64(nil, number) }

// push adds a run with at least one row. seal has to follow the last one.
func (q *queue) push(r run) {
	head := r.rows << 1
	if r.retracted {
		head, q.retracts = head|1, true
	}
	q.open = binary.AppendUvarint(binary.AppendUvarint(q.open, head), r.first)
	if q.open = entry.AppendSized(entry.AppendSized(q.open, r.cells), r.elements); len(q.open) >= maxBytes {
		q.seal()
	}
}

// seal stores the runs that have been pushed.
func (q *queue) seal() {
	if len(q.open) > 0 {
		q.chunks.Insert(chunkKey(q.chunk+uint64(q.chunks.Len())), q.open)
	}
	if q.open = q.open[:0]; cap(q.open) > 2*maxBytes {
		q.open = nil
	}
}

// OnlyAdds implements dataflow.Adder.
func (q *queue) OnlyAdds() bool { return !q.retracts }

// Drained implements dataflow.Adder.
func (q *queue) Drained() bool { return q.chunks.Len() == 0 }

// OnWatermark implements dataflow.WatermarkHandler. At the end of a bounded run it emits the rows.
func (q *queue) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if w == dataflow.MaxTime {
		return q.OnChanges(out)
	}
	return true, nil
}

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch.
func (q *queue) OnChanges(out dataflow.Emitter) (done bool, err error) {
	if q.Drained() {
		return true, nil
	}
	key := chunkKey(q.chunk)
	chunk, _ := q.chunks.Get(key)
	var next cursor
	for {
		next = q.fill(chunk, min(q.rowsLeft(chunk), cmp.Or(q.fitting, maxRows)))
		sent, fewer, err := dataflow.TryEmit(out, &q.out)
		if sent {
			break
		}
		q.fitting = max(1, fewer)
		if fewer == 0 {
			return false, err
		}
	}
	q.fitting = min(q.fitting+(q.fitting+3)/4, maxRows)
	q.cursor = next
	if q.run == uint64(len(chunk)) {
		q.chunks.Delete(key)
		q.chunk, q.run = q.chunk+1, 0
		if q.Drained() {
			q.chunk, q.retracts = 0, false
		}
	}
	q.saveCursor()
	return false, nil
}

// rowsLeft returns how many rows of the first chunk have not been emitted, up to maxRows.
func (q *queue) rowsLeft(chunk []byte) int {
	in := entry.Reader{Src: chunk[q.run:]}
	rows := readRun(&in).rows - q.emitted
	for len(in.Src) > 0 && rows < maxRows {
		rows += readRun(&in).rows
	}
	return int(min(rows, maxRows))
}

// fill fills the batch with at most limit of the rows that are left in the first chunk. It returns the cursor after
// them.
func (q *queue) fill(chunk []byte, limit int) cursor {
	o, at, in := &q.out, q.cursor, entry.Reader{Src: chunk[q.run:]}
	o.Columns.Reset(limit, len(q.Names))
	o.Selected, o.Retracted = codecs.Resize(o.Selected, limit), codecs.Resize(o.Retracted, limit)
	row, columns := 0, o.Columns.Cols
	for size := 0; row < limit && size < maxBytes; {
		r := readRun(&in)
		elements := entry.Reader{Src: r.elements[at.element:]}
		for ; at.emitted < r.rows && row < limit && size < maxBytes; row++ {
			cells := entry.Reader{Src: r.cells}
			for _, c := range q.Kept {
				columns[c].Set(row, cells.Value())
			}
			for _, c := range q.Elements {
				columns[c].Set(row, elements.Value())
			}
			if q.Number >= 0 {
				columns[q.Number].Set(row, codecs.IntValue(int64(r.first+at.emitted)))
			}
			o.Selected[row], o.Retracted[row], at.emitted, size = int32(row), r.retracted, at.emitted+1, size+len(r.cells)
		}
		at.element = uint64(len(r.elements) - len(elements.Src))
		if at.emitted == r.rows {
			at.run, at.emitted, at.element = uint64(len(chunk)-len(in.Src)), 0, 0
		}
	}
	o.Source, o.Names, o.Indivisible = -1, q.Names, row == 1
	o.Rows, o.Columns.Rows = row, row
	o.Selected, o.Retracted, o.Times = o.Selected[:row], o.Retracted[:row], codecs.Resize(o.Times, row)
	return at
}
