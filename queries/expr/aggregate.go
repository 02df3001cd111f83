package expr

import (
	"fmt"
	"slices"

	"github.com/expr-lang/expr/ast"

	"leat/codecs"
	"leat/operators/aggregates"
	"leat/queries/expr/functions"
)

// aggregateNames are the names of all aggregate functions.
var aggregateNames = func() (names []string) {
	for _, fn := range aggregates.Functions {
		names = append(names, fn.Name)
	}
	return names
}()

// AggregateNames are the names of all aggregate functions.
func AggregateNames() []string { return aggregateNames }

// AggregateFunction returns the aggregate function that specs call by a name, nil if there is none.
func AggregateFunction(name string) *aggregates.Function {
	if fn := aggregates.Named(name); fn != nil && !fn.ForSQL {
		return fn
	}
	return nil
}

// SecondArgumentNames returns the names that the second arguments of aggregate functions have.
func SecondArgumentNames() []string { return aggregates.SecondNames() }

// IsFunction reports whether a name is that of a function in expressions.
func IsFunction(name string) bool { return functions.Named(functionIgnoringCase(name)) != nil }

// TextHint returns how to convert a string for an aggregate that takes numbers, see aggregates.Spec.Hint.
func TextHint(v codecs.Value) string { return functions.TextHint(v) }

// Aggregate is a call of an aggregate function whose arguments have been checked.
type Aggregate struct {
	Name   string // of the value in the row
	Fn     string
	Arg    *Expr // nil for count()
	By     *Expr // the second argument, if it is an expression
	Param  int64 // the second argument, if it is a number, see aggregates.Second.Param
	Filter *Expr // which rows are taken; nil = every row

	Separator string       // the second argument, if it is a string
	Constant  codecs.Value // Param or Separator as it is written
	// ByTime means that Ordered may have times in text, see OrderByTime.
	ByTime bool
	// StoresPlainTimes is the argument isPlain of OrderByTime.
	StoresPlainTimes func() bool
}

// ParseAggregate parses fn(expr), fn(expr, x) or fn(). An unknown function is not an error: then only Fn is set.
func ParseAggregate(text string, names Scope) (a Aggregate, err error) {
	w, root, failure := newWalker(text, names)
	if failure != nil {
		return a, failure
	}
	name, args, ok := calledFunction(root)
	fn := AggregateFunction(name)
	if !ok || IsFunction(name) && (fn == nil || fn.Second == nil && len(args) > 1) {
		if instead := splitFormula(text, names.IsOfPattern()); instead != "" {
			return a, &parseError{at: -1, message: "an aggregate must be a single call, so " + instead}
		}
	}
	if !ok {
		message := `an aggregate must be a call like "count()" or "avg(dep_delay)"`
		if _, computed := root.(*ast.BinaryNode); computed {
			message += `; compute with it in "select", like {"share": "late / flights"}`
		}
		return a, &parseError{at: -1, message: message}
	}
	a.Fn = name
	switch {
	case fn == nil, len(args) == 0 && fn.CountsRows:
		return a, nil
	case fn.Second == nil && len(args) != 1:
		return a, &parseError{at: -1, message: fmt.Sprintf("%s() takes one argument, not %d", name, len(args))}
	case fn.Second != nil && len(args) != 2:
		return a, &parseError{at: -1, message: fmt.Sprintf("%s() takes two arguments, not %d", name, len(args))}
	}
	a.Arg = w.walk(args[0])
	if fn.Second != nil {
		a.parseSecond(w, args[1], fn)
	}
	if w.failure != nil {
		return a, w.failure
	}
	return a, nil
}

func (a *Aggregate) parseSecond(w *walker, n ast.Node, fn *aggregates.Function) {
	e := w.walk(n)
	if fn.Second.IsExpr() {
		a.By = e
		return
	}
	var fits bool
	a.Constant = e.value
	if a.Param, a.Separator, fits = fn.Second.Constant(e.value); (e.op != opLiteral || !fits) && w.failure == nil {
		w.fail(n, "%s", fn.SecondMeaning())
	}
}

