package oracle

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Statement says how a graph is written as a statement of SQL. Only the graphs of GenerateSQLGraph can be.
type Statement struct {
	Clock Clock
	// Lateness is the allowed lateness of the query, in the unit of the clock.
	Lateness int64
	// Variant chooses the second of two ways to say the same: subqueries instead of WITH, IN instead of EXISTS, two
	// comparisons instead of BETWEEN, and DISTINCT ON instead of row_number().
	Variant bool
}

// Clock is the type of the column t, the event time. The oracle computes with the numbers in the records, so all
// lengths of time in a graph are in their unit.
type Clock string

// The clocks of a Statement.
const (
	Milliseconds Clock = "milliseconds" // a bigint
	Seconds      Clock = "seconds"      // a bigint
	Timestamps   Clock = "timestamps"   // a timestamptz, which is read from a number of milliseconds
)

// forever is the reach of an as_of join without a third argument.
const forever = 1 << 40

// milliseconds converts a time or a length of time from the unit of the records.
func (c Clock) milliseconds(n int64) int64 {
	if c == Seconds {
		return n * second
	}
	return n
}

func (c Clock) interval(n int64) string {
	return fmt.Sprintf("INTERVAL '%d milliseconds'", c.milliseconds(n))
}

// length returns a length of time that can be added to the column t.
func (c Clock) length(n int64) string {
	if c == Timestamps {
		return c.interval(n)
	}
	return fmt.Sprint(n)
}

// sqlJSON returns the spec of a graph with a Statement.
func (g *Graph) sqlJSON() []byte {
	var tables, with []string
	for _, s := range g.stages() {
		for _, in := range s.Inputs {
			if in.Stage == nil {
				tables = append(tables, g.tableJSON(in))
			}
		}
		if s != g.Root && !g.SQL.Variant {
			with = append(with, s.Name+" AS ("+g.SQL.query(s)+")")
		}
	}
	slices.Sort(tables)
	text := g.SQL.query(g.Root)
	if with != nil {
		text = "WITH " + strings.Join(with, ", ") + " " + text
	}
	declared := strings.Join(slices.Compact(tables), ",\n  ")
	parts := []string{`"name":"q"`, `"tables":{` + declared + "}", `"sql":` + quote(text)}
	if g.Root.Pairs || g.Root.Changes && g.Root.Window != endless {
		parts = append(parts, `"emit":"changes"`)
	}
	if g.SQL.Lateness > 0 {
		parts = append(parts, `"allowed_lateness":`+duration(g.SQL.Clock.milliseconds(g.SQL.Lateness)))
	}
	return []byte("{" + strings.Join(parts, ",\n ") + "}")
}

// tableName returns the name under which the topic of an input is declared.
func (in *Input) tableName() string {
	return cmp.Or(in.Declared, fmt.Sprint(in.Topic, in.OutOfOrder))
}

// tableJSON returns the member of "tables" for an input.
func (g *Graph) tableJSON(in *Input) string {
	timeType, options := "bigint", ""
	switch g.SQL.Clock {
	case Timestamps:
		timeType = "timestamptz"
	case Seconds:
		options = `,"event_time_unit":"s"`
	}
	options += in.timeOptions(g.SQL.Clock)
	if g.UntilEnd {
		options += `,"until":"end"`
	}
	columns := `"t":"` + timeType + `","k":"text","g":"int","id":"text","ref":"text","a":"bigint","b":"float8"`
	return fmt.Sprintf(`%q:{"topic":%q,"columns":{%s},"event_time":"t"%s}`, in.tableName(), in.Topic, columns, options)
}

// query returns the SELECT of a stage.
func (st *Statement) query(s *Stage) string {
	if s.Union {
		var entries []string
		for _, in := range s.Inputs {
			entries = append(entries, "SELECT "+strings.Join(s.members(), ", ")+" FROM "+st.rows(in, nil)+" l")
		}
		return strings.Join(entries, " UNION ALL ")
	}
	from, conditions := st.rows(s.Inputs[0], &s.Query)+" l", []string(nil)
	if s.Join != nil {
		from, conditions = st.join(s)
	}
	names := st.scope(s)
	if s.Filter != nil {
		conditions = append(conditions, names.text(s.Filter))
	}
	var outputs []string
	for _, m := range s.Select {
		outputs = append(outputs, names.text(m.Expr)+" AS "+m.Name)
	}
	text := "SELECT " + strings.Join(outputs, ", ") + " FROM " + from
	if conditions != nil {
		text += " WHERE " + strings.Join(conditions, " AND ")
	}
	if s.grouped() {
		text += groupByClause(s, names)
	}
	if s.Ranking != nil {
		return st.firstRows(s, text)
	}
	return text
}

