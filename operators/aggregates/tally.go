package aggregates

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"leat/codecs"
	"leat/internal/headroom"
)

// tallies counts the occurrences of each distinct value of a group. Equal values such as 1 and 1.0 are the same value,
// and appear in results in the form of group keys. All results are exact.
type tallies struct {
	of      func(a *accumulator, r *reading) codecs.Value // the result, unless the values are arranged byRank
	ranking ranking                                       // the result if they are
	// coarse rounds numbers before they are counted; nil = all values are counted as they are.
	coarse func(float64) float64
	by     bool // the values are pairs: the second argument, then the first one

	arranged arrangement
	lists    listing
}

func (t tallies) add(_ *accumulator, p *Groups, b *bag, in *operand) {
	key := t.keyOf(p, in)
	b.count(codecs.KeyHash(key), key, 1)
}

// keyOf returns the key of the value to count, which is valid until the next call.
func (t tallies) keyOf(p *Groups, in *operand) []byte {
	v := in.v
	if t.coarse != nil {
		v = codecs.FloatValue(t.coarse(v.AsFloat()))
	}
	p.scratch = p.scratch[:0]
	if t.by {
		p.scratch = codecs.AppendKey(p.scratch, in.by)
	}
	p.scratch = codecs.AppendKey(p.scratch, v)
	return p.scratch
}

// takeFromBag removes a value that was added to the tally of a group.
func (a *accumulator) takeFromBag(p *Groups, slot uint32, in *operand) {
	b, key := p.bag(slot, a.bagAt), a.bag.(tallies).keyOf(p, in)
	memory, size := b.memory(), b.size()
	b.count(codecs.KeyHash(key), key, math.MaxUint64) // -1
	b.changes++
	p.grown(b, memory, size)
}

// count adds n to the count of a value.
func (b *bag) count(hash uint64, key []byte, n uint64) {
	if b.tally == nil {
		b.tally = newTally()
	}
	if slot := b.tally.add(hash, key, n); b.apart && b.tally.Changed.Add(slot) {
		b.pending += len(key) + valueEntryBytes
	}
}

func (tallies) join(_ *accumulator, b, from *bag) {
	if t := from.tally; t != nil {
		for slot := range uint32(t.Len()) {
			b.count(t.hashes[slot], t.Key(slot), t.words[slot])
		}
	}
}

func (t tallies) result(a *accumulator, parts []Partial) codecs.Value {
	if a.overlap != nil {
		if v, ok := t.overlapResult(a, parts); ok {
			return v
		}
	}
	r := a.read(parts)
	defer r.finish(a, parts)
	if t.arranged != byRank {
		return t.of(a, r)
	}
	sorted := r.sorted()
	return t.ranking.result(a, sorted.count, func(rank uint64) []byte { return sorted.at(r.total, rank) })
}

// finish ends the use of a reading for one result.
func (r *reading) finish(a *accumulator, parts []Partial) {
	if r.kept() {
		r.total.Dirty.Clear()
	}
	if a.repeated {
		r.measure(a, parts)
	}
}

// tally counts the values of a group by their canonical keys. A value has a slot with one word, its count.
type tally struct {
	Groups
	reading    *reading    // the one that is kept, which has not seen the changes of Dirty slots yet; nil = none
	overlapped *overlapped // likewise, in overlapping windows
	gone       int         // values that have been retracted: their count is 0
	unkeyed    int         // bytes of their keys
}

// live returns the number of values.
func (t *tally) live() int { return t.Len() - t.gone }

// liveBytes returns the size of the tally without the values that are gone. An empty tally counts as none.
func (t *tally) liveBytes() int64 {
	if t.live() == 0 {
		return 0
	}
	return t.keyedBytes(t.live(), len(t.keys)-t.unkeyed)
}

func newTally() *tally { return &tally{Groups: *newGroups(layout{words: 1})} }

// add adds n to the count of a value.
func (t *tally) add(hash uint64, key []byte, n uint64) uint32 {
	known := t.Len()
	slot := t.Find(hash, key)
	if t.Len() == known && t.words[slot] == 0 {
		t.gone--
		t.unkeyed -= len(key)
	}
	if t.words[slot] += n; t.words[slot] == 0 {
		t.gone++
		t.unkeyed += len(key)
	}
	if t.reading != nil || t.overlapped != nil {
		t.Dirty.Add(slot)
	}
	return slot
}

// slots returns the slots of all values.
func (t *tally) slots() []uint32 {
	all := make([]uint32, 0, t.live())
	for slot := range uint32(t.Len()) {
		if t.words[slot] > 0 {
			all = append(all, slot)
		}
	}
	return all
}

// addAll adds the counts of another tally.
func (t *tally) addAll(from *tally) {
	for slot := range uint32(from.Len()) {
		t.add(from.hashes[slot], from.Key(slot), from.words[slot])
	}
}

// reading has the tallies of a group's partials, their sum, and what the last result has found in it. If it is kept,
// the next result takes time only for the values that have changed since, not for all.
type reading struct {
	parts []*tally
	total *tally   // sum of the parts: the only one, or a tally of its own
	order *order   // of the values, nil if no result has needed it
	most  []uint32 // slots of the most frequent values, likewise
}

