package sql

import (
	"fmt"
	"slices"
	"strings"
)

// In a template, $ and the letter of a kind stand for an expression of that kind. $x has the kind of the result, and $y
// any kind, but the same throughout the template. $c is a comparison operator.
//
// No template can fail, because it is not defined for which rows an expression is evaluated. Nor does one tell equal
// values apart, such as 1.5 and 1.50, because it is not defined which of them stands for a group.
var templates = map[kind][]string{
	integer: {
		"($i + $i)", "($i - $i)", "($i::bigint * $i)", "($i / nullif($i, 0))", "($i % 3)", "abs($i)", "(- $i::bigint)",
		"length($s)",
		"$n::bigint", "($d - $d)", "$b::int", "cardinality($a)", "($a)[1]", "($j ->> 'k')::int", "position($s IN $s)",
	},
	numeric: {
		"($n + $n)", "($n - $i)", "($n * $i)", "(round($n, 2) * 1.05)", "round($n / nullif($n, 0), 4)", "round($n, 1)",
		"$i::numeric", "floor($n)", "$n::numeric(20,1)", "extract(month FROM $d)", "extract(second FROM $t)",
		"coalesce($i, $n)",
	},
	float: {"($f + $f)", "($f * $i)", "($f / 2)", "$i::float8", "ceil($f)", "date_part('day', $t)", "coalesce($f, $i)"},
	text: {
		"($s || $s)", "lower($s)", "left($s, 1)", "substring($s FROM 2)", "$i::text", "concat($s, $i)", "$d::text",
		"replace($s, 'a', 'b')", "$n::numeric(20,2)::text", "to_char($t, 'YYYY-MM')", "($j ->> 'k')", "$t::text",
	},
	boolean: {
		"($y $c $y)", "($y $c $y)", "($i $c $i)", "($b OR $b)", "($b OR $b)", "($b AND $b)", "(NOT $b)", "($y IS NULL)",
		"($y IS NOT NULL)", "($y IS DISTINCT FROM $y)", "($y IS NOT DISTINCT FROM $y)", "($b IS NOT TRUE)",
		"($y BETWEEN $y AND $y)", "($y IN ($y, $y, $y))", "($y NOT IN ($y, $y))", "($s LIKE 'a%')", "($s !~ '^b')",
		"($i $c $n)", "($f $c $i)", "($d $c $t)", "($i $c ANY ($a::int[]))", "($i $c ALL ($a::int[]))",
		"(($i, $y) $c ($i, $y))", "($j ? 'l')", "($b IS NOT FALSE)",
	},
	date: {"($d + ($i % 100)::int)", "($d - 1)", "$t::date"},
	timestamp: {
		"($t + $v)", "($d - $v)", "($t + interval '1 month')", "date_trunc('month', $t)", "date_trunc('hour', $t)",
		"$d::timestamptz", "($t AT TIME ZONE 'Asia/Tokyo')",
	},
	interval: {"($t - $t)", "($v + $v)", "($v * 2)", "(- $v)", "($i % 100 * interval '12 hours')"},
	array:    {"ARRAY[$i::int, $i::int]", "($a || $a)"},
	jsonb:    {"jsonb_build_object('k', $i % 100)"},
}

var templatesOfAnyKind = []string{
	"coalesce($x, $x)", "CASE WHEN $b THEN $x ELSE $x END", "CASE WHEN $b THEN $x END", "nullif($x, $x)",
	"greatest($x, $x)", "least($x, $x)", "CASE $y WHEN $y THEN $x ELSE $x END",
}

// column is an expression that is known in a scope.
type column struct {
	text string
	kind kind
}

// scope is what an expression may use.
type scope struct {
	columns, outer []column
	// identity has expressions in which two rows differ, unless they are equal in all columns.
	identity []string
	grouped  *scope // the rows before GROUP BY, if aggregates are allowed
	plain    bool   // no subqueries
}

func (s scope) visible() []column { return slices.Concat(s.columns, s.outer) }

func ofKind(columns []column, k kind) []column {
	return slices.DeleteFunc(slices.Clone(columns), func(c column) bool { return c.kind != k })
}

// kindIn prefers the kinds that the columns have.
func (g *generator) kindIn(s scope) kind {
	kinds := []kind("iiiiissnnbdtvf")
	if !g.chance(15) && len(s.columns) > 0 {
		if k := pick(g.chooser, s.columns).kind; k != jsonb {
			return k
		}
		return integer
	}
	return pick(g.chooser, kinds)
}

func (g *generator) literal(k kind) string {
	value := pick(g.chooser, domains[k].values)
	switch {
	case g.chance(6):
		return "NULL::" + domains[k].name
	case k != integer && k != numeric && k != boolean:
		return "'" + value + "'::" + domains[k].name
	case value[0] == '-':
		return "(" + value + ")"
	}
	return value
}

