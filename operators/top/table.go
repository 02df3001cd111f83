package top

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/internal/entry"
)

// Table keeps the first groups of tables, whose rows change, in the same order as Top. It knows all groups, because one
// may become one of the first when another leaves them. OnChanges, or the end of a bounded run, emits the groups that
// are among the first and have changed, and withdraws the others that it has emitted.
type Table struct {
	Config
	groups   map[string]*group   // by canonical group key
	rankings map[string]*leaders // by the canonical key of the values of Per
	dirty    map[*leaders]struct{}
	acts     []groupAct // to emit next
	spare    int
	bytes    int64

	unsaved map[string]struct{} // keys of groups whose entry in the state log is outdated
	changed int64               // roughly the bytes of their entries

	out           dataflow.Batch
	key, per, row []byte
}

// group is a group with its columns, as package entry writes them.
type group struct {
	size    int // of its cells and the values computed from them
	key     string
	in      *leaders // nil if the group is gone, and its row has yet to be withdrawn
	by      codecs.Value
	cells   []byte
	first   bool     // in leaders.first
	written bool     // its row is in the results
	fresh   bool     // its columns have changed since it was emitted
	failed  bool     // its row cannot be computed from these columns
	listed  *leaders // that have it in written
}

// groupAct is what becomes of the row of a group.
type groupAct struct {
	*group
	act dataflow.Act
}

// list sets the ranking that has the group among those with a row in the results.
func (g *group) list(in *leaders) {
	if g.listed != nil {
		delete(g.listed.written, g)
	}
	if g.listed = in; in != nil {
		in.written[g] = struct{}{}
	}
}

// leaders has the groups with the same values of Per. first has the best ones in order: all of them, or at least N.
type leaders struct {
	per     string
	first   []*group
	rest    map[*group]struct{}
	written map[*group]struct{} // whose row is in the results, also groups that are gone
}

// spareGroups is how many groups after the first N are kept in order. The others have to be searched only when so many
// have left.
const spareGroups = 1000

// NewTable makes a Table without groups. Keys is the number of leading columns with the group key.
func NewTable(c Config) *Table {
	return &Table{Config: c, groups: map[string]*group{}, rankings: map[string]*leaders{}, dirty: map[*leaders]struct{}{},
		unsaved: map[string]struct{}{}, spare: spareGroups}
}

// Process implements dataflow.Operator.
func (t *Table) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	for _, row := range b.Selected {
		t.key = t.key[:0]
		for _, c := range b.Columns.Cols[:t.Keys] {
			t.key = codecs.AppendKey(t.key, c.Value(int(row)))
		}
		if b.Acts != nil && b.Acts[row] == dataflow.Withdraw {
			t.remove(string(t.key))
			continue
		}
		before := t.bytes
		if err := t.set(b, int(row)); err != nil {
			t.remove(string(t.key))
			out.Dead(b, int(row), err.Error())
		}
		if err := b.Charge(int(t.bytes - before)); err != nil {
			return err
		}
	}
	return nil
}

// set sets the columns of the group t.key.
func (t *Table) set(b *dataflow.Batch, row int) error {
	b.BeginRow()
	by, err := t.By.Eval(b, row)
	if err != nil {
		return err
	}
	t.per = t.per[:0]
	for _, per := range t.Per {
		v, err := per.Eval(b, row)
		if err != nil {
			return err
		}
		t.per = codecs.AppendKey(t.per, v)
	}
	t.row = t.row[:0]
	for i := range b.Columns.Cols {
		t.row = entry.AppendValue(t.row, b.Columns.Cols[i].Value(row))
	}
	g := t.groups[string(t.key)]
	if g == nil {
		g = &group{key: string(t.key)}
		t.groups[g.key] = g
		t.bytes += int64(len(g.key)) + groupBytes
	}
	if g.in != nil && bytes.Equal(g.cells, t.row) {
		return nil
	}
	t.leave(g)
	size := len(t.row) + len(by.Str) + len(t.per) // as if no other group had the same values of Per
	t.bytes += int64(size - g.size)
	g.size = size
	g.by, g.cells, g.fresh, g.failed = by.Clone(), bytes.Clone(t.row), true, false
	in := t.rankings[string(t.per)]
	if in == nil {
		in = &leaders{per: string(t.per), rest: map[*group]struct{}{}, written: map[*group]struct{}{}}
		t.rankings[in.per] = in
	}
	if g.in = in; g.written {
		g.list(in)
	}
	t.dirty[in] = struct{}{}
	t.join(g)
	t.touch(g)
	return nil
}

