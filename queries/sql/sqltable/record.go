package sqltable

import (
	"leat/codecs"
	"leat/codecs/recordkey"
	"leat/codecs/temporal"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// Writable returns an error unless the rows of the table can be written as records.
func (d *Definition) Writable() error {
	refuse := func(code, reason, hint string) error {
		return sqlstate.Errorf(code, "cannot change %q, because %s", d.Name, reason).WithHint("%s", hint)
	}
	switch format := d.Option("format"); {
	case d.Kind == Source:
		return refuse(sqlstate.WrongObjectType, "it is the table of a source", "Change the rows in its database.")
	case d.Kind == Namespace:
		return refuse(sqlstate.WrongObjectType, "it is a namespace", `Use "leat kv".`)
	case d.Kind != Declared && d.Kind != Topic:
		return refuse(sqlstate.WrongObjectType, "it is a "+string(d.Kind), "Change the tables that it reads.")
	case d.HasSchema, format != "" && format != codecs.FormatJSON && !d.HasLines(), d.Options["envelope"] != nil:
		return refuse(sqlstate.FeatureNotSupported, "its records are not plain JSON", "Produce records to its topic.")
	case d.Changes && d.Key == nil:
		return refuse(sqlstate.ObjectNotInPrerequisiteState, "the columns of its key are not known",
			"Declare it with CREATE TABLE and a PRIMARY KEY.")
	}
	return nil
}

// Record returns the record for a row, which has a value for each column as scalar.Encode gives it. The table has to be
// a result of Stored. key is nil if the table has none.
func (d *Definition) Record(row []codecs.Value) (key, value []byte, err error) {
	for i := range d.Columns {
		if c := &d.Columns[i]; row[i].IsNull() && d.refusesNull(c) {
			return nil, nil, sqlstate.Errorf(sqlstate.NotNullViolation,
				"null value in column %q of relation %q violates not-null constraint", c.Name, d.Name)
		}
	}
	if d.HasLines() {
		value, err = d.line(row)
		return d.RecordKey(row), value, err
	}
	value = append(make([]byte, 0, 24*len(row)+2), '{')
	for i := range d.Columns {
		if i > 0 {
			value = append(value, ',')
		}
		value = codecs.AppendJSON(append(codecs.AppendJSONString(value, d.Columns[i].member()), ':'), row[i])
	}
	return d.RecordKey(row), append(value, '}'), nil
}

// RecordKey returns the key of the record for a row, nil if the table has no key. Rows with equal keys get the same
// one, so that they share a partition. A record with this key and an empty value deletes the row.
//
// As in the topic of a source, a single column is written without quotes where that is unambiguous, and several columns
// as a JSON array.
func (d *Definition) RecordKey(row []codecs.Value) (key []byte) {
	separator := byte('[')
	for _, name := range d.Key {
		at := d.index(name)
		v := keyPart(d.Columns[at].Type, row[at])
		switch {
		case len(d.Key) > 1:
			key, separator = codecs.AppendJSON(append(key, separator), v), ','
		case v.Kind == codecs.String && v.Str != "" && recordkey.Parse(v.Str).IsPlain():
			return []byte(v.Str)
		default:
			return codecs.AppendJSON(nil, v)
		}
	}
	if key == nil {
		return nil
	}
	return append(key, ']')
}

// keyPart returns one notation for all values that are equal.
func keyPart(t sqltype.Type, v codecs.Value) codecs.Value {
	if t.Is(sqltype.Interval) {
		v = temporal.Type{Logical: codecs.LogicalInterval}.Key(v)
	}
	if v.Kind != codecs.String && v.Kind != codecs.Int {
		v, _, _ = codecs.DecodeKey(codecs.AppendKey(nil, v)) // AppendKey returns a valid key
	}
	if v.Kind == codecs.Decimal { // a reader of keys would round it to a float
		return codecs.StringValue(v.Str)
	}
	return v
}
