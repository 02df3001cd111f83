package expr

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/queries/expr/functions"
)

// Arithmetic with an interval has the results that it has in Postgres. With a number, a date, a timestamp or an
// interval that is added or subtracted stands for its milliseconds, and so do two timestamps that are subtracted.

// applyFunc computes an operation for two values that are not null.
type applyFunc func(a, b codecs.Value) (codecs.Value, error)

var intervals = temporal.Type{Logical: codecs.LogicalInterval}

// asSummand is like asOperand. It also knows the times that are written with numbers, as in created + 1000 and in
// length ?? 0.
func (e *Expr) asSummand() operand {
	x := e.asOperand()
	if x.logical != codecs.NoLogical || e.op != opAdd && e.op != opSub && e.op != opCoalesce && e.op != opIf {
		return x
	}
	last := len(e.args) - 1
	a, b := e.args[last-1].plain().asSummand(), e.args[last].plain().asSummand()
	if a.logical == codecs.NoLogical && e.op != opSub {
		a, b = b, a
	}
	switch isSum := e.op == opAdd || e.op == opSub; {
	case b.logical != codecs.NoLogical || !b.isNumber():
	case isSum && a.hasDate():
		x.logical, x.text = temporal.Common(a.logical, codecs.LogicalLocalTimestamp), false
	case !isSum && a.isInterval():
		x.logical = a.logical
	}
	return x
}

// bindArithmetic is bindTimes for +, -, * and /.
func (e *Expr) bindArithmetic() *Expr {
	a, b := e.args[0].asSummand(), e.args[len(e.args)-1].asSummand()
	zone := cmp.Or(a.table, b.table)
	if e.op == opAdd || e.op == opSub {
		e.refuseDays(a, b)
		a, b = a.beside(b, e.op), b.beside(a, e.op)
	}
	if zone == nil || !a.text && !b.text {
		return nil
	}
	result := temporal.Type{Logical: codecs.LogicalInterval, Zone: zone}
	switch {
	case e.op == opAdd || e.op == opSub:
		return e.bindSum(a, b, result)
	case e.op == opNeg && a.isInterval():
		return e.computes(result, negatedInterval)
	case a.isInterval() && b.number && b.logical == codecs.NoLogical:
		return e.computes(result, scaling(e.op))
	case b.isInterval() && a.number && a.logical == codecs.NoLogical && e.op == opMul:
		return e.computes(result, scaling(e.op).swapped())
	}
	return nil
}

// beside returns x with a type if it is a literal that is added to a time or subtracted from it, such as "2 hours" or
// "09:30". A literal with a space at one end, or one that looks like the offset "+02:00", is more likely a part of a
// text.
func (x operand) beside(other operand, op opcode) operand {
	text := x.value.Str
	switch {
	case other.logical == codecs.NoLogical:
	case x.isIntervalLiteral():
		x.logical = codecs.LogicalInterval
	case x.isTextLiteral():
		p, isTime := temporal.Parse(text)
		takesDate := other.isInterval() || other.hasDate() && op == opSub
		switch {
		case !isTime:
		case p.Form == temporal.Clock && text[0] != '-' && other.logical == codecs.LogicalTime && op == opSub:
			x.logical = codecs.LogicalTime
		case p.Form == temporal.Clock && text[0] != '-' && other.ofTable():
			x.logical = codecs.LogicalInterval
		case p.Form == temporal.Instant && takesDate:
			x.logical = codecs.LogicalTimestamp
		case p.Form <= temporal.Local && takesDate:
			x.logical = codecs.LogicalLocalTimestamp
		}
	}
	return x
}

// isIntervalLiteral reports whether e is a literal interval with units, like "2 hours", or a choice between such ones.
func (e *Expr) isIntervalLiteral() bool {
	if e.op == opIf {
		return e.args[1].isIntervalLiteral() && e.args[2].isIntervalLiteral()
	}
	text := e.value.Str
	if e.op != opLiteral || e.value.Kind != codecs.String || strings.TrimSpace(text) != text {
		return false
	}
	_, ok := intervals.Read(e.value)
	return ok && strings.Trim(text, "+-.:0123456789") != ""
}

// likeInterval matches the texts that are probably meant as intervals.
var likeInterval = regexp.MustCompile(`^[-+.]?\d.*[A-Za-z]$|^\d+:\d\d`)

// anInterval shows in a message how intervals are written.
const anInterval = `an interval like "1 day 2 hours" or "P1DT2H"`

