package logical

import (
	"slices"

	"leat/codecs"
	"leat/queries/relation"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqlstate"
	"leat/queries/sql/sqltype"
)

// Planner makes the nodes and the columns of one statement. The zero value is ready to use, and a copy continues
// independently. Its methods may call Refuse.
type Planner struct {
	UnrankedComparisons bool // the caller does not apply RankComparisons

	Session    *scalar.Session // nil for the default settings
	lastColumn scalar.ColumnID
	work       int
}

// maxWork bounds the time and the memory of planning. A unit is a column or a node of an expression that is looked at.
const maxWork = 4_000_000

// nodeWork is the work for a node without its columns and expressions.
const nodeWork = 100

// Spend counts work, and refuses a statement that needs too much of it.
func (p *Planner) Spend(work int) {
	if p.work += work; p.work > maxWork {
		Refuse(TooComplex("the statement is too complex to plan"))
	}
}

// TooComplex returns the error for a statement that exceeds a limit of the planner.
func TooComplex(format string, args ...any) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.StatementTooComplex, format, args...).
		WithHint("Make a materialized view of a part of the statement, and read that.")
}

// refusal is the value of the panic with which Refuse leaves the recursion of planning.
type refusal struct{ err error }

// Refuse ends the planning of a statement. A caller must have deferred Recover.
func Refuse(err error) { panic(refusal{err}) }

// Must returns a value, or calls Refuse with its error.
func Must[T any](value T, err error) T {
	if err != nil {
		Refuse(err)
	}
	return value
}

// Recover is deferred to receive the error of Refuse. Other panics continue.
func Recover(err *error) {
	switch p := recover().(type) {
	case nil:
	case refusal:
		*err = p.err
	default:
		panic(p)
	}
}

// Column returns a column with a new ID.
func (p *Planner) Column(name string, t sqltype.Type) *scalar.Expr {
	p.lastColumn++
	return p.Session.Mark(scalar.Column(p.lastColumn, name, t))
}

// Output returns a new column with the values of an expression.
func (p *Planner) Output(e *scalar.Expr) Output {
	if e.Op == scalar.OpColumn {
		return Output{p.Column(e.Name, e.Type), e}
	}
	return Output{p.Column("value", e.Type), e}
}

// New returns the node that applies an operation to its inputs.
func (p *Planner) New(op Op, inputs ...*Node) *Node {
	n := &Node{Op: op, Inputs: inputs, Columns: op.columns(inputs)}
	p.Spend(nodeWork + len(n.Columns))
	op.rewrite(func(e *scalar.Expr) *scalar.Expr {
		p.Spend(e.Size())
		return e
	})
	n.Has, n.Free = Reads(n.Columns...), reads(op)
	for _, in := range inputs {
		n.Free = n.Free.without(in.Has)
	}
	for _, in := range inputs {
		n.Free = n.Free.with(in.Free)
	}
	return n
}

// withInputs returns a node with the operation of n. It is n itself if the inputs are the same.
func (p *Planner) withInputs(n *Node, inputs ...*Node) *Node {
	if slices.Equal(inputs, n.Inputs) {
		return n
	}
	return p.New(n.Op, inputs...)
}

// transform rewrites a tree from its leaves up. f gets each node as it was, and with its new inputs.
func (p *Planner) transform(root *Node, f func(old, n *Node) *Node) *Node {
	done := map[*Node]*Node{}
	for _, n := range root.Nodes() {
		done[n] = f(n, p.withInputs(n, each(n.Inputs, func(in *Node) *Node { return done[in] })...))
	}
	return done[root]
}

// Unit returns one row without columns.
func (p *Planner) Unit() *Node { return p.New(Values{Rows: [][]codecs.Value{{}}}) }

// Filter returns the rows for which all conditions are true.
func (p *Planner) Filter(in *Node, conditions ...*scalar.Expr) *Node {
	if conditions = conjuncts(conditions...); len(conditions) == 0 {
		return in
	}
	return p.New(Filter{conditions}, in)
}

// Project returns rows with a new column for each expression.
func (p *Planner) Project(in *Node, values ...*scalar.Expr) *Node {
	return p.New(Project{each(values, p.Output)}, in)
}

// Extend adds columns to some rows, or replaces those with the same IDs.
func (p *Planner) Extend(in *Node, outputs ...Output) *Node {
	if len(outputs) == 0 {
		return in
	}
	_, kept := divide(in.Columns, within(Reads(columnsOf(outputs)...)))
	return p.New(Project{append(Pass(kept), outputs...)}, in)
}

