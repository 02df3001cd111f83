package scalar

import (
	"math"
	"slices"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltime"
	"leat/queries/sql/sqltype"
)

// CompileTimed compiles a condition with OpNow for relation.TemporalFilter. Each comparison with now() is solved for
// it, which gives the time at which the comparison changes for a row.
func CompileTimed(e *Expr, number func(ColumnID) int) (*expr.Expr, error) {
	compiled, err := compileTimed(e, number)
	if err == nil && !compiled.HasOnePeriod() {
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "with %s, a row could leave and enter again", e).
			WithHint("A row has to pass during one period, as in starts <= now() AND now() < ends. For two, use UNION ALL.")
	}
	return compiled, err
}

func (e *Expr) hasNow() bool { return e.Op == OpNow || slices.ContainsFunc(e.Args, (*Expr).hasNow) }

// compileTimed moves NOT down into the comparisons. Without it, a condition that is null can count as false.
func compileTimed(e *Expr, number func(ColumnID) int) (_ *expr.Expr, err error) {
	typed := expr.Typed{Type: e.Type.Codec(), Text: e, CanFail: e.canFail}
	switch {
	case !e.hasNow():
		return Compile(e, number), nil
	case e.Op == OpAnd, e.Op == OpOr:
		args := make([]*expr.Expr, len(e.Args))
		for i, a := range e.Args {
			if args[i], err = compileTimed(a, number); err != nil {
				return nil, err
			}
		}
		return typed.Operation(e.Name, args...), nil
	case e.Op == OpNot && (e.Args[0].Op == OpAnd || e.Args[0].Op == OpOr):
		var negated []*Expr
		for _, a := range e.Args[0].Args {
			negated = append(negated, Not(a))
		}
		return compileTimed(connect(OpAnd+OpOr-e.Args[0].Op, negated), number)
	case e.Name == "coalesce" && len(e.Args) == 2 && e.Args[1].Equal(Bool(false)): // IS TRUE
		return compileTimed(e.Args[0], number)
	case e.Name == "=" || e.Name == "<>":
		between := And(comparison(">=", e.Args[0], e.Args[1]), comparison("<=", e.Args[0], e.Args[1]))
		if e.Name == "<>" {
			between = Not(between)
		}
		return compileTimed(between, number)
	case e.isComparison():
		if limit, enters := solveForNow(e); limit != nil {
			return typed.Bound(Compile(limit, number), enters), nil
		}
	}
	return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "a continuous query cannot tell when %s changes", e).
		WithHint("Compare a time of the row with now(), current_date or date_trunc of them, plus or minus an interval, " +
			"and convert only the row, as in to_timestamp(seconds) > now() - INTERVAL '1 hour'.")
}

// inverse undoes an operation that grows with one of its operands. It returns the least value of that operand for which
// the result is at least y, given the other operand. Times, intervals and numbers of days are all points of one line.
type inverse func(y, other temporal.Value) temporal.Value

// solveForNow returns the milliseconds from which a comparison is true if enters is set, and otherwise false. It
// returns nil if the comparison cannot be solved.
func solveForNow(e *Expr) (limit *Expr, enters bool) {
	name, side, y := e.Name, e.Args[0], e.Args[1]
	if y.hasNow() {
		name, side, y = mirrors[name], y, side
	}
	var start temporal.Value
	enters = name[0] == '>'
	if name == ">" || name == "<=" {
		start.Micros = 1
	}
	steps, operands := []inverse{along}, []*Expr{y}
	for side.Op != OpNow {
		at := slices.IndexFunc(side.Args, (*Expr).hasNow)
		step, other := inverseOf(side, at), Int(0)
		if step == nil {
			return nil, false
		}
		if isOperator(side.Name) {
			other, enters = side.Args[1-at], enters != (side.Name == "-" && at == 1)
		}
		steps, operands, side = append(steps, step), append(operands, other), side.Args[at]
	}
	if slices.ContainsFunc(operands, (*Expr).hasNow) {
		return nil, false
	}
	var readers []func(codecs.Value) temporal.Value
	for _, a := range operands {
		readers = append(readers, timeReader(a))
	}
	eval := many(func(_ *dataflow.Batch, args []codecs.Value) (codecs.Value, error) {
		x := start
		for i, step := range steps {
			x = step(x, readers[i](args[i]))
		}
		if x.Infinite != 0 {
			return codecs.FloatValue(math.Inf(x.Infinite)), nil
		}
		return codecs.FloatValue(float64(x.Days)*(sqltime.Day/1000) + float64((x.Micros+999)/1000)), nil
	})
	return newCall(function{name: "limit", eval: eval, safe: true}, sqltype.Of(sqltype.Float8), operands...), enters
}

