package top

import (
	"iter"

	"leat/dataflow"
)

// A row that a Stream keeps changes half a dozen spaces. If these are large, most of the time is spent waiting for main
// memory. So while most rows are kept, the Stream looks ahead, see keyed.Space.Prefetch.

const (
	// prefetchedRows is the number of rows for which the spaces are prefetched together.
	prefetchedRows = 64
	// minPrefetchedGroups is the number of stored rows below which the spaces stay in the processor's cache anyway.
	minPrefetchedGroups = 1 << 13
)

// upcoming has the places that the next rows get if all of them are kept.
type upcoming struct {
	standing // of all rows, one after the other
	spans    []rowSpan
}

// prefetch prepares the spaces for some rows. It changes no state.
func (s *Stream) prefetch(b *dataflow.Batch, rows []int32) {
	u := &s.upcoming
	u.reset()
	u.spans = u.spans[:0]
	_, next := s.position(b, int(rows[0]))
	for i, row := range rows {
		per, rank := len(u.per), len(u.rank)
		if s.Config.evaluate(&u.standing, b, int(row)) != nil || len(u.per)-per+len(u.rank)-rank > maxRouted {
			*u = upcoming{}
			return
		}
		lane, order := uint32(0), next+uint64(i)
		if b.Source >= 0 {
			lane, order = s.position(b, int(row))
		}
		u.rank = appendPosition(u.rank, b.Times[row], lane, order)
		u.spans = append(u.spans, rowSpan{uint32(per), uint32(len(u.per)), uint32(rank), uint32(len(u.rank))})
	}
	s.lasts.Prefetch(u.pers)
	s.counts.Prefetch(u.pers)
	s.order.Prefetch(u.pers)
	s.finals.Prefetch(u.pers)
	s.groups.Prefetch(func(yield func([]byte) bool) {
		for per, rank := range u.all {
			if !yield(s.keyOf(per, rank)) {
				return
			}
		}
	})
	member := func(per, rank []byte) []byte { return s.memberOf(s.keyOf(per, rank), group{rank: rank}) }
	s.order.Part(0).PrefetchMembers(u.members(func(per, rank []byte) (_, _ []byte) { return per, member(per, rank) }))
	s.dirty.Part(0).PrefetchMembers(u.members(func(per, _ []byte) (_, _ []byte) { return nil, per }))
	s.finals.Part(0).PrefetchMembers(u.members(func(per, rank []byte) (_, _ []byte) {
		return per, s.reversed(member(per, rank))
	}))
}

func (u *upcoming) all(yield func(per, rank []byte) bool) {
	for _, at := range u.spans {
		if !yield(u.per[at.perFrom:at.perTo], u.rank[at.rankFrom:at.rankTo]) {
			return
		}
	}
}

func (u *upcoming) pers(yield func([]byte) bool) {
	u.all(func(per, _ []byte) bool { return yield(per) })
}

// members iterates over the keys and members that the rows have in a Multimap.
func (u *upcoming) members(of func(per, rank []byte) (key, member []byte)) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, member []byte) bool) {
		u.all(func(per, rank []byte) bool { return yield(of(per, rank)) })
	}
}
