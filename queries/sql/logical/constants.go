package logical

import (
	"slices"

	"leat/queries/relation"
	"leat/queries/sql/scalar"
)

// Materialize replaces each Scan of a table with Constants by Values. The tree has to be optimized, so that it shows
// which rows and columns are needed. The joins that cannot find a match are dropped. Many such tables are always empty,
// and these come first, so that the tables to which they are joined need not be computed.
func (p *Planner) Materialize(root *Node) *Node {
	return p.materialize(p.materialize(root, true), false)
}

func (p *Planner) materialize(root *Node, empty bool) *Node {
	read := map[scalar.ColumnID]bool{}
	for _, n := range root.Nodes() {
		for _, id := range reads(n.Op) {
			read[id] = true
		}
	}
	return p.transform(root, func(_, n *Node) *Node {
		scan, is := n.Op.(Scan)
		if !is || scan.Table.Constants == nil || scan.Table.Empty != empty {
			return p.withoutEmptyInputs(n)
		}
		var values Values
		var indexes []int
		for i, c := range scan.Columns {
			if read[c.Column] {
				values.Columns, indexes = append(values.Columns, c), append(indexes, i)
			}
		}
		p.Spend(len(read))
		values.Rows = Must(scan.Table.Constants(indexes, Equalities(root, scan.Table)))
		return p.New(values)
	})
}

func (n *Node) isEmpty() bool {
	values, is := n.Op.(Values)
	return is && len(values.Rows) == 0 || Is[Project](n) && n.Inputs[0].isEmpty()
}

func (p *Planner) withoutEmptyInputs(n *Node) *Node {
	switch join, _ := n.Op.(Join); {
	case !slices.ContainsFunc(n.Inputs, (*Node).isEmpty), Is[Project](n), Is[Union](n), join.Type == relation.Full:
		return n
	case join.Type == relation.Anti:
		return n.Inputs[0]
	case join.Type == relation.Left:
		return p.withNulls(n.Inputs[0], n.Inputs[1].Columns)
	}
	return p.New(Values{Columns: n.Columns})
}
