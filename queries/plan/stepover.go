package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/operators/over"
	"leat/operators/stages"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/relation"
	"leat/queries/spec"
)

// overStep is the step of a relation.Over. Its stage always has a single source that reads other stages. So the result
// columns of the calls come after all input columns.
type overStep struct {
	id        string
	input     *relation.Node
	key       []int // the key columns, if the input is a table
	partition []*expr.Expr
	order     []sortKey
	calls     []overCall
}

type sortKey struct {
	relation.SortKey
	rank *expr.Expr
}

// overCall is a relation.OverCall whose expressions, including those in Aggregate, refer to columns by number.
type overCall struct {
	relation.OverCall
	column int
	args   []*expr.Expr
	bounds [2]*expr.Expr // for a RANGE frame over a table, the sort keys at which it begins and ends
}

func (s *stage) layOutOver(op relation.Over, n *relation.Node) {
	o := &overStep{input: n.Inputs[0]}
	if o.input.IsTable() {
		o.key = s.columns.all(o.input.Key)
	} else {
		s.storesRows = true
	}
	for _, e := range op.Partition {
		o.partition = append(o.partition, s.columns.expr(e).Key())
	}
	for _, k := range op.Order {
		o.order = append(o.order, sortKey{k, rank(s.columns.expr(k.Expr), k.ByTime)})
	}
	regular := *o
	for _, c := range op.Calls {
		call, place := overCall{OverCall: c}, s.columns.inputs(c.Scope)
		a := &call.Aggregate
		a.Arg, a.By, a.Filter = a.Arg.WithColumns(place), a.By.WithColumns(place), a.Filter.WithColumns(place)
		for _, e := range c.Args {
			call.args = append(call.args, s.columns.expr(e))
		}
		for side, b := range []relation.FrameBound{c.Frame.Start, c.Frame.End} {
			if b.Value.Tree == nil || !c.HasFrame() || !o.input.IsTable() {
				continue
			}
			call.bounds[side] = s.columns.expr(b.Value).Rank()
			if b.Irregular {
				call.bounds[side] = regular.furthest(call.bounds[side], s.columns)
			}
		}
		o.calls = append(o.calls, call)
	}
	for i, c := range op.Calls {
		o.calls[i].column = s.columns.define(c.Column, "over "+c.Name)
	}
	if regular.calls != nil {
		s.addOver(&regular)
	}
	s.addOver(o)
}

// furthest adds a call that computes the running maximum of bound (the minimum in descending order), and returns its
// column. Rows whose sort key is null get a partition of their own, so that their bound stays null.
func (o *overStep) furthest(bound *expr.Expr, in *columns) *expr.Expr {
	if o.calls == nil {
		o.partition = append(slices.Clip(o.partition), o.order[0].rank.NullTest())
	}
	c := overCall{column: in.add(codecs.Path{}, "furthest "+bound.String())}
	c.Name, c.Aggregate, c.Frame.End.Kind = "bound", expr.Aggregate{Fn: "max", Arg: bound}, relation.CurrentRow
	if o.order[0].Descending {
		c.Aggregate.Fn = "min"
	}
	o.calls = append(o.calls, c)
	return expr.Column(c.column, bound.String(), expr.KindAny)
}

func (s *stage) addOver(o *overStep) {
	o.id, s.overs, s.steps = "over", append(s.overs, o), append(s.steps, o)
	if len(s.overs) > 1 {
		o.id = fmt.Sprint("over_", len(s.overs))
	}
}

// aheadMs returns how far event time must advance past a stream's row until all of the row's frames are complete.
func (o *overStep) aheadMs() (ms int64) {
	for _, c := range o.calls {
		if end := c.Frame.End; !o.input.IsTable() && c.HasFrame() && end.Kind == relation.Following {
			ms = max(ms, end.Offset)
		}
	}
	return ms
}

// inputNames returns the names of the columns that the rows have before the step.
func (o *overStep) inputNames(s *stage) []string {
	return slices.Clip(s.ungroupedColumns()[:s.layout.at(o.calls[0].column)])
}

func (o *overStep) build(b *builder) error {
	c := over.Config{Names: o.inputNames(b.stage)}
	if o.input.Order == relation.Partitioned {
		b.add("over", "in the order of event times", stages.NewMerge(c.Names))
		b.laneCount = 0
	}
	for _, e := range o.partition {
		c.Partition = append(c.Partition, b.layout.value(e))
	}
	for i := range o.calls {
		c.Calls, c.Names = append(c.Calls, o.calls[i].operator(b.layout)), append(c.Names, o.calls[i].Name)
	}
	if !o.input.IsTable() {
		op, err := over.NewStream(c)
		if err != nil {
			return err
		}
		b.add("over", o.title(), op)
		if !op.Expires() {
			b.Endless = append(b.Endless, b.last)
		}
		return nil
	}
	var order []over.SortKey
	for _, k := range o.order {
		order = append(order, over.SortKey{Expr: b.layout.value(k.rank), Descending: k.Descending, NullsFirst: k.NullsFirst})
	}
	op, err := over.NewTable(c, order, b.layout.all(o.key))
	if err != nil {
		return err
	}
	b.add("over", o.title(), op)
	b.Endless = append(b.Endless, b.last)
	return nil
}

