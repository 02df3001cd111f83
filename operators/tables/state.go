package tables

import (
	"encoding/binary"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// The state of a Table has these spaces. Numbers are uvarints, a text follows its size, and times and cells are as
// package entry writes them.
//
// 0, the rows, by canonical key. A deleted row has no cells, see tombstones.go.
//
//	+--------+-------------+-----------+--------+-------+----------+
//	| change | append time | partition | offset | cells | sections |
//	| number | time        | number    | number | text  |          |
//	+--------+-------------+-----------+--------+-------+----------+
//
// change is the number of the row's last change, see changes. The sections are optional, and come in this order:
//
//	02 or 03, text    the alias, see names.go; 03 if it is shared
//	04, two numbers   the debezium.Position
//	05, two numbers   the debezium.Commit, if the row has an alias
//	06, number        the pass in which the row was last read again, see reread.go
//
// 1, the summary. It has an entry with the key 'n' and the numbers of Table.counts, unless all are 0. The entry 't' has
// for each truncation its append time, partition, offset and position, and a byte that is 1 while rows remain to be
// deleted. The entry 'o' has the three numbers of each omission. The entry 'l' has the time before which rows may have
// loose aliases, see loosealiases.go.
//
// 2, the changes that have not been emitted, in chunks. The key is the number of the first change. The value is how
// many there are, and for each the text of the row's key and a byte that is 1 if space 3 has an entry for it.
//
// 3, the cells of the row before such a change, by the number of the change.
//
// 4, a Multimap with the keys of the rows that have an alias, by alias.
//
// 5, a Multimap with one empty key. A member is the append time and the key of a deleted row that has been emitted.
//
// 6, the carryovers, by name. The value is the time, a byte of flags, the texts donor, heir, cells and key, and for
// each wanted column the number of its steps and their texts.
//
// 7, a Multimap with one empty key. A member is the name of a carryover of a row that lacks columns.

// The keys in the summary.
const (
	countsKey      = "n"
	truncationsKey = "t"
	omissionsKey   = "o"
	looseKey       = "l"
)

// Spaces implements dataflow.Keyed.
func (t *Table) Spaces() []*keyed.Space {
	return []*keyed.Space{
		&t.rows.Space, &t.summary.Space, &t.changes.chunks.Space, &t.changes.befores.Space, &t.aliases.Space,
		&t.tombstones.byTime.Space, &t.carryovers.byName.Space, &t.carryovers.lacking.Space,
	}
}

// counts returns the numbers in the summary. expired stands for carryovers.expired.
func (t *Table) counts(expired *uint64) []*uint64 {
	q := &t.changes
	return []*uint64{&t.existing, &t.aliased, &q.emitted, &q.first, &q.base, &t.passes, &t.carryovers.bytes, expired}
}

// startOver is called when there are neither rows nor changes. It numbers the changes from 1 again, so that an emptied
// table has no state.
func (t *Table) startOver() { t.changes.emitted, t.changes.base = 0, 0 }

// Open implements dataflow.Opener.
func (t *Table) Open() error {
	if value, found := t.summary.Get([]byte(countsKey)); found {
		r, expired := entry.Reader{Src: value}, uint64(0)
		for _, n := range t.counts(&expired) {
			*n = r.Uvarint()
		}
		t.carryovers.expired = dataflow.Time(expired)
	}
	for _, key := range []string{truncationsKey, omissionsKey, looseKey} {
		if value, found := t.summary.Get([]byte(key)); found {
			t.readSummary(key, value)
		}
	}
	t.looseBefore = max(t.looseBefore, t.LooseBefore)
	t.Flush() // what Restore has left in memory
	return nil
}

// readSummary applies an entry of the summary other than the counts. The value is empty if the entry has been deleted.
func (t *Table) readSummary(key string, value []byte) {
	r := entry.Reader{Src: value}
	switch key {
	case truncationsKey:
		for t.truncations = nil; len(r.Src) > 0 && !r.Bad; {
			t.truncations = append(t.truncations, readTruncation(&r))
		}
	case omissionsKey:
		for t.omissions = nil; len(r.Src) > 0 && !r.Bad; {
			t.omissions = append(t.omissions, omission{int(r.Uvarint()), int64(r.Uvarint()), r.Uvarint()})
		}
	case looseKey:
		t.looseBefore = dataflow.Time(r.Uvarint())
	}
}

// Flush implements dataflow.Cacher.
func (t *Table) Flush() {
	t.changes.flush()
	t.findUnknown()
	var expired, some uint64
	if t.carryovers.byName.Len() > 0 {
		expired = uint64(t.carryovers.expired)
	}
	var counts, truncations, omissions []byte
	for _, n := range t.counts(&expired) {
		counts, some = binary.AppendUvarint(counts, *n), some|*n
	}
	if some == 0 {
		counts = nil
	}
	for i := range t.truncations {
		truncations = t.truncations[i].appendTo(truncations)
	}
	for _, o := range t.omissions {
		for _, n := range []uint64{uint64(o.partition), uint64(o.until), o.pass} {
			omissions = binary.AppendUvarint(omissions, n)
		}
	}
	t.summarize(countsKey, counts)
	t.summarize(truncationsKey, truncations)
	t.summarize(omissionsKey, omissions)
	if t.looseBefore != 0 {
		var loose []byte
		if t.aliases.Len() > 0 {
			loose = binary.AppendUvarint(nil, uint64(t.looseBefore))
		}
		t.summarize(looseKey, loose)
	}
}

// summarize sets an entry of the summary, or deletes it if the value is empty.
func (t *Table) summarize(key string, value []byte) {
	if len(value) == 0 {
		t.summary.Delete([]byte(key))
	} else {
		t.summary.Put([]byte(key), value)
	}
}

// Release implements dataflow.Cacher.
func (t *Table) Release() {
	if len(t.changes.recent) == 0 {
		t.changes.recent, t.changes.keys = nil, nil
	}
	clear(t.owners)
}

// Cached implements dataflow.Cacher.
func (t *Table) Cached() (memory, unflushed int64) {
	q := &t.changes
	return q.bytes + int64(len(q.recent))*changeBytes + t.purging.bytes, q.bytes
}

func (c *truncated) appendTo(dst []byte) []byte {
	return append(appendPosition(appendPlace(dst, c.place), c.position), flag(c.unpurged))
}

func readTruncation(r *entry.Reader) truncated {
	return truncated{version{place: readPlace(r), position: readPosition(r)}, r.Byte() == 1}
}

func flag(set bool) byte {
	if set {
		return 1
	}
	return 0
}
