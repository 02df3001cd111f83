package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/codecs/temporal"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/aggregates"
	"leat/operators/running"
	"leat/operators/sessions"
	"leat/operators/stages"
	"leat/operators/windows"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/relation"
)

// groupKey is one element of "group_by".
type groupKey struct {
	Name   string // the field name in the grouped row, which is the path as the spec has it
	Text   string // text of an expression; "" for a path
	Column int    // in the rows before grouping

	value   *expr.Expr // for its type
	written *expr.Expr // the key as the input spells it; nil if equal values are always spelled alike
}

// groupStep is the step of a relation.Aggregate and of the "having" filter after it. The grouped rows have their
// columns in the same order as the node.
type groupStep struct {
	relation.Aggregate
	names      []string // the column names of the grouped rows
	keys       []groupKey
	computed   []computed // the keys that are expressions
	aggregates []expr.Aggregate
	having     *expr.Expr // nil = every grouped row
}

func (s *stage) layOutGroups(op relation.Aggregate, n *relation.Node) {
	g := &groupStep{Aggregate: op, names: n.Members}
	for _, k := range op.Keys {
		key := groupKey{Name: k.Name}
		key.Column, key.value = s.columns.key(k, &g.computed)
		if k.Expr.Tree.HasNotations() || k.Expr.Tree.IsCaseless() {
			key.written = s.columns.expr(k.Expr)
		}
		if !k.Plain {
			key.Text = key.value.String()
		}
		g.keys = append(g.keys, key)
	}
	for _, c := range op.Calls {
		a := c.Function
		place := s.columns.inputs(c.Scope, a.Arg, a.By, a.Filter)
		a.Arg, a.By, a.Filter = a.Arg.WithColumns(place), a.By.WithColumns(place), a.Filter.WithColumns(place)
		g.aggregates = append(g.aggregates, a)
	}
	width := 0
	s.columns = newColumns(s.columns.failure, func(codecs.Path, string) int {
		width++
		return width - 1
	})
	for _, c := range n.Columns[:len(g.names)] {
		s.columns.define(c, c.Name)
	}
	s.Window, s.groups, s.steps = op.Window, g, append(s.steps, g)
	if n.Windowed {
		s.windowEnd = s.columns.of(op.End.ID)
	}
}

// groupedNames returns the names of the columns of grouped rows or of matches, nil for a stage that has neither.
func (s *stage) groupedNames() []string {
	if s.pattern != nil {
		return s.pattern.names
	}
	if s.groups == nil {
		return nil
	}
	return s.groups.names
}

func (g *groupStep) build(b *builder) error {
	w := g.Window
	var calendar *dataflow.Calendar
	text := ""
	switch {
	case g.fitsOneWindow(b):
		w = &relation.Window{TumblingMs: windows.WholeMs}
		b.add("window", "all rows", windows.Whole{})
	case w.Endless():
	case w.Running:
		text = fmt.Sprintf("ttl %d ms ", w.TTLMs)
		b.Graph.SkipNumbers(1)
	case w.SessionMs > 0:
		text = fmt.Sprintf("session %d ms ", w.SessionMs)
		b.Graph.SkipNumbers(1)
	default:
		calendar = b.assignWindows(w)
	}
	switch computed := b.layout.computed(g.computed); {
	case computed == nil:
	case isSession(w):
		b.Graph.SkipNumbers(1)
	default:
		b.add("aggregate", "keys: "+strings.Join(g.keyTexts(), ", "), operators.NewCompute(computed))
	}
	op, err := g.operator(w, calendar, b)
	if err != nil {
		return err
	}
	b.layout = layout{} // the layout of grouped rows
	var texts []string
	for i := range g.aggregates {
		texts = append(texts, g.aggregates[i].Name+"="+aggregateText(&g.aggregates[i]))
	}
	text += fmt.Sprintf("by (%s): %s", strings.Join(g.keyNames(), ", "), strings.Join(texts, ", "))
	if g.having != nil {
		text += ", having " + g.having.String()
	}
	b.add("aggregate", text, op)
	if b.aggregatesDuringBacklog() {
		b.Gathers = b.last
	}
	if g.Window.Endless() {
		b.Endless = append(b.Endless, b.last)
	} else if b.writesTopic() || g.Window.SessionMs > 0 && b.stage.Final && b.emitsChanges() {
		b.Sessions, _ = op.(Sessions)
	}
	if s, ok := op.(valueSpiller); ok && s.SpilledValues().Applies() {
		b.SpilledValues = append(b.SpilledValues, s.SpilledValues())
	}
	g.buildKeySpellings(b)
	return nil
}

// valueSpiller is implemented by the window and session operators.
type valueSpiller interface {
	SpilledValues() *aggregates.SpilledValues
}

