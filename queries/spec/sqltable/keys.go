package sqltable

import (
	"bytes"
	"encoding/base64"
	"slices"

	"leat/codecs"
	"leat/codecs/exact"
	"leat/codecs/recordkey"
	"leat/codecs/temporal"
	"leat/queries/expr"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// RecordKey returns the key of the record for a row, nil if the table has no key. Rows with equal keys get the same
// one, so that they share a partition. Other rows get different ones, so that compaction keeps them. See CanonicalKeys
// for the exception. A record with this key and an empty value deletes the row.
//
// As in the topic of a source, a single column is written without quotes where that is unambiguous, and several columns
// as a JSON array.
func (d *Definition) RecordKey(row []codecs.Value) []byte { return d.recordKey(row, d.CanonicalKeys) }

func (d *Definition) recordKey(row []codecs.Value, canonical bool) (key []byte) {
	separator := byte('[')
	for _, name := range d.Key {
		at := d.index(name)
		c := &d.Columns[at]
		v := keyPart(c.Type, row[at], canonical)
		if len(d.Key) > 1 {
			key, separator = codecs.AppendJSON(append(key, separator), v), ','
			continue
		}
		if key = singleKey(v); canonical && c.Type.Is(sqltype.JSONB) && !readsAs(key, c, v) {
			return append(codecs.AppendJSON(append(codecs.AppendJSONString([]byte{'{'}, c.member()), ':'), v), '}')
		}
		return key
	}
	if key == nil {
		return nil
	}
	return append(key, ']')
}

func singleKey(v codecs.Value) []byte {
	if v.Kind == codecs.String && v.Str != "" && recordkey.Parse(v.Str).IsPlain() {
		return []byte(v.Str)
	}
	return codecs.AppendJSON(nil, v)
}

// readsAs reports whether the likeliest reading of a record key gives a column a value. The key 1 is read as a
// number, not as the text "1".
func readsAs(key []byte, c *Column, v codecs.Value) bool {
	readings, _ := recordkey.Parse(string(key)).AppendReadings(nil, []codecs.Path{codecs.MemberPath(c.member())})
	return len(readings) > 0 && bytes.Equal(codecs.AppendKey(nil, readings[0]), codecs.AppendKey(nil, v))
}

// keyPart returns one notation for all values that are equal.
func keyPart(t sqltype.Type, v codecs.Value, canonical bool) codecs.Value {
	if t.Is(sqltype.Interval) {
		v = temporal.Type{Logical: codecs.LogicalInterval}.Key(v)
	} else if canonical {
		v = scalar.KeyValue(t, v)
	}
	if canonical && t.Base == sqltype.JSONB {
		v = exact.Numbers(v) // as it will be read from the record
	}
	if v.Kind != codecs.String && v.Kind != codecs.Int {
		v, _, _ = codecs.DecodeKey(codecs.AppendKey(nil, v)) // AppendKey returns a valid key
	}
	// A reader of keys would round a decimal to a float. In jsonb, the text with its digits is another value.
	if v.Kind == codecs.Decimal && (!canonical || !t.Is(sqltype.JSONB)) {
		return codecs.StringValue(v.Str)
	}
	return v
}

// KeyValues returns a function that reverses keyPart for the columns at some paths. Without it, a reader would take the
// record key of NaN for that of another producer. It is nil if no column needs it.
func (d *Definition) KeyValues(paths []codecs.Path) func(part int, written codecs.Value) codecs.Value {
	types, needed := make([]sqltype.Type, len(paths)), false
	for i, path := range paths {
		c := d.ColumnAt(path)
		if c != nil && (c.Type.IsFloat() || c.Type.Is(sqltype.Numeric) || c.Type.Is(sqltype.Bytea)) {
			types[i], needed = c.Type, true
		}
	}
	if !needed || d.Writable() != nil {
		return nil
	}
	return func(part int, written codecs.Value) codecs.Value { return valueInKey(types[part], written) }
}

// valueInKey returns the value of a type that a part of a record key stands for, or else that part.
func valueInKey(t sqltype.Type, written codecs.Value) codecs.Value {
	const floatDigits = 15 // a decimal with no more digits is written as a number
	text := written.Str
	switch {
	case t.Is(sqltype.Bytea) && written.Kind == codecs.String:
		if data, err := base64.StdEncoding.DecodeString(text); err == nil {
			return codecs.BytesValue(string(data))
		}
		return written
	case t.Is(sqltype.Float4) && written.IsNumber():
		text = string(codecs.AppendJSON(nil, written))
	case t.IsFloat() && written.IsNumber():
		return codecs.FloatValue(written.AsFloat())
	case !t.IsNumber() || written.Kind != codecs.String:
		return written
	case text != "NaN" && text != "Infinity" && text != "-Infinity":
		if _, isNumber := codecs.ParseNumber(text); len(text) <= floatDigits || !isNumber {
			return written
		}
	}
	if v, err := t.Parse(text); err == nil {
		return v
	}
	return written
}

// NeedsCanonicalKeys reports whether CanonicalKeys makes a difference for the types of the key.
func (d *Definition) NeedsCanonicalKeys() bool {
	return slices.ContainsFunc(d.Columns, func(c Column) bool {
		return slices.Contains(d.Key, c.Name) && (c.Type.Base == sqltype.JSONB || c.comparedAs(0) != nil)
	})
}

// HasAmbiguousKey reports whether the record key of a row may be that of a row with another key, or differ from that of
// a row with an equal key.
func (d *Definition) HasAmbiguousKey(row []codecs.Value) bool {
	return !d.CanonicalKeys && (d.AmbiguousKey(row) != nil || d.hasLongNumberInKey(row))
}

// AmbiguousKey returns the record key that a row has without CanonicalKeys. It is nil if that makes no difference.
func (d *Definition) AmbiguousKey(row []codecs.Value) []byte {
	if key := d.recordKey(row, false); !bytes.Equal(key, d.recordKey(row, true)) {
		return key
	}
	return nil
}

// ComparedKey returns the expression by which rows are told apart in place of the column of the key at a path. number
// is that of the column in a batch. The result is nil if the column itself serves.
func (d *Definition) ComparedKey(path codecs.Path, number int) *expr.Expr {
	if c := d.ColumnAt(path); c != nil && d.CanonicalKeys {
		return c.comparedAs(number)
	}
	return nil
}

func (c *Column) comparedAs(number int) *expr.Expr {
	value := scalar.Column(0, c.Name, c.Type)
	if key := scalar.Key(value); key != value {
		return scalar.Compile(key, func(scalar.ColumnID) int { return number })
	}
	return nil
}
