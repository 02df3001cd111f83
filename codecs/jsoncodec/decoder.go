// Package jsoncodec decodes the requested fields of JSON records. It always validates the whole record, strictly by RFC
// 8259: it refuses invalid UTF-8, unpaired surrogate escapes, numbers beyond the range of float64 and nesting deeper
// than 512. If several members have the same name, the last one counts.
package jsoncodec

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unsafe"

	"leat/codecs"
	"leat/codecs/internal/jsontext"
)

var _ codecs.Decoder = (*Decoder)(nil)

// notObject is the reason why a record is refused that does not start like a JSON object.
const notObject = "not a JSON object"

// Decoder implements codecs.Decoder for JSON records. A record must be one object. White space around it and a
// byte-order mark at the start are allowed.
//
// Numbers without a fraction and an exponent are decoded as Int or Uint if they fit in 64 bits (so -0 is the Int 0),
// else as Decimal. All others are decoded as the nearest Float. Numbers keep the notation of the record. Strings
// without escapes refer to the memory of the record, and those with escapes to memory of the decoder, which the next
// call of Decode reuses. Objects and arrays refer to their text in the record. The value at the zero path is the whole
// record, as an Object.
//
// Not safe for concurrent use. Decode only allocates memory for invalid rows, and for batches that are larger than all
// earlier ones.
type Decoder struct {
	root   node
	joined node // placeholder for members whose names contain several steps of a path, see joined.go
	width  int  // number of paths
	copies []copied

	cols     []codecs.Column // columns of the current batch
	row      int
	stamp    uint64 // number of the current record; nodes with a value in this record have the same number
	visits   uint64 // number of calls of again
	arena    []byte // unescaped text of the strings with escapes in this batch
	bad      []codecs.RowError
	found    found // buffer for known
	vectors  bool  // use readMembers and readOpenings
	openings [together]opening
	opened   int  // number of members of each record that have been read into openings
	closed   bool // these are all their members
	fault    jsontext.Fault

	starts, ends []int // buffers for Elements
	marked       bool  // the text is that of a codecs.Value, in which decimals and details are marked
}

// copied is a pair of columns with the same path. The cells of the first one are copied to the second one.
type copied struct{ from, to int }

// New returns a decoder whose k-th column has the values at paths[k]. Several columns may have the same path, and a
// path may continue another one.
func New(paths []codecs.Path) *Decoder {
	d := &Decoder{vectors: hasVectors, width: len(paths), root: node{column: -1}, joined: node{column: -1, below: []int{}}}
	for k, p := range codecs.Packable(paths) {
		if first := d.root.add(p.Steps(), k, newPacker(p)); first != k {
			d.copies = append(d.copies, copied{first, k})
		}
	}
	d.root.share()
	return d
}

// Decode implements codecs.Decoder.
func (d *Decoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	d.marked = false
	return d.decode(values, into)
}

// Objects is Decode for the texts of codecs.Object values, in which decimals are marked.
func (d *Decoder) Objects(texts [][]byte, into *codecs.Columns) []codecs.RowError {
	d.marked = true
	return d.decode(texts, into)
}

func (d *Decoder) decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	into.Reset(len(values), d.width)
	d.cols, d.arena, d.bad = into.Cols, d.arena[:0], d.bad[:0]
	for row := 0; row < len(values); row++ {
		d.row = row
		d.stamp++
		if row%together == 0 && d.open(values[row:]) {
			row += together - 1
		} else if d.record(values[row]) < 0 {
			into.ClearRow(row)
			d.bad = append(d.bad, codecs.RowError{Row: row, Reason: reason(&d.fault)})
		}
	}
	for _, c := range d.copies {
		into.Cols[c.to].Copy(&into.Cols[c.from])
	}
	d.cols = nil
	return d.bad
}

// insteadOf returns an addition to notObject that names the actual format of the record, if its first bytes identify
// it.
func insteadOf(record []byte) string {
	switch {
	case bytes.HasPrefix(record, []byte{0xFF, 0xFE}), bytes.HasPrefix(record, []byte{0xFE, 0xFF}):
		return ", but text in UTF-16"
	case bytes.HasPrefix(record, []byte{0x1F, 0x8B}):
		return ", but compressed with gzip"
	}
	return ""
}

