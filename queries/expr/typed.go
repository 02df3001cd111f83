package expr

import (
	"fmt"
	"time"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/dataflow"
	"leat/queries/expr/functions"
)

// The expressions of SQL are checked and typed before they get here. Their columns, constants, comparisons and logic
// become the operations that specs have, so that filters and joins recognize them. Any other operation brings its own
// closure.

// Func computes the value of an expression for one row.
type Func = valueFunc

// Func compiles an operand of Typed.Call.
func (e *Expr) Func() Func { return compileValue(e) }

// Typed describes an operation of SQL, and its methods make the expression for it.
type Typed struct {
	Type    *codecs.Type
	Text    fmt.Stringer
	CanFail bool // itself, or in one of its operands
	// Notation means that the operation only changes the notation of its one operand: different values stay different.
	Notation bool
	// Keeps has the values of the one operand that are equal to their results.
	Keeps Range

	compile func(args []*Expr) Func
}

// Range is the set of the values of some kinds, where an Int has at most so many bits.
type Range struct {
	Kinds codecs.KindSet
	Bits  int
	Text  func(string) bool // the Strings that it has, which Has does not check; nil = all
}

// Has reports whether the range has the value with a Kind and a Num.
func (r Range) Has(kind codecs.Kind, num uint64) bool {
	unused := uint(64-r.Bits) % 64
	return r.Kinds.Has(kind) && (kind != codecs.Int || int64(num)<<unused>>unused == int64(num))
}

// As returns a copy of e with the description.
func (t Typed) As(e *Expr) *Expr {
	described := *e
	if e.sql != nil {
		t.Notation, t.Keeps, t.compile = e.sql.Notation, e.sql.Keeps, e.sql.compile
	}
	return t.describe(&described)
}

// describe gives e the type, as if it were that of a column of a source's table.
func (t Typed) describe(e *Expr) *Expr {
	e.kinds = KindsOf(t.Type.Kinds)
	if temporal.Is(t.Type.Logical) {
		e.typed(temporal.Type{Logical: t.Type.Logical})
	}
	e.sql, e.of, e.declared, e.zone = &t, t.Type, true, time.UTC
	return e
}

// Constant is like Literal, and keeps the notation of a number.
func (t Typed) Constant(v codecs.Value) *Expr { return t.describe(&Expr{op: opLiteral, value: v}) }

// Call returns an operation with its own closure. compile gets args, or the same expressions over other columns.
func (t Typed) Call(compile func(args []*Expr) Func, args ...*Expr) *Expr {
	t.compile = compile
	return t.describe(&Expr{op: opTyped, args: args})
}

// In returns x IN (list), which is null if x is. The list has bools, texts and finite numbers.
func (t Typed) In(x *Expr, list []codecs.Value) *Expr {
	return t.describe(&Expr{op: opIn, args: []*Expr{x}, list: list})
}

var typedOperations = map[string]opcode{
	"=": opEq, "<>": opNe, "<": opLt, "<=": opLe, ">": opGt, ">=": opGe, "AND": opAnd, "OR": opOr, "NOT": opNot,
	"IS NULL": opIsNull, "CASE": opIf, "coalesce": opCoalesce,
}

// Operation returns one of =, <>, <, <=, >, >=, AND, OR, NOT, IS NULL, CASE with three operands, and coalesce with two.
// A comparison is null if an operand is, and otherwise follows codecs.Compare.
func (t Typed) Operation(name string, args ...*Expr) *Expr {
	return t.describe(&Expr{op: typedOperations[name], args: args})
}

// Bound returns the condition that now() has reached a time in milliseconds if enters is set, and otherwise that it has
// not. Both are false for null, so they must not be negated.
func (t Typed) Bound(limit *Expr, enters bool) *Expr {
	b := &bound{op: opLt, minus: []bool{false}, read: []functions.Prepared{nil}}
	if enters {
		b.op = opGe
	}
	return t.describe(&Expr{op: opBound, args: []*Expr{limit}, bound: b})
}

// HasOnePeriod reports whether the bounds in a condition let each row pass during one interval, as Period requires.
func (e *Expr) HasOnePeriod() bool {
	_, problem := e.timing(false)
	return problem == ""
}

// Underlying returns e without the operations around it that only change the notation. e may be nil.
func (e *Expr) Underlying() *Expr {
	for e != nil && e.sql != nil && e.sql.Notation {
		e = e.args[0]
	}
	return e
}

// unconverted returns e without the conversions around it, and the values that each of these keeps.
func (e *Expr) unconverted() (inner *Expr, kept []Range) {
	for e.op == opTyped && e.sql.Keeps.Kinds != 0 {
		e, kept = e.args[0], append(kept, e.sql.Keeps)
	}
	return e, kept
}

// compareConverted compares the cells of a converted column with a constant directly, if the conversion keeps them.
// general is the same comparison for any cell; it is returned if e has another form.
func compareConverted(e *Expr, general testFunc) testFunc {
	field, ranges := e.args[0].unconverted()
	if field.op != opField || len(ranges) != 1 || ranges[0].Text != nil {
		return general
	}
	col, kept, direct := field.col, ranges[0], compareColumn(e, e.op, field.col, e.args[1].value)
	return func(b *dataflow.Batch, row int) (truth, error) {
		if c := &b.Columns.Cols[col]; kept.Has(c.Kinds[row], c.Nums[row]) {
			return direct(b, row)
		}
		return general(b, row)
	}
}

// compileTypedIn compiles the result of Typed.In.
func compileTypedIn(e *Expr, set *valueSet) testFunc {
	x := compileValue(e.args[0])
	return func(b *dataflow.Batch, row int) (truth, error) {
		v, err := x(b, row)
		if err != nil || v.IsNull() {
			return unknown, err
		}
		return truthOf(set.has(v)), nil
	}
}
