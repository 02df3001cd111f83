package running

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
	"leat/operators/internal/grouping"
)

// With a time to live, each session has a timer after its start, and at its end or earlier. A timer that fires too
// early is set again, so that a session can grow without rewriting its timer at each row. Sessions that are joined keep
// their timers, which become one when they have been moved to the end.
//
// Without one, all groups end with the final watermark. They are then sorted by key: in memory if all are there, and
// otherwise by giving each a timer at MaxTime.
//
// OnWatermark takes the next timers and hands them to their owners, which load the groups and list the sessions.

// ends is the progress of OnWatermark.
type ends struct {
	sorted *queue     // the remaining groups at the final watermark; nil if they have timers, or are not sorted yet
	walk   keyed.Walk // gives the groups timers at the final watermark
	walked bool       // it has ended, and no rows have come since

	start dataflow.Time // see OldestStart
}

// fired is a timer that has been handed to its owner.
type fired struct {
	timer
	hash uint64
}

// reclaimedValues is how many values of large sets an owner deletes in one call of OnWatermark or OnChanges.
const reclaimedValues = 4096

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one batch.
func (a *Aggregate) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	switch {
	case a.total && w == dataflow.MaxTime:
		return a.OnChanges(out)
	case a.ttl > 0 && a.hasDueTimer(w), a.ttl == 0 && w == dataflow.MaxTime && a.prepareLast():
	default:
		return a.reclaim(out)
	}
	if a.ttl == 0 && a.ends.sorted == nil && !a.ends.walked {
		dataflow.Worked(out)
		return false, a.failure()
	}
	taken := a.listEnded(w)
	n, err := a.emit(true, out)
	a.each(taken, func(o *owner) {
		for _, d := range a.chunk.rowsOf(o, n) {
			o.end(d)
		}
		for i := range o.listed {
			x := o.timerOf(&o.listed[i])
			o.putBack(x.t, x.key, o.listed[i].earlier)
		}
		o.listed = nil
	})
	if a.ends.sorted != nil {
		a.collectTimers(a.ends.sorted)
	}
	return false, err
}

// hasDueTimer reports whether a timer is at w or before. If so, the queue or a block has all such timers.
func (a *Aggregate) hasDueTimer(w dataflow.Time) bool {
	due, rows := false, 0
	for o := range a.used {
		due, rows = due || o.fresh.isDue(w), rows+len(o.fresh.list)
	}
	if due {
		a.each(rows, func(o *owner) { o.fresh.seal() })
		a.collectTimers(&a.timers.queue)
	}
	return due || a.timers.isDue(w)
}

// collectTimers moves the new timers of all owners to a queue.
func (a *Aggregate) collectTimers(q *queue) {
	for o := range a.used {
		o.fresh.moveTo(q)
	}
}

// reclaim deletes some values of the sets of groups that have ended, and reports whether none were left.
func (a *Aggregate) reclaim(out dataflow.Emitter) (done bool, err error) {
	sides, values := a.root.Unreclaimed()
	noGroups := a.entries.Len() == 0 && !a.hasUnflushed()
	if sides > 0 {
		a.all(int(min(values, reclaimedValues)), func(o *owner) { o.stored.Reclaim(reclaimedValues, values, noGroups) })
		dataflow.Worked(out)
	} else if noGroups {
		a.root.ResetNumbers()
	}
	err = a.failure()
	return sides == 0 && err == nil, err
}

// hasUnflushed reports whether a cache has a group that has changed since the last flush.
func (a *Aggregate) hasUnflushed() bool {
	for o := range a.used {
		if slices.ContainsFunc(o.heads.Changed.List(), func(n uint32) bool { return o.groups[n].exists }) {
			return true
		}
	}
	return false
}

// end removes a session whose final row has been emitted.
func (o *owner) end(d *due) {
	g, key := &o.groups[d.group], o.heads.Key(d.group)
	s := cmp.Or(d.earlier, &g.session)
	o.removeStart(s.start, key)
	if d.earlier == nil {
		o.remove(d.group)
		return
	}
	o.deleteEarlier(key, s)
	o.discard(s)
	o.free(s)
	g.earlier--
	o.touch(d.group)
}