// expression returns an expression with at most depth levels of operators.
func (g *generator) expression(s scope, k kind, depth int) string {
	defer g.enter(string(k))()
	local, outer := ofKind(s.columns, k), ofKind(s.outer, k)
	form, leaf := g.below(100), g.below(100)
	switch {
	case form >= 94 && depth > 0 && g.mayNest(s) && k != jsonb:
		return g.scalarSubquery(s, k)
	case form >= 84 && depth > 0 && k != jsonb:
		return g.fill(pick(g.chooser, templatesOfAnyKind), s, k, depth-1)
	case depth > 0 && (form >= 62 || form >= 15 && len(local) == 0 && s.grouped == nil):
		return g.fill(pick(g.chooser, templates[k]), s, k, depth-1)
	case leaf >= 85:
	case s.grouped != nil && k != jsonb && (leaf >= 35 || len(local) == 0):
		return g.aggregate(*s.grouped, k)
	case len(outer) > 0 && (leaf >= 75 || len(local) == 0):
		return pick(g.chooser, outer).text
	case len(local) > 0:
		return pick(g.chooser, local).text
	}
	return g.literal(k)
}

// fill replaces the placeholders of a template.
func (g *generator) fill(template string, s scope, result kind, depth int) string {
	pieces, other := strings.Split(template, "$"), g.kindIn(s)
	for i, piece := range pieces[1:] {
		var filled string
		switch piece[0] {
		case 'c':
			filled = g.comparison()
		case 'x':
			filled = g.expression(s, result, depth)
		case 'y':
			filled = g.expression(s, other, depth)
		case 'b':
			filled = g.condition(s, depth)
		default:
			filled = g.expression(s, kind(piece[0]), depth)
		}
		pieces[i+1] = filled + piece[1:]
	}
	return strings.Join(pieces, "")
}

func (g *generator) comparison() string { return g.oneOf("=", "<", ">", "<>", "<=", ">=") }

func (g *generator) condition(s scope, depth int) string {
	defer g.enter("condition")()
	switch form := g.below(100); {
	case form >= 70 && g.mayNest(s):
		return g.subqueryTest(s)
	case form >= 30 && depth > 0:
		return g.fill(pick(g.chooser, templates[boolean]), s, boolean, depth-1)
	case form >= 5:
		k := g.kindIn(s)
		return "(" + g.expression(s, k, depth) + " " + g.comparison() + " " + g.literal(k) + ")"
	}
	return g.expression(s, boolean, 0)
}

// link returns a condition between two relations, most often an equality.
func (g *generator) link(left, right []column) string {
	defer g.enter("link")()
	var pairs [][2]string
	family := strings.NewReplacer("n", "i", "f", "i", "d", "t").Replace
	mixed := g.chance(15)
	for _, l := range left {
		for _, r := range right {
			if l.kind != jsonb && (l.kind == r.kind || mixed && family(string(l.kind)) == family(string(r.kind))) {
				pairs = append(pairs, [2]string{l.text, r.text})
			}
		}
	}
	if len(pairs) == 0 {
		return "true"
	}
	pair := pick(g.chooser, pairs)
	switch form := g.below(100); {
	case form >= 94:
		return "(" + pair[0] + " = " + pair[1] + g.oneOf(" AND ", " OR ") + g.link(right, left) + ")"
	case form >= 86:
		return g.expression(scope{columns: left, plain: true}, integer, 1) + " = " +
			g.expression(scope{columns: right, plain: true}, integer, 1)
	case form >= 80:
		return pair[0] + " IS NOT DISTINCT FROM " + pair[1]
	case form >= 65:
		return pair[0] + " " + g.comparison() + " " + pair[1]
	}
	return pair[0] + " = " + pair[1]
}

func (g *generator) mayNest(s scope) bool { return !s.plain && g.relations < maxRelations }

// correlation returns the columns that a subquery may use.
func (g *generator) correlation(s scope) []column {
	if g.chance(70) {
		return s.visible()
	}
	return nil
}

func (g *generator) subqueryTest(s scope) string {
	outer, k := g.correlation(s), g.kindIn(s)
	subquery := func(kinds ...kind) string { return "(" + g.query(request{kinds: kinds, outer: outer}).text + "))" }
	switch form := g.below(10); {
	case form < 3:
		return "(" + g.oneOf("", "NOT ") + "EXISTS " + subquery(k)
	case form < 6:
		return "(" + g.expression(s, k, 1) + g.oneOf(" IN ", " NOT IN ") + subquery(k)
	case form < 8:
		return g.fill("($x $c ", s, k, 1) + g.oneOf("ANY ", "ALL ") + subquery(k)
	case form < 9:
		return g.fill("($x $c ", s, k, 1) + g.scalarSubquery(s, k) + ")"
	}
	return g.fill("(($i, $x)", s, k, 0) + g.oneOf(" IN ", " NOT IN ") + subquery(integer, k)
}

// scalarSubquery returns a subquery with at most one row.
func (g *generator) scalarSubquery(s scope, k kind) string {
	defer g.enter("scalar")()
	outer := g.correlation(s)
	if g.chance(15) {
		byKey := g.table(pick(g.chooser, tables[:2]))
		return fmt.Sprintf("(SELECT %s FROM %s WHERE %s%s = %s)", g.expression(byKey.scope, k, 1), byKey.text,
			byKey.identity[0], g.oneOf("", " + 1"), g.expression(scope{columns: outer, plain: true}, integer, 1))
	}
	if k == array && g.chance(50) {
		elements := g.query(request{kinds: []kind{integer}, outer: outer})
		return "ARRAY(SELECT c1::int FROM (" + elements.text + ") AS elements ORDER BY 1)"
	}
	return "(" + g.query(request{kinds: []kind{k}, outer: outer, oneRow: true}).text + ")"
}
