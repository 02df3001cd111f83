// Package tables follows topics in which a record replaces the one before of its key, as rows that are added and taken
// back.
package tables

import (
	"bytes"
	"container/heap"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/rows"
	"leat/operators"
)

// Config configures a Table.
type Config struct {
	Records
	Keys     []int                // columns that form the key of a row
	KeyPaths []codecs.Path        // of Keys; nil if one of them is an expression
	Computed []operators.Computed // those of Keys that are computed here, the last columns
	Width    int                  // number of columns, those of Keys included
	Names    []string             // of the columns, for dead letters
	// Before are the columns of the key in the row before a change, where they may be null; nil = there is no such row.
	Before []int
	// FromRecordKey says that the key of a row depends on nothing but the key of its record, and ByRecord that it is
	// the text of that key.
	FromRecordKey, ByRecord bool
	// Withdrawable asks for a warning about records that seem to withdraw the rows of another query.
	Withdrawable bool
	// Partitions is the number of source partitions, which share the rows. Those of this table begin with First.
	Partitions, First int
}

// Table keeps the newest row of each key. See kind for the records that delete rows. If several partitions
// have records of a key, the one with the highest append time is the newest; of equal ones that of the higher
// partition, and in a partition the later one.
//
// The changes wait for OnChanges, or for the end of a bounded run. Then the previous row of each changed key is taken
// back, see dataflow.Batch.TakenBack, and the new one follows it in the same batch. So several changes of a key between
// two calls are one, and a row whose columns are the same does not change at all.
type Table struct {
	Config
	rows    rows.Rows                   // see appendRow
	byKey   rows.Index                  // has rows by the hash of their keys
	marks   []mark                      // by row
	deleted graves                      // kept, because other partitions may have older records
	reached dataflow.Time               // the last watermark
	changes []change                    // not yet emitted, in the order of the first change of their key
	bytes   int64                       // of rows and changes
	again   map[int]map[string]struct{} // by partition that is read again: the keys that have come
	unsaved []uint32                    // rows with the mark outdated, and others
	gone    [][]byte                    // keys of rows that were removed since the last snapshot
	changed int64                       // roughly the bytes of the next snapshot

	byAlias           rows.Index // has the rows with an alias by its hash, see names.go
	existing, aliased int        // numbers of rows that are not deleted, and of those among them with an alias
	oddKeys           bool       // the key of a record has spelled that of its row although it did not seem to fit
	truncations       []truncated
	swept             uint32 // number of the next row that sweep looks at
	handovers         handovers
	resumed           []resumed // by partition
	warnings          warnings

	restored map[uint32]int // indexes in changes by row, while entries are restored

	reader       *reader
	record       record
	values       []codecs.Value // of record, by column
	key, before  []byte         // canonical keys of the row of record, and of the row before it
	cells, row   []byte
	out, patched dataflow.Batch
	readings     []codecs.Value // of keysFor
	spellings    [][]byte
	spelled      []byte
}

// change is a row that has changed. before is the row that was emitted last, nil if there was none.
type change struct {
	row    uint32
	before []byte
}

// mark says what is known of a row.
type mark uint8

const (
	waits     mark = 1 << iota // it is in Table.changes
	outdated                   // its entry in the state log is outdated
	hasBefore                  // its entry in the state log has the row before
)

// New returns a Table without rows.
func New(c Config) *Table {
	t := &Table{Config: c, reached: dataflow.MinTime, values: make([]codecs.Value, c.Width)}
	t.reader, t.resumed = newReader(&t.Records), make([]resumed, c.Partitions)
	return t
}

// StopAt is called by dataflow.Graph.StopAt.
func (t *Table) StopAt(done <-chan struct{}) {
	t.reader.done = done
	t.patched.StopAt(done)
}

// Shares implements dataflow.Sharer.
func (t *Table) Shares() bool { return t.Partitions > 1 }

func hashOf(key []byte) uint32 { return uint32(codecs.KeyHash(key)) }

// find returns the row of a key.
func (t *Table) find(key []byte) (number uint32, found bool) {
	return t.byKey.Find(hashOf(key), func(number uint32) bool { return bytes.Equal(keyOf(t.rows.Get(number)), key) })
}

