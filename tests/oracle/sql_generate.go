package oracle

import (
	"slices"
)

// sqlGenerator makes graphs that can be written in SQL, and whose results the manual defines. So their expressions
// cannot fail, and no result depends on the order of tied rows, unless these come straight from a topic. Each stage
// but a union has a Select.
type sqlGenerator struct{ *graphGenerator }

// sqlForm is a form of SQL that works in event time.
type sqlForm struct {
	name  string
	stage func(g sqlGenerator) *Stage
	// takesAll is set if it does not wait for the watermark, so that no row is late for it.
	takesAll bool
}

func sqlForms() []sqlForm {
	return []sqlForm{
		{name: "tumble", stage: func(g sqlGenerator) *Stage { return g.windows(g.source(true), Query{Window: g.length()}) }},
		{name: "hop", stage: func(g sqlGenerator) *Stage {
			size := g.length()
			return g.windows(g.source(true), Query{Window: size, Every: max(2, size/pick[int64](g, 2, 3))})
		}},
		{name: "session", stage: func(g sqlGenerator) *Stage {
			return g.windows(g.source(true), Query{Window: 1 + g.length()/2, Session: true})
		}},
		{name: "inner interval join", stage: func(g sqlGenerator) *Stage { return g.intervalJoin("inner") }},
		{name: "outer interval join", stage: func(g sqlGenerator) *Stage {
			return g.intervalJoin(pick(g, "left", "right", "full"))
		}},
		{name: "subquery in an interval", stage: func(g sqlGenerator) *Stage {
			return g.intervalJoin(pick(g, "semi", "anti"))
		}},
		{name: "join within windows", stage: sqlGenerator.windowJoin},
		{name: "as_of", stage: func(g sqlGenerator) *Stage { return g.asOfJoin(g.source(true)) }},
		{name: "OVER of a topic", stage: func(g sqlGenerator) *Stage { return g.overTime(g.table()) }},
		{name: "OVER of a subquery", stage: func(g sqlGenerator) *Stage { return g.overTime(g.source(true)) }},
		{name: "first rows of windows", stage: sqlGenerator.firstRowsOfWindows},
		{name: "first groups of windows", stage: sqlGenerator.firstGroupsOfWindows},
		{name: "first or last row of keys", stage: sqlGenerator.firstOfKeys, takesAll: true},
	}
}

// sqlFormOf returns the form that the graph of a seed has. Consecutive seeds go through all of them.
func sqlFormOf(seed uint64) sqlForm {
	forms := sqlForms()
	return forms[seed%uint64(len(forms))]
}

// GenerateSQLGraph returns a graph with a Statement, whose result is not empty in the end. Even seeds have late rows if
// their form can.
func GenerateSQLGraph(seed uint64) *Graph {
	g, form := sqlGenerator{newDenseGenerator(seed, 75)}, sqlFormOf(seed)
	g.typed = true
	if seed%2 == 0 && !form.takesAll {
		g.goal = lateRows
	}
	statement := &Statement{Clock: []Clock{Milliseconds, Seconds, Timestamps}[seed%3], Variant: g.chance(0.5)}
	if !form.takesAll {
		statement.Lateness = pick[int64](g, 0, 0, 0, 2, 6)
	}
	for {
		g.stages, g.topics = nil, nil
		graph := &Graph{Seed: seed, SQL: statement, Root: form.stage(g)}
		switch root := graph.Root; {
		case g.chance(0.5):
			graph.Root = g.view(root)
		case root.grouped() && root.Ranking == nil && root.Inputs[0].shape() == partitioned:
			root.Changes = g.chance(0.3)
		}
		// A filter may turn an outer join into an inner one, whose rows need not wait as long.
		graph.UntilEnd = g.chance(0.3) || graph.hasMovableFilter() && graph.hasOuterJoin()
		g.fill(graph)
		if len(graph.lastOutcome().stages[graph.Root].rows) > 1 && g.goal.isReached(graph) {
			return graph
		}
	}
}

// hasMovableFilter reports whether the planner of SQL might test a condition before a step that finds late rows.
func (g *Graph) hasMovableFilter() bool {
	stages := g.stages()
	return slices.ContainsFunc(stages, func(s *Stage) bool {
		return s.Filter != nil && (s.Join != nil || len(stages) > 1)
	})
}

