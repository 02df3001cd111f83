package tablejoin

import (
	"slices"

	"leat/dataflow"
	"leat/dataflow/keyed"
)

// Changes with different join keys do not depend on each other. So with several workers, each owns a range of the join
// keys, and the owners join a run of changes from the beginning of the queue at the same time. Their pairs are then put
// in the order of the queue.
//
// Where the batch ends is known only after that, because it depends on the partners of all changes before. The length
// of a run is a guess, and the owners undo what they have done beyond the end. A change that does not fit in the batch
// is joined by the Join itself, which can stop in the middle of it. So the batches and the state are the same for any
// number of workers, and no owner makes more pairs than fit in a batch.

// owner joins the changes of a range of join keys.
type owner struct {
	joiner
	journals [2]journal
	changes  []numbered // its changes in the run
	// marks has its state before the run, and after each change that it has completed.
	marks []mark
	taken int  // number of the changes that fit in the batch
	fresh bool // pairs are those of the current batch
	_     [64]byte
}

// numbered is a change in a run.
type numbered struct {
	*queued
	next uint64 // see joiner.next
}

// mark is the state of an owner between two changes.
type mark struct {
	made, asked extent // see joiner
	journals    [2]savepoint
}

// pace has the sums over recent changes from which the length of a run is guessed.
type pace struct {
	changes int
	extent
}

// fitting returns how many changes are likely to fit in some room.
func (p *pace) fitting(room extent) int {
	changes := max(1, p.changes)
	return min(room.rows*changes/max(1, p.rows), room.bytes*changes/max(1, p.bytes))
}

// Divide implements dataflow.Divider. Process only queues rows, so they need no exchange.
func (j *Join) Divide(w dataflow.Workers) (owners int) {
	j.workers, j.owners = w, make([]*owner, w.Len())
	for i := range j.sides {
		j.sides[i].rows.Divide(w.Len())
		j.sides[i].held = make([]heldRows, w.Len())
	}
	return 1
}

// owner returns an owner by its number. It may be called in the task of that owner.
func (j *Join) owner(number int) *owner {
	if j.owners[number] == nil {
		o := &owner{joiner: joiner{Config: j.Config, limits: j.limits, sides: j.sides}}
		for i := range o.sides {
			s := &o.sides[i]
			s.scope, s.journal, s.member, s.value, s.columns = s.rows.Part(number), &o.journals[i], nil, nil, nil
		}
		o.tested.StopAt(j.done)
		j.owners[number] = o
	}
	return j.owners[number]
}

// joinTogether sets j.spans to the pairs of the next changes, and returns their number.
func (j *Join) joinTogether() (rows int, err error) {
	for _, o := range j.owners {
		if o != nil {
			o.fresh = false
		}
	}
	if p := &j.pace; p.changes > j.limits.batch || p.rows > j.limits.batch {
		*p = pace{(p.changes + 1) / 2, extent{(p.rows + 1) / 2, (p.bytes + 1) / 2}}
	}
	var made extent
	for full, fits := (extent{j.limits.batch, maxBytes}), true; len(j.queue.changes) > 0 && made.isBelow(full); {
		var more extent
		room, done := full.minus(made), 0
		if n := min(j.pace.fitting(room), len(j.queue.changes)); n > 1 && fits && !j.at.begun {
			if done, more, err = j.joinRun(j.queue.changes[:n], room, made.rows); err != nil {
				return 0, err
			}
			fits = done == n
		} else {
			done, more = j.joinFirst(room, made.rows)
		}
		j.pop(done)
		made, j.pace = made.plus(more), pace{j.pace.changes + done, j.pace.plus(more)}
	}
	return made.rows, nil
}

// joinFirst joins the first change until it is done or the room is used up. Its rows begin at a row of the batch.
func (j *Join) joinFirst(room extent, row int) (done int, made extent) {
	before := j.extent()
	j.room, j.spans = before.plus(room), append(j.spans, span{-1, int32(before.rows), int32(row)})
	if j.join(&j.queue.changes[0]) {
		done = 1
	}
	return done, j.extent().minus(before)
}

