package tablejoin

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"testing"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/crew"
	"leat/dataflow/keyed"
	"leat/dataflow/keyed/keyedtest"
	"leat/operators/internal/entry"
	"leat/operators/joins"
)

// given is a row of a table. A join key of -1 is null.
type given struct {
	id, key, value int64
	note           string
}

func (g given) values() []codecs.Value {
	key := codecs.IntValue(g.key)
	if g.key < 0 {
		key = codecs.NullValue()
	}
	return []codecs.Value{codecs.IntValue(g.id), key, codecs.IntValue(g.value), codecs.StringValue(g.note)}
}

// table is a Table with the rows that a rig has fed.
type table map[string]given

func idOf(id int64) string { return string(codecs.AppendKey(nil, codecs.IntValue(id))) }

func (table) HasKey(columns []int) bool { return columns[0] == 0 }

func (table) AppendKey(dst []byte, columns *codecs.Columns, row int) []byte {
	return codecs.AppendKey(dst, columns.Cols[0].Value(row))
}

func (t table) Emitted(key []byte) (cells []byte) {
	if row, found := t[string(key)]; found {
		for _, v := range row.values() {
			cells = entry.AppendValue(cells, v)
		}
	}
	return cells
}

// configOf returns a join whose rows have the value and the note of each side. So rows with different ids may be equal.
func configOf(left, right bool, condition dataflow.Expr) joins.Config {
	return joins.Config{Keys: [2][]int{{1}, {1}}, Outer: [2]bool{left, right}, Condition: condition,
		Columns: []joins.Column{{Column: 2}, {Column: 3}, {Side: 1, Column: 2}, {Side: 1, Column: 3}}}
}

// isLess holds if the value of the left row is less than that of the right one, and fails for equal ones. It counts its
// calls.
type isLess struct {
	mu    sync.Mutex
	calls int
}

func (c *isLess) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	c.mu.Lock()
	c.calls++
	c.mu.Unlock()
	left, right := b.Columns.Cols[0].Value(row).Int(), b.Columns.Cols[2].Value(row).Int()
	if left == right {
		return codecs.Value{}, errors.New("equal")
	}
	return codecs.BoolValue(left < right), nil
}

// rig runs a Join as a job does, and adds up its output.
type rig struct {
	dataflow.Emitter
	t      testing.TB
	config joins.Config
	limits limits
	tables [2]table
	noIDs  [2]bool // the join does not know the table of a side

	workers []int // for each start in turn; nil = 1
	starts  int
	// seen has all batches and dead letters, if it is not nil.
	seen       []string
	unverified bool // verify does not know the join key

	j     *Join
	store *keyed.Store
	disk  countingDisk
	log   map[string][]byte // the state log of release 0.3

	room  int // for output rows
	rows  map[string]int
	order []string // the rows that were added
}

func newRig(t testing.TB, c joins.Config, l limits, noIDs [2]bool) *rig {
	r := &rig{t: t, config: c, limits: l, tables: [2]table{{}, {}}, noIDs: noIDs, rows: map[string]int{},
		log: map[string][]byte{}}
	r.start()
	return r
}

// usualLimits returns the limits outside of tests.
func usualLimits() limits { return New(joins.Config{}, [2]Table{}).limits }

func (r *rig) start() {
	var tables [2]Table
	for side := range tables {
		if !r.noIDs[side] {
			tables[side] = r.tables[side]
		}
	}
	r.j, r.store = newJoin(r.config, tables, r.limits), &keyed.Store{}
	if r.starts++; len(r.workers) > 0 && r.workers[r.starts%len(r.workers)] > 1 {
		r.j.Divide(crew.New(crew.Config{Size: r.workers[r.starts%len(r.workers)]}))
	}
	r.store.Add(0, r.j.Spaces()...)
}

func (r *rig) check(err error) {
	if err != nil {
		r.t.Helper()
		r.t.Fatal(err)
	}
}

func textOf(values ...codecs.Value) string {
	var text []byte
	for _, v := range values {
		text = codecs.AppendJSON(append(text, ' '), v)
	}
	return string(text[1:])
}

func (r *rig) Emit(b *dataflow.Batch) error {
	if len(b.Selected) > r.room {
		return dataflow.ErrFull
	}
	r.room -= len(b.Selected)
	r.note("a batch")
	for _, row := range b.Selected {
		at := func(c int) codecs.Value { return b.Columns.Cols[c].Value(int(row)) }
		text := textOf(at(0), at(1), at(2), at(3))
		r.note(text, b.Retracted[row])
		if !b.Retracted[row] {
			r.rows[text]++
			r.order = append(r.order, text)
			continue
		}
		if r.rows[text]--; r.rows[text] < 0 {
			r.t.Fatalf("%s is retracted, and was not there", text)
		}
		if r.rows[text] == 0 {
			delete(r.rows, text)
		}
	}
	return nil
}

