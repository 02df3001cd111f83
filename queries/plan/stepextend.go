package plan

import (
	"slices"
	"strings"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/masks"
	"leat/operators/stages"
	"leat/queries/plan/explain"
	"leat/queries/relation"
)

// extendStep is the step of a relation.Extend.
type extendStep struct {
	of      string // the path of the object that replaces the row; "" if there is none
	members []derivedColumn
	// drop and ambiguous are passed to stages.Record.
	drop, ambiguous []string
	masks           []masks.Mask
	// object is the column of the object at path of. record is a copy of it with {} in place of null. Both are -1 if no
	// step needs the whole row, and record also if the copy would be the same.
	object, record int
}

func (s *stage) layOutExtend(op relation.Extend) {
	e := &extendStep{of: op.Of.String(), ambiguous: op.Ambiguous, masks: op.Masks, object: -1, record: -1}
	for _, o := range op.Outputs {
		value := s.columns.expr(o.Expr)
		column := s.columns.define(o.Column, "select "+o.Name)
		e.members = append(e.members, derivedColumn{column: column, name: o.Name, value: value})
		if o.Hidden {
			e.drop = append(e.drop, o.Name)
		}
	}
	s.extension, s.steps = e, append(s.steps, e)
}

// asRecord returns a column that has the values of column as objects, without the dropped fields.
func (e *extendStep) asRecord(column int, rows *columns) int {
	if e.record < 0 {
		e.object = column
	}
	if e.of == "" && e.drop == nil && e.ambiguous == nil {
		return column
	}
	if e.record < 0 {
		e.record = rows.add(codecs.MemberPath("*"), "select *")
	}
	return e.record
}

func (e *extendStep) build(b *builder) error {
	var list []operators.Computed
	for i := range e.members {
		list = append(list, e.members[i].operator(b.layout))
	}
	if e.object >= 0 && e.masks != nil {
		list[0].Expr = checked{list[0].Expr, b.layout.at(e.object), e.masks}
	}
	if e.record >= 0 {
		record := stages.Record{Column: b.layout.at(e.object), Drop: e.drop, Ambiguous: e.ambiguous}
		object := stages.Member{Name: e.wildcard(), Expr: record}
		list = append(list, operators.Computed{Column: b.layout.at(e.record), Expr: object})
	}
	b.add("select", e.title(), operators.NewCompute(list))
	return nil
}

// checked is an expression that stops the query if a mask misses its field in a column of objects. It needs no column
// of its own, which would change the state of later steps.
type checked struct {
	dataflow.Expr
	column int
	masks  []masks.Mask
}

func (c checked) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	for _, m := range c.masks {
		if err := m.Check(b.Columns.Cols[c.column].Value(row)); err != nil {
			return codecs.Value{}, operators.StopError{Err: err}
		}
	}
	return c.Expr.Eval(b, row)
}

func (e *extendStep) wildcard() string { return strings.TrimPrefix(e.of+".*", ".") }

func (e *extendStep) title() string {
	parts := []string{e.wildcard()}
	for _, m := range e.members {
		if slices.Contains(e.drop, m.name) {
			parts = append(parts, "without "+quoteName(m.name))
		} else {
			parts = append(parts, quoteName(m.name)+" = "+m.value.String())
		}
	}
	return strings.Join(parts, ", ")
}

func (e *extendStep) nodes(*stage) []explain.Node {
	return []explain.Node{{ID: "extend", Kind: "project", Text: e.title()}}
}

func (e *extendStep) text(*stage) []string { return []string{"select " + e.title()} }
