package logical

import (
	"slices"

	"leat/codecs"
	"leat/queries/relation"
	"leat/queries/sql/scalar"
)

// Output is a column with the expression that computes it from the input of its node.
type Output struct{ Column, Expr *scalar.Expr }

// Pass returns the outputs that pass on some columns as they are.
func Pass(columns []*scalar.Expr) []Output {
	return each(columns, func(c *scalar.Expr) Output { return Output{c, c} })
}

func columnsOf(list []Output) []*scalar.Expr {
	return each(list, func(o Output) *scalar.Expr { return o.Column })
}

func valuesOf(list []Output) []*scalar.Expr {
	return each(list, func(o Output) *scalar.Expr { return o.Expr })
}

// Scan reads a table.
type Scan struct {
	Use
	Alias   string         // its name in the statement
	Columns []*scalar.Expr // by column of the table
	// AsOf is the time in the left row of the join that reads a Versioned table. A version is valid for at most TTLMs.
	AsOf  *scalar.Expr
	TTLMs int64
	At    int // the offset of the name in the statement
}

func (s Scan) columns([]*Node) []*scalar.Expr { return s.Columns }
func (s Scan) rewrite(mapping) Op             { return s }

// IsProbed reports whether a node is a table that can only be the right side of a join, and is read by key.
func (n *Node) IsProbed() bool {
	s, is := n.Op.(Scan)
	return is && (s.Versioned || s.Table.Namespace != "")
}

// Values has constant rows.
type Values struct {
	Columns []*scalar.Expr
	Rows    [][]codecs.Value
}

func (v Values) columns([]*Node) []*scalar.Expr { return v.Columns }
func (v Values) rewrite(mapping) Op             { return v }

// IsUnit reports whether a node has one row without columns.
func (n *Node) IsUnit() bool {
	v, is := n.Op.(Values)
	return is && len(v.Rows) == 1 && len(v.Columns) == 0
}

// Share passes on the rows of its input, which are computed once for all of its readers.
type Share struct {
	// Fence keeps the node even if it has only one reader, so that no filter is pushed below it.
	Fence bool
	// Outer marks the left input of the join to a guarded subquery. The right input reads these rows only to learn for
	// which of them it is needed, so a filter on the left input may apply to both.
	Outer bool
}

func (Share) columns(in []*Node) []*scalar.Expr { return in[0].Columns }
func (s Share) rewrite(mapping) Op              { return s }

// Filter keeps the rows for which all conditions are true. They are tested in order.
type Filter struct{ Conditions []*scalar.Expr }

func (Filter) columns(in []*Node) []*scalar.Expr { return in[0].Columns }
func (f Filter) rewrite(m mapping) Op            { return Filter{each(f.Conditions, m)} }

// Project computes a row from each row.
type Project struct{ Outputs []Output }

func (p Project) columns([]*Node) []*scalar.Expr { return columnsOf(p.Outputs) }
func (p Project) rewrite(m mapping) Op           { return Project{m.outputs(p.Outputs)} }

// Join combines the rows of two inputs, neither of which reads the columns of the other. It is never a right join.
type Join struct {
	Type       relation.JoinType
	Conditions []*scalar.Expr
	Reach      *relation.Reach // nil unless it joins streams in event time
	TimeBounds int             // how many of Conditions only state a bound of Reach more exactly
}

func (j Join) columns(in []*Node) []*scalar.Expr {
	if j.Type.Filters() {
		return in[0].Columns
	}
	return slices.Concat(in[0].Columns, in[1].Columns)
}

func (j Join) rewrite(m mapping) Op {
	j.Conditions = each(j.Conditions, m)
	return j
}

// Union has the rows of all inputs. Their columns are matched by position.
type Union struct {
	Columns []*scalar.Expr
	// InEventTime means that the inputs are streams, and that the output has to be one too.
	InEventTime bool
}

func (u Union) columns([]*Node) []*scalar.Expr { return u.Columns }
func (u Union) rewrite(mapping) Op             { return u }

