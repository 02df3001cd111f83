package plan

import (
	"cmp"
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/queries/expr"
	"leat/queries/spec"
)

// Output is one member of an output row.
type Output struct {
	Name string
	Expr *expr.Expr // over the rows of the source, the joined rows or the grouped ones
}

// selectKind makes the output rows.
var selectKind = kind{
	Step: spec.Step{Member: spec.Member{
		Name: "select", About: "the [members of the output row](expressions.md#the-output-row)", Value: `{ "${}": "" }`,
	}},
	bind: func(b *binder, _ any) {
		scope := b.rows
		if b.spec.FiltersLeft() && b.spec.Select == nil && b.spec.Window == nil && !b.continuesJoin() {
			b.joined.beLeftRows()
		}
		switch {
		case b.spec.Window != nil:
			scope = b.bound.groups
		case b.spec != b.query: // the readers of a stage say what they need
		case b.spec.Select == nil && b.spec.Rows.Members != nil:
			b.wholeRows()
		case b.spec.Select == nil && len(b.sources) > 0:
			b.wholeRecords()
		}
		for i := range b.spec.Select {
			s := &b.spec.Select[i]
			if s.Name == "" {
				b.Invalid(s.At, `a member of "select" has an empty name`)
			}
			if t := b.selected(s, scope); t != nil {
				b.bound.selects = append(b.bound.selects, Output{s.Name, t})
			}
		}
		if b.spec.Rows.OverTables() && b.spec.Window == nil {
			b.bound.identity = b.identity()
		}
		var last step = &outputRows{b.bound}
		if b.spec != b.query {
			b.bound.output = newStageRows(b, scope)
			last = &stageOutput{b.bound, b.bound.output}
		}
		b.bound.steps = append(b.bound.steps, last)
	},
	keeps: func(old, next *stage) bool { return sameColumns(old, next) && !old.dropsRows() && !next.hasSchema() },
}

// wholeRows makes a query return all members of its joined rows, or of the rows of the stages that it reads.
func (b *binder) wholeRows() {
	for _, name := range b.spec.Rows.Members {
		t, err := expr.Field(b.rows, codecs.NewPath(codecs.Step{Member: name}))
		if err != nil {
			b.Invalid(cmp.Or(b.spec.At.Member("join"), b.spec.Sources[0].At), "%v", err)
			continue
		}
		b.bound.selects = append(b.bound.selects, Output{name, t})
	}
}

// wholeRecords makes a query return whole records, with the values that steps have added as further members.
func (b *binder) wholeRecords() {
	plain := b.sources[0].Format == nil && b.sources[0].From == nil && !b.bound.sources[0].debezium
	if plain && b.spec.Added == nil && !b.spec.Rows.OverTables() && b.records() == expr.Scope(&b.sources[0]) {
		return // the output is the stored record
	}
	b.bound.whole, _, _ = b.records().Field(codecs.Path{})
	for _, m := range b.spec.Added {
		if e, err := expr.Field(b.rows, codecs.NewPath(codecs.Step{Member: m.Text})); err != nil {
			b.Invalid(m.At, "%v", err)
		} else {
			b.bound.with = append(b.bound.with, Output{m.Text, e})
		}
	}
}

// selected parses a member of "select". Members of a grouped row may have names that are not identifiers, such as "avg
// delay", so the whole text is first looked up as a name.
func (b *binder) selected(s *spec.Select, names expr.Scope) *expr.Expr {
	if grouped, ok := names.(*groupedScope); ok {
		if e := grouped.value(s.Expr); e != nil {
			return e
		}
	}
	return b.expr(s.At, s.Expr, names)
}

// outputRows is the step that makes the output rows.
type outputRows struct{ *bound }

func (o *outputRows) build(b *building) error {
	p := b.stage
	o.buildConsolidator(b)
	project := operators.NewProject(o.members(b.layout), b.total)
	// The key of a record begins with the start of the window or with null, see output.GroupOf.
	switch rows, key := o.Spec.Rows, b.layout.all(o.keyColumns()); {
	case rows.Windowed:
		project.KeyBy(slices.Concat(key[len(key)-1:], key[:len(key)-1])...)
	case rows.Grouped || rows.OverTables():
		project.KeyBy(append([]int{-1}, key...)...)
	}
	o.stampResults(project, b.layout)
	if p.Changes && p.Window != nil {
		project.OnlyChanged()
	}
	if p.Withdraws {
		project.Withdraw(p.Fixed)
	}
	if p.Tables {
		project.WithdrawFirst()
	}
	if o.whole >= 0 {
		project.Whole(b.layout.at(o.whole))
		for _, m := range b.layout.members(o.with) {
			project.With(m)
		}
	}
	b.add("select", p.selectText(), project)
	return nil
}

func (o *outputRows) nodes(p *stage) []planNode {
	return append(p.selectNodes(), planNode{ID: stepResults, Kind: "results", Text: "emit " + p.emitText()})
}

// selectNodes returns the node of "select", if the stage has one.
func (p *stage) selectNodes() []planNode {
	if p.bound.selects == nil {
		return nil
	}
	outputs := make([]map[string]string, len(p.bound.selects))
	texts := make([]string, len(p.bound.selects))
	for i, s := range p.bound.selects {
		outputs[i] = map[string]string{"as": s.Name, "text": s.Expr.String()}
		texts[i] = memberText(s.Name) + " = " + s.Expr.String()
	}
	return []planNode{{ID: "select", Kind: "project", Text: strings.Join(texts, ", "),
		Detail: map[string]any{"members": outputs}}}
}

func (o *outputRows) text(p *stage) []string {
	return append([]string{"emit " + p.emitText()}, p.selectLines()...)
}

func (p *stage) selectLines() (lines []string) {
	for _, s := range p.bound.selects {
		lines = append(lines, memberText(s.Name)+" = "+s.Expr.String())
	}
	return lines
}

// members returns the members of the output rows, none for whole records.
func (o *outputRows) members(l layout) []operators.Member {
	list := l.members(o.selects)
	if list == nil {
		for i, name := range o.Spec.groupedNames() {
			list = append(list, operators.Member{Name: name, Expr: dataflow.Column(i)})
		}
	}
	return list
}

func (p *stage) selectText() string {
	if p.bound.selects == nil {
		return "*"
	}
	texts := make([]string, len(p.bound.selects))
	for i, o := range p.bound.selects {
		texts[i] = o.Name + "=" + o.Expr.String()
	}
	return strings.Join(texts, ", ")
}

func (p *stage) emitText() string {
	if p.Tables {
		return p.changesText()
	}
	when := "once a window"
	if p.Window != nil && p.Window.Running {
		when = "once a group, when it ends"
	}
	if p.ChangesEveryMs > 0 {
		when = "changes every " + spec.FormatDuration(p.ChangesEveryMs) + " and " + when
	} else if p.Changes {
		when = "changes and " + when
	}
	if top := p.bound.ranked; top != nil && p.Window != nil {
		when += ", " + top.title()
	}
	if p.Withdraws {
		when += ", and withdraw what no longer holds"
	}
	switch {
	case p.Window != nil && p.bound.selects == nil:
		return when + ": " + strings.Join(p.bound.Spec.groupedNames(), ", ")
	case p.Window != nil:
		return when
	case len(p.Sources) > 1 && !p.bound.Spec.FiltersLeft():
		return "each joined row"
	case p.bound.selects == nil && p.bound.with != nil:
		var with []string
		for _, m := range p.bound.with {
			with = append(with, memberText(m.Name))
		}
		return "the record with " + strings.Join(with, ", ")
	case p.bound.selects == nil:
		return "the record"
	}
	return "each row"
}