// remove removes a group. If its row is in the results, it is kept until that has been withdrawn.
func (t *Table) remove(key string) {
	g := t.groups[key]
	if g == nil || g.in == nil {
		return
	}
	t.leave(g)
	t.touch(g)
	t.drop(g)
}

// drop forgets a group that is gone and has no row in the results.
func (t *Table) drop(g *group) {
	if g.in == nil && !g.written {
		delete(t.groups, g.key)
		t.bytes -= int64(len(g.key)+g.size) + groupBytes
	}
}

const (
	groupBytes = 250 // approximate memory of a group besides its texts
	entryBytes = 16
)

func (t *Table) touch(g *group) {
	if _, known := t.unsaved[g.key]; !known {
		t.unsaved[g.key] = struct{}{}
		t.changed += int64(len(g.key)+len(g.cells)) + entryBytes
	}
}

func (t *Table) compare(a, b *group) int {
	return cmp.Or(compareRanked(a.by, b.by, t.Descending), cmp.Compare(a.key, b.key))
}

// join puts a group in its place among the leaders.
func (t *Table) join(g *group) {
	in := g.in
	if n := len(in.first); len(in.rest) > 0 && t.compare(g, in.first[n-1]) > 0 {
		in.rest[g] = struct{}{}
		return
	}
	at, _ := slices.BinarySearchFunc(in.first, g, t.compare)
	in.first, g.first = slices.Insert(in.first, at, g), true
	if keep := t.N + t.spare; len(in.first) >= keep+t.spare {
		for _, last := range in.first[keep:] {
			last.first, in.rest[last] = false, struct{}{}
		}
		clear(in.first[keep:])
		in.first = in.first[:keep]
	}
}

// leave takes a group out of its ranking.
func (t *Table) leave(g *group) {
	in := g.in
	if in == nil {
		return
	}
	t.dirty[in] = struct{}{}
	g.in = nil
	if !g.first {
		delete(in.rest, g)
		return
	}
	at, _ := slices.BinarySearchFunc(in.first, g, t.compare)
	in.first, g.first = slices.Delete(in.first, at, at+1), false
	if len(in.first) >= max(1, t.N) || len(in.rest) == 0 {
		return
	}
	rest := slices.SortedFunc(maps.Keys(in.rest), t.compare)
	for _, next := range rest[:min(len(rest), t.N+t.spare-len(in.first))] {
		delete(in.rest, next)
		in.first, next.first = append(in.first, next), true
	}
}

// OnWatermark implements dataflow.WatermarkHandler. At the end of a bounded run it emits the first groups.
func (t *Table) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if w == dataflow.MaxTime {
		return t.OnChanges(out)
	}
	return true, nil
}

// OnChanges implements dataflow.ChangeHandler: each call emits at most one batch.
func (t *Table) OnChanges(out dataflow.Emitter) (done bool, err error) {
	if len(t.acts) == 0 {
		t.decide()
	}
	for limit := maxRows; len(t.acts) > 0; {
		rows := t.fill(min(limit, len(t.acts)))
		sent, fewer, err := dataflow.TryEmit(out, &t.out)
		if fewer > 0 {
			limit = fewer
			continue
		}
		if !sent {
			return false, err
		}
		for row, a := range t.acts[:rows] {
			t.emitted(a, t.out.Acts[row])
		}
		if t.acts = t.acts[rows:]; len(t.acts) == 0 {
			t.acts = nil
		}
		return false, nil
	}
	return true, nil
}

// decide lists what has to be emitted: first the withdrawals, then the first groups in order.
func (t *Table) decide() {
	dirty := slices.SortedFunc(maps.Keys(t.dirty), func(a, b *leaders) int { return cmp.Compare(a.per, b.per) })
	now := map[*group]struct{}{}
	for _, in := range dirty {
		for _, g := range in.first[:min(t.N, len(in.first))] {
			now[g] = struct{}{}
		}
	}
	for _, in := range dirty {
		var gone []*group
		for g := range in.written {
			if _, still := now[g]; !still {
				gone = append(gone, g)
			}
		}
		slices.SortFunc(gone, func(a, b *group) int { return cmp.Compare(a.key, b.key) })
		for _, g := range gone {
			g.list(nil)
			t.acts = append(t.acts, groupAct{g, dataflow.Withdraw})
		}
	}
	for _, in := range dirty {
		for _, g := range in.first[:min(t.N, len(in.first))] {
			switch {
			case g.written && g.fresh:
				t.acts = append(t.acts, groupAct{g, dataflow.Replace})
			case !g.written && !g.failed:
				t.acts = append(t.acts, groupAct{g, dataflow.PutOut})
			}
		}
		if len(in.first) == 0 {
			delete(t.rankings, in.per)
		}
	}
	clear(t.dirty)
}

