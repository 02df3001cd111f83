package tablejoin

import (
	"bytes"
	"math"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
	"leat/operators/joins"
)

// position says how far a change has been joined. The other side does not gain or lose entries in the meantime, so a
// page that is read again is the same.
type position struct {
	begun   bool   // the rows of the change have been replaced in its side
	from    []byte // the member with which the current page of partners begins
	entry   int    // the next entry in that page
	copy    uint64 // the next of the rows that this entry stands for
	matches uint64 // how many of the partners so far match the new row
}

// joiner joins changes, one after the other. A Join has one of its own, and one for each owner, see owners.go.
type joiner struct {
	joins.Config
	limits limits
	sides  [2]side
	next   uint64   // number of the next row
	at     position // in the change that is being joined
	page   page     // the partners that begin at at.from
	peers  page     // the first rows with the same join key on the side of that change

	ranking ranking // of that change

	pairs []pair // for the current batch
	size  int    // bytes that were read for them
	room  extent // from which no pair is begun
	asked extent // what pairs and size were at the last call of hasRoom

	tested  dataflow.Batch
	arena   arena
	id, key []byte // buffers
}

// pair is a joined row, as the cells of its two rows. nil stands for a missing row.
type pair struct {
	cells     [2][]byte
	retracted bool
}

// extent is a number of joined rows, and the bytes that were read for them.
type extent struct{ rows, bytes int }

func (x extent) plus(y extent) extent  { return extent{x.rows + y.rows, x.bytes + y.bytes} }
func (x extent) minus(y extent) extent { return extent{x.rows - y.rows, x.bytes - y.bytes} }
func (x extent) isBelow(y extent) bool { return x.rows < y.rows && x.bytes < y.bytes }

func (j *joiner) extent() extent { return extent{len(j.pairs), j.size} }

func (j *joiner) hasRoom() bool {
	j.asked = j.extent()
	return j.asked.isBelow(j.room)
}

// join joins a change until it is done, or the batch is full.
func (j *joiner) join(q *queued) (done bool) {
	c := q.change()
	if done = j.apply(&c); done {
		j.size += c.size()
		j.forgetChange()
	}
	return done
}

func (j *joiner) forgetChange() { j.at, j.page.read, j.peers.read = position{}, false, false }

// size returns the bytes of the rows of a change.
func (c *change) size() (bytes int) {
	for _, r := range [...]*row{&c.old, &c.new} {
		if r.cells != nil {
			bytes += 1 + len(r.key) + len(r.cells)
		}
	}
	return bytes
}

// apply makes the pairs of a change until it is done, or the batch is full.
func (j *joiner) apply(c *change) (done bool) {
	if j.Existence != joins.Pairs {
		return j.applyExistence(c)
	}
	at, begins := &j.at, !j.at.begun
	if begins {
		j.replace(c)
		if c.old.cells != nil && c.new.cells != nil && bytes.Equal(c.old.cells, c.new.cells) {
			return true // only the ids differ
		}
	}
	partner := j.partner(c)
	if begins && c.old.cells != nil && j.Outer[c.side] && !j.hasMatch(c) {
		j.make(c.side, c.old.cells, nil, true)
	}
	for ; partner != nil; partner = j.partner(c) {
		if !j.hasRoom() {
			return false
		}
		j.pair(c, partner)
		if at.copy++; at.copy >= partner.copies {
			at.entry, at.copy = at.entry+1, 0
		}
	}
	if c.new.cells == nil || !j.Outer[c.side] {
		return true
	}
	if at.matches == 0 {
		j.make(c.side, c.new.cells, nil, false)
	}
	own := &j.sides[c.side]
	if len(at.from) > 0 || len(j.page.entries) > j.limits.few {
		if e := own.get(c.new.kind(), &c.new); e.copies > 0 {
			e.matches = 1 + at.matches
			own.put(c.key, &e)
		}
	}
	return true
}

// replace replaces the rows of a change in its side.
func (j *joiner) replace(c *change) {
	j.at.begun = true
	if len(c.key) == 0 {
		return
	}
	if c.old.cells != nil {
		j.sides[c.side].remove(&c.old)
	}
	if c.new.cells != nil {
		j.sides[c.side].add(c.new.kind(), &c.new, j.next)
		j.next++
	}
}

// partner returns the entry of the other side that a change is joined to next, or nil after the last one.
func (j *joiner) partner(c *change) *stored {
	for at, p := &j.at, &j.page; ; {
		switch {
		case !p.read && c.ranking != nil:
			j.sides[1-c.side].readRanges(p, c.key, at.from, j.limits.page, c.ranking.ranges)
		case !p.read:
			j.sides[1-c.side].read(p, c.key, at.from, j.limits.page)
		case at.entry < len(p.entries):
			return &p.entries[at.entry]
		case p.next == nil:
			return nil
		default:
			at.from, at.entry, p.read = p.next, 0, false
		}
	}
}

