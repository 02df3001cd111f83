package oracle

import (
	"slices"
)

// overFunctions returns the names of the functions that "over" is tested with. It has all aggregates except for those
// whose last digits depend on the order in which parts of a frame are combined.
func overFunctions(ofTable bool) []string {
	names := []string{"row_number", "rank", "dense_rank", "lag", "nth_value"}
	if ofTable {
		names = append(names, "percent_rank", "cume_dist", "ntile", "lead")
	}
	for _, f := range functions {
		if f.name != "stddev" && f.name != "corr" {
			names = append(names, f.name)
		}
	}
	return names
}

// dependsOnOrder reports whether the result of a function depends on the order of peers.
func dependsOnOrder(fn string) bool {
	return slices.Contains([]string{"row_number", "ntile", "lag", "lead", "nth_value", "first", "last", "first_value",
		"last_value", "min_by", "max_by", "collect", "string_agg"}, fn)
}

// GenerateOverGraph returns a graph with "over", whose stage has rows in the end. Odd seeds have it over a table, and
// even ones over a stream. Every fourth graph has late rows. Consecutive seeds go through all functions.
func GenerateOverGraph(seed uint64) *Graph {
	g := newDenseGenerator(seed, 74)
	ofTable := seed%2 == 1
	names := overFunctions(ofTable)
	fn := names[seed/2%uint64(len(names))]
	if seed%4 == 0 {
		g.goal = lateRows
	}
	for {
		g.left, g.stages, g.topics, g.unnests = g.IntN(3), nil, nil, 0
		s := g.overStage(ofTable, fn)
		graph := &Graph{Seed: seed, Root: s}
		if g.chance(0.25) {
			graph.Root = g.readerOf(s)
		}
		g.chooseEnd(graph)
		g.fill(graph)
		if len(graph.lastOutcome().stages[s].rows) > 2 && g.goal.isReached(graph) {
			return graph
		}
	}
}

// newDenseGenerator returns a generator of longer logs, in which event times often tie or lie exactly on a bound.
func newDenseGenerator(seed, use uint64) *graphGenerator {
	g := &graphGenerator{generator: newGenerator(seed, use, leaves{}), goal: noGoal}
	g.records, g.grain = []int{10, 20, 20, 30, 45}, pick[int64](g, 1, 1, 2, 5)
	g.keyCounts = []int{2, 3, 5, 12}
	return g
}

// overStage returns a stage whose "over" calls a function. It reads a topic or another stage, or has further steps.
func (g *graphGenerator) overStage(ofTable bool, fn string) *Stage {
	in := g.input(ofTable)
	s, columns := in.Stage, in.columns()
	isPlain := s != nil && !in.Table && in.Where == nil && in.Unnest == nil
	if !isPlain || s.Select != nil || s.Ranking != nil || s.onlyFilters() || s.Filter.usesNow() || s.Having.usesNow() {
		s = g.add(&Stage{Inputs: []*Input{in}})
		if g.chance(0.3) {
			s.Filter = g.test(columns)
		}
		if !ofTable && in.shape() == partitioned {
			s.Lateness = pick[int64](g, 0, 0, 0, 2, 6)
		}
	}
	key := s.knownKey()
	for i := range pick(g, 1, 1, 1, 2, 3) {
		o := &Over{OfTable: ofTable, Key: key}
		if i > 0 {
			fn = ""
		}
		columns = g.over(o, columns, fn)
		s.Overs = append(s.Overs, o)
	}
	s.columns = slices.Clone(columns)
	if ofTable && key == nil { // see breakTies
		for i := range s.columns {
			s.columns[i].copied = false // null and missing are a tie
		}
	}
	if ofTable && key == nil || g.chance(0.4) {
		s.columns = g.selection(s, s.columns, !ofTable)
	}
	return s
}

// knownKey returns the key of the rows of a table before "over", or nil if the manual does not say what it is.
func (s *Stage) knownKey() (key []*Expr) {
	switch in := s.Inputs[0]; {
	case s.Window == endless:
		for _, k := range s.GroupBy {
			key = append(key, &Expr{Op: "field", Text: k.Text, Path: []Step{{Member: k.Text}}})
		}
	case len(s.Inputs) == 1 && s.Lookups == nil && in.Stage == nil && in.Table && in.Unnest == nil:
		key = []*Expr{field("id")}
	}
	return key
}

