package plan

import (
	"cmp"
	"context"
	"slices"
)

// Arithmetic describes the operations of a query whose results depend on legacy.Rules.UntypedTimes or ShortQuotients.
// The zero value means that there are none.
type Arithmetic struct {
	Times   string // the first expression that needs the types of its times
	Divides bool   // the query divides decimals
}

// Arithmetic returns those operations, whether or not the plan has the rules.
func (p *Plan) Arithmetic(ctx context.Context) (a Arithmetic) {
	q := p.query
	readsTable := func(s Source) bool { return s.Described != nil || s.Writer != nil && s.Writer.OfTables }
	if p.Legacy.UntypedTimes && slices.ContainsFunc(p.Sources, readsTable) { // lower it again, with the types of its times
		n := *p.last().names
		n.Rules = n.WithExactKeys(true)
		q = n.bindSources(ctx, q).Query
	}
	for _, stage := range q.All {
		a.Times, a.Divides = cmp.Or(a.Times, stage.ByValue), a.Divides || stage.Divides
	}
	return a
}
