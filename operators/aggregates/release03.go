package aggregates

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"leat/dataflow/keyed"
)

// Release 0.3 has all accumulators of a partial in one slot, and the values of large bags as values.go says.

// Adopt adds a slot that List.Restore has filled to a Stored group. first says that common is still empty. ordered has
// to be empty, and is not used unless HasOrdered.
func (s *Stored) Adopt(common, ordered, old Partial, first bool) {
	for i := range s.all {
		a, into := &s.all[i], ordered
		if a.common {
			into = common
		}
		if a.bag != nil || a.common && !first {
			a.join(into.Groups, into.Slot, old)
			continue
		}
		r := readerOf(a.words.append(nil, old.Groups, old.words(a)))
		a.words.restore(&r, into.Groups, into.words(a))
	}
}

// AppendRelease03 is like List.Append, for two slots that Decode has filled.
func (s *Stored) AppendRelease03(dst []byte, common, ordered Partial) []byte {
	for i := range s.all {
		a, p := &s.all[i], ordered
		if a.common {
			p = common
		}
		switch _, isSketch := a.bag.(sketches); {
		case a.bag == nil:
			dst = a.words.append(dst, p.Groups, p.words(a))
		case p.bag(a).set == nil:
			dst = a.encodeBag(dst, p.bag(a))
		case isSketch:
			var all bag
			sketches{}.load(a, p.bag(a).set, &all)
			dst = a.encodeBag(dst, &all)
		default:
			dst = append(dst, bagApart)
		}
	}
	return dst
}

// Apart is a set whose values have entries of their own in release 0.3.
type Apart struct {
	ID uint64
	a  *accumulator
}

// AppendApart appends those of a slot.
func (s *Stored) AppendApart(dst []Apart, p Partial) []Apart {
	for i := range s.all {
		a := &s.all[i]
		if _, isSketch := a.bag.(sketches); a.bag != nil && !isSketch && p.bag(a).set != nil {
			dst = append(dst, Apart{p.bag(a).set.id, a})
		}
	}
	return dst
}

// put converts a member on one side of the set to an entry as List.Values gives it.
func (x Apart) put(side uint64, e keyed.Entry, put func(name, value []byte)) {
	name := x.a.valueName()
	switch t, isTally := x.a.bag.(tallies); {
	case x.a.isDistinct():
		put(append(name, e.Member...), binary.AppendUvarint(nil, numberOf(e.Value)))
	case !isTally:
		eachItem(e.Member, e.Value, func(number uint64, item []byte) {
			put(binary.BigEndian.AppendUint64(name, number), item)
		})
	case side == 0 || t.arranged == byRank:
		put(append(name, t.keyOfMember(side, e.Member)...), binary.AppendUvarint(nil, numberOf(e.Value)))
	}
}

// Values calls put with the entries of all values, as List.Values does.
func (x Apart) Values(put func(name, value []byte)) {
	for side := range uint64(2) {
		for member, value := range x.a.sets.members.Scan(x.a.sets.key(&set{id: x.ID}, side), nil) {
			x.put(side, keyed.Entry{Member: member, Value: value}, put)
		}
	}
}

// ChangedValues is like Apart.Values for the values of all sets that have changed since the last snapshot. find returns
// a set and its put, or nil for a set that is left out.
func (s *Stored) ChangedValues(find func(id uint64) (Apart, func(name, value []byte))) {
	// Items have to be in order. Deletions come first, because a value may have moved to the other side.
	changes := slices.SortedFunc(s.sets.members.Changes(false), func(x, y keyed.Entry) int {
		return cmp.Or(cmp.Compare(min(1, len(x.Value)), min(1, len(y.Value))), bytes.Compare(x.Member, y.Member))
	})
	for _, e := range changes {
		id, side := parseSetKey(e.Key)
		if x, put := find(id); put != nil {
			x.put(side, e, put)
		}
	}
}
