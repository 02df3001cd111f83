package relation

import "slices"

// Nulls are columns that are null in all rows. For example, the filter right == nil leaves only rows in which the key
// of the right side is null. That part of their key tells no rows apart, so the key of a sink does not need it.
type Nulls struct {
	rows    *Node
	known   []ColumnID
	sources []*Node // of the joins
	absent  []bool  // by source: no row has a part from it
	union   *Node   // that reads a single stage; nil if there is none
	before  *Nulls  // of that stage
}

// Nulls returns the columns that are null in all rows that the filters of a stage keep, before they are grouped.
func (n *Node) Nulls() *Nulls { return n.nulls(nil) }

// nulls is like Nulls. known are further columns that the filters of a reader of the stage require to be null.
func (n *Node) nulls(known []ColumnID) *Nulls {
	s := &Nulls{rows: n, known: known}
	for _, step := range n.Chain() {
		switch op := step.Op.(type) {
		case Filter:
			if c := op.Condition; c.Tree != nil {
				s.known = append(s.known, c.ids(c.Tree.NullColumns())...)
			}
		case Join:
			s.findAbsent(step)
			return s
		case Union:
			if len(step.Inputs) == 1 && !step.Inputs[0].Grouped {
				s.union = step
				s.before = step.Inputs[0].nulls(s.inStage(s.known...))
			}
		}
	}
	return s
}

// inStage returns the columns of the stage that the union reads, for those IDs that are copies of one.
func (s *Nulls) inStage(ids ...ColumnID) (copied []ColumnID) {
	for _, id := range ids {
		if record, path := id.Split(); record == s.union.Columns[0].ID {
			origins, _ := s.union.Origins(path) // a field that does not exist is not a copy
			for _, o := range origins {
				if column, is := o.Value.Column(); is {
					copied = append(copied, column)
				}
			}
		}
	}
	return copied
}

// findAbsent finds the sides of some joins that the rows cannot have. last is the last of these joins.
func (s *Nulls) findAbsent(last *Node) {
	joins, sources := last.Joins()
	s.sources, s.absent = sources, make([]bool, len(sources))
	for _, id := range s.known {
		if source, within := SourceOf(sources, id); source >= 0 && len(within.Steps()) == 0 {
			s.absent[source] = true
		}
	}
	for range joins { // what one join shows may matter to an earlier one
		for i, n := range joins {
			j := n.Op.(Join)
			if j.Type.Filters() || !s.isUnmatched(j, i) {
				continue
			}
			outer := j.Type.Outer()
			s.absent[i+1] = s.absent[i+1] || !outer[1]
			for side := range i + 1 {
				s.absent[side] = s.absent[side] || !outer[0]
			}
		}
	}
}

// isUnmatched reports whether a row cannot come from a pair of join i, because a value that it compares is null.
func (s *Nulls) isUnmatched(j Join, i int) bool {
	isNull := func(o Output) bool {
		id, is := o.Expr.Column()
		return is && s.Has(id)
	}
	return s.absent[i+1] || i == 0 && s.absent[0] ||
		slices.ContainsFunc(j.On, func(pair [2]Output) bool { return isNull(pair[0]) || isNull(pair[1]) })
}

// Has reports whether a column is null in all rows.
func (s *Nulls) Has(id ColumnID) bool {
	if s.before != nil { // it also knows which fields are copies of one column
		return slices.Contains(s.known, id) || slices.ContainsFunc(s.inStage(id), s.before.Has)
	}
	rows := s.rows
	if source, _ := SourceOf(s.sources, id); source >= 0 && s.absent[source] {
		return true
	} else if source >= 0 {
		rows = s.sources[source]
	}
	same := rows.Canonical(id)
	return slices.ContainsFunc(s.known, func(known ColumnID) bool { return rows.Canonical(known) == same })
}

// HasFieldBeside reports whether a field is null that comes from the same side of a join as a column. It also returns
// the index of that side.
func (s *Nulls) HasFieldBeside(id ColumnID) (side int, has bool) {
	side, _ = SourceOf(s.sources, id)
	return side, side >= 0 && (s.absent[side] || slices.ContainsFunc(s.known, func(known ColumnID) bool {
		other, _ := SourceOf(s.sources, known)
		return other == side
	}))
}