// pair makes the rows that change because of a row of the other side. Those that are retracted come before the others,
// here and in apply, because they may have the same identity.
func (j *joiner) pair(c *change, e *stored) {
	partner, read := j.sides[1-c.side].cellsOf(c.key, e, &j.arena)
	j.size += 1 + len(c.key) + read + c.size()
	if partner == nil {
		return
	}
	before, after := j.holds(c.side, c.old.cells, partner), j.holds(c.side, c.new.cells, partner)
	alone := before != after && j.Outer[1-c.side] && !j.hasOther(c, e, partner, after) // the partner was, or is now
	if before {
		j.make(c.side, c.old.cells, partner, true)
	}
	if alone && after {
		j.make(c.side, nil, partner, true)
	}
	if after {
		j.make(c.side, c.new.cells, partner, false)
		j.at.matches++
	}
	if alone && before {
		j.make(c.side, nil, partner, false)
	}
}

// hasOther reports whether a partner matches a row besides those of the change, and updates its count of matches. It
// matches either the old or the new row, and gained says that it is the new one.
func (j *joiner) hasOther(c *change, e *stored, partner []byte, gained bool) bool {
	lost, added := uint64(1), uint64(0)
	if gained {
		lost, added = 0, 1
	}
	if e.matches == 0 {
		if !j.peers.read {
			j.sides[c.side].read(&j.peers, c.key, nil, j.limits.few)
		}
		if j.peers.next == nil {
			return j.countIn(&j.peers, 1-c.side, partner, added+1) > added
		}
		e.matches = 1 + j.countFrom(c.key, nil, 1-c.side, partner, math.MaxUint64) - added + lost
	}
	other := e.matches > 1+lost
	if j.at.copy+1 >= e.copies { // each copy needs the count from before the change
		e.matches += added - lost
	}
	j.sides[1-c.side].put(c.key, e)
	return other
}

// hasMatch reports whether the old row of a change matches any row. The first page of partners has been read.
func (j *joiner) hasMatch(c *change) bool {
	return j.countIn(&j.page, c.side, c.old.cells, 1) > 0 ||
		j.page.next != nil && j.countFrom(c.key, j.page.next, c.side, c.old.cells, 1) > 0
}

// countIn counts the rows in a page that match a row of a side. It stops when it has found enough.
func (j *joiner) countIn(p *page, side int, cells []byte, enough uint64) (n uint64) {
	for i := 0; i < len(p.entries) && n < enough; i++ {
		if e := &p.entries[i]; j.holds(side, cells, e.cells) {
			n += e.copies
		}
	}
	return n
}

// countFrom is like countIn for the entries of a join key on the other side, beginning with the member from.
func (j *joiner) countFrom(key, from []byte, side int, cells []byte, enough uint64) (n uint64) {
	j.sides[1-side].rows.scan(key, from, func(e stored) bool {
		if j.holds(side, cells, e.cells) {
			n += e.copies
		}
		return n < enough
	})
	return n
}

// holds reports whether two rows with equal keys match. They do if the condition fails.
func (j *joiner) holds(side int, own, other []byte) bool {
	if own == nil || j.Condition == nil {
		return own != nil
	}
	v, err := j.test(side, own, other)
	return err != nil || v
}

// test evaluates the condition for two rows.
func (j *joiner) test(side int, own, other []byte) (bool, error) {
	if j.Condition == nil {
		return true, nil
	}
	j.tested.Columns.Reset(1, len(j.Columns))
	j.fill(&j.tested, 0, bySide(side, own, other))
	j.tested.BeginRow()
	v, err := j.Condition.Eval(&j.tested, 0)
	return v.Bool(), err
}

// make adds a joined row to the batch.
func (j *joiner) make(side int, own, other []byte, retracted bool) {
	j.pairs = append(j.pairs, pair{bySide(side, own, other), retracted})
}

func bySide(side int, own, other []byte) [2][]byte {
	if side == joins.Right {
		return [2][]byte{other, own}
	}
	return [2][]byte{own, other}
}

// fill sets the columns of a joined row to the cells of its two rows. nil stands for a missing row.
func (j *joiner) fill(o *dataflow.Batch, at int, rows [2][]byte) {
	for side, cells := range rows {
		if cells == nil {
			for _, c := range j.sides[side].filled {
				if j.Columns[c].Whole {
					o.Columns.Cols[c].Set(at, codecs.NullValue())
				}
			}
			continue
		}
		in := entry.Reader{Src: cells}
		for _, c := range j.sides[side].filled {
			o.Columns.Cols[c].Set(at, in.Value())
		}
	}
}
