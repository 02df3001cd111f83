package top

import (
	"bytes"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
	"leat/operators/internal/sorted"
)

// closing is the progress of a Windows in emitting the rankings of closed windows. There may be more of them than fit
// in memory, so they are listed in rounds. It is not stored: a ranking is deleted when its rows have been emitted.
type closing struct {
	listed []*closed // what is left of this round, in order
	from   []byte    // name of the last ranking of this round; nil = no window is being closed
	chunk  []*closed // the first of listed, whose rows are in out
	out    dataflow.Batch
	cells  [][]byte // by row of out, while it is filled
}

// closed is a ranking whose window has closed.
type closed struct {
	candidates
	owner    int
	rows     []candidate // all candidates in order; nil until they are needed
	at, take int         // the place and the number of its rows in the batch
}

// A round lists about this much of each key group.
const (
	listedRankings = 64
	listedBytes    = 64 << 10
)

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one batch.
func (w *Windows) OnWatermark(mark dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	c := &w.closing
	if len(c.listed) == 0 {
		if err := w.list(mark); err != nil || len(c.listed) == 0 {
			return err == nil, err
		}
	}
	for limit, sent := maxRows, false; !sent; {
		if err := w.fill(limit); err != nil {
			return false, err
		}
		if sent, limit, err = dataflow.TryEmit(out, &c.out); !sent && limit == 0 {
			return false, err
		}
	}
	err = w.eachOfChunk(c.out.Rows, (*owner).emitted)
	finished := len(c.chunk)
	if w.left(c.chunk[finished-1]) > 0 {
		finished--
	}
	clear(c.listed[:finished])
	c.listed = c.listed[finished:]
	return false, err
}

// left returns the number of rows that a ranking has yet to emit.
func (w *Windows) left(r *closed) int { return min(w.N, int(r.count)) - int(r.emitted) }

// each calls a task for all owners.
func (w *Windows) each(rows int, task func(number int, o *owner)) error {
	return w.workers.Each(len(w.owners), rows, func(number int) (err error) {
		defer keyed.Recover(&err)
		task(number, w.owner(number))
		return nil
	})
}

// eachOfChunk calls a task for each ranking of the chunk, with its owner.
func (w *Windows) eachOfChunk(rows int, task func(o *owner, r *closed)) error {
	return w.each(rows, func(number int, o *owner) {
		for _, r := range w.closing.chunk {
			if r.owner == number {
				task(o, r)
			}
		}
	})
}

// list begins the next round, with the first rankings that end at mark or before.
func (w *Windows) list(mark dataflow.Time) error {
	c := &w.closing
	for o := range w.used {
		w.due, o.due = min(w.due, o.due), dataflow.MaxTime
	}
	if c.from == nil && mark < w.due {
		return nil
	}
	w.Flush()
	if c.from == nil {
		if w.heads.Len() == 0 {
			return nil
		}
		c.from = entry.AppendTime(nil, w.due)
	}
	limits := make([]listLimit, len(w.owners))
	err := w.each(int(min(w.heads.Len(), maxDecided)), func(number int, o *owner) {
		limits[number] = o.list(number, mark)
	})
	if err != nil {
		return err
	}
	limit, lists := listLimit{due: dataflow.MaxTime}, make([][]*closed, len(w.owners))
	for _, l := range limits {
		limit.lower(l)
	}
	for number, o := range w.owners {
		lists[number], o.listed = limit.cut(o.listed), nil
	}
	c.listed = sorted.Merge(w.workers, lists, func(x, y **closed) int { return bytes.Compare((*x).name, (*y).name) })
	if len(c.listed) > 0 {
		c.from = c.listed[len(c.listed)-1].name
		return nil
	}
	w.due, w.closing = limit.due, closing{}
	for _, o := range w.owners {
		o.sorted, o.grown = nil, 0
	}
	return nil
}

// listLimit says how far lists of rankings are complete.
type listLimit struct {
	name []byte        // closed rankings after this one may be missing; nil = none are
	due  dataflow.Time // the earliest end of an open ranking, if name is nil
}

func (l *listLimit) lower(other listLimit) {
	l.due = min(l.due, other.due)
	if other.name != nil && (l.name == nil || bytes.Compare(other.name, l.name) < 0) {
		l.name = other.name
	}
}

// cut removes the rankings after the limit.
func (l *listLimit) cut(list []*closed) []*closed {
	return slices.DeleteFunc(list, func(r *closed) bool { return l.name != nil && bytes.Compare(r.name, l.name) > 0 })
}

