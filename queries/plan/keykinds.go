package plan

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/operators/joins"
	"leat/queries/expr"
	"leat/queries/spec"
)

// comparableKinds returns the kinds of the values that may be equal to a value of some kinds in a join.
func comparableKinds(kinds expr.Kinds) expr.Kinds {
	if kinds &^= expr.KindNull; kinds&expr.KindNumber != 0 {
		kinds |= expr.KindNumber // 1 and 1.0 are equal
	}
	return kinds
}

// declaredKinds returns the comparable kinds of a pair in "on", by side, as far as the spec and the schemas say.
func (j *joinStep) declaredKinds(pair int) [2]expr.Kinds {
	return [2]expr.Kinds{comparableKinds(j.kinds[joins.Left][pair]), comparableKinds(j.kinds[joins.Right][pair])}
}

func neverEqual(kinds [2]expr.Kinds) bool {
	return kinds[0] != 0 && kinds[1] != 0 && kinds[0]&kinds[1] == 0
}

// warnKeys warns about pairs in "on" whose types can never be equal.
func (b *binder) warnKeys() {
	for _, j := range b.bound.join.steps {
		for k := range j.spec.On {
			if kinds := j.declaredKinds(k); neverEqual(kinds) {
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

// noticeKeys warns about pairs in "on" whose values have kinds that are never equal in sampled records, if warnKeys
// could not tell. settled is true if further records cannot lead to another warning.
func (p *stage) noticeKeys(seen func(source int, field codecs.Path) expr.Kinds) (warnings spec.Warnings, settled bool) {
	if settled = true; p.bound.join == nil {
		return nil, true
	}
	for _, j := range p.bound.join.steps {
		for k := range j.spec.On {
			kinds := j.declaredKinds(k)
			if j.warned[k] {
				continue
			}
			for side := range kinds {
				if source, column := j.origin(side, k); source >= 0 && column < len(p.Sources[source].Paths) {
					kinds[side] = comparableKinds(seen(source, p.Sources[source].Paths[column]))
				}
			}
			settled = settled && kinds[0]&kinds[1] != 0
			if neverEqual(kinds) {
				warnings = append(warnings, j.keyWarning(k, kinds, " in the records that were looked at"))
			}
		}
	}
	return warnings, settled
}

// origin returns the source and its column that a side of a pair in "on" has; source is negative if there is none.
func (j *joinStep) origin(side, pair int) (source, column int) {
	column = j.keys[side][pair]
	if j.number == 0 || side == joins.Right {
		return j.number + side, column
	}
	return j.all.columns[column].side, j.all.columns[column].column
}

// operand is one side of a comparison in a joined row.
type operand struct {
	text   string
	kinds  expr.Kinds    // as far as the spec and the schemas say
	fields []sourceField // the field that tells more, as a list of one; nil if there is none
}

// noteEqualities records the comparisons in a condition of a join, because they match rows as "on" does.
func (b *binder) noteEqualities(e *expr.Expr, names expr.Scope) {
	if _, grouped := names.(*groupedScope); grouped || b.spec.Join == nil {
		return
	}
	for _, pair := range e.Equalities() {
		var sides [2]operand
		for i, side := range pair {
			sides[i] = operand{text: side.String(), kinds: comparableKinds(side.Kinds())}
			// A time in the table of a source is text in the records, and can be compared with numbers too.
			isTime := b.notationOfKey(&spec.Field{}, side, names).time != ""
			if sides[i].kinds&expr.KindText != 0 && sides[i].kinds&expr.KindNumber != 0 && !isTime {
				sides[i].fields = b.inSource(side.Field(), names)
			}
		}
		if (sides[0].fields != nil || sides[1].fields != nil) && len(b.bound.equalities) < maxAmbiguous {
			b.bound.equalities = append(b.bound.equalities, sides)
		}
	}
}

// noticeEqualities warns about comparisons of a number with a text in sampled records. settled is true if further
// records cannot lead to another warning.
func (p *stage) noticeEqualities(seen func(int, codecs.Path) expr.Kinds) (warnings spec.Warnings, settled bool) {
	settled = true
	for _, sides := range p.bound.equalities {
		kinds := [2]expr.Kinds{sides[0].kinds, sides[1].kinds}
		for i, side := range sides {
			for _, f := range side.fields {
				if p.Sources[f.source].Options == nil { // converted times can be compared with numbers and with texts
					kinds[i] = comparableKinds(seen(f.source, f.path))
				}
			}
		}
		settled = settled && kinds[0]&kinds[1] != 0
		if number := slices.Index(kinds[:], expr.KindNumber); number >= 0 && kinds[1-number] == expr.KindText {
			warnings = append(warnings, fmt.Sprintf("%s is a number and %s is a text in the records that were looked at: "+
				"they are never equal; to compare them as texts, write string(%[1]s)", sides[number].text, sides[1-number].text))
		}
	}
	return warnings, settled
}
