package sqltable

import (
	"math"
	"time"

	"leat/codecs"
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
	case t == quickTimestamp && v.Kind == codecs.String && v.Num == 0 && isUTCTimestamp(v.Str):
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

// isUTCTimestamp reports whether a text is a valid time after the year 99 in the form 2026-03-05T09:11:07Z, with up to
// six digits after a point.
func isUTCTimestamp(text string) bool {
	if len(text) <= len(time.DateTime) || text[len(text)-1] != 'Z' || !isFraction(text[len(time.DateTime):len(text)-1]) ||
		text[4] != '-' || text[7] != '-' || text[10] != 'T' || text[13] != ':' || text[16] != ':' {
		return false
	}
	century, year, month, day := twoDigits(text, 0), twoDigits(text, 2), twoDigits(text, 5), twoDigits(text, 8)
	if century < 1 || century > 99 || year > 99 || month < 1 || month > 12 || day < 1 ||
		twoDigits(text, 11) > 23 || twoDigits(text, 14) > 59 || twoDigits(text, 17) > 59 {
		return false
	}
	return day <= 28 || time.Date(100*century+year, time.Month(month), day, 0, 0, 0, 0, time.UTC).Day() == day
}

// isFraction reports whether a text is empty, or a point with one to six digits.
func isFraction(text string) bool {
	for i := 1; i < len(text); i++ {
		if text[i]-'0' > 9 {
			return false
		}
	}
	return text == "" || text[0] == '.' && len(text) > 1 && len(text) <= len(".000000")
}

// twoDigits returns the number at text[i:i+2], or 100 if there is none.
func twoDigits(text string, i int) int {
	tens, ones := text[i]-'0', text[i+1]-'0'
	if max(tens, ones) > 9 {
		return 100
	}
	return int(10*tens + ones)
}
