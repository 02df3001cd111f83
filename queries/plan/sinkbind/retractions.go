package sinkbind

import (
	"cmp"
	"slices"

	"leat/operators"
	"leat/queries/output"
	"leat/queries/relation"
	"leat/queries/sink"
)

// An emitted row becomes invalid when its session window is merged into another, or when its group no longer satisfies
// "having". The query then writes a withdrawal to the result log, with a record key that marks it as one. A withdrawal
// has only the field "withdrawn" and the fields that do not depend on aggregates. A topic sink writes it as a tombstone
// record, a key-value sink deletes the key, and a view skips the row. Because a withdrawal has no aggregate values, the
// group key and the window alone must identify a row.

// checkRetractions checks that the output rows and the sink can represent withdrawals, if the query has any.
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
			b.Invalid(n, "%q marks withdrawn rows: give this field another name", name)
		}
	}
	if b.query.Sink == nil {
		return
	}
	i := slices.IndexFunc(b.Sinks, func(s sink.Sink) bool { return s.Log == output.Results })
	if b.Sinks[i].Columns && b.Sinks[i].Key == nil {
		b.Invalid(b.query.Sink, `rows of this query may be withdrawn, so the sink needs a "key" to delete them from the `+
			`table`)
	}
	if members == nil || b.query.SQL != nil && b.Found() > 0 {
		return
	}
	for k, part := range b.Sinks[i].Key {
		key := &b.Sinks[i].Keys[k]
		if b.query.Rows.WholePairs() && slices.ContainsFunc(b.elementsOf(*key), b.isOutsideIdentity) {
			b.Invalid(key.At, `rows of this query may be withdrawn, so a key may only use fields that identify a row, and `+
				`%q does not`, key.Text)
			continue
		}
		if !slices.ContainsFunc(part.Members, func(name string) bool { return !known[name] }) {
			continue
		}
		b.Invalid(key.At, "rows of this query may be withdrawn, so a key may only use \"group_by\" fields and "+
			"the start of the window, and %q uses others", key.Text)
	}
}
