package spec

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/internal/suggest"
	"leat/queries/relation"
)

var (
	joinMembers = []string{"type", "on", "filter", "window", "dedupe_once", "allowed_lateness", "left",
		"right"}
	nextJoinMembers   = []string{"as", "type", "on", "filter", "window", "dedupe_once", "right", "left"}
	joinWindowMembers = []string{"tumbling", "within", "before", "after", "time_zone", "offset", "allowed_lateness"}
	joinTypes         = []string{"inner", "left", "right", "full", "semi", "anti"}
)

// maxJoins is the maximum number of joins in a query.
const maxJoins = 8

// FiltersLeft reports whether the query has joins, and all of them are semi or anti joins. Its rows are then those of
// its first source.
func (q *Query) FiltersLeft() bool {
	j := q.Join
	for j != nil && j.Type.Filters() {
		j = j.Next
	}
	return q.Join != nil && j == nil
}

// VisibleSides is like Sides, but has "" for the right side of a semi or an anti join, which the joined rows lack.
func (q *Query) VisibleSides() []string {
	names := q.Sides()
	for i, j := 1, q.Join; j != nil; i, j = i+1, j.Next {
		if j.Type.Filters() {
			names[i] = ""
		}
	}
	return names
}

// joins reads the field "join": a join, or a list of them.
func (p *parser) joins(n *Node) {
	if n.Kind != codecs.Array || len(n.Children) == 0 {
		p.join(n)
		return
	}
	p.join(n.Children[0])
	if len(n.Children) > maxJoins {
		p.Invalid(n, `"join" has more than %d elements`, maxJoins)
		return
	}
	last := p.spec.Join
	for _, m := range n.Children[1:] {
		last.Next = p.nextJoin(m)
		last = last.Next
	}
}

// join reads a join of two sources. It always sets Query.Join and two sources, even if members are missing.
func (p *parser) join(n *Node) {
	s := p.spec
	s.Join, s.Sources = &Join{Type: relation.Inner, As: "right"}, make([]Source, 2)
	if !p.Object(n, `"join" has to be an object with "left", "right", "on" and "window"`, joinMembers...) {
		return
	}
	for i, side := range []string{"left", "right"} {
		m := n.Member(side)
		if m == nil {
			p.Invalid(n, `field "%s" is missing in "join": give the source of that side, like {"topic": "flights"}`, side)
			continue
		}
		s.Sources[i] = p.source(m)
	}
	switch table := n.Member("left").Member("table"); {
	case table == nil:
	case table.Member("ttl") != nil:
		p.Invalid(table, `only the right side of a join can be a table here: swap "left" and "right"`)
	default:
		p.tableOf(&s.Sources[0], table)
	}
	p.joinType(n, s.Join)
	p.matching(n, s.Join, &s.Sources[1])
	p.joinLateness(n)
}

// nextJoin reads a further join, of the joined rows with another source.
func (p *parser) nextJoin(n *Node) *Join {
	const form = `each join after the first must be an object like {"as": "price", "right": {"topic": "prices"}, "on": ` +
		`[["left.item", "item"]], "window": {"within": "1h"}}`
	j := &Join{Type: relation.Inner}
	var source Source
	defer func() { p.spec.Sources = append(p.spec.Sources, source) }()
	if n.Kind != codecs.Object {
		p.Invalid(n, "%s, not %s", form, Article(n.Kind))
		return j
	}
	if m := n.Member("left"); m != nil {
		p.Invalid(m, `only the first join has a "left"; later joins use the result of the previous one: remove "left"`)
	}
	p.members(n, nextJoinMembers, nil)
	if m := n.Member("right"); m == nil {
		p.Invalid(n, `field "right" is missing: %s`, form)
	} else {
		source = p.source(m)
	}
	p.joinType(n, j)
	if m := n.Member("as"); m == nil && j.Type.Filters() {
		j.As = "right"
	} else if m == nil {
		p.Invalid(n, `field "as" (the name of the right side) is missing: %s`, form)
	} else if text, ok := p.Text(m); ok {
		taken := slices.DeleteFunc(p.spec.VisibleSides(), func(name string) bool { return name == "" })
		taken = append(taken, relation.WindowStart, relation.WindowEnd)
		j.As = text
		if text == "" || slices.Contains(taken, text) {
			p.Invalid(m, `"as" has to be a new name, not %q: the joined row already has %s`, text, strings.Join(taken, ", "))
		}
	}
	p.matching(n, j, &source)
	return j
}

