package oracle

import (
	"cmp"
	"slices"
)

// Distinct drops a row if another row with the same key has passed less than Within ms before it.
type Distinct struct {
	By     []*Expr
	Within int64
}

func (d *Distinct) json() string {
	return `"distinct":{"by":` + operandsJSON(d.By) + `,"within":` + duration(d.Within) + "}"
}

// heldRow is a row that waits until the watermark has passed it.
type heldRow struct {
	t                          int64
	partition, offset, element int
	pass                       func()
}

// hold adds a row to those that wait for a step. pass is called when it is its turn.
func (e *evaluation) hold(held *[]heldRow, row heldRow, pass func()) {
	e.out.Counts.Used++
	e.out.Counts.Waiting++
	row.pass = pass
	*held = append(*held, row)
}

// release passes on the held rows before the watermark final, or all of them if final is nil.
func (e *evaluation) release(held []heldRow, final *int64) {
	slices.SortFunc(held, func(a, b heldRow) int {
		return cmp.Or(cmp.Compare(a.t, b.t), cmp.Compare(a.partition, b.partition), cmp.Compare(a.offset, b.offset),
			cmp.Compare(a.element, b.element))
	})
	for _, row := range held {
		if final != nil && row.t >= *final {
			return
		}
		e.out.Counts.Used--
		e.out.Counts.Waiting--
		e.enter("held row", row.partition, row.offset, row.element)
		row.pass()
	}
}

// judge passes on a row if it is no duplicate.
func (e *evaluation) judge(row heldRow, record value, dead func(string), pass func()) {
	_, key, ok := keysOf(e.q.Distinct.By, record)
	if !ok {
		dead("distinct")
		return
	}
	e.hold(&e.held, row, func() {
		if e.repeats(key, row.t) {
			e.out.Counts.Filtered++
		} else {
			pass()
		}
	})
}

// repeats reports whether a row with this key has passed less than Within ms before t. If not, this row passes, and
// repeats remembers it.
func (e *evaluation) repeats(key string, t int64) bool {
	for _, before := range e.went[key] {
		if t-before < e.q.Distinct.Within {
			return true
		}
	}
	if e.went == nil {
		e.went = map[string][]int64{}
	}
	e.went[key] = append(e.went[key], t)
	return false
}

// rowKey returns a field whose values many rows share, for "distinct" and "lag".
func (g *generator) rowKey(q *Query) *Expr {
	by := pick(g, field("k"), field("k"), field("s"), field("flag"), field("a"))
	if q.Join != nil {
		return by.of("left")
	}
	return by
}

// addDistinct has some queries drop repeated rows. It has its own sequence of random numbers.
func addDistinct(c *Case) {
	q := c.Query
	g := newGenerator(c.Seed, 7, q.leaves())
	if c.Crowd || !g.chance(0.2) {
		return
	}
	q.Distinct = &Distinct{By: []*Expr{g.rowKey(q)}, Within: 1 + g.Int64N(pick(g, int64(2), second, hour, 10*day))}
	if g.chance(0.2) {
		q.Distinct.By = append(q.Distinct.By, op("len", pick(g, g.leaf.texts...)))
	}
	if q.Window == 0 && q.Join == nil && g.chance(0.2) {
		q.Lateness = g.Int64N(second)
	}
}
