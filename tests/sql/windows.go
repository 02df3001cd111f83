package sql

import (
	"fmt"
	"strings"
)

func (g *generator) partition(s scope) string {
	var keys []string
	for range (g.below(6) + 1) / 3 {
		keys = append(keys, g.key(s).text)
	}
	if keys == nil {
		return ""
	}
	return "PARTITION BY " + commas(keys) + " "
}

// totalWindow returns a window in which only equal rows are peers. The calls of a SELECT that depend on the order of
// peers all use the same one, because two windows might put equal rows in different orders.
func (g *generator) totalWindow(s scope) string {
	defer g.enter("total")()
	return g.partition(s) + "ORDER BY " + commas(append(g.sortKeys(s, g.below(2)), s.identity...))
}

// windowCall returns a call of a window function. total is the name or the text of the totalWindow.
func (g *generator) windowCall(s scope, k kind, total string) string {
	defer g.enter("window")()
	s.plain = true
	withPeers := func() string { return g.partition(s) + "ORDER BY " + commas(g.sortKeys(s, 1+g.below(2))) }
	call, window := strings.ReplaceAll(pick(g.chooser, aggregates[k]), "?", ""), total
	filter := ""
	if g.chance(20) && s.grouped == nil { // it must not have aggregates
		filter = " FILTER (WHERE $b)"
	}
	switch form := g.below(14); {
	case form == 0:
		window = g.partition(s)
	case form == 1:
		window = withPeers()
	case form == 2:
		window = withPeers() + g.frame("GROUPS", "1", "2", "0")
	case form <= 4:
		window = g.partition(s) + g.rangeFrame(s)
	case form <= 6:
		window += g.frame("ROWS", "1", "2", "0", "5")
	case form <= 8:
		call, filter = g.oneOf("first_value($x)@", "last_value($x)@", "nth_value($x, 2)@"), ""
		window += g.frame(g.oneOf("ROWS", "ROWS", "GROUPS"), "1", "2", "0")
	case form >= 12 && k == integer:
		call, filter, window = g.oneOf("rank()@", "dense_rank()@"), "", withPeers()
	case form >= 10 && k == integer:
		call, filter = g.oneOf("row_number()@", "row_number()@", "ntile(3)@"), ""
	case form >= 11 && k == float:
		call, filter, window = g.oneOf("floor(64 * percent_rank()@)", "floor(64 * cume_dist()@)"), "", withPeers()
	default:
		call, filter = g.oneOf("lag", "lead")+g.oneOf("($x)@", "($x, 2)@", "($x, 1, $x)@", "($x, 0)@", "($x, -1)@"), ""
	}
	return g.fill(strings.Replace(call, "@", filter+" OVER ("+window+")", 1), s, k, 1)
}

// rangeFrame returns an order by one expression, and a frame with distances of its type.
func (g *generator) rangeFrame(s scope) string {
	key := g.key(s)
	order := "ORDER BY " + key.text + g.direction()
	switch key.kind {
	case integer:
		return order + g.frame("RANGE", "1", "2", "0")
	case numeric, float:
		return order + g.frame("RANGE", "1", "0.5")
	case date, timestamp, interval:
		return order + g.frame("RANGE", "interval '1 day'", "'12 hours'", "interval '30 days'")
	}
	return order + " RANGE BETWEEN CURRENT ROW AND " + g.oneOf("CURRENT ROW", "UNBOUNDED FOLLOWING")
}

func (g *generator) frame(unit string, offsets ...string) string {
	defer g.enter("frame")()
	bound := func(i int) string {
		n := pick(g.chooser, offsets)
		return []string{"UNBOUNDED PRECEDING", n + " PRECEDING", "CURRENT ROW", n + " FOLLOWING", "UNBOUNDED FOLLOWING"}[i]
	}
	start := pick(g.chooser, []int{0, 1, 1, 2, 3})
	end := max(start, 1+g.below(4))
	frame := fmt.Sprintf(" %s BETWEEN %s AND %s", unit, bound(start), bound(end))
	if g.chance(20) {
		frame += " EXCLUDE " + g.oneOf("CURRENT ROW", "GROUP", "TIES")
	}
	return frame
}

// ranked returns the first rows of each partition of a table, which the planner turns into another operator.
func (g *generator) ranked() relation {
	rows := g.table(pick(g.chooser, tables))
	call := "row_number() OVER (" + g.totalWindow(rows.scope) + ")"
	if g.chance(50) {
		call = g.oneOf("rank", "dense_rank") + "() OVER (" + g.partition(rows.scope) + "ORDER BY " +
			commas(g.sortKeys(rows.scope, 1)) + ")"
	}
	first, second := g.key(rows.scope), g.key(rows.scope)
	// Without OFFSET 0, Postgres 15 reuses the rows of one outer row for the next if a subquery compares c3 with that row.
	const form = "(SELECT * FROM (SELECT %s AS c1, %s AS c2, %s AS c3 FROM %s OFFSET 0) AS ranked WHERE c3 %s)"
	return g.derived(fmt.Sprintf(form,
		first.text, second.text, call, rows.text, g.oneOf("= 1", "<= 2", "< 4", "= 2", "BETWEEN 2 AND 3", "> 1")),
		first.kind, second.kind, integer)
}
