package joins

import "leat/dataflow"

// workbench joins some rows from the disk in memory, with an owner of its own. So a join that has spilled has the same
// rules as one that has not. It needs all rows of a key that can be joined to each other, see hotKeyBytes.
type workbench struct {
	join  *Join
	owner *owner
	from  progress // of the owner
	until dataflow.Time
	bytes int  // of the rows
	busy  bool // it has begun, and has joined rows left to make
}

func (b *workbench) init(j *Join) {
	b.join, b.owner = j, j.newOwner(1)
	b.owner.progress = &b.from
}

// free frees the memory of the workbench, unless it is busy.
func (b *workbench) free() {
	if b.busy {
		return
	}
	b.owner.empty()
	b.owner.queue = queue{}
}

// add adds a row that the workbench does not have. Its key and cells are copied.
func (b *workbench) add(r *rowView) {
	s := b.owner.share(b.join.laneIndex(r.lane))
	c, i := s.put(r.t, r.offset, r.key, r.cells)
	c.rows[i].mark = r.mark
	c.saved = len(c.rows)
	s.waiting.add(waitingRow{r.t, c, i}, r.offset)
	b.bytes += len(r.key) + len(r.cells) + rankBytes
}

// isFull reports whether the rows of further keys should wait for the next time.
func (b *workbench) isFull() bool { return b.bytes >= stepBytes }

// begin prepares to make the joined rows from one time until before another, except those that have been emitted.
func (b *workbench) begin(from, until dataflow.Time) {
	b.from, b.until, b.busy = progress{t: from}, until, true
	if emitted := b.join.progress; emitted.t >= from {
		b.from = emitted
	}
	b.owner.gather()
	b.owner.take(dataflow.MaxTime)
}

// complete returns the time before which a busy workbench has added all its joined rows to the list.
func (b *workbench) complete() dataflow.Time {
	if q := &b.owner.queue; q.len() > 0 {
		return q.rows[q.head].t
	}
	return b.owner.at.t
}

// work adds the next joined rows to the list. After the last one, the workbench is empty and no longer busy.
func (b *workbench) work() {
	o, d := b.owner, &b.join.disk
	defer d.joined.EndRun()
	for size := 0; size < d.pieceBytes(); {
		q := &o.queue
		if q.len() == 0 {
			o.match(b.until, batchRows)
		}
		for ; q.len() > 0 && size < d.pieceBytes(); q.head++ {
			size += d.addJoined(&q.rows[q.head], o.failed)
		}
		if q.len() == 0 && !q.more {
			o.forget([2]dataflow.Time{dataflow.MaxTime, dataflow.MaxTime})
			for side := range o.sides {
				o.sides[side].unjoined = o.sides[side].end()
			}
			for _, s := range o.shares {
				s.waiting.settle()
			}
			b.bytes, b.busy = 0, false
			return
		}
	}
}
