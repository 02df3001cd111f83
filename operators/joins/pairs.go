package joins

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// pairs decides which rows of the lists match, and makes the joined rows.
type pairs struct {
	lists
	reach     Reach
	columns   []Column
	filled    [2][]int // by side: those with its cells
	bounds    []int    // those with bounds of the window
	once      bool
	existence Existence
	condition dataflow.Expr  // nil = every pair of equal keys in reach
	tested    dataflow.Batch // the pair that condition is evaluated for
}

// fill fills a batch with the first pairs, at least one, and returns their number.
func (j *pairs) fill(o *dataflow.Batch, pairs []joined) (rows int) {
	limit := len(pairs)
	o.Columns.Reset(limit, len(j.columns))
	o.Times, o.Watermarks = slices.Grow(o.Times[:0], limit)[:limit], slices.Grow(o.Watermarks[:0], limit)[:limit]
	o.Selected = slices.Grow(o.Selected[:0], limit)
	for size := 0; rows < limit && size < maxBytes; rows++ {
		p := pairs[rows]
		t := dataflow.MinTime
		for side, slot := range [2]int64{p.left, p.right} {
			if slot < 0 {
				j.fillLacking(o, side, rows)
				continue
			}
			r := j.sides[side].row(slot)
			t = max(t, r.t)
			size += j.fillSide(o, side, r, rows)
		}
		j.fillWindow(o, t, rows)
		o.Times[rows], o.Watermarks[rows] = t, dataflow.MinTime
		o.Selected = append(o.Selected, int32(rows))
	}
	o.Rows, o.Columns.Rows = rows, rows
	return rows
}

// fillSide sets the columns of one side, and returns the size of their values.
func (j *pairs) fillSide(o *dataflow.Batch, side int, r *listRow, row int) int {
	cells := r.chunk.cells(r.i)
	in := entry.Reader{Src: cells}
	for _, c := range j.filled[side] {
		o.Columns.Cols[c].Set(row, in.Value())
	}
	return len(cells)
}

func (j *pairs) fillLacking(o *dataflow.Batch, side, row int) {
	for c, col := range j.columns {
		if col.Whole && col.Side == side {
			o.Columns.Cols[c].Set(row, codecs.NullValue())
		}
	}
}

func (j *pairs) fillWindow(o *dataflow.Batch, t dataflow.Time, row int) {
	for _, c := range j.bounds {
		start, end := j.reach.window(t)
		if j.columns[c].Kind == WindowEnd {
			start = end
		}
		o.Columns.Cols[c].Set(row, codecs.IntValue(int64(start)))
	}
}

// holds reports whether two rows of equal keys in reach match. They do if the condition fails.
func (j *pairs) holds(left, right int64) bool {
	if j.condition == nil {
		return true
	}
	v, err := j.test(left, right)
	return err != nil || v
}

// test evaluates the condition for two rows.
func (j *pairs) test(left, right int64) (bool, error) {
	if j.condition == nil {
		return true, nil
	}
	j.fill(&j.tested, []joined{{left, right}})
	return j.evaluate(&j.tested, 0)
}

func (j *pairs) evaluate(b *dataflow.Batch, row int) (bool, error) {
	b.BeginRow()
	v, err := j.condition.Eval(b, row)
	return v.Bool(), err
}

// joins reports whether two rows are joined. It is like holds, but with once it is false if the left row is already
// joined to an earlier right row.
func (j *pairs) joins(left, right int64) bool {
	if !j.holds(left, right) {
		return false
	}
	if j.condition == nil || !j.once {
		return true
	}
	s := &j.sides[Right]
	from, _ := j.reach.span(Left, j.sides[Left].row(left).t)
	for slot := s.row(right).prev; slot >= s.first && s.row(slot).t >= from; slot = s.row(slot).prev {
		if j.holds(left, slot) {
			return false
		}
	}
	return true
}

// matched reports whether a right row is joined to any left row from slot left on, up to the time to.
func (j *pairs) matched(right, left int64, to dataflow.Time) bool {
	for s := &j.sides[Left]; left >= 0 && s.row(left).t <= to; left = s.row(left).next {
		if j.joins(left, right) {
			return true
		}
	}
	return false
}

// matches reports whether a left row fulfils the condition with any right row from slot right on, up to the time to.
func (j *pairs) matches(left, right int64, to dataflow.Time) bool {
	for s := &j.sides[Right]; right >= 0 && s.row(right).t <= to; right = s.row(right).next {
		if j.holds(left, right) {
			return true
		}
	}
	return false
}
