package plan

import (
	"cmp"
	"context"
	"slices"
)

// Difference04 says where the results of a query depend on whether it has the arithmetic of release 0.4. It is the zero
// value if they do not.
type Difference04 struct {
	Times   string // the first expression whose times that release treats as texts
	Divides bool   // it divides decimals
}

// DiffersFrom04 returns the operations of the query that have other results with the arithmetic of release 0.4.
func (p *Plan) DiffersFrom04(ctx context.Context) (d Difference04) {
	q := p.query
	readsTable := func(s Source) bool { return s.Described != nil || s.Writer != nil && s.Writer.OfTables }
	if !p.ExactKeys && slices.ContainsFunc(p.Sources, readsTable) { // it was lowered without the types of its times
		n := *p.last().names
		n.Keys = ExactKeys
		q = n.bindSources(ctx, q).Query
	}
	for _, stage := range q.All {
		d.Times, d.Divides = cmp.Or(d.Times, stage.ByValue), d.Divides || stage.Divides
	}
	return d
}