func (r *rig) Dead(b *dataflow.Batch, row int, reason string) {
	r.note(b.Columns.Cols[0].Value(row), b.Retracted[row], reason)
}

func (r *rig) note(what ...any) {
	if r.seen != nil {
		r.seen = append(r.seen, fmt.Sprintln(what...))
	}
}

// feed emits a batch that replaces some rows of a table. A row whose value is negative is deleted.
func (r *rig) feed(side int, rows ...given) {
	b := &dataflow.Batch{Source: -1}
	b.Columns.Reset(2*len(rows), 4)
	add := func(row given, retracted bool) {
		for c, v := range row.values() {
			b.Columns.Cols[c].Set(b.Rows, v)
		}
		b.Selected, b.Retracted = append(b.Selected, int32(b.Rows)), append(b.Retracted, retracted)
		b.Rows++
	}
	for _, row := range rows {
		id := idOf(row.id)
		if old, there := r.tables[side][id]; there {
			add(old, true)
		}
		delete(r.tables[side], id)
		if row.value >= 0 {
			r.tables[side][id] = row
			add(row, false)
		}
	}
	r.check(r.j.Process(side, b, r))
}

// step calls OnChanges with room for some rows.
func (r *rig) step(room int) (done bool) {
	r.room = room
	done, err := r.j.OnChanges(r)
	r.check(err)
	return done
}

func (r *rig) drain() {
	for !r.step(1 << 20) {
	}
}

func (r *rig) commit() {
	r.j.Flush()
	r.store.Snapshot(&r.disk, false)
}

func (r *rig) evict() {
	r.commit()
	r.j.Release()
	r.store.Evict(&r.disk, 0)
}

// restart continues with another Join, whose entries are all on disk or all in memory.
func (r *rig) restart(onDisk bool) {
	r.commit()
	sizes := r.store.Sizes()
	r.start()
	if onDisk {
		r.store.Attach(&r.disk, sizes)
	} else {
		r.check(r.disk.Restore(r.store))
	}
	r.check(r.j.Open())
	r.j.Flush()
	if !maps.Equal(r.store.Sizes(), sizes) {
		r.t.Fatalf("the spaces have %v, and had %v before the restart", r.store.Sizes(), sizes)
	}
}

// restore03 continues with another Join that has read the state log.
func (r *rig) restore03() {
	r.start()
	for key, value := range r.log {
		r.check(r.j.Restore(dataflow.StateEntry{Key: []byte(key), Value: value}))
	}
	r.check(r.j.Open())
}

// verify compares the output with the result of plain loops.
func (r *rig) verify() {
	r.t.Helper()
	if r.unverified {
		return
	}
	want, matched := map[string]int{}, [2]map[int64]bool{{}, {}}
	text := func(row given) string { return textOf(row.values()[2:]...) }
	keyOf := func(side int, row given) int64 { return [...]int64{row.id, row.key}[r.config.Keys[side][0]] }
	filters, existence := r.config.Condition != nil, r.config.Existence
	for _, left := range r.tables[0] {
		for _, right := range r.tables[1] {
			if key := keyOf(0, left); key != keyOf(1, right) || key < 0 || filters && left.value > right.value {
				continue
			}
			fails := filters && left.value == right.value
			if !fails || existence != joins.Semi {
				matched[0][left.id], matched[1][right.id] = true, true
			}
			if !fails && existence == joins.Pairs {
				want[text(left)+" "+text(right)]++
			}
		}
	}
	for side, format := range [2]string{"%s null null", "null null %s"} {
		for _, row := range r.tables[side] {
			kept := side == joins.Left && existence != joins.Pairs && matched[side][row.id] == (existence == joins.Semi)
			if kept || r.config.Outer[side] && !matched[side][row.id] {
				want[fmt.Sprintf(format, text(row))]++
			}
		}
	}
	if !maps.Equal(r.rows, want) {
		r.t.Fatalf("the joined rows are\n%v\nwant\n%v", r.rows, want)
	}
}

// countingDisk counts how often its cursors move.
type countingDisk struct {
	keyedtest.Disk
	mu    sync.Mutex
	moves int
}

type countingCursor struct {
	keyed.Cursor
	disk *countingDisk
}

func (d *countingDisk) NewCursor() (keyed.Cursor, error) {
	c, err := d.Disk.NewCursor()
	return countingCursor{c, d}, err
}

func (d *countingDisk) count() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.moves++
}

func (c countingCursor) SeekPrefixGE(key []byte) bool {
	c.disk.count()
	return c.Cursor.SeekPrefixGE(key)
}

func (c countingCursor) Next() bool {
	c.disk.count()
	return c.Cursor.Next()
}
