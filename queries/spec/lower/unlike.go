package lower

import (
	"fmt"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/spec"
)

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

// refuseUnlikeKeys refuses a pair in "on" whose sides have different notations, and reports whether it has done so.
func (b *binder) refuseUnlikeKeys(n *spec.Node, left, right *expr.Expr) (never bool) {
	x, y := timeName(left.Type()), timeName(right.Type())
	if never = x != "" && y != "" && x != y; never {
		b.mistake(spec.Mistake{At: n, Stops: true, Text: fmt.Sprintf(`%s on the left is %s and %s on the right is %s, so `+
			`"on" never finds them equal: to compare them as times, write epoch_ms(%[1]s) and epoch_ms(%[3]s)`,
			left, x, right, y)})
	}
	return never
}
