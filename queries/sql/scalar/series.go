package scalar

import (
	"math/big"

	"leat/codecs"
	"leat/codecs/decimal"
	"leat/codecs/temporal"
	"leat/dataflow"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltime"
	"leat/queries/sql/sqltype"
)

var (
	errZeroStep       = sqlstate.Errorf(sqlstate.InvalidParameterValue, "step size cannot equal zero")
	errInfiniteSeries = sqlstate.Errorf(sqlstate.InvalidParameterValue, "the arguments of generate_series must be finite")
)

// series expands generate_series. A value follows from its number, unless the step may have months.
func series(call *Expr) (*Set, error) {
	t, args := call.Type, call.Args
	if len(args) == 2 {
		args = append(args, Constant(codecs.IntValue(1), t))
	}
	start, step := args[0], args[2]
	if t.IsTime() && (call.session.HasZone() || step.Op != OpConstant || timeReader(step)(step.Value).Months != 0) {
		f := function{name: call.Name, eval: prepare(call.session.timeSeries)}
		return elementSet(newCall(f, t.ArrayOf(), args...)), nil
	}
	count := newCall(function{name: "series_length", eval: prepare(seriesLength)}, sqltype.Of(sqltype.Int8), args...)
	return countedSet(count, func(ordinal *Expr) *Expr {
		if one := codecs.IntValue(1); t.IsInteger() && start.Value == one && step.Value == one {
			return relabeled(ordinal, t)
		}
		return newCall(function{name: "series_value", eval: prepare(seriesValue), safe: true}, t, start, step, ordinal)
	}), nil
}

func seriesLength(call *Expr) (evaluator, error) {
	return many(func(_ *dataflow.Batch, args []codecs.Value) (v codecs.Value, err error) {
		var n [3]decimal.Number // the start, the end and the step
		for i, a := range args {
			switch x, _ := call.Args[i].Type.Base.Temporal().Read(a); {
			case !a.IsFinite() || x.Infinite != 0:
				return v, errInfiniteSeries
			case a.IsNumber():
				n[i] = sqltype.Digits(a)
			default:
				n[i] = decimal.FromBig(sqltime.Micros(x))
			}
		}
		if n[2].Sign() == 0 {
			return v, errZeroStep
		}
		distance := n[1].Sub(n[0]).Add(n[2])
		switch count := new(big.Int).Quo(distance.Unscaled(), n[2].Round(distance.Scale()).Unscaled()); {
		case count.Sign() <= 0:
			return codecs.IntValue(0), nil
		case count.IsInt64():
			return codecs.IntValue(count.Int64()), nil
		}
		return v, sqlstate.Errorf(sqlstate.ProgramLimitExceeded, "generate_series has too many rows")
	}), nil
}

// seriesValue computes a value that lies between the start and the end, so an overflow on the way cancels out.
func seriesValue(call *Expr) (evaluator, error) {
	first, length, write := timeReader(call.Args[0]), timeReader(call.Args[1]), timeWriter(call.Type)
	return ternary(func(start, step, ordinal codecs.Value) (codecs.Value, error) {
		switch n := sqltype.Integer(ordinal) - 1; {
		case call.Type.IsInteger():
			return codecs.IntValue(sqltype.Integer(start) + n*sqltype.Integer(step)), nil
		case call.Type.IsTime():
			x := first(start)
			days, micros := length(step).Span()
			if days < 0 { // so that neither part is longer than the step
				days, micros = days+1, micros-sqltime.Day
			}
			return write(sqltime.Timestamp(x.Days+n*days, x.Micros+n*micros))
		case n == 0: // it does not get the scale of the step
			return call.Type.FitNumeric(start)
		default:
			return codecs.DecimalValue(sqltype.Digits(start).Add(sqltype.Digits(step).Mul(decimal.FromInt(n)))), nil
		}
	}), nil
}

// timeSeries adds the step again and again, so a day that has been moved to the end of February stays the 28th.
func (s *Session) timeSeries(call *Expr) (evaluator, error) {
	const stepWork = 512
	t := call.Type.Base.Temporal()
	first, last, length := timeReader(call.Args[0]), timeReader(call.Args[1]), timeReader(call.Args[2])
	return many(func(b *dataflow.Batch, args []codecs.Value) (v codecs.Value, err error) {
		x, end, step := first(args[0]), last(args[1]), length(args[2])
		direction := temporal.Compare(step, temporal.Value{})
		switch {
		case x.Infinite != 0 || end.Infinite != 0 || step.Infinite != 0:
			return v, errInfiniteSeries
		case direction == 0:
			return v, errZeroStep
		}
		var values []codecs.Value
		for temporal.Compare(x, end) != direction {
			values = append(values, t.Text(x))
			if x, err = s.add(t.Logical, x, step); err == nil {
				err = b.Spend(stepWork)
			}
			if err != nil {
				return v, err
			}
		}
		return call.Type.Pack(sqltype.List(values)), nil
	}), nil
}
