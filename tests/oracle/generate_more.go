package oracle

import (
	"fmt"
	"strings"
)

// addExpressions replaces fields by expressions in some of the queries. It has its own sequence of random numbers, so
// that the rest of a case does not depend on it.
func addExpressions(c *Case) {
	g := newGenerator(c.Seed, 4, sourceLeaves())
	q := c.Query
	if c.Crowd || !g.chance(0.45) {
		return
	}
	if g.chance(0.5) {
		g.addArrays(field("arr"), field("n", "y"))
	}
	if g.chance(0.4) {
		q.Where = g.condition(1 + g.IntN(2))
	}
	if g.chance(0.4) {
		q.Unnest = g.unnest()
		g.leaf = elementLeaves(g.leaf)
	}
	if q.EventTime != nil && g.chance(0.4) {
		q.EventTime = g.eventTime(q.EventTime)
	}
	if j := q.Join; j != nil {
		if g.chance(0.3) {
			j.Where = g.condition(1)
		}
		if j.EventTime != nil && g.chance(0.3) {
			j.EventTime = g.eventTime(j.EventTime)
		}
		if g.chance(0.5) {
			j.On = append(j.On, [2]*Expr{g.anything(1), g.anything(1)})
			if g.chance(0.7) {
				same := op("len", field("k"))
				j.On[len(j.On)-1] = [2]*Expr{same, same}
			}
		}
		g.leaf = joinedLeaves(j)
		if g.chance(0.4) {
			g.filterPairs(j)
		}
		g.addArrays(field("arr").of("left"))
	}
	if q.Unnest != nil && q.Join == nil {
		if q.Filter == nil && g.chance(0.5) {
			q.Filter = g.condition(1)
		}
		if q.Window == 0 && g.chance(0.5) {
			q.Select = []Member{{"k", field("k")}, {"x", g.anything(1)}, {"item", field("item")}}
		}
	}
	if q.Window > 0 && g.chance(0.7) {
		for i := range 1 + g.IntN(2) {
			key := g.anything(g.IntN(3))
			if strings.Contains(key.String(), "decimal(") { // as a key it keeps all of its digits
				key = op("string", key)
			}
			q.GroupBy = append(q.GroupBy[:len(q.GroupBy):len(q.GroupBy)], named(fmt.Sprint("key", i), key))
		}
	}
}

// eventTime returns an expression whose value is mostly the event time.
func (g *generator) eventTime(t *Expr) *Expr {
	switch g.IntN(3) {
	case 0:
		return op("??", t, field("a"))
	case 1:
		return op("?:", g.condition(1), t, t)
	}
	return op("+", t, lit(ofInt(g.Int64N(3))))
}

func (g *generator) unnest() *Unnest {
	return &Unnest{Path: pick(g, field("arr"), field("arr"), field("n", "y")), As: "item", Keep: g.chance(0.3)}
}

// named returns an expression for a group key that is called name in grouped rows.
func named(name string, e *Expr) *Expr { return &Expr{Op: "named", Text: name, Args: []*Expr{e}} }

// filterPairs adds a filter to a join, and mostly makes it one with many pairs for the filter to decide on.
func (g *generator) filterPairs(j *Join) {
	j.Filter = g.condition(1)
	if g.chance(0.7) {
		number := pick(g, field("a"), field("b"), field("t"))
		j.Filter = op(pick(g, "<", ">=", "!="), number.of("left"), number.of("right"))
	}
	if j.Window == 0 && !j.Table {
		j.Before, j.After, j.Once = 20*g.step, 20*g.step, g.chance(0.5)
	}
	if g.chance(0.7) {
		j.On = [][2]*Expr{{field("k"), field("k")}}
	}
}
