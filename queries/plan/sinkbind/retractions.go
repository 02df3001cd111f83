package sinkbind

import (
	"cmp"
	"slices"

	"leat/operators"
	"leat/queries/plan/relation"
	"leat/queries/results/output"
	"leat/queries/sink"
)

// A row of changes becomes invalid when its session is merged into another one, or when "having" no longer holds for
// its group. It is then withdrawn by a record in the result log that its key marks as a withdrawal. The record has the
// members that are known without the aggregates, and the member "withdrawn". In a sink topic, the withdrawal is a
// record with the same key and no value. In a namespace, the key is deleted. A view skips the withdrawn row. So the
// group and the window alone must identify a row.

// checkRetractions checks that rows can be withdrawn.
func (b *binder) checkRetractions() {
	if b.query.Rows.Changes != relation.Retract || b.query.Flawed || b.Found() > 0 {
		return
	}
	if b.query.Rows.OverTables() {
		b.checkUniqueKey()
	}
	members, fixed := b.query.Rows.Members, b.query.Rows.FixedMembers()
	known := map[string]bool{}
	for i, name := range members {
		known[name] = fixed[i]
		if name == operators.WithdrawnMember {
			n := cmp.Or(b.query.SQL, b.query.At.Member("select"), b.query.At.Member("aggregate"))
			if n == nil {
				n = b.query.Sources[0].At
			}
			b.Invalid(n, "%q marks withdrawn rows: give this member another name", name)
		}
	}
	if b.query.Sink == nil {
		return
	}
	i := slices.IndexFunc(b.Sinks, func(s sink.Sink) bool { return s.Log == output.Results })
	if b.Sinks[i].Columns && b.Sinks[i].Key == nil {
		b.Invalid(b.query.Sink, `rows of this query may be withdrawn, and are then deleted from the table by their "key", `+
			`which is missing`)
	}
	if members == nil || b.query.SQL != nil && b.Found() > 0 {
		return
	}
	for k, part := range b.Sinks[i].Key {
		key := &b.Sinks[i].Keys[k]
		if b.query.Rows.WholePairs() && slices.ContainsFunc(b.elementsOf(*key), b.isOutsideIdentity) {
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
