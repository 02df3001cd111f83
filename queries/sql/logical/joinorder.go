package logical

import (
	"math"
	"slices"

	"leat/queries/relation"
	"leat/queries/sql/scalar"
)

// joinGraph has the inputs of adjacent inner joins in the order of the statement, and their conditions.
type joinGraph struct {
	*optimizer
	inputs     []*Node
	conditions []*scalar.Expr
}

// maxStarts is the number of inputs that are tried as the first one of the joins.
const maxStarts = 12

// orderJoins is push for an inner join. It makes a chain in which each join has a key if that is possible, and in which
// the joins are estimated to store the fewest rows.
func (o *optimizer) orderJoins(n *Node, conditions []*scalar.Expr) *Node {
	g := &joinGraph{optimizer: o}
	g.collect(n)
	g.conditions = conjuncts(append(g.conditions, conditions...)...)
	after := g.filterInputs()

	// A join in event time depends on which rows its left side has, so these keep the order of the statement.
	written := slices.ContainsFunc(g.inputs, (*Node).IsProbed) || o.continuous && g.hasEventTimes()
	var bounds, best []*Node
	if o.continuous && !o.UnrankedComparisons {
		bounds = g.takeBounds()
	}
	var least float64
	for first := range min(len(g.inputs), maxStarts) {
		if g.inputs[first].IsProbed() || written && best != nil {
			continue
		}
		if order, cost := g.chain(first, written); best == nil || cost < least {
			best, least = order, cost
		}
	}
	if best == nil {
		best = g.inputs
	}
	rows := best[0]
	for _, in := range slices.Concat(best[1:], bounds) {
		var own []*scalar.Expr
		own, g.conditions = divide(g.conditions, within(rows.Has.with(in.Has)))
		// The join of a single SELECT stores only its right side.
		if !o.continuous && !written && own != nil && o.sizeOf(rows).rows < o.sizeOf(in).rows {
			rows, in = in, rows
		}
		rows = o.New(Join{Type: relation.Inner, Conditions: own}, rows, in)
	}
	return o.Filter(rows, after...)
}

func (g *joinGraph) collect(n *Node) {
	if f, is := n.Op.(Filter); is {
		g.collect(n.Inputs[0])
		g.conditions = append(g.conditions, f.Conditions...)
	} else if j, _ := n.Op.(Join); j.Type == relation.Inner {
		g.collect(n.Inputs[0])
		g.collect(n.Inputs[1])
		g.conditions = append(g.conditions, j.Conditions...)
	} else if !n.IsUnit() || g.inputs == nil {
		g.inputs = append(g.inputs, n)
	}
}

// filterInputs optimizes the inputs, with the conditions that concern only one of them. It returns the conditions that
// have to follow all joins.
func (g *joinGraph) filterInputs() (after []*scalar.Expr) {
	if len(g.inputs) > 1 && g.inputs[0].IsUnit() {
		g.inputs = g.inputs[1:]
	}
	all := g.conditions
	if slices.ContainsFunc(g.inputs, (*Node).IsProbed) {
		after, g.conditions = divide(g.conditions, UsesNow)
	}
	for i, in := range g.inputs {
		g.spendOnConditions()
		if in.IsProbed() {
			continue
		}
		var own []*scalar.Expr
		own, g.conditions = divide(g.conditions, within(in.Has))
		g.inputs[i] = g.push(in, slices.Concat(transferred(g.conditions, all, in.Has), own, implied(g.conditions, in.Has)))
	}
	timed, others := divide(g.conditions, UsesNow)
	g.conditions = others
	return append(after, timed...)
}

func (g *joinGraph) spendOnConditions() {
	for _, c := range g.conditions {
		g.Spend(c.Size())
	}
}

func (g *joinGraph) hasEventTimes() bool {
	timed, _ := divide(g.inputs, func(in *Node) bool { return g.sizeOf(in).timed })
	return len(timed) > 1
}

// edge is an equality between an input and some others.
type edge struct {
	own, other scalar.ColumnID // 0 for an expression
	needs      Set             // the columns of the others
}

// chain returns an order that begins with a given input, and the number of joined rows in it. Each further input is the
// one that gives the fewest rows or, with written, the first that has a key.
func (g *joinGraph) chain(first int, written bool) (order []*Node, cost float64) {
	edges := map[*Node][]edge{}
	for _, in := range g.inputs {
		g.spendOnConditions()
		for _, c := range g.conditions {
			if e, ok := EqualityOf(c, in.Has); ok {
				edges[in] = append(edges[in], edge{columnOf(e.Sides[1]), columnOf(e.Sides[0]), Reads(e.Sides[0])})
			}
		}
	}
	order = []*Node{g.inputs[first]}
	has, rows := order[0].Has, g.sizeOf(order[0]).rows
	for rest := slices.Delete(slices.Clone(g.inputs), first, first+1); len(rest) > 0; {
		g.Spend(len(rest) + len(has))
		next, fewest, keyed := 0, math.Inf(1), false
		for i, in := range rest {
			keys, _ := divide(edges[in], func(e edge) bool { return e.needs.Within(has) })
			joined := rows * g.sizeOf(in).rows / g.distinctKeys(order, in, keys)
			if i == 0 || keys != nil && !keyed || (keys != nil) == keyed && !written && joined < fewest {
				next, fewest, keyed = i, joined, keys != nil
			}
		}
		order, has, rows = append(order, rest[next]), has.with(rest[next].Has), max(1, fewest)
		if rest = slices.Delete(rest, next, next+1); len(rest) > 0 {
			cost += rows
		}
	}
	return order, cost
}

// sharedKeys is the number of values assumed for a key that is unique on neither side. Such a join may grow with
// the product of its inputs, as that of the customers and the suppliers of a country does, so it should come last.
const sharedKeys = 2

// distinctKeys estimates how many different values the key of a join has.
func (g *joinGraph) distinctKeys(joined []*Node, in *Node, keys []edge) float64 {
	if keys == nil {
		return 1
	}
	var columns Set
	for _, e := range keys {
		columns = columns.with(Set{e.own, e.other})
	}
	columns = columns.without(Set{0})
	distinct := 0.0
	for _, side := range append(slices.Clip(joined), in) {
		if columns.Meets(side.Has) && side.uniqueBy(columns) {
			distinct = max(distinct, g.sizeOf(side).unfiltered)
		}
	}
	if distinct == 0 {
		return sharedKeys
	}
	return distinct
}