// list sets o.listed to the first closed rankings of the owner's key groups, in order.
func (o *owner) list(number int, mark dataflow.Time) listLimit {
	limit := listLimit{due: dataflow.MaxTime}
	if o.heads.Part(number).Len() == 0 {
		return limit
	}
	var memory []closed
	for group := range dataflow.KeyGroups {
		if dataflow.OwnerOf(uint64(group), len(o.owners)) != number {
			continue
		}
		o.key = append(o.key[:0], byte(group))
		n, size := 0, 0
		for name, value := range o.heads.Scan(o.key, o.closing.from) {
			if end := entry.ReadTime(name); end > mark || limit.name != nil && bytes.Compare(name, limit.name) > 0 {
				limit.due = min(limit.due, end)
				break
			}
			if len(memory) == cap(memory) {
				memory = make([]closed, 0, min(4+len(o.listed), 128))
			}
			memory = append(memory, closed{owner: number,
				candidates: candidates{head: decodeHead(value), group: [1]byte{byte(group)}, name: name}})
			o.listed = append(o.listed, &memory[len(memory)-1])
			if n, size = n+1, size+len(name)+len(value); n == listedRankings || size > listedBytes {
				limit.name = name
				break
			}
		}
	}
	o.listed = limit.cut(o.listed)
	slices.SortFunc(o.listed, func(x, y *closed) int { return bytes.Compare(x.name, y.name) })
	return limit
}

// fill fills the batch with at most limit rows of the first rankings that are listed.
func (w *Windows) fill(limit int) error {
	c := &w.closing
	n, rows := 0, 0
	for size := 0; n < len(c.listed) && rows < limit && size < maxBytes; n++ {
		r := c.listed[n]
		rows, size = rows+w.left(r), size+len(r.tail)+int(r.blocks)*blockBytes
	}
	c.chunk = c.listed[:n]
	if err := w.eachOfChunk(rows, (*owner).load); err != nil {
		return err
	}
	n, rows = 0, 0
	for size := 0; n < len(c.chunk) && rows < limit && size < maxBytes; n++ {
		r := c.chunk[n]
		r.at = rows
		for next, end := r.rows[r.emitted:], min(limit, rows+w.left(r)); rows < end && size < maxBytes; rows++ {
			size += next[rows-r.at].size
		}
		r.take = rows - r.at
	}
	c.chunk = c.chunk[:n]
	o := &c.out
	o.Source, o.Rows, o.Selected, o.Final, o.Names = -1, rows, o.Selected[:0], true, w.Names
	o.Columns.Reshape(rows, int(c.chunk[0].width))
	c.cells = codecs.Resize(c.cells, rows)
	defer clear(c.cells)
	for row := range rows {
		o.Selected = append(o.Selected, int32(row))
	}
	if err := w.eachOfChunk(rows, (*owner).findCells); err != nil {
		return err
	}
	tasks := len(w.owners)
	return w.workers.Each(tasks, rows, func(task int) error {
		w.fillRows(c.chunk[task*n/tasks : (task+1)*n/tasks])
		return nil
	})
}

// load reads and sorts the candidates of a ranking.
func (o *owner) load(r *closed) {
	if r.rows != nil {
		return
	}
	if int(r.count) > cap(o.sorted)-len(o.sorted) {
		o.sorted = make([]candidate, 0, max(int(r.count), min(2*cap(o.sorted), maxRows)))
	}
	from := len(o.sorted)
	o.sorted = o.sort(o.sorted, &r.candidates)
	r.rows = o.sorted[from:]
}

// findCells sets closing.cells for the rows that a ranking has in the batch.
func (o *owner) findCells(r *closed) {
	for i, row := range r.rows[r.emitted:][:r.take] {
		if row.size > longCells {
			row.cells, _ = o.blocks.Get(o.cellsKey(&r.candidates, &row))
		}
		o.closing.cells[r.at+i] = row.cells
	}
}

// fillRows sets the rows that consecutive rankings have in the batch. It decodes several rows together, one column
// after the other.
func (w *Windows) fillRows(rankings []*closed) {
	if len(rankings) == 0 {
		return
	}
	const together = 64
	columns, last := &w.closing.out.Columns, rankings[len(rankings)-1]
	for from, end := rankings[0].at, last.at+last.take; from < end; from += together {
		var places [together]int
		cells := w.closing.cells[from:min(from+together, end)]
		for c := range columns.Cols {
			entry.ReadCells(&columns.Cols[c], from, cells, places[:], codecs.Missing)
		}
	}
	for _, r := range rankings {
		start, end := entry.ReadTime(r.name[boundsBytes/2:]), entry.ReadTime(r.name)
		for i := range r.take {
			w.setBounds(columns, r.at+i, start, end)
		}
	}
}

// emitted records that the rows of a ranking in the batch have been emitted, and deletes it after the last one.
func (o *owner) emitted(r *closed) {
	rest := r.rows[r.emitted:]
	r.emitted += uint64(r.take)
	if o.left(r) > 0 {
		o.dropCells(&r.candidates, rest[:r.take])
		o.value = r.append(o.value[:0])
		o.heads.Put(r.group[:], r.name, o.value)
		return
	}
	o.drop(&r.candidates, rest)
	o.heads.Delete(r.group[:], r.name)
	r.rows, r.tail = nil, nil
}

// NextWatermark implements dataflow.Waiter.
func (w *Windows) NextWatermark() dataflow.Time {
	next := dataflow.MaxTime
	if w.heads.Len() > 0 {
		next = w.due
	}
	for o := range w.used {
		next = min(next, o.due)
	}
	return next
}
