package aggregates

import (
	"bytes"
	"slices"

	"leat/codecs"
	"leat/dataflow/keyed"
	"leat/internal/headroom"
)

// The set of uniques has a member for each value on side 0: its canonical key, with a count that has no meaning.
//
// Once a group has a set, its values go straight there instead of through its uniques. They wait in a short list, so
// that the processor can fetch their places in the set together. If the sets are partly on disk, the values stay in
// the uniques until the group is settled, see sets.onDisk.

// waitingValues are values that have not been added to their sets yet.
type waitingValues struct {
	list []waitingValue
	keys []byte
}

type waitingValue struct {
	to        *set
	from, end int // of its canonical key in keys
}

// maxWaitingBytes is the longest text that takes this way. A longer one is counted in the memory of its group.
const maxWaitingBytes = 256

// addToSet is like accumulator.add for a group with a set, if the aggregate has uniques.
func (s *sets) addToSet(to *set, v codecs.Value) {
	w := &s.waiting
	from := len(w.keys)
	w.keys = codecs.AppendKey(w.keys, v)
	if w.list = append(w.list, waitingValue{to, from, len(w.keys)}); len(w.list) == keyed.PrefetchedKeys {
		s.addWaiting()
	}
}

// addWaiting adds the waiting values to their sets. It has to be called before a set is read, moved or discarded.
func (s *sets) addWaiting() {
	w := &s.waiting
	if len(w.list) == 0 {
		return
	}
	s.members.Part(s.owner).PrefetchMembers(func(yield func(key, member []byte) bool) {
		for _, x := range w.list {
			if !yield(s.key(x.to, 0), w.keys[x.from:x.end]) {
				return
			}
		}
	})
	once := s.number(1)
	for _, x := range w.list {
		if s.members.Add(s.key(x.to, 0), w.keys[x.from:x.end], once) {
			x.to.members++
		}
	}
	w.list, w.keys = w.list[:0], w.keys[:0]
}

func (distincts) store(a *accumulator, s *set, b *bag) {
	in, u, fresh := a.sets, b.uniques, s.members == 0
	var stored headroom.Meter
	add := func(member []byte) {
		stored.Add(storedCopies * len(member))
		key := in.key(s, 0)
		if fresh {
			in.members.Insert(key, member, in.number(1))
		} else if !in.members.Add(key, member, in.number(1)) {
			return
		}
		s.members++
	}
	if !fresh && in.onDisk() {
		for _, member := range u.sortedKeys() {
			add(member)
		}
		return
	}
	for at := 0; at < u.size(); {
		var x unique
		x, at = u.at(at)
		add(x.canonical(&in.member))
	}
}

// sortedKeys returns the canonical keys of the values in order.
func (u *uniques) sortedKeys() [][]byte {
	keys := headroom.Make[[]byte](int(u.n))
	var ints, buffer []byte
	for at := 0; at < u.size(); {
		var x unique
		if x, at = u.at(at); x.key == nil {
			key := x.canonical(&buffer)
			ints = append(headroom.Grow(ints, len(key)), key...)
			x.key = ints[len(ints)-len(key):]
		}
		keys = append(keys, x.key)
	}
	slices.SortFunc(keys, bytes.Compare)
	return keys
}

func (distincts) load(a *accumulator, s *set, b *bag) {
	for member := range a.sets.members.Scan(a.sets.key(s, 0), nil) {
		b.uniquesOf().add(uniqueOfKey(member))
	}
}

func (distincts) resultOfSets(a *accumulator, parts []Partial) (codecs.Value, error) {
	return codecs.IntValue(int64(parts[0].bag(a).set.members)), nil
}
