package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leat/codecs"
	"leat/operators/pattern"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/relation"
	"leat/queries/spec"
)

// patternStep is the step of a relation.Pattern. The matches have their columns in the same order as the node.
//
// Its expressions number their columns as pattern.Config describes: first the values, and then the inputs.
type patternStep struct {
	relation.Pattern
	heldStep heldStep // its by has the first inputs
	names    []string // the column names of the matches
	keys     []*expr.Expr
	inputs   []int // the columns of the stage that the operator reads
	values   []relation.Call

	when       []*expr.Expr       // by step; nil = any row
	aggregates [][]expr.Aggregate // by step
	clear      *expr.Expr
}

func (s *stage) layOutPattern(op relation.Pattern, n *relation.Node) {
	p := &patternStep{Pattern: op, names: n.Members, values: op.Values()}
	p.heldStep.withinMs = p.spanMs()
	for _, by := range op.By {
		column, key := s.columns.key(by, &p.heldStep.computed)
		p.inputs, p.keys = append(p.inputs, column), append(p.keys, key)
	}
	for _, step := range op.Steps {
		var list []expr.Aggregate
		for _, c := range step.Values {
			a, place := c.Function, p.place(c.Scope, s.columns)
			a.Arg, a.By = a.Arg.WithColumns(place), a.By.WithColumns(place)
			list = append(list, a)
		}
		p.aggregates = append(p.aggregates, list)
	}
	for _, step := range op.Steps {
		p.when = append(p.when, step.When.Tree.WithColumns(p.place(step.When, s.columns)))
	}
	if op.Clear != nil {
		p.clear = op.Clear.Tree.WithColumns(p.place(*op.Clear, s.columns))
	}
	width := 0
	s.columns = newColumns(s.columns.failure, func(codecs.Path, string) int {
		width++
		return width - 1
	})
	for _, c := range n.Columns[:len(p.names)] {
		s.columns.define(c, c.Name)
	}
	s.pattern, s.steps = p, append(s.steps, p)
}

// place is like columns.inputs, but returns the numbers that the columns have in the operator.
func (p *patternStep) place(e relation.Expr, rows *columns) func(int) int {
	numbers := make([]int, len(e.Inputs))
	for i, id := range e.Inputs {
		if numbers[i] = slices.IndexFunc(p.values, func(c relation.Call) bool { return c.ID == id }); numbers[i] >= 0 {
			continue
		}
		column := rows.of(id)
		if !slices.Contains(p.inputs, column) {
			p.inputs = append(p.inputs, column)
		}
		numbers[i] = len(p.values) + slices.Index(p.inputs, column)
	}
	return func(input int) int { return numbers[input] }
}

// spanMs returns how long an attempt lasts.
func (p *patternStep) spanMs() int64 { return cmp.Or(p.ForMs, p.WithinMs) }

func (p *patternStep) condition(e *expr.Expr) pattern.Condition {
	if e == nil {
		return pattern.Condition{}
	}
	c := pattern.Condition{Expr: e.Filter()}
	for _, column := range e.Columns() {
		if column < len(p.values) {
			c.ReadsValues = true
		} else {
			c.Inputs = append(c.Inputs, column-len(p.values))
		}
	}
	return c
}

func (p *patternStep) build(b *builder) error {
	p.heldStep.prepare(b, "pattern", "key")
	c := pattern.Config{
		WithinMs: p.WithinMs, ForMs: p.ForMs, Names: p.names, Step: b.stage.id(spec.PatternStepID),
		KeyTypes: make([]*codecs.Type, len(p.keys)), Partitions: b.laneCount, Sources: b.lanes[0].sources,
	}
	names := b.stage.ungroupedColumns()
	for _, column := range b.layout.all(p.inputs) {
		c.Inputs = append(c.Inputs, pattern.Input{Name: names[column], Column: column})
	}
	for i, key := range p.keys {
		if t := key.Type(); t.HasDecimals() {
			c.KeyTypes[i] = t
		}
	}
	for i, s := range p.Steps {
		step := pattern.Step{When: p.condition(p.when[i]), Rows: s.Rows, Repeats: s.Repeats}
		for k := range p.aggregates[i] {
			step.Values = append(step.Values, p.aggregates[i][k].Spec())
		}
		c.Steps = append(c.Steps, step)
	}
	if p.clear != nil {
		c.Clear, c.NoValues = new(p.condition(p.clear)), p.noValues(b.plan)
	}
	op, err := pattern.New(c)
	if err != nil {
		return err
	}
	b.add("pattern", p.title(), op)
	if sources := b.plan.appendedSources(b.stage); p.ForMs > 0 && sources != nil {
		b.Silences = append(b.Silences, Silence{op, sources})
	}
	b.patterns[b.stage.statefulNode(p).ID] = op
	b.layout, b.laneCount = layout{}, 0
	return nil
}

// identity describes what the stored attempts depend on. It leaves out the conditions and the columns that only they
// read, because the operator follows edits of these.
func (p *patternStep) identity() (parts []string) {
	for _, key := range p.keys {
		parts = append(parts, "by "+key.String())
	}
	for i, s := range p.Steps {
		parts = append(parts, repetitionText(s))
		for k := range p.aggregates[i] {
			parts = append(parts, p.aggregates[i][k].String())
		}
	}
	return parts
}

func repetitionText(s relation.PatternStep) string {
	text := fmt.Sprint(s.Rows, " rows")
	if s.Rows == 1 {
		text = "1 row"
	}
	if s.Repeats {
		return "at least " + text
	}
	return text
}

// title describes the keys and the times.
func (p *patternStep) title() string {
	var parts, keys []string
	for _, by := range p.By {
		keys = append(keys, by.Name)
	}
	if keys != nil {
		parts = append(parts, "by "+strings.Join(keys, ", "))
	}
	if p.ForMs > 0 {
		parts = append(parts, "for "+spec.FormatDuration(p.ForMs))
	}
	if p.WithinMs > 0 {
		parts = append(parts, "within "+spec.FormatDuration(p.WithinMs))
	}
	return strings.Join(parts, " ")
}

// lines describes each step, and then "clear".
func (p *patternStep) lines() (lines []string) {
	for i, s := range p.Steps {
		line := repetitionText(s)
		if i > 0 {
			line = "then " + line
		}
		if p.when[i] != nil {
			line += " with " + p.when[i].String()
		}
		var values []string
		for k, a := range p.aggregates[i] {
			values = append(values, quoteName(s.Values[k].Name)+" = "+a.String())
		}
		if values != nil {
			line += ": " + strings.Join(values, ", ")
		}
		lines = append(lines, line)
	}
	if p.clear != nil {
		lines = append(lines, "firing until "+p.clear.String())
	}
	return lines
}

func (p *patternStep) nodes(*stage) []explain.Node {
	text := p.title() + ": " + strings.Join(p.lines(), "; ")
	return []explain.Node{{ID: spec.PatternStepID, Kind: "pattern", Text: text}}
}

func (p *patternStep) text(s *stage) []string {
	return append([]string{"pattern " + p.title() + ", ordered " + s.closeText()}, p.lines()...)
}
