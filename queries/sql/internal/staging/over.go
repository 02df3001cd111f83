package staging

import (
	"fmt"

	"leat/queries/relation"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
)

func (s *stager) over(op logical.Over, r rows) rows {
	if op.Calls == nil {
		return r
	}
	r = s.fromStage(r)
	op = logical.Rewrite(op, r.values.In)
	var o relation.Over
	for _, e := range op.Partition {
		o.Partition = append(o.Partition, s.compile(scalar.Key(e)))
	}
	for i, c := range op.Calls {
		name := fmt.Sprintf("(%s %d)", c.Column.Name, i+1)
		call := relation.OverCall{Column: relation.NewColumn(name), Function: c.Function, Frame: c.Frame}
		if c.Function == "" {
			a := s.call(c.Call, name)
			call.Aggregate, call.Scope = a.Function, a.Scope
		}
		for _, a := range c.Args {
			call.Args = append(call.Args, s.compile(a))
		}
		op.InEventTime = op.InEventTime && c.Frame.Start.Offset >= 0 && c.Frame.End.Offset >= 0
		o.Calls, r.values[c.Column.Column] = append(o.Calls, call), s.cell(call.ID, c.Column)
	}
	if op.InEventTime && o.FitsStream() && !r.node.IsTable() {
		return r.then(o, lookedUp)
	}
	for _, k := range op.Order {
		o.Order = append(o.Order, relation.SortKey{
			Expr: s.compile(scalar.Rank(k.Expr)), Descending: k.Descending, NullsFirst: k.NullsFirst,
		})
	}
	for i, c := range op.Calls {
		for end, bound := range []*relation.FrameBound{&o.Calls[i].Frame.Start, &o.Calls[i].Frame.End} {
			if value := c.Range[end]; value != nil {
				bound.Offset, bound.Value = 0, s.compile(scalar.Rank(value))
			}
		}
	}
	return s.asTable(r).then(o, lookedUp)
}
