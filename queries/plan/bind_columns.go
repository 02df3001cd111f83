package plan

import (
	"slices"

	"leat/codecs"
	"leat/queries/expr"
	"leat/queries/relation"
	"leat/queries/spec"
)

// addedColumns assigns IDs to the columns that operators add to the rows of a source or to joined rows.
type addedColumns struct {
	joins *join    // set for joined rows; nil for the rows of a source
	names []string // of the columns added to the rows of a source, see bound.stored
}

// addedBase is the first ID of the columns that are added to the rows of a source. It is above the ID of any field.
const addedBase = expr.MaxFields

// next returns the ID of a new column. path is its name in joined rows, and name that in the rows of a source.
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

// keyColumns returns the columns of the key in the rows that "select" reads.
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

// windowEnd returns the column with the end of the window in the same rows, -1 if they have no windows.
func (b *bound) windowEnd() int {
	switch q := b.Spec; {
	case q.Rows.Windowed:
		return len(q.groups.Columns) - 1
	case q.RankedWindow() != nil:
		return b.ranked.added[1]
	}
	return -1
}

// ungroupedColumns returns the names of the columns of the rows before they are grouped, by position. With a single
// source, each name includes the part of the row that the column belongs to, see layout.
func (b *bound) ungroupedColumns() []string {
	if b.join != nil {
		return arranged(b.layout, 0, b.join.names())
	}
	return arranged(b.layout, 0, append(b.sources[0].decodedColumns(), b.sources[0].added.names...))
}

// decodedColumns returns the names of the columns that the decoder fills, in the order of their IDs.
func (s *source) decodedColumns() (names []string) {
	for _, path := range s.paths {
		names = append(names, path.String())
	}
	for _, m := range s.meta {
		names = append(names, "meta "+expr.MetaText(m))
	}
	return names
}
