package expr

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/expr-lang/expr/ast"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/queries/expr/functions"
)

// The values of a source with an envelope have been converted by their types: times are text, and JSON is embedded.
// An operation that cannot use the converted value gets what the record had, so that day * 86400000 and fromJSON(doc)
// work as well as date(day) and doc.colour. The types may be known only from each record, and a value may have passed
// through groups, arrays and joins. So this is decided for each value: the text of a time tells the number that was
// sent.

// Changes describes the values that may come from a source with an envelope.
type Changes struct {
	// Direct means that the value is a field of the source, so that it can also be read as it was sent.
	Direct bool
	// OfSource means that there is no envelope: a source has converted the values of its table.
	OfSource bool
	// OfTables means that the values come from the tables of sources, possibly through other queries. Their types are
	// declared, see times.go.
	OfTables bool
	// Milliseconds means that times are milliseconds as numbers, as those with Avro's logical types are.
	Milliseconds bool
	Zone         *time.Location // of the times that have none
}

// ChangesOfTables describes values that come from the tables of sources. zone may be nil for UTC.
func ChangesOfTables(zone *time.Location) *Changes {
	return &Changes{OfTables: true, Milliseconds: true, Zone: cmp.Or(zone, time.UTC)}
}

// Indirect returns c for values that are computed or stored; nil for nil.
func (c *Changes) Indirect() *Changes {
	if c == nil || !c.Direct {
		return c
	}
	return &Changes{Milliseconds: c.Milliseconds, Zone: c.Zone}
}

// changeFunctions read the envelope of a change. They are paths for the decoder, like fields.
var changeFunctions = map[string]codecs.Step{
	"operation": debezium.Op.Steps()[0], "change_time": debezium.ChangeTime.Steps()[0], "before": debezium.Before,
}

// changeFunctionAt returns the name of the function that a step of a path stands for, "" for other steps.
func changeFunctionAt(step codecs.Step) string {
	if step.IsIndex && step.Index < 0 {
		for name, own := range changeFunctions {
			if own == step {
				return name
			}
		}
	}
	return ""
}

// checkChange returns an error if a path calls a function of changes where there are none.
func (f *Fields) checkChange(path codecs.Path) error {
	for i, step := range path.Steps() {
		switch name := changeFunctionAt(step); {
		case name == "":
		case i > 0:
			field := FieldText(codecs.NewPath(path.Steps()[:i]...))
			return fmt.Errorf("%s() belongs to a record, not to the field %s", name, field)
		case f.Envelope == nil:
			return fmt.Errorf(`%s() reads a change from Debezium: the source needs "envelope": "debezium"`, name)
		case f.Envelope.OfSource:
			return fmt.Errorf(`%s() reads a change from Debezium: the records of a source have only the new row, and `+
				`header("op") and header("commit_time")`, name)
		case !f.Envelope.Direct:
			return fmt.Errorf(`%s() is not available here: give it a name in "select"`, name)
		}
	}
	return nil
}

// need is what an operation needs in place of a converted value. It is the operation of opAs.
type need uint8

const (
	aNumber   need = iota + 1 // a time as the number that was sent
	anOrder                   // a duration as the number that was sent, because its text does not sort by length
	anInstant                 // milliseconds for a time that the functions of times cannot read as text
	aText                     // the JSON of an object
	aJSON                     // the JSON of anything but a string
	aRanked                   // an error for a source's -Infinity, which is text and so would be greater than all numbers
)

// as returns e for an operation with a need.
func (e *Expr) as(n need) *Expr {
	if e == nil || e.changes == nil {
		return e
	}
	return &Expr{op: opAs, need: n, args: []*Expr{e}, kinds: e.kinds, changes: e.changes}
}

// plain returns e without opAs and opConvert.
func (e *Expr) plain() *Expr {
	for e.op == opAs || e.op == opConvert {
		e = e.args[0]
	}
	return e
}

