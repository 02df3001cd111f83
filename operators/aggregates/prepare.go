package aggregates

import (
	"slices"

	"leat/codecs"
	"leat/dataflow"
)

// Prepared has the operands of the selected rows of a batch in columns, so that AddRows can add them one aggregate
// after the other. Making it needs no state. The zero value is ready for Prepare, and its memory is reused.
type Prepared struct {
	ready     bool
	evaluated bool           // the operands are in own; otherwise they are columns of the batch
	own       codecs.Columns // for each aggregate the value and the second argument
	inputs    []input        // by aggregate
	reasons   []string       // by row; empty if no row has failed

	kept     []int32
	operands Operands
	key      []byte
}

// input has what was prepared for one aggregate. The slices are indexed by row. An aggregate has none of its own if an
// earlier one has the same, see accumulator.sameFilter and sameHashes.
type input struct {
	taken  []uint8  // 1 if the filter is true
	hashes []uint64 // of the canonical keys of the values for sketches, and their marks for uniques
	cells  cells    // of a column of the batch
	by     cells    // likewise for the second argument, see accumulator.sameChoice
}

// cells describes the selected cells of a column.
type cells struct {
	kinds          codecs.KindSet
	longest, bytes int // of the texts
}

// maxPreparedBytes limits the texts among the operands of a batch, and thus what AddRows can add to the state at once.
const maxPreparedBytes = 4 << 20

// Ready reports whether Prepare has succeeded. If not, the operands are too large, and have to be evaluated row by row.
func (p *Prepared) Ready() bool { return p.ready }

// Reason returns the reason for the dead letter of a row, or "" if AddRows accepts the row.
func (p *Prepared) Reason(row int32) string {
	if len(p.reasons) == 0 {
		return ""
	}
	return p.reasons[row]
}

// Release drops the values of the batch, which may be large.
func (p *Prepared) Release() {
	p.own.Reset(0, 0)
	clear(p.reasons)
	clear(p.operands)
	p.ready, p.evaluated, p.reasons = false, false, p.reasons[:0]
}

// findShared finds the aggregates that can use what is prepared for an earlier one.
func findShared(all []accumulator, specs []Spec) {
	for i := range all {
		a := &all[i]
		column, direct := columnOf(a.arg)
		a.sameFilter, a.sameColumn, a.sameHashes = i, i, i
		for k := i - 1; k >= 0; k-- {
			other := &all[k]
			if text := specs[i].FilterText; a.filter == nil && other.filter == nil ||
				text != "" && text == specs[k].FilterText {
				a.sameFilter = k
			}
			if c, ok := columnOf(other.arg); direct && ok && c == column {
				a.sameColumn = k
				if other.Function == a.Function {
					a.sameHashes = k
				}
			}
		}
		if a.sameChoice = slices.IndexFunc(all[:i], func(x accumulator) bool { return a.choosesLike(&x) }); a.sameChoice < 0 {
			a.sameChoice = i
		}
	}
}

func (a *accumulator) isSketch() bool {
	_, is := a.bag.(sketches)
	return is
}

// Prepare is Evaluate for all selected rows. It does not change l, and may be called concurrently.
func (l *List) Prepare(p *Prepared, b *dataflow.Batch) {
	p.Release()
	if len(p.inputs) != len(l.all) {
		p.inputs = make([]input, len(l.all))
	}
	p.evaluated = !l.takeColumns(p, b)
	if p.ready = !p.evaluated || l.evaluateRows(p, b); !p.ready {
		p.Release()
		return
	}
	for i := range l.all {
		if a := &l.all[i]; !a.removed && (p.evaluated || a.sameHashes == i) {
			values, _ := p.columns(a, b)
			if a.isSketch() {
				p.hash(&p.inputs[i], values, b)
			} else if a.isDistinct() {
				p.mark(&p.inputs[i], values, b)
			}
		}
	}
}

// PrepareColumns is like Prepare for a list without bags, but succeeds only if no expression has to be evaluated. No
// row has a Reason then.
func (l *List) PrepareColumns(p *Prepared, b *dataflow.Batch) (ready bool) {
	if len(p.inputs) != len(l.all) {
		p.inputs = make([]input, len(l.all))
	}
	p.ready = l.takeColumns(p, b)
	return p.ready
}

// hashesOf returns input.hashes of aggregate i.
func (p *Prepared) hashesOf(a *accumulator, i int) []uint64 {
	if !p.evaluated {
		i = a.sameHashes
	}
	return p.inputs[i].hashes
}

// takeColumns prepares a batch without evaluating any expression. It returns false unless all arguments are columns
// whose cells are all accepted, and all filters can be decided for the whole batch.
func (l *List) takeColumns(p *Prepared, b *dataflow.Batch) bool {
	if !l.readsColumns {
		return false
	}
	bytes := 0
	for i := range l.all {
		a, in := &l.all[i], &p.inputs[i]
		if a.filter != nil && a.sameFilter == i && !p.selectRows(in, a.filter.(dataflow.Selector), b) {
			return false
		}
		if a.arg == nil {
			continue
		}
		if changesCells(b, a.arg) || changesCells(b, a.by) {
			return false
		}
		if a.sameColumn == i {
			in.cells = cellsOf(cellsIn(b, a.arg), b.Selected)
		}
		c := &p.inputs[a.sameColumn].cells
		if bytes += c.bytes; c.longest > a.longest || bytes > maxPreparedBytes ||
			a.Only != codecs.Missing && c.kinds.Values()&^codecs.Kinds(a.Only) != 0 ||
			a.Numbers && c.kinds.Values()&^(codecs.AnyInt|codecs.Kinds(codecs.Float, codecs.Decimal)) != 0 {
			return false
		}
		if a.by == nil {
			continue
		}
		if a.sameChoice == i {
			in.by = cellsOf(cellsIn(b, a.by), b.Selected)
		}
		by := &p.inputs[a.sameChoice].by
		if bytes += by.bytes; by.longest > a.longest || bytes > maxPreparedBytes {
			return false
		}
	}
	return true
}

