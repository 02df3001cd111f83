package plan

import (
	"cmp"
	"fmt"
	"slices"

	"leat/operators/joins"
	"leat/queries/expr"
	"leat/queries/sample"
)

// declaredKinds returns the comparable kinds of a pair in "on", by side, as far as the spec and the schemas say.
func (j *joinStep) declaredKinds(pair int) [2]expr.Kinds {
	return [2]expr.Kinds{
		sample.ComparableKinds(j.pairs[pair][joins.Left].Kinds()), sample.ComparableKinds(j.pairs[pair][joins.Right].Kinds()),
	}
}

// warnKeys warns about pairs in "on" whose types can never be equal.
func (b *binder) warnKeys() {
	for _, j := range b.bound.join.steps {
		for k := range j.spec.On {
			if kinds := j.declaredKinds(k); sample.NeverEqual(kinds) {
				b.bound.Warnings = append(b.bound.Warnings, j.keyWarning(k, kinds, ""))
			}
		}
	}
}

// keyWarning describes a pair in "on" with values of kinds that are never equal. where says how that is known.
func (j *joinStep) keyWarning(k int, kinds [2]expr.Kinds, where string) string {
	pair := j.spec.On[k]
	left := pair[0].Text
	if j.number == 0 {
		left = sideText("left", left, pair[0].Expr != "")
	}
	text := fmt.Sprintf("%s is %s and %s is %s%s: they are never equal, so no row matches another",
		left, kinds[0], sideText(j.spec.As, pair[1].Text, pair[1].Expr != ""), kinds[1], where)
	for side := range pair {
		if kinds[1-side] != expr.KindText || kinds[side]&^(expr.KindNumber|expr.KindBool) != 0 {
			continue
		}
		written := pair[side].Expr
		if written == "" {
			written = expr.FieldText(pair[side].Path)
		}
		text += fmt.Sprintf(`; to compare them as texts, write string(%s) on the %s in "on"`, written,
			[...]string{"left", "right"}[side])
	}
	return text
}

// comparedKeys returns the pairs in "on" about which warnKeys could not tell.
func (b *bound) comparedKeys() (list []sample.Comparison) {
	for _, j := range cmp.Or(b.join, &join{}).steps {
		for k := range j.spec.On {
			c := sample.Comparison{Kinds: j.declaredKinds(k), Warning: func(kinds [2]expr.Kinds) string {
				return j.keyWarning(k, kinds, " in the records that were looked at")
			}}
			for side := range c.Fields {
				if source, column := j.origin(side, k); source >= 0 && column < len(b.sources[source].paths) {
					c.Fields[side] = &sample.Field{Source: source, Path: b.sources[source].paths[column]}
				}
			}
			if !j.warned[k] {
				list = append(list, c)
			}
		}
	}
	return list
}

// origin returns the source and its column that a side of a pair in "on" has; source is negative if there is none.
func (j *joinStep) origin(side, pair int) (source, column int) {
	column = j.keys[side][pair]
	if j.number == 0 || side == joins.Right {
		return j.number + side, column
	}
	return j.all.columns[column].side, j.all.columns[column].column
}

// noteEqualities records the comparisons in a condition of a join, because they match rows as "on" does.
func (b *binder) noteEqualities(e *expr.Expr, names expr.Scope) {
	if _, grouped := names.(*groupedScope); grouped || b.spec.Join == nil {
		return
	}
	for _, pair := range e.Equalities() {
		c := sample.Comparison{Warning: func(kinds [2]expr.Kinds) string {
			number := slices.Index(kinds[:], expr.KindNumber)
			if number < 0 || kinds[1-number] != expr.KindText {
				return ""
			}
			return fmt.Sprintf("%s is a number and %s is a text in the records that were looked at: they are never equal; "+
				"to compare them as texts, write string(%[1]s)", pair[number], pair[1-number])
		}}
		hasField := false
		for i, side := range pair {
			c.Kinds[i] = sample.ComparableKinds(side.Kinds())
			// A time in the table of a source is text in the records, and can be compared with numbers too.
			if c.Kinds[i]&expr.KindText == 0 || c.Kinds[i]&expr.KindNumber == 0 || timeName(side.Type()) != "" {
				continue
			}
			for _, f := range b.inSource(side.Field(), names) {
				if hasField = true; b.bound.sources[f.Source].options == nil { // the same holds for converted times
					c.Fields[i] = &f
				}
			}
		}
		if hasField && len(b.bound.equalities) < maxAmbiguous {
			b.bound.equalities = append(b.bound.equalities, c)
		}
	}
}
