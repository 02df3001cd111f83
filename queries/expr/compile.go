package expr

import (
	"errors"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr/functions"
)

// An expression is compiled to closures, one per operation. They have no state, so they can run
// concurrently.

// valueFunc computes the value of an expression for one row.
type valueFunc func(b *dataflow.Batch, row int) (codecs.Value, error)

// Eval implements dataflow.Expr.
func (f valueFunc) Eval(b *dataflow.Batch, row int) (codecs.Value, error) { return f(b, row) }

// testFunc evaluates a condition for one row. Conditions are most of the work per row, so they return a one-byte truth
// instead of a Value.
type testFunc func(b *dataflow.Batch, row int) (truth, error)

// truth is true, false or null.
type truth uint8

const (
	no truth = iota
	yes
	unknown
)

func truthOf(b bool) truth {
	if b {
		return yes
	}
	return no
}

func (t truth) value() codecs.Value {
	if t == unknown {
		return codecs.NullValue()
	}
	return codecs.Value{Kind: codecs.Bool, Num: uint64(t)}
}

// filterFunc is a condition as a filter: null counts as false.
type filterFunc testFunc

// Eval implements dataflow.Expr. The value is always a Bool.
func (f filterFunc) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	t, err := f(b, row)
	if err != nil {
		return codecs.Value{}, err
	}
	return codecs.Value{Kind: codecs.Bool, Num: uint64(t & yes)}, nil
}

// Filter compiles a condition. The result is a Bool for every row: null counts as false.
func (e *Expr) Filter() dataflow.Expr {
	if s := newSelector(e); s != nil {
		return s
	}
	return filterFunc(compileTest(e))
}

// Value compiles the expression.
func (e *Expr) Value() dataflow.Expr {
	if e.op == opField {
		return dataflow.Column(e.col)
	}
	return compileValue(e)
}

// Kinds returns the kinds that the expression can evaluate to.
func (e *Expr) Kinds() Kinds { return e.kinds }

// IsField reports whether the expression is nothing but a field, and returns its column.
func (e *Expr) IsField() (column int, is bool) { return e.col, e.op == opField }

// NullTest returns the condition that e is null.
func (e *Expr) NullTest() *Expr { return &Expr{op: opIsNull, args: []*Expr{e}, kinds: KindBool} }

// IsLiteral reports whether the expression is a constant, and returns its value. e may be nil.
func (e *Expr) IsLiteral() (v codecs.Value, is bool) {
	if e == nil {
		return v, false
	}
	return e.value, e.op == opLiteral
}

// IsEither reports whether the expression is a ?? b of two fields, and returns their columns.
func (e *Expr) IsEither() (a, b int, is bool) {
	if e.op != opCoalesce {
		return 0, 0, false
	}
	x, y := e.args[0].plain(), e.args[1].plain()
	return x.col, y.col, x.op == opField && y.op == opField
}

// Field returns the first field that the expression reads; the zero Path if there is none.
func (e *Expr) Field() codecs.Path {
	switch {
	case e == nil:
		return codecs.Path{}
	case e.op == opField:
		return e.path
	}
	for _, a := range e.args {
		if path := a.Field(); len(path.Steps()) > 0 {
			return path
		}
	}
	return codecs.Path{}
}

// Columns returns the columns that the expression reads, possibly with duplicates.
func (e *Expr) Columns() []int {
	var columns []int
	if e.op == opField || e.op == opHas {
		columns = append(columns, e.col)
	}
	for _, a := range e.args {
		columns = append(columns, a.Columns()...)
	}
	return columns
}

// WithColumns returns the same expression for rows whose columns have other indexes; nil for nil.
func (e *Expr) WithColumns(place func(column int) int) *Expr {
	if e == nil {
		return nil
	}
	moved := *e
	if e.op == opField || e.op == opHas {
		moved.col = place(e.col)
	}
	moved.args = make([]*Expr, len(e.args))
	for i, a := range e.args {
		moved.args[i] = a.WithColumns(place)
	}
	return &moved
}

// at adds the failed part of the expression to an error, unless that is nil. Only the innermost part is named.
func (e *Expr) at(err error) error {
	if err == nil {
		return nil
	}
	return e.failed(err)
}

func (e *Expr) failed(err error) error {
	if _, already := errors.AsType[*evalError](err); already {
		return err
	}
	return &evalError{where: e.String(), err: err}
}

// evalError is the error of an expression for one row.
type evalError struct {
	where string
	err   error
}

func (e *evalError) Error() string { return e.err.Error() + " in " + codecs.Excerpt(e.where) }

func (e *evalError) Unwrap() error { return e.err }

