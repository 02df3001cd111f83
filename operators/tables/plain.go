package tables

import (
	"bytes"
	"iter"
	"math/bits"
	"slices"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/dataflow/rows"
)

// A record is plain if it sets or deletes the row of one key, and concerns nothing else: no other key, no alias, no
// carryover, no warning and no dead letter. Nearly all records are. The owners of the keys apply a batch of plain
// records together, in three steps:
//
//  1. Route reads the records. It finds those that are not plain whatever the table has.
//  2. In Receive each owner looks up its rows, and works out what becomes of them. It finds the other records that are
//     not plain, such as the deletion of an unknown row. Nothing has changed so far.
//  3. Finish numbers the new changes in the order of their records, and each owner stores its rows.
//
// If any record is not plain, Finish passes the whole batch to Process instead. Both ways lead to the same state, byte
// for byte.

// owner is the memory of the worker that has a range of the keys. Between batches it has no targets.
type owner struct {
	targets []target
	index   rows.Index // of targets, by the upper half of the hash of the key
	firsts  []uint64   // a bit for each record that gives its row a new change
	refused bool       // a record is not plain
	done    bool       // storeRows has run, so the targets no longer keep memory of the space alive

	// What storeRows leaves for Finish, because it concerns the whole table.
	existing, olds int
	bytes          int64
	revived        []int32 // targets that were in the index of tombstones

	keys, entry []byte // memory for the keys of changes; a buffer
	_           [64]byte
}

// target is a row that records of the batch are about.
type target struct {
	// The row before the batch.
	stored bool
	before []byte
	change uint64
	t      dataflow.Time

	// The row after the records so far. The first record has its key, even if it has no effect.
	known       bool
	row         int32 // of the first record
	first, last int32 // rows of the records that have had an effect; -1 = none
	exists      bool
	place       place
	position    debezium.Position
}

// takesPlain reports whether the state of the table allows plain records of a source to be applied as such.
func (t *Table) takesPlain(source int) bool {
	return t.aliases.Len() == 0 && t.carryovers.byName.Len() == 0 && !t.resumed[source-t.First].again
}

// keysOf returns the keys of the rows that have an effect.
func (p *routed) keysOf(r *dataflow.Routes, rows []int32) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, row := range rows {
			if p.edits[row].effect != ignores && !yield(r.Key(row)) {
				return
			}
		}
	}
}

// Receive implements dataflow.Receiver.
func (t *Table) Receive(number, _ int, b *dataflow.Batch, r *dataflow.Routes, _ dataflow.Emitter) error {
	p := r.Prepared.(*routed)
	if !p.plain || !t.takesPlain(b.Source) {
		return nil
	}
	if t.owners[number] == nil {
		t.owners[number] = &owner{}
	}
	o := t.owners[number]
	o.firsts = codecs.Resize(o.firsts, (b.Rows+63)/64)
	clear(o.firsts)
	t.rows.Part(number).Fetch(p.keysOf(r, b.Selected))
	for some := range slices.Chunk(b.Selected, keyed.PrefetchedKeys) {
		t.rows.Part(number).Prefetch(p.keysOf(r, some))
		for _, row := range some {
			if e := &p.edits[row]; e.effect != ignores && !t.foresee(o, t.targetOf(o, r, row), b, row, e) {
				o.refused = true
				return nil
			}
		}
	}
	return nil
}

// find returns the index of the target with a key.
func (o *owner) find(r *dataflow.Routes, hash uint64, key []byte) (i uint32, found bool) {
	return o.index.Find(uint32(hash>>32), func(i uint32) bool { return bytes.Equal(r.Key(o.targets[i].row), key) })
}

// targetOf returns the target of a record. It is valid until the next call.
func (t *Table) targetOf(o *owner, r *dataflow.Routes, row int32) *target {
	key := r.Key(row)
	if i, found := o.find(r, r.Hashes[row], key); found {
		return &o.targets[i]
	}
	v, known := t.lookup(key)
	o.index.Add(uint32(r.Hashes[row]>>32), uint32(len(o.targets)))
	o.targets = append(o.targets, target{stored: known, before: v.cells, change: v.change, t: v.place.t,
		known: known, row: row, first: -1, last: -1, exists: len(v.cells) > 0, place: v.place, position: v.position})
	return &o.targets[len(o.targets)-1]
}

// foresee applies a record to its target. It returns false if the record is not plain.
func (t *Table) foresee(o *owner, g *target, b *dataflow.Batch, row int32, e *edit) (plain bool) {
	if e.effect == deletesKnown && !g.known || e.effect == deletesExisting && !g.exists {
		return false
	}
	at := place{b.Times[row], b.Source - t.First, int64(b.Offsets[row])}
	if g.known && at.before(g.place) {
		return true
	}
	if !e.tombstoneRecord || g.exists { // a tombstone record has no position, and leaves that of the deletion before it
		g.position = e.position
	}
	g.known, g.last, g.place, g.exists = true, row, at, e.effect == sets
	if g.exists && len(t.truncations)+len(t.omissions) > 0 {
		g.exists = !t.isTruncated(&version{place: at, position: e.position})
	}
	if g.first < 0 {
		g.first = row
		if g.change <= t.changes.emitted {
			o.firsts[row/64] |= 1 << (row % 64)
		}
	}
	return true
}

