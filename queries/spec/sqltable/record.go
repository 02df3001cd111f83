package sqltable

import (
	"leat/codecs"
	"leat/internal/howto"
	"leat/queries/sql/sqlstate"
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
		return refuse(sqlstate.WrongObjectType, "it is a namespace", "Set a key with "+howto.PutKey.For(d.Name)+".")
	case d.Kind != Declared && d.Kind != Topic:
		return refuse(sqlstate.WrongObjectType, "it is a "+string(d.Kind), "Change the tables that it reads.")
	case d.HasSchema, format != "" && format != codecs.FormatJSON && !d.HasLines(), d.Options["envelope"] != nil:
		return refuse(sqlstate.FeatureNotSupported, "its records are not plain JSON", "Produce records to its topic.")
	case d.Changes && d.Key == nil && !d.GeneratesKeys():
		return refuse(sqlstate.ObjectNotInPrerequisiteState, "the columns of its key are not known",
			"Declare it with CREATE TABLE and a PRIMARY KEY.")
	}
	return nil
}

// GeneratesKeys reports whether each inserted row needs a new record key, because only that identifies it. The keys of
// a topic that CREATE TABLE has not made are left to its producers.
func (d *Definition) GeneratesKeys() bool {
	return d.Key == nil && d.MadeTopic != 0 && string(d.Options["table"]) == "true"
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
