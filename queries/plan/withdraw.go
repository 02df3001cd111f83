package plan

import (
	"cmp"
	"slices"

	"leat/operators"
	"leat/queries/expr"
	"leat/queries/output"
	"leat/queries/relation"
	"leat/queries/sink"
	"leat/queries/spec"
)

// A row of changes becomes invalid when its session is merged into another one, or when "having" no longer holds for
// its group. It is then withdrawn by a record in the result log that its key marks as a withdrawal. The record has the
// members that are known without the aggregates, and the member "withdrawn". In a sink topic, the withdrawal is a
// record with the same key and no value. In a namespace, the key is deleted. A view skips the withdrawn row. So the
// group and the window alone must identify a row.

// fixedColumn reports whether a column of the grouped row stays the same when the row is replaced. The end of a session
// does not.
func fixedColumn(column, keys, aggregates int, w *spec.Window) bool {
	switch column - keys - aggregates {
	case 0:
		return !w.Running
	case 1:
		return !w.Running && w.SessionMs == 0
	}
	return column < keys
}

// fixed reports whether an expression over the grouped row reads only such columns. Without groups, these are those
// that tell the rows of tables apart.
func (b *bound) fixed(e *expr.Expr) bool {
	return !slices.ContainsFunc(e.Columns(), func(column int) bool {
		if b.Spec.Window == nil {
			return !slices.Contains(b.identity, column)
		}
		return !fixedColumn(column, len(b.keys), len(b.aggregates), b.Spec.Window)
	})
}

// wholePairs reports whether the output rows are whole joined rows of tables. A withdrawal has the last ones.
func (b *bound) wholePairs() bool {
	q := b.Spec
	return b.join != nil && !q.FiltersLeft() && q.Rows.OverTables() && q.Select == nil && !q.Rows.Grouped
}

// fixedMembers returns, by member of the output row, whether a withdrawal has its value.
func (b *bound) fixedMembers() (fixed []bool) {
	for _, s := range b.selects {
		fixed = append(fixed, b.wholePairs() || b.numbered() || b.fixed(s.Expr))
	}
	if b.selects == nil {
		for i := range b.Spec.Rows.Members {
			fixed = append(fixed, fixedColumn(i, len(b.keys), len(b.aggregates), b.Spec.Window))
		}
	}
	return fixed
}

// withdrawals checks that rows can be withdrawn.
func (b *binder) withdrawals() {
	if b.spec.Rows.Changes != relation.Retract || b.spec.Flawed || b.Found() > 0 {
		return
	}
	if b.spec.Rows.OverTables() {
		b.uniqueKey()
	}
	members, fixed := b.spec.Rows.Members, b.bound.fixedMembers()
	known := map[string]bool{}
	for i, name := range members {
		known[name] = fixed[i]
		if name == operators.WithdrawnMember {
			n := b.spec.At.Member("aggregate")
			n = cmp.Or(b.spec.At.Member("select"), n, b.spec.Sources[0].At)
			b.Invalid(n, "%q marks withdrawn rows: give this member another name", name)
		}
	}
	if b.spec.Sink == nil {
		return
	}
	i := slices.IndexFunc(b.bound.sinks, func(s sink.Sink) bool { return s.Log == output.Results })
	if b.bound.sinks[i].Columns && b.bound.sinks[i].Key == nil {
		b.Invalid(b.spec.Sink, `rows of this query may be withdrawn, and are then deleted from the table by their "key", `+
			`which is missing`)
	}
	if members == nil {
		return
	}
	for k, part := range b.bound.sinks[i].Key {
		key := &b.bound.sinks[i].Keys[k]
		if b.bound.wholePairs() && slices.ContainsFunc(b.bound.elementsOf(*key), b.bound.isOutsideIdentity) {
			b.Invalid(key.At, `rows of this query may be withdrawn, so a key may only use what tells them apart, and %q `+
				`is something else`, key.Text)
			continue
		}
		if !slices.ContainsFunc(part.Members, func(name string) bool { return !known[name] }) {
			continue
		}
		b.Invalid(key.At, "rows of this query may be withdrawn, so a key may only use \"group_by\" fields and "+
			"the start of the window, and %q uses others", key.Text)
	}
}