// reason returns the reason of the RowError for a fault.
func reason(f *jsontext.Fault) string {
	if strings.HasPrefix(f.Reason, notObject) {
		return f.Reason
	}
	return fmt.Sprintf("not valid JSON at offset %d: %s", f.Offset, f.Reason)
}

// record decodes one record. Like the other decoding methods, it returns the index after the part of b that it has
// read. On an error it sets d.fault and returns -1.
func (d *Decoder) record(b []byte) int {
	start := jsontext.Start(b)
	if start == len(b) || b[start] != '{' {
		d.fault = jsontext.Fault{Reason: notObject + insteadOf(b), Offset: start}
		return -1
	}
	var end int
	if d.opened > 0 {
		end = d.resume(b)
	} else {
		end = d.object(b, start+1, &d.root, 1)
	}
	if end < 0 {
		return -1
	}
	if d.joined.seen == d.stamp {
		d.again(b, start, &d.root, 1)
	}
	d.set(&d.root, codecs.Object, 0, view(b[start:end]))
	if rest := jsontext.SkipSpace(b, end); rest != len(b) {
		return d.fault.Unexpected(b, rest, "the end")
	}
	return end
}

// object decodes the members of the object whose opening brace is b[i-1]. depth is the nesting depth including this
// object.
func (d *Decoder) object(b []byte, i int, n *node, depth int) int {
	if depth > jsontext.MaxDepth {
		return jsontext.TooDeep(i-1, &d.fault)
	}
	i = jsontext.SkipSpace(b, i)
	if i < len(b) && b[i] == '}' {
		return i + 1
	}
	return d.members(b, i, n, 0, depth)
}

// members decodes the members of an object from b[i] on. The first one should have the position at in the order of n.
func (d *Decoder) members(b []byte, i int, n *node, at, depth int) int {
	for ; ; at++ {
		var end ending
		if i, at, end = d.known(b, i, n, at); end != behindValue {
			if i, at = d.member(b, i, n, at, end, depth); i < 0 {
				return -1
			}
		}
		if i >= len(b) || b[i] != ',' {
			if i = jsontext.SkipSpace(b, i); i < len(b) && b[i] == '}' {
				return i + 1
			}
			if i >= len(b) || b[i] != ',' {
				return d.fault.Unexpected(b, i, `"," or "}"`)
			}
		}
		i++
	}
}

// member decodes the member that should have the position at in the order of n. b[i:] starts with its value if from is
// beforeValue, else with its name.
func (d *Decoder) member(b []byte, i int, n *node, at int, from ending, depth int) (next, place int) {
	var child *node
	if from == beforeValue {
		child = n.order.places[at].child
	} else if child, i, at = d.name(b, i, n, at); i < 0 {
		return -1, 0
	}
	i = jsontext.SkipSpace(b, i)
	if child != nil { // there may be more white space than in the remembered text
		return d.value(b, i, child, depth), at
	}
	return jsontext.Skip(b, i, depth, &d.fault), at
}

// name reads a member name and its colon, which should have the position at. It remembers a name that is new.
func (d *Decoder) name(b []byte, i int, n *node, at int) (child *node, next, place int) {
	if p, k := n.order.find(b, i, at); p != nil {
		return p.child, i + p.size, k
	}
	start := i
	i = jsontext.SkipSpace(b, i)
	if i >= len(b) || b[i] != '"' {
		return nil, d.fault.Unexpected(b, i, "a field name in double quotes"), 0
	}
	end, escaped := jsontext.SkipString(b, i+1, &d.fault)
	if end < 0 {
		return nil, -1, 0
	}
	name := b[i+1 : end-1]
	if escaped {
		from := len(d.arena)
		name = d.unescaped(b, name, i)
		d.arena = d.arena[:from]
	}
	child = n.member(name)
	if child == nil && n.joins(name, 1, nil) != nil {
		child = &d.joined
	}
	if next = jsontext.SkipColon(b, end, &d.fault); next >= 0 {
		label := b[start:next]
		if d.marked && jsontext.DetailAt(b, next) != 0 { // known would skip the detail as a part of the name
			label = bytes.TrimSpace(label)
		}
		n.order.learn(at, label, child)
	}
	return child, next, at
}