// rows returns the item of FROM for an input. It assigns the rows to the windows of q, which may be nil. The rows of
// a stage with windows are in these already.
func (st *Statement) rows(in *Input, q *Query) string {
	name := in.tableName()
	switch {
	case in.Stage == nil:
	case st.Variant:
		name = "(" + st.query(in.Stage) + ")"
	default:
		name = in.Stage.Name
	}
	switch {
	case q == nil || q.Window == 0 || q.Running || in.Stage != nil && in.Stage.Window > 0:
		return name
	case q.Session:
		return fmt.Sprintf("session(%s, t, %s)", name, st.Clock.interval(q.Window))
	case q.Every > 0:
		return fmt.Sprintf("hop(%s, t, %s, %s)", name, st.Clock.interval(q.Every), st.Clock.interval(q.Window))
	}
	return fmt.Sprintf("tumble(%s, t, %s)", name, st.Clock.interval(q.Window))
}

// join returns the FROM clause of a stage with a join, and the conditions that the join adds to WHERE.
func (st *Statement) join(s *Stage) (from string, where []string) {
	j, windows := s.Join, &Query{Window: s.Join.Window}
	left, right := st.rows(s.Inputs[0], windows)+" l", st.rows(s.Inputs[1], windows)
	var on []string
	for _, pair := range j.On {
		on = append(on, "l."+pair[0].Text+" = r."+pair[1].Text)
	}
	earliest, latest := "l.t - "+st.Clock.length(j.Before), "l.t + "+st.Clock.length(j.After)
	switch {
	case j.Table && j.Before == forever:
		right = "as_of(" + right + ", l.t)"
	case j.Table:
		right = "as_of(" + right + ", l.t, " + st.Clock.interval(j.Before) + ")"
	case j.Window > 0:
		on = append(on, "l.window_start = r.window_start")
	case st.Variant && j.Before+j.After == 0:
		on = append(on, "r.t = l.t")
	case st.Variant:
		on = append(on, earliest+" <= r.t", latest+" >= r.t")
	default:
		on = append(on, "r.t BETWEEN "+earliest+" AND "+latest)
	}
	if j.Filter != nil {
		on = append(on, st.scope(s).text(j.Filter))
	}
	rest := " FROM " + right + " r WHERE "
	switch {
	case j.Type == "semi" && st.Variant:
		subquery := "SELECT r." + j.On[0][1].Text + rest + strings.Join(on[1:], " AND ")
		return left, []string{"l." + j.On[0][0].Text + " IN (" + subquery + ")"}
	case j.Type == "semi":
		return left, []string{"EXISTS (SELECT 1" + rest + strings.Join(on, " AND ") + ")"}
	case j.Type == "anti":
		return left, []string{"NOT EXISTS (SELECT 1" + rest + strings.Join(on, " AND ") + ")"}
	}
	return left + " " + strings.ToUpper(j.Type) + " JOIN " + right + " r ON " + strings.Join(on, " AND "), nil
}

func groupByClause(s *Stage, names sqlScope) string {
	var keys []string
	for _, k := range s.GroupBy {
		keys = append(keys, names.text(k))
	}
	if !s.Running {
		keys = append(keys, "l.window_start", "l.window_end")
	}
	text := " GROUP BY " + strings.Join(keys, ", ")
	if s.Having != nil {
		text += " HAVING " + names.text(s.Having)
	}
	return text
}

// firstRows applies the Ranking of a stage to the SELECT of its other steps.
func (st *Statement) firstRows(s *Stage, rows string) string {
	per, members := s.Ranking.Per, strings.Join(s.members(), ", ")
	if !s.ranksAllRows() {
		per = append([]string{"window_start"}, per...)
	}
	var by []string
	for _, key := range s.Ranking.By {
		name, descending := strings.CutPrefix(key, "-")
		by = append(by, sortKeyText(name, descending))
	}
	if st.Variant && s.Ranking.N == 1 {
		return fmt.Sprintf("SELECT DISTINCT ON (%s) %s FROM (%s) l ORDER BY %[1]s, %[4]s", strings.Join(per, ", "), members,
			rows, strings.Join(by, ", "))
	}
	return fmt.Sprintf("SELECT %s FROM (SELECT *, row_number() OVER (PARTITION BY %s ORDER BY %s) AS place FROM (%s) l) l "+
		"WHERE place <= %d", members, strings.Join(per, ", "), strings.Join(by, ", "), rows, s.Ranking.N)
}