func (g *Graph) hasOuterJoin() bool {
	return slices.ContainsFunc(g.stages(), func(s *Stage) bool {
		return s.Join != nil && (s.Join.outer(0) || s.Join.outer(1))
	})
}

// sqlColumns returns the columns of an input. If they have an event time, that is the first one, and is called t.
func sqlColumns(in *Input) []column {
	if in.Stage != nil {
		return slices.Clone(in.Stage.columns)
	}
	all := in.columns()
	return slices.Concat(ofClass(all, timeClass), ofClass(all, textClass, smallClass, idClass, numberClass))
}

// table returns an input that reads a topic.
func (g sqlGenerator) table() *Input {
	in := &Input{Topic: pick(g, streamTopics...), OutOfOrder: pick[int64](g, 0, 0, 3, 10)}
	g.topics = append(g.topics, in)
	return in
}

// source returns a stream with an event time: a topic, a filter, a union or, if mayJoin is set, a join whose rows keep
// the time of their left side.
func (g sqlGenerator) source(mayJoin bool) *Input {
	switch n := g.IntN(10); {
	case n == 0:
		return &Input{Stage: g.filtered(g.table(), 1)}
	case n == 1:
		entries := []*Input{{Stage: g.filtered(g.table(), 0)}, {Stage: g.filtered(g.table(), 0.3)}}
		return &Input{Stage: g.add(&Stage{Union: true, Inputs: entries, columns: entries[0].columns()})}
	case n == 2 && mayJoin:
		return &Input{Stage: g.asOfJoin(g.table())}
	case n == 3 && mayJoin:
		j := &Join{Type: pick(g, "inner", "left", "semi", "anti"), Before: pick[int64](g, 3, 10)}
		if j.filters() {
			j.After = pick[int64](g, 0, 5)
		}
		return &Input{Stage: g.join(j, g.table(), g.table())}
	}
	return g.table()
}

// reading returns a stage that reads an input, and has a filter with some probability.
func (g sqlGenerator) reading(in *Input, filters float64) *Stage {
	s := g.add(&Stage{Inputs: []*Input{in}})
	if g.chance(filters) {
		s.Filter = g.predicate(sqlColumns(in))
	}
	return s
}

// filtered is like reading, for a stage that has no other steps.
func (g sqlGenerator) filtered(in *Input, filters float64) *Stage {
	return selecting(g.reading(in, filters), sqlColumns(in))
}

// selecting makes a stage write some columns under their own names, and returns it.
func selecting(s *Stage, columns []column) *Stage {
	s.columns = columns
	for _, c := range columns {
		s.Select = append(s.Select, Member{c.Text, c.Expr})
	}
	return s
}

func (g sqlGenerator) numeric(columns []column) *Expr {
	return pick(g, ofClass(columns, numberClass, smallClass)...).Expr
}

// measure returns a number.
func (g sqlGenerator) measure(columns []column) *Expr {
	x := g.numeric(columns)
	return pick(g, x, x, op(pick(g, "+", "-"), x, g.numeric(columns)), op("??", x, lit(ofInt(1))))
}

// keys returns up to n different columns with few values.
func (g sqlGenerator) keys(columns []column, n int) []column {
	keys := ofClass(columns, textClass, smallClass)
	g.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	return keys[:min(n, len(keys))]
}

// predicate returns a condition on one column.
func (g sqlGenerator) predicate(columns []column) *Expr {
	switch c := pick(g, columns...); {
	case c.class == timeClass || g.chance(0.2):
		return op("notnil", c.Expr)
	case c.class == textClass:
		return op(pick(g, "!=", "!=", "=="), c.Expr, lit(ofText("k0")))
	case c.class == idClass:
		return op("!=", c.Expr, lit(ofText("r1")))
	case c.class == smallClass:
		return op(pick(g, "!=", ">=", "=="), c.Expr, lit(ofInt(1)))
	default: // an upper bound on a rank would be another form, that of firstOfKeys
		return op(pick(g, "!=", ">="), c.Expr, lit(ofInt(1)))
	}
}