// withNulls adds columns that are null in all rows.
func (p *Planner) withNulls(in *Node, columns []*scalar.Expr) *Node {
	return p.Extend(in, each(columns, func(c *scalar.Expr) Output { return Output{c, scalar.Null(c.Type)} })...)
}

// Repeat repeats each row, and returns the column with the number of the copy, from 1.
func (p *Planner) Repeat(in *Node, count *scalar.Expr) (rows *Node, ordinal *scalar.Expr) {
	bigint := sqltype.Of(sqltype.Int8)
	op := Expand{Count: count, Element: p.Column("element", bigint), Ordinal: p.Column("ordinal", bigint)}
	return p.New(op, in), op.Ordinal
}

// AddAggregate adds the parts of an aggregate that a list of calls lacks, and returns its result.
func (p *Planner) AddAggregate(calls *[]Call, a *scalar.Aggregate) *scalar.Expr {
	return a.Result(each(a.Parts, func(part scalar.Part) *scalar.Expr {
		p.Spend(len(*calls))
		at := slices.IndexFunc(*calls, func(c Call) bool { return c.Equal(part) })
		if at < 0 {
			at, *calls = len(*calls), append(*calls, Call{p.Column(part.Fn, part.Type), part})
		}
		return (*calls)[at].Column
	}))
}

// AddSeparately is like AddAggregate, but an aggregate with several parts shares them only with equal aggregates.
func (p *Planner) AddSeparately(calls *[]Call, a *scalar.Aggregate) *scalar.Expr {
	if len(a.Parts) == 1 {
		return p.AddAggregate(calls, a)
	}
	own := scalar.Aggregate{Parts: slices.Clone(a.Parts), Result: a.Result}
	for first := 0; ; { // the parts of an aggregate are neighbours, and Whole is 1 + the index of the first
		p.Spend(len(own.Parts))
		for i := range own.Parts {
			own.Parts[i].Whole = first + 1
		}
		rest, n := (*calls)[first:], 0
		for n < len(rest) && rest[n].Whole == first+1 {
			n++
		}
		if len(rest) == 0 || slices.EqualFunc(rest[:n], own.Parts, Call.Equal) {
			return p.AddAggregate(calls, &own)
		}
		first += max(1, n)
	}
}

// AddCall is like AddAggregate for a function without options. Without arguments it is called with *.
func (p *Planner) AddCall(calls *[]Call, name string, args ...*scalar.Expr) *scalar.Expr {
	c := scalar.AggregateCall{Name: name, Args: args, Star: args == nil}
	return p.AddAggregate(calls, Must(scalar.CallAggregate(c)))
}

// Over adds the results of window functions. Calls with the same sorting share a node.
func (p *Planner) Over(in *Node, op Over) *Node {
	before, is := in.Op.(Over)
	if is && !reads(op).Meets(in.Has.without(in.Inputs[0].Has)) && before.equal(op.Sorting) {
		op.Calls, in = slices.Concat(before.Calls, op.Calls), in.Inputs[0]
	}
	return p.New(op, in)
}

func (s Sorting) equal(other Sorting) bool {
	return slices.EqualFunc(s.Partition, other.Partition, (*scalar.Expr).Equal) &&
		slices.EqualFunc(s.Order, other.Order, func(a, b scalar.SortKey) bool {
			return a.Expr.Equal(b.Expr) && a.Descending == b.Descending && a.NullsFirst == b.NullsFirst
		})
}

// DefaultFrame returns the frame from the first row of a partition to the last peer of the current row.
func DefaultFrame() relation.Frame {
	return relation.Frame{
		Unit:  relation.FrameRange,
		Start: relation.FrameBound{Kind: relation.UnboundedPreceding}, End: relation.FrameBound{Kind: relation.CurrentRow},
	}
}

// Skip drops the first rows in an order.
func (p *Planner) Skip(in *Node, order []scalar.SortKey, rows int64) *Node {
	number := OverCall{Function: "row_number", Frame: DefaultFrame()}
	number.Column = p.Column(number.Function, sqltype.Of(sqltype.Int8))
	in = p.Over(in, Over{Sorting: Sorting{Order: order}, Calls: []OverCall{number}})
	return p.Filter(in, call(">", number.Column, scalar.Int(rows)))
}
