package plan

import (
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/queries/expr"
	"leat/queries/plan/statecompat"
	"leat/queries/relation"
)

// An edit may change the columns of stored rows, and these rows stay as they are: the list of their cells only grows,
// see statecompat.Row. A row from before the edit ends early, so it has no value in an added column. Two kinds of rows
// are edited in this way:
//
//   - Those that wait in a join of streams. A mark precedes the fields that an edit adds to a side.
//   - Those of groups that the last stage only selects from, as it does after a LIMIT or without GROUP BY. They are a
//     table, so each is retracted with the cells that it was added with, including the removed ones. An edit of the
//     output adds a mark, so that the groups are selected again even if their values are the same.

// viewedGroups returns the source of the last stage if that only selects from the changing groups of a stream, and
// otherwise nil. The groups of a total are joined to a constant row.
func (p *Plan) viewedGroups() *sourceStep {
	s := p.last()
	from := s.sources[len(s.sources)-1]
	if !s.rows.OverTables() || len(from.inputs) != 1 || relation.Is[relation.Latest](from.read) ||
		s.join == nil && from.added != nil {
		return nil
	}
	in, readers := from.inputs[0], 0
	for _, other := range p.stages {
		for _, source := range other.sources {
			if slices.Contains(source.inputs, in) {
				readers++
			}
		}
	}
	if in.groups == nil || in.rows.OverTables() || !in.rows.IsTable() || readers > 1 {
		return nil
	}
	for _, of := range slices.Concat(s.steps, from.steps) {
		switch of := of.(type) {
		case *sourceStep, *filter, *resultStep:
		case *joinStep:
			if left := s.sources[0]; of.number > 0 || !of.Unkeyed || of.Type != relation.Left || of.filter != nil ||
				left.values == nil || len(left.values.Rows) != 1 || !in.isTotal() {
				return nil
			}
		default:
			return nil
		}
	}
	return from
}

// isTotal reports whether a stage with groups passes on a single group, from its first row on.
func (s *stage) isTotal() bool {
	return len(s.groups.keys) == 0 && s.Window.Endless() && s.groups.having == nil && s.ranked == nil
}

// storedColumn is a cell with the ID of its origin, which is "" if it is unused.
type storedColumn struct {
	statecompat.Cell
	id string
}

// arrange gives the columns of an edited plan the cells that they had before, which are listed by position. It returns
// the others as added.
func arrange(before, columns []storedColumn) (cells []statecompat.Cell, added []storedColumn) {
	added = slices.Clone(columns)
	for _, c := range before {
		if at := slices.IndexFunc(added, func(a storedColumn) bool { return a.id == c.id }); at >= 0 {
			cells, added = append(cells, added[at].Cell), slices.Delete(added, at, at+1)
			continue
		}
		c.Column, c.Name = statecompat.Unused, ""
		cells = append(cells, c.Cell)
	}
	return cells, added
}

func sameColumns(a, b []storedColumn) bool {
	return slices.EqualFunc(a, b, func(x, y storedColumn) bool { return x.id == y.id && x.Name == y.Name })
}

// joinedColumns returns the columns of the joined rows of a stage, by their numbers.
func (t *tracer) joinedColumns(s *stage) (list []storedColumn) {
	for n, c := range s.join.columns {
		var column storedColumn
		column.Cell = statecompat.Cell{Column: n, Name: c.name(), Mark: c.mark, Side: c.side, Hidden: c.hidden}
		if !c.unused {
			column.id = t.ungrouped(s).column(n).id
		}
		list = append(list, column)
	}
	return list
}

