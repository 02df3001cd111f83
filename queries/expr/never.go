package expr

import (
	"fmt"
	"slices"

	"leat/queries/expr/functions"
)

// FutileComparisons describes the comparisons in an expression whose operands have no kind in common. Such a comparison
// has the same result for every row without nulls, or fails for each.
func (e *Expr) FutileComparisons() (texts []string) {
	e.visit(func(part *Expr) {
		if text := part.futility(); text != "" {
			texts = append(texts, text)
		}
	})
	return texts
}

// Mistakes describes the parts of an expression that cannot be meant, including its FutileComparisons.
func (e *Expr) Mistakes() []string {
	texts := e.FutileComparisons()
	e.visit(func(part *Expr) {
		for _, text := range slices.Concat(part.mistakes, part.unknownFields(), part.unknownSymbols()) {
			texts = append(texts, part.String()+": "+text)
		}
	})
	return texts
}

// Warnings describes the parts of an expression that may be meant differently.
func (e *Expr) Warnings() (texts []string) {
	e.visit(func(part *Expr) {
		for _, text := range part.warnings {
			texts = append(texts, part.String()+": "+text)
		}
	})
	return texts
}

// visit calls f for all parts of an expression, the inner ones first. e may be nil.
func (e *Expr) visit(f func(part *Expr)) {
	if e == nil {
		return
	}
	e.body.visit(f)
	for _, a := range e.args {
		a.visit(f)
	}
	f(e)
}

// futility describes e if it is one of FutileComparisons, and returns "" otherwise.
func (e *Expr) futility() string {
	switch {
	case e.sql != nil:
	case e.op >= opLt && e.op <= opGe && (e.args[0].isList() || e.args[1].isList()):
		return fmt.Sprintf("%s compares arrays, which have no order", e)
	case e.op == opEq || e.op == opNe:
		a, b := e.args[0].kinds, e.args[1].kinds
		if !disjoint(a, b) {
			return ""
		}
		result := "never"
		if e.op == opNe {
			result = "always"
		}
		return fmt.Sprintf("%s is %s true: it compares %s with %s", e, result, a&^KindNull, b&^KindNull)
	case e.op == opIn && len(e.list) > 0:
		kinds := e.listKinds()
		if kinds&KindNull == 0 && disjoint(e.args[0].kinds, kinds) {
			return fmt.Sprintf("%s is never true: it compares %s with %s", e, e.args[0].kinds&^KindNull, kinds)
		}
	}
	return ""
}

// listKinds returns the kinds of the values in the list of opIn.
func (e *Expr) listKinds() (kinds Kinds) {
	for _, v := range e.list {
		kinds |= functions.KindOf(v.Kind)
	}
	return kinds
}

// isList reports whether the value is always an array, or null.
func (e *Expr) isList() bool {
	return (e.op == opEach || e.op == opCall) && e.kinds&^KindNull == functions.KindArray && e.call != functions.Slice
}

// disjoint reports whether no value of one set equals one of the other. Numbers of all kinds can be equal.
func disjoint(a, b Kinds) bool {
	for _, class := range []Kinds{KindNumber, KindText, KindBool, KindOther} {
		if a&class != 0 && b&class != 0 {
			return false
		}
	}
	return a&^KindNull != 0 && b&^KindNull != 0
}

// Equalities returns the operands of each == in an expression that compares two values of the row, unless it is one of
// FutileComparisons. e may be nil.
func (e *Expr) Equalities() (pairs [][2]*Expr) {
	e.visit(func(part *Expr) {
		if part.op == opEq && part.args[0].op != opLiteral && part.args[1].op != opLiteral && part.futility() == "" {
			pairs = append(pairs, [2]*Expr{part.args[0], part.args[1]})
		}
	})
	return pairs
}
