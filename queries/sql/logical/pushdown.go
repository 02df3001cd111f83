package logical

import (
	"slices"

	"leat/queries/relation"
	"leat/queries/sql/scalar"
)

// Optimize pushes the filters of a whole tree down, and orders its joins. continuous says that it will run as a
// continuous query. The result has no Aggregate with Total.
func (p *Planner) Optimize(root *Node, continuous bool) *Node {
	readers := map[*Node]int{}
	for _, n := range root.Nodes() {
		for _, in := range n.Inputs {
			readers[in]++
		}
	}
	root = p.transform(root, func(old, n *Node) *Node {
		if a, _ := n.Op.(Aggregate); a.Total {
			return p.joinTotal(p.Unit(), n)
		}
		if share, is := n.Op.(Share); is && !share.Fence && readers[old] == 1 {
			return n.Inputs[0]
		}
		return n
	})
	o := &optimizer{Planner: p, continuous: continuous, shared: map[*Node]*Node{}, sizes: map[*Node]size{}}
	return o.push(root, nil)
}

type optimizer struct {
	*Planner
	continuous bool
	shared     map[*Node]*Node // the result for each Share
	sizes      map[*Node]size
}

// push returns the optimized rows of n for which some conditions are true. Only a join may change the order of the
// columns.
func (o *optimizer) push(n *Node, conditions []*scalar.Expr) *Node {
	for _, c := range conditions {
		o.Spend(c.Size())
	}
	var below []*scalar.Expr
	switch op := n.Op.(type) {
	case Scan, Values: // each reader gets a node of its own, because lift may have removed a Share above it
		return o.Filter(o.New(op), conditions...)
	case Share:
		if o.shared[n] == nil {
			o.shared[n] = o.withInputs(n, o.push(n.Inputs[0], nil))
		}
		return o.Filter(o.shared[n], conditions...)
	case Filter:
		return o.push(n.Inputs[0], conjuncts(slices.Concat(op.Conditions, conditions)...))
	case Join:
		return o.pushIntoJoin(op, n.Inputs[0], n.Inputs[1], conditions)
	case Union:
		return o.New(op, each(n.Inputs, func(in *Node) *Node {
			outputs := Pass(op.Columns)
			for i, c := range in.Columns {
				outputs[i].Expr = c
			}
			return o.push(o.New(Project{outputs}, in), conditions)
		})...)
	case Project:
		below, conditions = through(op.Outputs, conditions)
	case Aggregate:
		if !hasWindows(n.Inputs[0]) {
			below, conditions = through(exact(op.Keys), conditions)
		}
	case TopN:
		below, conditions = through(partitionColumns(op.Partition), conditions)
	case Over:
		below, conditions = through(partitionColumns(op.Partition), conditions)
		return o.pushIntoOver(op, o.push(n.Inputs[0], below), conditions)
	case Windows:
		if op.Window.SessionMs == 0 {
			below, conditions = movable(conditions, within(n.Inputs[0].Has))
		}
	case Expand:
		below, conditions = movable(conditions, within(n.Inputs[0].Has))
	}
	return o.Filter(o.withInputs(n, o.push(n.Inputs[0], below)), conditions...)
}

// movable returns the conditions that pass a test, and the others. One that can fail does not overtake an earlier one
// on the same columns, which may be its guard.
func movable(conditions []*scalar.Expr, test func(*scalar.Expr) bool) (moved, kept []*scalar.Expr) {
	guarded := map[scalar.ColumnID]bool{}
	return divide(conditions, func(c *scalar.Expr) bool {
		read := Reads(c)
		if test(c) && !(c.CanFail() && slices.ContainsFunc(read, func(id scalar.ColumnID) bool { return guarded[id] })) {
			return true
		}
		for _, id := range read {
			guarded[id] = true
		}
		return false
	})
}

// through returns the conditions that read only some outputs, as conditions on the input of these, and the others.
func through(outputs []Output, conditions []*scalar.Expr) (below, kept []*scalar.Expr) {
	if conditions == nil {
		return nil, nil
	}
	s, isOwn := Substituting(outputs), within(Reads(columnsOf(outputs)...))
	below, kept = movable(conditions, func(c *scalar.Expr) bool { return isOwn(c) && !s.Inflates(c) })
	return conjuncts(each(below, s.In)...), kept
}

// exact returns the keys on which a condition has the same result for all rows of a group.
func exact(keys []Output) []Output {
	_, keys = divide(keys, func(k Output) bool { return HasNotations(k.Expr.Type) })
	return keys
}

func partitionColumns(partition []*scalar.Expr) []Output {
	columns, _ := divide(partition, func(e *scalar.Expr) bool { return e.Op == scalar.OpColumn })
	return exact(Pass(columns))
}

// hasWindows reports whether rows come from Windows. Conditions on the groups of such rows stay above these, so that
// UseEventTime finds the two nodes together.
func hasWindows(n *Node) bool { return Is[Windows](n) || Is[Filter](n) && hasWindows(n.Inputs[0]) }

