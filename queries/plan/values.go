package plan

import (
	"fmt"
	"slices"

	"leat/operators/tablerows"
	"leat/queries/plan/relation"
)

// constants are the rows of a source that reads a relation.Values.
type constants struct {
	relation.Values
	used   []int // by column of the source: its index in the rows
	serial int   // column of the key; -1 = none
}

// readValues prepares a source whose rows are constants.
func (s *source) readValues(op relation.Values) {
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

func (s *source) buildValues(b *building) {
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

// shape describes the rows of an operator of the source that numbers them in a column, and keeps some others.
func (s *source) shape(b *building, number int, kept []int) tablerows.Shape {
	width := len(s.fields.Paths) + len(s.fields.Meta) + len(s.added)
	return tablerows.Shape{
		Names: b.stage.Sources[s.number].columnTexts(width), Kept: b.layout.all(kept), Number: b.layout.at(number),
	}
}
