package expr

import (
	"slices"
	"strings"
	"time"

	"github.com/expr-lang/expr/ast"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr/functions"
)

// now() is not a value. A comparison in which it is a summand is solved for it, so that now() - created > 900000
// becomes now() > created + 900000, a bound on the time. Bounds can be combined with other conditions as long as each
// row then passes during one interval of time, which period.go computes.

// bound has the details of opBound.
type bound struct {
	op    opcode               // one of opLt … opGe, with now() on its left
	minus []bool               // by argument: it is subtracted
	read  []functions.Prepared // by argument: converts a time in text to milliseconds
}

const (
	nowExample = `like "filter": "created > now() - duration('24h')"`
	aDuration  = `duration() takes one literal string, like duration("15m")`
)

// duration converts duration("15m") to a literal.
func (w *walker) duration(n ast.Node, args []ast.Node) *Expr {
	if len(args) != 1 {
		return w.fail(n, aDuration)
	}
	text, ok := args[0].(*ast.StringNode)
	if !ok {
		return w.fail(n, aDuration+`; n minutes are n * duration("1m")`)
	}
	ms, err := codecs.ParseDuration(text.Value)
	return w.made(args[0], literal(codecs.IntValue(ms)), err)
}

// misplacedNow refuses a call of now() that is not part of a bound.
func (w *walker) misplacedNow(n ast.Node, args []ast.Node) *Expr {
	switch {
	case len(args) > 0:
		return w.fail(n, "now() takes no arguments")
	case !w.timed:
		return w.fail(n, `now() works only in the "filter" of a query, a stage or a source, and in "having", %s; `+
			`append_time() is when a record was stored`, nowExample)
	}
	return w.fail(n, `now() can only be compared with a time by <, <=, > or >=, once in a comparison and with nothing `+
		`but durations added or subtracted, %s; compute with the time of the row instead, as in `+
		`now() < date_trunc("day", created) + duration("1d") for the rows of today`, nowExample)
}

// summand is a part of a sum.
type summand struct {
	node  ast.Node
	minus bool
}

// appendSummands appends the parts of a sum. A node that is no sum is its only part.
func appendSummands(list []summand, n ast.Node, minus bool) []summand {
	if b, ok := n.(*ast.BinaryNode); ok && (b.Operator == "+" || b.Operator == "-") {
		return appendSummands(appendSummands(list, b.Left, minus), b.Right, minus != (b.Operator == "-"))
	}
	if u, ok := n.(*ast.UnaryNode); ok && u.Operator == "-" {
		return appendSummands(list, u.Node, !minus)
	}
	return append(list, summand{n, minus})
}

func (s summand) isNow() bool {
	name, args, ok := calledFunction(s.node)
	return ok && name == "now" && len(args) == 0
}

// bound converts a comparison that has now() as a summand. It returns nil for all other operations.
func (w *walker) bound(n *ast.BinaryNode, op opcode) *Expr {
	if !w.timed || !op.orders() {
		return nil
	}
	parts := appendSummands(appendSummands(nil, n.Left, false), n.Right, true) // their sum is compared with 0
	at := slices.IndexFunc(parts, summand.isNow)
	if at < 0 {
		return nil
	}
	now := parts[at]
	if w.now == nil {
		w.now = now.node
	}
	if now.minus {
		op = mirrored(op)
	}
	e := &Expr{op: opBound, kinds: KindBool, bound: &bound{op: op}}
	for _, part := range slices.Delete(parts, at, at+1) {
		a := w.walk(part.node)
		if a.isNullLiteral() || a.kinds.Excludes(KindNumber|KindText) {
			return w.fail(part.node, "now() is compared with times and durations, which are milliseconds or text, not %s",
				a.kinds)
		}
		prepare := functions.Named("epoch_ms").Eval.(functions.Prepare)
		read, err := prepare(functions.Call{Zone: zoneOf(part.node, w.scope)})
		if err == nil && a.op == opLiteral && !a.isIntervalLiteral() {
			_, err = milliseconds(dataflow.Foldable(foldWork), a.value, read)
		}
		if err != nil {
			return w.fail(part.node, `%v; a duration is written duration("15m")`, err)
		}
		e.args = append(e.args, a)
		e.bound.minus, e.bound.read = append(e.bound.minus, part.minus == now.minus), append(e.bound.read, read)
	}
	if err := e.bindSummands(); err != nil {
		return w.fail(n, "%v", err)
	}
	for i, a := range e.args {
		if a.mayBeConverted() {
			e.args[i] = a.as(anInstant)
		}
	}
	return e
}