// adaptToChanges prepares a new operation for operands that may have been converted. An operation that has Changes
// afterwards may return such a value, or compares or adds them.
func (e *Expr) adaptToChanges() {
	at := slices.IndexFunc(e.args, (*Expr).mayBeConverted)
	if at < 0 {
		return
	}
	e.changes = e.args[at].changes.Indirect()
	for i, a := range e.args {
		if n := e.needs(i); n != 0 && a.mayBeConverted() {
			e.args[i] = a.as(n)
		}
	}
}

// mayBeConverted reports whether the value may be a converted one. That of an operation whose result has a certain
// kind, such as date(), never is.
func (e *Expr) mayBeConverted() bool {
	return e != nil && e.changes != nil && (e.kinds&KindText != 0 && e.kinds&KindNumber != 0 || e.kinds&KindOther != 0)
}

// needs returns what the operation needs for an operand, 0 if it takes converted values.
func (e *Expr) needs(i int) need {
	switch e.op {
	case opSub, opMul, opDiv, opMod, opPow, opNeg:
		return aNumber
	case opContains, opStartsWith, opEndsWith, opMatches:
		return aJSON
	case opCall:
	default:
		return 0
	}
	isNumber := func(a *Expr) bool { return a.kinds&KindNumber != 0 && a.kinds&KindText == 0 }
	switch takes, name := e.call.Arg(i), e.call.Name; {
	case takes.IsTime:
		return anInstant
	case name == "fromJSON":
		return aJSON
	case takes.Kinds&KindNumber != 0 && takes.Kinds&KindText == 0, name == "int", name == "float", name == "decimal":
		return aNumber
	case (name == "min" || name == "max") && slices.ContainsFunc(e.args, isNumber):
		return aNumber
	case name == "min" || name == "max":
		return anOrder
	case takes.Kinds&KindText != 0 && takes.Kinds&functions.KindObject == 0:
		return aText
	}
	return 0
}

// AdaptToChanges prepares the arguments of an aggregate for values that may have been converted.
func (a *Aggregate) AdaptToChanges() {
	if a.takesIntervals() {
		return
	}
	fn := aggregates.Named(a.Fn)
	n, numbers := anOrder, fn != nil && fn.Numbers
	if numbers {
		n = aNumber
	}
	if numbers || slices.Contains([]string{"min", "max", "min_k", "max_k"}, a.Fn) {
		a.Arg = a.Arg.aggregated(n)
	}
	a.By = a.By.aggregated(n)
}

// aggregated returns e, which may be nil, for an aggregate with a need.
func (e *Expr) aggregated(n need) *Expr {
	switch {
	case e.mayBeConverted():
		return e.as(n)
	case n == anOrder && e != nil && e.changes != nil && e.changes.OfSource && e.kinds&(KindFloat|KindDecimal) != 0:
		return e.as(aRanked)
	}
	return e
}

// parsers are the functions that read their first argument in a certain notation.
var parsers = []string{"fromJSON", "fromBase64", "bytes", "parse_time"}

// argument converts argument i of a call. A function that parses a field gets it as it was sent.
func (w *walker) argument(f *functions.Function, i int, n ast.Node) *Expr {
	if i > 0 || !slices.Contains(parsers, f.Name) {
		return w.walk(n)
	}
	steps, ok := w.steps(n, 0)
	path := codecs.NewPath(steps...)
	notAField := func(s codecs.Step) bool { return s.Index < 0 && s != debezium.Before }
	if !ok || IsMeta(path) || slices.ContainsFunc(steps, notAField) {
		return w.walk(n)
	}
	if c := w.scope.Type(path).Changes; c == nil || !c.Direct {
		return w.walk(n)
	}
	e, err := newField(w.scope, opField, codecs.NewPath(append(steps, debezium.AsSent)...))
	return w.made(n, e, err)
}

