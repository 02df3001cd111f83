package running

import (
	"bytes"
	"cmp"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/internal/grouping"
)

// Each owner lists the sessions whose rows are to be emitted, and sorts them. The lists are merged one chunk at a time.

// due is a session whose row is to be emitted.
type due struct {
	end     dataflow.Time
	prefix  uint64   // of the key
	earlier *session // nil for the newest session of the group
	group   uint32
}

// chunk has the sessions of the next batch.
type chunk struct {
	list   []due
	owners []uint8  // by row
	heads  []listAt // buffer
}

// listAt is the rest of the list of an owner.
type listAt struct {
	of   *owner
	rest []due
}

func (o *owner) list(n uint32, end dataflow.Time, earlier *session) {
	o.listed = append(o.listed, due{end, grouping.KeyPrefix(o.heads.Key(n)), earlier, n})
}

// compareDue compares sessions of two owners by end and key.
func compareDue(x *due, ofX *owner, y *due, ofY *owner) int {
	switch {
	case x.end != y.end:
		return cmp.Compare(x.end, y.end)
	case x.prefix != y.prefix:
		return cmp.Compare(x.prefix, y.prefix)
	}
	return bytes.Compare(ofX.heads.Key(x.group), ofY.heads.Key(y.group))
}

func (o *owner) sort(list []due) {
	slices.SortFunc(list, func(x, y due) int { return compareDue(&x, o, &y, o) })
}

// merge fills the chunk with the first sessions that the owners have listed.
func (a *Aggregate) merge() {
	c := &a.chunk
	c.list, c.owners, c.heads = c.list[:0], c.owners[:0], c.heads[:0]
	for o := range a.used {
		if len(o.listed) > 0 {
			c.heads = append(c.heads, listAt{o, o.listed})
		}
	}
	for heads := c.heads; len(heads) > 0 && len(c.list) < grouping.ChunkRows; {
		first := &heads[0]
		for i := 1; i < len(heads); i++ {
			if h := &heads[i]; compareDue(&h.rest[0], h.of, &first.rest[0], first.of) < 0 {
				first = h
			}
		}
		c.list, c.owners = append(c.list, first.rest[0]), append(c.owners, uint8(first.of.number))
		if first.rest = first.rest[1:]; len(first.rest) == 0 {
			*first, heads = heads[0], heads[1:]
		}
	}
	clear(c.heads)
}

// rowsOf iterates over those of the first n rows of the chunk that belong to an owner, and removes them from its list.
func (c *chunk) rowsOf(o *owner, n int) func(yield func(int, *due) bool) {
	return func(yield func(int, *due) bool) {
		for row, number := range c.owners[:n] {
			if int(number) != o.number {
				continue
			}
			o.listed = o.listed[1:]
			if !yield(row, &c.list[row]) {
				return
			}
		}
	}
}

// emit emits the first rows of the chunk as one batch, and returns their number. That is 0 if the output is full.
func (a *Aggregate) emit(final bool, out dataflow.Emitter) (n int, err error) {
	for limit := len(a.chunk.list); a.failure() == nil; {
		n = a.fill(limit)
		a.Out.Final = final
		if len(a.Out.Selected) > 0 || len(a.Dead) > 0 {
			sent, fewer, err := dataflow.TryEmit(out, &a.Out)
			limit = fewer
			if fewer > 0 {
				continue
			}
			if !sent {
				return 0, err
			}
			operators.Report(a.Dead, &a.Out, out)
		}
		dataflow.Worked(out)
		a.Note(final)
		return n, nil
	}
	return 0, a.failure()
}

// fill fills the next batch with at most limit rows of the chunk, and returns their number.
func (a *Aggregate) fill(limit int) (rows int) {
	c := &a.chunk
	rows = a.FillChunk(limit, c.owners, func(_ *grouping.Scratch, row int) { a.owners[c.owners[row]].fill(&c.list[row]) })
	a.Out.Times = codecs.Resize(a.Out.Times, rows)
	for row := range rows {
		a.Out.Times[row] = c.list[row].end - 1 // for a later stage: the last instant of the session
	}
	if a.hashes.AreSaved() {
		a.Out.Written = codecs.Resize(a.Out.Written, rows)
		for row := range rows {
			last := a.owners[c.owners[row]].groups[c.list[row].group].written
			a.Out.Written[row] = dataflow.Written{Last: last, Next: last}
		}
	}
	return rows
}

// writtenAt returns the value for group.written after a row has been emitted.
func (a *Aggregate) writtenAt(row int) uint64 {
	if a.Out.Written == nil {
		return 0
	}
	return a.Out.Written[row].Next
}

// fill computes the row of a session.
func (o *owner) fill(d *due) {
	g := &o.groups[d.group]
	s, op := &g.session, dataflow.Upsert
	switch {
	case d.earlier != nil && o.emitsChanges: // the row of a newer session may have been written already
		s, op = d.earlier, dataflow.OnlyTry
	case d.earlier != nil:
		s = d.earlier
	case g.shown && !o.onlyMarks:
		op = dataflow.Replace
	}
	o.Parts = append(o.Parts[:0], s.common)
	for i := 0; o.ordered && i < len(s.parts); i++ {
		o.Parts = append(o.Parts, o.slotOf(&s.parts[i]))
	}
	o.stored.UseKeyGroup(o.heads.Hash(d.group))
	o.FillGroup(o.heads.Key(d.group), o.Parts, op)
}

// chunkGroups returns how many groups to load for the next batch. Wide groups that are read from disk and do not fit in
// that batch may be evicted before the one after it, and would be read again and again.
func (a *Aggregate) chunkGroups() int {
	if a.entries.InMemory() || a.entries.Len() == 0 {
		return grouping.ChunkRows
	}
	return int(min(1+grouping.ChunkBytes*a.entries.Len()/a.entries.Bytes(), grouping.ChunkRows))
}
