package plan

import (
	"slices"

	"leat/dataflow"
	"leat/operators"
	"leat/queries/expr"
)

// layout turns the numbers of columns (see type columns) into their positions in batches. Steps keep numbers, and only
// Source and the operators get positions. In the zero value each number is the position, as it is in grouped rows.
type layout struct {
	// source is set for the rows of a source. They have its fields, then the attributes of its records, and then the
	// columns that operators add. Within each of these parts, and in joined rows, columns are in the order of their
	// numbers.
	source *sourceStep
	// moved has the position of each column by its index in that order, if the query has stored rows in another one.
	moved []int
}

// addedBase is the first number of the columns that operators add to the rows of a source. It is above that of any
// field.
const addedBase = expr.MaxFields

// position sets the layouts of a stage. order has the names of the columns in rows that the query has stored with
// another spec. It is ignored if that spec used other fields.
func (s *stage) position(order []string) {
	for _, from := range s.sources {
		from.layout = layout{source: from}
	}
	if s.join == nil {
		s.layout = s.sources[0].layout
	}
	if names := s.storedColumns(); !slices.Equal(names, order) {
		s.layout.moved = permutation(names, order)
	}
	if s.join == nil {
		s.sources[0].layout = s.layout
	}
}

// stored returns the names of the columns that a join stores, or of those of the rows that other steps store.
func (s *stage) storedColumns() (names []string) {
	if s.join != nil || s.storesRows {
		names = s.ungroupedColumns()
	}
	return names
}

// ungroupedColumns returns the names of the columns of the rows before they are grouped, by position. With a single
// source, each name includes the part of the row that the column belongs to, see layout.
func (s *stage) ungroupedColumns() []string {
	if s.join != nil {
		return byPosition(s.layout, 0, s.join.names())
	}
	return byPosition(s.layout, 0, append(s.sources[0].decodedColumns(), s.sources[0].added...))
}

// decodedColumns returns the names of the columns that the decoder fills, in the order of their numbers.
func (s *sourceStep) decodedColumns() (names []string) {
	for _, path := range s.fields.Paths {
		names = append(names, path.String())
	}
	for _, m := range s.fields.Meta {
		names = append(names, "meta "+expr.MetaText(m))
	}
	return names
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

// at returns the position of a column. A negative number stands for no column, and is returned as it is.
func (l layout) at(number int) int {
	switch s := l.source; {
	case s == nil || number < addedBase:
	case number >= expr.MetaBase:
		number += len(s.fields.Paths) - expr.MetaBase
	default:
		number += len(s.fields.Paths) + len(s.fields.Meta) - addedBase
	}
	if number >= 0 && number < len(l.moved) {
		return l.moved[number]
	}
	return number
}

// all returns the positions of columns.
func (l layout) all(numbers []int) []int {
	positions := slices.Clone(numbers)
	for i, number := range numbers {
		positions[i] = l.at(number)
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
func (l layout) members(list []outputField) (all []operators.Member) {
	for _, m := range list {
		all = append(all, operators.Member{Name: m.Name, Expr: l.value(m.Expr)})
	}
	return all
}

// arranged returns a copy of a list in the order of the positions. The list has an element for each column of one or
// more whole parts of the rows, in the order of the numbers. first is the number of columns before these.
func byPosition[T any](l layout, first int, list []T) []T {
	sorted := slices.Clone(list)
	for i := 0; l.moved != nil && i < len(list); i++ {
		sorted[l.moved[first+i]-first] = list[i]
	}
	return sorted
}
