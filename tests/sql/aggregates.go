package sql

import (
	"fmt"
	"slices"
	"strings"
)

// aggregates has templates whose results do not depend on the order of the rows. DISTINCT may stand in the place of ?,
// and FILTER and OVER in that of @.
var aggregates = map[kind][]string{
	integer: {
		"count(*)@", "count(*)@", "count(?$y)@", "sum(?$i::int)@", "(sum(?$i)@)::bigint", "min($i)@", "max(?$i)@",
		"bit_or($i)@",
	},
	numeric: {
		"sum(?$n)@", "sum($i::bigint)@", "avg(?$i)@", "round(avg(?$n)@, 4)", "min($n)@", "max($n)@",
		"round(var_pop($i)@, 3)", "round(stddev($i)@, 3)",
	},
	float:     {"sum(?$f)@", "min($f)@", "max($f)@", "floor(avg($f)@)"},
	text:      {"min($s)@", "max($s)@"},
	boolean:   {"bool_and($b)@", "bool_or($b)@"},
	date:      {"min($d)@", "max($d)@"},
	timestamp: {"min($t)@", "max($t)@"},
	interval:  {"sum(?$v)@", "min($v)@", "max($v)@"},
	array:     {"ARRAY[min($i::int)@]"},
}

// aggregate returns a call over the rows of a scope.
func (g *generator) aggregate(rows scope, k kind) string {
	defer g.enter("aggregate")()
	// An aggregate that uses only outer columns would belong to the outer query.
	s, filter := scope{columns: rows.columns, plain: !g.chance(20)}, ""
	if g.chance(18) {
		filter = " FILTER (WHERE " + g.condition(s, 1) + ")"
	} else if g.chance(10) && len(rows.outer) > 0 {
		filter = fmt.Sprintf(" FILTER (WHERE %s IS NULL OR %s)", s.columns[0].text, g.link(s.columns, rows.outer))
	}
	distinct := g.oneOf("", "", "", "DISTINCT ")
	switch form := g.below(100); {
	case form >= 50 && (k == text || k == array):
		s.plain = true
		call, argument := "string_agg(%s, ',' ORDER BY %s)", g.expression(s, text, 1)
		if k == array {
			call, argument = "array_agg(%s ORDER BY %s)", g.fill("$i::int", s, k, 1)
		}
		order := argument + g.direction()
		if distinct == "" {
			order = commas(append(g.sortKeys(s, g.below(2)), order))
		}
		return fmt.Sprintf(call, distinct+argument, order) + filter
	case form >= 75 && k == float:
		return g.fill("percentile_cont(0.5) WITHIN GROUP (ORDER BY $f)", s, k, 1) + filter
	case form >= 95:
		return g.fill("percentile_disc(0.25) WITHIN GROUP (ORDER BY $x"+g.oneOf(")", " DESC)"), s, k, 1) + filter
	}
	return g.fill(strings.NewReplacer("?", distinct, "@", filter).Replace(pick(g.chooser, aggregates[k])), s, k, 1)
}

func (g *generator) direction() string {
	return g.oneOf("", "", " DESC", " DESC", " NULLS FIRST", " DESC NULLS LAST")
}

// key returns an expression to group or sort by. It is never a literal, which would be the number of an output.
func (g *generator) key(s scope) column {
	defer g.enter("key")()
	k := g.kindIn(s)
	if list := ofKind(s.columns, k); !g.chance(20) && len(list) > 0 {
		return pick(g.chooser, list)
	}
	s.plain = true
	return column{g.fill(pick(g.chooser, templates[k]), s, k, 0), k}
}

func (g *generator) sortKeys(s scope, n int) (keys []string) {
	for range n {
		keys = append(keys, g.key(s).text+g.direction())
	}
	return keys
}

// groupBy adds GROUP BY to the clauses FROM and WHERE, and returns the scope after it.
func (g *generator) groupBy(clauses string, rows scope) (string, scope) {
	defer g.enter("group")()
	groups, sets := scope{outer: rows.outer, grouped: &rows}, g.chance(20)
	if sets {
		// Before version 18, Postgres assumes that the equalities in WHERE also hold for the nulls of grouping sets.
		clauses, rows = g.fence(clauses, rows)
	}
	for range 1 + g.below(5)/2 {
		key := g.key(scope{columns: rows.columns})
		if sets { // it also confuses an expression in a grouping set with its operands
			key = pick(g.chooser, rows.columns)
		}
		if !slices.Contains(groups.columns, key) {
			groups.columns, groups.identity = append(groups.columns, key), append(groups.identity, key.text)
			groups.plain = groups.plain || !slices.Contains(rows.columns, key) // subqueries see only grouped columns
		}
	}
	keys := commas(groups.identity)
	if !sets {
		return clauses + " GROUP BY " + keys, groups
	}
	first, grouping := groups.identity[0], "grouping("+keys+")"
	groups.columns, groups.identity = append(groups.columns, column{grouping, integer}), append(groups.identity, grouping)
	groups.plain = true
	return clauses + " GROUP BY " + g.oneOf("ROLLUP ("+keys+")", "CUBE ("+keys+")", "GROUPING SETS (("+keys+"), ())",
		"GROUPING SETS ("+keys+", "+first+")", first+", ROLLUP ("+keys+")"), groups
}

// fence puts the clauses in a subquery that Postgres plans by itself.
func (g *generator) fence(clauses string, rows scope) (string, scope) {
	var outputs []string
	var kinds []kind
	for range 1 + g.below(6) {
		c := pick(g.chooser, rows.columns)
		outputs, kinds = append(outputs, c.text), append(kinds, c.kind)
	}
	r := g.derived("(SELECT "+commas(outputs)+clauses+" OFFSET 0)", kinds...)
	r.outer = rows.outer
	return " FROM " + r.text, r.scope
}