// operator returns the operator that aggregates the rows and keeps the state of the windows.
func (g *groupStep) operator(
	w *relation.Window, calendar *dataflow.Calendar, b *builder,
) (dataflow.Operator, error) {
	keys, types := make([]int, len(g.keys)), make([]*codecs.Type, len(g.keys))
	for i, k := range g.keys {
		keys[i] = b.layout.at(k.Column)
		if t := k.value.Type(); t.HasDecimals() {
			types[i] = t
		}
	}
	specs, err := g.specs(b.stage, b.layout, b.storesPlainTimes())
	if err != nil {
		return nil, b.plan.Misfit(err)
	}
	var having dataflow.Expr
	if g.having != nil { // it reads grouped rows
		having = g.having.Filter()
	}
	computed, places := b.layout.computed(g.computed), b.stage.names.Places.of(b.stage)
	switch {
	case w.Running:
		return running.New(running.Config{
			TTLMs: w.TTLMs, Keys: keys, Computed: computed, Types: types, Aggregates: specs, Having: having,
			Partitions: b.laneCount, Changes: b.emitsChanges() || b.replacesOnce(),
			Table: b.stage.rows.OverTables(), Output: b.stage.outputHash(), Starts: b.writesTopic(),
			OnlyAdds: b.plan.once, Transient: b.plan.once, Marks: places.Marks, MarkedSince: places.MarkedSince,
			EvenIfEmpty: b.stage.output != nil && b.stage.output.evenIfEmpty, Hashes: b.hashesOfRunningGroups(),
		})
	case w.SessionMs > 0:
		return sessions.New(sessions.Config{
			GapMs: w.SessionMs, Keys: keys, Computed: computed, Types: types, Aggregates: specs, Having: having,
			Partitions: b.laneCount, Changes: b.emitsChanges(),
			Output: b.stage.outputHash(),
		})
	}
	size, every := sizeAndSlide(w)
	return windows.New(windows.Config{
		SizeMs: size, EveryMs: every, Calendar: calendar, Keys: keys, Types: types, Aggregates: specs,
		Having: having, Partitions: b.laneCount, Changes: b.emitsChanges(), Transient: b.plan.once,
		Output: b.stage.outputHash(), Marks: places.Marks, MarkedSince: places.MarkedSince,
	})
}

// specs returns all aggregates that are computed for a group. They refer to positions in the ungrouped rows.
func (g *groupStep) specs(s *stage, l layout, plainTimes func() bool) ([]aggregates.Spec, error) {
	specs := make([]aggregates.Spec, len(g.aggregates))
	for i, a := range g.aggregates {
		a.Arg, a.By, a.Filter = l.expr(a.Arg), l.expr(a.By), l.expr(a.Filter)
		a.StoresPlainTimes = plainTimes
		specs[i] = a.Spec()
	}
	return s.inPlaces(append(specs, g.writtenKeys(l)...))
}

// outputHash hashes the parts of the output of a grouped row that an edit can change.
func (in *stage) outputHash() uint64 {
	var text []byte
	for _, s := range in.selects {
		text = fmt.Appendf(text, "%q = %s\n", s.Name, s.Expr)
	}
	if p := in.places(); p != nil {
		text = fmt.Appendf(text, "%q in %d\n", in.groupedNames(), p.Aggregates)
	}
	if o := in.output; o != nil && o.row != nil {
		text = fmt.Appendf(text, "%d cells\n", len(o.row.Cells))
	}
	if n := in.names.Rewrites; n > 0 {
		text = fmt.Appendf(text, "rewrite %d\n", n)
	}
	if top := in.ranked; top != nil {
		text = append(text, top.title()...)
	}
	return codecs.KeyHash(text)
}

func (g *groupStep) text(s *stage) []string {
	lines := []string{"window " + windowText(s.Window) + ", closed " + s.closeText()}
	if s.Window.Running {
		lines[0] = s.runningText()
	}
	if len(g.keys) > 0 {
		lines = append(lines, "group by "+strings.Join(g.keyTexts(), ", "))
	}
	lines = append(lines, g.aggregateTexts()...)
	if g.having != nil {
		lines = append(lines, "having "+g.having.String())
	}
	return lines
}

// runningText describes when running groups end.
func (s *stage) runningText() string {
	switch {
	case s.rows.OverTables():
		return "groups of the rows that exist"
	case s.Window.TTLMs == 0:
		return "running groups, without end"
	}
	return windowText(s.Window) + ", ended " + s.closeText()
}

// aggregateText returns an aggregate with its filter in SQL syntax.
func aggregateText(a *expr.Aggregate) string {
	if a.Filter == nil {
		return a.String()
	}
	return a.String() + " filter (where " + a.Filter.String() + ")"
}

func (g *groupStep) aggregateTexts() (texts []string) {
	for i := range g.aggregates {
		texts = append(texts, quoteName(g.aggregates[i].Name)+" = "+aggregateText(&g.aggregates[i]))
	}
	return texts
}