// checkBounds refuses a condition whose bounds do not give each row one interval.
func (w *walker) checkBounds(e *Expr) {
	if w.now == nil || w.failure != nil {
		return
	}
	if _, problem := e.timing(false); problem != "" {
		w.fail(w.now, "%s", problem)
	}
}

// Timing says how the result of a condition for a row can change as time passes. It is zero without now().
type Timing struct {
	Enters bool // from false to true
	Leaves bool // from true to false
}

// Timed reports whether the condition uses now().
func (t Timing) Timed() bool { return t.Enters || t.Leaves }

// Timing returns the timing of a result of ParseTimed. e may be nil.
func (e *Expr) Timing() Timing {
	t, _ := e.timing(false)
	return t
}

// timing returns the timing of a condition or of its negation, or why a row may not pass during a single interval.
func (e *Expr) timing(negated bool) (t Timing, problem string) {
	switch {
	case !e.hasBound():
		return t, ""
	case e.op == opBound:
		enters := (e.bound.op == opGt || e.bound.op == opGe) != negated
		return Timing{Enters: enters, Leaves: !enters}, ""
	case e.op == opNot:
		return e.args[0].timing(!negated)
	case e.op != opAnd && e.op != opOr:
		return t, `a comparison with now() can only be combined with other conditions by and, or and not, like ` +
			`"expires == nil or expires > now()"`
	}
	timed := 0
	for _, a := range e.args {
		own, problem := a.timing(negated)
		if problem != "" {
			return t, problem
		}
		if own.Timed() {
			timed++
		}
		t.Enters, t.Leaves = t.Enters || own.Enters, t.Leaves || own.Leaves
	}
	if (e.op == opOr) != negated && timed > 1 && t.Enters && t.Leaves {
		return t, `with these comparisons of now() a row could leave and enter again: it has to pass during one ` +
			`interval, like "starts <= now() and now() < ends"; for two intervals, make each a stage and read their union`
	}
	return t, ""
}

func (e *Expr) hasBound() bool {
	return e.hasPart(func(part *Expr) bool { return part.op == opBound })
}

// TimingOf returns the timing of a filter whose names have not been resolved. A filter that is not valid counts as
// letting rows leave if it calls now(), so that the problems of its query are those of the filter alone.
func TimingOf(text string) Timing {
	if !Calls(text, "now") {
		return Timing{}
	}
	e, err := ParseTimed(text, anyFields{})
	if err != nil {
		return Timing{Leaves: true}
	}
	return e.Timing()
}

// Calls reports whether the text of an expression has a call of a function.
func Calls(text, function string) bool {
	if len(text) > maxBytes || !strings.Contains(strings.ToLower(text), function) {
		return false
	}
	tokens := tokenize([]rune(text))
	for i := 0; i < len(tokens)-1; i++ {
		if tokens[i].kind == tokenWord && tokens[i].is(function) && tokens[i+1].is("(") {
			return true
		}
	}
	return false
}

// anyFields is the Scope in which every field exists and may have any value.
type anyFields struct{ Settings }

func (f anyFields) Field(path codecs.Path) (int, Type, error) { return 0, f.Type(path), nil }
func (anyFields) Type(codecs.Path) Type                       { return Type{Zone: time.UTC}.Unknown() }

// onlyField returns the argument of opBound that is not a literal, if there is just one and it is a field.
func (e *Expr) onlyField() (field *Expr) {
	for _, a := range e.args {
		switch a = a.plain(); {
		case a.op == opLiteral:
		case a.op != opField || field != nil:
			return nil
		default:
			field = a
		}
	}
	return field
}

// writeBound writes opBound. Its summands that are added come first.
func (e *Expr) writeBound(b *strings.Builder) {
	b.WriteString("now() " + symbols[e.bound.op].text + " ")
	written := 0
	for _, minus := range [...]bool{false, true} {
		for i, a := range e.args {
			if e.bound.minus[i] != minus {
				continue
			}
			switch written++; {
			case minus && written == 1:
				b.WriteString("0 - ")
			case minus:
				b.WriteString(" - ")
			case written > 1:
				b.WriteString(" + ")
			}
			a.write(b, precSum+1)
		}
	}
}
