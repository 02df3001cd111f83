package plan

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/spec"
)

// Some values that are equal in SQL are written differently in records, so a query finds them unequal. These are a
// date and the time at which it begins, and a text with and without the spaces that fill a column of type char(n).

// notation says how the values of an operand are written.
type notation struct {
	text  string // the operand, as it is written in an expression
	time  string // "a date" or "a timestamp" if it is the text of one, "a number" for any number, else ""
	width int    // to which its texts are filled with spaces; 0 if they are not
}

// notationOfKey returns the notation of a side of a pair in "on". e is nil for a path.
func (b *binder) notationOfKey(f *spec.Field, e *expr.Expr, rows expr.Scope) notation {
	n, t := notation{text: f.Expr}, (*codecs.Type)(nil)
	if e == nil {
		n.text, n.width, t = expr.FieldText(f.Path), b.paddedWidth(f.Path, rows), rows.Type(f.Path)
	} else {
		n.width = b.paddedOperand(e, rows)
		t = e.Type(func(_ int, path codecs.Path) *codecs.Type { return rows.Type(path) })
	}
	switch kinds := expr.KindsOf(t.Kinds) &^ expr.KindNull; {
	case kinds != 0 && kinds&^expr.KindNumber == 0:
		n.time = "a number"
	case kinds != expr.KindText:
	case t.Logical == codecs.LogicalDate:
		n.time = "a date"
	case t.Logical == codecs.LogicalTimestamp, t.Logical == codecs.LogicalLocalTimestamp:
		n.time = "a timestamp"
	}
	return n
}

// paddedWidth returns notation.width for a field.
func (b *binder) paddedWidth(path codecs.Path, names expr.Scope) int {
	if _, grouped := names.(*groupedScope); grouped {
		return 0
	}
	for _, f := range b.inSource(path, names) {
		if table, steps := b.spec.Sources[f.Source].Described, f.Path.Steps(); table != nil && len(steps) == 1 {
			return table.Padded[steps[0].Member]
		}
	}
	return 0
}

// paddedOperand returns notation.width for an expression.
func (b *binder) paddedOperand(e *expr.Expr, names expr.Scope) int {
	if _, is := e.IsField(); !is {
		return 0
	}
	return b.paddedWidth(e.Field(), names)
}

// warnUnlikeKeys warns about a pair in "on" whose sides have different notations, and reports whether they are never
// equal.
func (b *binder) warnUnlikeKeys(left, right notation) (never bool) {
	if never = left.time != "" && right.time != "" && left.time != right.time; never {
		b.noticeOnce(fmt.Sprintf(`%s on the left is %s and %s on the right is %s, so "on" never finds them equal: to `+
			`compare them as times, write epoch_ms(%[1]s) and epoch_ms(%[3]s)`, left.text, left.time, right.text, right.time))
	}
	if left.width != right.width {
		b.warnPadded(left.text, left.width)
		b.warnPadded(right.text, right.width)
	}
	return never
}

// warnPaddedOperands warns about the comparisons of a padded column with a shorter text or with another kind of column.
func (b *binder) warnPaddedOperands(e *expr.Expr, names expr.Scope) {
	for _, c := range e.TextEqualities() {
		if width := b.paddedOperand(c.Operand, names); utf8.RuneCountInString(c.Text) < width {
			b.warnPadded(c.Operand.String(), width)
		}
	}
	for _, pair := range e.Equalities() {
		if left, right := b.paddedOperand(pair[0], names), b.paddedOperand(pair[1], names); left != right {
			b.warnPadded(pair[0].String(), left)
			b.warnPadded(pair[1].String(), right)
		}
	}
}

func (b *binder) warnPadded(operand string, width int) {
	if width > 1 {
		b.noticeOnce(fmt.Sprintf("%s has the type char(%d), so shorter texts in it end with spaces, which count in a "+
			"comparison: write rtrim(%[1]s)", operand, width))
	}
}

func (b *binder) noticeOnce(text string) {
	if !slices.Contains(b.bound.notices, text) {
		b.bound.notices = append(b.bound.notices, text)
	}
}
