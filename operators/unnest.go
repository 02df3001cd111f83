package operators

import (
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/packed"
	"leat/dataflow"
	"leat/log"
)

const (
	// MaxElements is the maximum number of rows from one record.
	MaxElements = 10_000
	// maxWholeBytes limits the size of a batch if each row contains its whole record.
	maxWholeBytes = 2 << 20

	// ElementBits is the number of bits of dataflow.Batch.Order for the index of an element.
	ElementBits = 14
)

// Invariant: every element index fits in ElementBits.
const _ = uint(1<<ElementBits - MaxElements)

// Elements decodes the elements of arrays, as text or packed, one row each. ends has, for each array, the index of the
// row after its last element. All results are valid until the next call.
type Elements interface {
	Elements(arrays []string, into *codecs.Columns) (ends []int, err error)
	// Len returns the number of elements of an array without decoding them.
	Len(array string) (int, error)
}

// UnnestConfig configures an Unnest.
type UnnestConfig struct {
	Array   int    // column of the arrays
	Columns []int  // columns for the decoded fields of an element
	As      string // name of the row's member with the element
	// Record is the column with the whole record, and Whole the column for the whole row; -1 if they are not needed.
	Record, Whole int
	KeepEmpty     bool // return a row with null for a record without elements
	Timed         bool // the rows are those of a stage, which have their watermarks already
	// Elements decode the values for Columns, and then the element itself if Whole is needed. The first is for rows after
	// an exchange, then there is one for each source partition. Those of other inputs are nil.
	Elements []Elements
	// ArrayDecoder returns a decoder that gives the array as JSON text, from the dataflow.Batch.Value of an input row.
	// It is called only if a row of a packed array is late or becomes a dead letter.
	ArrayDecoder func() codecs.Decoder

	Index      *UnnestIndex // nil = the rows are not numbered
	Counts     bool         // the column Array has numbers, each of which stands for an array of so many nulls
	DropsArray bool         // the rows lack that column, so that later operators do not store it with each of them

	// Renumber orders the rows by their position among all rows of their record. Otherwise each Unnest takes another
	// ElementBits of dataflow.Batch.Order, which has room for two.
	Renumber bool
}

// UnnestIndex is the column that numbers the rows of each record.
type UnnestIndex struct{ Column, First int }

// ArrayText returns the text of an array that is unnested. Null has no elements.
func ArrayText(v codecs.Value) (string, error) {
	if v.IsNull() {
		return "[]", nil
	} else if v.Kind != codecs.Array {
		return "", fmt.Errorf("%s where an array is needed", v.Kind)
	}
	return v.Str, nil
}

// RowCount returns the number of rows that a value asks for. Null and negative numbers ask for none.
func RowCount(v codecs.Value) (int64, error) {
	if v.IsNull() {
		return 0, nil
	} else if v.Kind != codecs.Int {
		return 0, fmt.Errorf("%s where a number of rows is needed", v.Kind)
	}
	return max(0, v.Int()), nil
}

// Unnest returns a row for each element of an array, with the fields of its record. A record without elements counts as
// filtered. A record whose field is not an array becomes a dead letter. If a row is late or becomes a dead letter, the
// element is stored as JSON instead of the record.
type Unnest struct {
	UnnestConfig
	sources []*unnested
}

// unnested has reusable memory for the batches of a source.
type unnested struct {
	arrays  []string
	records []int32 // rows of the batch whose field is an array
	rows    []int   // number of rows from each of these records
	cells   codecs.Columns
	text    []byte
	values  elementTexts
	dead    []Rejected
	out     dataflow.Batch
}

// NewUnnest makes an Unnest.
func NewUnnest(c UnnestConfig) *Unnest {
	u := &Unnest{UnnestConfig: c}
	for range c.Elements {
		u.sources = append(u.sources, &unnested{values: elementTexts{newDecoder: c.ArrayDecoder}})
	}
	return u
}

