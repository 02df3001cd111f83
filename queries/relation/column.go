package relation

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr"
)

// ColumnID identifies the values of a column, whatever its name is. IDs are compared with ==. The zero value stands for
// a name that could not be resolved.
type ColumnID struct {
	origin *byte  // its address is unique to the column that a node has defined
	field  string // the steps from that column to one of its fields
}

func newID() ColumnID { return ColumnID{origin: new(byte)} }

// Field returns the ID of the field at some steps below the column.
func (id ColumnID) Field(steps ...codecs.Step) ColumnID {
	for _, step := range steps {
		id.field += "/" + codecs.NewPath(step).String()
	}
	return id
}

// Column is a column with the labels that it has in the output of one node.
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
}

// NewColumn returns a column with a new ID that is a member of the row.
func NewColumn(name string) Column {
	return Column{ID: newID(), Name: name, Path: codecs.NewPath(codecs.Step{Member: name}), Member: name}
}

// NewHidden returns a hidden column with a new ID.
func NewHidden(name string) Column {
	c := NewColumn(name)
	c.Hidden = true
	return c
}

// NewRecord returns a column with a new ID whose fields are the members of the row.
func NewRecord() Column { return Column{ID: newID()} }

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
	if c.Member = member; c.Name == "" || len(c.Path.Steps()) > 0 { // a computed key has no path
		c.Path = codecs.NewPath(append([]codecs.Step{{Member: member}}, c.Path.Steps()...)...)
	}
	c.Name = member + "." + c.Name
	return c
}

// of returns the column as a field of a record.
func (c Column) of(record Column) Column {
	c.ID = record.ID.Field(c.Path.Steps()...)
	return c
}

// Resolve returns the ID of the values at a path. A column hides an earlier one with the same path, and the field of a
// record.
func (p *Properties) Resolve(path codecs.Path) (id ColumnID) {
	steps, longest := path.Steps(), -1
	var found *Column
	for i := range p.Columns {
		own := p.Columns[i].Path.Steps()
		if n := len(own); n >= longest && n <= len(steps) && slices.Equal(own, steps[:n]) {
			found, longest = &p.Columns[i], n
		}
	}
	if found == nil {
		return id
	}
	return found.ID.Field(steps[longest:]...)
}

// Reaches reports whether the path of a column of the key still leads to it, and not to a column that hides it.
func (p *Properties) Reaches(c Column) bool {
	return len(c.Path.Steps()) > 0 && p.Resolve(c.Path) == c.ID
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

// Expr is an expression over column IDs. The zero value stands for one that could not be parsed.
type Expr struct {
	Tree   *expr.Expr
	Inputs []ColumnID // by the column numbers in Tree
}

// Column reports whether the expression only reads a column, and returns its ID.
func (e Expr) Column() (id ColumnID, is bool) {
	if e.Tree == nil {
		return id, false
	}
	if column, is := e.Tree.IsField(); is {
		return e.Inputs[column], true
	}
	return id, false
}

// Yields reports whether the expression has the values of a column.
func (e Expr) Yields(c Column) bool {
	if id, is := e.Column(); is {
		return id == c.ID
	}
	return e.Tree != nil && c.Value.Tree != nil && slices.Equal(e.Inputs, c.Value.Inputs) &&
		e.Tree.String() == c.Value.Tree.String()
}