// joinOfStreams returns the joined rows of s after an edit of old, or nil if they need no statecompat.Row.
func (e *edit) joinOfStreams(s, old *stage) *statecompat.Row {
	stored := e.old.places.of(old).Join
	before, columns := byPosition(old.layout, 0, e.old.joinedColumns(old)), e.next.joinedColumns(s)
	if stored == nil && sameColumns(before, byPosition(s.layout, 0, columns)) {
		return nil
	}
	row := statecompat.Row{First: old.storedColumns()}
	if stored != nil {
		row.First = stored.First
	}
	cells, added := arrange(before, columns)
	// A table keeps its rows for too long to lack a field. Its notes also follow the cells, so their number is fixed.
	isFixed := func(c statecompat.Cell) bool {
		return c.Side > 0 && (s.join.steps[c.Side-1].Table || s.join.steps[c.Side-1].Static)
	}
	const changesTable = "changes the fields of a table that a join has stored"
	if slices.ContainsFunc(cells, func(c statecompat.Cell) bool { return c.Column == statecompat.Unused && isFixed(c) }) {
		return e.refuse(changesTable, stored)
	}
	var marked []int
	for _, c := range added {
		switch {
		case isFixed(c.Cell):
			return e.refuse(changesTable, stored)
		case c.Side < 0:
		case slices.ContainsFunc(before, func(b storedColumn) bool { return b.id == c.id }):
			return e.refuse("needs a second copy of a field in the rows that wait in a join", stored)
		case !c.Hidden && !slices.Contains(marked, c.Side):
			marked, cells = append(marked, c.Side), append(cells, mark(c.Side))
		}
		cells = append(cells, c.Cell)
	}
	row.Cells = cells
	return e.limited(&row, len(before), stored)
}

func mark(side int) statecompat.Cell {
	return statecompat.Cell{Column: statecompat.Unused, Mark: true, Side: side}
}

// limited returns row, unless it has grown beyond the limit.
func (e *edit) limited(row *statecompat.Row, cellsBefore int, stored *statecompat.Row) *statecompat.Row {
	if len(row.Cells) > max(statecompat.MaxCells, cellsBefore) {
		return e.refuse(fmt.Sprintf("gives the stored rows more than %d fields, including the removed ones",
			statecompat.MaxCells), stored)
	}
	return row
}

// inputColumns returns the columns of a result of Plan.viewedGroups, by their numbers. row may be nil.
func (t *tracer) inputColumns(from *sourceStep, row *statecompat.Row) (list []storedColumn) {
	for n, name := range from.decodedColumns() {
		c := storedColumn{Cell: statecompat.Cell{Column: n, Name: name}}
		switch part := slices.Index(from.key, n); {
		case row != nil && row.Position(n) < 0:
			c.Cell = row.Cells[from.layout.at(n)]
		case part >= 0: // it has another name if it is not selected
			c.id = fmt.Sprint("key ", part)
		default:
			c.id = t.source(from).column(n).id
		}
		list = append(list, c)
	}
	return list
}

// viewOfGroups sets the rows in p, the places of the last stage s, after an edit of old. Both plans view groups.
func (e *edit) viewOfGroups(p *statecompat.Places, s, old *stage) {
	from, oldFrom := s.sources[len(s.sources)-1], old.sources[len(old.sources)-1]
	before := byPosition(oldFrom.layout, 0, e.old.inputColumns(oldFrom, p.Input))
	columns := e.next.inputColumns(from, nil)
	row := statecompat.Row{First: oldFrom.decodedColumns(), FirstPassed: oldFrom.inputs[0].output.storedNames()}
	sameOutput := e.old.outputID(old) == e.next.outputID(s)
	if p.Input != nil {
		row = *p.Input
	} else if sameOutput && sameColumns(before, columns) &&
		slices.Equal(row.FirstPassed, from.inputs[0].output.storedNames()) {
		return
	}
	cells, added := arrange(before, columns)
	for _, c := range added {
		cells = append(cells, c.Cell)
	}
	if !sameOutput {
		cells = append(cells, mark(0))
	}
	row.Cells = cells
	if p.Input = e.limited(&row, len(before), p.Input); p.Input == &row && s.join != nil {
		p.Join = e.joinOfTotal(s, old, &row, len(before))
	}
}

// joinOfTotal returns the joined rows of a stage that views a total. input has the rows of the total, which had the
// given number of cells before the edit.
func (e *edit) joinOfTotal(s, old *stage, input *statecompat.Row, cellsBefore int) *statecompat.Row {
	columnsOf := func(t *tracer, s *stage, position func(int) int) []storedColumn {
		list := t.joinedColumns(s)
		for n, c := range s.join.columns {
			if c.side == 1 {
				list[n].From = position(c.column)
			}
			if c.side == 1 && !c.unused {
				list[n].id = fmt.Sprint("cell ", list[n].From)
			}
		}
		return list
	}
	stored, row := e.old.places.of(old).Join, statecompat.Row{First: old.storedColumns()}
	if stored != nil {
		row.First = stored.First
	}
	before := byPosition(old.layout, 0, columnsOf(e.old, old, old.sources[1].layout.at))
	cells, added := arrange(before, columnsOf(e.next, s, input.Position))
	for _, c := range added {
		if c.From < cellsBefore { // a retraction would have a value that the stored row lacks
			return e.refuse(statecompat.ChangesTables, stored)
		}
		cells = append(cells, c.Cell)
	}
	if last := len(input.Cells) - 1; last >= cellsBefore && input.Cells[last].Mark {
		cells = append(cells, statecompat.Cell{Column: statecompat.Unused, Side: 1, From: last})
	}
	row.Cells = cells
	return &row
}

