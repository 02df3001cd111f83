package logical

import (
	"maps"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/sql/scalar"
	"leat/queries/sql/sqltype"
)

// mark says how a column of a stream follows from the event time of its row. If everyMs is 0, it is the event time
// itself. Otherwise the column is a bound of the window that ends at the next multiple of everyMs.
type mark struct {
	sizeMs, everyMs int64
	isEnd           bool
	unit            codecs.TimeUnit // see TableColumn.Unit
	zone            string          // whose local time everyMs divides; "" = UTC
}

// sharesWindows reports whether two bounds belong to windows that end at the same times.
func (k mark) sharesWindows(other mark) bool {
	return k.everyMs == other.everyMs && k.zone == other.zone
}

// tumbling returns the tumbling windows that end with those of a bound.
func (k mark) tumbling() *relation.Window {
	w := InZone(relation.Window{TumblingMs: k.everyMs}, k.zone)
	return &w
}

// marks has the marked columns of a node. A node that has any is a stream.
type marks map[scalar.ColumnID]mark

func (m marks) isTime(e *scalar.Expr) bool {
	k, marked := m[columnOf(e)]
	return marked && k == mark{unit: k.unit}
}

func (m marks) unit(e *scalar.Expr) codecs.TimeUnit { return m[columnOf(e)].unit }

// bound returns the mark of the first expression that is the bound of a window, and otherwise the zero value.
func (m marks) bound(list ...*scalar.Expr) mark {
	for _, e := range list {
		if k := m[columnOf(e)]; k.everyMs > 0 {
			return k
		}
	}
	return mark{}
}

// ofWindows returns the marks that still hold when a row gets another event time within its window.
func (m marks) ofWindows(bound mark) marks {
	kept := marks{}
	for id, k := range m {
		if k.sharesWindows(bound) {
			kept[id] = k
		}
	}
	return kept
}

// Timing says how a tree is run.
type Timing struct {
	// Continuous lets operations on event times follow the watermark, which bounds their state but drops late rows.
	Continuous bool
	Early      bool // windows emit their rows before they are final
}

// UseEventTime finds the groups, joins and rankings of an optimized tree that can work in event time. The result has no
// Windows. The warnings are about those that cannot follow the watermark.
func (p *Planner) UseEventTime(root *Node, timing Timing) (_ *Node, warnings []string) {
	t := &timer{Planner: p, Timing: timing, marks: map[*Node]marks{}, windows: map[*Node]*Node{}}
	return p.transform(root, func(_, n *Node) *Node {
		rows, m := t.visit(n)
		t.marks[rows] = m
		return rows
	}), t.warnings
}

type timer struct {
	*Planner
	Timing
	marks    map[*Node]marks
	windows  map[*Node]*Node // the Windows in event time, by the nodes that have replaced them
	warnings []string
}

func (t *timer) warn(text string) {
	if t.Continuous && !slices.Contains(t.warnings, text) {
		t.warnings = append(t.warnings, text)
	}
}

// visit returns the node that replaces n, and its marks.
func (t *timer) visit(n *Node) (*Node, marks) {
	in, out := marks{}, marks{}
	if len(n.Inputs) > 0 {
		in = t.marks[n.Inputs[0]]
	}
	switch op := n.Op.(type) {
	case Scan:
		for i, c := range op.Table.Columns {
			if c.Name == op.Table.EventTime && !op.Table.Changes {
				out[op.Columns[i].Column] = mark{unit: c.Unit}
			}
		}
	case Share:
		out = in
	case Expand:
		op.Long = op.Long && len(in) == 0
		return t.New(op, n.Inputs...), in
	case Filter:
		if !slices.ContainsFunc(op.Conditions, UsesNow) {
			out = in
		}
	case Project:
		for _, o := range op.Outputs {
			if k, marked := in[columnOf(o.Expr)]; marked {
				out[o.Column.Column] = k
			}
		}
	case Union:
		return t.union(op, n.Inputs)
	case Windows:
		return t.assign(op, n)
	case Aggregate:
		return t.aggregate(op, n)
	case Join:
		return t.join(op, n.Inputs[0], n.Inputs[1])
	case TopN:
		if k := in.bound(op.Partition...); k.everyMs > 0 && !t.Early && !op.Ties && op.Offset == 0 {
			op.Window = k.tumbling()
			_, op.Partition = divide(op.Partition, func(e *scalar.Expr) bool { return in.bound(e).sharesWindows(k) })
			return t.New(op, n.Inputs...), in.ofWindows(k)
		}
	case Over:
		return t.New(t.over(op, in), n.Inputs...), nil
	}
	return n, out
}

// over lets window functions follow the watermark if their rows are ordered by event time. An integer of microseconds
// or nanoseconds does not qualify, because the order of the rows within a millisecond would be lost.
func (t *timer) over(op Over, in marks) Over {
	if !t.Continuous || len(op.Order) != 1 || op.Order[0].Descending || !in.isTime(op.Order[0].Expr) {
		return op
	}
	unit := in.unit(op.Order[0].Expr)
	op.InEventTime = unit == codecs.UnstatedUnit || unit == codecs.Seconds
	if unit != codecs.Seconds {
		return op
	}
	op.Calls = slices.Clone(op.Calls)
	for i := range op.Calls {
		c := &op.Calls[i]
		for end, bound := range []*relation.FrameBound{&c.Frame.Start, &c.Frame.End} {
			if c.Range[end] != nil && bound.Offset > 0 {
				bound.Offset = ceilMilliseconds(bound.Offset, unit)
			}
		}
	}
	return op
}

