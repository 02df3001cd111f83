package scalar

import (
	"cmp"
	"slices"
	"strings"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// AggregateCall is a call of an aggregate function as it is written.
type AggregateCall struct {
	Name                        string
	Args                        []*Expr
	Star, Distinct, WithinGroup bool
	Order                       []SortKey
	Filter                      *Expr // a boolean; nil = all rows
}

// Aggregate is an aggregate of SQL as at least one aggregate of the engine, and an expression over their results. For
// example, an average is a sum divided by a count.
type Aggregate struct {
	Parts  []Part
	Result func(parts []*Expr) *Expr
}

// Part is a call of a function of package aggregates. Rows can be retracted from it.
type Part struct {
	Fn              string
	Arg, By, Filter *Expr // each may be nil
	Param           int64
	Type            sqltype.Type // of its results, which need no Decode
	Empty           codecs.Value // its result over no rows
	// Whole identifies the one aggregate that the part belongs to. It is 0 for a part that aggregates may share.
	Whole int
}

// Equal reports whether two parts are the same call.
func (p Part) Equal(other Part) bool {
	return p.Fn == other.Fn && p.Param == other.Param && p.Type == other.Type && p.Arg.Equal(other.Arg) &&
		p.By.Equal(other.By) && p.Filter.Equal(other.Filter) && p.Whole == other.Whole
}

// Compile returns the part without a name. number is as for the function Compile.
func (p Part) Compile(number func(ColumnID) int) expr.Aggregate {
	return expr.Aggregate{Fn: p.Fn, Param: p.Param, Arg: Compile(p.Arg, number), By: Compile(p.By, number),
		Filter: Compile(p.Filter, number)}
}

// The evaluators of aggregateFunctions. Each adds parts to an aggregation, and returns the expression over them.
type (
	// unordered is for functions whose result does not depend on ORDER BY.
	unordered func(*aggregation) *Expr
	// ordered is for functions that list their values.
	ordered func(*aggregation) *Expr
	// withinGroup is for functions whose last argument is written in WITHIN GROUP (ORDER BY …).
	withinGroup func(*aggregation) *Expr
)

func (unordered) isEvaluator()   {}
func (ordered) isEvaluator()     {}
func (withinGroup) isEvaluator() {}

func aggregateSignatures(name string) (all []*signature) {
	for i := range aggregateFunctions {
		if f := &aggregateFunctions[i]; strings.Contains(f.name, name) && slices.Contains(strings.Fields(f.name), name) {
			all = append(all, f.signatures()...)
		}
	}
	return all
}

// IsAggregate reports whether a name is that of an aggregate function.
func IsAggregate(name string) bool { return aggregateSignatures(name) != nil }

// DependsOnOrder reports whether a name is that of an aggregate function that lists its values. Without Order, those
// of a stream are listed by event time, and those of a table in an order that depends only on the values.
func DependsOnOrder(name string) bool { return isAggregateOf[ordered](name) }

func isAggregateOf[E evaluator](name string) bool {
	return slices.ContainsFunc(aggregateSignatures(name), func(s *signature) bool {
		_, is := s.fn.eval.(E)
		return is
	})
}

// CallAggregate resolves a call of an aggregate function.
func CallAggregate(c AggregateCall) (*Aggregate, error) {
	if err := c.checkForm(); err != nil {
		return nil, err
	}
	g, candidates := &aggregation{AggregateCall: c}, aggregateSignatures(c.Name)
	for i := 0; c.WithinGroup && i < len(c.Order); i++ {
		g.Args = append(slices.Clip(g.Args), c.Order[i].Expr)
	}
	call, err := resolve(c.Name, candidates, g.Args)
	if err != nil {
		return nil, explained(err, c.Name, candidates)
	}
	if c.Distinct && g.Args[0].Type.Base == sqltype.Interval && call.Args[0].Type.Base == sqltype.Text {
		return nil, onlyInDefaultStyle(c.Name + "(DISTINCT interval)") // equal intervals may have different texts
	}
	g.Args, g.gives = call.Args, call.Type
	var result *Expr
	switch build := call.fn.eval.(type) {
	case unordered:
		result = build(g)
	case ordered:
		result = build(g)
	case withinGroup:
		result = build(g)
	}
	if g.err != nil {
		return nil, g.err
	}
	if len(g.parts) == 0 { // the result is a constant
		g.count(nil)
	}
	return &Aggregate{Parts: g.parts, Result: func(parts []*Expr) *Expr {
		return result.Replace(func(e *Expr) *Expr {
			if e.Op == OpColumn {
				return parts[e.Column]
			}
			return nil
		})
	}}, nil
}

func (c *AggregateCall) checkForm() error {
	isNoArgument := func(k SortKey) bool { return !slices.ContainsFunc(c.Args, k.Expr.Equal) }
	switch needsGroup := isAggregateOf[withinGroup](c.Name); {
	case needsGroup && !c.WithinGroup:
		return sqlstate.Errorf(sqlstate.WrongObjectType, "WITHIN GROUP is required for ordered-set aggregate %s", c.Name).
			WithHint("Name the values after the call, with WITHIN GROUP (ORDER BY x).")
	case c.WithinGroup && slices.Contains([]string{"rank", "dense_rank", "percent_rank", "cume_dist"}, c.Name):
		return sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s() WITHIN GROUP is not supported", c.Name).
			WithHint("Count the rows before the value, as in 1 + count(*) FILTER (WHERE x < 5).")
	case c.WithinGroup && !needsGroup:
		return sqlstate.Errorf(sqlstate.WrongObjectType, "%s is not an ordered-set aggregate, so it cannot have "+
			"WITHIN GROUP", c.Name).WithHint("Put ORDER BY after the last argument.")
	case c.WithinGroup && len(c.Order) != 1:
		return sqlstate.Errorf(sqlstate.UndefinedFunction, "%s takes one expression in WITHIN GROUP", c.Name)
	case c.Name == "count" && len(c.Args) == 0 && !c.Star:
		return sqlstate.Errorf(sqlstate.WrongObjectType, "count() needs an argument").WithHint("Write count(*).")
	case c.Distinct && slices.ContainsFunc(c.Order, isNoArgument):
		return sqlstate.Errorf(sqlstate.InvalidColumnReference, "in an aggregate with DISTINCT, ORDER BY expressions "+
			"must appear in argument list")
	}
	return nil
}

// aggregation is a resolved call that is being divided into parts. Its Args have the types of the signature. In the
// expression for the result, column i is the result of part i.
type aggregation struct {
	AggregateCall
	gives sqltype.Type
	parts []Part
	err   error // the first one
}

// part returns the result of a part over the rows that pass the filter.
func (g *aggregation) part(p Part) *Expr {
	p.Filter = g.Filter
	if p.Empty.IsNull() {
		p.Empty = codecs.NullValue()
	}
	i := slices.IndexFunc(g.parts, p.Equal)
	if i < 0 {
		i, g.parts = len(g.parts), append(g.parts, p)
	}
	return Column(ColumnID(i), p.Fn, p.Type)
}

// skipNulls leaves out the rows in which one of some expressions is null. It has to be called before part.
func (g *aggregation) skipNulls(list ...*Expr) {
	for _, e := range list {
		g.Filter = And(cmp.Or(g.Filter, Bool(true)), Not(IsNull(e)))
	}
}

// checked notes an error, and returns a null in place of the expression then.
func (g *aggregation) checked(e *Expr, err error) *Expr {
	if err != nil {
		g.err = cmp.Or(g.err, err)
		return Null(g.gives)
	}
	return e
}

func (g *aggregation) call(name string, args ...*Expr) *Expr { return g.checked(Call(name, args...)) }

func (g *aggregation) cast(e *Expr, to sqltype.Base) *Expr { return g.checked(Cast(e, sqltype.Of(to))) }
