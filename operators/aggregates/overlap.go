package aggregates

import (
	"bytes"
	"slices"

	"leat/codecs"
)

// The changes of hopping windows ask again and again for results over tallies, each of which belongs to many windows. A
// sum of the tallies for each window would multiply the memory. Instead, a window keeps only its last result, and
// updates that by looking up the changed values in each tally. A percentile is selected from the orders of the tallies.
// Uniques are counted in the same way, see updateCount.

// overlap says which results are being asked for. All accumulators of a List share it.
type overlap struct {
	windows int64  // how many windows a row belongs to
	round   uint64 // see BeginChanges
	window  int64
	final   bool
}

// Overlap is like Repeat, for partials that each belong to so many windows.
func (l *List) Overlap(windows int64) {
	l.overlap = &overlap{windows: windows}
	for i := range l.all {
		l.all[i].overlap = l.overlap
	}
}

// BeginChanges starts a round of results. After Overlap, the caller has to ask in each round for the results of every
// open window of every group that has changed. No row may be added during a round.
func (l *List) BeginChanges() {
	if l.overlap != nil {
		l.overlap.round++
	}
}

// InWindow names the window of the following results, and says whether they are its last ones.
func (l *List) InWindow(end int64, final bool) {
	if l.overlap != nil {
		l.overlap.window, l.overlap.final = end, final
	}
}

// overlapped is what a tally keeps for the results of large groups in overlapping windows.
type overlapped struct {
	round   uint64   // the last one that has used the tally
	changed []uint32 // slots that had changed before that round

	order   *order             // for percentiles
	results map[int64]*outcome // by window, for those in which this is the first tally
}

// outcome is the last result of a window.
type outcome struct {
	most [][]byte // the keys of the most frequent values
}

// overlapResult is like result, but takes time only for the values that have changed. ok is false if that does not pay.
func (t tallies) overlapResult(a *accumulator, parts []Partial) (v codecs.Value, ok bool) {
	all, values := talliesOf(a, parts)
	switch o := a.overlap; {
	case o.final:
		for _, part := range all {
			if part.overlapped != nil {
				delete(part.overlapped.results, o.window)
			}
		}
	case t.arranged == byRank:
		measureOrders(a, parts)
		if values > fewValues*len(all) {
			return t.percentileOf(a, all), true
		}
	case t.arranged != byFrequency: // the result lists all values
	case int64(values) > max(fewValues, o.windows*a.param/2): // so the outcomes take less memory than the values
		return t.updateOutcome(a, all, values), true
	}
	return v, false
}

// enter brings the tally to the current round.
func (t *tally) enter(round uint64) *overlapped {
	o := t.overlapped
	switch {
	case o == nil:
		o = &overlapped{changed: t.slots()}
		t.overlapped = o
	case o.round == round:
		return o
	default:
		o.changed = slices.Clone(t.Dirty.List())
	}
	if o.order != nil {
		o.order.update(t)
	}
	o.round = round
	t.Dirty.Clear()
	return o
}

// updateOutcome returns a result that depends on the most frequent values.
func (t tallies) updateOutcome(a *accumulator, all []*tally, values int) codecs.Value {
	changed := 0
	for _, part := range all {
		changed += len(part.enter(a.overlap.round).changed)
	}
	first := all[0].overlapped
	last := first.results[a.overlap.window]
	r := &reading{}
	if last == nil || changed*len(all) > values {
		r.total, last = sumOf(all), &outcome{}
		if first.results == nil {
			first.results = map[int64]*outcome{}
		}
		first.results[a.overlap.window] = last
	} else {
		r.total = candidates(all, last.most)
	}
	result := t.of(a, r)
	last.most = last.most[:0]
	for _, slot := range r.most {
		last.most = append(last.most, bytes.Clone(r.total.Key(slot)))
	}
	return result
}

// candidates returns the total counts of the values that were the most frequent ones, and of those that have changed
// since. Counts only grow, so no other value can be among the most frequent ones now.
func candidates(all []*tally, most [][]byte) *tally {
	total := newTally()
	add := func(hash uint64, key []byte) {
		if _, found := total.Lookup(hash, key); !found {
			total.add(hash, key, countIn(all, hash, key))
		}
	}
	for _, key := range most {
		add(codecs.KeyHash(key), key)
	}
	for _, t := range all {
		for _, slot := range t.overlapped.changed {
			add(t.hashes[slot], t.Key(slot))
		}
	}
	return total
}

// measureOrders counts the memory of the orders of large tallies, whether a result has needed them yet or not.
func measureOrders(a *accumulator, parts []Partial) {
	for _, part := range parts {
		if b := part.bag(a); b.tally != nil && b.tally.live() > fewValues {
			held := orderBytes * int64(b.tally.live())
			part.Groups.bagBytes += held - b.reading
			b.reading = held
		}
	}
}

// percentileOf returns the percentile of the values of all tallies.
func (t tallies) percentileOf(a *accumulator, all []*tally) codecs.Value {
	ranges, count := make([]orderRange, len(all)), uint64(0)
	for i, part := range all {
		o := part.enter(a.overlap.round)
		if o.order == nil {
			o.order = newOrder(part)
		}
		ranges[i] = o.order.whole(part)
		count += o.order.count
	}
	return t.ranking.result(a, count, func(rank uint64) []byte { return selectRank(slices.Clone(ranges), rank) })
}
