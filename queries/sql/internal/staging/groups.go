package staging

import (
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
	asked := len(op.Calls)
	for _, k := range op.Keys {
		compared := scalar.Key(k.Expr)
		key := s.output(names.add(k.Column.Name), compared)
		key.Plain = compared.Op == scalar.OpColumn && compared.Name == key.Name
		key.Caseless = k.Expr.Type.User.IsCitext()
		a.Keys, r.values[k.Column.Column] = append(a.Keys, key), scalar.FromKey(s.namedCell(key.Column, k.Column))
		if t := k.Column.Type; compared != k.Expr || logical.HasNotations(t) && t.Plain() != sqltype.Of(sqltype.Interval) {
			written = append(written, logical.Output{Column: k.Column, Expr: s.AddCall(&op.Calls, "any_value", k.Expr)})
		}
	}
	var count *scalar.Expr
	if len(op.Keys) == 0 && (len(op.Calls) == 0 || r.node.OverTables()) {
		count = s.AddCall(&op.Calls, "count")
	}
	for i, c := range op.Calls {
		call := s.call(c, names.add(c.Fn))
		call.OfKey = i >= asked && written != nil
		call.Implied, call.Whole = i >= asked, c.Whole
		a.Calls, r.values[c.Column.Column] = append(a.Calls, call), s.namedCell(call.Column, c.Column)
	}
	for _, k := range written {
		r.values[k.Column.Column] = r.values.In(k.Expr)
	}
	r = r.then(a, grouped)
	if count != nil { // the operator has a group without keys even for an empty table
		hasRows := logical.Must(scalar.Call(">", r.values.In(count), scalar.Int(0)))
		return r.then(relation.Filter{Condition: s.compile(hasRows)}, complete)
	}
	return r
}

// isTotal reports whether the rows are the one group of a table, with the filter that drops it if the table is empty.
func (r rows) isTotal() bool {
	a, is := r.of.Op.(logical.Aggregate)
	return is && len(a.Keys) == 0 && r.phase == complete && r.node.OverTables()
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
