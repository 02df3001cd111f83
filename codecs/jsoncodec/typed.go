package jsoncodec

import (
	"encoding/base64"
	"strconv"
	"unsafe"

	"leat/codecs"
)

// Typed decodes JSON that codecs.AppendJSON has written for values of a known type, and restores what the text does not
// tell: decimals, floats without a fraction, and bytes. A value stays as it was read if its type allows that.
type Typed struct {
	plain   codecs.Decoder
	columns []typedColumn
	bytes   []byte // of the cells of the last batch
	named   bool   // see ReadFloatNames
}

// typedColumn is a column whose cells may need a conversion.
type typedColumn struct {
	index int
	*codecs.Type
	decimals, floats, bytes bool
	plain                   bool // all values are decimals
}

// NewTyped returns a decoder for rows of a type.
func NewTyped(paths []codecs.Path, row *codecs.Type) *Typed {
	d := &Typed{plain: New(paths)}
	for i, path := range paths {
		t, err := row.At(path)
		if err != nil {
			continue
		}
		kinds := t.Cells()
		c := typedColumn{
			index: i, Type: t, decimals: t.HasDecimals() || kinds.Has(codecs.Decimal) && !kinds.Has(codecs.Float),
			floats: kinds.Has(codecs.Float) && kinds&(codecs.AnyInt|codecs.Kinds(codecs.Decimal)) == 0,
			bytes:  kinds.Has(codecs.Bytes) && !kinds.Has(codecs.String), plain: kinds.Values() == codecs.Kinds(codecs.Decimal),
		}
		if c.decimals || c.floats || c.bytes || kinds.Has(codecs.Float) && !kinds.Has(codecs.String) {
			d.columns = append(d.columns, c)
		}
	}
	return d
}

// ReadFloatNames makes the strings of codecs.FloatName floats, where the type has floats and no strings. It returns d.
func (d *Typed) ReadFloatNames() *Typed {
	d.named = true
	return d
}

// Decode implements codecs.Decoder.
func (d *Typed) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	bad := d.plain.Decode(values, into)
	d.bytes = d.bytes[:0]
	for i := range d.columns {
		c := &d.columns[i]
		cells := &into.Cols[c.index]
		for row := range values {
			cells.Set(row, d.restore(c, cells.Value(row)))
		}
	}
	return bad
}

func (d *Typed) restore(c *typedColumn, v codecs.Value) codecs.Value {
	switch {
	case c.floats && v.IsNumber() && v.Kind != codecs.Float:
		return codecs.FloatValue(v.AsFloat())
	case v.Kind == codecs.String && d.named && c.Cells().Has(codecs.Float) && !c.Cells().Has(codecs.String):
		if f, err := strconv.ParseFloat(v.Str, 64); err == nil && codecs.FloatName(f) == v.Str {
			return codecs.FloatValue(f).WithFloatDetail()
		}
	case c.bytes && v.Kind == codecs.String:
		from := len(d.bytes)
		all, err := base64.StdEncoding.AppendDecode(d.bytes, unsafe.Slice(unsafe.StringData(v.Str), len(v.Str)))
		if err != nil { // the row was written when the member had another type
			return v
		}
		d.bytes = all // if it has grown, earlier cells keep the old memory
		return codecs.BytesValue(unsafe.String(unsafe.SliceData(all[from:]), len(all)-from))
	case !c.decimals:
	case c.plain && (v.Kind == codecs.Int || v.Kind == codecs.Float):
		from := len(d.bytes)
		d.bytes = codecs.AppendJSON(d.bytes, v) // if it has grown, earlier cells keep the old memory
		if digits := unsafe.String(&d.bytes[from], len(d.bytes)-from); codecs.IsDecimalText(digits) {
			return codecs.Value{Kind: codecs.Decimal, Str: digits}
		}
		return c.Decimals(v)
	case v.Kind != codecs.Float || c.Cells().Has(codecs.Float):
		return c.Decimals(v)
	default:
		if n, ok := v.Digits(); ok {
			return codecs.DecimalValue(n)
		}
	}
	return v
}
