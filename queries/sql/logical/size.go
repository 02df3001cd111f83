package logical

import (
	"cmp"

	"leat/queries/relation"
	"leat/queries/sql/scalar"
)

// size is what the order of joins depends on. A stored query has to get the same order on each processor, so estimates
// use no operations whose rounding may differ, such as x*y + z.
type size struct {
	rows       float64 // estimated
	unfiltered float64 // as if there were no filters
	timed      bool    // some of the rows come from a stream with an event time
}

// What is assumed without statistics.
const (
	tableRows = 1000
	groupRows = 4
)

func (o *optimizer) sizeOf(n *Node) (s size) {
	if s, known := o.sizes[n]; known {
		return s
	}
	inputs := each(n.Inputs, o.sizeOf)
	for _, in := range inputs {
		s = size{s.rows + in.rows, s.unfiltered + in.unfiltered, s.timed || in.timed}
	}
	switch op := n.Op.(type) {
	case Scan:
		s.rows, s.timed = float64(cmp.Or(op.Table.Rows, tableRows)), op.Table.EventTime != ""
	case Values:
		s.rows = float64(len(op.Rows))
	case Filter:
		for _, c := range op.Conditions {
			s.rows /= reduction(c)
		}
	case Aggregate:
		s.rows, s.unfiltered = s.rows/groupRows, s.unfiltered/groupRows
	case TopN:
		if len(op.Partition) == 0 {
			s.rows = min(s.rows, float64(op.Limit))
		}
	case Join:
		left, right := inputs[0], inputs[1]
		s.rows, s.unfiltered = left.rows, left.unfiltered
		if op.Type == relation.Inner {
			s.unfiltered = max(left.unfiltered, right.unfiltered)
			s.rows = left.rows * right.rows / min(left.unfiltered, right.unfiltered)
		} else if op.Type == relation.Semi {
			s.rows = left.rows * right.rows / right.unfiltered
		}
	}
	s.unfiltered = max(1, s.rows, s.unfiltered)
	if s.rows < 1 || n.uniqueBy(nil) {
		s.rows = 1
	}
	o.sizes[n] = s
	return s
}

// reduction estimates by which factor a condition reduces the number of rows.
func reduction(c *scalar.Expr) float64 {
	switch {
	case isCall(c, "=", "~~"):
		return 10
	case isCall(c, "<>", "!~~"), c.Op == scalar.OpNot:
		return 1
	}
	return 3
}
