package aggregates

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// The values of a large bag of a Stored group form a set, in these spaces. Numbers are uvarints.
//
//	          key                               member, value
//	members   u8 key group, 2 * number + side   depends on the function; side is 0 or 1
//	unused    u8 key group, 2 * number + side   empty: the set was discarded, and this side may still have members
//	counter   u8 key group                      the last number
//
// The members are described in tallyset.go, distinctset.go, collect.go and sketchblocks.go.
//
// A set has the key group of its group, so that both have the same owner. Its id is 256 * number + key group.
//
// The entry of the group has the byte bagSet and the fields of set in their order. In memory, a bag with a set has only
// what has been added and retracted since it was last settled.

// set is the part of a set that is in the entry of its group. For SpilledValues, summary has the names of the sets of a
// bag, and the fields before it are not used.
type set struct {
	id      uint64
	members uint64 // number of different values, items or blocks
	total   uint64 // number of values, with repetitions
	bytes   uint64 // size of the values in a result that lists all of them
	below   uint64 // see byRank and byFrequency
	summary []byte // depends on the function; it is replaced and never changed

	counts map[int64]spilledCount // by window; only for SpilledValues, and not stored
}

// storable contents can be in a set.
type storable interface {
	contents
	// store applies the values of a bag to a set.
	store(a *accumulator, s *set, b *bag)
	// load adds all values of a set to a bag.
	load(a *accumulator, s *set, b *bag)
	// resultOfSets is like result, for parts of which at least one has a set. Except for items they are settled.
	resultOfSets(a *accumulator, parts []Partial) (codecs.Value, error)
}

// The largest bags that stay in the entry of a Stored group, which is decoded and written at each change.
const (
	maxEntryValues    = 32
	maxEntryRegisters = 256
	maxEntryBytes     = 2 << 10
)

func (b *bag) outgrowsEntry() bool {
	switch {
	case b.tally != nil:
		return b.tally.live() > maxEntryValues || len(b.tally.keys)-b.tally.unkeyed > maxEntryBytes
	case b.uniques != nil:
		return b.uniques.n > maxEntryValues || b.uniques.size() > maxEntryBytes
	case b.sketch != nil:
		return b.sketch.dense != nil || len(b.sketch.sparse) > maxEntryRegisters
	}
	return b.items > maxEntryValues || len(b.list) > maxEntryBytes
}

// maxListedBytes limits a result that lists all values of a group, because it is computed in memory.
const maxListedBytes = 1 << 30

func (a *accumulator) checkListed(bytes uint64) error {
	if bytes > maxListedBytes {
		return fmt.Errorf("%s: the values of the group take more than 1 GiB; max_k, min_k and top_k keep only some", a.text)
	}
	return nil
}

// storedCopies is how often a new value is allocated in a set that is partly on disk: the lookup leaves a note that it
// is absent, which the member then replaces.
const storedCopies = 2

// setBytes is the memory of a set without its summary.
const setBytes = 64

func (s *set) append(dst []byte) []byte {
	for _, n := range [...]uint64{s.id, s.members, s.total, s.bytes, s.below} {
		dst = binary.AppendUvarint(dst, n)
	}
	return entry.AppendSized(dst, s.summary)
}

func (r *reader) set() *set {
	return &set{r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint(), bytes.Clone(r.Sized()), nil}
}

// setSpaces has the sets of all groups of an operator.
type setSpaces struct {
	members *keyed.Multimap
	unused  keyed.Map
	counter keyed.Map
}

// sets is the access of one owner to the sets.
type sets struct {
	*setSpaces
	owner    int
	keyGroup byte // of new sets
	waiting  waitingValues

	reclaiming []byte // the key of members that is being deleted; nil = none
	reclaimed  []byte // the last member of it that was deleted
	inUnused   keyed.Walk
	inMembers  keyed.Walk

	keyText, member, value []byte // buffers
	reader                 reader
}

// key returns the key of the members on one side of a set. It is valid until the next call.
func (s *sets) key(of *set, side uint64) []byte {
	s.keyText = binary.AppendUvarint(append(s.keyText[:0], byte(of.id)), 2*(of.id>>8)+side)
	return s.keyText
}

// onDisk reports whether some of the owner's members are only on disk. The values of a bag are then stored in the order
// of their keys, because neighbours share the blocks that have to be read for them.
func (s *sets) onDisk() bool { return !s.members.Part(s.owner).InMemory() }

// number encodes a value, which is valid until the next call.
func (s *sets) number(n uint64) []byte {
	s.value = binary.AppendUvarint(s.value[:0], n)
	return s.value
}

// numberOf is the reverse of number. It returns 0 for an empty value.
func numberOf(value []byte) uint64 {
	n, _ := binary.Uvarint(value)
	return n
}

func (s *sets) create() *set {
	s.keyText = append(s.keyText[:0], s.keyGroup)
	last, _ := s.counter.Get(s.keyText)
	number := numberOf(last) + 1
	s.counter.Put(s.keyText, s.number(number))
	return &set{id: number<<8 | uint64(s.keyGroup)}
}

// discard takes the set from a bag, if it has one.
func (s *sets) discard(b *bag) {
	if b.set != nil {
		s.addWaiting()
		s.unused.Insert(s.key(b.set, 0), nil)
		s.unused.Insert(s.key(b.set, 1), nil)
		b.set = nil
	}
}

// Reclaim deletes about n values of the owner's discarded sets, or fewer long ones, see keyed.Weight. values is the
// result of Unreclaimed, and all says that all sets have been discarded.
func (s *Stored) Reclaim(n int, values int64, all bool) {
	in := s.sets
	switch {
	case values == 0: // scans would pass over the deleted members on disk
		in.unused.Part(in.owner).Walk(&in.inUnused, n, func(e keyed.Entry) { in.unused.Delete(e.Key) })
		in.reclaiming, in.reclaimed = nil, nil
	case all: // unlike a scan, a walk does not have to sort the members
		in.members.Part(in.owner).Walk(&in.inMembers, n, func(e keyed.Entry) {
			in.members.Remove(e.Key, e.Member, len(e.Value))
		})
	default:
		in.reclaim(n)
	}
}

// Unreclaimed returns the number of sides of discarded sets, and the number of values of all sets, over all owners.
func (s *Stored) Unreclaimed() (sides, values int64) {
	return s.sets.unused.Len(), s.sets.members.Len()
}

// ResetNumbers removes the counters of all owners. No set may be left.
func (s *Stored) ResetNumbers() {
	var walk keyed.Walk
	for counter := &s.sets.counter; counter.Len() > 0; {
		counter.Walk(&walk, dataflow.KeyGroups, func(e keyed.Entry) { counter.Delete(e.Key) })
	}
}

func (s *sets) reclaim(n int) {
	for unused := s.unused.Part(s.owner); n > 0 && unused.Len() > 0; n-- {
		if s.reclaiming == nil {
			ended := unused.Walk(&s.inUnused, 1, func(e keyed.Entry) { s.reclaiming, s.reclaimed = bytes.Clone(e.Key), nil })
			if ended && s.reclaiming == nil {
				return
			}
			continue
		}
		var members [][2][]byte
		for member, value := range s.members.Scan(s.reclaiming, s.reclaimed) {
			members, n = append(members, [2][]byte{member, value}), n-keyed.Weight(member, value)
			if n <= 0 {
				break
			}
		}
		for _, m := range members {
			s.members.Remove(s.reclaiming, m[0], len(m[1]))
			s.reclaimed = m[0]
		}
		if n > 0 {
			s.unused.Delete(s.reclaiming)
			s.reclaiming, s.reclaimed = nil, nil
		}
	}
}