// put replaces the row of a key, or adds one if the key is new.
func (t *Table) put(number uint32, known bool, key []byte, v version) {
	var before []byte
	if known {
		before = t.rows.Get(number)
	}
	number = t.set(number, known, key, v)
	if t.marks[number]&waits == 0 {
		t.wait(number, before)
	}
	t.touch(number)
}

// wait lists a row that has changed. before is the row that was emitted last.
func (t *Table) wait(number uint32, before []byte) {
	t.marks[number] |= waits
	t.changes = append(t.changes, change{number, before})
	t.bytes += changeSize(before)
}

// changeSize returns the memory of a change. Only the cells of the row before count, because the state log has
// nothing else of it.
func changeSize(before []byte) int64 { return int64(len(cellsOf(before))) + changeBytes }

// set sets the row of a key, and returns its number.
func (t *Table) set(number uint32, known bool, key []byte, v version) uint32 {
	t.row = appendRow(t.row[:0], key, &v)
	// Most records replace a row without an alias by another one, which changes no count but that of the bytes.
	if known && t.byAlias.Bytes() == 0 && len(v.alias) == 0 && len(v.cells) > 0 {
		if old := t.rows.Get(number); !isDeleted(old) {
			t.bytes += int64(len(t.row) - len(old))
			t.rows.Replace(number, t.row)
			return number
		}
	}
	if known {
		t.count(number, -1)
		t.rows.Replace(number, t.row)
	} else {
		number = t.rows.Add(t.row)
		t.byKey.Add(hashOf(key), number)
		t.bytes += rowBytes
		if int(number) == len(t.marks) {
			t.marks = append(t.marks, 0)
		}
		t.marks[number] = 0
	}
	t.count(number, 1)
	if len(v.cells) == 0 {
		t.bury(grave{v.place, number})
	}
	return number
}

// count adds a row to the totals and to the index of aliases if sign is 1, and takes it out of them if sign is -1.
func (t *Table) count(number uint32, sign int) {
	row := t.rows.Get(number)
	v := versionOf(row)
	t.bytes += int64(sign * len(row))
	if len(v.cells) > 0 {
		t.existing += sign
	}
	if len(v.alias) == 0 {
		return
	}
	if t.bytes += int64(sign * rows.IndexOverhead); len(v.cells) > 0 {
		t.aliased += sign
	}
	if sign > 0 {
		t.byAlias.Add(hashOf(v.alias), number)
	} else {
		t.byAlias.Remove(hashOf(v.alias), number)
	}
}

// bury lists a deleted row. While the watermark stands still, the same keys may be deleted again and again, so it also
// removes the graves of rows that have changed since.
func (t *Table) bury(g grave) {
	if len(t.deleted) > 2*t.rows.Len() {
		t.deleted = slices.DeleteFunc(t.deleted, func(g grave) bool { return !t.isBuried(g) })
		heap.Init(&t.deleted)
	}
	heap.Push(&t.deleted, g)
}

// isBuried reports whether the deletion is still the newest record of its row.
func (t *Table) isBuried(g grave) bool {
	if int(g.row) >= t.rows.Len() || !t.rows.Has(g.row) {
		return false
	}
	row := t.rows.Get(g.row)
	return isDeleted(row) && placeOf(row) == g.place
}

// remove removes a row that does not wait.
func (t *Table) remove(number uint32) {
	row := t.rows.Get(number)
	t.count(number, -1)
	t.bytes -= rowBytes
	t.byKey.Remove(hashOf(keyOf(row)), number)
	t.rows.Remove(number)
	t.marks[number] = 0
}

// touch records that the entry of a row in the state log is outdated.
func (t *Table) touch(number uint32) {
	if t.marks[number]&outdated == 0 {
		t.marks[number] |= outdated
		t.unsaved = append(t.unsaved, number)
		t.changed += int64(len(t.rows.Get(number)) + entryBytes)
	}
}

// Approximate memory, and bytes in the state log, besides the rows themselves.
const (
	rowBytes    = rows.Overhead + rows.IndexOverhead + 8
	changeBytes = 40
	entryBytes  = 16
)

