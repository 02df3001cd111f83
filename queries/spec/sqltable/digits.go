package sqltable

import (
	"slices"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/exact"
	"leat/queries/sql/sqltype"
)

// A number in jsonb is a numeric, so all its digits count, whether it comes from a literal, a record or the key of a
// record. JSON has no mark for decimals, so the reader of a table has to restore them.

// keepsDigits reports whether the long numbers in a column are decoded as decimals. c may be nil.
func (d *Definition) keepsDigits(c *Column) bool {
	switch {
	case c == nil || c.Type.Base != sqltype.JSONB:
		return false
	case slices.Contains(d.Key, c.Name) && d.Writable() == nil:
		return d.CanonicalKeys // see hasRoundedKey
	}
	return !d.BesideRounded || slices.Contains(d.Key, c.Name)
}

// hasRoundedKey reports whether the jsonb in the key of a table is always read as floats. Without CanonicalKeys, UPDATE
// and DELETE write rounded record keys, which would miss a row with all digits.
func (d *Definition) hasRoundedKey() bool {
	isJSONB := func(c Column) bool { return c.Type.Base == sqltype.JSONB && slices.Contains(d.Key, c.Name) }
	return !d.CanonicalKeys && slices.ContainsFunc(d.Columns, isJSONB) && d.Writable() == nil
}

// RoundKey gives the key of a row the values with which it will be read from the table. They keep their notation.
func (d *Definition) RoundKey(row []codecs.Value) {
	if !d.hasRoundedKey() || !d.hasLongNumberInKey(row) {
		return
	}
	for _, name := range d.Key {
		at := d.index(name)
		if d.Columns[at].Type.Base != sqltype.JSONB {
			continue
		}
		text := string(codecs.AppendJSON(nil, row[at]))
		switch row[at].Kind {
		case codecs.Object, codecs.Array:
			row[at].Str = text // without the marks of decimals
		case codecs.Decimal:
			row[at], _ = codecs.ParseNumber(text) // the text of a decimal is valid
		}
	}
}

// roundTogether sets BesideRounded in all tables of a statement, if one of them has a rounded key. added is the table
// that has just been looked up.
func (c *Catalog) roundTogether(added *Definition) {
	if c.hasRoundedKey = c.hasRoundedKey || added.hasRoundedKey(); !c.hasRoundedKey {
		return
	}
	for _, e := range c.entries {
		if !e.whole.BesideRounded {
			rounding := *e.whole
			rounding.BesideRounded, e.whole = true, &rounding
		}
	}
}

// ExactPaths returns those of some paths at which Exact changes a decoder.
func (d *Definition) ExactPaths(paths []codecs.Path) (found []codecs.Path) {
	for _, path := range paths {
		if d.keepsDigits(d.convertedAt(path)) {
			found = append(found, path)
		}
	}
	return found
}

// convertedAt returns the column whose values a decoder gives at a path, which may be within an envelope.
func (d *Definition) convertedAt(path codecs.Path) *Column {
	if slices.Contains(path.Steps(), debezium.AsSent) {
		return nil
	}
	within, _ := debezium.Column(path)
	return d.ColumnAt(within)
}

// Exact returns a decoder that gives the numbers in jsonb all their digits. plain decodes the paths.
func (d *Definition) Exact(plain codecs.Decoder, paths []codecs.Path) codecs.Decoder {
	dec := exactDecoder{plain: plain}
	for i, path := range paths {
		if d.keepsDigits(d.convertedAt(path)) {
			dec.columns = append(dec.columns, i)
		}
	}
	if dec.columns == nil {
		return plain
	}
	return dec
}

type exactDecoder struct {
	plain   codecs.Decoder
	columns []int
}

// Decode implements codecs.Decoder.
func (d exactDecoder) Decode(values [][]byte, into *codecs.Columns) []codecs.RowError {
	bad := d.plain.Decode(values, into)
	for _, column := range d.columns {
		cells := &into.Cols[column]
		for row := range values {
			cells.Set(row, exact.Numbers(cells.Value(row)))
		}
	}
	return bad
}

// HasExactKeys reports whether the long numbers in the keys of records have to be read as decimals, as those in the key
// of a row are.
func (d *Definition) HasExactKeys() (has bool) {
	for i := range d.Columns {
		c := &d.Columns[i]
		if !slices.Contains(d.Key, c.Name) {
			continue
		}
		if c.Type.Base == sqltype.JSONB && !d.keepsDigits(c) {
			return false
		}
		has = has || c.Type.Base == sqltype.JSONB || c.Type.Base == sqltype.Numeric
	}
	return has
}

// hasLongNumberInKey reports whether jsonb in the key of a row has a number that a float would round.
func (d *Definition) hasLongNumberInKey(row []codecs.Value) bool {
	return slices.ContainsFunc(d.Key, func(name string) bool {
		at := d.index(name)
		if d.Columns[at].Type.Base != sqltype.JSONB {
			return false
		}
		written := codecs.ArrayValue("[" + string(codecs.AppendJSON(nil, row[at])) + "]") // without the marks of decimals
		return exact.Numbers(written) != written
	})
}
