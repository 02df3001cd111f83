package plan

import (
	"cmp"
	"fmt"
	"slices"

	"leat/operators"
	"leat/queries/expr"
	"leat/queries/output"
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
	return b.join != nil && !b.Spec.FiltersLeft() && b.Spec.Tables() && b.Spec.Select == nil && b.Spec.Window == nil
}

// fixedMembers returns, by member of the output row, whether a withdrawal has its value.
func (b *bound) fixedMembers() (fixed []bool) {
	for _, s := range b.selects {
		fixed = append(fixed, b.wholePairs() || b.numbered() || b.fixed(s.Expr))
	}
	if b.selects == nil {
		for i := range OutputMembers(b.Spec) {
			fixed = append(fixed, fixedColumn(i, len(b.keys), len(b.aggregates), b.Spec.Window))
		}
	}
	return fixed
}

// withdrawals checks that rows can be withdrawn.
func (b *binder) withdrawals() {
	if !b.spec.Withdraws() || b.spec.Flawed || b.Found() > 0 {
		return
	}
	if b.spec.Tables() {
		b.uniqueKey()
	}
	members, fixed := OutputMembers(b.spec), b.bound.fixedMembers()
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
		of := func(identity spec.Field) bool { return identity.Expr == "" && identity.Path.Equal(key.Path) }
		if b.bound.wholePairs() && !slices.ContainsFunc(b.spec.Identity(), of) {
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

// uniqueKey checks that no two rows over tables can have the same key in the sink: the parts of the key have to include
// all that tells rows apart.
func (b *binder) uniqueKey() {
	i := slices.IndexFunc(b.bound.sinks, func(s sink.Sink) bool { return s.Log == output.Results })
	if i < 0 || b.bound.sinks[i].Key == nil {
		return
	}
	keys, identity := b.bound.sinks[i].Keys, b.spec.Identity()
	if b.bound.numbered() {
		b.Invalid(keys[0].At, `several rows of the stream may have the same %q, and the first to leave would delete the `+
			`others: add "group_by": [%[1]q] and aggregates, or read the source as a table with that key`, keys[0].Text)
		return
	}
	for part := range identity {
		if slices.ContainsFunc(keys, func(key spec.Field) bool { return b.bound.names(key, part) }) {
			continue
		}
		if identity[part].Text == spec.UnionEntry {
			b.bound.Warnings = append(b.bound.Warnings, fmt.Sprintf("the sink has one row for each %q, so if several tables "+
				"of the union have rows with the same one, they replace and delete each other there", keys[0].Text))
			continue
		}
		hint := ""
		if identity[part].Text == spec.StreamRow {
			hint = fmt.Sprintf(`, which is not a member: if the field is unique, read the source as a table with `+
				`"table": {"key": %q}`, keys[0].Text)
		} else if identity[part].Hidden {
			hint = `: pass it on in the "select" of each stage before, under the same name in all tables of a union`
		} else if b.spec.Window == nil && b.spec.EitherKey() {
			hint = fmt.Sprintf(`, or be that of either side, as "select": {"id": "%s ?? %s"}`,
				identity[0].Text, identity[1].Text)
		} else if b.spec.Select == nil && b.spec.Window == nil && identity[part].Expr != "" {
			hint = fmt.Sprintf(`: give it a name, as "select": {"id": "%s"}`, identity[part].Text)
		}
		b.Invalid(keys[0].At, "several rows of this query may have the same %q, so the key has to have %s too%s",
			keys[0].Text, identity[part].Text, hint)
	}
}

// names reports whether a field of the output row is a part of what tells rows over tables apart.
func (b *bound) names(field spec.Field, part int) bool {
	if b.Spec.Window == nil && (b.selects == nil || b.wholePairs()) {
		of := b.Spec.Identity()[part]
		return field.Expr == "" && of.Expr == "" && of.Path.Equal(field.Path)
	}
	name := field.Text
	if !slices.Contains(OutputMembers(b.Spec), name) { // see bindKey
		steps := field.Path.Steps()
		if field.Expr != "" || len(steps) != 1 {
			return false
		}
		name = steps[0].Member
	}
	e := b.outputMember(name)
	if e == nil {
		return false
	}
	if first, second, is := e.IsEither(); is && b.Spec.Window == nil && b.Spec.EitherKey() {
		// When a row gains or loses its partner, the old one is withdrawn before the new one takes its key.
		return first != second && slices.Contains(b.identity, first) && slices.Contains(b.identity, second)
	}
	column, is := e.IsField()
	if b.Spec.Window == nil {
		return is && column == b.identity[part]
	}
	return is && column == part
}