// Process implements dataflow.Operator.
func (u *Unnest) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	s := u.sources[b.Source+1]
	if most := s.collect(u, b); most*(1+len(u.Columns))*dataflow.CellBytes > dataflow.MaxIndivisibleBytes/2 {
		if err := s.countFirst(u, b); err != nil {
			return err
		}
	}
	if !dataflow.Keeps(out) {
		defer s.release(b, len(u.sources))
	}
	ends, err := u.Elements[b.Source+1].Elements(s.arrays, &s.cells)
	if err != nil {
		return fmt.Errorf("unnest: %w", err)
	}
	total, given, empty, whole := s.count(u, b, ends)
	if rows, bytes := limitsOf(b); total > rows || whole > bytes {
		return dataflow.ErrManyRows
	}
	s.fill(u, b, ends, total)
	if u.Renumber && b.Source >= 0 {
		renumber(&s.out)
	}
	if u.Index != nil {
		s.number(u, b)
	}
	if err := out.Emit(&s.out); err != nil {
		return err // rows of tables are offered again
	}
	if b.Source >= 0 {
		out.Filtered(empty)
		out.Unnested(total - given)
	}
	Report(s.dead, b, out)
	return nil
}

// limitsOf returns the most rows that may be made of a batch, and the most bytes of their whole records. After an
// exchange they are twice those of a record, because the row before a change and the one after it come together.
func limitsOf(b *dataflow.Batch) (rows, bytes int) {
	if b.Source < 0 {
		return max(b.MaxRows, 2*MaxElements), 2 * maxWholeBytes
	}
	return b.MaxRows, maxWholeBytes
}

// mostElements returns an upper bound of the length of an array, without reading it.
func mostElements(array string) int {
	if packed.Is(array) {
		return packed.Len(array)
	}
	return len(array) / len("0,")
}

// countFirst counts the elements before they are decoded. It removes the arrays with too many, and returns
// dataflow.ErrManyRows if the others do not fit in a batch.
func (s *unnested) countFirst(u *Unnest, b *dataflow.Batch) error {
	most, _ := limitsOf(b)
	kept, total := 0, 0
	for k, array := range s.arrays {
		n, err := u.Elements[b.Source+1].Len(array)
		switch {
		case err != nil:
			return fmt.Errorf("unnest: %w", err)
		case n > MaxElements:
			s.dead = append(s.dead, tooManyElements(int(s.records[k]), n))
			continue
		}
		if total += n; total > most {
			return dataflow.ErrManyRows
		}
		s.arrays[kept], s.records[kept] = array, s.records[k]
		kept++
	}
	clear(s.arrays[kept:])
	s.arrays, s.records = s.arrays[:kept], s.records[:kept]
	return nil
}

func tooManyElements(row, n int) Rejected {
	return Rejected{Row: row, Reason: fmt.Sprintf("%d elements, more than %d", n, MaxElements)}
}

// release drops the values that later operators have added to the rows, and the decoded elements if they exceed
// keptBytes.
func (s *unnested) release(b *dataflow.Batch, sources int) {
	if b.Source >= 0 { // the dead letter of a table's row has its columns
		s.out.Columns.Reset(0, 0)
	}
	if s.cells.Rows*len(s.cells.Cols)*dataflow.CellBytes > keptBytes(sources) {
		s.cells = codecs.Columns{}
	}
}

// collect lists the arrays of the batch, and returns an upper bound of the number of their elements.
func (s *unnested) collect(u *Unnest, b *dataflow.Batch) (most int) {
	clear(s.arrays)
	s.arrays, s.records, s.dead = s.arrays[:0], s.records[:0], s.dead[:0]
	for _, row := range b.Selected {
		text, err := u.arrayOf(b.Columns.Cols[u.Array].Value(int(row)))
		if err != nil {
			s.dead = append(s.dead, Rejected{Row: int(row), Reason: err.Error()})
			continue
		}
		if u.KeepEmpty && isEmptyArray(text) {
			text = "[null]"
		}
		s.arrays, s.records = append(s.arrays, text), append(s.records, row)
		most += mostElements(text)
	}
	return most
}

func isEmptyArray(array string) bool {
	if packed.Is(array) {
		return packed.Len(array) == 0
	}
	return strings.TrimSpace(array[1:len(array)-1]) == ""
}

// arrayOf returns the array that a cell stands for.
func (u *Unnest) arrayOf(v codecs.Value) (string, error) {
	if !u.Counts {
		return ArrayText(v)
	}
	switch n, err := RowCount(v); {
	case n == 0:
		return "[]", err
	case n > MaxElements:
		return "", fmt.Errorf("%d rows for one record of a stream, more than %d", n, MaxElements)
	default:
		return "[" + strings.Repeat("null,", int(n)-1) + "null]", nil
	}
}