// over fills in an Over, and returns the columns after it. Its first call is one of fn, unless that is "".
func (g *graphGenerator) over(o *Over, columns []column, fn string) []column {
	for range pick(g, 0, 0, 1, 1, 1, 2) {
		o.Per = append(o.Per, pick(g, g.keyOf(columns).Expr, g.keyOf(columns).Expr, g.small(columns)))
	}
	frame := g.frame(o.OfTable)
	if o.OfTable {
		g.order(o, columns, frame)
	}
	names := overFunctions(o.OfTable)
	if o.OfTable && o.Key == nil {
		if dependsOnOrder(fn) || frame != nil && frame.Unit == "rows" {
			g.breakTies(o, columns, frame)
		} else {
			names = slices.DeleteFunc(names, dependsOnOrder)
		}
	}
	after := slices.Clip(columns)
	for i := range 1 + g.IntN(4) {
		if i > 0 || fn == "" {
			fn = pick(g, pick(g, names...), pick(g, names[1:3]...), pick(g, "sum", "count"), pick(g, names...))
		}
		c, of := g.overCall(fn, columns)
		c.Frame = frame
		o.Calls, after = append(o.Calls, c), append(after, column{Expr: field(c.Name), class: of})
	}
	if g.chance(0.2) {
		o.Filter = pick(g, op("notnil", after[len(columns)].Expr), op("notnil", after[len(after)-1].Expr))
		if c := after[len(columns)]; c.class == numberClass {
			o.Filter = op("!=", c.Expr, lit(ofInt(2)))
		}
	}
	return after
}

// frame returns a frame, or nil for the default one. That of a stream includes later rows only by a range.
func (g *graphGenerator) frame(ofTable bool) *Frame {
	if g.chance(0.15) {
		return nil
	}
	f := &Frame{Unit: pick(g, "rows", "rows", "range", "range", "groups")}
	f.Exclude = pick(g, "", "", "", "row", "ties", "group")
	distances := []int64{-4, -2, -2, -1, -1, 0, 0, 0, 1, 3}
	switch {
	case !ofTable && f.Unit == "range":
		distances = []int64{-40, -20, -10, -5, -1, 0, 0, 0, 4, 10}
	case !ofTable:
		distances = distances[:len(distances)-2]
	}
	a, b := pick(g, distances...), pick(g, distances...)
	if g.chance(0.8) {
		f.Start = new(min(a, b))
	}
	if !ofTable || g.chance(0.8) {
		f.End = new(max(a, b))
	}
	f.Durations = !ofTable && f.Unit == "range" && g.chance(0.5)
	return f
}

// order chooses the order of a table, which is a single number if its frame needs that.
func (g *graphGenerator) order(o *Over, columns []column, frame *Frame) {
	if frame != nil && frame.computesOrder() {
		o.By = []SortKey{{g.numberOf(columns).Expr, g.chance(0.5)}}
		return
	}
	for range pick(g, 0, 1, 1, 1, 1, 2) {
		by := pick(g, g.numberOf(columns).Expr, g.keyOf(columns).Expr, g.amount(columns))
		o.By = append(o.By, SortKey{by, g.chance(0.5)})
	}
}

// breakTies adds all columns to the order of a table whose key is not known. Peers then differ in nothing that a later
// step could read, as long as the rows are written with "select".
func (g *graphGenerator) breakTies(o *Over, columns []column, frame *Frame) {
	if frame != nil && frame.computesOrder() {
		frame.Unit = "groups"
	}
	for _, c := range columns {
		o.By = append(o.By, SortKey{c.Expr, g.chance(0.5)})
	}
}

// overCall returns a call of a function without its frame, and the class of its results.
func (g *graphGenerator) overCall(fn string, columns []column) (*OverCall, class) {
	c, of := &OverCall{Aggregate: Aggregate{Name: g.newName("v"), Fn: fn, Arg: g.amount(columns)}}, numberClass
	switch fn {
	case "row_number", "rank", "dense_rank", "percent_rank", "cume_dist":
		c.Arg = nil
	case "ntile":
		c.Arg, c.Param = nil, 1+g.Int64N(5)
	case "lag", "lead":
		c.Param, c.Default = pick[int64](g, 0, 1, 1, 1, 2, 3), pick(g, nil, nil, lit(ofInt(-7)), g.numberOf(columns).Expr)
	case "nth_value":
		c.Param = 1 + g.Int64N(3)
	case "count":
		c.Arg = pick(g, nil, c.Arg)
	case "min_by", "max_by":
		c.By = g.keyOf(columns).Expr
	case "bit_and", "bit_or", "bit_xor":
		c.Arg = op("int", c.Arg)
	case "bool_and", "bool_or":
		c.Arg, of = g.test(columns), otherClass
	case "string_agg":
		c.Arg, of = op("string", g.keyOf(columns).Expr), otherClass
	case "top_k":
		of = otherClass
	case "collect", "collect_set", "min_k", "max_k":
		of = arrayClass
	}
	if c.isAggregate() && c.function().params != nil {
		c.Param = pick(g, c.function().params...)
	}
	return c, of
}

// readerOf returns a stage that reads the rows of another one.
func (g *graphGenerator) readerOf(from *Stage) *Stage {
	s := &Stage{Inputs: []*Input{{Stage: from}}}
	if from.shape() == changing {
		s.columns = g.tableSteps(s, from.columns)
	} else {
		s.columns = g.streamSteps(s, from.columns, g.chance(0.3))
	}
	return g.add(s)
}
