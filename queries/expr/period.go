package expr

import (
	"errors"
	"fmt"
	"math"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr/functions"
)

// periodFunc computes the interval of the values of now() for which a condition is true of a row.
type periodFunc func(b *dataflow.Batch, row int) (dataflow.Interval, error)

// Of implements dataflow.Period.
func (f periodFunc) Of(b *dataflow.Batch, row int) (dataflow.Interval, error) { return f(b, row) }

// Period compiles a result of ParseTimed.
func (e *Expr) Period() dataflow.Period { return compilePeriod(e, false) }

// constant returns the interval of a condition that does not depend on the time.
func constant(holds bool) dataflow.Interval {
	if holds {
		return dataflow.Always()
	}
	return dataflow.Interval{}
}

// compilePeriod compiles a condition, or its negation. Neither is true if the condition is null.
func compilePeriod(e *Expr, negated bool) periodFunc {
	switch {
	case e.op == opBound:
		return compileBound(e, negated)
	case !e.hasBound():
		test, wanted := compileTest(e), truthOf(!negated)
		return func(b *dataflow.Batch, row int) (dataflow.Interval, error) {
			t, err := test(b, row)
			return constant(t == wanted), err
		}
	case e.op == opNot:
		return compilePeriod(e.args[0], !negated)
	}
	operands := make([]periodFunc, len(e.args))
	for i, a := range e.args {
		operands[i] = compilePeriod(a, negated)
	}
	all := (e.op == opAnd) != negated
	// As in compileLogic, operands are evaluated up to the first one that decides the result.
	return func(b *dataflow.Batch, row int) (dataflow.Interval, error) {
		result := constant(all)
		for _, x := range operands {
			switch own, err := x(b, row); {
			case err != nil:
				return own, err
			case all:
				result = dataflow.Interval{From: max(result.From, own.From), Until: min(result.Until, own.Until)}
			case result.Empty():
				result = own
			case !own.Empty(): // the two overlap, see Expr.timing
				result = dataflow.Interval{From: min(result.From, own.From), Until: max(result.Until, own.Until)}
			}
			if all && result.Empty() || !all && result == dataflow.Always() {
				break
			}
		}
		return result, nil
	}
}

// compileBound compiles opBound. Like every comparison, it is false if an operand is null.
func compileBound(e *Expr, negated bool) periodFunc {
	args := make([]valueFunc, len(e.args))
	for i, a := range e.args {
		args[i] = compileValue(a)
	}
	op, enters := e.bound.op, e.Timing().Enters != negated
	return func(b *dataflow.Batch, row int) (dataflow.Interval, error) {
		sum, null := 0.0, false // a float64 has all times exactly
		for i, x := range args {
			v, err := x(b, row)
			if err != nil {
				return dataflow.Interval{}, err
			}
			null = null || v.IsNull()
			if v.IsNull() {
				continue
			}
			ms, err := milliseconds(b, v, e.bound.read[i])
			if err != nil {
				return dataflow.Interval{}, e.at(err)
			}
			if e.bound.minus[i] {
				ms = -ms
			}
			sum += ms
		}
		switch {
		case null:
			return constant(negated), nil
		case math.IsNaN(sum):
			return dataflow.Interval{}, e.at(errors.New("NaN is not a time"))
		case op == opGt || op == opLe:
			sum = math.Floor(sum) + 1
		}
		if enters {
			return dataflow.Interval{From: timeOf(math.Ceil(sum)), Until: dataflow.MaxTime}, nil
		}
		return dataflow.Interval{From: dataflow.MinTime, Until: timeOf(math.Ceil(sum))}, nil
	}
}

// milliseconds converts a time or a duration that is not null. read converts text.
func milliseconds(b *dataflow.Batch, v codecs.Value, read functions.Prepared) (ms float64, err error) {
	switch {
	case v.Kind == codecs.String && v.Str == "infinity": // as Postgres writes it
		return math.Inf(1), nil
	case v.Kind == codecs.String && v.Str == "-infinity":
		return math.Inf(-1), nil
	case v.Kind == codecs.String:
		v, err = read(b, v)
	case !v.IsNumber():
		err = fmt.Errorf("%s is not a time", v.Kind)
	}
	if err != nil {
		return 0, err
	}
	return v.AsFloat(), nil
}

// timeOf converts whole milliseconds. Times beyond those that a row can have are never reached.
func timeOf(ms float64) dataflow.Time {
	switch {
	case ms > dataflow.MaxEventTime:
		return dataflow.MaxTime
	case ms < -dataflow.MaxEventTime:
		return dataflow.MinTime
	}
	return dataflow.Time(ms)
}