// inverseOf returns the inverse of e for one of its operands, nil if there is none.
func inverseOf(e *Expr, at int) inverse {
	difference := e.Name == "-" && len(e.Args) == 2 && HasDate(e.Args[1].Type)
	switch {
	case e.Op == OpCast && e.eval == nil:
		return along
	case !HasDate(e.Args[at].Type):
	case difference && at == 0:
		return along
	case difference: // it falls as time passes, so this is the least value for which it is less than y
		return func(y, from temporal.Value) temporal.Value {
			return along(along(from, y.Negated()), temporal.Value{Micros: 1})
		}
	case !HasDate(e.Type):
	case e.Name == "+":
		return beforeAdding
	case e.Name == "-":
		return func(y, by temporal.Value) temporal.Value { return beforeAdding(y, by.Negated()) }
	case e.Op == OpCast && e.Type.Is(sqltype.Date):
		return roundingUp("day")
	case e.Op == OpCast && !e.Type.Sized:
		return along
	case len(e.Args) != 2 || e.Args[0].Op != OpConstant:
	case e.Name == "date_trunc":
		return roundingUp(e.Args[0].Value.Str)
	case e.Name == "timezone":
		return beforeZone(e)
	}
	return nil
}

// along adds two points of the line. A month counts as 30 days, as it does where intervals are compared.
func along(a, b temporal.Value) temporal.Value {
	switch {
	case a.Infinite != 0:
		return a
	case b.Infinite != 0:
		return b
	}
	b.Days, b.Micros = b.Span()
	a.Days, a.Micros = temporal.Value{Days: a.Days + b.Days, Micros: a.Micros + b.Micros}.Span()
	return a
}

// beforeAdding is the inverse of adding an interval. Where the last days of a month all give the last day of a shorter
// one, the sum reaches y on each of them, and the first time counts.
func beforeAdding(y, by temporal.Value) temporal.Value {
	months := by.Months
	by.Months, by.Micros = 0, by.Micros-by.Offset*sqltime.Second
	if y = along(y, by.Negated()); months == 0 || y.Infinite != 0 {
		return y
	}
	date := sqltime.Civil(y)
	year, month := int64(date.Year()), int64(date.Month())-months
	y.Days = sqltime.DaysOf(year, month, int64(date.Day()))
	if next := sqltime.DaysOf(year, month+1, 1); y.Days >= next {
		return temporal.Value{Days: next}
	}
	return y
}

// roundingUp is the inverse of date_trunc with a valid unit.
func roundingUp(name string) inverse {
	const l = codecs.LogicalTimestamp
	unit, _ := sqltime.UnitOf(l, name)
	return func(y, _ temporal.Value) temporal.Value {
		start, err := unit.Truncate(l, y)
		if err == nil && start != y {
			start, err = sqltime.Add(l, start, unit.Length())
		}
		if err != nil { // it is so far away that it needs no rounding
			return y
		}
		return start
	}
}

// beforeZone is the inverse of AT TIME ZONE with a valid constant. Clocks that are set back have none.
func beforeZone(call *Expr) inverse {
	named, _ := zoneArgument(call.Args[0])
	zone, _ := named(call.Args[0].Value.Str)
	offset, err := sqltime.FixedOffset(zone)
	if err != nil {
		return nil
	}
	if call.Type.Is(sqltype.Timestamp) {
		offset = -offset
	}
	return func(y, _ temporal.Value) temporal.Value {
		return along(y, temporal.Value{Micros: offset * sqltime.Second})
	}
}