// Check returns an error if the function accepts none of the kinds that an argument can have.
func (a *Aggregate) Check() error {
	fn := aggregates.Named(a.Fn)
	if fn != nil && !fn.Numbers && fn.Only != codecs.Missing && a.Arg != nil &&
		a.Arg.kinds.Excludes(KindsOf(codecs.Kinds(fn.Only))) {
		return fmt.Errorf("%s() takes %ss, not %s", a.Fn, fn.Only, a.Arg.kinds)
	}
	if fn == nil || !fn.Numbers || a.takesIntervals() {
		return nil
	}
	for _, x := range []*Expr{a.Arg, a.By} {
		switch {
		case x == nil || !x.kinds.Excludes(KindNumber):
		case x.kinds&^KindNull == KindBool:
			return fmt.Errorf("%s() takes numbers, not bool; %s ? 1 : 0 is 1 where it is true", a.Fn, x)
		default:
			return fmt.Errorf("%s() takes numbers, not %s%s", a.Fn, x.kinds, x.numberHint())
		}
	}
	return nil
}

// Mistake describes a call that has another meaning in other languages. It returns "" for all others.
func (a *Aggregate) Mistake() string {
	if p := a.Constant.AsFloat(); a.takesPercent() && a.Constant.IsNumber() && p > 0 && p < 1 {
		return fmt.Sprintf(`%s takes a percentage, not a fraction: in place of %v, write %v for %[3]v percent, or `+
			`"%[2]v%%" in quotes for %[2]v percent`, a.Fn, p, float64(a.Param)/10)
	}
	if a.Fn == "count" && a.Arg.isCondition() {
		return fmt.Sprintf("%s would also count the rows where that is false: write count(%s ? 1 : nil) for those where "+
			"it is true, or count() for all rows", a, a.Arg)
	}
	return ""
}

func (a *Aggregate) takesPercent() bool {
	fn := aggregates.Named(a.Fn)
	return fn != nil && fn.Second != nil && fn.Second.IsPercent
}

// HasQuotedPercent reports whether the second argument is written like "0.5%".
func (a *Aggregate) HasQuotedPercent() bool {
	return a.takesPercent() && a.Constant.Kind == codecs.String
}

// isCondition reports whether e, which may be nil, computes a bool, and has no part that turns false into null.
func (e *Expr) isCondition() bool {
	if e == nil || e.kinds&^KindNull != KindBool || slices.ContainsFunc(e.args, (*Expr).isNullLiteral) {
		return false
	}
	return !slices.Contains([]opcode{opLiteral, opField, opPart, opIf, opCoalesce, opTry}, e.plain().op)
}

// argument describes the first argument. Unless exact is set, its type has only the kinds.
func (a *Aggregate) argument(exact bool) aggregates.Argument {
	if a.Arg == nil {
		return aggregates.Argument{Type: codecs.UnknownType()}
	}
	var x aggregates.Argument
	switch numbers := aggregates.Named(a.Fn).Numbers; {
	case numbers: // the schemas that sinks have registered for averages were derived from the kinds alone
		x.Type = a.Arg.sumType(exact && a.Fn != "avg")
	case !exact:
		x.Type = codecs.ScalarType(a.Arg.kinds.Set())
	default:
		x.Type = a.Arg.Type()
	}
	return x
}

// sumType is the type of a sum of the expression's values.
func (e *Expr) sumType(exact bool) *codecs.Type {
	kinds := e.kinds&KindNumber | KindNull
	if !exact {
		return scalarType(kinds)
	}
	known := e.infer(ownType)
	if known.decimal {
		kinds = KindNull | KindDecimal
	}
	return withScale(scalarType(kinds), known.scale)
}

// Kinds returns the kinds of the aggregate's value.
func (a *Aggregate) Kinds() Kinds { return KindsOf(a.resultType(false).Kinds) }

// Type returns the type of the aggregate's value as far as it is known.
func (a *Aggregate) Type() *codecs.Type { return a.resultType(true) }

func (a *Aggregate) resultType(exact bool) *codecs.Type {
	fn := aggregates.Named(a.Fn)
	if fn == nil {
		return codecs.UnknownType()
	}
	if a.takesIntervals() {
		return &codecs.Type{Kinds: (KindText | KindNull).Set(), Logical: codecs.LogicalInterval}
	}
	return fn.Type(a.argument(exact))
}

// String returns the call in the normal form of expressions.
func (a *Aggregate) String() string {
	if a.Arg == nil {
		return a.Fn + "()"
	}
	text := a.Fn + "(" + a.Arg.String()
	switch second := aggregates.Named(a.Fn).Second; {
	case a.By != nil:
		text += ", " + a.By.String()
	case second != nil && second.IsNumber():
		text += ", " + second.Text(a.Param)
	case second != nil && second.IsText:
		text += ", " + literal(codecs.StringValue(a.Separator)).String()
	}
	return text + ")"
}