// bindSum binds + and -. t is the type of intervals.
func (e *Expr) bindSum(a, b operand, t temporal.Type) *Expr {
	isClock := func(x operand) bool { return x.logical == codecs.LogicalTime || x.logical == codecs.LogicalZonedTime }
	swap := e.op == opAdd && (a.isInterval() && !b.isInterval() || isClock(a) && b.hasDate())
	if swap {
		a, b = b, a
	}
	var apply applyFunc
	switch {
	case a.logical == codecs.LogicalDate && isClock(b) && e.op == opAdd:
		t.Logical = codecs.LogicalLocalTimestamp
		if b.logical == codecs.LogicalZonedTime {
			t.Logical = codecs.LogicalTimestamp
		}
		apply = combining(a.time(), b.time(), t, temporal.At)
	case a.logical == codecs.LogicalTime && b.logical == codecs.LogicalTime && e.op == opSub:
		apply = combining(a.time(), b.time(), t, func(x, y temporal.Value) (temporal.Value, error) {
			return temporal.Value{Micros: x.Micros - y.Micros}, nil
		})
	case a.hasDate() && b.hasDate() && a.text && b.text && e.op == opSub:
		return e.bindDifference(a, b)
	case b.isInterval() && a.logical != codecs.NoLogical, b.logical == codecs.LogicalTime && a.hasDate():
		t.Logical = a.logical
		if a.logical == codecs.LogicalDate {
			t.Logical = codecs.LogicalLocalTimestamp
		}
		apply = shifting(t, e.op)
	case b.isInterval() && a.isNumber(), a.isInterval() && b.isNumber() && b.logical == codecs.NoLogical:
		if swap {
			a, b = b, a
		}
		e.args[0], e.args[1] = a.milliseconds(), b.milliseconds()
		return nil
	case b.isInterval() && a.number:
		t.Logical, apply = codecs.NoLogical, shiftingAny(t, e.op)
	default:
		if e.op == opAdd && a.ofTable() && b.ofTable() {
			e.mistakes = append(e.mistakes, "these times have no sum; to join their texts, use string()")
		} else if e.op == opAdd && a.ofTable() && b.isTextLiteral() && likeInterval.MatchString(b.value.Str) {
			e.mistakes = append(e.mistakes, b.String()+" is not "+anInterval+"; to join the texts, use string()")
		}
		return nil
	}
	if swap {
		apply = apply.swapped()
	}
	return e.computes(t, apply)
}

// bindSumOfElements binds sum(list) and sum(list, x) of intervals. It returns nil for other elements.
func (e *Expr) bindSumOfElements() *Expr {
	x := e.body.asOperand()
	if e.body.op == opAs {
		x = e.body.args[0].asOperand()
	}
	if !x.isInterval() || !x.ofTable() {
		return nil
	}
	call, add := *e.call, shifting(intervals, opAdd)
	call.Eval = functions.Each(func(l functions.List) (codecs.Value, error) {
		total := intervals.Text(temporal.Value{})
		for i := range l.Len() {
			v, err := l.Value(i)
			if err == nil && !v.IsNull() {
				total, err = add(total, v)
			}
			if err != nil {
				return total, err
			}
		}
		return total, nil
	})
	e.call, e.body, e.kinds = &call, x.Expr, e.args[0].kinds&KindNull
	return e.typed(x.time())
}

// bindDifference binds a - b for two dates or timestamps in text. Each is rounded down to the millisecond.
func (e *Expr) bindDifference(a, b operand) *Expr {
	t, ok := commonType([]operand{a, b})
	if !ok {
		return nil
	}
	e.warnOfZone(t, a, b)
	e.apply = func(x, y codecs.Value) (codecs.Value, error) {
		if x, y = t.Milliseconds(x), t.Milliseconds(y); x.Kind != codecs.Int || y.Kind != codecs.Int {
			return x, errors.New("cannot subtract infinite times")
		}
		return codecs.IntValue(x.Int() - y.Int()), nil
	}
	e.kinds = KindInt | KindFloat | (a.kinds|b.kinds)&KindNull
	e.of = codecs.ScalarType(codecs.Kinds(codecs.Int, codecs.Null))
	return e
}

// computes finishes an operation whose result has a type, or is not known if that has no Logical.
func (e *Expr) computes(t temporal.Type, apply applyFunc) *Expr {
	e.apply, e.kinds = apply, (e.args[0].kinds|e.args[len(e.args)-1].kinds)&KindNull
	if t.Logical != codecs.NoLogical {
		return e.typed(t)
	}
	e.kinds |= KindText | KindNumber
	e.of, e.changes = codecs.ScalarType(e.kinds.Set()), ChangesOfTables(t.Zone)
	return e
}

