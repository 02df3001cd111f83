package scalar

import (
	"math"
	"math/big"
	"strings"

	"leat/codecs"
	"leat/codecs/decimal"
	"leat/codecs/temporal"
	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// The aggregates that follow from counts and totals.

// hasNaN reports whether a type has values that the functions of specs skip.
func hasNaN(t sqltype.Type) bool { return t.IsNumber() && !t.IsInteger() }

// takingNaN returns the variant of a function that takes all values of x, which may be nil.
func takingNaN(fn string, x *Expr) string {
	if x != nil && hasNaN(x.Type) {
		return fn + "_all"
	}
	return fn
}

func countOf(g *aggregation) *Expr {
	if len(g.Args) == 0 {
		return g.count(nil)
	}
	return g.count(g.Args[0])
}

// count counts the values of x, or the rows if it is nil. With DISTINCT, it counts the different arguments.
func (g *aggregation) count(x *Expr) *Expr {
	fn := "count"
	switch {
	case g.Distinct && len(g.Args) == 1:
		fn, x = "count_distinct", Key(g.Args[0])
	case g.Distinct:
		fn, x = "count_distinct", tupleOf(ascendingKeys(g.Args...), false)
	case x != nil && x.Op == OpConstant && !x.isNull():
		x = nil
	}
	return g.counted(takingNaN(fn, x), x)
}

func (g *aggregation) counted(fn string, x *Expr) *Expr {
	return g.part(Part{Fn: fn, Arg: x, Type: sqltype.Of(sqltype.Int8), Empty: codecs.IntValue(0)})
}

func estimatedCountOf(g *aggregation) *Expr {
	if hasNaN(g.Args[0].Type) {
		return g.counted(g.Name, tupleOf(ascendingKeys(g.Args...), false))
	}
	return g.counted(g.Name, Key(g.Args[0]))
}

// total applies a function of the engine to one or two operands. With DISTINCT, the engine keeps the operands of the
// different arguments, and the function is applied to all of them for each result.
func (g *aggregation) total(fn string, gives sqltype.Base, operands ...*Expr) *Expr {
	t := sqltype.Of(gives)
	if !g.Distinct {
		p := Part{Fn: fn, Arg: operands[0], Type: t}
		if len(operands) > 1 {
			p.By = operands[1]
		}
		return g.part(p)
	}
	fold := func(list []tuple) (codecs.Value, error) {
		return aggregates.Fold(fn, func(yield func(x, y codecs.Value) bool) {
			for i := 0; i < len(list) && yield(list[i].values[0], list[i].values[1]); i++ {
			}
		})
	}
	return g.overTuples(fn, tupleOf(ascendingKeys(g.Args...), false, operands...), t, fold)
}

// sum adds up numbers in the widest type of their kind.
func (g *aggregation) sum(x *Expr) *Expr {
	switch x.Type.Base {
	case sqltype.Float4, sqltype.Float8:
		return g.total("float_sum", sqltype.Float8, x)
	case sqltype.Int2, sqltype.Int4:
		return g.total("sum", sqltype.Int8, x)
	}
	return g.total("numeric_sum", sqltype.Numeric, x)
}

func sumOf(g *aggregation) *Expr {
	if g.gives.Is(sqltype.Interval) {
		return g.ofIntervals(temporal.Sum)
	}
	return g.cast(g.sum(g.Args[0]), g.gives.Base)
}

func averageOf(g *aggregation) *Expr {
	if g.gives.Is(sqltype.Interval) {
		return g.ofIntervals(temporal.Mean)
	}
	return g.call("/", g.cast(g.sum(g.Args[0]), g.gives.Base), g.count(g.Args[0]))
}

func (g *aggregation) ofIntervals(finish unary) *Expr {
	eval := func(summands codecs.Value) (codecs.Value, error) {
		v, err := finish(summands)
		if err != nil {
			return v, sqlstate.Errorf(sqlstate.DatetimeFieldOverflow, "interval out of range")
		}
		return v, nil
	}
	return newCall(function{name: "interval_" + g.Name, eval: unary(eval)}, g.gives,
		g.sum(standIn("summand of", g.Args[0], infallible(temporal.Summand), sqltype.Of(sqltype.Numeric))))
}

func bitsOf(g *aggregation) *Expr {
	g.Distinct = g.Distinct && g.Name == "bit_xor" // the others ignore repetitions anyway
	return g.total(strings.Replace(g.Name, "every", "bool_and", 1), g.gives.Base, g.Args[0])
}

// freedom returns the divisor of a variance or a covariance of n rows, which is null if there are too few.
func (g *aggregation) freedom(n *Expr) *Expr {
	if !strings.HasSuffix(g.Name, "_pop") {
		n = g.call("-", n, Int(1))
	}
	return g.call("nullif", n, Int(0))
}

func exactVarianceOf(g *aggregation) *Expr {
	x, wider := g.Args[0], sqltype.Numeric
	if x.Type.Base < sqltype.Int8 {
		wider = sqltype.Int8
	}
	n, sum, squares := g.count(x), g.cast(g.sum(x), sqltype.Numeric), g.sum(g.call("*", g.cast(x, wider), x))
	variance := g.call("/", g.call("-", g.call("*", n, squares), g.call("*", sum, sum)),
		g.call("*", g.cast(n, sqltype.Numeric), g.freedom(n)))
	root := strings.HasPrefix(g.Name, "stddev")
	return newCall(function{name: g.Name, safe: true, eval: infallible(func(v codecs.Value) codecs.Value {
		switch {
		case !v.IsFinite():
		case sqltype.Digits(v).Sign() == 0: // it has no scale
			return codecs.DecimalValue(decimal.Number{})
		case root:
			return codecs.DecimalValue(rootAtSameScale(sqltype.Digits(v)))
		}
		return v
	})}, g.gives, variance)
}

func rootAtSameScale(n decimal.Number) decimal.Number {
	digits := n.Scale() + 1
	return decimal.FromBig(new(big.Int).Sqrt(n.Shift(2 * digits).Big())).Shift(-digits).Round(n.Scale())
}

// comoment returns the sum of the products of the distances of x and y from their means.
func (g *aggregation) comoment(x, y *Expr) *Expr { return g.total("comoment", sqltype.Float8, x, y) }

// squares is comoment of x with itself. That may be just below 0 if squares have underflowed.
func (g *aggregation) squares(x *Expr) *Expr {
	return standIn("not negative", g.comoment(x, x), infallible(func(v codecs.Value) codecs.Value {
		return codecs.FloatValue(max(0, v.AsFloat()))
	}), x.Type)
}

// formula computes a float from numbers. Unlike the operators, it does not fail if a step overflows or underflows.
func (g *aggregation) formula(compute func(x []float64) float64, operands ...*Expr) *Expr {
	eval := func(_ *dataflow.Batch, args []codecs.Value) (codecs.Value, error) {
		x := make([]float64, len(args))
		for i, v := range args {
			x[i] = v.AsFloat()
		}
		return codecs.FloatValue(compute(x)), nil
	}
	return newCall(function{name: g.Name, eval: many(eval), safe: true}, g.gives, operands...)
}

func (g *aggregation) ratio(a, b *Expr) *Expr {
	return g.formula(func(x []float64) float64 { return x[0] / x[1] }, a, b)
}

func floatVarianceOf(g *aggregation) *Expr {
	variance := g.ratio(g.squares(g.Args[0]), g.freedom(g.count(g.Args[0])))
	if strings.HasPrefix(g.Name, "stddev") {
		return g.call("sqrt", variance)
	}
	return variance
}

func regressionOf(g *aggregation) *Expr {
	y, x := g.Args[0], g.Args[1]
	g.skipNulls(y, x)
	varying := func(e *Expr) *Expr { return g.call("nullif", g.squares(e), Int(0)) }
	switch g.Name {
	case "regr_count":
		return g.count(nil)
	case "regr_avgx":
		return g.ratio(g.sum(x), g.count(nil))
	case "regr_avgy":
		return g.ratio(g.sum(y), g.count(nil))
	case "regr_sxx":
		return g.squares(x)
	case "regr_syy":
		return g.squares(y)
	case "regr_sxy":
		return g.comoment(x, y)
	case "regr_slope":
		return g.ratio(g.comoment(x, y), varying(x))
	case "regr_intercept":
		return g.formula(func(s []float64) float64 { return (s[0] - s[1]*s[2]/s[3]) / s[4] },
			g.sum(y), g.sum(x), g.comoment(x, y), varying(x), g.count(nil))
	case "regr_r2":
		return g.formula(func(s []float64) float64 {
			if s[2] == 0 { // a horizontal line fits exactly
				return 1
			}
			return s[0] * s[0] / (s[1] * s[2])
		}, g.comoment(x, y), varying(x), g.squares(y))
	case "corr":
		return g.formula(func(s []float64) float64 { return s[0] / math.Sqrt(s[1]*s[2]) },
			g.comoment(x, y), varying(x), varying(y))
	}
	return g.ratio(g.comoment(x, y), g.freedom(g.count(nil)))
}
