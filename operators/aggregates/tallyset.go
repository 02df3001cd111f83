package aggregates

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"leat/codecs"
	"leat/internal/headroom"
)

// arrangement says how the values of a tally are stored in a set, so that a change and the next result read only a few
// of them. Unless stated otherwise, side 0 has a member for each value, which is its canonical key, with its count.
type arrangement uint8

const (
	// onlyCounted is for the number of different values of a table.
	onlyCounted arrangement = iota
	// ascending is for the smallest values. The summary is the first member.
	ascending
	// descending is like ascending with reversed members. Of a pair, only the second argument is reversed.
	descending
	// byFrequency also has a member for each value on side 1: the inverted count in 8 bytes, and the canonical key.
	// Over streams counts only grow, so side 1 lacks the members after the summary, unless that is empty. set.below is
	// the number of members on side 1.
	byFrequency
	// byRank is for percentiles. The summary is the key of the result. Smaller values are reversed on side 1 instead of
	// side 0, and set.below is the sum of their counts. So the neighbours of the result come first on both sides, and a
	// change moves at most one value to the other side. If the result lies between two values, the summary is the
	// smaller one.
	byRank
)

// appendReversed appends bytes that sort in the opposite order of canonical keys. One key can be the beginning of
// another, so it needs an end mark.
func appendReversed(dst, key []byte) []byte {
	for _, c := range key {
		dst = append(dst, ^c)
	}
	return append(dst, 0xFF)
}

// cutReversed returns the key that appendReversed has put at the beginning of a member, and the rest.
func cutReversed(member []byte) (key, rest []byte) {
	key = appendReversed(make([]byte, 0, len(member)+1), member)
	_, after, _ := codecs.DecodeKey(key)
	n := len(key) - len(after)
	return key[:n], member[n+1:]
}

// memberOf returns where the count of a value is. The member is valid until the next call.
func (t tallies) memberOf(in *sets, s *set, key []byte) (side uint64, member []byte) {
	switch {
	case t.arranged == descending && t.by:
		_, value, _ := codecs.DecodeKey(key)
		in.member = append(appendReversed(in.member[:0], key[:len(key)-len(value)]), value...)
	case t.arranged == descending:
		in.member = appendReversed(in.member[:0], key)
	case t.arranged == byRank && bytes.Compare(key, s.summary) < 0:
		in.member, side = appendReversed(in.member[:0], key), 1
	default:
		return 0, key
	}
	return side, in.member
}

// keyOfMember is the reverse of memberOf.
func (t tallies) keyOfMember(side uint64, member []byte) []byte {
	if side == 0 && t.arranged != descending {
		return member
	}
	key, rest := cutReversed(member)
	return append(key, rest...)
}

func (t tallies) store(a *accumulator, s *set, b *bag) {
	in, fresh, lostFirst := a.sets, s.members == 0, false
	var stored headroom.Meter
	for slot := range b.tally.allSlots(!fresh && in.onDisk()) {
		key, more := b.tally.Key(slot), b.tally.words[slot] // more may be negative
		if more == 0 {
			continue
		}
		stored.Add(storedCopies * len(key))
		side, member := t.memberOf(in, s, key)
		var before uint64
		if !fresh {
			value, _ := in.members.Get(in.key(s, side), member)
			before = numberOf(value)
		}
		after := before + more
		in.setCount(s, side, member, before, after)
		if t.arranged != onlyCounted {
			s.total, s.below = s.total+more, s.below+side*more
		}
		switch {
		case t.lists == allValues:
			s.bytes += more * uint64(len(key))
		case t.lists == differentValues:
			s.bytes += (min(after, 1) - min(before, 1)) * uint64(len(key))
		case t.arranged == byFrequency:
			in.setFrequency(s, key, before, after)
		case t.arranged != ascending && t.arranged != descending:
		case after == 0:
			lostFirst = lostFirst || bytes.Equal(member, s.summary)
		case len(s.summary) == 0 || bytes.Compare(member, s.summary) < 0:
			s.summary = bytes.Clone(member)
		}
	}
	if lostFirst {
		from := s.summary
		s.summary = nil
		for member := range in.members.Scan(in.key(s, 0), from) {
			s.summary = bytes.Clone(member)
			break
		}
	}
	switch k := uint64(max(1, a.param)); {
	case t.arranged == byRank:
		r := t.ranking.ranks(max(1, s.total), a.param)
		in.balance(s, min(r.first, r.second))
	case t.arranged == byFrequency && !a.retracts && s.below > 2*k:
		in.keepMostFrequent(s, k)
	}
}

// allSlots iterates over the slots, whatever their counts. With sorted, they are in the order of their keys.
func (t *tally) allSlots(sorted bool) iter.Seq[uint32] {
	all := func(yield func(uint32) bool) {
		for slot := uint32(0); int(slot) < t.Len() && yield(slot); slot++ {
		}
	}
	if !sorted {
		return all
	}
	return slices.Values(slices.SortedFunc(all, func(x, y uint32) int { return bytes.Compare(t.Key(x), t.Key(y)) }))
}

func (s *sets) setCount(of *set, side uint64, member []byte, before, after uint64) {
	key := s.key(of, side)
	switch {
	case before == 0:
		s.members.Insert(key, member, s.number(after))
		of.members++
	case after == 0:
		s.members.Delete(key, member)
		of.members--
	default:
		s.members.Put(key, member, s.number(after))
	}
}

