package sql

import (
	"fmt"
	"slices"

	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
)

// warnAboutInferred adds a warning if the statement divides a column that is an integer only because no record with a
// fraction has been seen. One such record would change the quotients of all rows.
func (q *Query) warnAboutInferred() {
	if !slices.ContainsFunc(q.Uses, func(u Use) bool { return u.Table.Declaration != "" }) {
		return
	}
	nodes, tables := q.root.Nodes(), map[scalar.ColumnID]*Table{}
	for _, n := range nodes {
		if scan, is := n.Op.(logical.Scan); is && scan.Table.Declaration != "" {
			for _, c := range scan.Columns {
				tables[c.Column] = scan.Table
			}
		}
	}
	var warned []*Table
	warn := func(operand *scalar.Expr) {
		if t := tables[operand.Column]; operand.Op == scalar.OpColumn && t != nil && operand.Type.IsInteger() &&
			!slices.Contains(warned, t) {
			warned = append(warned, t)
			q.Warnings = append(q.Warnings, fmt.Sprintf("a division of integers drops the remainder, and column %q of %q is "+
				"an integer only because its newest records have no fractions; to settle the types, run: %s", operand.Name,
				t.Name, t.Declaration))
		}
	}
	for _, n := range nodes {
		for _, e := range logical.Exprs(n.Op) {
			e.Walk(func(e *scalar.Expr) {
				if e.Op == scalar.OpCall && e.Name == "/" && e.Type.IsInteger() {
					warn(e.Args[0])
					warn(e.Args[1])
				}
			})
		}
	}
}
