package aggregates

import "leat/codecs"

// distincts counts the different values of a stream. Unlike tallies it cannot retract a value, because it does not
// know how often that has occurred. In return a value takes much less memory, and is written only once.
type distincts struct{}

func (a *accumulator) isDistinct() bool {
	_, is := a.bag.(distincts)
	return is
}

func (b *bag) uniquesOf() *uniques {
	if b.uniques == nil {
		b.uniques = &uniques{}
	}
	return b.uniques
}

func (distincts) add(_ *accumulator, p *Groups, b *bag, in *operand) {
	b.uniquesOf().add(uniqueOf(in.v, &p.scratch))
}

func (distincts) join(_ *accumulator, b, from *bag) {
	switch {
	case from.uniques == nil:
	case b.uniques == nil:
		b.uniques = from.uniques.clone()
	default:
		b.uniques.addAll(from.uniques, 0)
	}
}

// keptCount is what uniques keep if the count over several of them is asked for again and again. The next count then
// takes time only for the values that have been added since.
type keptCount struct {
	// After List.Repeat:
	union  *uniques // the values of all partials of the group
	merged int      // length of the part of the list that union has

	// After List.Overlap:
	round          uint64                // the last one that has used the uniques
	firstNew, seen int                   // the values between these offsets were new in that round
	counts         map[int64]windowCount // by window, for those in which these are the first uniques
}

// windowCount is the last result of a window.
type windowCount struct {
	round uint64
	n     int64
}

func (u *uniques) keep() *keptCount {
	if u.kept == nil {
		u.kept = &keptCount{}
	}
	return u.kept
}

func (distincts) result(a *accumulator, parts []Partial) codecs.Value {
	var room [32]*uniques
	all, values := room[:0], 0
	for _, part := range parts {
		if u := part.bag(a).uniques; u != nil {
			all, values = append(all, u), values+int(u.n)
		}
	}
	var union *uniques
	var n int64
	pays := len(all) > 1 && values > fewValues
	switch o := a.overlap; {
	case o != nil && o.final:
		for _, u := range all {
			if u.kept != nil {
				delete(u.kept.counts, o.window)
			}
		}
		n = countOf(all)
	case o != nil && pays:
		n = o.updateCount(all)
	case a.repeated && pays:
		union = updateUnion(all)
		n = int64(union.n)
	default:
		n = countOf(all)
	}
	if a.repeated {
		measureUnion(a, parts, union)
	}
	return codecs.IntValue(n)
}

// countOf returns the number of different values in all.
func countOf(all []*uniques) int64 {
	switch len(all) {
	case 0:
		return 0
	case 1:
		return int64(all[0].n)
	}
	return int64(unionOf(all).n)
}

// unionOf returns new uniques with the values of all. There must be some.
func unionOf(all []*uniques) *uniques {
	largest := all[0] // copying it takes much less than adding its values
	for _, u := range all {
		if u.n > largest.n {
			largest = u
		}
	}
	union := largest.clone()
	for _, u := range all {
		if u != largest {
			union.addAll(u, 0)
		}
	}
	return union
}

// updateUnion returns the union of all, which they keep. A group gets more partials, and sessions merge, but a value
// never leaves its group. So any union that one of them has kept can be continued.
func updateUnion(all []*uniques) (union *uniques) {
	for _, u := range all {
		if kept := u.keep().union; kept != nil && (union == nil || kept.n > union.n) {
			union = kept
		}
	}
	complete := union == nil
	if complete {
		union = unionOf(all)
	}
	for _, u := range all {
		if u.kept.union != union {
			u.kept.union, u.kept.merged = union, 0
		}
		if !complete {
			union.addAll(u, u.kept.merged)
		}
		u.kept.merged = u.size()
	}
	return union
}

// measureUnion counts the memory of a kept union as that of the first bag. If it is nil, the bags drop what they keep.
func measureUnion(a *accumulator, parts []Partial, union *uniques) {
	held := int64(0)
	if union != nil {
		held = union.memory()
	}
	for _, part := range parts {
		b := part.bag(a)
		if b.uniques == nil {
			continue
		}
		if union == nil {
			b.uniques.kept = nil
		}
		part.Groups.bagBytes += held - b.reading
		b.reading, held = held, 0
	}
}

// updateCount returns the number of different values in the current window, from its last result if that is faster.
func (o *overlap) updateCount(all []*uniques) int64 {
	bytes, added := 0, 0
	for _, u := range all {
		k := u.keep()
		if k.round != o.round {
			k.round, k.firstNew, k.seen = o.round, k.seen, u.size()
		}
		bytes, added = bytes+k.seen, added+k.seen-k.firstNew
	}
	first := all[0].kept
	last, known := first.counts[o.window]
	switch {
	case known && last.round == o.round:
	case known && added*len(all) <= bytes:
		last.n += countNew(all)
	default:
		last.n = countOf(all)
	}
	if first.counts == nil {
		first.counts = map[int64]windowCount{}
	}
	first.counts[o.window] = windowCount{o.round, last.n}
	return last.n
}

// countNew returns the number of values that none of all had before this round.
func countNew(all []*uniques) (n int64) {
	for i, u := range all {
		for next := u.kept.firstNew; next < u.size(); {
			var x unique
			x, next = u.at(next)
			counted := false
			for k := 0; k < len(all) && !counted; k++ {
				at, found := all[k].find(x)
				counted = found && (k < i || at < all[k].kept.firstNew)
			}
			if !counted {
				n++
			}
		}
	}
	return n
}
