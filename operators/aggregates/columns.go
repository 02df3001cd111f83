package aggregates

import (
	"leat/codecs"
	"leat/dataflow"
)

// TakesColumns reports whether AddColumns can add the selected rows of a batch: every aggregate counts rows or reads a
// column without a filter, keeps no bag, and the cells are finite numbers or null. No such row can fail.
func (l *List) TakesColumns(b *dataflow.Batch) bool {
	for i := range l.all {
		a := &l.all[i]
		column, direct := a.arg.(dataflow.Column)
		if a.bag != nil || a.filter != nil || a.by != nil || a.arg != nil && !direct {
			return false
		}
		if direct && !areNumbers(&b.Columns.Cols[column], b.Selected) {
			return false
		}
	}
	return true
}

func areNumbers(c *codecs.Column, rows []int32) bool {
	const exponent = 0x7FF << 52 // all of its bits are set in NaN and the infinities
	for _, row := range rows {
		kind := c.Kinds[row]
		finite := kind == codecs.Int || kind == codecs.Float && c.Nums[row]&exponent != exponent
		if kind > codecs.Null && !finite || len(c.Strs[row]) > MaxTextBytes { // the text is the notation of a number
			return false
		}
	}
	return true
}

// AddColumns is Evaluate and Add for rows of a batch that TakesColumns has accepted, one aggregate after the other.
// slots has the slot of each row.
func (l *List) AddColumns(to *Groups, slots []uint32, b *dataflow.Batch, rows []int32, memory Operands) {
	for i := range l.all {
		a, in := &l.all[i], &memory[i]
		column, direct := a.arg.(dataflow.Column)
		if !direct {
			for _, slot := range slots {
				to.words[int(slot)*to.width+a.at]++
			}
			continue
		}
		c := &b.Columns.Cols[column]
		for k, row := range rows {
			if in.v, in.t = c.Value(int(row)), b.Times[row]; in.v.Kind > codecs.Null || a.Nulls {
				a.words.add(to, a.of(to, slots[k]), in)
			}
		}
	}
}
