package staging

import (
	"cmp"
	"fmt"
	"slices"

	"leat/queries/relation"
	"leat/queries/sql/logical"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

func (s *stager) aggregate(op logical.Aggregate, r rows) rows {
	r = s.upTo(filtered, r)
	op = logical.Rewrite(op, r.values.In)
	a := relation.Aggregate{Window: op.Window, Bounds: relation.NewBounds(), Early: s.Early}
	r.values = logical.Substitution{}
	if a.Window == nil {
		a.Window, a.Early = &relation.Window{Running: true}, true
	} else {
		requireStream(r)
		r.values[op.Bounds[0].Column] = s.cell(a.Start.ID, op.Bounds[0])
		r.values[op.Bounds[1].Column] = s.cell(a.End.ID, op.Bounds[1])
	}
	names := labels{relation.WindowStart: true, relation.WindowEnd: true}
	var written []logical.Output // the keys that cannot be restored from what is compared
	for _, k := range op.Keys {
		compared := scalar.Key(k.Expr)
		key := s.output(names.add(k.Column.Name), compared)
		key.Plain = compared.Op == scalar.OpColumn && compared.Name == key.Name
		a.Keys, r.values[k.Column.Column] = append(a.Keys, key), scalar.FromKey(s.cell(key.ID, k.Column))
		if t := k.Column.Type; compared != k.Expr || logical.HasNotations(t) && t.Plain() != sqltype.Of(sqltype.Interval) {
			written = append(written, logical.Output{Column: k.Column, Expr: s.AddCall(&op.Calls, "any_value", k.Expr)})
		}
	}
	if len(op.Keys)+len(op.Calls) == 0 {
		s.AddCall(&op.Calls, "count")
	}
	for _, c := range op.Calls {
		call := s.call(c, names.add(c.Fn))
		a.Calls, r.values[c.Column.Column] = append(a.Calls, call), s.cell(call.ID, c.Column)
	}
	for _, k := range written {
		r.values[k.Column.Column] = r.values.In(k.Expr)
	}
	return r.then(a, grouped)
}

// requireStream refuses an operation in event time over rows that had to become a table, see maxExpansions.
func requireStream(r rows) {
	if r.node.IsTable() {
		logical.Refuse(sqlstate.Errorf(sqlstate.FeatureNotSupported, "rows lose their event time where they are expanded").
			WithHint("Call set-returning functions after the windows and the joins in event time."))
	}
}

func (s *stager) call(c logical.Call, name string) relation.Call {
	s.check(c.Arg, c.By, c.Filter)
	call := relation.Call{Column: relation.NewColumn(name)}
	call.Function = c.Compile(s.numbering(&call.Scope))
	call.Function.Name = name
	return call
}

// top ends a stage with a relation.TopN, and begins the next one.
func (s *stager) top(op logical.TopN, n *logical.Node, r rows) rows {
	groups, _ := relation.Find[relation.Aggregate](r.node)
	switch w := groups.Window; {
	case op.WindowMs > 0 && w.Fixed() && cmp.Or(w.TumblingMs, w.EveryMs) == op.WindowMs:
	case op.WindowMs > 0:
		r = s.upTo(filtered, r)
		requireStream(r)
		w = &relation.Window{TumblingMs: op.WindowMs}
		r = r.then(relation.Windows{Window: w, Bounds: relation.NewBounds()}, complete)
	case w.Endless():
	case op.Ties || op.Offset > 0 || len(op.Order) == 0:
		r = s.asTable(s.upTo(filtered, r))
	default:
		r = s.upTo(filtered, r)
	}
	r.of = n
	names := labels{}
	outputs, members := s.outputs(r, names)
	member := func(e *scalar.Expr) relation.Column {
		for i, c := range n.Columns {
			if members[i] != "" && r.values[c.Column].Equal(e) {
				return outputs[slices.IndexFunc(outputs, func(o relation.Output) bool { return o.Name == members[i] })].Column
			}
		}
		outputs = append(outputs, s.output(names.add(s.Output(e).Column.Name), e))
		return outputs[len(outputs)-1].Column
	}
	top := relation.TopN{N: int(op.Limit), Offset: int(op.Offset), Ties: op.Ties, PerWindow: op.WindowMs > 0}
	for _, e := range op.Partition {
		top.Per = append(top.Per, member(scalar.Key(r.values.In(e))))
	}
	for _, k := range op.Order {
		value := r.values.In(k.Expr)
		if k.NullsFirst && !n.NotNull(k.Expr) { // the operator puts nulls last in both directions
			top.By = append(top.By, relation.Ordering{Column: member(scalar.IsNull(value)), Descending: true})
		}
		top.By = append(top.By, relation.Ordering{Column: member(scalar.Rank(value)), Descending: k.Descending})
	}
	top.Rank = relation.NewHidden(relation.Rank)
	return s.read(n, stage{s.add(relation.New(top, s.project(r, outputs))), members, r.paths})
}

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
