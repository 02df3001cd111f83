package lower

import (
	"cmp"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/internal/suggest"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// overKind adds the values of window functions to each row. The parser has moved all earlier steps to another stage.
var overKind = kind{
	Step: spec.Step{
		Member: spec.Member{
			Name: "over", About: "adds [running totals, moving averages and ranks](over.md)",
			Value: `{ "values": { "${total}": "sum(${})" } }`,
			Inside: []spec.Member{
				{Name: "values", About: "fields that the row gets, each with an aggregate or a window function",
					Value: `{ "${total}": "sum(${})" }`, Gains: true},
				{Name: "per", About: "rows with the same values belong together", Value: `["${}"]`,
					Offers: []string{"@expression"}},
				{Name: "by", About: "the order of the rows of a table; - the greatest first", Value: `"${}"`,
					Offers: []string{"@expression"}},
				{Name: "rows", About: "the last so many rows, or distances like [-3, 3]", Value: `${1:7}`},
				{Name: "range", About: "how far the frame reaches back in the order", Value: `"${1h}"`,
					Offers: []string{"@durations"}},
				{Name: "groups", About: "like rows, for groups of rows that are equal in the order", Value: `${1:7}`},
				{Name: "exclude", About: "leaves rows out of the frame", Value: `"${}"`,
					Offers: []string{"row", "group", "ties"}},
				{Name: "filter", About: "the rows to keep, by their new values", Value: `"${}"`,
					Offers: []string{"@expression"}},
			},
		},
		Read:  func(r *spec.Reader, q *spec.Query, n *spec.Node) any { return r.Overs(q, n) },
		Waits: true,
	},
	lower: func(b *binder, read any) {
		list, _ := read.([]spec.Over)
		for i := range list {
			b.over(&list[i])
		}
	},
}

func (b *binder) over(o *spec.Over) {
	var op relation.Over
	for i := range o.Per {
		op.Partition = append(op.Partition, b.field(b.rows, &o.Per[i]).Expr)
	}
	for _, by := range o.By {
		e := b.field(b.rows, &by.Field).Expr
		op.Order = append(op.Order, relation.SortKey{Expr: e, Descending: by.Descending, ByTime: b.sorts(by.At, e.Tree)})
	}
	frame := o.Frame
	if b.rows.IsTable() && frame.Unit == relation.FrameRange {
		b.rangeOfTable(o, op.Order, &frame)
	}
	for _, v := range o.Values {
		if slices.Contains(b.rows.Members, v.Name) {
			b.Invalid(v.At, "the rows already have a field %q: choose another name", v.Name)
		}
		call := b.overCall(v)
		call.Column, call.Frame = relation.NewColumn(v.Name), frame
		op.Calls = append(op.Calls, call)
	}
	if !b.stage.Flawed && b.Found() == 0 {
		b.checkOver(o, op)
	}
	b.apply(op)
	if o.Filter != nil {
		b.apply(relation.Filter{Condition: b.condition(b.rows, o.Filter, "a filter")})
	}
}

// rangeOfTable sets the values of the bounds of a range. It also adds 0 to the order, so that this has the same type
// where arithmetic converts a value, and fails for the same rows.
func (b *binder) rangeOfTable(o *spec.Over, order []relation.SortKey, frame *relation.Frame) {
	moves := func(at relation.FrameBound) bool {
		return at.Kind == relation.Preceding || at.Kind == relation.Following
	}
	switch {
	case !moves(frame.Start) && !moves(frame.End):
		return
	case len(order) != 1:
		b.Invalid(o.FrameAt, `"range" needs "by" to be a single number or time`)
		return
	case order[0].Expr.Tree == nil:
		return
	}
	by, convert, sign := o.By[0], "", "+"
	if o.HasDuration() {
		convert = "epoch_ms"
	}
	if by.Descending {
		sign = "-"
	}
	shifted := func(distance codecs.Value) relation.Expr {
		text := cmp.Or(by.Expr, expr.PathText(by.Path)) + "\n" // it may end with a comment
		return b.expr(b.rows, by.At, fmt.Sprintf("%s(%s) %s (%s)", convert, text, sign, expr.Literal(distance)))
	}
	order[0].Expr = shifted(codecs.IntValue(0))
	for side, bound := range []*relation.FrameBound{&frame.Start, &frame.End} {
		if moves(*bound) && order[0].Expr.Tree != nil {
			bound.Value = shifted(o.Distances[side])
		}
	}
}

// overCall binds a member of "values". After a problem, the result is an aggregate without a function.
func (b *binder) overCall(v spec.Select) (call relation.OverCall) {
	s, known := b.scope(b.rows), expr.WindowFunctionNames()
	name, args, err := expr.ParseWindowCall(v.Expr, s)
	switch {
	case err != nil:
		b.Invalid(v.At, "%v", err)
	case slices.Contains(known, name):
		call.Function = name
		for _, e := range args {
			b.examine(b.rows, v.At, e)
			call.Args = append(call.Args, s.Expr(e, v.At))
		}
	case expr.AggregateFunction(name) != nil:
		call.Aggregate = b.aggregate(&spec.Aggregate{Name: v.Name, Expr: v.Expr, At: v.At}, s, false)
		call.Scope = s.Expr(nil, v.At)
	case name == "" || expr.IsFunction(name):
		b.Invalid(v.At, `each field of "values" must be a single call like "sum(amount)" or "rank()": compute with it in `+
			`"select"`)
	default:
		b.Invalid(v.At, "%q is neither an aggregate nor a window function%s", name,
			suggest.DidYouMean(name, append(known, expr.AggregateNames()...)))
	}
	return call
}

// checkOver reports what has no meaning, or is not possible for the rows.
func (b *binder) checkOver(o *spec.Over, op relation.Over) {
	n := cmp.Or(o.FrameAt, o.At.Member("exclude"))
	if n != nil && !slices.ContainsFunc(op.Calls, relation.OverCall.HasFrame) {
		b.Invalid(n, "%q has no meaning without an aggregate, first_value, last_value or nth_value", n.Name)
	}
	if b.rows.IsTable() {
		return
	}
	const asTable = `make a table of the rows, with "table" in the source or with "emit": "changes" for groups`
	if o.By != nil {
		b.Invalid(o.At.Member("by"), `the rows of a stream are in the order of their event times: remove "by", or %s`,
			asTable)
		return
	}
	if o.Distances[0].Kind == codecs.Float || o.Distances[1].Kind == codecs.Float {
		b.Invalid(o.FrameAt, `over a stream, "range" must be a duration like "1h"`)
	}
	expires := o.Frame.Unit == relation.FrameRange && o.Frame.Start.Kind != relation.UnboundedPreceding
	for i, c := range op.Calls {
		expires = expires && c.HasFrame()
		if !c.FitsStream() {
			b.Invalid(o.Values[i].At, `%s may depend on any later row of a stream: look ahead only by a "range" like `+
				`[0, "1h"], or %s`, o.Values[i].Expr, asTable)
		}
	}
	limited := b.root == nil || b.root.Limited || b.root.MaxStateBytes != 0 || b.root.MaxDiskBytes != 0
	if !expires && o.Per != nil && !limited {
		o.RefuseEndless(b.Reporter)
	}
}