// fewValues is the number of values up to which it takes less to begin again than to keep a reading.
const fewValues = 256

// talliesOf returns the tallies of the parts, and the sum of their numbers of values.
func talliesOf(a *accumulator, parts []Partial) (tallies []*tally, values int) {
	for _, part := range parts {
		if t := part.bag(a).tally; t != nil {
			tallies = append(tallies, t)
			values += t.live()
		}
	}
	return tallies, values
}

// sumOf returns a tally with the counts of all, which is the only one if there are no others.
func sumOf(all []*tally) *tally {
	if len(all) == 1 {
		return all[0]
	}
	if len(all) == 0 {
		return newTally()
	}
	largest := 0 // copying it takes much less than adding its values
	for i, t := range all {
		if t.Len() > all[largest].Len() {
			largest = i
		}
	}
	total := all[largest].copyCounts()
	for i, t := range all {
		if i != largest {
			total.addAll(t)
		}
	}
	return total
}

// copyCounts returns a new tally with the same values and counts.
func (t *tally) copyCounts() *tally {
	return &tally{gone: t.gone, unkeyed: t.unkeyed, Groups: Groups{
		width: 1, table: headroom.Clone(t.table), hashes: headroom.Clone(t.hashes), ends: headroom.Clone(t.ends),
		keys: headroom.Clone(t.keys), words: headroom.Clone(t.words),
	}}
}

// countIn returns the sum of the counts of a value.
func countIn(all []*tally, hash uint64, key []byte) (n uint64) {
	for _, t := range all {
		if at, found := t.Lookup(hash, key); found {
			n += t.words[at]
		}
	}
	return n
}

// read returns the reading of the parts.
func (a *accumulator) read(parts []Partial) *reading {
	tallies, values := talliesOf(a, parts)
	if r := keptReading(tallies); r != nil {
		r.sum(tallies)
		return r
	}
	r := &reading{parts: tallies, total: sumOf(tallies)}
	if !a.repeated {
		return r
	}
	kept := r
	if values <= fewValues {
		kept = nil
	}
	for _, t := range tallies {
		t.reading = kept
		t.Dirty.Clear()
	}
	r.total.reading = kept
	return r
}

// keptReading returns the largest reading that the tallies have kept, or nil if none can be continued. A group gets
// more parts, and sessions merge, but a value never leaves its group. So such a reading has a part of the values.
func keptReading(tallies []*tally) (largest *reading) {
	for _, t := range tallies {
		r := t.reading
		if r == nil || (len(r.parts) == 1) != (len(tallies) == 1) { // only several parts have a total of their own
			continue
		}
		if largest == nil || r.total.live() > largest.total.live() {
			largest = r
		}
	}
	return largest
}

// sum takes the changes of the present parts into the total. All values of a new part count as changed.
func (r *reading) sum(parts []*tally) {
	r.parts = parts
	if len(parts) == 1 {
		return
	}
	for _, part := range parts {
		changed := part.Dirty.List()
		if part.reading != r {
			part.reading, changed = r, part.slots()
		}
		for _, slot := range changed {
			key, hash := part.Key(slot), part.hashes[slot]
			at := r.total.Find(hash, key)
			r.total.words[at] = countIn(parts, hash, key)
			r.total.Dirty.Add(at)
		}
		part.Dirty.Clear()
	}
}

// kept reports whether the next result will use the reading.
func (r *reading) kept() bool { return r.total.reading == r }

// bytes returns the memory of the reading besides that of the parts.
func (r *reading) bytes() int64 {
	n := 4 * int64(len(r.most))
	if r.order != nil {
		n += orderBytes * int64(r.total.live())
	}
	if len(r.parts) > 1 {
		n += r.total.liveBytes()
	}
	return n
}

// measure counts the memory of a reading as that of the first bag, if the reading is kept.
func (r *reading) measure(a *accumulator, parts []Partial) {
	for _, part := range parts {
		b, held := part.bag(a), int64(0)
		if r.kept() && b.tally == r.parts[0] {
			held = r.bytes()
		}
		part.Groups.bagBytes += held - b.reading
		b.reading = held
	}
}

// sorted returns the values in ascending order.
func (r *reading) sorted() *order {
	if r.order == nil {
		r.order = newOrder(r.total)
	} else {
		r.order.update(r.total)
	}
	return r.order
}

// mostFrequent returns the slots of the n most frequent values, of equally frequent ones the smaller first. Readings
// are only kept over streams, where counts grow. So whatever has become one of them has changed since the last result.
func (r *reading) mostFrequent(n int64) []uint32 {
	total := r.total
	slots := slices.Clone(total.Dirty.List())
	if r.most == nil {
		slots = total.slots()
	}
	for _, slot := range r.most {
		if !total.Dirty.Has(slot) {
			slots = append(slots, slot)
		}
	}
	slices.SortFunc(slots, func(x, y uint32) int {
		return cmp.Or(cmp.Compare(total.words[y], total.words[x]), bytes.Compare(total.Key(x), total.Key(y)))
	})
	r.most = slices.Clone(slots[:min(int64(len(slots)), n)])
	return r.most
}

