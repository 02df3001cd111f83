package sql

import (
	"fmt"
	"slices"
	"strings"
)

// maxRelations is the number of relations after which a statement gets no further joins and subqueries.
const maxRelations = 5

// relation is an item of FROM.
type relation struct {
	text string
	scope
	where []string // the conditions of joins that are written with a comma
}

func (g *generator) alias() string {
	g.aliases++
	return fmt.Sprint("r", g.aliases)
}

func (g *generator) table(t table) relation {
	g.relations++
	alias := g.alias()
	r := relation{text: t.name + " AS " + alias}
	for i, c := range t.columns {
		r.columns = append(r.columns, column{alias + "." + c.name, c.kind})
		if i < t.key || t.key == 0 {
			r.identity = append(r.identity, alias+"."+c.name)
		}
	}
	return r
}

// derived gives names to a subquery or a function and to its columns.
func (g *generator) derived(source string, kinds ...kind) (r relation) {
	alias := g.alias()
	var names []string
	for i, k := range kinds {
		names = append(names, fmt.Sprint("c", i+1))
		r.identity = append(r.identity, alias+"."+names[i])
		r.columns = append(r.columns, column{r.identity[i], k})
	}
	r.text = source + " AS " + alias + "(" + commas(names) + ")"
	return r
}

// item returns a relation that may use the columns of outer queries.
func (g *generator) item(outer []column) relation {
	defer g.enter("item")()
	switch form := g.below(100); {
	case form >= 30 && len(g.named) > 0 && form < 90:
		g.relations++
		with := pick(g.chooser, g.named)
		return g.derived(with.text, with.kinds...)
	case form < 68 || g.relations >= maxRelations:
		return g.table(pick(g.chooser, tables))
	case form < 70:
		return g.expanded()
	case form < 86:
		g.relations++
		q := g.query(request{outer: g.correlation(scope{columns: outer})})
		return g.derived("("+q.text+")", q.kinds...)
	case form < 89:
		return g.ranked()
	case form < 92:
		return g.values(nil)
	case form < 94:
		return g.function(outer)
	case form < 97:
		return g.using()
	}
	r := g.join(g.item(outer), outer)
	r.text = "(" + r.text + ")"
	return r
}

func (g *generator) values(outer []column) relation {
	g.relations++
	k := g.kindIn(scope{})
	var rows []string
	for range 1 + g.below(4) {
		rows = append(rows, g.fill("($i, $x)", scope{columns: outer, plain: true}, k, 0))
	}
	return g.derived("(VALUES "+commas(rows)+")", integer, k)
}

func (g *generator) function(outer []column) relation {
	g.relations++
	call := pick(g.chooser, []column{
		{"unnest($a)", integer}, {"unnest($a)", integer}, {"generate_series(1, $i % 4)", integer},
		{"unnest(ARRAY[$s, $s])", text}, {"unnest(ARRAY[$t, $t])", timestamp}, {"jsonb_array_elements_text($j -> 'l')", text},
	})
	source := g.fill(call.text, scope{columns: outer, plain: true}, call.kind, 1)
	if g.chance(30) {
		return g.derived(source+" WITH ORDINALITY", call.kind, integer)
	}
	return g.derived(source, call.kind)
}

// expanded returns a subquery with set-returning functions in its select list.
func (g *generator) expanded() relation {
	rows := g.table(pick(g.chooser, tables))
	list := g.fill("$s, unnest($a), "+g.oneOf("$i", "1 + generate_series(0, $i % 3)"), rows.scope, integer, 1)
	return g.derived("(SELECT "+list+" FROM "+rows.text+")", text, integer, integer)
}

// using returns a join with merged columns. All tables have the columns a and s.
func (g *generator) using() relation {
	left, right := g.table(pick(g.chooser, tables)), g.table(pick(g.chooser, tables))
	form := g.oneOf("%s %s %s USING (a)", "%s %s %s USING (s, a)", "%s NATURAL %s %s")
	join := fmt.Sprintf(form, left.text, g.oneOf("JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"), right.text)
	l, r := g.key(left.scope), g.key(right.scope)
	return g.derived(fmt.Sprintf("(SELECT a, %s, %s FROM %s)", l.text, r.text, join), integer, l.kind, r.kind)
}

func (g *generator) lateral(outer []column) relation {
	switch form := g.below(10); {
	case form < 3:
		return g.function(outer)
	case form < 4:
		return g.values(outer)
	case form < 5:
		g.relations++
		s := scope{columns: outer}
		k := g.kindIn(s)
		return g.derived(g.fill(g.oneOf("(SELECT $x)", "(SELECT $x WHERE $b)"), s, k, 2), k)
	}
	q := g.query(request{outer: outer})
	return g.derived("("+q.text+")", q.kinds...)
}

func combine(left relation, operator string, right relation) relation {
	return relation{text: left.text + operator + right.text, where: left.where, scope: scope{
		columns: slices.Concat(left.columns, right.columns), identity: slices.Concat(left.identity, right.identity),
	}}
}

func (g *generator) join(left relation, outer []column) relation {
	defer g.enter("join")()
	operator := g.oneOf(" JOIN ", " JOIN ", " JOIN ", " LEFT JOIN ", " LEFT JOIN ", " LEFT JOIN ", " RIGHT JOIN ",
		" FULL JOIN ", " FULL JOIN ", " CROSS JOIN ", " CROSS JOIN LATERAL ", " JOIN LATERAL ", " LEFT JOIN LATERAL ")
	var right relation
	on := "true"
	if strings.Contains(operator, "LATERAL") {
		right = g.lateral(slices.Concat(left.columns, outer))
	} else {
		right = g.item(outer)
		on = g.link(left.columns, right.columns)
	}
	both := combine(left, operator, right)
	if strings.Contains(operator, "CROSS") {
		return both
	}
	both.text += " ON " + on
	if g.chance(30) {
		both.text += " AND " + g.condition(scope{columns: both.columns, outer: outer, plain: !g.chance(30)}, 1)
	}
	return both
}

// from returns the clauses FROM and WHERE, and their rows.
func (g *generator) from(outer []column) (string, scope) {
	defer g.enter("from")()
	r := g.item(outer)
	joins, others := pick(g.chooser, []int{0, 0, 0, 0, 0, 0, 1, 1, 1, 2}), max(0, g.below(25)-22)
	for ; joins > 0 && g.relations < maxRelations; joins-- {
		r = g.join(r, outer)
	}
	for ; others > 0 && g.relations < maxRelations; others-- {
		right := g.item(outer)
		r.where = append(r.where, g.link(r.columns, right.columns))
		r = combine(r, ", ", right)
	}
	r.outer = outer
	if g.chance(80) && len(outer) > 0 {
		r.where = append(r.where, g.link(r.columns, outer))
	}
	for range pick(g.chooser, []int{0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 2}) {
		r.where = append(r.where, g.condition(r.scope, 2))
	}
	if r.where != nil {
		r.text += " WHERE " + strings.Join(r.where, " AND ")
	}
	return " FROM " + r.text, r.scope
}