// compileAs compiles opAs.
func compileAs(e *Expr) valueFunc {
	x, c, n := compileValue(e.args[0]), e.changes, e.need
	return func(b *dataflow.Batch, row int) (codecs.Value, error) {
		v, err := x(b, row)
		switch {
		case err != nil || v.IsNull():
			return v, err
		case n == aRanked && v.Kind == codecs.String && v.Str == "-Infinity":
			return v, e.at(errors.New("-Infinity cannot be ordered among numbers"))
		case n < aText:
			return c.timeAs(v, n), nil
		case v.Kind == codecs.Object, n == aJSON && v.Kind == codecs.Array:
			return codecs.StringValue(v.Str), nil
		case n == aJSON && v.Kind != codecs.String && v.Kind != codecs.Bytes:
			return codecs.StringValue(string(codecs.AppendJSON(nil, v))), nil
		}
		return v, nil
	}
}

// timeAs returns a converted time as an operation needs it, and other values as they are.
func (c *Changes) timeAs(v codecs.Value, n need) codecs.Value {
	if v.Kind != codecs.String || n == anOrder && (v.Str == "" || v.Str[0] != 'P') {
		return v
	}
	switch t, ok := debezium.ParseTime(v.Str); {
	case !ok, n == anInstant && t.IsOrdinary():
		return v
	case n == anInstant, c.Milliseconds && !t.IsDuration():
		return codecs.IntValue(t.Milliseconds())
	default:
		return codecs.IntValue(t.Sent())
	}
}

// summands returns the operands of +, which joins texts unless one is a number or a duration.
func (c *Changes) summands(a, b codecs.Value) (x, y codecs.Value) {
	if a.Kind == codecs.String && b.Kind == codecs.Object || a.Kind == codecs.Object && b.Kind == codecs.String {
		return codecs.StringValue(a.Str), codecs.StringValue(b.Str)
	}
	if c.timeAs(a, anOrder).IsNumber() || c.timeAs(b, anOrder).IsNumber() {
		if x, y = c.timeAs(a, aNumber), c.timeAs(b, aNumber); x.IsNumber() && y.IsNumber() {
			return x, y
		}
	}
	return a, b
}

// comparable returns values that are compared in place of two others. A time is compared with another one as a time,
// whatever their notations, and with a number as the number that was sent. A document is compared with a text as text.
func (c *Changes) comparable(a, b codecs.Value) (x, y codecs.Value) {
	switch {
	case a.Kind == codecs.String && b.Kind == codecs.String:
		if order, ok := debezium.CompareTimes(a.Str, b.Str, c.Zone); ok {
			return codecs.IntValue(int64(order)), codecs.IntValue(0)
		}
	case a.IsNumber() || b.IsNumber():
		return c.timeAs(a, aNumber), c.timeAs(b, aNumber)
	case a.Kind == codecs.String && (b.Kind == codecs.Object || b.Kind == codecs.Array),
		b.Kind == codecs.String && (a.Kind == codecs.Object || a.Kind == codecs.Array):
		return codecs.StringValue(a.Str), codecs.StringValue(b.Str)
	}
	return a, b
}

// compileConvertedIn compiles x in [a, b] for a value that may have been converted. set has the values of the list.
func compileConvertedIn(e *Expr, set *valueSet) testFunc {
	x, c := compileValue(e.args[0]), e.changes
	return func(b *dataflow.Batch, row int) (truth, error) {
		v, err := x(b, row)
		if err != nil || set.has(v) {
			return truthOf(err == nil), err
		}
		number := c.timeAs(v, aNumber)
		if number.Kind == v.Kind { // not a time
			return no, nil
		}
		same := func(other codecs.Value) bool {
			order, ok := debezium.CompareTimes(v.Str, other.Str, c.Zone)
			return ok && order == 0
		}
		return truthOf(set.has(number) || slices.ContainsFunc(e.list, same)), e.at(b.Spend(len(e.list)))
	}
}

// typeAs returns the type of opAs for that of its operand.
func (e *Expr) typeAs(operand *codecs.Type) *codecs.Type {
	switch l := operand.Logical; {
	case e.need > anOrder, l == codecs.NoLogical, l == codecs.LogicalJSON, l == codecs.LogicalUUID:
		return operand
	case e.need == aNumber:
		return codecs.ScalarType(codecs.Kinds(codecs.Int, codecs.Null))
	case l == codecs.LogicalInterval:
		return codecs.UnknownType() // text if Debezium sends it so
	}
	return operand
}
