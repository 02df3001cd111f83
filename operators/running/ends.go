package running

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
	"leat/operators/internal/grouping"
)

// With a time to live, each session has a timer at its end or earlier. A timer that fires too early is set again, so
// that a session can grow without rewriting its timer at each row.
//
// Without one, all groups end with the final watermark. They are then sorted by key: in memory if all are there, and
// otherwise by giving each a timer at MaxTime.

// ends is the progress of OnWatermark.
type ends struct {
	due    dataflow.Time // no timer is earlier
	fired  []byte        // no member of spaces.timers is less; nil = unknown
	sorted []sortedKey   // the remaining groups at the final watermark; nil if they have timers, or are not sorted yet
	walk   keyed.Walk

	hasStarts bool
	start     dataflow.Time // no member of spaces.starts is earlier; the first one after a flush
}

type sortedKey struct {
	prefix uint64
	key    []byte
}

// sweptValues is how many values of large sets are deleted in one call of OnWatermark or OnChanges.
const sweptValues = 4096

// arm sets the timer of a session that has none to its end.
func (a *Aggregate) arm(s *session, key []byte) {
	s.timer = s.end
	a.timers.Insert(nil, a.timed(s.timer, key), nil)
	if s.timer <= a.ends.due {
		a.ends.due, a.ends.fired = s.timer, nil
	}
}

func (a *Aggregate) disarm(s *session, key []byte) { a.timers.Delete(nil, a.timed(s.timer, key)) }

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one batch.
func (a *Aggregate) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	var list []due
	more := false
	switch {
	case a.ttl > 0 && w >= a.ends.due:
		list, more = a.listEnded(w)
	case a.ttl == 0 && w == dataflow.MaxTime:
		list, more = a.listLast()
	}
	if !more {
		return a.sweep(out)
	}
	n, err := a.emit(list, true, out)
	for i, d := range list {
		if i < n {
			a.end(d)
		}
		if d.earlier != nil {
			a.free(d.earlier)
		}
	}
	if a.ends.sorted != nil {
		a.ends.sorted = a.ends.sorted[n:]
	}
	return false, err
}

// sweep deletes some values of the sets of groups that have ended, and reports whether none were left.
func (a *Aggregate) sweep(out dataflow.Emitter) (done bool, err error) {
	if done = a.stored.Sweep(sweptValues, a.entries.Len() == 0 && !a.hasUnflushed()); !done {
		dataflow.Worked(out)
	}
	return done && a.err == nil, a.err
}

// hasUnflushed reports whether the cache has a group that has changed since the last flush.
func (a *Aggregate) hasUnflushed() bool {
	return slices.ContainsFunc(a.heads.Changed.List(), func(n uint32) bool { return a.groups[n].exists })
}

// end removes a session whose final row has been emitted.
func (a *Aggregate) end(d due) {
	g, key := &a.groups[d.group], a.heads.Key(d.group)
	s := cmp.Or(d.earlier, &g.session)
	switch {
	case a.ttl > 0:
		a.disarm(s, key)
		a.removeStart(s.start, key)
	case a.timers.Len() > 0:
		a.timers.Delete(nil, a.timed(dataflow.MaxTime, key))
	}
	if d.earlier == nil {
		a.remove(d.group)
		return
	}
	a.deleteEarlier(key, s)
	a.discard(s)
	g.earlier--
	a.touch(d.group)
}

// firedTimers returns the first members of spaces.timers up to w.
func (a *Aggregate) firedTimers(w dataflow.Time) (members [][]byte) {
	e := &a.ends
	if e.fired == nil {
		e.fired = entry.AppendTime(nil, e.due)
	}
	first, next, size, most := e.fired, dataflow.MaxTime, 0, a.chunkGroups()
	for member := range a.timers.Scan(nil, e.fired) {
		if len(members) == 0 {
			first, next = member, entry.ReadTime(member)
		}
		if entry.ReadTime(member) > w || len(members) == most || size >= grouping.ChunkBytes {
			break
		}
		members, size = append(members, member), size+len(member)
	}
	e.fired, e.due = first, next
	return members
}