// windows returns a stage that groups an input in the windows of q.
func (g sqlGenerator) windows(in *Input, q Query) *Stage {
	s, columns := g.reading(in, 0.3), sqlColumns(in)
	s.Window, s.Every, s.Session, s.Running = q.Window, q.Every, q.Session, q.Running
	row := g.keys(columns, pick(g, 0, 1, 1, 1, 2))
	if s.Running { // without keys, SQL would have a row before the first record
		row, s.Changes = g.keys(columns, 1), true
	}
	for _, k := range row {
		s.GroupBy = append(s.GroupBy, k.Expr)
	}
	s.Aggregates = []Aggregate{{Fn: "count"}}
	for range g.IntN(3) {
		fn := pick(g, "sum", "sum", "avg", "min", "max", "count", "count_distinct")
		s.Aggregates = append(s.Aggregates, Aggregate{Fn: fn, Arg: g.measure(columns)})
	}
	if in.Stage != nil {
		for _, name := range in.Stage.overNames() { // the planner would drop a call that nothing reads
			s.Aggregates = append(s.Aggregates, Aggregate{Fn: "sum", Arg: field(name)})
		}
	}
	for i := range s.Aggregates {
		s.Aggregates[i].Name = g.newName("x")
		row = append(row, column{Expr: field(s.Aggregates[i].Name), class: numberClass})
	}
	if g.chance(0.2) {
		s.Having = op(pick(g, "<", "!=", ">="), field(s.Aggregates[0].Name), lit(ofInt(2)))
	}
	if !s.Running {
		row = append(row, windowColumns()...)
	}
	return selecting(s, row)
}

// join returns a stage that joins two inputs on a key. j has its type and its reach.
func (g sqlGenerator) join(j *Join, left, right *Input) *Stage {
	s := g.add(&Stage{Inputs: []*Input{left, right}})
	s.Join = j
	l, r := slices.DeleteFunc(sqlColumns(left), isWindowColumn), slices.DeleteFunc(sqlColumns(right), isWindowColumn)
	for _, key := range g.keys(l, pick(g, 1, 1, 1, 2)) {
		if others := ofClass(r, key.class); len(others) > 0 {
			j.On = append(j.On, [2]*Expr{key.Expr, others[0].Expr})
		}
	}
	columns := inSide("left", l)
	if g.chance(0.25) {
		j.Filter = op(pick(g, "<", ">=", "!="), g.numeric(columns), g.numeric(inSide("right", r)))
	}
	if !j.filters() {
		columns = append(columns, inSide("right", r)...)
	}
	if g.chance(0.2) {
		s.Filter = g.predicate(columns)
	}
	row := &namer{g: g.graphGenerator}
	for _, c := range columns {
		s.Select = append(s.Select, Member{row.add(c.class, false), c.Expr})
	}
	if j.Window > 0 {
		selecting(s, windowColumns())
	}
	s.columns = append(row.columns, s.columns...)
	return s
}

func (g sqlGenerator) intervalJoin(of string) *Stage {
	j := &Join{Type: of, Before: pick[int64](g, 0, 3, 10, 10), After: pick[int64](g, 0, 3, 10, 10)}
	return g.join(j, g.source(true), g.source(true))
}

// windowJoin joins the rows or the groups of tumbling windows.
func (g sqlGenerator) windowJoin() *Stage {
	j := &Join{Type: pick(g, "inner", "left", "right", "full", "semi", "anti"), Window: g.length()}
	left, right := g.source(true), g.source(true)
	if !j.filters() && g.chance(0.4) {
		left = &Input{Stage: g.windows(left, Query{Window: j.Window})}
		right = &Input{Stage: g.windows(right, Query{Window: j.Window})}
	}
	return g.join(j, left, right)
}

func (g sqlGenerator) asOfJoin(left *Input) *Stage {
	versions := g.table()
	versions.TTL = pick(g, forever, 2*g.length())
	versions.Declared = g.newName("versions") // as_of needs a table of its own
	return g.join(&Join{Type: pick(g, "inner", "left"), Table: true, Before: versions.TTL}, left, versions)
}

// overTime returns a stage with window functions that are ordered by event time.
func (g sqlGenerator) overTime(in *Input) *Stage {
	names := []string{"rank", "dense_rank", "sum", "sum", "count", "avg", "min", "max"}
	if in.Stage == nil {
		names = append(names, "row_number", "lag", "lag", "first_value", "last_value", "nth_value")
	}
	return g.windowFunctions(in, &Over{}, names)
}