// timerOf returns the timer at which a session ends.
func (o *owner) timerOf(d *due) timer {
	if o.ttl == 0 {
		return timer{dataflow.MaxTime, o.heads.Key(d.group)}
	}
	return timer{d.end, o.heads.Key(d.group)}
}

// putBack sets the timer of a session that does not end in this call. earlier is that of due.
func (o *owner) putBack(t dataflow.Time, key []byte, earlier *session) {
	o.fresh.add(t, key)
	if earlier != nil {
		o.free(earlier)
	}
}

// listEnded takes the next timers up to w, and returns their number. It fills the chunk with the sessions that end
// before any of the remaining timers.
func (a *Aggregate) listEnded(w dataflow.Time) (taken int) {
	a.timers.trim()
	var last timer
	more := true
	for size, most := 0, a.chunkGroups(); taken < most && size < grouping.ChunkBytes; taken++ {
		if last, more = a.takeTimer(w); !more {
			break
		}
		hash := codecs.KeyHash(last.key)
		o := a.ownerOf(hash)
		o.taken, size = append(o.taken, fired{last, hash}), size+len(last.key)
	}
	isTaken := func(x *timer) bool { return !more && x.t <= w || more && x.compare(&last) <= 0 }
	a.each(taken, func(o *owner) { o.listEnded(isTaken) })
	a.merge()
	c := &a.chunk
	for o := range a.used {
		for o.stop != nil && len(c.list) > 0 {
			row := len(c.list) - 1
			if x := a.owners[c.owners[row]].timerOf(&c.list[row]); x.compare(o.stop) < 0 {
				break
			}
			c.list, c.owners = c.list[:row], c.owners[:row]
		}
	}
	return taken
}

func (a *Aggregate) takeTimer(w dataflow.Time) (first timer, found bool) {
	switch sorted := a.ends.sorted; {
	case sorted == nil:
		return a.timers.take(w)
	case len(sorted.heap) == 0:
		return timer{}, false
	default:
		return sorted.pop(), true
	}
}

// listEnded lists the sessions of the timers in o.taken. If a timer has fired too early, its session is listed only if
// isTaken holds for a timer at its end. Otherwise that timer is set.
func (o *owner) listEnded(isTaken func(*timer) bool) {
	o.trim()
	o.relistChanges()
	o.listed, o.stop = o.buffer[:0], nil
	entries := o.entries.Part(o.number)
	for i := range o.taken {
		x := &o.taken[i]
		if o.stop == nil && i%walkedGroups == 1 && o.isFull() {
			o.stop = &timer{x.t, x.key}
		}
		if o.stop != nil {
			o.fresh.add(x.t, x.key)
			continue
		}
		if i%keyed.FetchedKeys == 0 {
			entries.Fetch(keysOf(o.taken[i:min(len(o.taken), i+keyed.FetchedKeys)]))
		}
		if i%keyed.PrefetchedKeys == 0 {
			entries.Prefetch(keysOf(o.taken[i:min(len(o.taken), i+keyed.PrefetchedKeys)]))
		}
		if o.ttl > 0 {
			o.listSession(x, isTaken)
		} else if n := o.load(x.hash, x.key); o.groups[n].exists { // OnChanges may have removed it
			o.list(n, 0, nil)
		}
	}
	if len(o.moved) > 0 {
		o.mergeMoved()
		o.dropRepeated()
	}
	clear(o.taken)
	o.taken, o.buffer = o.taken[:0], o.listed
}

func keysOf(timers []fired) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for i := 0; i < len(timers) && yield(timers[i].key); i++ {
		}
	}
}

