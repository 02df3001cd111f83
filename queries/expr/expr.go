// Package expr is the expression language of queries. Parse checks an expression against the fields of a Scope and
// their kinds. Value and Filter compile it to closures that run over batches. The syntax is that of expr-lang, whose
// parser is used; unambiguous SQL spellings are accepted as well.
package expr

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr/functions"
	"leat/queries/expr/pattern"
)

// The limits of one expression. They are far above normal use. They protect the node from harmful expressions, because
// expressions run for every record.
const (
	maxBytes = 4096
	maxNodes = 500
	maxDepth = 64
	foldWork = 1 << 16 // maximum steps for a constant part, which is computed once when a spec is parsed
)

// Expr is an expression whose names, functions and kinds have been checked. Filter lists are converted to an Expr, too.
// It is immutable.
type Expr struct {
	op    opcode
	args  []*Expr
	value codecs.Value        // opLiteral; opEach: the index of elementAt
	path  codecs.Path         // opField, opHas
	name  string              // opField, opHas, opPart: name for printing
	col   int                 // opField, opHas
	list  []codecs.Value      // opIn
	call  *functions.Function // opCall, opEach
	// prepared is the function that opCall applies to the argument that is not a literal; nil for most functions.
	prepared functions.Prepared
	warnings []string         // opCall: about its literals
	mistakes []string         // see Mistakes
	re       *pattern.Pattern // opMatches
	body     *Expr            // opEach: over a batch of elements
	more     int              // opEach: how many of args after the array are arguments of the call
	elements []codecs.Path    // opEach: below an element, the first columns of that batch; opPart: below the value
	kinds    Kinds            // what it can evaluate to
	changes  *Changes         // nil unless a field, or an operand, may come from a source with an envelope
	need     need             // opAs
	bound    *bound           // opBound
	sql      *Typed           // nil unless the expression is of SQL

	// of is the type of a field in its scope, and of a result that times.go has typed; otherwise nil.
	of *codecs.Type
	// declared means that operations may be chosen by that type. It is not set for values in an envelope, whose types
	// may change with each record.
	declared  bool
	zone      *time.Location                  // nil unless it is declared, and from a table or a Parquet file
	convert   func(codecs.Value) codecs.Value // opConvert; opIn, opWithin: for the elements, nil = none
	apply     applyFunc                       // arithmetic with times; nil for that of numbers and texts
	byTime    bool                            // a comparison: see texttimes.go
	textZone  *time.Location                  // opField, byTime: of times in text that name none; nil = UTC
	instant   bool                            // opLiteral: see isInstant
	ofPattern bool                            // opEach: see Settings.OfPattern
}

// opcode is the operation of an Expr.
type opcode uint8

const (
	opLiteral opcode = iota
	opField
	opHas
	opNot
	opAnd
	opOr
	opEq
	opNe
	opLt
	opLe
	opGt
	opGe
	opIsNull
	opNotNull
	opIn
	opContains
	opStartsWith
	opEndsWith
	opMatches
	opAdd
	opSub
	opMul
	opDiv
	opMod
	opPow
	opNeg
	opIf
	opCoalesce
	opCall
	opWithin // in an array
	opEach   // a function that evaluates an expression for the elements of an array, or one of the elements
	opPart   // field below a value
	opHasPart
	opTry     // the second argument if the first fails
	opAs      // a converted value as an operation needs it, see changes.go
	opConvert // a value as its type, its key or its rank, see times.go; or restored bytes, see bytes.go
	opBound   // a comparison of now() with the sum of the arguments, see now.go
	opTyped   // an operation of SQL with its own closure, see typed.go
)

// parseError is a problem at a position in an expression.
type parseError struct {
	at      int // in characters, from 0; -1 = the whole expression
	message string
}

func (e *parseError) Error() string {
	if e.at < 0 {
		return e.message
	}
	return fmt.Sprintf("%s (column %d of the expression)", e.message, e.at+1)
}

func literal(v codecs.Value) *Expr {
	return &Expr{op: opLiteral, value: v.Plain(), kinds: functions.KindOf(v.Kind)}
}