func compileValue(e *Expr) valueFunc {
	switch e.op {
	case opLiteral:
		v := e.value
		return func(*dataflow.Batch, int) (codecs.Value, error) { return v, nil }
	case opField:
		return dataflow.Column(e.col).Eval
	case opAdd, opSub, opMul, opDiv, opMod, opPow:
		return compileArithmetic(e)
	case opNeg:
		return compileNegation(e)
	case opIf:
		test, then, otherwise := compileTest(e.args[0]), compileValue(e.args[1]), compileValue(e.args[2])
		return func(b *dataflow.Batch, row int) (codecs.Value, error) {
			switch c, err := test(b, row); {
			case err != nil:
				return codecs.Value{}, err
			case c == yes:
				return then(b, row)
			}
			return otherwise(b, row)
		}
	case opCoalesce:
		first, second := compileValue(e.args[0]), compileValue(e.args[1])
		return func(b *dataflow.Batch, row int) (codecs.Value, error) {
			if v, err := first(b, row); err != nil || !v.IsNull() {
				return v, err
			}
			return second(b, row)
		}
	case opTry:
		x, otherwise := compileValue(e.args[0]), compileValue(e.args[1])
		return func(b *dataflow.Batch, row int) (codecs.Value, error) {
			v, err := x(b, row)
			if err == nil || errors.Is(err, dataflow.ErrTooMuchWork) || errors.Is(err, dataflow.ErrStopped) {
				return v, err
			}
			return otherwise(b, row)
		}
	case opCall:
		return compileCall(e)
	case opEach:
		return compileEach(e)
	case opPart:
		return compilePart(e)
	case opAs:
		return compileAs(e)
	case opConvert:
		return compileConversion(e)
	case opTyped:
		return e.sql.compile(e.args)
	}
	test := compileTest(e)
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		c, err := test(b, row)
		if err != nil {
			return codecs.Value{}, err
		}
		return c.value(), nil
	}
}

func compileNegation(e *Expr) valueFunc {
	if e.apply != nil {
		return compileApplied(e)
	}
	x := compileValue(e.args[0])
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		v, err := x(b, row)
		if err != nil || v.IsNull() {
			return v.Plain(), err
		}
		if v, err = functions.Negative(v); err != nil {
			return v, e.at(err)
		}
		return v, nil
	}
}

func compileArithmetic(e *Expr) valueFunc {
	if e.apply != nil {
		return compileApplied(e)
	}
	op, x, y := functions.Operator(e.op-opAdd), compileValue(e.args[0]), compileValue(e.args[1])
	adapts := e.op == opAdd && e.changes != nil
	general := func(b *dataflow.Batch, row int) (codecs.Value, error) {
		v, err := x(b, row)
		if err != nil {
			return v, err
		}
		w, err := y(b, row)
		if err != nil {
			return w, err
		}
		if v.IsNull() || w.IsNull() {
			return codecs.NullValue(), nil
		}
		if adapts {
			v, w = e.changes.summands(v, w)
		}
		if v, err = op.Apply(v, w); err == nil && v.Kind == codecs.String {
			err = b.Spend(len(v.Str))
		}
		return v, e.at(err)
	}
	if adapts {
		return general
	}
	return fieldWithNumber(e, op, general)
}

// callWork is the number of steps of a call, without those for its texts.
const callWork = functions.CallWork

// compileCall compiles a call. The call is charged for each byte of its string arguments and of its result: one step of
// work, or for the arguments as many as Function.Work says.
func compileCall(e *Expr) valueFunc {
	args := make([]valueFunc, len(e.args))
	for i := range e.args {
		args[i] = compileArgument(e, i)
	}
	switch eval := e.call.Eval.(type) {
	case functions.Prepare:
		return compilePrepared(e, args[slices.IndexFunc(e.call.Args, func(a functions.Arg) bool { return a.Literal == "" })])
	case functions.One:
		return compileOne(e, args[0], eval)
	case functions.Two:
		if len(args) == 1 {
			return compileOne(e, args[0], func(x codecs.Value) (codecs.Value, error) { return eval(x, codecs.Value{}) })
		}
		return compileTwo(e, args, eval)
	case functions.Three:
		return compileThree(e, args, eval)
	}
	return compileMany(e, args, e.call.Eval.(functions.Many))
}

// work returns the number of steps for each byte of the arguments.
func (e *Expr) work() int {
	if e.call == nil {
		return 1
	}
	return max(1, e.call.Work)
}

func compilePrepared(e *Expr, x valueFunc) valueFunc {
	eval := e.prepared
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		v, err := x(b, row)
		if err != nil || v.IsNull() {
			return v.Plain(), err
		}
		if v, err = eval(b, v); err != nil {
			return v, e.at(err)
		}
		return v, nil
	}
}