func (s *sets) setFrequency(of *set, key []byte, before, after uint64) {
	s.member = append(binary.BigEndian.AppendUint64(s.member[:0], ^before), key...)
	isKept := func() bool { return len(of.summary) == 0 || bytes.Compare(s.member, of.summary) <= 0 }
	if before > 0 && isKept() {
		s.members.Remove(s.key(of, 1), s.member, 0)
		of.below--
	}
	binary.BigEndian.PutUint64(s.member, ^after)
	if after > 0 && isKept() {
		s.members.Insert(s.key(of, 1), s.member, nil)
		of.below++
	}
}

// keepMostFrequent removes all but the first k members from side 1, see byFrequency.
func (s *sets) keepMostFrequent(of *set, k uint64) {
	var members [][]byte
	for member := range s.members.Scan(s.key(of, 1), nil) {
		if members = append(members, member); uint64(len(members)) == of.below {
			break
		}
	}
	for _, member := range members[k:] {
		s.members.Remove(s.key(of, 1), member, 0)
	}
	of.summary, of.below = bytes.Clone(members[k-1]), k
}

// balance moves values between the sides of a set until the value of a rank is the first on side 0, see byRank.
func (s *sets) balance(of *set, rank uint64) {
	if of.total == 0 {
		of.summary = nil
		return
	}
	var moved [][2][]byte
	if of.below >= rank {
		for member, count := range s.members.Scan(s.key(of, 1), appendReversed(nil, of.summary)) {
			moved = append(moved, [2][]byte{member, count})
			if of.below -= numberOf(count); of.below < rank {
				break
			}
		}
		for _, m := range moved {
			of.summary, _ = cutReversed(m[0])
			s.members.Remove(s.key(of, 1), m[0], len(m[1]))
			s.members.Insert(s.key(of, 0), of.summary, m[1])
		}
		return
	}
	if count, _ := s.members.Get(s.key(of, 0), of.summary); of.below+numberOf(count) >= rank {
		return
	}
	for member, count := range s.members.Scan(s.key(of, 0), of.summary) {
		if of.below+numberOf(count) >= rank {
			of.summary = bytes.Clone(member)
			break
		}
		of.below += numberOf(count)
		moved = append(moved, [2][]byte{member, count})
	}
	for _, m := range slices.Backward(moved) {
		s.members.Remove(s.key(of, 0), m[0], len(m[1]))
		s.member = appendReversed(s.member[:0], m[0])
		s.members.Insert(s.key(of, 1), s.member, m[1])
	}
}

// at returns the key of the value with a rank that is on side 0 of a balanced set.
func (s *sets) at(of *set, rank uint64) []byte {
	upTo := of.below
	for member, count := range s.members.Scan(s.key(of, 0), of.summary) {
		if upTo += numberOf(count); upTo >= rank {
			return bytes.Clone(member)
		}
	}
	return nil
}

func (t tallies) load(a *accumulator, s *set, b *bag) {
	t.loadFirst(a, s, 0, math.MaxUint64, b)
	if t.arranged == byRank {
		t.loadFirst(a, s, 1, math.MaxUint64, b)
	}
}

// loadFirst adds the first members of a side to a bag, until the sum of their counts is at least n.
func (t tallies) loadFirst(a *accumulator, s *set, side, n uint64, b *bag) {
	from := s.summary
	if side == 1 || t.arranged == byFrequency {
		from = nil
	}
	for member, value := range a.sets.members.Scan(a.sets.key(s, side), from) {
		key, count := t.keyOfMember(side, member), numberOf(value)
		b.count(codecs.KeyHash(key), key, count)
		if count >= n {
			return
		}
		n -= count
	}
}

// resultOfSets computes the result from a tally that has only the values on which it depends.
func (t tallies) resultOfSets(a *accumulator, parts []Partial) (codecs.Value, error) {
	s := parts[0].bag(a).set
	if t.arranged == onlyCounted {
		return codecs.IntValue(int64(s.members)), nil
	}
	if t.arranged == byRank {
		r := t.ranking.ranks(max(1, s.total), a.param)
		return t.ranking.result(a, s.total, func(rank uint64) []byte {
			if rank == min(r.first, r.second) {
				return s.summary
			}
			return a.sets.at(s, rank)
		}), nil
	}
	some, k := bag{tally: newTally()}, max(1, a.param)
	switch {
	case s.members == 0:
	case t.lists != fewOfThem:
		if err := a.checkListed(s.bytes); err != nil {
			return codecs.NullValue(), err
		}
		t.load(a, s, &some)
	case t.arranged == byFrequency:
		for member := range a.sets.members.Scan(a.sets.key(s, 1), nil) {
			key := member[8:]
			some.count(codecs.KeyHash(key), key, ^binary.BigEndian.Uint64(member))
			if int64(some.tally.Len()) == k {
				break
			}
		}
	case k == 1:
		key := t.keyOfMember(0, s.summary)
		some.count(codecs.KeyHash(key), key, 1)
	default:
		t.loadFirst(a, s, 0, uint64(k), &some)
	}
	return t.of(a, &reading{total: some.tally}), nil
}

// listing says which values the result of a tally has.
type listing uint8

const (
	fewOfThem listing = iota
	differentValues
	allValues // each as often as it was added
)
