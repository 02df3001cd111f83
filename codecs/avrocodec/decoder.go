package avrocodec

import (
	"fmt"
	"unsafe"

	"leat/codecs"
	"leat/codecs/internal/asked"
	"leat/codecs/internal/jsontext"
	"leat/codecs/internal/utf8text"
)

var _ codecs.Decoder = (*Decoder)(nil)

const (
	// maxDepth is the maximum nesting depth of records, arrays and maps in a record. It is the same as for JSON text.
	maxDepth = jsontext.MaxDepth

	// The maximum number of idle values in the items of arrays and maps of a record is idlePerRecord plus idlePerByte
	// for each of its bytes. Idle values have no bytes (nulls, empty records, defaults of the reader's schema), so a
	// short record could otherwise expand to any amount of JSON text.
	idlePerRecord = 1 << 10
	idlePerByte   = 16

	// The maximum size of one object or array as JSON text is textPerRecord plus textPerByte for each byte of its
	// record. Names of fields and symbols can be a thousand times longer than their encoding in the record.
	textPerRecord = 1 << 20
	textPerByte   = 128
)

// Decoder implements codecs.Decoder for bare Avro records, without framing. docs/queries/types.md describes the
// mapping of the types. Records, maps and arrays are JSON text in the decoder's memory; strings, bytes and symbols
// refer to the memory of the record or the schema.
//
// A record is invalid if it violates the encoding (a number that is too long or out of range, a length, count or index
// that is out of bounds, a boolean other than 0 and 1, a block with a wrong length), if bytes remain after it, if a
// string is not UTF-8, if a decimal has more than 128 bytes, if it nests deeper than 512, if it has too many idle
// values, if it has a value that the reader's schema cannot represent, or if a requested object or array has far more
// JSON text than the record has bytes.
//
// Not safe for concurrent use. It allocates only for invalid records, for decimals of more than 8 bytes, and while it
// grows to the size of the batches.
type Decoder struct {
	root    *plan
	fitting bool // root comes from the schemas of a writer and a reader
	main    *program
	check   *program // runs before main if main creates JSON text, so that no text is created for invalid records
	width   int
	again   asked.Repeated
	free    int // idlePerRecord, or no limit for defaults
	most    int // textPerRecord, or no limit for defaults
	machine
}

// machine is the state of a running program.
type machine struct {
	cols    []codecs.Column // of the batch being decoded
	row     int
	mask    utf8text.Mask // of the current record, for validators
	arena   []byte        // JSON text and UUIDs of this batch
	idle    int           // how many more idle values the record may have
	longest int           // maximum text size of an object or array in this record
	room    int           // maximum length of the arena for the current text
	exact   bool          // see ParseExact
	details bool          // see Decoder.KeepDetails
	deepest int           // maximum nesting depth of the texts so far
	fault   fault
	bad     []codecs.RowError
}

// NewDecoder returns a decoder for records that were written with a schema. The k-th column has the value at paths[k].
func NewDecoder(s *Schema, paths []codecs.Path) *Decoder {
	d, t := newDecoder(paths)
	p, _ := resolve(s.root, s.root, t) // cannot fail: every schema is compatible with itself
	d.exact = s.exact
	d.build(p, t)
	return d
}

// NewFittingDecoder returns a decoder for records that were written with the schema writer and are read with the schema
// reader, by the rules of schema resolution. The paths refer to the reader's schema. Values that no path requests need
// not be compatible. The writer's schema may have evolved incompatibly: an incompatible field is read with the writer's
// type, and a field is missing if the writer does not have it and the reader has no default. A record with another name
// is read with the writer's schema. misfits describes these cases, one line each. Null and new enum symbols are read,
// too, and e adds further rules.
func NewFittingDecoder(writer, reader *Schema, e Evolution, paths []codecs.Path) (d *Decoder, misfits []string) {
	d, t := newDecoder(paths)
	p, misfits := resolveWhatFits(writer.root, reader.root, e, t)
	d.fitting = true
	d.build(p, t)
	return d, misfits
}

// newDecoder returns a decoder without a program, and the tree of the requested values.
func newDecoder(paths []codecs.Path) (*Decoder, *asked.Tree) {
	t, again := asked.Of(paths)
	return &Decoder{width: len(paths), again: again, free: idlePerRecord, most: textPerRecord}, t
}

// build compiles the programs of d, which read values of p and set the cells that t requests.
func (d *Decoder) build(p *plan, t *asked.Tree) {
	d.root = p
	if d.main = compileWithQuickPath(p, t, d.width); d.main.texts {
		d.check = compileWithQuickPath(p, nil, 0)
	}
}

// Decode implements codecs.Decoder.
func (d *Decoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	into.Reset(len(values), d.width)
	d.cols, d.arena, d.bad = into.Cols, d.arena[:0], d.bad[:0]
	for row, b := range values {
		d.row = row
		end := len(b)
		if d.check != nil {
			end = d.pass(d.check, b)
		}
		if end == len(b) {
			end = d.pass(d.main, b)
		}
		if end == len(b) {
			continue
		}
		if end >= 0 {
			d.fault.at(end, fmt.Sprintf("%d bytes are left over", len(b)-end))
		}
		into.ClearRow(row)
		d.bad = append(d.bad, codecs.RowError{Row: row, Reason: d.fault.String()})
		d.fault = fault{}
	}
	d.again.Fill(into.Cols)
	d.cols = nil
	return d.bad
}

// pass runs a program on a record and returns the index after it, -1 if it is invalid.
func (d *Decoder) pass(pr *program, b []byte) int {
	if pr.quick != nil && d.accepts(pr.quick, b) {
		return len(b)
	}
	return d.start(pr, b)
}

// accepts runs a program with validators, and reports whether it has read the whole record.
func (d *Decoder) accepts(quick *program, b []byte) bool {
	d.mask.Reset(b)
	if len(d.mask) > 0 && d.start(quick, b) == len(b) {
		return true
	}
	d.fault = fault{}
	return false
}

func (d *Decoder) start(pr *program, b []byte) int {
	d.idle, d.longest = d.free+idlePerByte*len(b), d.most+textPerByte*len(b)
	return d.run(pr, b, 0, 0)
}

// String returns the fault as the reason for an invalid row.
func (f *fault) String() string {
	if f.field == "" {
		return fmt.Sprintf("not valid Avro at offset %d: %s", f.offset, f.reason)
	}
	return fmt.Sprintf("not valid Avro at offset %d, field %q: %s", f.offset, f.field, f.reason)
}

// spend subtracts from the number of idle values that the record may still have. It returns false if there are too
// many.
func (m *machine) spend(i, values int) bool {
	if m.idle -= values; m.idle >= 0 {
		return true
	}
	m.fault.at(i, "too many values that take no bytes")
	return false
}

// set sets the cell in a column. It does nothing if col is -1.
func (m *machine) set(col int32, v codecs.Value) {
	if col >= 0 {
		m.cols[col].Set(m.row, v)
	}
}

// decodeDefault decodes the default of f and returns the cells that t requests.
func decodeDefault(f *planField, t *asked.Tree, width int) []codecs.Value {
	d := Decoder{main: compile(f.p, t, width), width: width, free: beyond, most: beyond}
	var into codecs.Columns
	cells := make([]codecs.Value, width)
	if bad := d.Decode([][]byte{f.value}, &into); len(bad) > 0 {
		return cells // cannot happen: defaults have been checked
	}
	for k := range cells {
		cells[k] = into.Cols[k].Value(0).Clone()
	}
	return cells
}

// view returns b as a string that shares its memory.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
