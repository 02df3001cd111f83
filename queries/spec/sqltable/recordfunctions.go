package sqltable

import (
	"leat/dataflow"
	"leat/queries/sql"
	"leat/queries/sql/sqltype"
)

// AddRecordColumn gives a result of Table a generated column for a record function, for this statement only. It returns
// false if the rows of the table are not the records of a topic, and for sql.RecordTime unless that is a mirror.
func (c *Catalog) AddRecordColumn(t *sql.Table, function string) bool {
	e, call := c.entryOf(t), function+"()"
	d := e.whole
	if d == nil || d.Kind != Topic && d.Kind != Declared || d.Options["envelope"] != nil || d.index(call) >= 0 ||
		function == sql.RecordTime && !d.Mirrored {
		return false
	}
	column := Column{Name: call, Type: sqltype.Of(sqltype.Text), Generated: call, function: function}
	if function == sql.RecordTime {
		column.Type = sqltype.Of(sqltype.TimestampTZ)
	}
	e.whole = d.clone()
	e.whole.Columns = append(e.whole.Columns, column)
	declaration := t.Declaration
	*t = *e.whole.table(c.once)
	t.Declaration = declaration
	return true
}

// setRecordColumns sets RecordColumns and Hidden.
func (d *Definition) setRecordColumns(t *sql.Table) {
	set := func(function string, column int) {
		if t.RecordColumns == nil {
			t.RecordColumns = map[string]int{}
		}
		t.RecordColumns[function] = column
	}
	for i := range d.Columns {
		if function := d.Columns[i].function; function != "" {
			set(function, i)
			t.Hidden++
		}
	}
	if d.HasKafkaTimes() { // a second column with the same values would not be the event time
		set(sql.RecordTime, d.index(d.TimeColumn().Name))
	}
}

// HasKafkaTimes reports whether the topic is a mirror, and the event time column is record_time(), unchanged.
func (d *Definition) HasKafkaTimes() bool {
	return d.Mirrored && d.TimeColumn().isTimeOf(dataflow.ProduceTime)
}

// defaultTimeColumn returns the first column with Kafka's timestamp, or nil.
func (d *Definition) defaultTimeColumn() *Column {
	for i := 0; d.Mirrored && i < len(d.Columns); i++ {
		if c := &d.Columns[i]; c.isTimeOf(dataflow.ProduceTime) {
			return c
		}
	}
	return nil
}

// RequiredType returns sql.Usage.RecordType for the table with a name in the statement.
func (c *Catalog) RequiredType(name string) string {
	if e := c.entries[name]; e != nil && e.usage != nil {
		return e.usage().RecordType
	}
	return ""
}
