// Package tables follows topics in which a record replaces the one before of its key, as rows that are added and
// retracted.
package tables

import (
	"bytes"
	"sync"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators"
)

// Config configures a Table.
type Config struct {
	Records
	Keys     []int         // columns that form the key of a row
	KeyPaths []codecs.Path // of Keys; nil if one of them is an expression
	// KeyKinds has the kinds of Keys if these are the key of a source's table, and is nil otherwise. See formerkeys.go.
	KeyKinds []codecs.KindSet
	Computed []operators.Computed // those of Keys that are computed here, the last columns
	Width    int                  // number of columns, those of Keys included
	Names    []string             // of the columns, for dead letters
	// Before are the columns of the key in the row before a change, where they may be null; nil = there is no such row.
	Before []int
	// FromRecordKey says that the key of a row depends on nothing but the key of its record, and ByRecord that it is
	// the text of that key.
	FromRecordKey, ByRecord bool
	// OneReading says that the key of a row is any JSON value. Only the first reading of a record key is tried, because
	// 1 and "1" can both be keys of rows.
	OneReading bool
	// KeyValue converts what a record key has for one of KeyPaths to the value that the row has. It may be nil, and has
	// to be safe for concurrent use.
	KeyValue func(part int, written codecs.Value) codecs.Value
	// Withdrawable asks for a warning about records that seem to withdraw the rows of another query.
	Withdrawable bool
	// LooseBefore is later than the stored rows that may have loose aliases, see loosealiases.go. It is 0 if none has.
	LooseBefore dataflow.Time
	// Partitions is the number of source partitions, which share the rows. Those of this table begin with First.
	Partitions, First int
}

// Table keeps the newest row of each key. See kind for the records that delete rows. If several partitions
// have records of a key, the one with the highest append time is the newest; of equal ones that of the higher
// partition, and in a partition the later one.
//
// The changes wait for OnChanges, or for the end of a bounded run. Then the previous row of each changed key is
// retracted, see dataflow.Batch.Retracted, and the new one follows it in the same batch. So several changes of a key
// between two calls are one, and a row whose columns are the same does not change at all.
type Table struct {
	parser
	rows       keyed.Map       // see state.go for all spaces
	aliases    *keyed.Multimap // see names.go
	changes    changes
	tombstones tombstones
	carryovers carryovers
	summary    keyed.Map // has the next fields as they were at the last Flush

	existing, aliased uint64 // numbers of rows that are not deleted, and of those among them with an alias
	passes            uint64 // how often a partition has been read again
	truncations       []truncated
	omissions         []omission
	looseBefore       dataflow.Time // see loosealiases.go; 0 if no row has a loose alias

	purging  purge
	reached  dataflow.Time // the last watermark
	resumed  []resumed     // by partition
	warnings warnings
	unknown  []codecs.Path // see findUnknown
	failure  error         // the record that is being applied hides a change

	workers dataflow.Workers
	owners  []*owner // see plain.go; each is made when it is first needed
	firsts  ranks    // see numberChanges
	output  output
	reading sync.Mutex // see Emitted

	cells, row []byte // buffers
}

// New returns a Table without rows.
func New(c Config) *Table {
	t := &Table{reached: dataflow.MinTime, resumed: make([]resumed, c.Partitions), workers: dataflow.Alone{}}
	t.init(c)
	t.aliases, t.tombstones.byTime, t.carryovers.lacking = keyed.NewMultimap(), keyed.NewMultimap(), keyed.NewMultimap()
	return t
}

// Divide implements dataflow.Divider. Only the rows are divided: the records that use the other spaces are rare.
func (t *Table) Divide(w dataflow.Workers) (owners int) {
	t.workers, t.owners = w, make([]*owner, w.Len())
	t.rows.Divide(w.Len())
	return w.Len()
}

// Shares implements dataflow.Sharer. Process uses no spaces but those of its own table and emits nothing, so two tables
// with one partition each can work at the same time. The batches of several partitions take turns even if the
// table is divided, because their order is that of the changes.
func (t *Table) Shares() bool { return t.Partitions > 1 }

// lookup returns the row of a key, which may be deleted. The result refers to key. It is zero if the key is unknown.
func (t *Table) lookup(key []byte) (v version, known bool) {
	if len(key) == 0 {
		return v, false
	}
	value, known := t.rows.Get(key)
	if known {
		v.read(key, value)
	}
	return v, known
}

// waits reports whether a row has a change that has not been emitted.
func (t *Table) waits(v *version) bool { return v.change > t.changes.emitted }

// put changes the row of a key. old is what lookup has returned for the key.
func (t *Table) put(key []byte, old *version, v version) {
	v.change = old.change
	if !t.waits(old) {
		v.change = t.changes.add(key, old.cells)
	}
	t.set(key, old, &v)
}

// set is like put, but lists no change.
func (t *Table) set(key []byte, old, v *version) {
	t.row = v.appendTo(t.row[:0])
	stored := t.rows.Keep(key, t.row, old.key == nil)
	if t.waits(v) {
		t.changes.setRow(v.change, stored)
	}
	if old.key != nil && len(old.cells) == 0 && !t.waits(old) {
		t.tombstones.remove(old.place.t, key)
	}
	if len(v.cells) == 0 && !t.waits(v) {
		t.tombstones.add(v.place.t, key)
	}
	t.index(key, old, v)
}

// remove removes a row that is not in the index of tombstones.
func (t *Table) remove(old *version) {
	t.rows.Delete(old.key)
	t.index(old.key, old, &version{})
}

// index updates the counts and the index of aliases for a row that has been replaced.
func (t *Table) index(key []byte, old, v *version) {
	if len(old.cells) > 0 {
		t.existing--
		if len(old.alias) > 0 {
			t.aliased--
		}
	}
	if len(v.cells) > 0 {
		t.existing++
		if len(v.alias) > 0 {
			t.aliased++
		}
	}
	if bytes.Equal(old.alias, v.alias) {
		return
	}
	if len(old.alias) > 0 {
		t.aliases.Delete(old.alias, key)
	}
	if len(v.alias) > 0 {
		t.aliases.Insert(v.alias, key, nil)
	}
}

// maxEntries is the number of changes, or of entries that expire, after which a call returns. The job can then commit
// and evict entries.
const maxEntries = 1024

// OnWatermark implements dataflow.WatermarkHandler. It forgets the deleted rows of which no older record can follow. At
// the end of a bounded run it emits the changes.
func (t *Table) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if w == dataflow.MaxTime {
		t.findUnknown()
		if t.unknown != nil {
			return false, UnknownValue(t.Topic, t.unknown[0])
		}
		return t.OnChanges(out)
	}
	t.reached = w
	if done = t.expireCarryovers() && t.forgetDeleted(); !done {
		dataflow.Worked(out)
	}
	return done, nil
}
