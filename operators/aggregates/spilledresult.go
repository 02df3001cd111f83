package aggregates

import (
	"bytes"
	"cmp"
	"slices"

	"leat/codecs"
	"leat/dataflow/keyed"
	"leat/internal/headroom"
	"leat/operators/internal/entry"
)

// spilledGroup has the values of one aggregate for one result: those in runs, and those in the bags of the partials.
type spilledGroup struct {
	*accumulator
	parts []Partial
	names []string // of the sets
	runs  []*runReader
	total uint64 // the sum of the counts in the runs
}

// spilledResult is result for partials of which at least one has spilled values.
func (a *accumulator) spilledResult(parts []Partial) codecs.Value {
	s := a.spilled
	s.mu.Lock()
	defer s.mu.Unlock()
	g := spilledGroup{accumulator: a, parts: parts, names: a.setsOf(parts)}
	var blocks headroom.Meter
	for _, name := range g.names {
		h := s.header([]byte(name))
		if len(h.runs) == 0 {
			keyed.Fail(entry.ErrDamaged)
		}
		g.total += h.total
		for _, run := range h.runs {
			blocks.Add(int(min(run.bytes, runBlockBytes)))
			g.runs = append(g.runs, s.readRun([]byte(name), run.number))
		}
	}
	if a.repeated {
		g.dropKept()
	}
	switch t, counted := a.bag.(tallies); {
	case !counted:
		return codecs.IntValue(g.countDistinct())
	case t.arranged == byRank:
		return g.percentile(t.ranking)
	default:
		return t.of(a, &reading{total: g.mostFrequent(int(max(1, a.param)))})
	}
}

// dropKept frees what the bags have kept from results before their session was joined to one with spilled values.
func (g *spilledGroup) dropKept() {
	measureUnion(g.accumulator, g.parts, nil)
	for _, p := range g.parts {
		if b := p.bag(g.accumulator); b.tally != nil {
			p.Groups.bagBytes -= b.reading
			b.tally.reading, b.reading = nil, 0
		}
	}
}

// values merges all values of the group.
func (g *spilledGroup) values() *valueCursor {
	g.spilled.rescans = g.isRepeated()
	var all []*valueCursor
	for _, r := range g.runs {
		all = append(all, &r.valueCursor)
	}
	for _, p := range g.parts {
		all = append(all, p.bag(g.accumulator).sortedValues())
	}
	return mergeValues(all)
}

func (g *spilledGroup) percentile(k ranking) codecs.Value {
	n := g.total
	all, _ := talliesOf(g.accumulator, g.parts)
	for _, t := range all {
		for _, count := range t.words[:t.Len()] {
			n += count
		}
	}
	// The two ranks are neighbours, so the second one may be that of the previous value, but of no earlier one.
	var previous []byte
	values, passed := g.values(), uint64(0)
	return k.result(g.accumulator, n, func(rank uint64) []byte {
		for ; passed < rank; passed += values.count {
			previous = values.value
			if !values.next() {
				keyed.Fail(entry.ErrDamaged)
			}
		}
		if rank <= passed-values.count {
			return previous
		}
		return values.value
	})
}

// mostFrequent returns a small tally that includes the k most frequent values.
func (g *spilledGroup) mostFrequent(k int) *tally {
	type candidate struct {
		value []byte
		count uint64
	}
	var best []candidate
	var copied headroom.Meter
	var floor uint64 // k smaller values have at least this count
	for values := g.values(); values.next(); {
		if values.count <= floor {
			continue
		}
		copied.Add(len(values.value))
		if best = append(best, candidate{bytes.Clone(values.value), values.count}); len(best) == 2*k {
			slices.SortStableFunc(best, func(x, y candidate) int { return cmp.Compare(y.count, x.count) })
			best, floor = best[:k], best[k-1].count
		}
	}
	t := newTally()
	for _, c := range best {
		t.add(codecs.KeyHash(c.value), c.value, c.count)
	}
	return t
}

// spilledCount is the last result of count_distinct, from which the next one follows by looking up the new values. The
// values of a set do not change while a partial in memory refers to it.
type spilledCount struct {
	n     int64
	names []string
	seen  map[*uniques]int // the lengths that their lists had
}

// maxCountedParts is the number of partials up to which a spilledCount is kept. In overlapping windows, the memory of
// all of them grows with its square.
const maxCountedParts = 256

func (g *spilledGroup) countDistinct() int64 {
	now := spilledCount{names: g.names, seen: map[*uniques]int{}}
	var first *set
	for _, p := range g.parts {
		b := p.bag(g.accumulator)
		first = cmp.Or(first, b.set)
		if b.uniques != nil {
			now.seen[b.uniques] = b.uniques.size()
		}
	}
	window, keeps := int64(0), g.repeated
	if o := g.overlap; o != nil {
		window, keeps = o.window, !o.final && len(g.parts) <= maxCountedParts
	}
	if last := first.counts[window]; now.continues(last) {
		now.n = last.n + g.countAbsent(now.addedSince(last))
	} else {
		for values := g.values(); values.next(); {
			now.n++
		}
	}
	switch {
	case !keeps:
		delete(first.counts, window)
	case first.counts == nil:
		first.counts = map[int64]spilledCount{window: now}
	default:
		first.counts[window] = now
	}
	return now.n
}

// continues reports whether c has the same sets as an earlier count, and all of its uniques.
func (c spilledCount) continues(last spilledCount) bool {
	for u := range last.seen {
		if _, found := c.seen[u]; !found {
			return false
		}
	}
	return slices.Equal(c.names, last.names)
}

// addedSince returns the values that memory did not have at an earlier count.
func (c spilledCount) addedSince(last spilledCount) *valueCursor {
	var added bag
	for u, end := range c.seen {
		for at := last.seen[u]; at < end; {
			var x unique
			if x, at = u.at(at); !last.hadInMemory(x) {
				added.uniquesOf().add(x)
			}
		}
	}
	return added.sortedValues()
}

func (c spilledCount) hadInMemory(x unique) bool {
	for u, end := range c.seen {
		if at, found := u.find(x); found && at < end {
			return true
		}
	}
	return false
}

// countAbsent returns how many of some values are in no run.
func (g *spilledGroup) countAbsent(values *valueCursor) (n int64) {
	for values.next() {
		if !slices.ContainsFunc(g.runs, func(r *runReader) bool { return r.has(values.value) }) {
			n++
		}
	}
	return n
}
