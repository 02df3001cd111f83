package packed

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"math"

	"leat/codecs"
)

// Builder builds one packed array after another. Not safe for concurrent use.
type Builder struct {
	// Cols has one row, into which the caller decodes the next element.
	Cols []codecs.Column

	cells []byte
	count uint32
	text  []byte // of the cell that asJSON has returned
}

// NewBuilder returns a builder for elements with width columns.
func NewBuilder(width int) *Builder {
	var row codecs.Columns
	row.Reset(1, width)
	return &Builder{Cols: row.Cols}
}

// Begin starts an array. It discards an unfinished one.
func (b *Builder) Begin() {
	b.cells, b.count = b.cells[:0], 0
	for k := range b.Cols {
		b.Cols[k].Set(0, codecs.Value{})
	}
}

// Size returns the bytes of the elements so far.
func (b *Builder) Size() int { return len(b.cells) }

// Add copies the element in Cols, which was decoded from JSON, and clears Cols.
func (b *Builder) Add() { b.add(false) }

// AddBinary is Add for an element that was decoded from Avro or Protobuf.
func (b *Builder) AddBinary() { b.add(true) }

func (b *Builder) add(convert bool) {
	for k := range b.Cols {
		v := b.Cols[k].Value(0)
		b.Cols[k].Set(0, codecs.Value{})
		if v.Kind == codecs.Missing {
			continue
		}
		if convert {
			v = b.asJSON(v)
		}
		for _, n := range [...]uint64{uint64(k + 1), uint64(v.Kind), v.Num, uint64(len(v.Str))} {
			b.cells = binary.AppendUvarint(b.cells, n)
		}
		b.cells = append(b.cells, v.Str...)
	}
	b.cells = append(b.cells, 0)
	b.count++
}

// asJSON returns the cell that v would be in the JSON text of its array. Results and state must not depend on whether
// an array was packed.
func (b *Builder) asJSON(v codecs.Value) codecs.Value {
	var read codecs.Value
	switch {
	case v.Kind == codecs.Bytes:
		b.text = base64.StdEncoding.AppendEncode(b.text[:0], viewBytes(v.Str))
		read = codecs.StringValue(viewString(b.text))
	case !v.IsFinite():
		return codecs.NullValue().WithDetail(cmp.Or(v.Detail(), v.WithFloatDetail().Detail()))
	case v.Kind == codecs.Float && v.Float() == math.Trunc(v.Float()):
		b.text = codecs.AppendJSON(b.text[:0], v)
		read, _ = codecs.ParseNumber(viewString(b.text))
	default:
		return v
	}
	return read.WithDetail(v.Detail())
}

// Finish appends the array to arena. The result refers to that memory.
func (b *Builder) Finish(arena *[]byte) codecs.Value {
	from := len(*arena)
	*arena = append(binary.LittleEndian.AppendUint32(append(*arena, 0), b.count), b.cells...)
	return codecs.ArrayValue(viewString((*arena)[from:]))
}