// keyTexts returns the names of the keys, with their expressions.
func (g *groupStep) keyTexts() []string {
	texts := g.keyNames()
	for i, k := range g.keys {
		if k.Text != "" {
			texts[i] = quoteName(k.Name) + " = " + k.Text
		}
	}
	return texts
}

func (g *groupStep) keyNames() []string {
	names := make([]string, len(g.keys))
	for i, k := range g.keys {
		names[i] = k.Name
	}
	return names
}

func (g *groupStep) nodes(s *stage) []explain.Node {
	nodes := []explain.Node{g.node(s.Sources[0].AllowedLateness)}
	if g.having != nil {
		nodes = append(nodes, explain.Node{ID: "having", Kind: "filter", Text: g.having.String()})
	}
	return nodes
}

// node returns the plan node of the aggregation, without "having".
func (g *groupStep) node(latenessMs int64) explain.Node {
	aggregates := make([]map[string]string, len(g.aggregates))
	for i := range aggregates {
		aggregates[i] = map[string]string{"as": g.aggregates[i].Name, "text": aggregateText(&g.aggregates[i])}
	}
	kind := "tumbling"
	detail := map[string]any{
		"allowed_lateness_ms": latenessMs, "group_by": g.keyNames(), "aggregates": aggregates,
	}
	w := g.Window
	size, every := sizeAndSlide(w)
	switch {
	case w.Endless():
		kind = "running"
	case w.Running:
		kind, detail["ttl_ms"] = "running", w.TTLMs
	case w.SessionMs > 0:
		kind, detail["gap_ms"] = "session", w.SessionMs
	case w.Calendar != nil:
		calendarDetail(w.Calendar, detail)
		if every != size {
			kind = "hopping"
		}
	case every != size:
		kind, detail["every_ms"] = "hopping", every
		fallthrough
	default:
		detail["size_ms"] = size
	}
	if g.computed != nil {
		detail["keys"] = g.keyTexts()
	}
	computes := cmp.Or(strings.Join(g.aggregateTexts(), ", "), "each "+strings.Join(g.keyNames(), ", "))
	return explain.Node{ID: "window", Kind: kind, Text: windowText(w) + ": " + computes, Detail: detail}
}

// writesTopic reports whether a sink writes the rows of the current stage to a topic.
func (b *builder) writesTopic() bool { return b.stage.Final && b.plan.WritesTopic() }

// aggregatesDuringBacklog reports whether the aggregation can consume table rows in whatever order they are read. That
// is faster than buffering all changes until the tables are complete. It is ruled out by joins other than inner joins,
// which would emit unmatched rows too early. It is also ruled out by stages, where one change may touch all rows of a
// join.
func (b *builder) aggregatesDuringBacklog() bool {
	if slices.ContainsFunc(b.stage.joins(), func(j *joinStep) bool { return j.Type != relation.Inner }) {
		return false
	}
	return b.stage.rows.OverTables() && !b.plan.HasStages() && !b.plan.Timed() && !b.plan.once
}

// Intervals and values of citext that are equal but spelled differently form one group, and its row shows one of the
// spellings. Over tables, that is the smallest text among the current rows, so it can change. Over streams, a row keeps
// the spelling with which it was first emitted.

// writtenKeys returns the aggregates that choose the spelling of such keys.
func (g *groupStep) writtenKeys(l layout) (specs []aggregates.Spec) {
	for i, k := range g.keys {
		if k.written != nil {
			s := (&expr.Aggregate{Fn: "min", Arg: l.expr(k.written)}).Spec()
			s.OfKey = i + 1
			specs = append(specs, s)
		}
	}
	return specs
}

// buildKeySpellings adds the operator that remembers which spellings were emitted. It adds it even if only final rows
// are emitted, because an edit may change that.
func (g *groupStep) buildKeySpellings(b *builder) {
	c := stages.NotationsConfig{
		Compared: temporal.Type{Logical: codecs.LogicalInterval}.Key, Follows: b.stage.rows.OverTables(),
	}
	for i, k := range g.keys {
		c.Keys = append(c.Keys, i)
		if k.written != nil {
			c.Varying = append(c.Varying, i)
		}
		if k.written.IsCaseless() {
			interval := c.Compared
			c.Compared = func(v codecs.Value) codecs.Value { return expr.CaselessKey(interval(v)) }
		}
	}
	if c.Varying == nil {
		return
	}
	if !g.Window.Running {
		c.Keys = append(c.Keys, len(g.keys)+len(g.aggregates)) // the start of the window
	}
	b.add("aggregate", "the notations of intervals", stages.NewNotations(c))
	if g.Window.Endless() {
		b.Endless = append(b.Endless, b.last)
	}
}
