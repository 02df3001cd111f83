package sql

import (
	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
)

// RecordTypeColumn is the name of the column that a table gets if a statement calls record_type() for it. Other
// statements keep their plans, because their tables lack it.
const RecordTypeColumn = "record_type()"

// codeBindAgain marks the error with which binding ends after a table has gained a column. Users never see it.
const codeBindAgain = "again"

func needsRebinding(err error) bool {
	e := sqlstate.As(err)
	return e != nil && e.Code == codeBindAgain
}

// recordTyper is a Catalog that supports record_type().
type recordTyper interface {
	// AddRecordType appends RecordTypeColumn to a table and sets HasRecordType. It returns false if it cannot.
	AddRecordType(*Table) bool
}

// scannedRecords is the table that an item of FROM names. It is zero for subqueries and functions.
type scannedRecords struct {
	table      *Table
	recordType field // set if table.HasRecordType
}

// recordType binds record_type(), or record_type(t) for the item t of FROM.
func (l *level) recordType(f *ast.FuncCall) *scalar.Expr {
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
		at.refuse(sqlstate.Errorf(sqlstate.InvalidParameterValue, "record_type() needs one table in FROM").
			WithHint("In a join, name the table, as in record_type(o). A subquery has to select the value itself."))
	}
	records := found[0].records
	if !records.table.HasRecordType {
		if c, ok := l.Catalog.(recordTyper); ok && c.AddRecordType(records.table) {
			at.fail(codeBindAgain, "table %q has gained a column", records.table.Name)
		}
		at.fail(sqlstate.WrongObjectType, "record_type() needs the records of a topic without an envelope, and %q has "+
			"other rows", records.table.Name)
	}
	return owner.read(records.recordType, at).value
}
