package plan

import (
	"slices"
	"strings"

	"leat/operators/joins"
	"leat/queries/expr"
)

// A join of streams stores the cells of each row in the order of the joined columns. An edit may change the fields that
// the query uses, and the stored rows stay as they are: the list of columns only grows. A row from before the edit ends
// early, so it has no value in an added column. A removed column keeps its place, and is never used again.
//
// Plan.Columns marks both kinds with prefixes, which no path has. The unmarked names and the removed ones that were not
// added are the columns with which the query began, and remain the identity of the join.

// The prefixes of names in Plan.Columns. The mark of a removed column precedes that of an added one.
const (
	addedMark        = "+"
	removedLeftMark  = "-<"
	removedRightMark = "->"
	removedMark      = "--" // the column belongs to no side, so it is not stored
)

// maxEditedColumns limits what the removed columns of a query can add to each stored row.
const maxEditedColumns = 256

// ExtendedColumns returns the Names.Columns with which p's spec can continue with the join of old, although it uses
// other fields. It returns nil if it uses the same ones, or if it cannot continue.
func (p *Plan) ExtendedColumns(old *Plan) (order []string) {
	if !p.hasEditableJoin() || !old.hasEditableJoin() {
		return nil
	}
	before, after := old.last().join, p.last().join
	// A table keeps its rows for too long to lack a field. Its notes also follow the cells, so their number is fixed.
	isFixed := func(c *joinColumn) bool {
		return c.side == joins.Right && (after.steps[0].Table || after.steps[0].Static)
	}
	for _, c := range byPosition(old.last().layout, 0, before.columns) {
		name := c.storedName()
		if c.removed == "" && !after.uses(&c) {
			if isFixed(&c) {
				return nil
			}
			name = c.removalMark() + name
		}
		order = append(order, name)
	}
	for _, c := range after.columns {
		if c.removed != "" || before.uses(&c) {
			continue
		}
		if isFixed(&c) {
			return nil
		}
		order = append(order, addedMark+c.name())
	}
	if slices.Equal(order, old.Columns()) || len(order) > maxEditedColumns {
		return nil
	}
	return order
}

// hasEditableJoin reports whether the query is a single join of a stream, whose columns can be told apart by name.
func (p *Plan) hasEditableJoin() bool {
	s := p.last()
	if p.HasStages() || len(s.joins()) != 1 || s.rows.OverTables() || s.storesRows || len(s.joins()[0].keys[0]) == 0 {
		return false
	}
	seen := map[string]bool{}
	for _, c := range s.join.columns {
		if c.removed == "" && seen[c.name()] {
			return false
		}
		seen[c.name()] = true
	}
	return true
}

// uses reports whether the joined rows have a column of another plan.
func (j *join) uses(other *joinColumn) bool {
	return slices.ContainsFunc(j.columns, func(c joinColumn) bool {
		return c.removed == "" && c.side == other.side && c.name() == other.name()
	})
}

// isExtended reports whether edits have added or removed columns.
func (j *join) isExtended() bool {
	return slices.ContainsFunc(j.columns, func(c joinColumn) bool { return c.isNew || c.removed != "" })
}

// applyMarks gives the join the added and the removed columns of order, provided that it then has exactly its columns.
func (j *join) applyMarks(order []string) {
	marked := &join{columns: slices.Clone(j.columns)}
	for _, stored := range order {
		if side, isRemoved := sideOfRemoved(stored); isRemoved {
			marked.columns = append(marked.columns, joinColumn{side: side, removed: stored})
		} else if name, isNew := strings.CutPrefix(stored, addedMark); isNew {
			if at := slices.IndexFunc(j.columns, func(c joinColumn) bool { return c.name() == name }); at >= 0 {
				marked.columns[at].isNew = true
			}
		}
	}
	if permutation(marked.storedNames(), order) != nil {
		j.columns = marked.columns
	}
}

func sideOfRemoved(stored string) (side int, isRemoved bool) {
	switch {
	case strings.HasPrefix(stored, removedLeftMark):
		return joins.Left, true
	case strings.HasPrefix(stored, removedRightMark):
		return joins.Right, true
	}
	return added, strings.HasPrefix(stored, removedMark)
}

func (c *joinColumn) removalMark() string {
	switch c.side {
	case joins.Left:
		return removedLeftMark
	case joins.Right:
		return removedRightMark
	}
	return removedMark
}

// name returns the name of the column for users.
func (c *joinColumn) name() string {
	if c.removed != "" {
		return "(removed)"
	}
	return expr.PathText(c.path)
}

// storedName returns the name of the column in Plan.Columns.
func (c *joinColumn) storedName() string {
	switch {
	case c.removed != "":
		return c.removed
	case c.isNew:
		return addedMark + c.name()
	}
	return c.name()
}

// storedNames is like names, with the marks.
func (j *join) storedNames() (names []string) {
	for k := range j.columns {
		names = append(names, j.columns[k].storedName())
	}
	return names
}

// firstColumns returns the names that the marked columns in stored had before any edit.
func firstColumns(stored []string) (names []string) {
	for _, name := range stored {
		if _, isRemoved := sideOfRemoved(name); isRemoved {
			name = name[len(removedMark):]
		}
		if !strings.HasPrefix(name, addedMark) {
			names = append(names, name)
		}
	}
	return names
}