// array decodes the elements of the array at b[i]. depth is the nesting depth including this array.
func (d *Decoder) array(b []byte, i int, n *node, depth int) int {
	index := -1
	return jsontext.Each(b, i, depth-1, &d.fault, func(_ []byte, _, at int) int {
		index++
		if child := n.element(index); child != nil {
			return d.value(b, at, child, depth)
		}
		return jsontext.Skip(b, at, depth, &d.fault)
	})
}

// value decodes the value at b[i] into the cells of n and of the nodes below it.
func (d *Decoder) value(b []byte, i int, n *node, depth int) int {
	if d.marked && n.column >= 0 && jsontext.DetailAt(b, i) != 0 {
		return d.detailed(b, i, n, depth)
	}
	if n.below != nil {
		if n.seen == d.stamp { // an earlier member of the same name
			for _, k := range n.below {
				d.cols[k].Set(d.row, codecs.Value{})
			}
		}
		n.seen = d.stamp
		if n.shared {
			d.joined.seen = d.stamp
		}
	}
	if i >= len(b) {
		return d.fault.Unexpected(b, i, "a value")
	}
	switch c := b[i]; c {
	case '"':
		end, escaped := jsontext.SkipString(b, i+1, &d.fault)
		if end < 0 {
			return -1
		}
		body := b[i+1 : end-1]
		if escaped {
			body = d.unescaped(b, body, i)
		}
		d.set(n, codecs.String, 0, view(body))
		return end
	case '{', '[':
		return d.composite(b, i, n, depth+1)
	case 't', 'f', 'n':
		end := jsontext.SkipLiteral(b, i, &d.fault)
		switch {
		case end < 0:
		case c == 'n':
			d.set(n, codecs.Null, 0, "")
		case c == 't':
			d.set(n, codecs.Bool, 1, "")
		default:
			d.set(n, codecs.Bool, 0, "")
		}
		return end
	}
	end, form, bits := jsontext.Number(b, i, &d.fault)
	switch {
	case end < 0:
	case d.marked && jsontext.IsMarked(b, i):
		v := codecs.ElementValue(form, bits, b, i, end)
		d.set(n, v.Kind, v.Num, v.Str)
	case form == jsontext.Int:
		d.set(n, codecs.Int, bits, "")
	case form == jsontext.Float:
		d.set(n, codecs.Float, bits, "")
	default:
		v := codecs.NumberValue(form, bits, view(b[i:end]))
		d.set(n, v.Kind, v.Num, v.Str)
	}
	return end
}

// detailed is value for a cell that has a codecs.Detail.
func (d *Decoder) detailed(b []byte, i int, n *node, depth int) int {
	end := d.value(b[i-1:], 1, n, depth) // without the detail, but with the mark of a decimal
	if end < 0 {
		return -1
	}
	c := &d.cols[n.column]
	c.Set(d.row, c.Value(d.row).WithDetail(codecs.Detail(jsontext.DetailAt(b, i))))
	return i - 1 + end
}

// unescaped appends the text of the string at b[i] to the arena, without its escapes. It reserves memory for the rest
// of the record, so that the arena does not grow again for each string.
func (d *Decoder) unescaped(b, body []byte, i int) []byte {
	from := len(d.arena)
	d.arena = jsontext.AppendUnescaped(slices.Grow(d.arena, len(b)-i), body)
	return d.arena[from:]
}

// composite decodes the object or array at b[i]. depth is the nesting depth including this value.
func (d *Decoder) composite(b []byte, i int, n *node, depth int) int {
	var end int
	kind := codecs.Array
	switch {
	case b[i] == '{' && len(n.members) > 0:
		end, kind = d.object(b, i+1, n, depth), codecs.Object
	case b[i] == '{':
		end, kind = jsontext.Skip(b, i, depth-1, &d.fault), codecs.Object
	case n.packer != nil:
		return d.pack(b, i, n, depth)
	case len(n.elements) > 0:
		end = d.array(b, i, n, depth)
	default:
		end = jsontext.Skip(b, i, depth-1, &d.fault)
	}
	if end >= 0 {
		d.set(n, kind, 0, view(b[i:end]))
	}
	return end
}

// set sets the cell of n, if n has a column.
func (d *Decoder) set(n *node, kind codecs.Kind, num uint64, text string) {
	if n.column >= 0 {
		d.cols[n.column].Set(d.row, codecs.Value{Kind: kind, Num: num, Str: text})
	}
}

// view returns b as a string without copying it.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
