package protocodec

import (
	"fmt"
	"math"

	"leat/codecs"
	"leat/codecs/internal/asked"
	"leat/codecs/internal/utf8text"
)

var _ codecs.Decoder = (*Decoder)(nil)

const (
	// maxDepth is the maximum nesting depth of messages in a record, as in the implementations for C++, Java and
	// Python. A group counts as three levels, because its content is skipped once for every group around it.
	maxDepth    = 100
	groupLevels = 3

	// The limit for the text of default values that are not written in a record is fillPerRecord bytes, plus
	// fillPerByte for each byte of the record.
	fillPerRecord = 1 << 18
	fillPerByte   = 128
	fillPerField  = 8 // each field of a message is charged with it, in addition to its default

	// The maximum length of one object or array as JSON text is textPerRecord bytes, plus textPerByte for each byte of
	// the record. The limit exists because the names of fields and enum values can be a thousand times as long as their
	// encoding in the record.
	textPerRecord = 1 << 20
	textPerByte   = 128
)

// Decoder implements codecs.Decoder for messages of one type without framing. docs/queries/types.md describes how the
// Protobuf types are mapped. Messages, maps and lists become JSON text in memory of the decoder. Strings, bytes and the
// names of enum values refer to the memory of the record or the schema.
//
// A record is invalid if its encoding is wrong (a number of more than 64 bits, a length beyond the end of the record, a
// field number out of range, a group without an end or an end without a group, an unknown wire type), if a string is
// not UTF-8, if a required field is missing, or if messages are nested deeper than 100. It is also invalid if its
// default values or the JSON text of a requested object or array are far longer than the record. Fields that are not in
// the schema, or have another wire type than in the schema, are ignored. So are invalid extensions.
//
// Not safe for concurrent use. Decode only allocates memory for invalid rows, and for batches that are larger than all
// earlier ones.
type Decoder struct {
	main  *program
	rest  *asked.Tree // the requested values that main does not set; nil if there are none
	all   *asked.Tree
	root  *message
	width int
	again asked.Repeated
	masks bool // see compiler.masks
	machine
}

// machine is the state of a program that decodes records.
type machine struct {
	cols   []codecs.Column // columns of the current batch
	row    int
	record []byte
	mask   utf8text.Mask // of the record; empty if skipUnread must not be used
	arena  []byte        // JSON text of this batch
	fill   int           // remaining limit for the default values of the record, in bytes
	stamp  uint64        // number of the current record
	once   []uint64
	twice  bool // the record repeats a message or has several fields of a oneof, which main does not support
	fault  fault
	bad    []codecs.RowError

	occurrences []occurrence
	heads       []head
	lean        bool // scan only notes the fields that complete needs
	details     bool // see Decoder.KeepDetails
	lacking     bool // a message in a list or map lacks a required field
	anyDepth    int  // levels of Any around the current message
	room        int  // maximum length of the arena while the current text is written

	ignored map[int32]bool // the invalid extensions of the record, by occurrence.from
}

// NewDecoder returns a decoder whose k-th column has the values at paths[k].
func NewDecoder(m *Message, paths []codecs.Path) *Decoder {
	all, again := asked.Of(paths)
	d := &Decoder{root: m.root, width: len(paths), all: all, again: again}
	fast, rest := asked.New(), asked.New()
	for k, path := range codecs.Packable(paths) {
		switch reach(m.root, path.Steps()) {
		case straight:
			fast.Add(path, int32(k))
		case winding:
			rest.Add(path, int32(k))
			d.rest = rest
		}
	}
	m.built.mu.Lock()
	defer m.built.mu.Unlock()
	c := compiler{programs: m.built.programs}
	d.main = c.compile(m.root, fast)
	d.once, d.masks = make([]uint64, c.slots), c.masks
	return d
}

// Decode implements codecs.Decoder.
func (d *Decoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	into.Reset(len(values), d.width)
	d.cols, d.arena, d.bad = into.Cols, d.arena[:0], d.bad[:0]
	for row, b := range values {
		d.row = row
		if d.one(b) {
			continue
		}
		into.ClearRow(row)
		d.bad = append(d.bad, codecs.RowError{Row: row, Reason: d.fault.String()})
		d.fault = fault{}
	}
	d.again.Fill(into.Cols)
	d.cols, d.record = nil, nil
	return d.bad
}

// one decodes a record into the cells of its row. It returns false if the record is invalid.
func (d *Decoder) one(b []byte) bool {
	if len(b) > math.MaxInt32 {
		d.fault.at(0, "a message of more than 2 GiB")
		return false
	}
	d.stamp++
	d.twice = false
	d.ignored = nil
	d.record, d.occurrences, d.heads = b, d.occurrences[:0], d.heads[:0]
	d.fill = fillPerRecord + fillPerByte*len(b)
	d.main.setDefaults(&d.machine)
	if d.masks {
		d.mask.Reset(b)
	}
	end := d.run(d.main, b, 0, 0, 1)
	d.mask.Drop()
	if end < 0 {
		return false
	}
	if d.root.needs {
		d.lean, d.lacking = true, false
		complete := d.complete(d.root, d.whole())
		d.lean = false
		if !complete {
			return false
		}
	}
	switch {
	case d.twice:
		for k := range d.cols {
			d.cols[k].Set(d.row, codecs.Value{})
		}
		d.evaluate(d.all, d.root, d.whole())
	case d.rest != nil:
		d.evaluate(d.rest, d.root, d.whole())
	}
	return d.fault.reason == ""
}

// String returns the reason of the RowError.
func (f *fault) String() string {
	if f.field == "" {
		return fmt.Sprintf("not valid Protobuf at offset %d: %s", f.offset, f.reason)
	}
	return fmt.Sprintf("not valid Protobuf at offset %d, field %q: %s", f.offset, f.field, f.reason)
}

// begin starts a new text in the arena, and returns the index of its first byte.
func (m *machine) begin() (from int) {
	m.room = len(m.arena) + textPerRecord + textPerByte*len(m.record)
	return len(m.arena)
}

// full returns true if the current text is too long, and then sets the fault of the record.
func (m *machine) full() bool {
	if len(m.arena) <= m.room {
		return false
	}
	m.fault.at(0, fmt.Sprintf("more than %d bytes as JSON text", textPerRecord+textPerByte*len(m.record)))
	return true
}

// set sets the cell of a column in the current row.
func (m *machine) set(col int32, v codecs.Value) { m.cols[col].Set(m.row, v) }
