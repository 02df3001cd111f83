package plan

import (
	"cmp"
	"slices"

	"leat/operators"
	"leat/queries/output"
	"leat/queries/relation"
	"leat/queries/sink"
)

// A row of changes becomes invalid when its session is merged into another one, or when "having" no longer holds for
// its group. It is then withdrawn by a record in the result log that its key marks as a withdrawal. The record has the
// members that are known without the aggregates, and the member "withdrawn". In a sink topic, the withdrawal is a
// record with the same key and no value. In a namespace, the key is deleted. A view skips the withdrawn row. So the
// group and the window alone must identify a row.

// fixedColumns returns the columns that stay the same when a row is replaced: its key, and the end of its window unless
// that is a session.
func (b *bound) fixedColumns() []int {
	if b.Spec.spans(relation.FixedWindows) {
		return append(b.keyColumns(), b.windowEnd())
	}
	return b.keyColumns()
}

// wholePairs reports whether the output rows are whole joined rows of tables. A withdrawal has the last ones.
func (b *bound) wholePairs() bool {
	q := b.Spec
	return b.join != nil && !q.FiltersLeft() && q.Rows.OverTables() && q.Select == nil && !q.Rows.Grouped
}

// fixedMembers returns, by member of the output row, whether a withdrawal has its value.
func (b *bound) fixedMembers() (fixed []bool) {
	all, columns := b.wholePairs() || b.numbered(), b.fixedColumns()
	changes := func(column int) bool { return !slices.Contains(columns, column) }
	for _, s := range b.selects {
		fixed = append(fixed, all || !slices.ContainsFunc(s.Expr.Columns(), changes))
	}
	for i := 0; b.selects == nil && i < len(b.Spec.Rows.Members); i++ { // a whole grouped row
		fixed = append(fixed, !changes(i))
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
