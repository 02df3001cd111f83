package tablejoin

import (
	"bytes"
	"encoding/binary"
	"slices"

	"leat/operators/internal/entry"
	"leat/operators/joins"
)

// With a joins.Comparison, the members of both sides begin with the ranks of their rows, and each join key has a
// summary with the lowest ranks of its right rows. A change of a left row reads only the summary. A change of a right
// row reads only the left rows whose ranks are between the deciding ones before and after it, and these are the rows
// whose answers change. On disk it may also pass over left rows that were deleted recently, see keyed.Multimap.Scan.
//
// Pairs for which joins.NeedsTest is true are still tested and counted in stored.matches. Usually there are none.

// summary describes the rows of a join key. It is stored when a change is done, so a change that is continued finds
// the same one again.
type summary struct {
	rows [2][joins.Classes]uint64 // by side and class
	// deciding has the lowest different ranks of the accepted right rows of each class, see Comparison.Deciding. The
	// lists are replaced and never changed.
	deciding [joins.Classes][][]byte
}

// memberRange has the members that are not less than from, and less than to.
type memberRange struct{ from, to []byte }

// ranking is what a joiner knows of the ranks for its current change.
type ranking struct {
	before, after summary
	ranges        []memberRange // of the partners that have to be read, in order; they do not overlap
	ranks         [2][]byte     // buffers for those of the old and the new row
}

// class returns the class of a rank, which is empty for a row without one.
func class(rank []byte) joins.Class {
	if len(rank) == 0 {
		return joins.Unranked
	}
	return rank[0]
}

// rankRows sets the ranks of the rows of a change.
func (j *joiner) rankRows(c *change) {
	for i, r := range [...]*row{&c.old, &c.new} {
		if r.cells == nil {
			continue
		}
		j.tested.Columns.Reset(1, len(j.Columns))
		j.fill(&j.tested, 0, bySide(c.side, r.cells, nil))
		rank := j.Comparison.AppendRank(j.ranking.ranks[i][:0], c.side, &j.tested)
		j.ranking.ranks[i] = rank
		if rank[0] != joins.Unranked {
			r.rank = rank
		}
	}
}

// summarize sets the summaries and the ranges for a change whose rows have been replaced in their side.
func (j *joiner) summarize(c *change) {
	k := &j.ranking
	k.before = j.sides[joins.Right].summaryOf(c.key)
	k.after, k.ranges, c.ranking = k.before, k.ranges[:0], k
	if n := &k.after.rows[c.side][class(c.old.rank)]; c.old.cells != nil && *n > 0 {
		*n--
	}
	if c.new.cells != nil {
		k.after.rows[c.side][class(c.new.rank)]++
	}
	if c.side == joins.Right {
		j.updateDeciding(c)
	}
	for of := range joins.Classes {
		tests := func(r *row) bool { return r.cells != nil && joins.NeedsTest(class(r.rank), of) }
		switch {
		case k.before.rows[1-c.side][of] == 0:
		case tests(&c.new) || c.side == joins.Right && tests(&c.old):
			k.ranges = append(k.ranges, rangeOfClass(of))
		case !slices.EqualFunc(k.before.deciding[of], k.after.deciding[of], bytes.Equal):
			// The left rows that are in exactly one of two ranges.
			was, is := j.unmatched(of, k.before.deciding[of]), j.unmatched(of, k.after.deciding[of])
			ends := [][]byte{was.from, was.to, is.from, is.to}
			slices.SortFunc(ends, bytes.Compare)
			k.ranges = append(k.ranges, memberRange{ends[0], ends[1]}, memberRange{ends[2], ends[3]})
		}
	}
}

// updateDeciding sets the deciding ranks after the change of a right row.
func (j *joiner) updateDeciding(c *change) {
	lists, most := &j.ranking.after.deciding, j.Comparison.Deciding()
	add := func(rank []byte) {
		list := lists[rank[0]]
		if at, found := slices.BinarySearchFunc(list, rank, bytes.Compare); !found && at < most {
			list = slices.Insert(slices.Clone(list), at, bytes.Clone(rank))
			lists[rank[0]] = list[:min(len(list), most)]
		}
	}
	old, rights := c.old.rank, &j.sides[joins.Right]
	list := lists[class(old)]
	at, decides := slices.BinarySearchFunc(list, old, bytes.Compare)
	if decides && !bytes.Equal(old, c.new.rank) && !rights.hasRankOf(&c.old) {
		// The search begins after the last deciding rank, and so does not pass over the members that were deleted earlier.
		lists[old[0]] = slices.Delete(slices.Clone(list), at, at+1)
		if next := rights.firstRank(c.key, rangeOfRank(list[len(list)-1]).to); class(next) == old[0] {
			add(next)
		}
	}
	if joins.IsAccepted(c.new.rank) {
		add(c.new.rank)
	}
}