// compileApplied compiles an operation with Expr.apply. For opNeg, both values are that of its operand.
func compileApplied(e *Expr) valueFunc {
	x, apply := compileValue(e.args[0]), e.apply
	if e.op == opNeg {
		return compileOne(e, x, func(v codecs.Value) (codecs.Value, error) { return apply(v, v) })
	}
	return compileTwo(e, []valueFunc{x, compileValue(e.args[1])}, functions.Two(apply))
}

func (f applyFunc) swapped() applyFunc {
	return func(a, b codecs.Value) (codecs.Value, error) { return f(b, a) }
}

// read is temporal.Type.Read with an error.
func read(t temporal.Type, v codecs.Value) (temporal.Value, error) {
	x, ok := t.Read(v)
	if !ok {
		return x, fmt.Errorf("%s is not a valid %s", codecs.Excerpt(string(codecs.AppendJSON(nil, v))), t.Logical)
	}
	return x, nil
}

// combining returns the operation that reads its operands as values of two types, and writes one of a third.
func combining(left, right, result temporal.Type, f func(x, y temporal.Value) (temporal.Value, error)) applyFunc {
	return func(a, b codecs.Value) (codecs.Value, error) {
		x, err := read(left, a)
		if err != nil {
			return a, err
		}
		y, err := read(right, b)
		if err == nil {
			x, err = f(x, y)
		}
		if err != nil {
			return a, err
		}
		return result.Text(x), nil
	}
}

// shifting returns the operation that adds an interval to a value of a type, or subtracts it.
func shifting(t temporal.Type, op opcode) applyFunc {
	return combining(t, intervals, t, func(x, y temporal.Value) (temporal.Value, error) {
		if op == opSub {
			y = y.Negated()
		}
		return t.Add(x, y)
	})
}

// shiftingAny is like shifting for a value without a declared type, which may also be a number or any text.
func shiftingAny(t temporal.Type, op opcode) applyFunc {
	timestamps := temporal.Type{Logical: codecs.LogicalTimestamp, Zone: t.Zone}
	ofTimestamp, ofInterval := shifting(timestamps, op), shifting(intervals, op)
	return func(a, b codecs.Value) (codecs.Value, error) {
		if a.IsNumber() {
			b = intervals.Milliseconds(b)
		} else if _, ok := timestamps.Read(a); ok {
			return ofTimestamp(a, b)
		} else if _, ok := intervals.Read(a); ok {
			return ofInterval(a, b)
		}
		return functions.Operator(op-opAdd).Apply(a, b)
	}
}

// scaling returns the operation that multiplies or divides an interval by a number.
func scaling(op opcode) applyFunc {
	return func(a, b codecs.Value) (codecs.Value, error) {
		x, err := read(intervals, a)
		switch {
		case err != nil:
		case !b.IsNumber():
			err = fmt.Errorf("%s of an interval and %s", symbols[op].text, b.Kind)
		case op == opMul:
			x, err = x.Times(b.AsFloat())
		default:
			x, err = x.Over(b.AsFloat())
		}
		if err != nil {
			return a, err
		}
		return intervals.Text(x), nil
	}
}

func negatedInterval(a, _ codecs.Value) (codecs.Value, error) {
	x, err := read(intervals, a)
	return intervals.Text(x.Negated()), err
}

// milliseconds returns the length of x if it is an interval from a table, and otherwise x itself.
func (x operand) milliseconds() *Expr {
	if !x.isInterval() || !x.text || x.table == nil && !x.isTextLiteral() && !x.isIntervalLiteral() {
		return x.Expr
	}
	return x.counted(intervals.Milliseconds)
}

// sinceMidnight returns the milliseconds on the clock of x if it is a time of day from a table, and otherwise x itself.
func (x operand) sinceMidnight() *Expr {
	if !x.ofTable() || x.hasDate() || x.isInterval() {
		return x.Expr
	}
	return x.counted(func(v codecs.Value) codecs.Value {
		if clock, ok := x.time().Read(v); ok {
			return codecs.IntValue(clock.Micros / 1000)
		}
		return v
	})
}

// counted is like converted, for a conversion to integers.
func (e *Expr) counted(convert func(codecs.Value) codecs.Value) *Expr {
	n := e.converted(convert, KindInt)
	n.of = codecs.ScalarType(n.kinds.Set())
	return n
}

// warnOfZone warns if a sum with a date is converted to a timestamp with a zone other than UTC. The date alone would be
// in that zone, but the sum is a timestamp without one, and these are in UTC.
func (e *Expr) warnOfZone(t temporal.Type, operands ...operand) {
	if t.Logical != codecs.LogicalTimestamp || t.Zone == nil || t.Zone.String() == "UTC" {
		return
	}
	for _, x := range operands {
		first := x.plain()
		for first.op == opAdd || first.op == opSub {
			first = first.args[0].plain()
		}
		if x.logical == codecs.LogicalLocalTimestamp && first.asOperand().logical == codecs.LogicalDate {
			e.warnings = append(e.warnings, fmt.Sprintf(`%s has no zone, so it is taken as UTC; `+
				`for the "time_zone", write date_trunc("day", %s, %q) in place of the date`, x.Expr, first, t.Zone))
		}
	}
}

