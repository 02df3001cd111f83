package operators

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
)

// Candidates finds the rows that a Filter does not drop: it keeps them, or makes dead letters of them. It is not safe
// for concurrent use.
type Candidates struct {
	filter *Filter
	batch  dataflow.Batch
}

// NewCandidates returns the Candidates of NewFilter(condition). The condition must read only decoded columns.
func NewCandidates(condition dataflow.Expr) *Candidates {
	return &Candidates{filter: NewFilter(condition)}
}

// Of is codecs.Prefilter.Candidates.
func (c *Candidates) Of(cells *codecs.Columns) []int32 {
	c.batch = dataflow.Batch{Rows: cells.Rows, Columns: *cells, Selected: codecs.Resize(c.batch.Selected, cells.Rows)}
	for row := range c.batch.Selected {
		c.batch.Selected[row] = int32(row)
	}
	rows, dead := c.filter.split(&c.batch)
	for _, failed := range dead {
		rows = append(rows, int32(failed.Row))
	}
	if len(dead) > 0 {
		slices.Sort(rows)
	}
	return rows
}