func compileOne(e *Expr, x valueFunc, eval functions.One) valueFunc {
	work := e.work()
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		v, err := x(b, row)
		if err != nil || v.IsNull() {
			return v.Plain(), err
		}
		if err = b.Spend(callWork + work*len(v.Str)); err == nil {
			v, err = eval(v)
		}
		if err == nil && v.Str != "" {
			err = b.Spend(len(v.Str))
		}
		return v, e.at(err)
	}
}

// compileTwo compiles a call with two arguments, or with more, to which the function is applied from left to right.
func compileTwo(e *Expr, args []valueFunc, eval functions.Two) valueFunc {
	last := len(args) - 1
	x, y, work := args[0], args[last], e.work()
	if last > 1 {
		x = compileTwo(e, args[:last], eval)
	}
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		v, err := x(b, row)
		if err != nil {
			return v, err
		}
		w, err := y(b, row)
		if err != nil {
			return w, err
		}
		if v.IsNull() || w.IsNull() {
			return codecs.NullValue(), nil
		}
		if err = b.Spend(callWork + work*(len(v.Str)+len(w.Str))); err == nil {
			v, err = eval(v, w)
		}
		if err == nil && v.Str != "" {
			err = b.Spend(len(v.Str))
		}
		return v, e.at(err)
	}
}

func compileThree(e *Expr, args []valueFunc, eval functions.Three) valueFunc {
	x, y, work := args[0], args[1], e.work()
	if len(args) == 2 {
		return compileTwo(e, args, func(x, y codecs.Value) (codecs.Value, error) { return eval(x, y, codecs.Value{}) })
	}
	z := args[2]
	general := func(b *dataflow.Batch, row int) (codecs.Value, error) {
		v, err := x(b, row)
		if err != nil {
			return v, err
		}
		w, err := y(b, row)
		if err != nil {
			return w, err
		}
		u, err := z(b, row)
		if err != nil {
			return u, err
		}
		if v.IsNull() || w.IsNull() || u.IsNull() {
			return codecs.NullValue(), nil
		}
		if err = b.Spend(callWork + work*(len(v.Str)+len(w.Str)+len(u.Str))); err == nil {
			v, err = eval(v, w, u)
		}
		if err == nil && v.Str != "" {
			err = b.Spend(len(v.Str))
		}
		return v, e.at(err)
	}
	return textWithLiterals(e, eval, general)
}

func compileMany(e *Expr, args []valueFunc, eval functions.Many) valueFunc {
	nulls, work := e.call.Nulls, e.work()
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		values, size, null := make([]codecs.Value, len(args)), 0, false
		defer func() { b.Release(size) }()
		for i, argument := range args {
			v, err := argument(b, row)
			if err == nil {
				err = e.at(b.Reserve(len(v.Str)))
			}
			if err != nil {
				return v, err
			}
			values[i], size, null = v, size+len(v.Str), null || v.IsNull()
		}
		if null && !nulls {
			return codecs.NullValue(), nil
		}
		v, err := codecs.Value{}, b.Spend(callWork+work*size)
		if err == nil {
			v, err = eval(values)
		}
		if err == nil {
			err = b.Spend(len(v.Str))
		}
		return v, e.at(err)
	}
}

func compileArgument(e *Expr, i int) valueFunc {
	a, takes := e.args[i], e.call.Arg(i)
	if takesLiteral(e, i) {
		return compileValue(a)
	}
	general := checked(e, takes, compileValue(a))
	if a.op != opField {
		return general
	}
	col, texts, integers := a.col, takes.Kinds&KindText != 0, takes.Kinds&KindInt != 0
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		if v := b.Columns.Cols[col].Value(row); v.Kind == codecs.String && texts || v.Kind == codecs.Int && integers {
			return v, nil
		}
		return general(b, row)
	}
}

// checked returns the value of an argument of a call: null, or of a kind that the function takes. Others are errors.
func checked(e *Expr, takes functions.Arg, x valueFunc) valueFunc {
	kinds := takes.Kinds
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		v, err := x(b, row)
		if err != nil || v.IsNull() || functions.KindOf(v.Kind)&kinds != 0 && v.Kind != codecs.Uint {
			return v, err
		}
		return v, e.unfit(takes, v)
	}
}

// unfit returns the error for an argument, nil for an integer beyond an int64 where any number fits.
func (e *Expr) unfit(takes functions.Arg, v codecs.Value) error {
	switch {
	case functions.KindOf(v.Kind)&takes.Kinds == 0:
		return e.at(fmt.Errorf("%s of %s%s", e.call.Title(), v.Kind, takes.Hint(v)))
	case takes.Kinds&KindFloat == 0: // an integer parameter, such as a count or a position
		return e.at(functions.ErrRange)
	}
	return nil
}