// maxChanges is the maximum number of changes in a batch.
const maxChanges = 1024

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch.
func (t *Table) OnChanges(out dataflow.Emitter) (done bool, err error) {
	t.restored = nil
	for limit := maxChanges; ; {
		if t.sweep(); len(t.changes) == 0 {
			break
		}
		n := t.fill(limit)
		if t.out.Rows == 0 {
			t.emitted(n)
			continue
		}
		sent, _, err := dataflow.TryEmit(out, &t.out)
		switch {
		case sent:
			t.emitted(n)
			return false, nil
		case err != nil || n == 1: // without an error, there is no room until the epoch has been committed
			return false, err
		}
		limit = n / 2
	}
	t.forgetDeleted()
	return true, nil
}

// OnWatermark implements dataflow.WatermarkHandler. It forgets the deleted rows of which no older record can follow. At
// the end of a bounded run it emits the changes.
func (t *Table) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if w == dataflow.MaxTime {
		return t.OnChanges(out)
	}
	t.reached = w
	t.expireHandovers()
	t.forgetDeleted()
	return true, nil
}

// forgetDeleted removes the deleted rows that the watermark has passed.
func (t *Table) forgetDeleted() {
	for len(t.deleted) > 0 && t.deleted[0].t < t.reached {
		g := t.deleted[0]
		buried := t.isBuried(g)
		if buried && t.marks[g.row]&waits != 0 {
			return // its previous row has not been taken back yet
		}
		if heap.Pop(&t.deleted); buried {
			key := keyOf(t.rows.Get(g.row))
			t.gone = append(t.gone, bytes.Clone(key))
			t.changed += int64(len(key) + entryBytes)
			t.remove(g.row)
		}
	}
}

// fill fills the batch with the first changes, at most limit, and returns their number.
func (t *Table) fill(limit int) (n int) {
	o := &t.out
	o.Source, o.Names, o.MaxRows = -1, t.Names, 2*operators.MaxElements // also a single change fits
	o.Columns.Reset(2*min(limit, len(t.changes)), t.Width)
	o.Selected, o.TakenBack, o.Times = o.Selected[:0], o.TakenBack[:0], o.Times[:0]
	const enough = 256 << 10 // bytes
	for size := 0; n < min(limit, len(t.changes)) && size < enough; n++ {
		c := t.changes[n]
		before, after := cellsOf(c.before), cellsOf(t.rows.Get(c.row))
		if string(before) == string(after) {
			continue
		}
		for i, cells := range [][]byte{before, after} {
			if len(cells) == 0 {
				continue
			}
			row := len(o.Selected)
			fillRow(&o.Columns, row, cells)
			o.Selected, o.TakenBack, o.Times = append(o.Selected, int32(row)), append(o.TakenBack, i == 0), append(o.Times, 0)
			size += len(cells)
		}
	}
	o.Rows, o.Columns.Rows, o.Indivisible = len(o.Selected), len(o.Selected), n == 1
	return n
}

// emitted is called when the first n changes have been emitted.
func (t *Table) emitted(n int) {
	for i, c := range t.changes[:n] {
		t.bytes -= changeSize(c.before)
		t.changes[i] = change{}
		if t.marks[c.row] &^= waits; t.marks[c.row]&hasBefore != 0 {
			t.touch(c.row)
		}
	}
	if t.changes = t.changes[n:]; len(t.changes) == 0 {
		t.changes = nil
	}
}

// StateBytes implements dataflow.Stateful.
func (t *Table) StateBytes() int64 { return t.bytes }

// ChangedBytes implements dataflow.Stateful.
func (t *Table) ChangedBytes() int64 { return t.changed }

// grave is a deleted row. Its number may have been given to another one since.
type grave struct {
	place
	row uint32
}

// graves is a heap with the oldest deletion at the top.
type graves []grave

func (g graves) Len() int           { return len(g) }
func (g graves) Less(i, j int) bool { return g[i].t < g[j].t }
func (g graves) Swap(i, j int)      { g[i], g[j] = g[j], g[i] }
func (g *graves) Push(x any)        { *g = append(*g, x.(grave)) }
func (g *graves) Pop() any {
	old := *g
	x := old[len(old)-1]
	old[len(old)-1] = grave{}
	*g = old[:len(old)-1]
	return x
}