// refuseDays notes a mistake if a number is added to a date or subtracted from it, as a number of days is in SQL.
func (e *Expr) refuseDays(a, b operand) {
	if b.logical == codecs.LogicalDate && e.op != opSub {
		a, b = b, a
	}
	if a.logical == codecs.LogicalDate && a.kinds&KindNumber != 0 && b.mayCountDays() {
		e.mistakes = append(e.mistakes, fmt.Sprintf("beside a date, %s counts as milliseconds; for days, write %s, and "+
			"for milliseconds, use epoch_ms(%s)", b.Expr, inDays(b.Expr), a.Expr))
	}
}

// mayCountDays reports whether x is a number that shows no sign of being milliseconds. Such a sign is a time in it, or
// a literal that is large or is whole seconds, as those of duration() are.
func (x operand) mayCountDays() bool {
	may := x.isNumber() && !(x.op == opLiteral && x.value.AsFloat() == 0)
	x.visit(func(part *Expr) {
		n := math.Abs(part.value.AsFloat())
		isDuration := part.op == opLiteral && (n >= 100_000 || n > 0 && math.Mod(n, 1000) == 0)
		may = may && !isDuration && !(part.declared && temporal.Is(part.of.Logical)) &&
			!(part.op == opCall && part.call.Name == "epoch_ms")
	})
	return may
}

// inDays returns the expression for the milliseconds of so many days.
func inDays(n *Expr) string {
	if n.op == opLiteral && n.value.Kind == codecs.Int && n.value.Int() > 0 {
		return fmt.Sprintf(`duration("%dd")`, n.value.Int())
	}
	var b strings.Builder
	n.write(&b, precProduct)
	return b.String() + ` * duration("1d")`
}

func (x operand) subtractsDates() bool {
	isDate := func(e *Expr) bool { return e.plain().asOperand().logical == codecs.LogicalDate }
	return x.op == opSub && isDate(x.args[0]) && isDate(x.args[1])
}

// subtractsTimes reports whether x is the difference of two dates or timestamps.
func (x operand) subtractsTimes() bool { return x.op == opSub && x.apply != nil && x.isNumber() }

// bindSummands prepares the summands of a comparison with now(). It adds the intervals and the times of day to the date
// or timestamp among them, from left to right, because the length of a month depends on that time. The others then are
// times and milliseconds.
func (e *Expr) bindSummands() (err error) {
	operands, b := operandsOf(e.args...), e.bound
	at := slices.IndexFunc(operands, operand.hasDate)
	for i := 0; i < len(operands) && err == nil; i++ {
		x := operands[i]
		isLiteral := x.op == opLiteral && x.isIntervalLiteral()
		if isLiteral {
			x.logical = codecs.LogicalInterval
		}
		switch {
		case at < 0, isLiteral && operands[at].table == nil:
			e.args[i] = x.milliseconds()
			if length, _ := intervals.Read(x.value); isLiteral && length.Months != 0 {
				e.mistakes = append(e.mistakes, "a month in "+x.String()+" counts as 30 days, because the time is not "+
					`one from the table of a source: write days, as in duration("30d"), or use SQL for calendar months`)
			}
		case isLiteral, x.ofTable() && (x.isInterval() || x.logical == codecs.LogicalTime):
			shifted := &Expr{op: opAdd, args: []*Expr{e.args[at], x.Expr}}
			if b.minus[i] != b.minus[at] {
				shifted.op = opSub
			}
			e.args[at], err = newOperation(shifted)
			e.args[i] = nil
		case i != at:
			e.refuseDays(operands[at], x)
		}
	}
	if err != nil {
		return err
	}
	for i := len(e.args) - 1; i >= 0; i-- {
		if e.args[i] == nil {
			e.args = slices.Delete(e.args, i, i+1)
			b.minus, b.read = slices.Delete(b.minus, i, i+1), slices.Delete(b.read, i, i+1)
		} else if x := e.args[i].asOperand(); x.hasDate() && x.ofTable() {
			instants := temporal.Type{Logical: codecs.LogicalTimestamp, Zone: x.table}
			e.args[i] = x.converted(instants.Milliseconds, KindInt|KindText)
			e.warnOfZone(instants, x)
		}
	}
	return nil
}
