package relation

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr"
)

// Over adds the values of window functions to each row, with the semantics of Postgres. The rows keep their key.
//
// Over a table, rows that are equal in Order are in the order of their keys. Over a stream, Order is empty, the rows
// are in the order of their event times, and the output is a stream. See FitsStream.
type Over struct {
	Partition []Expr
	Order     []SortKey
	Calls     []OverCall
}

// SortKey is a value by which the rows of a partition are sorted.
type SortKey struct {
	Expr                   Expr
	Descending, NullsFirst bool
	// ByTime sorts the times in text by value, see expr.Expr.TimeRank.
	ByTime bool
}

// OverCall is a column with the result of a window function.
type OverCall struct {
	Column
	// Function is row_number, rank, dense_rank, percent_rank, cume_dist, ntile, lag, lead, first_value, last_value or
	// nth_value, with the Args that it has in Postgres. It is "" for Aggregate.
	Function  string
	Args      []Expr
	Aggregate expr.Aggregate
	Scope     Expr  // as in Call
	Frame     Frame // is ignored unless HasFrame
}

// Frame says which rows of its partition a function reads for a row.
type Frame struct {
	Unit       FrameUnit
	Start, End FrameBound
	Exclude    Exclusion
}

// FrameUnit is what the offsets of a Frame count.
type FrameUnit uint8

// The units of frames. Rows that are equal in the order are peers, and form a group.
const (
	FrameRange FrameUnit = iota
	FrameRows
	FrameGroups
)

// FrameBound is the first or the last row of a Frame.
type FrameBound struct {
	Kind BoundKind
	// Offset is the distance of Preceding and Following: rows, groups, or milliseconds in a range over a stream. It is not
	// negative.
	Offset int64
	// Value replaces Offset in a range over a table. It is the row's value of the only SortKey with the offset applied.
	Value Expr
	// Irregular means that Value may go back from one row to the next. A month before March 30 at 23:00 is later than a
	// month before March 31 at 01:00. As in Postgres, the bound then stays where it was.
	Irregular bool
}

// BoundKind says where a FrameBound is in relation to the current row.
type BoundKind uint8

// The kinds of bounds, in the order of the rows.
const (
	UnboundedPreceding BoundKind = iota
	Preceding
	CurrentRow
	Following
	UnboundedFollowing
)

// Exclusion says which rows between the bounds are not in a Frame.
type Exclusion uint8

// The exclusions. ExcludeTies leaves out the peers of the current row, but not that row.
const (
	ExcludeNone Exclusion = iota
	ExcludeCurrentRow
	ExcludeGroup
	ExcludeTies
)

// HasFrame reports whether the result depends on Frame.
func (c OverCall) HasFrame() bool {
	return slices.Contains([]string{"", "first_value", "last_value", "nth_value"}, c.Function)
}

// Distance returns the second argument of lag, lead or nth_value, which is 1 if there is none. constant is false unless
// it is the same integer for all rows.
func (c OverCall) Distance() (n int64, constant bool) {
	if len(c.Args) < 2 {
		return 1, true
	}
	v, constant := c.Args[1].Tree.IsLiteral()
	return v.Int(), constant && v.Kind == codecs.Int
}

// FitsStream reports whether all calls are possible over a stream.
func (o Over) FitsStream() bool {
	return !slices.ContainsFunc(o.Calls, func(c OverCall) bool { return !c.FitsStream() })
}

// FitsStream reports whether a watermark can tell that the result for a row is final, and whether it is known which
// earlier rows are still needed.
func (c OverCall) FitsStream() bool {
	n, constant := c.Distance()
	switch c.Function {
	case "row_number", "rank", "dense_rank":
		return true
	case "lag":
		return constant && n >= 0
	case "lead":
		return constant && n <= 0
	}
	f := c.Frame
	return c.HasFrame() && constant && !f.Start.Irregular && !f.End.Irregular &&
		(f.End.Kind <= CurrentRow || f.End.Kind == Following && f.Unit == FrameRange)
}

func (Over) facts() Facts { return Facts{CrossesWindows: true} }

func (o Over) derive(inputs []*Node) Properties {
	in := inputs[0]
	var columns []Column
	for _, c := range o.Calls {
		columns = append(columns, c.with(c.valuesOver(in)))
	}
	p := in.adding(columns...)
	p.Order = p.Order.released()
	if in.IsTable() {
		p.Changes, p.Consolidated = Retract, false
	}
	return p
}

// valuesOver describes the results of the call.
func (c OverCall) valuesOver(in *Node) computedValues {
	number := func(k expr.Kinds) computedValues { return in.computed(codecs.ScalarType(k.Set()), k, codecs.Path{}) }
	switch c.Function {
	case "":
		return in.computed(c.Aggregate.Type(), c.Aggregate.Kinds(), c.Aggregate.Arg.Field())
	case "row_number", "rank", "dense_rank":
		return number(expr.KindInt)
	case "ntile":
		return number(expr.KindInt | expr.KindNull)
	case "percent_rank", "cume_dist":
		return number(expr.KindFloat)
	}
	v := in.valuesOf(c.Args[0].Tree)
	if len(c.Args) > 2 {
		otherwise := in.valuesOf(c.Args[2].Tree)
		v.Of, v.Kinds = v.Of.Merged(otherwise.Of), v.Kinds|otherwise.Kinds
	}
	return computedValues{Type: v.OrNull()}
}