// hasRankOf reports whether any row has the join key and the rank of one that has been removed. It first looks behind
// that row, because rows that are deleted in order would otherwise be passed over again and again.
func (s *side) hasRankOf(r *row) bool {
	return bytes.Equal(s.firstRank(r.key, s.memberOf(r.kind(), r)), r.rank) ||
		bytes.Equal(s.firstRank(r.key, rangeOfRank(r.rank).from), r.rank)
}

// firstRank returns the rank of the first entry of a join key from a member on, or nil.
func (s *side) firstRank(key, from []byte) (rank []byte) {
	s.rows.scan(key, from, func(e stored) bool {
		rank, _ = splitMember(e.member)
		return false
	})
	return rank
}

func rangeOfClass(of joins.Class) memberRange {
	if of == joins.Unranked {
		return memberRange{nil, []byte{rankedMember}}
	}
	return rangeOfRank([]byte{of})
}

// rangeOfRank returns the members whose ranks begin with some bytes, of which the last is less than FF.
func rangeOfRank(rank []byte) memberRange {
	from := append([]byte{rankedMember}, rank...)
	to := bytes.Clone(from)
	to[len(to)-1]++
	return memberRange{from, to}
}

// unmatched returns the accepted left rows of a class that match none of the deciding ranks.
func (j *joiner) unmatched(of joins.Class, deciding [][]byte) memberRange {
	all := rangeOfRank([]byte{of, joins.Accepted})
	if len(deciding) == 0 {
		return all
	}
	equal := rangeOfRank(deciding[0])
	switch {
	case len(deciding) > 1:
		return memberRange{all.from, all.from}
	case j.Comparison.Deciding() > 1:
		return equal
	case j.Comparison.Matches(deciding[0], deciding[0]):
		return memberRange{all.from, equal.from}
	default:
		return memberRange{all.from, equal.to}
	}
}

// matchesByRank reports whether a left row of a rank has a partner of its class, before and after a change.
func (j *joiner) matchesByRank(c *change, rank []byte) (before, after bool) {
	if !joins.IsAccepted(rank) {
		return false, false
	}
	matches := func(right []byte) bool { return j.Comparison.Matches(rank, right) }
	return slices.ContainsFunc(c.ranking.before.deciding[rank[0]], matches),
		slices.ContainsFunc(c.ranking.after.deciding[rank[0]], matches)
}

// summaryOf returns the summary of a join key, which the right side has.
func (s *side) summaryOf(key []byte) (x summary) {
	member := append(s.member[:0], summaryMember)
	value, found := s.rows.get(key, member)
	s.member = member
	if !found {
		return x
	}
	r := entry.Reader{Src: readStored(member, value).cells}
	for side := range x.rows {
		for of := range x.rows[side] {
			x.rows[side][of] = r.Uvarint()
		}
	}
	for len(r.Src) > 0 && !r.Bad {
		if rank := r.Sized(); joins.IsAccepted(rank) && rank[0] < joins.Classes {
			x.deciding[rank[0]] = append(x.deciding[rank[0]], rank)
		}
	}
	return x
}

// setSummary stores the summary of a join key, or deletes it if the key has no rows.
func (s *side) setSummary(key []byte, x *summary) {
	s.member = append(s.member[:0], summaryMember)
	if x.rows == (summary{}).rows {
		s.delete(key, s.member)
		return
	}
	cells := make([]byte, 0, 64)
	for side := range x.rows {
		for _, n := range x.rows[side] {
			cells = binary.AppendUvarint(cells, n)
		}
	}
	for _, list := range x.deciding {
		for _, rank := range list {
			cells = entry.AppendSized(cells, rank)
		}
	}
	s.put(key, &stored{member: s.member, cells: cells})
}
