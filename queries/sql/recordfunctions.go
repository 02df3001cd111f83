package sql

import (
	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// The record functions that a statement can call. A table gets a hidden column for each one that is called for it.
// Other statements keep their plans, because their tables lack it.
const (
	RecordType = "record_type"
	RecordTime = "record_time"
)

// codeBindAgain marks the error with which binding ends after a table has gained a column. Users never see it.
const codeBindAgain = "again"

func needsRebinding(err error) bool {
	e := sqlstate.As(err)
	return e != nil && e.Code == codeBindAgain
}

// recordCatalog is a Catalog that supports the record functions.
type recordCatalog interface {
	// AddRecordColumn adds a function to the RecordColumns of a table. It returns false if it cannot.
	AddRecordColumn(t *Table, function string) bool
}

// scannedRecords is the table that an item of FROM names. It is zero for subqueries and functions.
type scannedRecords struct {
	table  *Table
	fields []field // including the hidden ones
}

// recordFunction binds a call like record_type(), or record_type(t) for the item t of FROM.
func (l *level) recordFunction(name string, f *ast.FuncCall) *scalar.Expr {
	at, owner := place(f.Location), l
	var found []*item
	for _, it := range l.names.items {
		if it.records.table != nil && f.Args == nil {
			found = append(found, it)
		}
	}
	if len(f.Args) == 1 && f.Args[0].GetColumnRef() != nil {
		if it, of := l.item(identifiers(f.Args[0].GetColumnRef().Fields), at); it != nil && it.records.table != nil {
			found, owner = []*item{it}, of
		}
	}
	if len(found) != 1 {
		at.refuse(sqlstate.Errorf(sqlstate.InvalidParameterValue, "%s() needs one table in FROM", name).
			WithHint("In a join, name the table, as in %s(o). A subquery has to select the value itself.", name))
	}
	records := found[0].records
	column, ok := records.table.RecordColumns[name]
	if !ok {
		l.addRecordColumn(records.table, name, at)
	}
	return owner.read(records.fields[column], at).value
}

// addRecordColumn ends the binding: it has to begin again, or the table does not support the function.
func (l *level) addRecordColumn(t *Table, function string, at place) {
	if c, ok := l.Catalog.(recordCatalog); ok && c.AddRecordColumn(t, function) {
		at.fail(codeBindAgain, "table %q has gained a column", t.Name)
	}
	if function == RecordTime {
		at.refuse(sqlstate.Errorf(sqlstate.WrongObjectType, "record_time() needs the topic of a Kafka source without an "+
			"envelope, and %q has other rows", t.Name).
			WithHint("For another topic, declare a column as timestamptz GENERATED ALWAYS AS (record_time())."))
	}
	at.fail(sqlstate.WrongObjectType, "record_type() needs the records of a topic without an envelope, and %q has "+
		"other rows", t.Name)
}
