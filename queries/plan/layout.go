package plan

import (
	"slices"

	"leat/dataflow"
	"leat/operators"
	"leat/queries/expr"
)

// A stage is bound before it is known which fields it and its readers use. So steps and their expressions refer to a
// column by an ID that never changes. When all stages are bound, layOut gives each ID a position in the batches. Only
// Source and the operators have positions.

// layout gives the columns of some rows their positions. In the zero value each ID is the position, as it is in
// grouped rows.
type layout struct {
	// source is set for the rows of a source. They have its fields, then the attributes of its records, and then the
	// columns that operators add. Within each of these parts, and in joined rows, columns are in the order of their IDs.
	source *source
	// moved has the position of each column by its index in that order, if the query has stored rows in another one.
	moved []int
}

// layOut sets the layouts of a stage. order has the names of the columns in rows that the query has stored with another
// spec. It is ignored if that spec used other fields.
func (b *bound) layOut(order []string) {
	for i := range b.sources {
		b.sources[i].layout = layout{source: &b.sources[i]}
	}
	if b.join == nil {
		b.layout = b.sources[0].layout
	}
	if names := b.stored(); !slices.Equal(names, order) {
		b.layout.moved = permutation(names, order)
	}
	if b.join == nil {
		b.sources[0].layout = b.layout
	}
}

// permutation returns the index in order of each name, or nil if order does not have the same names.
func permutation(names, order []string) (places []int) {
	if len(names) != len(order) {
		return nil
	}
	indexes := make(map[string][]int, len(order))
	for i, name := range order {
		indexes[name] = append(indexes[name], i)
	}
	for _, name := range names {
		free := indexes[name]
		if len(free) == 0 {
			return nil
		}
		places, indexes[name] = append(places, free[0]), free[1:]
	}
	return places
}

// at returns the position of a column. A negative ID stands for no column, and is returned as it is.
func (l layout) at(id int) int {
	switch s := l.source; {
	case s == nil || id < addedBase:
	case id >= expr.MetaBase:
		id += len(s.paths) - expr.MetaBase
	default:
		id += len(s.paths) + len(s.meta) - addedBase
	}
	if id >= 0 && id < len(l.moved) {
		return l.moved[id]
	}
	return id
}

// all returns the positions of columns.
func (l layout) all(ids []int) []int {
	positions := slices.Clone(ids)
	for i, id := range ids {
		positions[i] = l.at(id)
	}
	return positions
}

// expr returns an expression that reads batches with this layout; nil for nil.
func (l layout) expr(e *expr.Expr) *expr.Expr { return e.WithColumns(l.at) }

// value compiles an expression.
func (l layout) value(e *expr.Expr) dataflow.Expr { return l.expr(e).Value() }

// computed compiles the expressions of columns.
func (l layout) computed(list []computed) (all []operators.Computed) {
	for _, c := range list {
		all = append(all, operators.Computed{Column: l.at(c.column), Expr: l.value(c.expr)})
	}
	return all
}

// members compiles the members of a row.
func (l layout) members(list []Output) (all []operators.Member) {
	for _, m := range list {
		all = append(all, operators.Member{Name: m.Name, Expr: l.value(m.Expr)})
	}
	return all
}

// arranged returns a copy of a list in the order of the positions. The list has an element for each column of one or
// more whole parts of the rows, in the order of the IDs. first is the number of columns before these.
func arranged[T any](l layout, first int, list []T) []T {
	sorted := slices.Clone(list)
	for i := 0; l.moved != nil && i < len(list); i++ {
		sorted[l.moved[first+i]-first] = list[i]
	}
	return sorted
}
