package lower

import (
	"fmt"
	"unicode/utf8"

	"leat/codecs"
	"leat/queries/expr"
)

// Some values that are equal in SQL are written differently in records, so a query finds them unequal. These are a text
// with and without the spaces that fill a column of type char(n), and times that expr.JoinKeys does not convert.

// timeName returns "a date" or "a timestamp" for the text of one, "a number" for any number, and otherwise "".
func timeName(t *codecs.Type) string {
	switch kinds := expr.KindsOf(t.Kinds) &^ expr.KindNull; {
	case kinds != 0 && kinds&^expr.KindNumber == 0:
		return "a number"
	case kinds != expr.KindText:
	case t.Logical == codecs.LogicalDate:
		return "a date"
	case t.Logical == codecs.LogicalTimestamp, t.Logical == codecs.LogicalLocalTimestamp:
		return "a timestamp"
	}
	return ""
}

// warnUnlikeKeys warns about a pair in "on" whose sides have different notations, and reports whether they are never
// equal.
func (b *binder) warnUnlikeKeys(left, right *expr.Expr) (never bool) {
	x, y := timeName(left.Type()), timeName(right.Type())
	if never = x != "" && y != "" && x != y; never {
		b.noticeOnce(fmt.Sprintf(`%s on the left is %s and %s on the right is %s, so "on" never finds them equal: to `+
			`compare them as times, write epoch_ms(%[1]s) and epoch_ms(%[3]s)`, left, x, right, y))
	}
	b.warnUnlikeWidths(left, right)
	return never
}

// warnPaddedOperands warns about the comparisons of a padded column with a shorter text or with another kind of column.
func (b *binder) warnPaddedOperands(e *expr.Expr) {
	for _, c := range e.TextEqualities() {
		if utf8.RuneCountInString(c.Text) < c.Operand.Type().Width {
			b.warnPadded(c.Operand)
		}
	}
	for _, pair := range e.Equalities() {
		b.warnUnlikeWidths(pair[0], pair[1])
	}
}

func (b *binder) warnUnlikeWidths(left, right *expr.Expr) {
	if left.Type().Width != right.Type().Width {
		b.warnPadded(left)
		b.warnPadded(right)
	}
}

func (b *binder) warnPadded(operand *expr.Expr) {
	if width := operand.Type().Width; width > 1 {
		b.noticeOnce(fmt.Sprintf("%s has the type char(%d), so shorter texts in it end with spaces, which count in a "+
			"comparison: write rtrim(%[1]s)", operand, width))
	}
}
