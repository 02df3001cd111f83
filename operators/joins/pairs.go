package joins

import "leat/dataflow"

// holds reports whether two rows of equal keys in reach match. They do if the condition fails.
func (o *owner) holds(left, right int64) bool {
	if o.condition == nil {
		return true
	}
	v, err := o.test(left, right)
	return err != nil || v
}

// test evaluates the condition for two rows.
func (o *owner) test(left, right int64) (bool, error) {
	if o.condition == nil {
		return true, nil
	}
	l, r := o.sides[Left].row(left), o.sides[Right].row(right)
	return o.testCells(max(l.t, r.t), [2][]byte{l.chunk.cells(l.i), r.chunk.cells(r.i)})
}

// testCells is test for the cells of two rows, and the time of their joined row.
func (o *owner) testCells(t dataflow.Time, cells [2][]byte) (bool, error) {
	if o.condition == nil {
		return true, nil
	}
	o.fillPair(&o.tested, t, cells)
	holds, err := o.evaluate(&o.tested, 0)
	o.failed = o.failed || err != nil
	return holds, err
}

func (s *settings) evaluate(b *dataflow.Batch, row int) (bool, error) {
	b.BeginRow()
	v, err := s.condition.Eval(b, row)
	return v.Bool(), err
}

// joins reports whether two rows are joined. It is like holds, but with once it is false if the left row is already
// joined to an earlier right row.
func (o *owner) joins(left, right int64) bool {
	if !o.holds(left, right) {
		return false
	}
	if o.condition == nil || !o.once {
		return true
	}
	s := &o.sides[Right]
	from, _ := o.reach.span(Left, o.sides[Left].row(left).t)
	for slot := s.row(right).prev; slot >= s.first && s.row(slot).t >= from; slot = s.row(slot).prev {
		if o.holds(left, slot) {
			return false
		}
	}
	return true
}

// matched reports whether a right row is joined to any left row from slot left on, up to the time to.
func (o *owner) matched(right, left int64, to dataflow.Time) bool {
	for s := &o.sides[Left]; left >= 0 && s.row(left).t <= to; left = s.row(left).next {
		if o.joins(left, right) {
			return true
		}
	}
	return false
}

// matches reports whether a left row fulfils the condition with any right row from slot right on, up to the time to.
func (o *owner) matches(left, right int64, to dataflow.Time) bool {
	for s := &o.sides[Right]; right >= 0 && s.row(right).t <= to; right = s.row(right).next {
		if o.holds(left, right) {
			return true
		}
	}
	return false
}