// matching reads the members that determine which rows of the two sides match. right is the source on the right.
func (p *parser) matching(n *Node, j *Join, right *Source) {
	unknown := right.unknown || p.spec.readsUnknown()
	switch m := n.Member("on"); {
	case m != nil:
		p.joinOn(m, j)
	case unknown: // a side may have a single row
	case p.oneRow(right) || j == p.spec.Join && p.oneRow(&p.spec.Sources[0]):
		always := Field{Text: "true", Expr: "true", At: n}
		j.Unkeyed, j.On = true, [][2]Field{{always, always}}
	case right.From != nil:
		p.Invalid(n, `field "on" is missing in "join": list the fields that must be equal, like [["origin", "origin"]]; `+
			`it is optional only if one side has at most one row, such as a stage with "aggregate" and no "group_by"`)
	default:
		p.Invalid(n, `field "on" is missing in "join": list the fields that must be equal, like [["origin", "origin"]]`)
	}
	j.Filter = p.Filter(n.Member("filter"))
	table := tableMember(n.Member("right"))
	if table != n.Member("right").Member("table") && n.Member("window") != nil {
		p.spec.NeedsMeanings = true
	}
	switch m := n.Member("window"); {
	case unknown, p.refuseRollingSide(right, table):
		return
	case p.spec.overTables():
		p.tableJoin(n, table, right)
		return
	case right.Table != nil:
		p.Invalid(right.At, `the left side is a stream, and the rows of this side change, so the result would depend on `+
			`when each row is read: make a table of the left side with "table": {"key": "id"}, or give both sides the same `+
			`"window" without "emit": "changes", and join them with that window`)
	case m == nil && p.isStatic(right, table):
		p.staticJoin(n, table, j, right)
	case m == nil && table == nil && p.env.Limited: // both sides end
		j.BeforeMs, j.AfterMs = allTimeMs, allTimeMs
	case table != nil:
		p.joinTable(n, table, j)
		right.Versioned = j.Table
	case m != nil:
		p.joinWindow(m, j, right)
	case tableMember(n.Member("left")) == nil:
		p.Invalid(n, `field "window" is missing in "join": %s`, p.spec.orTable(`say how close in time matching rows `+
			`must be: `+joinWindowForms+`; or give the right side a "table"; `+StaticAdvice))
	}
	if j.Once = p.Flag(n.Member("dedupe_once")); j.Once && j.Type.Filters() && table == nil {
		p.Invalid(n.Member("dedupe_once"), `"dedupe_once" has no meaning with "type": %q, which keeps each left row at `+
			`most once`, j.Type)
	}
}

// tableMember returns the member "table" of a source, or nil if that is missing or false.
func tableMember(source *Node) *Node {
	if n := source.Member("table"); n != nil && (n.Kind != codecs.Bool || n.Value.Bool()) {
		return n
	}
	return nil
}

func (p *parser) oneRow(s *Source) bool { return s.From != nil && p.env.Rows.OneRow(s) }

// joinLateness reads "allowed_lateness", which may be in the join, in its window or at the top.
func (p *parser) joinLateness(n *Node) {
	given := p.at.lateness != nil || p.at.window.Member("allowed_lateness") != nil
	for _, in := range []*Node{n, n.Member("window")} {
		m := in.Member("allowed_lateness")
		switch {
		case m == nil:
		case given:
			p.Invalid(m, `"allowed_lateness" is given twice: remove one`)
		default:
			p.spec.AllowedLateness, given = p.lateness(m), true
		}
	}
}

