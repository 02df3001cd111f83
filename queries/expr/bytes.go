package expr

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr/functions"
)

// Bytes that come from an array or an object are base64 strings, and compare with strings as such. They are decoded
// where they meet other bytes, and for the functions that work on bytes.

// hasBytes reports whether a schema says that all values are bytes or null.
func (e *Expr) hasBytes() bool { return e.changes == nil && isBytes(e.Type()) }

func isBytes(t *codecs.Type) bool { return t != nil && t.Kinds.Values() == codecs.Kinds(codecs.Bytes) }

// restoreBytes returns an expression that has Bytes where e has their base64 strings. It is e if e has no bytes.
func (e *Expr) restoreBytes() *Expr {
	if e.hasBytes() {
		return e.converted(functions.RestoreBytes, e.kinds|functions.KindBytes)
	}
	if e.op != opCoalesce && e.op != opIf && e.op != opTry {
		return e
	}
	restored := *e
	restored.args = make([]*Expr, len(e.args))
	for i, a := range e.args {
		restored.args[i] = a.restoreBytes()
	}
	if slices.Equal(restored.args, e.args) {
		return e
	}
	return &restored
}

// ComparableBytes returns the expressions to compare in place of a and b, so that the same bytes are equal wherever
// they come from. Either may be nil.
func ComparableBytes(a, b *Expr) (x, y *Expr) {
	if a == nil || b == nil {
		return a, b
	}
	return a.comparedWith(b), b.comparedWith(a)
}

func (e *Expr) comparedWith(other *Expr) *Expr {
	if e.kinds&KindText != 0 && other.hasBytes() && (other.kinds&KindText == 0 || e.hasBytes()) {
		return e.restoreBytes()
	}
	return e
}

// compareValues is newComparison for operands that may be bytes.
func compareValues(op opcode, a, b *Expr) (*Expr, error) {
	a, b = ComparableBytes(a, b)
	return newComparison(op, a, b)
}

// membership returns the unchecked operation x in array.
func membership(x, array *Expr) *Expr {
	if x.hasBytes() && isBytes(array.Type().Items) {
		return &Expr{op: opWithin, args: []*Expr{x.restoreBytes(), array}, convert: functions.RestoreBytes}
	}
	return &Expr{op: opWithin, args: []*Expr{x, array}}
}
