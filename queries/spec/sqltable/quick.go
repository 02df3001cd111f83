package sqltable

import (
	"math"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/sql/sqltype"
)

// Wide tables have many timestamps and numerics, and conversion.value takes several times as long for one of them as
// decoding it does. So their most common notations are checked and converted here, with the same results.

// quickType is the type of a column, if it has such notations.
type quickType uint8

const (
	notQuick quickType = iota
	quickNumeric
	quickTimestamp
)

func (c *conversion) quickType() quickType {
	switch t := c.Type; {
	case t.Array || t.Sized:
	case t.Base == sqltype.Numeric:
		return quickNumeric
	case t.Base == sqltype.TimestampTZ, t.Base == sqltype.Timestamp && !c.Inferred:
		return quickTimestamp
	}
	return notQuick
}

// convertQuickly converts the cell of a row in place, or only checks it if the row is dropped. It returns false if
// conversion.value has to decide.
func (c *conversion) convertQuickly(t quickType, cells *codecs.Column, row int, dropped bool) bool {
	switch v := cells.Value(row); {
	case t == quickNumeric && isPlainNumber(v):
		if !dropped {
			cells.Set(row, codecs.Value{Kind: codecs.Decimal, Str: c.keep(codecs.AppendJSON(c.texts, v))})
		}
		return true
	case t == quickTimestamp && v.Kind == codecs.String && v.Num == 0 && temporal.IsUTCTimestamp(v.Str):
		const zeros = ".000000Z"
		given := len(v.Str) - len("Z")
		if !dropped && len(v.Str) < len(time.DateTime+zeros) {
			cells.Strs[row] = c.keep(append(append(c.texts, v.Str[:given]...), zeros[given-len(time.DateTime):]...))
		}
		return true
	case t == quickTimestamp && v.Kind == codecs.Int && dropped:
		return !c.Inferred && c.unit == codecs.UnstatedUnit && v.Int() >= firstSecond*1000 && v.Int() < endSecond*1000
	}
	return false
}

// isPlainNumber reports whether codecs.AppendJSON writes a cell as the text of a decimal, and it has no detail.
func isPlainNumber(v codecs.Value) bool {
	size := math.Abs(v.Float())
	return v.Str == "" && (v.Kind == codecs.Int || v.Kind == codecs.Float && (size >= 1e-6 && size < 1e21 || v.Num == 0))
}
