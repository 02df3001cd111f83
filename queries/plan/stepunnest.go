package plan

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/codecs/jsoncodec"
	"leat/operators"
	"leat/operators/tablerows"
	"leat/queries/expr"
	"leat/queries/plan/explain"
	"leat/queries/relation"
)

// unnest is the step of a relation.Unnest.
type unnest struct {
	relation.Unnest
	nestedFields  // the used fields of an element
	source        *sourceStep
	array         int // column of the arrays
	record, whole int // columns of the whole record and the whole row; -1 if they are not used
	index         int // column; -1 = none
	kept          func() []int

	suffix    string     // distinguishes its names from those of earlier unnests; "" for the first
	condition *expr.Expr // nil = all rows pass
}

func (s *sourceStep) layOutUnnest(op relation.Unnest, n *relation.Node) {
	u, row := &unnest{Unnest: op, source: s, record: -1, whole: -1, index: -1}, codecs.Path{}
	if earlier := len(s.unnests()); earlier > 0 {
		u.suffix = fmt.Sprint("_", earlier+1)
	}
	u.array, _ = s.columns.expr(op.Array).IsField()
	u.kept = s.columnsUsedLater()
	if op.Index != nil {
		u.index = s.columns.define(*op.Index, "index"+u.suffix)
	}
	s.columns.decode(op.As, "unnest"+u.suffix, &u.nestedFields)
	s.columns.decoded[n.Resolve(row)] = func(codecs.Path) int {
		u.record = s.columns.of(n.Inputs[0].Resolve(row))
		u.whole = s.columns.add(row, "unnest"+u.suffix)
		return u.whole
	}
	u.condition = s.columns.expr(op.Condition)
	s.steps = append(s.steps, u)
}

// unnests returns the unnest steps of the source, outermost first.
func (s *sourceStep) unnests() (list []*unnest) {
	for _, own := range s.steps {
		if u, is := own.(*unnest); is {
			list = append(list, u)
		}
	}
	return list
}

func (u *unnest) build(b *builder) error {
	c := u.source.unnestConfig(b, &nestedFields{paths: u.elementPaths(), columns: u.columns})
	c.ArrayDecoder = u.arrayDecoder
	c.Array, c.Record, c.Whole = b.layout.at(u.array), b.layout.at(u.record), b.layout.at(u.whole)
	c.As, c.KeepEmpty, c.Renumber = u.As.Name, u.KeepEmpty, u.Renumber
	if u.Index != nil {
		c.Index = &operators.UnnestIndex{Column: b.layout.at(u.index)}
	}
	if u.Index != nil || u.Renumber { // older queries have stored rows that include the array
		c.DropsArray = !slices.Contains(u.kept(), u.array)
	}
	b.add("unnest", u.title(), operators.NewUnnest(c))
	if u.condition != nil {
		return (&filter{u.condition}).build(b)
	}
	return nil
}

// unnestConfig returns the settings for decoding the given fields of array elements.
func (s *sourceStep) unnestConfig(b *builder, element *nestedFields) operators.UnnestConfig {
	c := operators.UnnestConfig{
		Columns: b.layout.all(element.columns), Record: -1, Whole: -1,
		Elements: make([]operators.Elements, b.total+1), Timed: !b.stage.rows.OverTables() && s.inputs != nil,
	}
	sources := b.lanes[s.number].sources
	if s.rows.Order != relation.Partitioned {
		sources = []int{-1}
	}
	for _, source := range sources {
		c.Elements[source+1] = jsoncodec.New(element.paths)
	}
	return c
}

func (u *unnest) title() string {
	text := u.Path.String() + " as " + quoteName(u.As.Name)
	if u.Index != nil && !u.Index.Hidden {
		text += ", index " + quoteName(u.Index.Name)
	}
	if u.KeepEmpty {
		text += ", keep empty"
	}
	if u.condition != nil {
		text += ", if " + u.condition.String()
	}
	return text
}

func (u *unnest) nodes(*stage) []explain.Node {
	return []explain.Node{{ID: "unnest" + u.suffix, Kind: "unnest", Text: u.title()}}
}

func (u *unnest) text(*stage) []string { return nil } // see sourceStep.text

// expand is the step of a relation.Expand. Over a stream, rows stay in their partitions, and the limits of
// operators.Unnest apply. Over a table, rows are queued, and their number is unlimited.
type expand struct {
	nestedFields     // the used fields of an element
	source           *sourceStep
	value            *expr.Expr // the array or the count
	counts           bool
	operand, ordinal int        // the columns of value and of the element's position
	computed         []computed // set if value is not a plain field
	kept             func() []int
}

func (s *sourceStep) layOutExpand(op relation.Expand) {
	e, operand := &expand{source: s, counts: op.Array.Tree == nil}, relation.Output{Expr: op.Array}
	if e.counts {
		operand.Expr = op.Count
	}
	e.operand, e.value = s.columns.operand(operand, &e.computed)
	e.kept = s.columnsUsedLater()
	e.ordinal = s.columns.define(op.Ordinal, "ordinal")
	s.columns.decode(op.Element, "element", &e.nestedFields)
	s.steps = append(s.steps, e)
}

func (e *expand) build(b *builder) error {
	if e.computed != nil {
		b.add("unnest", e.value.String(), operators.NewCompute(b.layout.computed(e.computed)))
	}
	operand, kept := b.layout.at(e.operand), e.kept()
	if !e.source.rows.OverTables() {
		c := e.source.unnestConfig(b, &e.nestedFields)
		c.Array, c.Counts, c.DropsArray = operand, e.counts, !slices.Contains(kept, e.operand)
		c.Index = &operators.UnnestIndex{Column: b.layout.at(e.ordinal), First: 1}
		b.add("unnest", e.title(), operators.NewUnnest(c))
		return nil
	}
	shape := e.source.shape(b, e.ordinal, kept)
	var decoder operators.Elements
	if !e.counts {
		shape.Elements, decoder = b.layout.all(e.columns), jsoncodec.New(append(slices.Clip(e.paths), codecs.Path{}))
	}
	b.add("unnest", e.title(), tablerows.NewExpand(shape, operand, decoder))
	b.Endless = append(b.Endless, b.last)
	return nil
}

func (e *expand) title() string {
	if e.counts {
		return e.value.String() + " times"
	}
	return e.value.String()
}

func (e *expand) nodes(*stage) []explain.Node {
	return []explain.Node{{ID: "unnest", Kind: "unnest", Text: e.title()}}
}

func (e *expand) text(*stage) []string { return nil } // see sourceStep.text
