package plan

import (
	"strings"

	"leat/codecs"
	"leat/operators"
	"leat/operators/stages"
	"leat/queries/plan/relation"
)

// extension is the step of a relation.Extend.
type extension struct {
	of      string // the path of the object that replaces the row; "" if there is none
	members []derived
	// object is the column of that object, and record has it with {} for null. They are -1 if no whole row is needed.
	object, record int
}

func (s *stage) layOutExtend(op relation.Extend) {
	e := &extension{of: op.Of.String(), object: -1, record: -1}
	for _, o := range op.Outputs {
		value := s.columns.expr(o.Expr)
		column := s.columns.define(o.Column, "select "+o.Name)
		e.members = append(e.members, derived{column: column, name: o.Name, value: value})
	}
	s.extension, s.steps = e, append(s.steps, e)
}

// asRecord returns a column with the values of another one that is certain to have objects.
func (e *extension) asRecord(column int, rows *columns) int {
	if e.of == "" {
		return column
	}
	if e.record < 0 {
		e.object, e.record = column, rows.add(codecs.MemberPath("*"), "select *")
	}
	return e.record
}

func (e *extension) build(b *building) error {
	var list []operators.Computed
	for i := range e.members {
		list = append(list, e.members[i].operator(b.layout))
	}
	if e.record >= 0 {
		object := stages.Member{Name: e.of + ".*", Expr: stages.Record{Column: b.layout.at(e.object)}}
		list = append(list, operators.Computed{Column: b.layout.at(e.record), Expr: object})
	}
	b.add("select", e.title(), operators.NewCompute(list))
	return nil
}

func (e *extension) title() string {
	parts := []string{strings.TrimPrefix(e.of+".*", ".")}
	for _, m := range e.members {
		parts = append(parts, memberText(m.name)+" = "+m.value.String())
	}
	return strings.Join(parts, ", ")
}

func (e *extension) nodes(*stage) []planNode {
	return []planNode{{ID: "extend", Kind: "project", Text: e.title()}}
}

func (e *extension) text(*stage) []string { return []string{"select " + e.title()} }
