package aggregates

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sync"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// When a window or a session spills, the values of its large bags move to sorted runs, and are never loaded again. The
// bag keeps the name of their set, and starts empty. A result merges the runs with what is in memory, see
// spilledresult.go. The sets of set.go are not used for this: they take an entry for each value, so moving a bag there
// would multiply its memory, and they cannot be merged across panes or partitions.
//
// All sets of an operator are in one Multimap. Numbers are uvarints unless stated otherwise.
//
//	         key    member                                  value
//	header   name   FF                                      see setHeader
//	block    name   run u64 BE, prefix, number u32 BE       for each value: its length, the value, its count
//	expiry   empty  watermark i64 ^ 1<<63, name             empty
//
// prefix is the last value of the block, cut or padded with zeros to prefixBytes. The values of a run ascend. Those of
// a tally are canonical keys, and those of uniques are as in their list. The count of a value is the sum over all runs.

const (
	setNameBytes = 16
	headerMember = "\xFF"

	// spilledBagBytes is the memory from which the values of a bag always move to a run.
	spilledBagBytes = 64 << 10
	// repeatedTallyBytes replaces it for tallies whose results are repeated, because each of these reads all runs.
	repeatedTallyBytes = 1 << 20
	// groupShare limits what one group keeps in smaller bags, as a fraction of the state that is spilling.
	groupShare = 8
)

// SpilledValues has the values that have left the bags of a List and of its forks. Results may be computed
// concurrently, but not during a call of a method.
type SpilledValues struct {
	list    *List
	sets    *keyed.Multimap
	mu      sync.Mutex // guards sets and rescans during results
	rescans bool       // see TakeRescanned

	due        [][]byte    // names of the sets that may need a compaction
	compaction *compaction // nil unless one is running
	expires    []byte      // no expiry entry is before this member; nil if there is none
	deleted    []byte      // the last member that has been deleted of the set at expires; nil = none
}

// NewSpilledValues has to be called before the list is forked. It is not for lists that are Stored.
func NewSpilledValues(l *List) *SpilledValues {
	s := &SpilledValues{list: l, sets: keyed.NewMultimap(), expires: entry.AppendTime(nil, dataflow.MinTime)}
	s.sets.DoNotCache()
	for i := range l.all {
		a := &l.all[i]
		if t, ok := a.bag.(tallies); a.isDistinct() || ok && t.lists == fewOfThem && t.coarse == nil {
			a.spilled = s
		}
	}
	return s
}

// Space returns the space of the sets.
func (s *SpilledValues) Space() *keyed.Space { return &s.sets.Space }

// Applies reports whether an aggregate can spill its values: it keeps any number of them, but has a small result.
func (s *SpilledValues) Applies() bool {
	return slices.ContainsFunc(s.list.all, func(a accumulator) bool { return a.spilled != nil })
}

// TakeRescanned reports whether a preliminary result has read whole runs since the last call.
func (s *SpilledValues) TakeRescanned() (rescanned bool) {
	rescanned, s.rescans = s.rescans, false
	return rescanned
}

// BagLimit returns the limit for Spill when a state of the given size spills, whose groups have so many partials.
func (s *SpilledValues) BagLimit(stateBytes, partials int64) int64 {
	return stateBytes / (groupShare * partials * int64(max(1, s.list.size.bags)))
}

// Spill moves the values of the bags that are large, or take more memory than limit, to new runs. The partial has to
// leave memory and the state log before the next result.
//
// scope and key name the sets that it creates. Partials may have the same ones only if they are in the same results.
// Tidy deletes these sets at the watermark expires. With MaxTime, they stay until Discard.
func (s *SpilledValues) Spill(p Partial, limit int64, scope, key []byte, expires dataflow.Time) {
	if p.Groups.bagBytes == 0 {
		return
	}
	for i := range s.list.all {
		a := &s.list.all[i]
		if a.spilled == nil || !a.spills(p.bag(a), limit) {
			continue
		}
		b := p.bag(a)
		memory := b.memory()
		if b.set == nil {
			name := sha256.Sum256(slices.Concat(a.valueName(), scope, key))
			b.set = &set{summary: name[:setNameBytes]}
			if expires != dataflow.MaxTime {
				s.expireAt(b.set.summary, expires)
			}
		}
		s.addRun(b.set.summary[:setNameBytes], b.sortedValues())
		*b = bag{set: b.set}
		p.Groups.recount(b, memory)
	}
}