// ceilMilliseconds converts a length that is not negative to milliseconds, rounded up. The result is at most
// dataflow.MaxEventTime if the unit is seconds.
func ceilMilliseconds(n int64, unit codecs.TimeUnit) int64 {
	if unit == codecs.Seconds {
		return min(n, dataflow.MaxEventTime/1000) * 1000
	}
	perMs := unit.PerSecond() / 1000
	return (n + perMs - 1) / perMs
}

func (t *timer) union(op Union, inputs []*Node) (*Node, marks) {
	out := marks{}
	for i, c := range op.Columns {
		first := t.marks[inputs[0]][inputs[0].Columns[i].Column]
		if !slices.ContainsFunc(inputs, func(in *Node) bool {
			k, marked := t.marks[in][in.Columns[i].Column]
			return !marked || k != first
		}) {
			out[c.Column], op.InEventTime = first, true
		}
	}
	return t.New(op, inputs...), out
}

// assign replaces Windows. If groups in event time follow, they use their own windows instead.
func (t *timer) assign(op Windows, n *Node) (*Node, marks) {
	rows, out := t.computeWindows(op, n.Inputs[0]), maps.Clone(t.marks[n.Inputs[0]])
	if !out.isTime(op.Time) {
		t.warn("the windows over " + op.Time.String() + " never close, because that is not the event time of a stream: " +
			"the query keeps all of them and emits their changes; only a column that is declared with " +
			"CREATE TABLE … WITH (event_time = …) is one, and not after a filter with now() or in a materialized view")
	} else if t.Continuous {
		t.windows[rows] = n
		if op.Window.TumblingMs > 0 {
			maps.Copy(out, op.marks())
		}
	}
	if op.Window.SessionMs > 0 {
		return rows, nil
	}
	return rows, out
}

// marks returns those of the bounds.
func (w Windows) marks() marks {
	size, every := lengthsOf(&w.Window)
	zone := ZoneOf(&w.Window)
	return marks{w.Start.Column: {size, every, false, w.Unit, zone}, w.End.Column: {size, every, true, w.Unit, zone}}
}

// windowsOf returns the windows in event time whose bounds are among the keys of an Aggregate, the rows that they are
// assigned to, and the bounds. The windows are nil if there are none.
func (t *timer) windowsOf(op Aggregate, in *Node) (*relation.Window, *Node, marks) {
	if n := t.windows[in]; n != nil {
		w := n.Op.(Windows)
		bounds, rest := Reads(w.Start, w.End), op
		_, rest.Keys = divide(op.Keys, func(k Output) bool { return bounds.Contains(columnOf(k.Expr)) })
		if len(rest.Keys) < len(op.Keys) && !reads(rest).Meets(bounds) {
			return &w.Window, n.Inputs[0], w.marks()
		}
	}
	if k := t.marks[in].bound(valuesOf(op.Keys)...); k.everyMs > 0 {
		return k.tumbling(), in, t.marks[in].ofWindows(k)
	}
	return nil, nil, nil
}

func (t *timer) aggregate(op Aggregate, n *Node) (*Node, marks) {
	window, in, bounds := t.windowsOf(op, n.Inputs[0])
	if window == nil {
		isBound := func(k Output) bool { return k.Expr.Name == relation.WindowStart || k.Expr.Name == relation.WindowEnd }
		if len(t.windows) > 0 && slices.ContainsFunc(op.Keys, isBound) {
			t.warn("the query keeps the groups of all windows and emits their changes: to let them close, GROUP BY " +
				"directly over tumble(), hop() or session(), and join tables afterwards or with as_of()")
		}
		return n, nil
	}
	bigint := sqltype.Of(sqltype.Int8)
	start, end := t.Column(relation.WindowStart, bigint), t.Column(relation.WindowEnd, bigint)
	size, _ := lengthsOf(window)
	keys, out := op.Keys, marks{}
	op.Keys, op.Window, op.Bounds = nil, window, []*scalar.Expr{start, end}
	var outputs []Output
	for _, key := range keys {
		k, isBound := bounds[columnOf(key.Expr)]
		if !isBound {
			op.Keys = append(op.Keys, key)
			continue
		}
		value := timeAt(start, key.Column.Type, k.unit)
		if k.isEnd {
			value = timeAt(end, key.Column.Type, k.unit)
		} else if k.sizeMs != size {
			value = call("-", value, length(value, k.unit, k.sizeMs-size))
		}
		outputs = append(outputs, Output{key.Column, value})
		if !t.Early && k.everyMs > 0 && k.sizeMs%k.everyMs == 0 && (k.zone == "" || k.sizeMs == k.everyMs) {
			out[key.Column.Column] = k
		}
	}
	return t.Extend(t.New(op, in), outputs...), out
}

// timeAt converts a column of milliseconds to a type of times. unit is that of an integer.
func timeAt(ms *scalar.Expr, t sqltype.Type, unit codecs.TimeUnit) *scalar.Expr {
	if t.IsInteger() {
		return inUnit(ms, unit)
	}
	return scalar.Decode(scalar.Column(ms.Column, ms.Name, t), expr.InstantType())
}
