package aggregates

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"leat/codecs"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// The values of a large bag of a Stored group form a set, in these spaces. Numbers are uvarints.
//
//	          key                 member, value
//	members   2 * id + side       see tallyset.go, collect.go and sketchblocks.go; side is 0 or 1
//	unused    2 * id + side       empty: the set was discarded, and this side may still have members
//	counter   empty               the last id
//
// The entry of the group has the byte bagSet and the fields of set in their order. In memory, a bag with a set has only
// what has been added and taken back since it was last settled.

// set is the part of a set that is in the entry of its group.
type set struct {
	id      uint64
	members uint64 // number of different values, items or blocks
	total   uint64 // number of values, with repetitions
	bytes   uint64 // size of the values in a result that lists all of them
	below   uint64 // see byRank and byFrequency
	summary []byte // depends on the function; it is replaced and never changed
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

// setBytes is the memory of a set without its summary.
const setBytes = 64

func (s *set) append(dst []byte) []byte {
	for _, n := range [...]uint64{s.id, s.members, s.total, s.bytes, s.below} {
		dst = binary.AppendUvarint(dst, n)
	}
	return entry.AppendSized(dst, s.summary)
}

func (r *reader) set() *set {
	return &set{r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint(), bytes.Clone(r.Sized())}
}

// sets has the sets of all groups of an operator.
type sets struct {
	members *keyed.Multimap
	unused  keyed.Map
	counter keyed.Map

	sweeping  []byte // the key of members that is being deleted; nil = none
	swept     []byte // the last member of it that was deleted
	inUnused  keyed.Walk
	inMembers keyed.Walk

	keyText, member, value []byte // buffers
	reader                 reader
}

// key returns the key of the members on one side of a set. It is valid until the next call.
func (s *sets) key(of *set, side uint64) []byte {
	s.keyText = binary.AppendUvarint(s.keyText[:0], 2*of.id+side)
	return s.keyText
}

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
	last, _ := s.counter.Get(nil)
	created := &set{id: numberOf(last) + 1}
	s.counter.Put(nil, s.number(created.id))
	return created
}

// discard takes the set from a bag, if it has one.
func (s *sets) discard(b *bag) {
	if b.set != nil {
		s.unused.Insert(s.key(b.set, 0), nil)
		s.unused.Insert(s.key(b.set, 1), nil)
		b.set = nil
	}
}

func (s *sets) sweep(n int, all bool) (done bool) {
	if s.unused.Len() == 0 {
		if all && s.counter.Len() > 0 {
			s.counter.Delete(nil)
		}
		return true
	}
	if all && s.members.Len() > 0 { // unlike a scan, a walk does not have to sort the members
		s.members.Walk(&s.inMembers, n, func(e keyed.Entry) { s.members.Delete(e.Key, e.Member) })
		return false
	}
	for ; n > 0 && s.unused.Len() > 0; n-- {
		if s.sweeping == nil {
			s.unused.Walk(&s.inUnused, 1, func(e keyed.Entry) { s.sweeping, s.swept = bytes.Clone(e.Key), nil })
			continue
		}
		var members [][]byte
		for member := range s.members.Scan(s.sweeping, s.swept) {
			if members = append(members, member); len(members) == n {
				break
			}
		}
		for _, s.swept = range members {
			s.members.Delete(s.sweeping, s.swept)
		}
		if n -= len(members); n > 0 {
			s.unused.Delete(s.sweeping)
			s.sweeping, s.swept = nil, nil
		}
	}
	return false
}