func (o *optimizer) pushIntoJoin(op Join, left, right *Node, conditions []*scalar.Expr) *Node {
	if share, _ := left.Op.(Share); share.Outer && op.Type == relation.Left {
		left, right, conditions = o.filterOuterRows(op, left, right, conditions)
	}
	// A condition that rejects the nulls of a side drops the rows that an outer join adds for it.
	if op.Type == relation.Full && anyRejectsNulls(conditions, right.Has) {
		left, right = right, left
	}
	if op.Type == relation.Full && anyRejectsNulls(conditions, left.Has) {
		op.Type = relation.Left
	}
	if op.Type == relation.Left && anyRejectsNulls(conditions, right.Has) {
		op.Type = relation.Inner
	}
	if op.Type == relation.Semi && !right.IsProbed() && !o.sizeOf(left).timed {
		if n := o.reduceEarly(op, left, right, false); n != nil {
			return o.push(n, conditions)
		}
	}
	var ofLeft, ofRight []*scalar.Expr
	switch {
	case op.Type == relation.Inner:
		return o.orderJoins(o.New(op, left, right), conditions)
	case op.Type == relation.Full:
	case right.IsProbed():
		ofLeft, conditions = movable(conditions, func(c *scalar.Expr) bool { return within(left.Has)(c) && !UsesNow(c) })
	default:
		ofLeft, conditions = movable(conditions, within(left.Has))
		ofRight, op.Conditions = movable(op.Conditions, within(right.Has))
		ofRight = slices.Concat(transferred(op.Conditions, ofLeft, right.Has), ofRight)
	}
	return o.Filter(o.New(op, o.push(left, ofLeft), o.push(right, ofRight)), conditions...)
}

// filterOuterRows moves conditions into the left input of a join, which is a Share with Outer. It returns the new
// inputs and the remaining conditions.
func (o *optimizer) filterOuterRows(
	op Join, left, right *Node, conditions []*scalar.Expr,
) (_, _ *Node, remaining []*scalar.Expr) {
	own, conditions := movable(conditions, within(left.Has))
	if own == nil {
		return left, right, conditions
	}
	filtered := o.New(left.Op, o.Filter(left.Inputs[0], own...))
	right = o.transform(right, func(old, n *Node) *Node {
		if old == left {
			return filtered
		}
		return n
	})
	var equalities []*scalar.Expr // a column that equals a constant is not null
	for _, c := range op.Conditions {
		if e, is := EqualityOf(c, right.Has); is {
			equalities = append(equalities, Equality{Sides: e.Sides}.condition())
		}
	}
	return filtered, o.Filter(right, transferred(equalities, own, right.Has)...), conditions
}

// reduceEarly moves a semi join with few right rows below the inner joins of its left side, to the one input that it
// reads. It returns nil if there is no such input. passed says that an inner join has been passed.
func (o *optimizer) reduceEarly(semi Join, left, right *Node, passed bool) *Node {
	j, _ := left.Op.(Join)
	if j.Type != relation.Inner && !Is[Filter](left) {
		if !passed || left.IsProbed() || 2*o.sizeOf(right).rows > o.sizeOf(left).rows {
			return nil
		}
		return o.New(semi, left, right)
	}
	read, inputs := reads(semi).without(right.Has), slices.Clone(left.Inputs)
	if i := slices.IndexFunc(inputs, func(in *Node) bool { return read.Within(in.Has) }); i >= 0 {
		if inputs[i] = o.reduceEarly(semi, inputs[i], right, passed || Is[Join](left)); inputs[i] != nil {
			return o.New(left.Op, inputs...)
		}
	}
	return nil
}

// MaxLimit is the largest Limit and Offset of a TopN.
const MaxLimit = 1<<30 - 1

// pushIntoOver turns a condition like rank() <= 3 into a TopN before the window functions.
func (o *optimizer) pushIntoOver(op Over, in *Node, conditions []*scalar.Expr) *Node {
	onlyRanks := !slices.ContainsFunc(op.Calls, func(c OverCall) bool {
		return c.Function != "row_number" && c.Function != "rank" && c.Function != "dense_rank"
	})
	for i, c := range conditions {
		column, limit, complete := upperBound(c)
		at := slices.IndexFunc(op.Calls, func(c OverCall) bool { return c.Column.Column == column })
		if !onlyRanks || at < 0 || limit < 1 || limit > MaxLimit || op.Calls[at].Function == "dense_rank" && limit > 1 {
			continue
		}
		in = o.New(TopN{Sorting: op.Sorting, Limit: limit, Ties: op.Calls[at].Function != "row_number"}, in)
		if complete {
			conditions = slices.Delete(slices.Clone(conditions), i, i+1)
		}
		if limit == 1 && len(op.Calls) == 1 {
			return o.Filter(o.Extend(in, Output{op.Calls[0].Column, scalar.Int(1)}), conditions...)
		}
		break
	}
	return o.Filter(o.New(op, in), conditions...)
}

// upperBound returns the greatest value that a condition allows for a column of positive integers. complete means that
// it allows all smaller ones. The column is 0 if the condition has another form.
func upperBound(c *scalar.Expr) (column scalar.ColumnID, most int64, complete bool) {
	if column, value := fixedBy(c); column != 0 && value.Type.IsInteger() {
		return column, value.Value.Int(), value.Value.Int() == 1
	}
	low, high, strict, ok := ordering(c)
	if !ok || high.Op != scalar.OpConstant || !high.Type.IsInteger() {
		return 0, 0, false
	}
	most = high.Value.Int()
	if strict {
		most--
	}
	return columnOf(low), most, true
}
