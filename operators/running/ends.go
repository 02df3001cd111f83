package running

import (
	"bytes"
	"cmp"
	"fmt"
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

// ends is the progress of OnWatermark.
type ends struct {
	list   []due       // buffer
	sorted []sortedKey // the remaining groups at the final watermark; nil if they have timers, or are not sorted yet
	walk   keyed.Walk  // gives the groups timers at the final watermark
	walked bool        // it has ended, and no rows have come since

	hasStarts bool
	start     dataflow.Time // no member of spaces.starts is earlier; the first one after a flush
}

type sortedKey struct {
	prefix uint64
	key    []byte
}

// sweptValues is how many values of large sets are deleted in one call of OnWatermark or OnChanges.
const sweptValues = 4096

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one batch.
func (a *Aggregate) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	var list []due
	more := false
	switch {
	case a.total && w == dataflow.MaxTime:
		return a.OnChanges(out)
	case a.ttl > 0 && a.timers.isDue(w):
		list, more = a.listEnded(w), true
	case a.ttl == 0 && w == dataflow.MaxTime:
		list, more = a.listLast()
	}
	if !more {
		return a.sweep(out)
	}
	n, err := a.emit(list, true, out)
	for i, d := range list {
		switch {
		case i < n:
			a.end(d)
		case a.ttl > 0:
			a.timers.add(cmp.Or(d.earlier, &a.groups[d.group].session).end, a.heads.Key(d.group))
		case a.ends.sorted == nil:
			a.timers.add(dataflow.MaxTime, a.heads.Key(d.group))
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
	if a.removeStart(s.start, key); d.earlier == nil {
		a.remove(d.group)
		return
	}
	a.deleteEarlier(key, s)
	a.discard(s)
	g.earlier--
	a.touch(d.group)
}

// listEnded takes the next timers up to w. It lists the sessions that end with them, and sets the timers again that
// have fired too early.
func (a *Aggregate) listEnded(w dataflow.Time) (list []due) {
	a.trim()
	a.relistChanges()
	list = a.ends.list[:0]
	for i, size, most := 0, 0, a.chunkGroups(); i < most && size < grouping.ChunkBytes; i++ {
		if i%walkedGroups == 1 && a.isFull() {
			break
		}
		t, key, found := a.timers.take(w)
		if !found {
			break
		}
		size += len(key)
		switch d, end := a.sessionAt(t, key); {
		case end < t:
			a.err = fmt.Errorf("a timer of no group: %w", entry.ErrDamaged)
			return nil
		case end == t:
			list = append(list, d)
		default:
			if a.timers.add(end, key); d.earlier != nil {
				a.free(d.earlier)
			}
		}
	}
	a.ends.list = list
	return list
}

// sessionAt returns the end of the session that a timer belongs to, or MinTime if there is none. A session that ends
// later than the timer need not be loaded, and d is zero then.
func (a *Aggregate) sessionAt(t dataflow.Time, key []byte) (d due, end dataflow.Time) {
	hash, cached := codecs.KeyHash(key), false
	if d.group, cached = a.heads.Lookup(hash, key); !cached {
		value, _ := a.entries.Get(key)
		if end, only := endOfOnlySession(value); only && end > t {
			return due{}, end
		}
		d.group = a.heads.Find(hash, key)
		a.admit(value)
	}
	switch g := &a.groups[d.group]; {
	case !g.exists:
	case t > g.start:
		return d, g.end
	default:
		if d.earlier = a.findEarlier(key, t-1, t); d.earlier != nil {
			return d, d.earlier.end
		}
	}
	return d, dataflow.MinTime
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
	hasRoom := func() bool { return len(list) < most && (len(list)%walkedGroups != 1 || !a.isFull()) }
	switch {
	case a.entries.Len() == 0 && a.timers.isEmpty():
		e.sorted = nil
		return nil, false
	case e.sorted != nil || a.entries.InMemory() && a.timers.isEmpty():
		for a.sortKeys(); len(list) < len(e.sorted) && hasRoom(); {
			list = append(list, due{group: a.loadKey(e.sorted[len(list)].key)})
		}
	case !e.walked || a.timers.isEmpty():
		e.walked = a.entries.Walk(&e.walk, grouping.ChunkRows, func(x keyed.Entry) {
			a.timers.add(dataflow.MaxTime, x.Key)
		})
	default:
		for i := 0; i < most && hasRoom(); i++ {
			_, key, found := a.timers.take(dataflow.MaxTime)
			if !found {
				break
			}
			if n := a.loadKey(key); a.groups[n].exists { // OnChanges may have removed it
				list = append(list, due{group: n})
			}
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
