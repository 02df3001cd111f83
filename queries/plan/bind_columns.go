package plan

import (
	"slices"

	"leat/codecs"
	"leat/operators"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// addedColumns assigns indexes to the columns that operators add to the rows of a source or to joined rows.
type addedColumns struct {
	joins *join    // set for joined rows; nil for the rows of a source
	names []string // of the columns added to the rows of a source, see bound.stored
}

// addedBase is larger than the column of any field. While the number of fields is not final, the columns added to the
// rows of a source are numbered from here. bound.settle assigns their final indexes.
const addedBase = expr.MaxFields

// next returns the index of a new column. path is its name in joined rows, and name that in the rows of a source.
func (a *addedColumns) next(path codecs.Path, name string) int {
	if a.joins != nil {
		a.joins.columns = append(a.joins.columns, joinColumn{path: path, side: added})
		return len(a.joins.columns) - 1
	}
	a.names = append(a.names, name)
	return addedBase + len(a.names) - 1
}

// computed is a column with the values of an expression.
type computed struct {
	column int
	expr   *expr.Expr
}

// field resolves a field or an expression in place of one, and returns its column. An expression that is not just a
// field gets a column of its own, which is added to list. e is nil after a problem.
func (b *binder) field(f *spec.Field, rows expr.Scope, to *addedColumns, list *[]computed) (col int, e *expr.Expr) {
	var err error
	switch {
	case f.Expr != "":
		e = b.expr(f.At, f.Expr, rows)
	case len(f.Path.Steps()) == 0 && (!b.exists || b.spec.Join != nil):
		// A stored query with a single source continues to use the whole record, which is what the empty path stands for.
		b.Invalid(f.At, "the expression for %q is empty", f.Text)
	default:
		if e, err = expr.FieldColumn(rows, f.Path); err != nil {
			b.Invalid(f.At, "%v", err)
		}
	}
	if e == nil {
		return 0, nil
	}
	col, is := e.IsField()
	if !is {
		col = to.next(codecs.NewPath(codecs.Step{Member: f.Text}), "computed "+e.String())
		*list = append(*list, computed{col, e})
	}
	return col, e
}

// settle assigns the final indexes of the added columns, after those of the records' fields.
func (b *bound) settle() {
	for i := range b.sources {
		s := &b.sources[i]
		if s.added.names == nil && s.meta == nil {
			continue
		}
		if b.join == nil {
			b.settleRows(s.place)
			continue
		}
		s.settle(s.place)
		for k, col := range b.join.keysOf(i) {
			b.join.keysOf(i)[k] = s.place(col)
		}
		for k := range b.join.columns {
			if c := &b.join.columns[k]; c.side == i {
				c.column = s.place(c.column)
			}
		}
	}
}

// stored returns the names of the columns that a join stores, or of those of the rows that other steps store.
func (b *bound) stored() (names []string) {
	if b.join != nil || b.storesRows {
		names = b.ungroupedColumns()
	}
	return names
}

// groupedNames returns the names of the columns of grouped rows, nil for a stage without groups. The operators put
// them in the order of the tree.
func (q *Query) groupedNames() (names []string) {
	for i := 0; q.groups != nil && i < len(q.groups.Columns); i++ {
		names = append(names, q.groups.Columns[i].Name)
	}
	return names
}

// keyColumns returns the positions of the key in the rows that "select" reads.
func (b *bound) keyColumns() (columns []int) {
	groups := b.Spec.groups
	if groups == nil {
		return b.identity
	}
	for _, part := range groups.Key {
		columns = append(columns, slices.IndexFunc(groups.Columns, func(c relation.Column) bool { return c.ID == part.ID }))
	}
	return columns
}

// windowEnd returns the position of the end of the window in the same rows, -1 if they have no windows.
func (b *bound) windowEnd() int {
	switch q := b.Spec; {
	case q.Rows.Windowed:
		return len(q.groups.Columns) - 1
	case q.RankedWindow() != nil:
		return b.ranked.added[1]
	}
	return -1
}

// ungroupedColumns returns the names of the columns of the rows before they are grouped.
func (b *bound) ungroupedColumns() []string {
	if b.join != nil {
		return b.join.names()
	}
	return b.rowColumns()
}

// rowColumns returns names for all columns of the rows of a query with a single source. Each name includes the kind of
// the column, because the kinds have fixed places: the decoder fills the first columns, and operators the last.
func (b *bound) rowColumns() []string {
	return append(b.sources[0].decodedColumns(), b.sources[0].added.names...)
}

// decodedColumns returns the first of the names in rowColumns: those of the columns that the decoder fills.
func (s *source) decodedColumns() (names []string) {
	for _, path := range s.paths {
		names = append(names, path.String())
	}
	for _, m := range s.meta {
		names = append(names, "meta "+expr.MetaText(m))
	}
	return names
}

// arrange puts the stored columns in the given order, so that the query can use rows that it has stored with another
// spec. It does nothing if the other spec used other fields.
func (b *bound) arrange(order []string) {
	names := b.stored()
	place := permutation(names, order)
	if place == nil || slices.Equal(names, order) {
		return
	}
	b.order = order
	b.settleRows(place)
	if b.join == nil {
		s := &b.sources[0]
		s.paths = permuted(s.paths, place)
		s.meta = permuted(s.meta, func(i int) int { return place(len(s.paths)+i) - len(s.paths) })
		for i := range s.meta {
			if s.meta[i].Field >= 0 {
				s.meta[i].Field = place(s.meta[i].Field)
			}
		}
		first := len(s.paths) + len(s.meta)
		s.added.names = permuted(s.added.names, func(i int) int { return place(first+i) - first })
		return
	}
	b.join.columns = permuted(b.join.columns, place)
}

// permutation returns the function that maps the index of each name to its index in order, and other numbers to
// themselves. It returns nil if order does not have the same names.
func permutation(names, order []string) func(int) int {
	if len(names) != len(order) {
		return nil
	}
	indexes := make(map[string][]int, len(order))
	for i, name := range order {
		indexes[name] = append(indexes[name], i)
	}
	places := make([]int, len(names))
	for i, name := range names {
		free := indexes[name]
		if len(free) == 0 {
			return nil
		}
		places[i], indexes[name] = free[0], free[1:]
	}
	return func(i int) int {
		if i < len(places) {
			return places[i]
		}
		return i
	}
}

func permuted[T any](list []T, place func(int) int) []T {
	moved := make([]T, len(list))
	for i, v := range list {
		moved[place(i)] = v
	}
	return moved
}

// keysOf returns the columns of a source that are compared with those of others.
func (j *join) keysOf(source int) []int { return j.steps[max(0, source-1)].keys[min(1, source)] }

func placeAll(list []computed, place func(int) int) {
	for i := range list {
		list[i] = computed{place(list[i].column), list[i].expr.WithColumns(place)}
	}
}

// settleRows updates the columns of the joined rows, or of the rows of a single source, in all steps.
func (b *bound) settleRows(place func(int) int) {
	steps := b.steps
	if b.join != nil {
		steps = steps[len(b.sources):] // the columns of each source have places of their own
	}
	for _, s := range steps {
		s.settle(place)
	}
}

func compiled(list []computed) (all []operators.Computed) {
	for _, c := range list {
		all = append(all, c.operator())
	}
	return all
}

func (c computed) operator() operators.Computed {
	return operators.Computed{Column: c.column, Expr: c.expr.Value()}
}
