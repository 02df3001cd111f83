package hashjoin

import (
	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
	"leat/operators/joins"
)

// Limits of a batch. The first ones are small, because most joins of a statement are.
const (
	minRows, maxRows = 16, 1024
	maxBytes         = 256 << 10
	// maxWork bounds the pairs that are tested, so that the job can stop although none of them matches. A pair counts
	// once more for each workBytes of its cells.
	maxWork, workBytes = 16 << 10, 256
)

// probe is the left row that is being joined.
type probe struct {
	active, matched bool
	cells           []byte
	partner         uint32 // the next right row with its key
}

func (j *Join) hasLefts() bool { return j.probe.active || j.lefts.bytes > 0 }

// sweeps reports whether right rows without partners may follow the left rows that have come.
func (j *Join) sweeps() bool {
	return j.Outer[joins.Right] && j.ended[joins.Left] && j.swept < len(j.rights.links)
}

func (j *Join) hasRoom() bool { return j.out.Rows < j.room && j.size < maxBytes && j.work < maxWork }

// makeRows fills the batch with the next joined rows. There may be none.
func (j *Join) makeRows(out dataflow.Emitter) {
	o := &j.out
	if o.Rows == j.room {
		j.room = min(4*j.room, maxRows)
	}
	o.Source, o.Names, o.Rows, j.sent, j.size, j.work = -1, j.Names, 0, 0, 0, 0
	o.Columns.Reset(j.room, len(j.Columns))
	o.Retracted, o.Times = codecs.Resize(o.Retracted, j.room), codecs.Resize(o.Times, j.room)
	for ; j.hasRoom() && j.hasLefts(); j.work++ {
		if !j.probe.active {
			key, cells := j.lefts.pop()
			j.probe = probe{active: true, cells: cells, partner: j.rights.first(key)}
		}
		j.joinLeft(out)
	}
	for ; j.hasRoom() && j.sweeps(); j.swept++ {
		if !j.rights.links[j.swept].matched {
			_, cells := j.rights.row(uint32(j.swept))
			j.addAlone(joins.Right, cells)
		}
	}
	o.Columns.Rows, o.Retracted, o.Times = o.Rows, o.Retracted[:o.Rows], o.Times[:o.Rows]
}

// joinLeft continues with j.probe until it is done or the batch is full. A pair is tested in the next row of the batch.
func (j *Join) joinLeft(out dataflow.Emitter) {
	o, p := &j.out, &j.probe
	for filled := -1; p.partner != none && j.hasRoom(); {
		if filled != o.Rows {
			j.fill(joins.Left, p.cells)
			filled = o.Rows
		}
		_, cells := j.rights.row(p.partner)
		right, size := &j.rights.links[p.partner], len(p.cells)+len(cells)
		j.fill(joins.Right, cells)
		p.partner, j.work = right.next, j.work+1+size/workBytes
		holds, failed := j.test(out)
		if !holds && (!failed || j.Existence == joins.Semi) { // a failure is never a reason to keep a row
			continue
		}
		p.matched, right.matched = true, true
		if j.Existence != joins.Pairs {
			p.partner = none
		} else if holds {
			o.Rows, j.size = o.Rows+1, j.size+size
		}
	}
	if p.active = !j.hasRoom(); p.active {
		return
	}
	if p.matched && j.Existence == joins.Semi || !p.matched && j.keepsAlone(joins.Left) {
		j.addAlone(joins.Left, p.cells)
	}
}

// test evaluates the condition for the next row of the batch. If that fails, the pair is a dead letter.
func (j *Join) test(out dataflow.Emitter) (holds, failed bool) {
	if j.Condition == nil {
		return true, false
	}
	o := &j.out
	o.BeginRow()
	v, err := j.Condition.Eval(o, o.Rows)
	if err != nil {
		out.Dead(o, o.Rows, err.Error())
		j.work += maxWork / minRows
		return false, true
	}
	return v.Bool(), false
}

// fill sets the columns of one side in the next row of the batch.
func (j *Join) fill(side int, cells []byte) {
	in := entry.Reader{Src: cells}
	for _, c := range j.filled[side] {
		j.out.Columns.Cols[c].Set(j.out.Rows, in.Value())
	}
}

// addAlone adds a row that has only one side.
func (j *Join) addAlone(side int, cells []byte) {
	j.fill(side, cells)
	for _, c := range j.filled[1-side] {
		var v codecs.Value
		if j.Columns[c].Whole {
			v = codecs.NullValue()
		}
		j.out.Columns.Cols[c].Set(j.out.Rows, v)
	}
	j.out.Rows, j.size = j.out.Rows+1, j.size+len(cells)
}