// emitted records what has become of the row of a group.
func (t *Table) emitted(a groupAct, became dataflow.Act) {
	g := a.group
	t.touch(g)
	g.written, g.fresh = became == dataflow.PutOut || became == dataflow.Replace, false
	if g.failed = a.act != dataflow.Withdraw && !g.written; g.written {
		g.list(g.in)
	} else {
		g.list(nil)
	}
	t.drop(g)
}

// fill fills the batch with the rows of the first acts, at most limit.
func (t *Table) fill(limit int) (rows int) {
	o := &t.out
	o.Source, o.Selected, o.Acts = -1, o.Selected[:0], o.Acts[:0]
	o.Columns.Reset(limit, columnsOf(t.acts[0].cells))
	for size := 0; rows < limit && size < maxBytes; rows++ {
		a := t.acts[rows]
		in := entry.Reader{Src: a.cells}
		for c := range o.Columns.Cols {
			o.Columns.Cols[c].Set(rows, in.Value())
		}
		size += len(a.cells)
		o.Selected, o.Acts = append(o.Selected, int32(rows)), append(o.Acts, a.act)
	}
	o.Columns.Rows, o.Rows = rows, rows
	return rows
}

func columnsOf(cells []byte) (n int) {
	for in := (entry.Reader{Src: cells}); len(in.Src) > 0 && !in.Bad; n++ {
		in.Value()
	}
	return n
}

// The state of a Table has an entry for each group:
//
//	key    'g' | canonical group key
//	value  flags u8 | cells
//
// The cells are the columns of the grouped row, as package entry writes them. Flag 1 says that the row is in the
// results, flag 2 that the group is gone.

const (
	groupEntry  = 'g'
	writtenFlag = 1
	goneFlag    = 2
)

// Snapshot implements dataflow.Stateful.
func (t *Table) Snapshot(w *dataflow.StateWriter) {
	if w.Full {
		for key := range t.groups { // the order of entries does not matter
			t.write(w, key)
		}
	} else {
		for key := range t.unsaved {
			t.write(w, key)
		}
	}
	clear(t.unsaved)
	t.changed = 0
}

func (t *Table) write(w *dataflow.StateWriter, key string) {
	name := append([]byte{groupEntry}, key...)
	number := byte(codecs.KeyHash(name[1:]) % dataflow.KeyGroups)
	g := t.groups[key]
	if g == nil {
		w.Delete(number, name)
		return
	}
	flags := byte(0)
	if g.written {
		flags |= writtenFlag
	}
	if g.in == nil {
		flags |= goneFlag
	}
	w.Put(number, name, append([]byte{flags}, g.cells...))
}

// Restore implements dataflow.Stateful. All rankings are compared with the results by the next OnChanges.
func (t *Table) Restore(e dataflow.StateEntry) error {
	if len(e.Key) == 0 || e.Key[0] != groupEntry || !e.Deleted && len(e.Value) < 2 {
		return entry.ErrDamaged
	}
	key := string(e.Key[1:])
	if g := t.groups[key]; g != nil {
		g.written = false
		g.list(nil)
		if g.in == nil {
			t.drop(g)
		} else {
			t.remove(key)
		}
	}
	if !e.Deleted {
		in := entry.Reader{Src: e.Value[1:]}
		b := dataflow.Batch{Source: -1, Rows: 1}
		b.Columns.Reset(1, columnsOf(in.Src))
		for c := range b.Columns.Cols {
			b.Columns.Cols[c].Set(0, in.Value())
		}
		if in.Bad || len(in.Src) > 0 || len(b.Columns.Cols) < t.Keys || e.Value[0] > writtenFlag|goneFlag {
			return entry.ErrDamaged
		}
		t.key = append(t.key[:0], key...)
		if err := t.set(&b, 0); err != nil {
			return entry.ErrDamaged
		}
		g := t.groups[key]
		if g.written = e.Value[0]&writtenFlag != 0; g.written {
			g.list(g.in)
		}
		if e.Value[0]&goneFlag != 0 {
			t.remove(key)
		}
	}
	clear(t.unsaved)
	t.changed = 0
	return nil
}

// StateBytes implements dataflow.Stateful.
func (t *Table) StateBytes() int64 { return t.bytes }

// ChangedBytes implements dataflow.Stateful.
func (t *Table) ChangedBytes() int64 { return t.changed }