// mergeMoved moves the sessions of o.moved to their places in the sorted list.
func (o *owner) mergeMoved() {
	o.sort(o.moved)
	i, j := len(o.listed)-1, len(o.moved)-1
	for o.listed = append(o.listed, o.moved...); j >= 0; {
		if i >= 0 && compareDue(&o.listed[i], o, &o.moved[j], o) > 0 {
			o.listed[i+j+1], i = o.listed[i], i-1
		} else {
			o.listed[i+j+1], j = o.moved[j], j-1
		}
	}
	o.moved = o.moved[:0]
}

// dropRepeated leaves each session in the sorted list once. Sessions that were joined have several timers.
func (o *owner) dropRepeated() {
	kept := o.listed[:0]
	for _, d := range o.listed {
		if n := len(kept); n == 0 || d.group != kept[n-1].group || d.end != kept[n-1].end {
			kept = append(kept, d)
		} else if d.earlier != nil {
			o.free(d.earlier)
		}
	}
	o.listed = kept
}

// listSession is listEnded for one timer with a time to live. A session that ends later than the timer goes to
// o.moved.
func (o *owner) listSession(x *fired, isTaken func(*timer) bool) {
	at := &o.probe
	at.key = x.key
	n, cached := o.heads.Lookup(x.hash, x.key)
	if !cached {
		value, _ := o.entries.Get(x.key)
		only := false
		if at.t, only = endOfOnlySession(value); only && at.t > x.t && !isTaken(at) { // it need not be decoded
			o.fresh.add(at.t, x.key)
			return
		}
		n = o.heads.Find(x.hash, x.key)
		o.admit(value)
	}
	g := &o.groups[n]
	var earlier *session
	at.t = g.end
	if g.exists && x.t <= g.start {
		earlier, at.t = o.findEarlier(x.key, x.t-1, x.t), dataflow.MinTime
		if earlier != nil {
			at.t = earlier.end
		}
	}
	switch {
	case !g.exists || at.t < x.t:
		o.err = fmt.Errorf("timer without a group: %w", entry.ErrDamaged)
	case at.t == x.t:
		o.list(n, at.t, earlier)
	case isTaken(at):
		o.moved = append(o.moved, due{at.t, grouping.KeyPrefix(x.key), earlier, n})
	default:
		o.putBack(at.t, x.key, earlier)
	}
}

// prepareLast sorts the groups without a time to live, or gives some more of them timers. It returns false if there are
// no groups.
func (a *Aggregate) prepareLast() (more bool) {
	e, rows := &a.ends, 0
	for o := range a.used {
		rows += len(o.heads.Changed.List())
		if o.gotRows {
			e.sorted, e.walk, e.walked, o.gotRows = nil, keyed.Walk{}, false, false
		}
	}
	if rows > 0 {
		a.each(rows, (*owner).flush)
	}
	a.collectTimers(&a.timers.queue)
	switch {
	case a.entries.Len() == 0 && a.timers.isEmpty():
		e.sorted = nil
		return false
	case e.sorted != nil:
	case a.entries.InMemory() && a.timers.isEmpty():
		a.all(int(a.entries.Len()), func(o *owner) {
			for x := range o.entries.Part(o.number).Changes(true) {
				o.fresh.add(dataflow.MaxTime, x.Key)
			}
			o.fresh.seal()
		})
		e.sorted = &queue{}
		a.collectTimers(e.sorted)
	case !e.walked || a.timers.isEmpty():
		fresh := &a.owner(0).fresh
		e.walked = a.entries.Walk(&e.walk, grouping.ChunkRows, func(x keyed.Entry) { fresh.add(dataflow.MaxTime, x.Key) })
		fresh.moveTo(&a.timers.queue)
		a.timers.trim()
	}
	return true
}

// NextWatermark implements dataflow.Waiter.
func (a *Aggregate) NextWatermark() dataflow.Time {
	next := dataflow.MaxTime
	if a.ttl == 0 {
		return next
	}
	for o := range a.used {
		if o.fresh.isDue(next) {
			next = o.fresh.first
		}
	}
	return min(next, a.timers.firstTime())
}
