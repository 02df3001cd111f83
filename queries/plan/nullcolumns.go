package plan

import (
	"slices"

	"leat/operators/joins"
)

// A filter such as right == nil leaves only rows in which a part of the identity is null. That part tells no rows
// apart, so the key of a sink does not need it.

// nullColumns returns columns that are null in all rows that the filters of a stage keep, before these are grouped.
// known are columns of which a reader of the stage requires that.
func (b *binder) nullColumns(known []int) []int {
	steps, source := b.bound.steps, &b.bound.sources[0]
	if b.bound.join == nil {
		steps = slices.Concat(source.steps, steps)
	}
	for _, s := range steps {
		if f, ok := s.(*filter); ok {
			known = append(known, f.condition.NullColumns()...)
		}
	}
	switch {
	case b.bound.join != nil:
		return b.bound.join.nullColumns(known)
	case source.stages != nil && len(source.stages.entries) == 1 && !source.stages.entries[0].grouped:
		return source.stages.nullColumns(known)
	}
	return known
}

// nullColumns adds to the known null columns of a source those that follow from the single stage that it reads.
func (s *stageScope) nullColumns(known []int) []int {
	from := s.entries[0]
	var inner []int
	for column := range s.columns {
		if slices.Contains(known, column) {
			inner = append(inner, from.columns[s.columns[column][0]])
		}
	}
	inner = from.stage.nullColumns(inner)
	for column := range s.columns {
		if slices.Contains(inner, from.columns[s.columns[column][0]]) {
			known = append(known, column)
		}
	}
	return known
}

// nullColumns adds to the known null columns of joined rows those of the sides that such rows cannot have.
func (j *join) nullColumns(known []int) []int {
	absent := make([]bool, len(j.steps)+1) // by source
	for _, k := range known {
		if c := &j.columns[k]; c.side >= 0 && len(c.path.Steps()) == 1 {
			absent[c.side] = true
		}
	}
	for range j.steps { // what one join shows may matter to an earlier one
		for i, step := range j.steps {
			if step.spec.Filters() || !step.isUnmatched(known, absent) {
				continue
			}
			outer := step.outer()
			absent[i+1] = absent[i+1] || !outer[joins.Right]
			for side := range i + 1 {
				absent[side] = absent[side] || !outer[joins.Left]
			}
		}
	}
	for k, c := range j.columns {
		if c.side >= 0 && absent[c.side] {
			known = append(known, k)
		}
	}
	return known
}

// isUnmatched reports whether a row cannot come from a pair of the join, because one of its keys in "on" is null. known
// are null columns of the joined rows, and absent says which sources the row lacks.
func (j *joinStep) isUnmatched(known []int, absent []bool) bool {
	for side := range j.keys {
		for pair := range j.keys[side] {
			source, column := j.origin(side, pair)
			same := func(k int) bool { return j.all.columns[k].side == source && j.all.columns[k].column == column }
			if source >= 0 && (absent[source] || slices.ContainsFunc(known, same)) {
				return true
			}
		}
	}
	return false
}