// keyValue returns the value of a canonical key that AppendKey made.
func (a *accumulator) keyValue(key []byte) codecs.Value {
	if a.written != nil {
		key = a.written(key)
	}
	v, _, err := codecs.DecodeKey(key)
	if err != nil {
		panic("undecodable key: " + err.Error())
	}
	if a.typ != nil {
		v = a.typ.Decimals(v)
	}
	return v
}

// Stored are the number of keys, and of each its length, the key and the count.
func (tallies) append(dst []byte, b *bag) []byte {
	if b.tally == nil {
		return append(dst, 0)
	}
	b.tally.forgetGone()
	dst = binary.AppendUvarint(dst, uint64(b.tally.live()))
	for _, slot := range b.tally.slots() {
		key := b.tally.Key(slot)
		dst = binary.AppendUvarint(dst, uint64(len(key)))
		dst = append(dst, key...)
		dst = binary.AppendUvarint(dst, b.tally.words[slot])
	}
	return dst
}

func (t tallies) restore(a *accumulator, r *reader, b *bag) {
	r.tally(func(key []byte, count uint64) bool {
		ok := t.isValue(a, key)
		if ok {
			b.count(codecs.KeyHash(key), key, count)
		}
		return ok
	})
}

// tally reads what tallies.append has written. add returns false if a key is damaged.
func (r *reader) tally(add func(key []byte, count uint64) bool) {
	n := r.Uvarint()
	if n > maxWholeValues {
		r.Bad = true
	}
	for ; n > 0 && !r.Bad; n-- {
		size := r.Uvarint()
		if size > maxWholeBytes {
			r.Bad = true
			return
		}
		key := r.Take(int(size))
		if count := r.Uvarint(); count == 0 || !add(key, count) {
			r.Bad = true
		}
	}
}

// isValue reports whether a tally can have the key.
func (t tallies) isValue(a *accumulator, key []byte) bool {
	if t.by {
		_, rest, err := codecs.DecodeKey(key)
		return err == nil && a.isValue(rest)
	}
	return a.isValue(key)
}

// isValue reports whether a key is that of an accepted value.
func (a *accumulator) isValue(key []byte) bool {
	v, rest, err := codecs.DecodeKey(key)
	return err == nil && len(rest) == 0 && (!a.Numbers || v.IsNumber())
}

func (tallies) write(p *Groups, b *bag, all bool, name []byte, put func(name, value []byte)) {
	if b.tally == nil {
		return // it was restored without values
	}
	slots := b.tally.Changed.List()
	if all {
		slots = b.tally.slots()
	}
	for _, slot := range slots {
		p.scratch = binary.AppendUvarint(p.scratch[:0], b.tally.words[slot])
		put(append(name, b.tally.Key(slot)...), p.scratch)
	}
	b.tally.Changed.Clear()
	b.tally.forgetGone()
}

// rewrite counts slots in at.items. They keep their numbers, because the rows of streams are never retracted.
func (tallies) rewrite(p *Groups, b *bag, at *place, name []byte, put func(name, value []byte) bool) (done bool) {
	for ; b.tally != nil && at.items < b.tally.Len(); at.items++ {
		p.scratch = binary.AppendUvarint(p.scratch[:0], b.tally.words[at.items])
		if !put(append(name, b.tally.Key(uint32(at.items))...), p.scratch) {
			return false
		}
	}
	return true
}

// forgetGone removes the values that were retracted, once they are more than half as many as the others, or their keys
// take more room. The state log must have their counts. The remaining values get new slots.
func (t *tally) forgetGone() {
	if 2*t.gone <= t.live() && 2*t.unkeyed <= len(t.keys) {
		return
	}
	to, from, end := 0, 0, 0
	for slot, next := range t.ends {
		if t.words[slot] > 0 {
			end += copy(t.keys[end:], t.keys[from:next])
			t.hashes[to], t.words[to], t.ends[to] = t.hashes[slot], t.words[slot], end
			to++
		}
		from = next
	}
	t.hashes, t.words, t.ends, t.keys = t.hashes[:to], t.words[:to], t.ends[:to], t.keys[:end]
	t.gone, t.unkeyed, t.reading, t.Dirty = 0, 0, nil, Slots{}
	t.Trim()
}

func (t tallies) restoreValue(a *accumulator, key, value []byte, b *bag) (ok bool) {
	r := readerOf(value)
	count := r.Uvarint()
	if r.Bad || len(r.Src) > 0 || !t.isValue(a, key) { // a count of 0 is that of a value that was retracted
		return false
	}
	if b.tally == nil {
		b.tally = newTally()
	}
	hash, before := codecs.KeyHash(key), uint64(0)
	if slot, found := b.tally.Lookup(hash, key); found {
		before = b.tally.words[slot]
	}
	b.tally.add(hash, key, count-before)
	b.tally.forgetGone()
	return true
}
