package plan

import (
	"fmt"
	"slices"

	"leat/operators/tablerows"
	"leat/queries/plan/explain"
	"leat/queries/relation"
)

// asTable is the step of a relation.AsTable.
type asTable struct {
	source *sourceStep
	serial int // the column with the serial number of each row
	kept   func() []int
}

// layOutAsTable lays out the relation.AsTable of a source, if it has one, and returns the nodes that remain. A filter
// after that node is moved before it, so that the operator queues fewer rows and columns.
func (s *sourceStep) layOutAsTable() (rest []*relation.Node) {
	chain := s.rows.Chain()
	at := slices.IndexFunc(chain, relation.Is[relation.AsTable])
	if at < 0 {
		return chain
	}
	serial := chain[at].Key[0]
	if f, is := chain[at-1].Op.(relation.Filter); is && !slices.Contains(f.Condition.Inputs, serial.ID) {
		at--
		s.steps = append(s.steps, filterSteps(chain[at], s.columns, s.number)...)
	}
	t := &asTable{source: s, kept: s.columnsUsedLater(), serial: s.columns.define(serial, serial.Name)}
	s.steps = append(s.steps, t)
	return chain[:at]
}

// columnsUsedLater returns a function that lists the columns that exist at the current step and that later steps use.
// Call the function only after all stages have been laid out.
func (s *sourceStep) columnsUsedLater() func() []int {
	uses, added := len(s.columns.uses), addedBase+len(s.added)
	return func() []int {
		columns := slices.Compact(slices.Sorted(slices.Values(s.columns.uses[uses:])))
		return slices.DeleteFunc(columns, func(c int) bool { return c >= added && c < addedBase+len(s.added) })
	}
}

func (t *asTable) build(b *builder) error {
	b.add("table", "each row", tablerows.NewStream(t.source.shape(b, t.serial, t.kept())))
	b.Endless = append(b.Endless, b.last)
	if b.plan.once || !b.plan.joinsRowsOf(b.stage.rows) {
		b.Eager = append(b.Eager, b.last)
	}
	return nil
}

// joinsRowsOf reports whether the input rows of the stage at root reach a join before they are grouped or ranked.
// During a backlog, such rows wait for the other side of the join, like the rows of any other table.
func (p *Plan) joinsRowsOf(root *relation.Node) bool {
	passes := map[*stage]bool{}
	reads := func(from *sourceStep) bool {
		return slices.ContainsFunc(from.inputs, func(input *stage) bool { return passes[input] })
	}
	for _, s := range p.stages {
		if s.rows != root && !slices.ContainsFunc(s.sources, reads) {
			continue
		}
		passes[s] = s.groups == nil && s.ranked == nil
		if s.join != nil {
			return true
		}
	}
	return false
}

func (*asTable) nodes(*stage) []explain.Node {
	return []explain.Node{{ID: "table", Kind: "table", Text: "each row of the stream"}}
}

func (*asTable) text(*stage) []string { return nil } // see sourceStep.text

// queuedColumns describes which columns the operators of package tablerows store for a source.
func (s *sourceStep) queuedColumns() (texts []string) {
	for _, own := range s.steps {
		switch own := own.(type) {
		case *asTable:
			texts = append(texts, fmt.Sprint("table ", s.layout.all(own.kept())))
		case *expand:
			texts = append(texts, fmt.Sprint("unnest ", s.layout.all(own.kept()), own.paths))
		}
	}
	return texts
}

// constants are the rows of a source that reads a relation.Values.
type constants struct {
	relation.Values
	used   []int // for each column of the source, its index in a constant row
	serial int   // column of the key; -1 = none
}

// readValues prepares a source whose rows are constants.
func (s *sourceStep) readValues(op relation.Values) {
	v := &constants{Values: op, serial: -1}
	s.values = v
	if len(s.read.Key) > 0 {
		v.serial = s.columns.define(s.read.Key[0], relation.Serial)
	}
	s.columns.other = func(id relation.ColumnID) int {
		i := slices.IndexFunc(op.Columns, func(c relation.Column) bool { return c.ID == id })
		v.used, s.fields.Paths = append(v.used, i), append(s.fields.Paths, op.Columns[i].Path)
		return len(v.used) - 1
	}
}

func (s *sourceStep) buildValues(b *builder) {
	v := s.values
	shape := s.shape(b, v.serial, nil)
	for column := range v.used {
		shape.Kept = append(shape.Kept, b.layout.at(column))
	}
	b.last = b.Graph.Add("source", v.title(), tablerows.NewValues(shape, v.Rows, v.used))
	b.Endless = append(b.Endless, b.last)
}

func (v *constants) title() string {
	if len(v.Rows) == 1 {
		return "1 constant row"
	}
	return fmt.Sprintf("%d constant rows", len(v.Rows))
}

// shape describes the rows for an operator of package tablerows. The operator writes a row number to the column number,
// and keeps the columns in kept.
func (s *sourceStep) shape(b *builder, number int, kept []int) tablerows.Shape {
	width := len(s.fields.Paths) + len(s.fields.Meta) + len(s.added)
	return tablerows.Shape{
		Names: b.stage.Sources[s.number].columnTexts(width), Kept: b.layout.all(kept), Number: b.layout.at(number),
	}
}