// Spillable returns the memory of the bags of a partial whose values Spill can move.
func (s *SpilledValues) Spillable(p Partial) (bytes int64) {
	if p.Groups.bagBytes == 0 {
		return 0
	}
	for i := range s.list.all {
		if a := &s.list.all[i]; a.spilled != nil {
			bytes += p.bag(a).memory()
		}
	}
	return bytes
}

// spills reports whether the values of a bag should move to a run.
func (a *accumulator) spills(b *bag, limit int64) bool {
	if b.tally != nil && a.isRepeated() {
		return b.memory() > min(limit, repeatedTallyBytes)
	}
	return (b.tally != nil || b.uniques != nil) && b.memory() > min(limit, spilledBagBytes)
}

// isRepeated reports whether results are computed while their groups grow.
func (a *accumulator) isRepeated() bool { return a.repeated || a.overlap != nil }

// Discard makes the next calls of Tidy delete the sets of some partials.
func (s *SpilledValues) Discard(parts []Partial) {
	for i := range s.list.all {
		if a := &s.list.all[i]; a.spilled != nil {
			for _, name := range a.setsOf(parts) {
				s.expireAt([]byte(name), dataflow.MinTime)
			}
		}
	}
}

// setsOf returns the names of the sets that some partials have, each once and in order.
func (a *accumulator) setsOf(parts []Partial) (names []string) {
	for _, p := range parts {
		if s := p.bag(a).set; s != nil {
			for name := range slices.Chunk(s.summary, setNameBytes) {
				names = append(names, view(name))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// addRun writes values to a set, and creates that if necessary.
func (s *SpilledValues) addRun(name []byte, values *valueCursor) {
	h := s.header(name)
	w := runWriter{sets: s.sets, name: name, run: h.addRun()}
	for values.next() {
		w.add(values.value, values.count)
		h.total += values.count
	}
	h.grow(w.run, w.flush())
	s.putHeader(name, h)
	if len(h.runsToMerge()) > 0 {
		s.due = append(s.due, name)
	}
}

// setHeader describes a set. Its fields are stored in this order.
type setHeader struct {
	total uint64 // the sum of all counts
	next  uint64 // the number of the next run
	runs  []runSize
}

type runSize struct {
	number uint64
	bytes  int64
}

// header returns that of a set, which is empty if the set does not exist.
func (s *SpilledValues) header(name []byte) (h setHeader) {
	value, found := s.sets.Get(name, []byte(headerMember))
	if !found {
		return h
	}
	r := entry.Reader{Src: value}
	h.total, h.next = r.Uvarint(), r.Uvarint()
	for len(r.Src) > 0 && !r.Bad {
		h.runs = append(h.runs, runSize{r.Uvarint(), int64(r.Uvarint())})
	}
	if r.Bad {
		keyed.Fail(entry.ErrDamaged)
	}
	return h
}

// putHeader stores a header without its empty runs.
func (s *SpilledValues) putHeader(name []byte, h setHeader) {
	value := binary.AppendUvarint(binary.AppendUvarint(nil, h.total), h.next)
	for _, r := range h.runs {
		if r.bytes > 0 {
			value = binary.AppendUvarint(binary.AppendUvarint(value, r.number), uint64(r.bytes))
		}
	}
	s.sets.Put(name, []byte(headerMember), value)
}

// addRun adds an empty run, and returns its number.
func (h *setHeader) addRun() uint64 {
	h.runs = append(h.runs, runSize{number: h.next})
	h.next++
	return h.next - 1
}

// grow adds to the size of a run.
func (h *setHeader) grow(run uint64, bytes int64) {
	for i := range h.runs {
		if h.runs[i].number == run {
			h.runs[i].bytes += bytes
		}
	}
}