// count returns the total number of rows, the number of records with rows, the number of empty records, and the size of
// the whole rows in bytes.
func (s *unnested) count(u *Unnest, b *dataflow.Batch, ends []int) (total, given, empty, whole int) {
	s.rows = s.rows[:0]
	from := 0
	for k, end := range ends {
		row, n, bytes := int(s.records[k]), end-from, 0
		from = end
		if u.Whole >= 0 {
			bytes = n * len(b.Columns.Cols[u.Record].Strs[row])
		}
		switch {
		case n == 0:
			empty++
		case n > MaxElements:
			s.dead = append(s.dead, tooManyElements(row, n))
			n = 0
		case bytes > maxWholeBytes:
			s.dead = append(s.dead, Rejected{Row: row, Reason: fmt.Sprintf(
				"%d rows with the whole record take more than %d bytes: select the fields that are needed", n, maxWholeBytes)})
			n, bytes = 0, 0
		}
		s.rows = append(s.rows, n)
		if n > 0 {
			given++
		}
		total, whole = total+n, whole+bytes
	}
	return total, given, empty, whole
}

// fill makes the rows.
func (s *unnested) fill(u *Unnest, b *dataflow.Batch, ends []int, total int) {
	o, width := &s.out, len(b.Columns.Cols)
	o.Source, o.Shift, o.Rows, o.MaxRows, o.Indivisible = b.Source, b.Shift, total, b.MaxRows, b.Indivisible
	if u.Timed {
		o.Watermarks = codecs.Resize(o.Watermarks, total)
	}
	o.Columns.Reset(total, max(width, u.Whole+1, slices.Max(append(slices.Clip(u.Columns), 0))+1))
	o.Values, o.Times = codecs.Resize(o.Values, total), codecs.Resize(o.Times, total)
	o.Offsets, o.Order = codecs.Resize(o.Offsets, total), codecs.Resize(o.Order, total)
	o.Selected, s.text = codecs.Resize(o.Selected, total), s.text[:0]
	s.values.reset(s, b)
	o.Names, o.Retracted, o.Lazy = b.Names, nil, &s.values
	if b.Retracted != nil {
		o.Retracted = make([]bool, total)
	}
	at, first := 0, 0
	for k, record := range s.records {
		for i := range s.rows[k] {
			for c := range width {
				if c != u.Array || !u.DropsArray {
					o.Columns.Cols[c].Set(at, b.Columns.Cols[c].Value(int(record)))
				}
			}
			for c, column := range u.Columns {
				o.Columns.Cols[column].Set(at, s.cells.Cols[c].Value(first+i))
			}
			if u.Whole >= 0 {
				s.fillWhole(u, at, s.cells.Cols[len(u.Columns)].Value(first+i))
			}
			o.Times[at] = b.Times[record]
			if b.Retracted != nil {
				o.Retracted[at] = b.Retracted[record]
			}
			if u.Timed {
				o.Watermarks[at] = b.Watermarks[record]
			}
			if b.Source >= 0 {
				position := b.Offsets[record]
				if u.Timed { // an earlier stage may have unnested the record
					position = b.Order[record]
				}
				o.Offsets[at], o.Order[at] = b.Offsets[record], position<<ElementBits|log.Offset(i)
			}
			o.Selected[at] = int32(at)
			at++
		}
		first = ends[k]
	}
}

// renumber implements UnnestConfig.Renumber. All rows of a record are in one batch, which has at most MaxElements.
func renumber(b *dataflow.Batch) {
	for row, offset := range b.Offsets {
		b.Order[row] = offset << ElementBits
		if row > 0 && b.Offsets[row-1] == offset {
			b.Order[row] = b.Order[row-1] + 1
		}
	}
}

// number sets the index of each row. The row that KeepEmpty makes has null.
func (s *unnested) number(u *Unnest, b *dataflow.Batch) {
	s.out.Columns.Widen(u.Index.Column + 1)
	column, at := &s.out.Columns.Cols[u.Index.Column], 0
	for k, rows := range s.rows {
		for i := range rows {
			column.Set(at+i, codecs.IntValue(int64(u.Index.First+i)))
		}
		if v := b.Columns.Cols[u.Array].Value(int(s.records[k])); u.KeepEmpty && rows > 0 &&
			(v.IsNull() || isEmptyArray(v.Str)) {
			column.Set(at, codecs.NullValue())
		}
		at += rows
	}
}

// fillWhole sets the column with the whole row.
func (s *unnested) fillWhole(u *Unnest, at int, element codecs.Value) {
	o, from := &s.out, len(s.text)
	s.text = codecs.AppendDetailedWith(s.text, o.Columns.Cols[u.Record].Value(at), u.As, element)
	o.Columns.Cols[u.Whole].Set(at, codecs.ObjectValue(view(s.text[from:])))
}