// overResults returns a stage with window functions over all rows that another stage has had so far.
func (g sqlGenerator) overResults(in *Input) *Stage {
	o := &Over{OfTable: true, By: []SortKey{{g.numeric(sqlColumns(in)), g.chance(0.5)}}}
	return g.windowFunctions(in, o, []string{"rank", "dense_rank", "percent_rank", "cume_dist", "sum", "count", "max"})
}

// windowFunctions returns a stage with an Over, to which it adds partitions and calls of some of the named functions.
func (g sqlGenerator) windowFunctions(in *Input, o *Over, names []string) *Stage {
	s, columns := g.reading(in, 0.3), sqlColumns(in)
	s.Overs = []*Over{o}
	for _, k := range g.keys(columns, pick(g, 0, 1, 1, 2)) {
		o.Per = append(o.Per, k.Expr)
	}
	row := slices.Clip(columns)
	for range 1 + g.IntN(3) {
		c := &OverCall{Aggregate: Aggregate{Name: g.newName("v"), Fn: pick(g, names...)}, Frame: g.frame(o.OfTable)}
		if !slices.Contains(rankFunctions, c.Fn) {
			c.Arg, c.Param = g.measure(columns), 1+g.Int64N(3)
		}
		if c.Fn == "lag" && g.chance(0.5) {
			c.Default = lit(ofInt(-7))
		}
		if c.Frame != nil && c.Frame.Unit == "rows" && in.Stage != nil {
			c.Frame.Unit = "groups"
		}
		o.Calls, row = append(o.Calls, c), append(row, column{Expr: field(c.Name), class: numberClass})
	}
	return selecting(s, row)
}

// ranked gives a stage with a Select a Ranking. All columns follow the first one in the order, so tied rows are equal.
func (g sqlGenerator) ranked(s *Stage, first string, per []column) *Stage {
	s.Ranking = &Ranking{N: pick(g, 1, 1, 2, 3), By: []string{pick(g, "", "-") + first}}
	for _, c := range per {
		s.Ranking.Per = append(s.Ranking.Per, c.Text)
	}
	for _, c := range s.columns {
		if c.Text != first && !isWindowColumn(c) && !slices.Contains(s.Ranking.Per, c.Text) {
			s.Ranking.By = append(s.Ranking.By, pick(g, "", "-")+c.Text)
		}
	}
	return s
}

func (g sqlGenerator) firstRowsOfWindows() *Stage {
	in := g.source(true)
	s := selecting(g.reading(in, 0.3), append(slices.Clip(sqlColumns(in)), windowColumns()...))
	s.Window = g.length()
	return g.ranked(s, pick(g, "t", "a"), g.keys(s.columns, g.IntN(2)))
}

func (g sqlGenerator) firstGroupsOfWindows() *Stage {
	every := g.length()
	s := g.windows(g.source(true), pick(g, Query{Window: every}, Query{Window: 2 * every, Every: every}))
	return g.ranked(s, pick(g, s.Aggregates...).Name, nil)
}

func (g sqlGenerator) firstOfKeys() *Stage {
	s := g.filtered(g.source(true), 0.3)
	return g.ranked(s, "t", g.keys(s.columns, 1))
}

// view returns a stage that reads the results of another one.
func (g sqlGenerator) view(from *Stage) *Stage {
	in := &Input{Stage: from}
	hasKeys := len(ofClass(from.columns, textClass, smallClass)) > 0
	// After the first rows of windows, further groups close only if a single row has been kept.
	inWindows := from.Window > 0 && from.Every == 0 && !from.Session && (from.Ranking == nil || from.Ranking.N == 1)
	switch n := g.IntN(5); {
	case n < 2 && inWindows:
		return g.windows(in, Query{Window: from.Window})
	case n == 2 && hasKeys:
		s := g.windows(in, Query{Window: endless, Session: true, Running: true})
		for i := range s.Aggregates {
			s.Aggregates[i].OfTable = s.overTable()
		}
		return s
	case n == 3:
		return g.overResults(in)
	}
	return g.filtered(in, 1)
}