// newField resolves path. op is opField or opHas.
func newField(s Scope, op opcode, path codecs.Path) (*Expr, error) {
	if part, err := partOfField(s, op, path); part != nil || err != nil {
		return part, err
	}
	col, t, err := s.Field(path)
	if err != nil {
		return nil, withPathHint(err, s, path)
	}
	e := &Expr{op: op, path: path, name: FieldText(path), col: col, kinds: t.Kinds}
	if MetaKinds(path) != 0 {
		t.Changes = nil
	}
	e.changes = t.Changes
	if op == opField {
		e.declare(t)
	}
	if steps := path.Steps(); len(steps) > 0 && steps[0] == elementStep {
		e.name = elementText(codecs.NewPath(steps[1:]...))
	} else if path.Equal(accumulated) {
		e.name = "#acc"
	}
	if op == opHas {
		e.kinds = KindBool
	}
	return e, nil
}

// declare sets the type of a field.
func (e *Expr) declare(t Type) {
	c := t.Changes
	e.of, e.declared, e.textZone = t.Of, c == nil || c.OfTables, t.Zone
	switch one := cmp.Or(t.Of.Items, t.Of); {
	case !e.declared:
	case c != nil:
		e.zone = cmp.Or(c.Zone, time.UTC)
	case one.Logical == codecs.LogicalInterval, one.Fractions != 0: // of a Parquet file
		e.zone = cmp.Or(t.Zone, time.UTC)
	}
}

// newOperation checks the kinds of the operands, and folds the operation if all of them are
// literals and it takes little work. A null result is not folded: == and != would take it for the
// literal nil, and test for null.
func newOperation(e *Expr) (*Expr, error) {
	if typed := e.bindTimes(); typed != nil {
		return typed, nil
	}
	kinds, err := checkKinds(e)
	if err != nil {
		return nil, err
	}
	e.kinds = kinds
	e.adaptToChanges()
	e.bindCollation()
	if replaced := e.bindTextTimes(); replaced != nil {
		return replaced, nil
	}
	for _, a := range e.args {
		if a.op != opLiteral {
			return e, nil
		}
	}
	v, err := compileValue(e)(dataflow.Foldable(foldWork), 0)
	if errors.Is(err, dataflow.ErrTooMuchWork) {
		return e, nil
	}
	if failed := (*evalError)(nil); errors.As(err, &failed) {
		err = failed.err // the caller knows where the expression is
	}
	if err != nil {
		return nil, err
	}
	if v.IsNull() || functions.KindOf(v.Kind)&KindOther != 0 {
		return e, nil // there are no literals of other kinds
	}
	folded := literal(v)
	folded.instant = e.isInstant()
	return folded, nil
}

// newLogic joins operands with opAnd or opOr to one flat list in order of evaluation.
func newLogic(op opcode, operands ...*Expr) (*Expr, error) {
	if len(operands) == 1 {
		return operands[0], nil
	}
	e := &Expr{op: op}
	for _, a := range operands {
		if a.op == op {
			e.args = append(e.args, a.args...)
		} else {
			e.args = append(e.args, a)
		}
	}
	return newOperation(e)
}

// newComparison makes one of opEq … opGe. With a null literal, == and != become null tests.
func newComparison(op opcode, a, b *Expr) (*Expr, error) {
	switch {
	case op != opEq && op != opNe:
	case b.isNullLiteral():
		return newOperation(&Expr{op: nullTest(op), args: []*Expr{a}})
	case a.isNullLiteral():
		return newOperation(&Expr{op: nullTest(op), args: []*Expr{b}})
	}
	return newOperation(&Expr{op: op, args: []*Expr{a, b}})
}

func (e *Expr) isNullLiteral() bool { return e.op == opLiteral && e.value.IsNull() }

func nullTest(op opcode) opcode {
	if op == opEq {
		return opIsNull
	}
	return opNotNull
}

// newIn makes x in list. For a list of one value it makes a comparison.
func newIn(x *Expr, list []codecs.Value) (*Expr, error) {
	if len(list) == 1 {
		return newComparison(opEq, x, literal(list[0]))
	}
	return newOperation(&Expr{op: opIn, args: []*Expr{x}, list: list})
}
