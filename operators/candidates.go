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
	all    []int32 // the numbers from 0 on
	found  []int32
}

// NewCandidates returns the Candidates of NewFilter(condition). The condition must read only decoded columns.
func NewCandidates(condition dataflow.Expr) *Candidates {
	return &Candidates{filter: NewFilter(condition)}
}

// Of is codecs.Prefilter.Candidates.
func (c *Candidates) Of(cells *codecs.Columns) []int32 {
	for len(c.all) < cells.Rows {
		c.all = append(c.all, int32(len(c.all)))
	}
	c.batch = dataflow.Batch{Rows: cells.Rows, Columns: *cells}
	c.found = codecs.Resize(c.found, cells.Rows)
	found := 0
	for rows := range slices.Chunk(c.all[:cells.Rows], selectRows) {
		found += c.among(rows, c.found[found:])
	}
	return c.found[:found]
}

// among is like dataflow.Selector.Select.
func (c *Candidates) among(rows, found []int32) (n int) {
	if c.filter.many != nil {
		if n, ok := c.filter.many.Select(&c.batch, rows, found); ok {
			return n
		}
	}
	for _, row := range rows {
		if keep, reason := c.filter.decide(&c.batch, int(row)); keep || reason != "" {
			found[n] = row
			n++
		}
	}
	return n
}
