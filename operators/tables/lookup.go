package tables

import (
	"encoding/binary"
	"errors"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators"
	"leat/operators/internal/entry"
)

// Lookup adds the value of a key to each row of tables, as operators.Lookup does. It keeps the cells that it added to a
// row, so that the row is retracted with the same ones, although the value may have changed meanwhile.
//
// The rows of an array's elements have the same identity, and a join replaces them one by one. So these are told apart
// by all their cells: otherwise an old row that has found nothing would retract a new one that has. Rows that are
// equal in everything have the same cells as long as one of them exists.
type Lookup struct {
	operators.LookupConfig
	identity []int // columns that tell the rows of the tables apart
	unnested bool  // several rows may have one identity
	width    int   // the most columns that a batch can have

	found keyed.Map

	batch      map[string]*found // what the rows of the batch change in found, by key
	batchBytes int               // memory of batch, counting cells for each row that has them
	key, data  []byte
}

// found has the cells that were added to the rows with one key, and the number of these rows.
type found struct {
	rows  int
	cells []byte // of LookupConfig.Columns, as package entry writes them
}

// The state of a Lookup is one space, with an entry for each key that rows have:
//
//	key    canonical identity | if rows are unnested, a hash of the cells, 8 bytes |
//	       00 if the row has no key to look up, otherwise 01 and the text of the key
//	value  number of rows uvarint | cells

// NewLookup returns a Lookup without rows. identity are the columns that tell the rows of the tables apart. width is
// the number of columns of the rows, including those that later operators fill.
func NewLookup(c operators.LookupConfig, identity []int, unnested bool, width int) *Lookup {
	return &Lookup{LookupConfig: c, identity: identity, unnested: unnested, width: width, batch: map[string]*found{}}
}

// Spaces implements dataflow.Keyed.
func (l *Lookup) Spaces() []*keyed.Space { return []*keyed.Space{&l.found.Space} }

// Process implements dataflow.Operator. Rows of tables belong to no source, so there is one call at a time.
func (l *Lookup) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	for _, c := range l.Columns {
		b.Columns.Widen(c + 1)
	}
	defer l.Tables[0].End()
	clear(l.batch)
	l.batchBytes = 0
	kept := b.Selected[:0]
	dead := map[int32]string{}
	for _, row := range b.Selected {
		if err := b.CheckSize(l.batchBytes); err != nil {
			return err
		}
		switch stays, err := l.add(b, int(row)); {
		case errors.Is(err, operators.ErrLookupFailed):
			return err
		case err != nil:
			dead[row] = err.Error()
		case stays:
			kept = append(kept, row)
		}
	}
	b.Selected = kept
	if err := out.Emit(b); err != nil {
		return err // the rows are offered again
	}
	for key, f := range l.batch {
		l.key = append(l.key[:0], key...)
		if f.rows == 0 {
			l.found.Delete(l.key)
			continue
		}
		l.data = append(binary.AppendUvarint(l.data[:0], uint64(f.rows)), f.cells...)
		l.found.Put(l.key, l.data)
	}
	for row := range int32(b.Rows) {
		if reason, is := dead[row]; is {
			out.Dead(b, int(row), reason)
		}
	}
	return nil
}

// add sets the cells of a row, and reports whether it stays.
func (l *Lookup) add(b *dataflow.Batch, row int) (stays bool, err error) {
	key := l.key[:0]
	for _, c := range l.identity {
		key = codecs.AppendKey(key, b.Columns.Cols[c].Value(row))
	}
	hashAt := len(key)
	if l.unnested {
		key = binary.BigEndian.AppendUint64(key, l.hashCells(b, row, len(b.Columns.Cols)))
	}
	from := len(key) + 1
	key, ok, err := l.AppendKey(append(key, 0), b, row)
	l.key = key
	if err != nil {
		return false, err
	}
	if ok {
		key[from-1] = 1
	}
	l.batchBytes += len(key)
	f := l.inBatch(key)
	if b.Retracted[row] {
		if f.rows == 0 && l.unnested {
			f = l.inOtherWidth(key, hashAt, b, row)
		}
		if f == nil || f.rows == 0 {
			return false, nil // the row was dropped when it was added
		}
		f.rows--
		l.fill(b, row, f.cells)
		return true, nil
	}
	if f.rows == 0 {
		var cells []codecs.Value
		if ok {
			cells, err = l.Tables[0].Find(key[from:])
		}
		if err != nil || cells == nil && l.Inner {
			return false, err
		}
		f.cells = nil
		for i := range l.Columns {
			v := codecs.Value{}
			if cells != nil {
				v = cells[i]
			}
			f.cells = entry.AppendValue(f.cells, v)
		}
	}
	f.rows++
	l.fill(b, row, f.cells)
	return true, nil
}

// inOtherWidth returns the entry of a row that was added in a batch with more or fewer columns; nil if there is none.
// A batch may end before the columns that later operators fill, or have them as missing cells, and the stored hash
// covers these cells too. It overwrites the hash, which is at key[hashAt:].
func (l *Lookup) inOtherWidth(key []byte, hashAt int, b *dataflow.Batch, row int) *found {
	for width := max(l.width, len(b.Columns.Cols)); width > 0; width-- {
		binary.BigEndian.PutUint64(key[hashAt:], l.hashCells(b, row, width))
		l.batchBytes += len(key)
		if f := l.inBatch(key); f.rows > 0 {
			return f
		}
		if cellAt(b, row, width-1).Kind != codecs.Missing || slices.Contains(l.Columns, width-1) {
			break // every batch with this row has that column
		}
	}
	return nil
}

// hashCells returns a hash of the cells that a row would come with in a batch of so many columns.
func (l *Lookup) hashCells(b *dataflow.Batch, row, width int) uint64 {
	l.data = l.data[:0]
	for c := range width {
		if !slices.Contains(l.Columns, c) {
			l.data = entry.AppendValue(l.data, cellAt(b, row, c))
		}
	}
	return codecs.KeyHash(l.data)
}

// cellAt returns a cell of a batch, which is missing if the batch does not have its column.
func cellAt(b *dataflow.Batch, row, column int) codecs.Value {
	if column >= len(b.Columns.Cols) {
		return codecs.Value{}
	}
	return b.Columns.Cols[column].Value(row)
}

func (l *Lookup) fill(b *dataflow.Batch, row int, cells []byte) {
	l.batchBytes += len(cells)
	r := entry.Reader{Src: cells}
	for _, c := range l.Columns {
		b.Columns.Cols[c].Set(row, r.Value())
	}
}

// inBatch returns the entry of a key, including the changes by earlier rows of the batch.
func (l *Lookup) inBatch(key []byte) *found {
	f := l.batch[string(key)]
	if f == nil {
		f = &found{}
		if value, known := l.found.Get(key); known {
			r := entry.Reader{Src: value}
			f.rows = int(r.Uvarint())
			f.cells = r.Src
		}
		l.batch[string(key)] = f
	}
	return f
}