// Finish implements dataflow.Finisher.
func (t *Table) Finish(input int, b *dataflow.Batch, r *dataflow.Routes, out dataflow.Emitter) error {
	defer t.dropTargets()
	p := r.Prepared.(*routed)
	if len(p.absent) > 0 && t.isPlain(p, b.Source) {
		if err := t.eachOwner(len(p.absent), func(number int) { t.checkAbsent(number, p, r) }); err != nil {
			return err
		}
	}
	if !t.isPlain(p, b.Source) {
		return t.Process(input, b, out)
	}
	t.resumed[b.Source-t.First].pass(b)
	t.oddKeys = t.oddKeys || p.oddKeys
	first := t.numberChanges(b.Rows)
	if err := t.eachOwner(len(b.Selected), func(number int) { t.storeRows(t.owners[number], first, p, r) }); err != nil {
		return err
	}
	for o := range t.busyOwners {
		t.existing += uint64(o.existing)
		t.changes.bytes, t.changes.olds = t.changes.bytes+o.bytes, t.changes.olds+o.olds
		for _, i := range o.revived {
			t.tombstones.remove(o.targets[i].t, r.Key(o.targets[i].row))
		}
	}
	out.Used(len(b.Selected) - p.ignored)
	out.Filtered(p.ignored)
	return nil
}

// eachOwner calls task for all owners at the same time.
func (t *Table) eachOwner(rows int, task func(number int)) error {
	return t.workers.Each(len(t.owners), rows, func(number int) (err error) {
		defer keyed.Recover(&err)
		task(number)
		return nil
	})
}

// busyOwners iterates over the owners that have got records of the batch.
func (t *Table) busyOwners(yield func(*owner) bool) {
	for _, o := range t.owners {
		if o != nil && len(o.targets) > 0 && !yield(o) {
			return
		}
	}
}

// isPlain reports whether nobody has found a record in the batch that is not plain.
func (t *Table) isPlain(p *routed, source int) bool {
	return p.plain && t.takesPlain(source) && !slices.ContainsFunc(t.owners, func(o *owner) bool {
		return o != nil && o.refused
	})
}

// checkAbsent refuses the batch if the table or the batch has one of the owner's keys in p.absent.
func (t *Table) checkAbsent(number int, p *routed, r *dataflow.Routes) {
	if t.owners[number] == nil {
		t.owners[number] = &owner{}
	}
	o := t.owners[number]
	for _, s := range p.absent {
		key := p.texts[s.from:s.to]
		if dataflow.OwnerOf(s.hash, len(t.owners)) == number {
			_, inBatch := o.find(r, s.hash, key)
			_, known := t.rows.Get(key)
			o.refused = o.refused || inBatch || known
		}
	}
}

// ranks is a set of rows that can tell how many of its rows precede one.
type ranks struct {
	words  []uint64
	before []int // by word: the number of rows in the words before it
}

func (s *ranks) of(row int32) int {
	return s.before[row/64] + bits.OnesCount64(s.words[row/64]&(1<<(row%64)-1))
}

// numberChanges makes room in the queue for the new changes of a batch, and returns the number of the first. t.firsts
// has the records that cause them.
func (t *Table) numberChanges(rows int) (first uint64) {
	s, words, n := &t.firsts, (rows+63)/64, 0
	s.words, s.before = codecs.Resize(s.words, words), codecs.Resize(s.before, words)
	clear(s.words)
	for o := range t.busyOwners {
		for i, word := range o.firsts {
			s.words[i] |= word
		}
	}
	for i, word := range s.words {
		s.before[i], n = n, n+bits.OnesCount64(word)
	}
	return t.changes.extend(n)
}

// storeRows does what Table.put does for the targets of an owner, who may be nil. first is the result of numberChanges.
func (t *Table) storeRows(o *owner, first uint64, p *routed, r *dataflow.Routes) {
	if o == nil {
		return
	}
	o.existing, o.olds, o.bytes, o.revived = 0, 0, 0, o.revived[:0]
	for i := range o.targets {
		g := &o.targets[i]
		if g.last < 0 {
			g.before = nil
			continue
		}
		key, v := r.Key(g.row), version{place: g.place, position: g.position, change: g.change}
		e := &p.edits[g.last]
		if g.exists {
			v.cells = p.texts[e.from:e.to]
		}
		if !t.waits(&v) {
			v.change = first + uint64(t.firsts.of(g.first))
			*t.changes.at(v.change) = change{key: o.keep(key), before: g.before}
			o.bytes, o.olds = o.bytes+int64(len(key)+len(g.before)), o.olds+min(1, len(g.before))
			if g.stored && len(g.before) == 0 {
				o.revived = append(o.revived, int32(i))
			}
		}
		o.entry = v.appendTo(o.entry[:0])
		t.changes.setRow(v.change, t.rows.Keep(key, o.entry, !g.stored))
		o.existing += min(1, len(v.cells)) - min(1, len(g.before))
		g.before = nil
	}
	o.done = true
}

// keep copies a key to memory that never changes.
func (o *owner) keep(key []byte) []byte {
	const minBlockBytes, maxBlockBytes = 256, 16 << 10
	if len(key) > cap(o.keys)-len(o.keys) {
		o.keys = make([]byte, 0, max(len(key), minBlockBytes, min(2*cap(o.keys), maxBlockBytes)))
	}
	o.keys = append(o.keys, key...)
	return o.keys[len(o.keys)-len(key):]
}

// dropTargets ends a batch.
func (t *Table) dropTargets() {
	for _, o := range t.owners {
		if o == nil {
			continue
		}
		if !o.done {
			clear(o.targets)
		}
		if len(o.targets) > 0 {
			o.index.Clear()
		}
		o.targets, o.refused, o.done = o.targets[:0], false, false
	}
}
