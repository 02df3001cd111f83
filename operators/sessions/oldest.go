package sessions

import (
	"cmp"
	"slices"

	"leat/dataflow"
)

// startsBlock is the number of slots for which a store keeps their lowest start.
const startsBlock = 256

// lowestStarts has the lowest start of the sessions in each block of slots, or MinTime if that is not known. It only
// covers the slots that existed at the last call of OldestStart, so other queries do not pay for it.
type lowestStarts []dataflow.Time

// lower is called when a slot gets a session, or its session an earlier start.
func (l lowestStarts) lower(slot uint32, start dataflow.Time) {
	if block := int(slot / startsBlock); block < len(l) {
		l[block] = min(l[block], start)
	}
}

// remove is called when a session leaves its slot.
func (l lowestStarts) remove(slot uint32, start dataflow.Time) {
	if block := int(slot / startsBlock); block < len(l) && l[block] == start {
		l[block] = dataflow.MinTime
	}
}

// OldestStart returns the lowest start of the sessions that have not been emitted, MaxTime if there are none. While
// sessions are on disk, it may return an earlier time.
func (a *Aggregate) OldestStart() dataflow.Time {
	oldest := dataflow.MaxTime
	if len(a.disk.starts) > 0 {
		oldest = a.disk.starts[0].start
	}
	for s := range a.stores {
		for len(s.starts)*startsBlock < len(s.slots) {
			s.starts = append(s.starts, dataflow.MinTime)
		}
		for block := range s.starts {
			if s.starts[block] == dataflow.MinTime {
				s.starts[block] = lowestStart(s.slots[block*startsBlock : min((block+1)*startsBlock, len(s.slots))])
			}
			oldest = min(oldest, s.starts[block])
		}
	}
	return oldest
}

// spilledStart says that no session on disk begins before start, among those whose timers are at or before until.
type spilledStart struct{ start, until dataflow.Time }

// spilledStarts bounds the starts of the sessions on disk, with an element for each spill at most. Both times ascend.
type spilledStarts []spilledStart

// add is called after a spill.
func (l *spilledStarts) add(x spilledStart) {
	covers := func(a, b spilledStart) bool { return a.start <= b.start && a.until >= b.until }
	if slices.ContainsFunc(*l, func(other spilledStart) bool { return covers(other, x) }) {
		return
	}
	*l = append(slices.DeleteFunc(*l, func(other spilledStart) bool { return covers(x, other) }), x)
	slices.SortFunc(*l, func(a, b spilledStart) int { return cmp.Compare(a.start, b.start) })
}

// expire is called when no timer is before a time. It reports whether the list has changed.
func (l *spilledStarts) expire(before dataflow.Time) (changed bool) {
	for ; len(*l) > 0 && (*l)[0].until < before; *l = (*l)[1:] {
		changed = true
	}
	return changed
}

func lowestStart(slots []session) dataflow.Time {
	lowest := dataflow.MaxTime
	for i := range slots {
		if slots[i].live {
			lowest = min(lowest, slots[i].first)
		}
	}
	return lowest
}