// joinTable reads {"ttl"}, the field "table" of the right side, which replaces the window.
func (p *parser) joinTable(join, n *Node, j *Join) {
	const form = `"table" must be an object like {"ttl": "30d"}, where "ttl" is how long a row stays valid unless it is ` +
		`replaced; to join two tables that change, say "table": true on both sides; ` + StaticAdvice
	ttl := n.Member("ttl")
	if n.Kind != codecs.Object || ttl == nil {
		p.Invalid(n, form)
		return
	}
	p.members(n, []string{"ttl", "envelope"}, nil)
	j.Table, j.BeforeMs = true, p.reach(ttl)
	if m := join.Member("window"); m != nil {
		p.Invalid(m, `"window" has no meaning with a table, whose latest row is valid until its "ttl" ends`)
	}
	if m := join.Member("dedupe_once"); m != nil {
		p.Invalid(m, `"dedupe_once" has no meaning with a table: each left row matches at most one row of the table`)
	}
	if j.Type == relation.Right || j.Type == relation.Full {
		p.Invalid(join.Member("type"), `the "type" of a join with a table must be "inner", "left", "semi" or "anti", not %q`,
			j.Type)
	}
}

// joinType reads the field "type" of a join, if it has one.
func (p *parser) joinType(join *Node, j *Join) {
	n := join.Member("type")
	if n == nil {
		return
	}
	text, ok := p.Text(n)
	if !ok {
		return
	}
	if slices.Contains(joinTypes, text) {
		j.Type = relation.JoinType(text)
		return
	}
	hint := suggest.DidYouMean(text, joinTypes)
	if text == "cross" {
		hint = `; to join each row to the single row of a stage, such as a total, leave out "type" and "on"`
	}
	p.Invalid(n, `the "type" of a join must be %s%s`, QuotedList(joinTypes), hint)
}

const joinOnForm = `"on" must be a list of 1 to 64 pairs of a left and a right field, like [["origin", "origin"]]`

func (p *parser) joinOn(n *Node, j *Join) {
	if n.Kind != codecs.Array || len(n.Children) == 0 || len(n.Children) > MaxGroupBy {
		p.Invalid(n, joinOnForm)
		return
	}
	for _, pair := range n.Children {
		if pair.Kind != codecs.Array || len(pair.Children) != 2 {
			p.Invalid(pair, joinOnForm)
			continue
		}
		left, ok := p.FieldOrExpr(pair.Children[0])
		right, both := p.FieldOrExpr(pair.Children[1])
		if ok && both {
			j.On = append(j.On, [2]Field{left, right})
		}
	}
}

const joinWindowForms = `{"tumbling": "1h"} for the same window, {"within": "30m"} for rows at most that far apart, ` +
	`or {"before": "1h", "after": "5m"} for a right row in that range around the left row`

func (p *parser) joinWindow(n *Node, j *Join, right *Source) {
	if n.Kind != codecs.Object {
		p.Invalid(n, `the "window" of a join must be %s`, joinWindowForms)
		return
	}
	p.members(n, joinWindowMembers, nil)
	tumbling, within, before, after := n.Member("tumbling"), n.Member("within"), n.Member("before"), n.Member("after")
	forms := 0
	calendar := p.calendar(n, append(slices.Clip(p.spec.Sources), *right))
	switch {
	case tumbling != nil:
		forms++
		j.TumblingMs, j.Calendar = p.windowLength(tumbling, calendar), calendar
	case calendar != nil:
		p.Invalid(n, `"time_zone" and "offset" apply only to {"tumbling": "1d"}: other joins use the time between rows`)
	}
	if within != nil {
		forms++
		j.BeforeMs = p.reach(within)
		j.AfterMs = j.BeforeMs
	}
	if before != nil || after != nil {
		forms++
		j.BeforeMs, j.AfterMs = p.reach(before), p.reach(after)
	}
	if forms != 1 {
		p.Invalid(n, `the "window" of a join must be one of %s`, joinWindowForms)
	}
}

// reach reads the maximum time between matching rows.
func (p *parser) reach(n *Node) int64 {
	ms := p.duration(n)
	if ms > dataflow.MaxEventTime {
		p.Invalid(n, "%s can be at most %s", describe(n), FormatDuration(dataflow.MaxEventTime))
	}
	return ms
}