func sortKeyText(value string, descending bool) string {
	if descending {
		return value + " DESC NULLS LAST"
	}
	return value
}

// sqlScope has the SQL for the names that the steps of a stage define, such as those of its aggregates.
type sqlScope map[string]string

func (st *Statement) scope(s *Stage) sqlScope {
	names := sqlScope{}
	for _, bound := range windowColumns() {
		if s.Join != nil && s.Join.outer(1) {
			names[bound.Text] = fmt.Sprintf("coalesce(l.%s, r.%[1]s)", bound.Text)
		}
	}
	for _, a := range s.Aggregates {
		names[a.Name] = names.aggregate(&a)
	}
	for _, o := range s.Overs {
		for _, c := range o.Calls {
			names[c.Name] = st.overCall(names, o, c)
		}
	}
	return names
}

// text returns an expression in SQL. The first input of a stage is called l, and the second r.
func (names sqlScope) text(e *Expr) string {
	switch e.Op {
	case "lit":
		return strings.ReplaceAll(e.lit.json(), `"`, "'")
	case "field":
		if name, isRight := strings.CutPrefix(e.Text, "right."); isRight {
			return "r." + name
		}
		return cmp.Or(names[e.Text], "l."+strings.TrimPrefix(e.Text, "left."))
	case "notnil":
		return "(" + names.text(e.Args[0]) + " IS NOT NULL)"
	case "??":
		return "coalesce(" + names.text(e.Args[0]) + ", " + names.text(e.Args[1]) + ")"
	case "==":
		return "(" + names.text(e.Args[0]) + " = " + names.text(e.Args[1]) + ")"
	case "+", "-", "<", ">=", "!=":
		return "(" + names.text(e.Args[0]) + " " + e.Op + " " + names.text(e.Args[1]) + ")"
	}
	panic("no SQL for " + e.Op)
}

func (names sqlScope) aggregate(a *Aggregate) string {
	switch {
	case a.Arg == nil:
		return "count(*)"
	case a.Fn == "count_distinct":
		return "count(DISTINCT " + names.text(a.Arg) + ")"
	case a.Fn == "avg": // that of integers would be a numeric
		return "avg(" + names.text(a.Arg) + "::float8)"
	}
	return a.Fn + "(" + names.text(a.Arg) + ")"
}

func (st *Statement) overCall(names sqlScope, o *Over, c *OverCall) string {
	var clauses, per, by []string
	for _, e := range o.Per {
		per = append(per, names.text(e))
	}
	if per != nil {
		clauses = append(clauses, "PARTITION BY "+strings.Join(per, ", "))
	}
	for _, k := range o.By {
		by = append(by, sortKeyText(names.text(k.Expr), k.Descending))
	}
	if !o.OfTable {
		by = []string{"l.t"}
	}
	if by != nil {
		clauses = append(clauses, "ORDER BY "+strings.Join(by, ", "))
	}
	if c.hasFrame() && c.Frame != nil {
		clauses = append(clauses, st.frame(c.Frame, !o.OfTable))
	}
	window := " OVER (" + strings.Join(clauses, " ") + ")"
	if c.isAggregate() {
		return names.aggregate(&c.Aggregate) + window
	}
	return c.windowFunction(names.text) + window
}

func (st *Statement) frame(f *Frame, inEventTime bool) string {
	bound := func(distance *int64, unbounded string) string {
		switch {
		case distance == nil:
			return unbounded
		case *distance == 0:
			return "CURRENT ROW"
		}
		n, direction := *distance, " FOLLOWING"
		if n < 0 {
			n, direction = -n, " PRECEDING"
		}
		if inEventTime && f.Unit == "range" {
			return st.Clock.length(n) + direction
		}
		return fmt.Sprint(n, direction)
	}
	exclusions := map[string]string{"row": " EXCLUDE CURRENT ROW", "ties": " EXCLUDE TIES", "group": " EXCLUDE GROUP"}
	return fmt.Sprintf("%s BETWEEN %s AND %s%s", strings.ToUpper(f.Unit), bound(f.Start, "UNBOUNDED PRECEDING"),
		bound(f.End, "UNBOUNDED FOLLOWING"), exclusions[f.Exclude])
}