// joinRun is like joinFirst for as many of some changes as fit completely.
func (j *Join) joinRun(run []queued, room extent, row int) (done int, made extent, err error) {
	work := max(len(run), len(run)*j.pace.rows/max(1, j.pace.changes))
	err = j.workers.Each(len(j.owners), work, func(number int) (err error) {
		defer keyed.Recover(&err)
		if slices.ContainsFunc(run, func(c queued) bool { return c.owner(len(j.owners)) == number }) {
			o := j.owner(number)
			o.choose(run, number, len(j.owners), j.next)
			o.joinChosen(room)
		}
		return nil
	})
	if err != nil {
		return 0, made, err
	}
	for ; done < len(run); done++ {
		c := &run[done]
		number := c.owner(len(j.owners))
		o := j.owners[number]
		if o.taken+1 >= len(o.marks) {
			break
		}
		before, after := &o.marks[o.taken], &o.marks[o.taken+1]
		if !made.plus(after.asked.minus(before.made)).isBelow(room) {
			break
		}
		if after.made.rows > before.made.rows {
			j.spans = append(j.spans, span{int32(number), int32(before.made.rows), int32(row + made.rows)})
		}
		made, j.next, o.taken = made.plus(after.made.minus(before.made)), j.next+c.numbers(), o.taken+1
	}
	return done, made, j.endRun(len(run) - done)
}

// numbers returns by how much a change raises joiner.next.
func (q *queued) numbers() uint64 {
	if q.new != nil && q.keyed {
		return 1
	}
	return 0
}

// choose lists the changes of an owner in a run. next is the number of the next row before the run.
func (o *owner) choose(run []queued, number, owners int, next uint64) {
	o.changes = o.changes[:0]
	for i := range run {
		c := &run[i]
		if c.owner(owners) == number {
			o.changes = append(o.changes, numbered{c, next})
		}
		next += c.numbers()
	}
}

// joinChosen joins the changes of an owner until they alone have used up some room.
func (o *owner) joinChosen(room extent) {
	if !o.fresh {
		clear(o.pairs)
		o.pairs, o.size, o.fresh = o.pairs[:0], 0, true
	}
	o.journals[0].reset()
	o.journals[1].reset()
	o.room = o.extent().plus(room)
	o.mark()
	o.fetch(len(o.changes), func(i int) *queued { return o.changes[i].queued })
	for some := range slices.Chunk(o.changes, keyed.PrefetchedKeys) {
		for side := range o.sides {
			o.sides[side].scope.Prefetch(func(yield func([]byte) bool) {
				for _, c := range some {
					if !yield(c.key()) {
						return
					}
				}
			})
		}
		for _, c := range some {
			o.next = c.next
			if !o.hasRoom() || !o.join(c.queued) {
				return
			}
			o.mark()
		}
	}
}

func (o *owner) mark() {
	journals := [2]savepoint{o.journals[0].savepoint(), o.journals[1].savepoint()}
	o.marks = append(o.marks, mark{o.extent(), o.asked, journals})
}

// endRun undoes the changes that do not fit in the batch, of which there are at most the given number.
func (j *Join) endRun(left int) (err error) {
	if left > 0 {
		err = j.workers.Each(len(j.owners), left, func(number int) (err error) {
			defer keyed.Recover(&err)
			if o := j.owners[number]; o != nil && len(o.marks) > 0 {
				o.rollBack(&o.marks[o.taken])
			}
			return nil
		})
	}
	for _, o := range j.owners {
		if o != nil {
			o.marks, o.taken = o.marks[:0], 0
		}
	}
	return err
}

// rollBack returns to the state at a mark.
func (o *owner) rollBack(to *mark) {
	for side := range o.sides {
		o.sides[side].undo(to.journals[side])
	}
	clear(o.pairs[to.made.rows:])
	o.pairs, o.size = o.pairs[:to.made.rows], to.made.bytes
	o.forgetChange()
}
