package plan

import (
	"leat/queries/expr"
	"leat/queries/relation"
)

// Applying the mask of an unnested element to its array takes further columns, which the state of an old query lacks.
// Such a query masks the array as it writes its results.

// lacksColumnsOfArrays reports whether the plan masks an array, and does not fit the stored state. p.stored must be
// set.
func (p *Plan) lacksColumnsOfArrays() bool {
	if e := p.last().extension; p.stored == nil || e == nil || !e.masksArrays {
		return false
	}
	_, err := p.statefulNodes()
	return err != nil
}

// resultEdit returns one of relation.Extend.ResultEdits for the value in a column, or nil. It allocates no column: the
// edits of the element have read the same fields.
func (s *stage) resultEdit(member string, column int) *expr.Expr {
	if s.extension == nil {
		return nil
	}
	e := s.extension.resultEdits[member]
	return e.Tree.WithColumns(func(input int) int {
		if input == relation.EditedValue {
			return column
		}
		return s.columns.placed[e.Inputs[input]]
	})
}