// positionsOf returns the positions of all columns of a row. unused adds a column for an unused cell, and returns its
// number.
func positionsOf(row *statecompat.Row, unused func(c statecompat.Cell, position int) int) []int {
	moved := make([]int, len(row.Cells))
	for position, c := range row.Cells {
		if c.Column == statecompat.Unused {
			c.Column = unused(c, position)
		}
		moved[c.Column] = position
	}
	return moved
}

// placeInput arranges the columns of a result of Plan.viewedGroups, and those that its input passes on. It reports
// whether they fit the row. isJoined means that the groups are a total.
func (s *sourceStep) placeInput(row *statecompat.Row, isJoined bool) (fits bool) {
	if len(s.inputs) != 1 || !row.Fits(s.decodedColumns()) {
		return false
	}
	o := s.inputs[0].output
	s.layout.moved = positionsOf(row, func(c statecompat.Cell, position int) int {
		d := derivedColumn{name: fmt.Sprintf("(removed %d)", position)}
		if c.Mark {
			d.name, d.value = fmt.Sprintf("(edit %d)", position), expr.Literal(codecs.NullValue())
		}
		return s.take(codecs.MemberPath(d.name), func(int, *stageOutput) int { return o.pass(d.name, d) })
	})
	passed := make([]int, len(row.Cells))
	for n, position := range s.layout.moved {
		passed[position], s.inputColumns[n][0] = o.passed[s.inputColumns[n][0]], position
	}
	o.passed, o.row, o.evenIfEmpty = passed, row, isJoined
	for range s.added {
		s.layout.moved = append(s.layout.moved, len(s.layout.moved))
	}
	return true
}

// placeJoined arranges the columns of the joined rows of a stage. It reports whether they fit the row.
func (s *stage) placeJoined(row *statecompat.Row) (fits bool) {
	j := s.join
	isForeign := func(c statecompat.Cell) bool { return c.Side >= len(s.sources) }
	if j == nil || !row.Fits(j.names()) || slices.ContainsFunc(row.Cells, isForeign) {
		return false
	}
	s.layout.moved = positionsOf(row, func(c statecompat.Cell, _ int) int {
		column := joinColumn{side: c.Side, hidden: c.Hidden, unused: true, mark: c.Mark}
		if c.Side >= 0 && s.rows.OverTables() {
			column.column = slices.Index(s.sources[c.Side].layout.moved, c.From)
		} else if c.Side >= 0 {
			column.column = s.sources[c.Side].blankColumn()
		}
		j.columns = append(j.columns, column)
		return len(j.columns) - 1
	})
	j.row = row
	return true
}

// lastMark returns the position of the last mark in the rows of a stage that views groups, or -1 if there is none.
func (s *stage) lastMark() int {
	p := s.names.Places.of(s)
	if p.Input == nil {
		return -1
	}
	for position, c := range slices.Backward(p.Input.Cells) {
		if c.Mark && p.Join != nil {
			return slices.IndexFunc(p.Join.Cells, func(c statecompat.Cell) bool { return c.Side == 1 && c.From == position })
		} else if c.Mark {
			return position
		}
	}
	return -1
}

// blankColumn returns a column that has no value in any row. The join that reads the source adds it to the batches.
func (s *sourceStep) blankColumn() int {
	if s.blank == 0 {
		s.blank = s.columns.add(codecs.Path{}, "blank")
	}
	return s.blank
}

// lacksFields is true for a joined row if one of the marks at these positions says that a part of it was stored before
// an edit, see joins.Column.Mark.
type lacksFields []int

// Eval implements dataflow.Expr.
func (marks lacksFields) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	isSet := func(position int) bool { return b.Columns.Cols[position].Kinds[row] == codecs.Bool }
	return codecs.BoolValue(slices.ContainsFunc(marks, isSet)), nil
}