// Aggregate makes a row of each group.
type Aggregate struct {
	Keys  []Output
	Calls []Call
	// Total means that there are no keys, and that there is a row even if the input has none. Optimize removes it.
	Total bool
	// Window is nil unless the groups are those of windows in event time. Bounds then are the columns with the start and
	// the end, in milliseconds.
	Window *relation.Window
	Bounds []*scalar.Expr
}

// Call is a column with the result of an aggregate function of the engine.
type Call struct {
	Column *scalar.Expr
	scalar.Part
}

func (a Aggregate) columns([]*Node) []*scalar.Expr {
	return slices.Concat(columnsOf(a.Keys), each(a.Calls, func(c Call) *scalar.Expr { return c.Column }), a.Bounds)
}

func (a Aggregate) rewrite(m mapping) Op {
	a.Keys, a.Calls = m.outputs(a.Keys), each(a.Calls, m.call)
	return a
}

// Sorting divides rows into partitions, and sorts those of each.
type Sorting struct {
	Partition []*scalar.Expr
	Order     []scalar.SortKey
}

// TopN keeps Limit rows of each partition, after skipping Offset rows.
type TopN struct {
	Sorting
	Limit, Offset int64
	Ties          bool             // it also keeps the rows that equal the last one
	Window        *relation.Window // if it is set, the rows of each tumbling window in event time are ranked by themselves
}

func (TopN) columns(in []*Node) []*scalar.Expr { return in[0].Columns }

func (t TopN) rewrite(m mapping) Op {
	t.Sorting = m.sorting(t.Sorting)
	return t
}

// Over adds the results of window functions.
type Over struct {
	Sorting
	Calls []OverCall
	// InEventTime means that the input is a stream, and that Order is its event time.
	InEventTime bool
}

// OverCall is a column with the result of a window function.
type OverCall struct {
	Call
	Function string // see relation.OverCall; "" for the aggregate in Call
	Args     []*scalar.Expr
	// Frame lacks the values of the bounds of a range, which are in Range. The Offset of such a bound is in milliseconds,
	// or -1 if it cannot be said in these. Until UseEventTime, that of an integer key is in the unit of the key.
	Frame relation.Frame
	Range [2]*scalar.Expr
}

func (o Over) columns(in []*Node) []*scalar.Expr {
	return slices.Concat(in[0].Columns, each(o.Calls, func(c OverCall) *scalar.Expr { return c.Column }))
}

func (o Over) rewrite(m mapping) Op {
	o.Sorting, o.Calls = m.sorting(o.Sorting), each(o.Calls, func(c OverCall) OverCall {
		c.Call, c.Args = m.call(c.Call), each(c.Args, m)
		c.Range = [2]*scalar.Expr{m.optional(c.Range[0]), m.optional(c.Range[1])}
		return c
	})
	return o
}

// Expand repeats each row for each element of Array or, if that is nil, Count times.
type Expand struct {
	Array, Count     *scalar.Expr
	Element, Ordinal *scalar.Expr // the columns that it adds
	// Long means that one row may give more rows than a record of a stream can, so the input is read as a table.
	// UseEventTime clears it for rows that have to keep their event times.
	Long bool
}

func (e Expand) columns(in []*Node) []*scalar.Expr {
	return append(slices.Clip(in[0].Columns), e.Element, e.Ordinal)
}

func (e Expand) rewrite(m mapping) Op {
	e.Array, e.Count = m.optional(e.Array), m.optional(e.Count)
	return e
}

// Windows makes a row for each window of time that contains a row, and adds its bounds. UseEventTime removes it.
type Windows struct {
	Window     relation.Window
	Time       *scalar.Expr    // a timestamp, or an integer in Unit
	Unit       codecs.TimeUnit // see UnitOf
	Partition  []*scalar.Expr  // the keys of sessions
	Start, End *scalar.Expr    // the columns that it adds; they have the type and the unit of Time
}

func (w Windows) columns(in []*Node) []*scalar.Expr {
	return append(slices.Clip(in[0].Columns), w.Start, w.End)
}

func (w Windows) rewrite(m mapping) Op {
	w.Time, w.Partition = m(w.Time), each(w.Partition, m)
	return w
}

// Rewrite returns an operation with other expressions over its inputs.
func Rewrite[T Op](op T, f func(*scalar.Expr) *scalar.Expr) T { return op.rewrite(f).(T) }
