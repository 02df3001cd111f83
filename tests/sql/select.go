package sql

import (
	"fmt"
	"slices"
)

// statement is a SELECT whose rows are defined.
type statement struct {
	text    string
	kinds   []kind
	ordered bool     // their order is defined too
	choices *choices // only of a whole statement
}

// generator makes one statement.
type generator struct {
	*chooser
	relations, aliases int         // so far
	named              []statement // the visible items of WITH, with their names as text
}

// request says what a query has to be like.
type request struct {
	kinds     []kind   // of its outputs; nil for any
	outer     []column // that it may use
	oneRow    bool     // at most
	outermost bool     // the outputs need not be named c1, c2 and so on
}

func generate(c *chooser) statement {
	g := &generator{chooser: c}
	s := g.query(request{outermost: true})
	s.choices = c.made
	return s
}

func (g *generator) query(r request) statement {
	defer g.enter("query")()
	switch form := g.below(100); {
	case form < 82 || g.relations >= maxRelations-1:
		return g.selection(r)
	case form < 93:
		return g.setOperation(r)
	}
	g.relations++
	with, name := g.query(request{outer: g.correlation(scope{columns: r.outer})}), g.alias()
	g.named = append(g.named, statement{text: name, kinds: with.kinds})
	s := g.selection(r)
	g.named = g.named[:len(g.named)-1]
	s.text = "WITH " + name + " AS " + g.oneOf("", "", "MATERIALIZED ") + "(" + with.text + ") " + s.text
	return s
}

func (g *generator) setOperation(r request) statement {
	operator := g.oneOf("UNION", "UNION", "EXCEPT", "INTERSECT") + g.oneOf("", " ALL")
	if n := g.below(3); r.kinds == nil && n > 0 { // all tables have these kinds, so that the sides have rows in common
		r.kinds = []kind{integer, text}[:n]
	}
	left := g.query(request{kinds: r.kinds, outer: r.outer})
	kinds := slices.Clone(left.kinds)
	if narrower, ok := map[kind]kind{numeric: integer, float: integer, timestamp: date}[kinds[0]]; g.chance(30) && ok {
		kinds[0] = narrower
	}
	right := g.query(request{kinds: kinds, outer: r.outer})
	s := statement{text: "(" + left.text + ") " + operator + " (" + right.text + ")", kinds: left.kinds}
	return g.orderBy(s, nil, r.oneRow)
}

func (g *generator) selection(r request) statement {
	defer g.enter("select")()
	clauses, rows := g.from(r.outer)
	form, having, windows, distinct := g.below(100), g.chance(25), g.chance(22), g.below(100)
	all := rows
	switch {
	case form >= 92 || r.oneRow && form >= 35:
		rows, windows, r.oneRow = scope{outer: r.outer, grouped: &all}, false, false
	case form >= 68:
		clauses, rows = g.groupBy(clauses, all)
	}
	if having && rows.grouped != nil {
		clauses += " HAVING " + g.condition(rows, 1)
	}
	window := ""
	if windows {
		window = g.totalWindow(rows)
		if g.chance(25) {
			clauses, window = clauses+" WINDOW w AS ("+window+")", "w"
		}
	}
	outputs, kinds := g.outputs(r, rows, window)
	s := statement{text: commas(outputs) + clauses, kinds: kinds}
	var keys []string
	switch {
	case len(rows.columns) == 0 && len(r.outer) > 0:
		// Postgres 15 can repeat the row of a correlated min() if it has to sort it.
		s.text = "SELECT " + s.text + g.oneOf("", "", "", "", "", "", " LIMIT 1", " LIMIT 1", " LIMIT 0", " OFFSET 1")
		return s
	case distinct >= 94:
		on := g.key(rows).text
		keys = append([]string{on + g.direction()}, g.sortKeys(rows, g.below(2))...)
		s.text = "SELECT DISTINCT ON (" + on + ") " + s.text
		return g.limit(g.sortFully(s, keys), r.oneRow)
	case distinct >= 85:
		s.text = "DISTINCT " + s.text
	default:
		keys = g.sortKeys(rows, g.below(3))
	}
	s.text = "SELECT " + s.text
	return g.orderBy(s, keys, r.oneRow)
}

// outputs returns the select list. It has window functions if there is a totalWindow.
func (g *generator) outputs(r request, rows scope, window string) (list []string, kinds []kind) {
	defer g.enter("outputs")()
	n := 1 + g.below(4)
	if r.kinds != nil {
		n = len(r.kinds)
	}
	for i := range n {
		leave := g.enter("output")
		k, output := g.kindIn(rows), ""
		if g.chance(50) && rows.grouped != nil {
			k = g.kindIn(*rows.grouped)
		}
		if r.kinds != nil {
			k = r.kinds[i]
		}
		switch {
		case (g.chance(35) || i == 0) && window != "":
			output = g.windowCall(rows, k, window)
		case i == 0 && len(rows.columns) == 0: // without GROUP BY, it takes an aggregate to make a group
			output = fmt.Sprintf(g.oneOf("%s", "%s", "coalesce(%s, "+g.literal(k)+")"), g.aggregate(*rows.grouped, k))
		default:
			output = g.expression(rows, k, 2)
		}
		switch {
		case !r.outermost:
			output += fmt.Sprint(" AS c", i+1)
		case i > 0: // the first gets its name by the rules of Postgres
			output += fmt.Sprint(" AS o", i+1)
		}
		list, kinds = append(list, output), append(kinds, k)
		leave()
	}
	return list, kinds
}

// orderBy may add an order that begins with the keys, and a limit.
func (g *generator) orderBy(s statement, keys []string, oneRow bool) statement {
	defer g.enter("order")()
	switch form := g.below(100); {
	case oneRow || form >= 80:
		return g.limit(g.sortFully(s, keys), oneRow)
	case form >= 76:
		s.text += fmt.Sprintf(" ORDER BY %s FETCH FIRST %d ROWS WITH TIES", append(keys, "1")[0], 1+g.below(4))
	}
	return s
}

// sortFully sorts by the keys and then by all outputs, so that only equal rows are ties.
func (g *generator) sortFully(s statement, keys []string) statement {
	for i := range s.kinds {
		keys = append(keys, fmt.Sprint(i+1, g.direction()))
	}
	s.text, s.ordered = s.text+" ORDER BY "+commas(keys), true
	return s
}

func (g *generator) limit(s statement, oneRow bool) statement {
	limit := g.oneOf("", "", "", " LIMIT 1", " LIMIT 2", " LIMIT 3", " LIMIT 6", " FETCH FIRST 2 ROWS WITH TIES")
	if oneRow {
		limit = " LIMIT 1"
	}
	s.text += g.oneOf("", "", "", "", " OFFSET 1", " OFFSET 2") + limit
	return s
}
