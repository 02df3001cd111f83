package relation

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr"
)

// Column is a column with the labels and the type that it has in the output of one node.
type Column struct {
	ID ColumnID
	// Name is what messages and stored descriptions call the column, such as "left.id" or "key()".
	Name string
	// Path is how expressions read the column. It is empty for a record, whose fields are then those of the row, and for
	// a key that is computed.
	Path codecs.Path
	// Member is the member of a whole row that contains the column. It is empty for a record.
	Member string
	// Hidden columns are not a part of a whole row. Most of them carry a key that the query has not selected.
	Hidden bool
	// Value is the expression of a key that is computed. It is zero for other columns.
	Value Expr
	// Caseless is set for a part of a key that has a citext in lower case. After a union, only some rows may have one.
	Caseless bool
	// Implied is set for a part of a key that follows from the others, provided that no table has two keys that differ
	// only in the case of a citext. Only lookups use it, and they check that.
	Implied bool

	values   values // set by the node that defines the column
	nullable bool   // it may also be null, whatever values says
	// decoded means that each field below the column is a column itself, because a decoder extracts it. Otherwise an
	// expression takes the field from the value of the column.
	decoded bool
	whole   bool // it has a whole row, or had one before an Alias
	exact   bool // Path leads to the column, but longer paths do not lead into it
	synonym bool // it only gives another column a further name
}

// values describes the values of a column.
type values interface {
	// At returns the type of the field at a path below the column, or that of the column for the zero Path. With an
	// error, it returns the type that a field would have.
	At(below codecs.Path) (expr.Type, error)
}

// NewColumn returns a column with a new ID that is a member of the row.
func NewColumn(name string) Column {
	return Column{ID: newID(), Name: name, Path: codecs.MemberPath(name), Member: name}
}

// NewHidden returns a hidden column with a new ID.
func NewHidden(name string) Column {
	c := NewColumn(name)
	c.Hidden = true
	return c
}

// NewComputed returns a column of a key with the values of an expression.
func NewComputed(name string, value Expr) Column {
	if id, is := value.Column(); is {
		return Column{ID: id, Name: name}
	}
	return Column{ID: newID(), Name: name, Value: value}
}

// IsField reports whether the column is a field of the row. Otherwise it is an expression, such as key() or a + b.
func (c *Column) IsField() bool { return len(c.Path.Steps()) > 0 && expr.MetaKinds(c.Path) == 0 }

// In returns the column of a row that has become the member of another row.
func (c Column) In(member string) Column {
	c.Member = member
	if c.Name == "" || len(c.Path.Steps()) > 0 { // a computed key has no path
		c.Path = codecs.MemberPath(member).Concat(c.Path)
	}
	c.Name = member + "." + c.Name
	return c
}

// with returns the column with a description of its values.
func (c Column) with(v values) Column {
	c.values = v
	return c
}

// of returns the column as a field of a record.
func (c Column) of(record Column) Column {
	return Column{
		ID: record.ID.Field(c.Path), Name: c.Name, Path: c.Path, Member: c.Member, Hidden: c.Hidden, Caseless: c.Caseless,
		Implied: c.Implied, values: fieldValues{record.values, c.Path}, decoded: true,
	}
}

// recordWith returns the columns of a row that is a record. members is nil if they are not known.
func recordWith(id ColumnID, v values, members []string) []Column {
	columns := []Column{{ID: id, Hidden: members != nil, values: v, decoded: true, whole: true}}
	for _, name := range members {
		columns = append(columns, NewColumn(name).of(columns[0]))
	}
	return columns
}

// membersOf returns Properties.Members.
func membersOf(columns []Column) (members []string) {
	seen := make(map[string]bool, len(columns))
	for i := range columns {
		switch c := &columns[i]; {
		case c.Hidden || seen[c.Member]:
		case len(c.Path.Steps()) == 0:
			return nil
		default:
			members, seen[c.Member] = append(members, c.Member), true
		}
	}
	return slices.Clip(members)
}

// Added returns the members that nodes have added to the record of a row whose other members are not known.
func (p *Properties) Added() []string { return membersOf(p.afterRecord()) }

// afterRecord returns the columns that follow the last one with a whole record.
func (p *Properties) afterRecord() []Column {
	for i, c := range slices.Backward(p.Columns) {
		if len(c.Path.Steps()) == 0 {
			return p.Columns[i+1:]
		}
	}
	return nil
}

// PathOf returns the path at which the rows have a column that one of their nodes has defined, or a field below it. ok
// is false for the columns of other rows.
func (p *Properties) PathOf(id ColumnID) (path codecs.Path, ok bool) {
	column, below := id.Split()
	if i := slices.IndexFunc(p.Columns, func(c Column) bool { return c.ID == column && !c.synonym }); i >= 0 {
		return p.Columns[i].Path.Concat(below), true
	}
	return path, false
}
