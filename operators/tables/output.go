package tables

import (
	"bytes"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
)

// output is the batch that a Table offers. It has the same changes for any number of workers.
type output struct {
	batch   dataflow.Batch
	offered []change  // those in batch
	results []result  // of offered
	flushed []change  // memory of offered, unless that is a part of the queue
	shares  [][]int32 // by task: indexes in offered
}

// result is what has become of the row of a change.
type result struct {
	entry, cells []byte // entry is nil if the change has been cancelled
	differs      bool   // from the row before
	expired      bool   // it is a tombstone without an alias, and the watermark has passed it
	row          int32  // the first of the change in the batch
}

// enoughBytes is the size of the cells from which a batch takes no further change.
const enoughBytes = 256 << 10

// fill fills the batch with the first changes, at most limit.
func (t *Table) fill(limit int) error {
	o, b := &t.output, &t.output.batch
	if err := t.findResults(limit); err != nil {
		return err
	}
	b.Source, b.Names = -1, t.Names
	n, rows := 0, 0
	for size := 0; n < len(o.offered) && size < enoughBytes; n++ {
		before, r := len(o.offered[n].before), &o.results[n]
		r.row, size = int32(rows), size+before+len(r.cells)
		if r.differs {
			rows += min(1, before) + min(1, len(r.cells))
		}
	}
	o.offered, b.Rows, b.Indivisible = o.offered[:n], rows, n == 1
	b.Columns.Reset(rows, t.Width)
	b.Selected, b.Retracted = codecs.Resize(b.Selected, rows), codecs.Resize(b.Retracted, rows)
	b.Times = codecs.Resize(b.Times, rows)
	tasks := t.workers.Len()
	return t.workers.Each(tasks, rows, func(task int) error {
		for i := task * n / tasks; i < (task+1)*n/tasks; i++ {
			if r := &o.results[i]; r.differs {
				o.setRow(o.setRow(r.row, o.offered[i].before, true), r.cells, false)
			}
		}
		return nil
	})
}

// setRow sets a row of the batch unless it has no cells, and returns the number of the next one.
func (o *output) setRow(row int32, cells []byte, retracted bool) (next int32) {
	if len(cells) == 0 {
		return row
	}
	b := &o.batch
	fillRow(&b.Columns, int(row), cells)
	b.Selected[row], b.Times[row], b.Retracted[row] = row, 0, retracted
	return row + 1
}

// offer lists the first changes, at most limit. It reports whether some have been flushed, so that their rows have to
// be looked up.
func (o *output) offer(q *changes, limit int) (flushed bool) {
	if q.emitted >= q.base {
		o.offered = q.recent[q.emitted-q.base:][:min(limit, q.len())]
		return false
	}
	o.flushed = o.flushed[:0]
	size := 0
	for _, c := range q.after(q.emitted) {
		if o.flushed, size = append(o.flushed, c), size+len(c.before); size >= enoughBytes || len(o.flushed) == limit {
			break
		}
	}
	o.offered = o.flushed
	return true
}

// beginShares begins an empty list for each task.
func (o *output) beginShares(tasks int) {
	o.shares = codecs.Resize(o.shares, tasks)
	for task := range o.shares {
		o.shares[task] = o.shares[task][:0]
	}
}

// giveToOwner adds an offered change to the share of the owner of its row.
func (o *output) giveToOwner(i int) {
	owner := dataflow.OwnerOf(codecs.KeyHash(o.offered[i].key), len(o.shares))
	o.shares[owner] = append(o.shares[owner], int32(i))
}

// findResults offers the first changes, and finds the results of at least those that fit in a batch.
func (t *Table) findResults(limit int) error {
	o, tasks := &t.output, t.workers.Len()
	flushed := o.offer(&t.changes, limit)
	n := len(o.offered)
	o.results = codecs.Resize(o.results, n)
	if t.purges() { // that changes more than the rows
		tasks = 1
	}
	o.beginShares(tasks)
	if flushed && tasks > 1 {
		for i := range n {
			o.giveToOwner(i)
		}
	} else {
		for task := range tasks {
			for i := task * n / tasks; i < (task+1)*n/tasks; i++ {
				o.shares[task] = append(o.shares[task], int32(i))
			}
		}
	}
	return t.workers.Each(tasks, n, func(task int) (err error) {
		defer keyed.Recover(&err)
		if flushed && tasks == t.workers.Len() {
			t.prefetchOffered(task)
		}
		t.findShare(o.shares[task])
		return nil
	})
}

// prefetchOffered prepares the lookups for the share of an owner.
func (t *Table) prefetchOffered(owner int) {
	keys := func(yield func([]byte) bool) {
		for _, i := range t.output.shares[owner] {
			if c := &t.output.offered[i]; c.row == nil && len(c.key) > 0 && !yield(c.key) {
				return
			}
		}
	}
	t.rows.Part(owner).Fetch(keys)
	t.rows.Part(owner).Prefetch(keys)
}

// findShare finds the results of some offered changes. It stops when those alone fill a batch.
func (t *Table) findShare(share []int32) {
	size, purges := 0, t.purges()
	for _, i := range share {
		c := &t.output.offered[i]
		v, entry := t.rowOfChange(c.key, c.row)
		if purges && t.purgeRow(&v) {
			v, entry = t.rowOfChange(c.key, nil)
		}
		t.output.results[i] = result{entry: entry, cells: v.cells, differs: !bytes.Equal(c.before, v.cells),
			expired: len(v.cells)+len(v.alias) == 0 && v.place.t < t.reached}
		if size += len(c.before) + len(v.cells); size >= enoughBytes {
			return
		}
	}
}

// rowOfChange returns the row of a key and its entry. known is that entry, or nil if it has to be looked up.
func (t *Table) rowOfChange(key, known []byte) (v version, entry []byte) {
	if entry = known; entry == nil && len(key) > 0 {
		entry, _ = t.rows.Get(key)
	}
	if entry != nil {
		v.read(key, entry)
	}
	return v, entry
}

// emitted is called when the offered changes have been emitted.
func (t *Table) emitted() error {
	o, expired := &t.output, 0
	o.beginShares(t.workers.Len())
	for i := range o.offered {
		switch r := &o.results[i]; {
		case r.entry == nil || len(r.cells) > 0:
		case r.expired:
			o.giveToOwner(i)
			expired++
		default:
			v, _ := t.rowOfChange(o.offered[i].key, r.entry)
			t.keepTombstone(&v)
		}
	}
	if expired > 0 {
		if err := t.workers.Each(len(o.shares), expired, t.removeExpired); err != nil {
			return err
		}
	}
	t.changes.remove(o.offered)
	clear(o.flushed)
	clear(o.results)
	o.flushed = o.flushed[:0]
	if t.rows.Len() == 0 && t.changes.len() == 0 {
		t.startOver()
	}
	o.offered = nil
	return nil
}

// removeExpired removes the rows in the share of an owner, which no index or count includes.
func (t *Table) removeExpired(owner int) (err error) {
	defer keyed.Recover(&err)
	for _, i := range t.output.shares[owner] {
		t.rows.Delete(t.output.offered[i].key)
	}
	return nil
}
