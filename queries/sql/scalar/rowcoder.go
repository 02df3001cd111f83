package scalar

import (
	"leat/codecs"
	"leat/queries/sql/sqltype"
)

// RowCoder does what Decode or Encode does, for whole rows outside of a plan. It is not safe for concurrent use.
type RowCoder struct {
	convert []unary // by column; nil keeps the value
	row     []codecs.Value
}

// NewRowDecoder returns a coder that converts cells to values of some types.
func NewRowDecoder(types []sqltype.Type) *RowCoder { return newRowCoder(types, decoderOf) }

// NewRowEncoder returns a coder that converts values of some types to cells.
func NewRowEncoder(types []sqltype.Type) *RowCoder { return newRowCoder(types, encoderOf) }

func newRowCoder(types []sqltype.Type, of func(sqltype.Type) unary) *RowCoder {
	c := &RowCoder{make([]unary, len(types)), make([]codecs.Value, len(types))}
	for i, t := range types {
		c.convert[i] = of(t)
	}
	return c
}

// Convert returns the converted row, which is valid until the next call.
func (c *RowCoder) Convert(row []codecs.Value) (_ []codecs.Value, err error) {
	for i := 0; i < len(c.row) && err == nil; i++ {
		c.row[i] = row[i]
		if row[i].IsNull() {
			c.row[i] = codecs.NullValue()
		} else if c.convert[i] != nil {
			c.row[i], err = c.convert[i](row[i])
		}
	}
	return c.row, err
}
