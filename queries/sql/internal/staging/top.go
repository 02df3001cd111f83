package staging

import (
	"cmp"

	"leat/queries/relation"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
)

// top sets rows.ranking. Only the first rows of windows can be the results themselves, so a stage begins after others.
func (s *stager) top(op logical.TopN, n *logical.Node, r rows) rows {
	if r.ranking != nil {
		r = s.cut(r)
	}
	groups, _ := relation.Find[relation.Aggregate](r.node)
	switch w := groups.Window; {
	case op.Window != nil && w.Fixed() && cmp.Or(w.TumblingMs, w.EveryMs) == op.Window.TumblingMs &&
		logical.ZoneOf(w) == logical.ZoneOf(op.Window):
	case op.Window != nil:
		r = s.upTo(filtered, r)
		requireStream(r)
		r = r.then(relation.Windows{Window: op.Window, Bounds: relation.NewBounds()}, complete)
	case w.Endless():
	case op.Ties || op.Offset > 0 || len(op.Order) == 0:
		r = s.asTable(s.upTo(filtered, r))
	default:
		r = s.upTo(filtered, r)
	}
	op = logical.Rewrite(op, r.values.In)
	for i, e := range op.Partition {
		op.Partition[i] = scalar.Key(e)
	}
	for i, k := range op.Order {
		op.Order[i].Expr = scalar.Rank(k.Expr)
	}
	r.of, r.ranking, r.phase = n, &op, complete
	if op.Window == nil {
		return s.cut(r)
	}
	return r
}

// rank returns the relation.TopN that follows some members of a stage. It adds the members that it needs.
func rank(op *logical.TopN, m *members) relation.TopN {
	top := relation.TopN{
		N: int(op.Limit), Offset: int(op.Offset), Ties: op.Ties, PerWindow: op.Window != nil,
		Rank: relation.NewHidden(relation.Rank),
	}
	for _, e := range op.Partition {
		per := m.with(e)
		per.Caseless = e.Type.User.IsCitext()
		top.Per = append(top.Per, per)
	}
	for _, k := range op.Order {
		top.By = append(top.By, relation.Ordering{Column: m.with(k.Expr), Descending: k.Descending, NullsFirst: k.NullsFirst})
	}
	return top
}
