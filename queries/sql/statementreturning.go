package sql

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/codecs"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// RETURNING is bound as a SELECT from the tables of its statement, which only provide the names. Its rows are those of
// Options.Written, because the written rows are not in their table yet, and must not be if RETURNING fails.

// Written has the input rows of RETURNING. Each has a value for each of Query.Returned, and then a bigint that numbers
// the row. That number is also the last output. Without Rows, only Query.Simple can be run.
type Written struct{ Rows [][]codecs.Value }

// ReturnedColumn is a column that RETURNING reads.
type ReturnedColumn struct {
	Name     string
	Type     sqltype.Type
	OfTarget bool     // it belongs to the table that is changed, not to FROM or USING
	table    []string // the qualified name of its item; nil if it has none
	at       place
}

// returning returns the SELECT for a RETURNING clause, or nil if there is no clause.
func (r *reader) returning(clause *ast.ReturningClause, from []*ast.Node, with *ast.WithClause) *Select {
	if clause == nil {
		return nil
	}
	r.refuseClause(len(clause.Options) > 0, "RETURNING WITH", "For the old values, join the table to itself in FROM.")
	n := emptySelect()
	n.TargetList, n.FromClause, n.WithClause = clause.Exprs, from, with
	return &Select{node: n}
}

// AppendColumns adds outputs to a result of Update.Rows or Delete.Rows.
func (s *Select) AppendColumns(columns []ReturnedColumn) {
	for _, c := range columns {
		ref := &ast.ColumnRef{Location: int32(c.at)}
		for _, name := range c.table {
			ref.Fields = append(ref.Fields, stringNode(name))
		}
		ref.Fields = append(ref.Fields, stringNode(c.Name))
		output := &ast.ResTarget{Val: &ast.Node{Node: &ast.Node_ColumnRef{ColumnRef: ref}}, Location: ref.Location}
		s.node.TargetList = append(s.node.TargetList, &ast.Node{Node: &ast.Node_ResTarget{ResTarget: output}})
	}
}

// writtenColumns has the columns of Options.Written, and the fields of FROM that they replace.
type writtenColumns struct{ columns, replaced []*scalar.Expr }

// returning binds the SELECT of a RETURNING clause.
func (l *level) returning(s *ast.SelectStmt) result {
	l.names = l.fromList(s.FromClause).names
	l.clause, l.written = clause{name: "RETURNING", guard: &guard{}}, &writtenColumns{}
	fields := l.targets(s)
	startOf(s).limitColumns("RETURNING", len(fields))

	number := l.Column("(row)", sqltype.Of(sqltype.Int8))
	columns, t := append(l.written.columns, number), &Table{Name: "written rows"}
	for _, c := range columns {
		t.Columns = append(t.Columns, Column{Name: c.Name, Type: c.Type.As(nil)})
	}
	if l.Written.Rows != nil {
		t.SetConstants(l.Written.Rows)
		l.constantTables++
	}
	l.rows = l.New(logical.Scan{Use: Use{Table: t}, Alias: t.Name, Columns: columns, At: int(startOf(s))})
	return l.resolved(result{fields: append(fields, field{name: number.Name, value: number})})
}

// writtenColumn returns the column of Options.Written for a field of FROM, and adds it at its first use.
func (l *level) writtenColumn(f field) *scalar.Expr {
	w := l.written
	if i := slices.Index(w.replaced, f.value); i >= 0 {
		return w.columns[i]
	}
	c := ReturnedColumn{Name: f.name, Type: lasting(f.value).Type, at: f.at}
	for i, it := range l.names.items {
		if slices.ContainsFunc(it.fields, func(own field) bool { return own.value == f.value && own.name == f.name }) {
			c.OfTarget = i == 0
			c.table = slices.DeleteFunc([]string{it.schema, it.name}, func(name string) bool { return name == "" })
			break
		}
	}
	column := l.Column(c.Name, c.Type)
	w.columns, w.replaced = append(w.columns, column), append(w.replaced, f.value)
	l.bound.Returned = append(l.bound.Returned, c)
	return column
}
