package logical

import (
	"leat/codecs"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// Table describes what a name in FROM stands for.
type Table struct {
	Name    string
	Columns []TableColumn
	Key     []int // the indexes of columns that are unique together; nil if none are known
	Changes bool  // rows may be replaced or deleted; otherwise they are a stream
	// EventTime is the name of the column with the event time of a stream, as a timestamp or an integer. It is "" if
	// there is none.
	EventTime string
	Zone      string // the option time_zone, in which windows of days begin; "" if there is none
	Rows      int64  // an estimate by which joins are ordered; 0 if there is none
	// View is the SELECT of a view. Columns then only rename its first columns.
	View     string
	Bindings []Binding // of View
	// Namespace is set if the rows are looked up in a key-value namespace. The columns are then the key and the value.
	Namespace string
	// Constants is set if the rows are known when a statement is planned. It returns some columns of at least the rows
	// that are needed, see Equalities.
	Constants func(columns []int, needed map[int][]codecs.Value) ([][]codecs.Value, error)
	Empty     bool // Constants never returns a row
	// RecordColumns has the indexes of the columns with the values of record_type() and record_time(), by function.
	RecordColumns map[string]int
	// Hidden is the number of last columns that only these functions read. * leaves them out.
	Hidden int
	// Declaration is set if the columns are inferred. It is the statement that would declare them.
	Declaration string
	// Origins has the columns that Postgres would not treat as plain text, by their names.
	Origins map[string]sqltype.Origin
}

// SetConstants gives the table fixed rows.
func (t *Table) SetConstants(all [][]codecs.Value) {
	t.Rows = int64(len(all))
	t.Constants = func(columns []int, _ map[int][]codecs.Value) ([][]codecs.Value, error) {
		rows := make([][]codecs.Value, len(all))
		for i, row := range all {
			for _, column := range columns {
				rows[i] = append(rows[i], row[column])
			}
		}
		return rows, nil
	}
}

// TableColumn is a column of a Table.
type TableColumn struct {
	Name    string
	Type    sqltype.Type
	NotNull bool
	Path    codecs.Path  // in a record; the zero Path stands for the member Name
	Stored  *codecs.Type // of the cells that the decoder gives, see scalar.Decode; nil if they are values of Type
	// Check returns the error for a cell that the conversion from Stored must not take. It may be nil.
	Check func(codecs.Value) error
	// Unit is set for an integer that counts the time since 1970 in another unit than milliseconds.
	Unit codecs.TimeUnit
	// User is set for an enum or a citext. Type lacks it; only the columns of a Scan have it in their types.
	User *sqltype.UserType
}

// Use is a way in which a statement reads a table.
type Use struct {
	Table *Table
	// Versioned means that a stream is joined to the rows that the table had at its event times.
	Versioned bool
}

// Value is TableColumn.Value for the column with an index, and keeps the user type that the Scan gives it.
func (s Scan) Value(index int, cells scalar.ColumnID) *scalar.Expr {
	c := s.Table.Columns[index]
	c.Type.User = s.Columns[index].Type.User
	return c.Value(cells)
}

// Value returns the value of the column, if the column with a given ID has its cells.
func (c *TableColumn) Value(cells scalar.ColumnID) *scalar.Expr {
	e := scalar.Column(cells, c.Name, c.Type)
	if c.Stored == nil {
		return e
	}
	return scalar.DecodeChecked(e, c.Stored, c.Check)
}
