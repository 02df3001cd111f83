package lower

import (
	"cmp"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// The functions in this file note what expressions expect of records, so that package sample can compare it with them.

// maxExpected limits each list of what is checked in records.
const maxExpected = 50

// inRecord resolves a path to a field in the records of a source. ok is false if the path names something else, such
// as a column that a lookup or "lag" adds.
func (b *binder) inRecord(rows *relation.Node, path codecs.Path) (f Field, ok bool) {
	return b.stage.recordField(rows.Resolve(path))
}

// recordField is like inRecord for an ID.
func (q *Query) recordField(id relation.ColumnID) (f Field, ok bool) {
	record, within := id.Split()
	source := slices.IndexFunc(q.Inputs, func(in *Input) bool { return in.record == record })
	return Field{Source: source, Path: within}, source >= 0 && len(within.Steps()) > 0
}

// noteAmbiguities records the ambiguities of an expression. If a stage passes on the records of a topic, as that before
// a filter with now() does, they belong to the source of that stage.
func (b *binder) noteAmbiguities(rows *relation.Node, found []expr.Ambiguity) {
	for _, d := range found {
		q := b.stage
		f, ok := b.inRecord(rows, d.Field)
		if ok && q.Join != nil {
			d.Field = codecs.MemberPath(q.Sides()[f.Source]).Concat(f.Path)
		}
		for ok && q.Inputs[f.Source].stage != nil {
			q = q.Inputs[f.Source].stage
			f, ok = q.recordField(q.Rows.Resolve(f.Path))
		}
		if ok && len(q.Inputs[f.Source].Ambiguities) < maxExpected {
			in := q.Inputs[f.Source]
			in.Ambiguities = append(in.Ambiguities, Ambiguity{Ambiguity: d, InRecord: f.Path})
		}
	}
}

// noteArrayCalls records the calls in an expression that look like aggregates. An aggregate inside another one is
// refused, except for sum(x): that is also the function that adds up an array. So avg(sum(amount)) is valid, and each
// row fails unless amount is an array. Without a schema only records can tell.
func (b *binder) noteArrayCalls(rows *relation.Node, n *spec.Node, e *expr.Expr, inAggregate bool) {
	calls := &b.stage.Expected.ArrayCalls
	for _, found := range e.AggregateLikes() {
		call := ArrayCall{At: n, Text: found.Text, Nested: inAggregate || rows.Grouped, OfPattern: b.stage.HasPattern()}
		for _, path := range found.Fields {
			if f, ok := b.inRecord(ungrouped(rows), origin(rows, path)); ok && !expr.IsMeta(f.Path) {
				call.Fields = append(call.Fields, f)
			}
		}
		if i := slices.IndexFunc(*calls, func(other ArrayCall) bool { return other.Text == call.Text }); i >= 0 {
			(*calls)[i].Nested = (*calls)[i].Nested || call.Nested
		} else if len(*calls) < maxExpected {
			*calls = append(*calls, call)
		}
	}
}

// origin returns the field of the ungrouped rows that a field of some rows is computed from; the zero Path for none.
func origin(rows *relation.Node, path codecs.Path) codecs.Path {
	if op, groups := relation.Find[relation.Aggregate](rows); groups != nil {
		return op.Origin(rows.Resolve(path))
	}
	return path
}

// noteSpellings records the fields among some values that are compared with each other.
func (b *binder) noteSpellings(n *spec.Node, ordered bool, values ...relation.Expr) {
	s := Spelling{At: n, Ordered: ordered}
	for _, e := range values {
		id, _ := e.Column()
		f, ok := b.stage.recordField(id)
		if ok && !expr.IsMeta(f.Path) && (e.Tree.MayBeTimeText() || e.Tree.Kinds()&expr.KindOther != 0) {
			s.Fields = append(s.Fields, f)
		}
	}
	if list := &b.stage.Expected.Spellings; s.Fields != nil && len(*list) < maxExpected {
		*list = append(*list, s)
	}
}

// sorts notes that the current rows are sorted by e, which may be nil. It reports whether e may be a time in text.
func (b *binder) sorts(n *spec.Node, e *expr.Expr) bool {
	if !e.MayBeTimeText() {
		return false
	}
	if path := e.Field(); len(path.Steps()) > 0 {
		read, _ := b.rows.Read(path) // e has read it without an error
		b.noteSpellings(n, true, read)
	}
	return true
}

// comparePair refuses a pair in "on" whose values can never be equal. If the types do not tell, it records the
// pair. source is that of the right side, whose name is as.
func (b *binder) comparePair(source int, as string, pair [2]spec.Field, values [2]relation.Output) {
	var trees [2]*expr.Expr
	for side := range trees {
		trees[side] = cmp.Or(values[side].Expr.Tree, expr.Column(0, pair[side].Text, expr.KindAny))
	}
	keys, areTimes := expr.JoinKeys(trees)
	names := [2]string{pair[0].Text, relation.SideText(as, pair[1].Text, pair[1].Expr != "")}
	if source == 1 {
		names[0] = relation.SideText("left", names[0], pair[0].Expr != "")
	}
	c := Comparison{At: pair[0].At, Warning: func(kinds [2]expr.Kinds) string {
		return keyWarning(pair, names, kinds, " in the sampled records")
	}}
	for side, key := range keys {
		id, _ := values[side].Expr.Column()
		if f, ok := b.stage.recordField(id); ok && key == trees[side] && !expr.IsMeta(f.Path) {
			c.Fields[side] = &f
		}
		c.Kinds[side] = ComparableKinds(key.Kinds())
	}
	if NeverEqual(c.Kinds) {
		b.mistake(spec.Mistake{At: c.At, Text: keyWarning(pair, names, c.Kinds, ""), Stops: true})
	} else if areTimes || !b.refuseUnlikeKeys(c.At, keys[0], keys[1]) {
		b.noteSpellings(c.At, false, values[0].Expr, values[1].Expr)
		b.stage.Expected.Keys = append(b.stage.Expected.Keys, c)
	}
}

// keyWarning describes a pair in "on" with values of kinds that are never equal. where says how that is known.
func keyWarning(pair [2]spec.Field, names [2]string, kinds [2]expr.Kinds, where string) string {
	text := fmt.Sprintf("%s is %s and %s is %s%s: they are never equal, so no row matches another",
		names[0], kinds[0], names[1], kinds[1], where)
	for side := range pair {
		if kinds[1-side] != expr.KindText || kinds[side]&^(expr.KindNumber|expr.KindBool) != 0 {
			continue
		}
		written := cmp.Or(pair[side].Expr, expr.FieldText(pair[side].Path))
		text += fmt.Sprintf(`; to compare them as texts, write string(%s) on the %s in "on"`, written,
			[...]string{"left", "right"}[side])
	}
	return text
}

// noteEqualities records the comparisons in a condition of a join, because they match rows as "on" does.
func (b *binder) noteEqualities(rows *relation.Node, n *spec.Node, e *expr.Expr) {
	if b.stage.Join == nil {
		return
	}
	for _, pair := range e.Equalities() {
		c := Comparison{At: n, Warning: func(kinds [2]expr.Kinds) string {
			number := slices.Index(kinds[:], expr.KindNumber)
			if number < 0 || kinds[1-number] != expr.KindText {
				return ""
			}
			return fmt.Sprintf("%s is a number and %s is a text in the sampled records: they are never equal; "+
				"to compare them as texts, write string(%[1]s)", pair[number], pair[1-number])
		}}
		hasField := false
		for i, side := range pair {
			c.Kinds[i] = ComparableKinds(side.Kinds())
			// A time in the table of a source is text in the records, and can be compared with numbers too.
			if c.Kinds[i]&expr.KindText == 0 || c.Kinds[i]&expr.KindNumber == 0 || timeName(side.Type()) != "" {
				continue
			}
			if f, ok := b.inRecord(rows, side.Field()); ok && !expr.IsMeta(f.Path) {
				hasField = true
				if !b.stage.Inputs[f.Source].enveloped { // the same holds for converted times
					c.Fields[i] = &f
				}
			}
		}
		if list := &b.stage.Expected.Equalities; hasField && len(*list) < maxExpected {
			*list = append(*list, c)
		}
	}
}
