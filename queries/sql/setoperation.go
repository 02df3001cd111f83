package sql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"leat/codecs"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// setOperation binds UNION, INTERSECT or EXCEPT.
func (l *level) setOperation(s *ast.SelectStmt) result {
	construct := strings.TrimPrefix(s.Op.String(), "SETOP_")
	left, right := l.query(s.Larg, l), l.query(s.Rarg, l)
	if len(left.fields) != len(right.fields) {
		startOf(s.Rarg).fail(sqlstate.SyntaxError, "each %s query must have the same number of columns", construct)
	}
	for i, f := range right.fields {
		pair := []*scalar.Expr{left.fields[i].value, f.value}
		f.at.unify(construct, pair)
		left.fields[i].value, right.fields[i].value = pair[0], pair[1]
	}
	switch {
	case s.Op != ast.SetOperation_SETOP_UNION:
		return l.compareSets(s, left, right)
	case s.All:
		return l.unionAll(left, right)
	}
	return l.distinct(l.unionAll(left, right))
}

// unionAll returns the rows of some results with the same types.
func (b *binder) unionAll(parts ...result) result {
	r := result{fields: slices.Clone(parts[0].fields)}
	for i, f := range r.fields {
		r.fields[i].value = b.output(f).Column
	}
	var inputs []*logical.Node
	for _, part := range parts {
		values := valuesOf(part.fields)
		if logical.Is[logical.Union](part.rows) && slices.Equal(values, part.rows.Columns) {
			inputs = append(inputs, part.rows.Inputs...)
		} else {
			inputs = append(inputs, b.Project(part.rows, values...))
		}
	}
	r.rows = b.New(logical.Union{Columns: valuesOf(r.fields)}, inputs...)
	return r
}

// compareSets binds INTERSECT or EXCEPT, by counting how often each row is on each side.
func (l *level) compareSets(s *ast.SelectStmt, left, right result) result {
	at, width, bigint := startOf(s), len(left.fields), sqltype.Of(sqltype.Int8)
	left.fields = append(left.fields, field{name: "left", value: scalar.Int(1)})
	right.fields = append(right.fields, field{value: scalar.Null(bigint)})
	r := l.unionAll(left, right)
	groups := logical.Aggregate{Keys: logical.Pass(r.rows.Columns[:width])}
	onLeft := l.AddCall(&groups.Calls, "count", r.rows.Columns[width])
	onRight := at.call("-", l.AddCall(&groups.Calls, "count"), onLeft)
	r.rows, r.fields = l.New(groups, r.rows), r.fields[:width]

	switch except := s.Op == ast.SetOperation_SETOP_EXCEPT; {
	case except && s.All:
		r.rows, _ = l.Repeat(r.rows, at.call("-", onLeft, onRight))
	case except:
		r.rows = l.Filter(r.rows, at.call("=", onRight, scalar.Int(0)))
	case s.All:
		r.rows, _ = l.Repeat(r.rows, at.call("least", onLeft, onRight))
	default:
		r.rows = l.Filter(r.rows, at.call(">", at.call("least", onLeft, onRight), scalar.Int(0)))
	}
	return r
}

// values binds VALUES. The rows keep their order by a further column.
func (l *level) values(s *ast.SelectStmt) result {
	l.clause = clause{name: "VALUES"}
	columns := l.columnsOfValues(s)
	startOf(s).limitColumns("VALUES", len(columns))
	numbers := make([]*scalar.Expr, len(s.ValuesLists))
	for i := range numbers {
		numbers[i] = scalar.Int(int64(i))
	}
	columns = append(columns, numbers)
	var r result
	for i, cells := range columns {
		f := field{name: fmt.Sprint("column", i+1), at: startOf(s)}
		f.value = l.Column(f.name, cells[0].Type)
		r.fields = append(r.fields, f)
	}
	constants := logical.Values{Columns: valuesOf(r.fields)}
	var parts []result // the rows that are computed
	for row := range numbers {
		if slices.ContainsFunc(columns, func(cells []*scalar.Expr) bool { return cells[row].Op != scalar.OpConstant }) {
			part := result{fields: slices.Clone(r.fields)}
			for i := range columns {
				part.fields[i].value = columns[i][row]
			}
			l.rows = l.Unit()
			parts = append(parts, l.resolved(part))
			continue
		}
		values := make([]codecs.Value, len(columns))
		for i := range columns {
			values[i] = columns[i][row].Value
		}
		constants.Rows = append(constants.Rows, values)
	}
	if constants.Rows != nil {
		parts = append(parts, result{rows: l.New(constants), fields: r.fields})
	}
	r = parts[0]
	if len(parts) > 1 {
		r = l.unionAll(parts...)
	}
	last := len(columns) - 1
	if inserted := s == l.statement && l.Assign != nil; len(numbers) > 1 && (!inserted || len(parts) > 1) {
		r.order = []scalar.SortKey{{Expr: r.fields[last].value}}
	}
	r.fields = r.fields[:last]
	return r
}

// columnsOfValues returns the expressions in VALUES, by column and then by row. Those of a column have the same type.
func (l *level) columnsOfValues(s *ast.SelectStmt) (columns [][]*scalar.Expr) {
	for number, n := range s.ValuesLists {
		items := n.GetList().Items
		row := l.list(items)
		if number == 0 {
			columns = make([][]*scalar.Expr, len(row))
		} else if len(row) != len(columns) {
			placeOf(items[0]).fail(sqlstate.SyntaxError, "VALUES lists must all be the same length")
		}
		for i, e := range row {
			if s == l.statement && i < len(l.Assign) {
				e = placeOf(items[min(i, len(items)-1)]).check(scalar.Assign(e, l.Assign[i]))
			}
			columns[i] = append(columns[i], e)
		}
	}
	for _, cells := range columns {
		startOf(s).unify("VALUES", cells)
	}
	return columns
}