var overFunctions = map[string]over.Function{
	"": over.Aggregate, "row_number": over.RowNumber, "rank": over.Rank, "dense_rank": over.DenseRank,
	"percent_rank": over.PercentRank, "cume_dist": over.CumeDist, "ntile": over.Ntile, "lag": over.Lag, "lead": over.Lead,
	"first_value": over.NthValue, "nth_value": over.NthValue, "last_value": over.LastValue,
}

// operator converts the call for package over, whose frame units and exclusions have the same numeric values.
func (c *overCall) operator(l layout) over.Call {
	call := over.Call{Function: overFunctions[c.Function], Text: c.callText(), Frame: over.Frame{
		Unit: over.Unit(c.Frame.Unit), Exclude: over.Exclusion(c.Frame.Exclude),
		Start: l.bound(c.Frame.Start, c.bounds[0]), End: l.bound(c.Frame.End, c.bounds[1]),
	}}
	a := c.Aggregate
	switch {
	case call.Function == over.Aggregate:
		a.Arg, a.By, a.Filter = l.expr(a.Arg), l.expr(a.By), l.expr(a.Filter)
		call.Aggregate = a.Spec()
	case call.Function == over.Ntile:
		call.N = l.value(c.args[0])
	case len(c.args) > 0:
		n, constant := c.Distance()
		call.Value, call.Distance = l.value(c.args[0]), n
		if !constant || n < 1 && call.Function == over.NthValue {
			call.N = l.value(c.args[1])
		}
		if len(c.args) > 2 {
			call.Default = l.value(c.args[2])
		}
	}
	return call
}

func (l layout) bound(b relation.FrameBound, value *expr.Expr) over.Bound {
	switch {
	case value != nil:
		return over.Bound{Value: l.value(value)}
	case b.Kind == relation.Preceding:
		return over.Bound{Offset: -b.Offset}
	case b.Kind == relation.Following:
		return over.Bound{Offset: b.Offset}
	}
	return over.Bound{Unbounded: b.Kind != relation.CurrentRow}
}

func exprTexts(list []*expr.Expr) (texts []string) {
	for _, e := range list {
		texts = append(texts, e.String())
	}
	return texts
}

// title describes the partitions and their order.
func (o *overStep) title() string {
	var order []string
	for i, k := range o.order {
		order = append(order, k.rank.String())
		if k.Descending {
			order[i] += " descending"
		}
		if k.NullsFirst {
			order[i] += " nulls first"
		}
	}
	text := "all rows"
	if o.partition != nil {
		text = "the rows per " + strings.Join(exprTexts(o.partition), ", ")
	}
	if order != nil || !o.input.IsTable() {
		text += " by " + cmp.Or(strings.Join(order, ", "), "event time")
	}
	return text
}

func (c *overCall) callText() string {
	if c.Function == "" {
		return aggregateText(&c.Aggregate)
	}
	return c.Function + "(" + strings.Join(exprTexts(c.args), ", ") + ")"
}

// frameText returns the frame in SQL syntax.
func (c *overCall) frameText() string {
	var bounds [2]string
	for side, b := range []relation.FrameBound{c.Frame.Start, c.Frame.End} {
		offset := fmt.Sprint(b.Offset)
		if c.Frame.Unit == relation.FrameRange {
			offset = spec.FormatDuration(b.Offset)
		}
		bounds[side] = [...]string{
			"unbounded preceding", offset + " preceding", "current row", offset + " following", "unbounded following",
		}[b.Kind]
		if c.bounds[side] != nil {
			bounds[side] = c.bounds[side].String()
		}
	}
	return fmt.Sprintf("%s between %s and %s%s", [...]string{"range", "rows", "groups"}[c.Frame.Unit], bounds[0],
		bounds[1], [...]string{"", " exclude current row", " exclude group", " exclude ties"}[c.Frame.Exclude])
}

func (o *overStep) members() (lines []string) {
	for i := range o.calls {
		c := &o.calls[i]
		lines = append(lines, quoteName(c.Name)+" = "+c.callText())
		if c.HasFrame() {
			lines[i] += " " + c.frameText()
		}
	}
	return lines
}

func (o *overStep) nodes(*stage) []explain.Node {
	return []explain.Node{{ID: o.id, Kind: "over", Text: o.title() + ": " + strings.Join(o.members(), ", ")}}
}

func (o *overStep) text(*stage) []string {
	return append([]string{"over " + o.title()}, o.members()...)
}