// listEnded lists the next sessions that end at w or before, and sets the timers again that have fired too early. more
// is false if no timer has fired.
func (a *Aggregate) listEnded(w dataflow.Time) (list []due, more bool) {
	a.trim()
	a.relistChanges()
	members := a.firedTimers(w)
	var moved []byte // the first timer that was set again; later sessions have to wait for it
	for i, member := range members {
		if i%walkedGroups == 1 && a.isFull() {
			break
		}
		t, key := entry.ReadTime(member), member[8:]
		d := due{group: a.loadKey(key)}
		g := &a.groups[d.group]
		if t <= g.start {
			d.earlier = a.findEarlier(key, t-1, t)
		}
		s := cmp.Or(d.earlier, &g.session)
		switch {
		case !g.exists || s.timer != t:
			a.err = fmt.Errorf("a timer of no group: %w", entry.ErrDamaged)
			return nil, false
		case s.end > t:
			a.rearm(d, s, key)
			if next := a.timed(s.timer, key); moved == nil || bytes.Compare(next, moved) < 0 {
				moved = append(moved[:0], next...)
			}
		case moved == nil || bytes.Compare(member, moved) < 0:
			list = append(list, d)
			continue
		}
		if d.earlier != nil {
			a.free(s)
		}
	}
	return list, len(members) > 0
}

// rearm moves the timer of a session to its end.
func (a *Aggregate) rearm(d due, s *session, key []byte) {
	a.disarm(s, key)
	if a.arm(s, key); d.earlier == nil {
		a.touch(d.group)
		return
	}
	a.deleteEarlier(key, s)
	a.putEarlier(key, s)
}

// relistChanges makes OnChanges list its remaining groups again, because some of them may end.
func (a *Aggregate) relistChanges() {
	for _, d := range a.changes.listed {
		a.heads.Dirty.Add(d.group)
	}
	a.changes.listed = nil
}

// listLast lists the next groups without a time to live. more is false if there are no groups.
func (a *Aggregate) listLast() (list []due, more bool) {
	a.flush()
	a.trim()
	a.relistChanges()
	e, most := &a.ends, a.chunkGroups()
	add := func(key []byte) (room bool) {
		list = append(list, due{group: a.loadKey(key)})
		return len(list) < most && (len(list)%walkedGroups != 1 || !a.isFull())
	}
	switch {
	case a.entries.Len() == 0:
		e.sorted = nil
		return nil, false
	case e.sorted != nil || a.entries.InMemory() && a.timers.Len() == 0:
		a.sortKeys()
		for i := 0; i < len(e.sorted) && add(e.sorted[i].key); i++ {
		}
	case a.timers.Len() < a.entries.Len():
		a.entries.Walk(&e.walk, grouping.ChunkRows, func(x keyed.Entry) {
			a.timers.Put(nil, a.timed(dataflow.MaxTime, x.Key), nil)
		})
		e.fired, e.due = nil, dataflow.MinTime
	default:
		members := a.firedTimers(dataflow.MaxTime)
		for i := 0; i < len(members) && add(members[i][8:]); i++ {
		}
	}
	return list, true
}

// sortKeys sets ends.sorted unless it is set. All entries have to be in memory.
func (a *Aggregate) sortKeys() {
	if a.ends.sorted != nil {
		return
	}
	all := make([]sortedKey, 0, a.entries.Len())
	for e := range a.entries.Changes(true) {
		all = append(all, sortedKey{grouping.KeyPrefix(e.Key), e.Key})
	}
	slices.SortFunc(all, func(x, y sortedKey) int {
		if x.prefix != y.prefix {
			return cmp.Compare(x.prefix, y.prefix)
		}
		return bytes.Compare(x.key, y.key)
	})
	a.ends.sorted = all
}

func (a *Aggregate) addStart(t dataflow.Time, key []byte) {
	if a.ends.hasStarts {
		a.starts.Insert(nil, a.timed(t, key), nil)
		a.ends.start = min(a.ends.start, t)
	}
}

func (a *Aggregate) removeStart(t dataflow.Time, key []byte) {
	if a.ends.hasStarts {
		a.starts.Delete(nil, a.timed(t, key))
	}
}

func (a *Aggregate) findOldestStart() {
	if !a.ends.hasStarts {
		return
	}
	from := a.timed(a.ends.start, nil)
	a.ends.start = dataflow.MaxTime
	for member := range a.starts.Scan(nil, from) {
		a.ends.start = entry.ReadTime(member)
		break
	}
}

// OldestStart returns the lowest start of the sessions that had not been emitted at the last Flush, MaxTime if there
// were none. It needs Config.Starts and a time to live.
func (a *Aggregate) OldestStart() dataflow.Time { return a.ends.start }