// readsColumns reports whether takeColumns can succeed.
func readsColumns(all []accumulator) bool {
	return !slices.ContainsFunc(all, func(a accumulator) bool {
		_, direct := columnOf(a.arg)
		_, selects := a.filter.(dataflow.Selector)
		_, keeps := a.words.(kept)
		_, directBy := columnOf(a.by)
		return a.by != nil && !(keeps && directBy) || a.arg != nil && !direct || a.filter != nil && !selects
	})
}

func cellsOf(c *codecs.Column, rows []int32) (all cells) {
	kinds, strs := c.Kinds, c.Strs
	for _, row := range rows {
		all.kinds |= 1 << (kinds[row] & 15)
		n := len(strs[row])
		all.longest, all.bytes = max(all.longest, n), all.bytes+n
	}
	return all
}

func (p *Prepared) selectRows(in *input, filter dataflow.Selector, b *dataflow.Batch) (ok bool) {
	p.kept, in.taken = codecs.Resize(p.kept, len(b.Selected)), codecs.Resize(in.taken, b.Rows)
	n, ok := filter.Select(b, b.Selected, p.kept)
	clear(in.taken)
	for _, row := range p.kept[:n] {
		in.taken[row] = 1
	}
	return ok
}

// evaluateRows evaluates the operands row by row into p.own. It returns false if they are too large.
func (l *List) evaluateRows(p *Prepared, b *dataflow.Batch) bool {
	p.own.Reset(b.Rows, l.operandColumns)
	if p.operands == nil {
		p.operands = l.NewOperands()
	}
	for i := range l.all {
		if a := &l.all[i]; a.filter != nil && a.sameFilter == i {
			p.inputs[i].taken = codecs.Resize(p.inputs[i].taken, b.Rows)
		}
	}
	bytes := 0
	for _, row := range b.Selected {
		b.BeginRow()
		if reason := l.Evaluate(p.operands, b, int(row)); reason != "" {
			p.reasons = codecs.Resize(p.reasons, b.Rows) // Release has cleared the memory
			p.reasons[row], bytes = reason, bytes+len(reason)
		} else {
			bytes += l.keep(p, b, int(row))
		}
		if bytes > maxPreparedBytes {
			return false
		}
	}
	return true
}

// keep copies the operands of a row to the columns, and returns the size of their texts.
func (l *List) keep(p *Prepared, b *dataflow.Batch, row int) (bytes int) {
	for i := range l.all {
		a, in := &l.all[i], &p.operands[i]
		if a.filter != nil && a.sameFilter == i {
			p.inputs[i].taken[row] = 1
			if in.without {
				p.inputs[i].taken[row] = 0
			}
		}
		if in.without || a.arg == nil {
			continue
		}
		p.own.Cols[a.column].Set(row, b.Detach(in.v))
		bytes += len(in.v.Str)
		if a.by != nil {
			p.own.Cols[a.column+1].Set(row, b.Detach(in.by))
			bytes += len(in.by.Str)
		}
	}
	return bytes
}

// columns returns the values of an aggregate and its second arguments. Each is nil if there is no such argument.
func (p *Prepared) columns(a *accumulator, b *dataflow.Batch) (values, by *codecs.Column) {
	switch {
	case a.arg == nil:
		return nil, nil
	case !p.evaluated && a.by != nil:
		return cellsIn(b, a.arg), cellsIn(b, a.by)
	case !p.evaluated:
		return cellsIn(b, a.arg), nil
	case a.by == nil:
		return &p.own.Cols[a.column], nil
	}
	return &p.own.Cols[a.column], &p.own.Cols[a.column+1]
}

func (p *Prepared) hash(in *input, values *codecs.Column, b *dataflow.Batch) {
	in.hashes = codecs.Resize(in.hashes, b.Rows)
	key := p.key
	for _, row := range b.Selected {
		if values.Kinds[row] > codecs.Null {
			key = codecs.AppendKey(key[:0], values.Value(int(row)))
			in.hashes[row] = codecs.KeyHash(key)
		}
	}
	if cap(key) <= MaxTextBytes {
		p.key = key
	}
}

func (p *Prepared) mark(in *input, values *codecs.Column, b *dataflow.Batch) {
	in.hashes = codecs.Resize(in.hashes, b.Rows)
	marks, kinds, nums := in.hashes, values.Kinds, values.Nums
	for _, row := range b.Selected {
		if i := int64(nums[row]); kinds[row] == codecs.Int && isListedInt(i) {
			marks[row] = markOfInt(i)
		} else if kinds[row] > codecs.Null {
			marks[row] = uniqueOf(values.Value(int(row)), &p.key).mark
		}
	}
	if cap(p.key) > MaxTextBytes {
		p.key = nil
	}
}
