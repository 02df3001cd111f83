package sqltable

import (
	"slices"

	"leat/queries/sql"
	"leat/queries/sql/sqltype"
)

// AddRecordType gives a result of Table the generated column sql.RecordTypeColumn, for this statement only. It returns
// false if the rows of the table are not the records of a topic.
func (c *Catalog) AddRecordType(t *sql.Table) bool {
	e := c.entryOf(t)
	d := e.whole
	if d == nil || d.Kind != Topic && d.Kind != Declared || d.Options["envelope"] != nil ||
		d.index(sql.RecordTypeColumn) >= 0 {
		return false
	}
	column := Column{Name: sql.RecordTypeColumn, Type: sqltype.Of(sqltype.Text), Generated: "record_type()"}
	e.whole = d.clone()
	e.whole.Columns = append(e.whole.Columns, column)
	t.Columns = append(t.Columns, sql.Column{Name: column.Name, Type: column.Type})
	t.HasRecordType = true
	return true
}

func (d *Definition) readsRecordType() bool {
	return slices.ContainsFunc(d.Columns, func(c Column) bool {
		_, calls := withoutRecordCalls(c.Generated)
		return slices.ContainsFunc(calls, func(call recordCall) bool { return call.isType })
	})
}

// RequiredType returns sql.Usage.RecordType for the table with a name in the statement.
func (c *Catalog) RequiredType(name string) string {
	if e := c.entries[name]; e != nil && e.usage != nil {
		return e.usage().RecordType
	}
	return ""
}
