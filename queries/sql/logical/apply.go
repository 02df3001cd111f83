package logical

import (
	"slices"

	"leat/queries/relation"
	"leat/queries/sql/scalar"
)

// The right side of a join is correlated if it reads columns of the left side, as a subquery may. There are three ways
// to remove that. They are tried in this order:
//
//  1. The last operation of the right side is done after the join instead (hoist).
//  2. The filters that read the left side become conditions of the join (lift).
//  3. The right side is computed for each distinct value of the columns that it reads (domain.go). That always works.

// Join joins two inputs. The right one may read the columns of the left one, unless the join is a right or a full one.
func (p *Planner) Join(t relation.JoinType, left, right *Node, conditions ...*scalar.Expr) *Node {
	if t == relation.Right {
		t, left, right = relation.Left, right, left
	}
	if conditions = conjuncts(conditions...); t == relation.Left && conditions == nil && right.hasOneRow() {
		t = relation.Inner
	}
	if t == relation.Inner {
		if n := p.hoist(left, right); n != nil {
			return p.Filter(n, conditions...)
		}
	}
	if right.Free.Meets(left.Has) {
		lifted, more := p.lift(right, left.Has)
		if lifted == nil {
			left, lifted, more = p.overDomain(left, right, nil)
		}
		right, conditions = lifted, slices.Concat(more, conditions)
	}
	return p.New(Join{Type: t, Conditions: conditions}, left, right)
}

// hoist returns the cross join of two inputs with the last operation of the right one after it. It returns nil if that
// is not possible or gains nothing.
func (p *Planner) hoist(left, right *Node) *Node {
	switch {
	case right.IsUnit():
		return left
	case left.IsUnit():
		return right
	case !right.Free.Meets(left.Has) && !right.hasOneRow():
		return nil
	}
	switch op := right.Op.(type) {
	case Project:
		return p.New(Project{append(Pass(left.Columns), op.Outputs...)}, p.Join(relation.Inner, left, right.Inputs[0]))
	case Filter, Expand:
		return p.New(op, p.Join(relation.Inner, left, right.Inputs[0]))
	case Aggregate:
		if op.Total {
			return p.joinTotal(left, right)
		}
	}
	return nil
}

// joinTotal adds the row of an Aggregate with Total to each left row.
func (p *Planner) joinTotal(left, total *Node) *Node {
	calls := total.Op.(Aggregate).Calls
	return p.orEmpty(p.Join(relation.Left, left, p.New(Aggregate{Calls: calls}, total.Inputs[0])), calls)
}

// orEmpty gives aggregates their results over no rows where an outer join has found no group.
func (p *Planner) orEmpty(joined *Node, calls []Call) *Node {
	var outputs []Output
	for _, c := range calls {
		if !c.Empty.IsNull() {
			outputs = append(outputs, Output{c.Column, call("coalesce", c.Column, scalar.Constant(c.Empty, c.Type))})
		}
	}
	return p.Extend(joined, outputs...)
}

// lift returns rows that read none of the outer columns, and the conditions that select those of n from them. The rows
// may have further columns. They are nil if that is not possible.
func (p *Planner) lift(n *Node, outer Set) (rows *Node, conditions []*scalar.Expr) {
	if !n.Free.Meets(outer) {
		return n, nil
	}
	if op, is := n.Op.(Join); is {
		return p.liftJoin(op, n.Inputs, outer)
	}
	if Is[Union](n) || Is[Windows](n) || !Is[Filter](n) && reads(n.Op).Meets(outer) {
		return nil, nil
	}
	if rows, conditions = p.lift(n.Inputs[0], outer); rows == nil {
		return nil, nil
	}
	switch op := n.Op.(type) {
	case Share:
		return rows, conditions
	case Expand:
		return p.New(op, rows), conditions
	case Filter:
		lifted, own := divideCorrelated(op.Conditions, outer)
		return p.Filter(rows, own...), slices.Concat(conditions, lifted)
	case Project:
		needed, _ := divide(rows.Columns, within(Reads(conditions...)))
		copies, renamed := each(needed, p.Output), Substitution{}
		for _, c := range copies {
			renamed[c.Expr.Column] = c.Column
		}
		return p.New(Project{slices.Concat(op.Outputs, copies)}, rows), each(conditions, renamed.In)
	}
	return p.liftOverGroups(n.Op, rows, conditions)
}

// divideCorrelated returns the conditions that read outer columns, and the others.
func divideCorrelated(conditions []*scalar.Expr, outer Set) (correlated, others []*scalar.Expr) {
	return divide(conditions, func(c *scalar.Expr) bool { return Reads(c).Meets(outer) })
}

func (p *Planner) liftJoin(op Join, inputs []*Node, outer Set) (*Node, []*scalar.Expr) {
	lifted, own := divideCorrelated(op.Conditions, outer)
	if op.Type == relation.Full || op.Type != relation.Inner && (lifted != nil || inputs[1].Free.Meets(outer)) {
		return nil, nil
	}
	left, ofLeft := p.lift(inputs[0], outer)
	right, ofRight := p.lift(inputs[1], outer)
	if left == nil || right == nil {
		return nil, nil
	}
	return p.New(Join{Type: op.Type, Conditions: own}, left, right), slices.Concat(ofLeft, ofRight, lifted)
}

// liftOverGroups lifts conditions over an Aggregate, a TopN or an Over. That is possible for equalities, whose inner
// sides become further keys.
func (p *Planner) liftOverGroups(op Op, in *Node, conditions []*scalar.Expr) (*Node, []*scalar.Expr) {
	a, groups := op.(Aggregate)
	if a.Total {
		return nil, nil
	}
	var keys []Output
	conditions = slices.Clone(conditions)
	for i, c := range conditions {
		if !Reads(c).Meets(in.Has) {
			continue
		}
		e, ok := EqualityOf(c, in.Has)
		if !ok {
			return nil, nil
		}
		key := p.Output(e.Sides[1])
		keys = append(keys, key)
		if groups {
			e.Sides[1] = key.Column
			conditions[i] = e.condition()
		}
	}
	return p.New(partitioned(op, keys), in), conditions
}

// partitioned returns an operation that treats rows with different keys separately.
func partitioned(op Op, keys []Output) Op {
	switch op := op.(type) {
	case Aggregate:
		op.Keys, op.Total = slices.Concat(op.Keys, keys), false
		return op
	case TopN:
		op.Partition = slices.Concat(op.Partition, valuesOf(keys))
		return op
	case Over:
		op.Partition = slices.Concat(op.Partition, valuesOf(keys))
		return op
	case Windows:
		op.Partition = slices.Concat(op.Partition, valuesOf(keys))
		return op
	}
	return op
}
