package sql

import (
	"cmp"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/queries/sql/logical"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// OnConflict is the clause ON CONFLICT of an INSERT.
type OnConflict struct {
	At int
	// The clause names the columns of a key, or its constraint, or neither.
	Key        []AssignedColumn
	Constraint string
	Columns    []AssignedColumn // those of DO UPDATE SET; nil for DO NOTHING
	// Predicate selects the rows that pass the WHERE after Key; nil if there is none. In Postgres it selects partial
	// indexes, so it is checked but has no effect.
	Predicate *Select

	values []*ast.Node
	where  *ast.Node
	with   *ast.WithClause
	alias  string // by which the clause names the existing row
	isBare bool   // alias is the name of the table, so a schema may precede it
}

// excludedName is the name by which DO UPDATE reads the row that was proposed for insertion.
const excludedName = "excluded"

// conflictNumber is the last column of a ConflictTable. It is in an item without a name, so no statement can name it.
const conflictNumber = "conflict"

func (r *reader) onConflict(n *ast.InsertStmt) *OnConflict {
	clause := n.OnConflictClause
	c := &OnConflict{
		At: int(clause.Location), Constraint: clause.Infer.GetConname(), where: clause.WhereClause, with: n.WithClause,
		alias: cmp.Or(n.Relation.GetAlias().GetAliasname(), n.Relation.Relname), isBare: n.Relation.Alias == nil,
	}
	if where := clause.Infer.GetWhereClause(); where != nil {
		c.Predicate = r.delete(&ast.DeleteStmt{Relation: n.Relation, WhereClause: where}).Rows(nil)
	}
	for _, node := range clause.Infer.GetIndexElems() {
		column := node.GetIndexElem()
		name := cmp.Or(column.Name, bareName(column.Expr))
		if name == "" {
			r.fail(c.At, c.ErrNoSuchKey())
		}
		c.Key = append(c.Key, AssignedColumn{Name: name, At: int(clause.Infer.Location)})
	}
	if clause.Action == ast.OnConflictAction_ONCONFLICT_NOTHING {
		return c
	}
	r.refuseClause(clause.Action != ast.OnConflictAction_ONCONFLICT_UPDATE, "ON CONFLICT with this action",
		"Write DO NOTHING or DO UPDATE.")
	if clause.Infer == nil {
		r.fail(c.At, sqlstate.Errorf(sqlstate.SyntaxError,
			"ON CONFLICT DO UPDATE requires inference specification or constraint name").
			WithHint("Name the columns of the primary key, as in ON CONFLICT (id)."))
	}
	c.Columns, c.values = r.assignments(clause.TargetList)
	return c
}

// CopiesExcluded reports whether the clause is a DO UPDATE without a condition, which gives each of its columns the
// value of the same column in EXCLUDED.
func (c *OnConflict) CopiesExcluded() bool {
	for i, value := range c.values {
		if !slices.Equal(identifiers(value.GetColumnRef().GetFields()), []string{excludedName, c.Columns[i].Name}) {
			return false
		}
	}
	return c.Columns != nil && c.where == nil && c.alias != excludedName
}

// ErrNoSuchKey returns the error for a clause that names something other than the key of its table.
func (c *OnConflict) ErrNoSuchKey() error {
	return sqlstate.At(sqlstate.Errorf(sqlstate.InvalidColumnReference,
		"there is no unique or exclusion constraint matching the ON CONFLICT specification").
		WithHint("Name exactly the columns of the PRIMARY KEY, which is the only such constraint."), c.At)
}

// ConflictTable returns the table for Options.Conflicts. Each of its rows has an existing row with some columns, then
// the row that was proposed for its key, and then a bigint that numbers the conflict.
func ConflictTable(columns []Column) *Table {
	number := Column{Name: conflictNumber, Type: sqltype.Of(sqltype.Int8)}
	return &Table{Name: excludedName, Columns: slices.Concat(columns, columns, []Column{number})}
}

// Rows returns the SELECT of DO UPDATE, which has to be bound with Options.Conflicts. For each conflict that passes its
// WHERE, it returns the values for the assigned columns, followed by the number of the conflict.
func (c *OnConflict) Rows(table Name, defaults Defaults) *Select {
	conflicts := &ast.RangeVar{Alias: &ast.Alias{Aliasname: c.alias}, Location: int32(c.At)} // see level.fromItem
	if c.isBare {
		conflicts.Schemaname = cmp.Or(table.Schema, "public")
	}
	number := &ast.ColumnRef{Fields: []*ast.Node{stringNode(""), stringNode(conflictNumber)}, Location: int32(c.At)}
	update := Delete{
		Object: Object{At: c.At}, from: []*ast.Node{{Node: &ast.Node_RangeVar{RangeVar: conflicts}}},
		where: c.where, with: c.with,
	}
	return update.selecting(append(defaults.fill(c.values), &ast.Node{Node: &ast.Node_ColumnRef{ColumnRef: number}}), nil)
}

// conflictGuard returns the guard of a SELECT if it is that of DO UPDATE, and otherwise nil. Only the conflicts need
// its subqueries, which must not fail for the rows that belong to other keys.
func (l *level) conflictGuard(s *ast.SelectStmt) *guard {
	if s != l.statement || l.Conflicts == nil {
		return nil
	}
	return &guard{}
}

// conflicts binds Options.Conflicts. Its two rows are separate items, so a column without a table is ambiguous, as in
// Postgres.
func (l *level) conflicts(v *ast.RangeVar) from {
	t := l.Conflicts
	if t.Constants != nil {
		l.constantTables++
	}
	var fields []field
	for _, c := range t.Columns {
		fields = append(fields, field{name: c.Name, value: l.Column(c.Name, c.Type), folds: true})
	}
	rows := l.New(logical.Scan{Use: Use{Table: t}, Alias: t.Name, Columns: valuesOf(fields), At: int(v.Location)})
	n := len(fields) / 2
	items := []*item{
		{schema: v.Schemaname, name: v.Alias.Aliasname, fields: fields[:n]},
		{name: excludedName, fields: fields[n : 2*n]},
		{fields: fields[2*n:]},
	}
	return from{names: names{items, fields[:2*n]}, rows: rows}
}
