package operators

import (
	"cmp"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators/aggregates"
	"leat/operators/internal/entry"
)

// grouping has the common part of Aggregate and SessionAggregate. It evaluates the key and the operands of a row, and
// makes the grouped row from the partial results of a group: a column for each key, one for each aggregate and, unless
// groups have no windows, window_start and window_end.
type grouping struct {
	keys    []int          // columns that form the group key
	types   []*codecs.Type // of those that have decimals, nil for the others
	list    *aggregates.List
	having  dataflow.Expr // nil = every row is emitted
	changes bool          // current rows of open windows are emitted too
	bounds  int           // number of columns for the window: two, none for running groups
	shown   *shown        // rows that may have to be withdrawn; nil if none ever has

	out  dataflow.Batch // grouped rows to emit
	dead []rejected     // rows of out that could not be computed
	rows []groupRow     // groups of the rows in out, if changes are emitted

	dropped  int // rows of the chunk that having removed
	withheld int // rows that having removed from emitted chunks, since the last call of Withheld

	key, value []byte // reused for the entry of a group in the state log
}

func newGrouping(keys []int, types []*codecs.Type, list *aggregates.List, having dataflow.Expr) grouping {
	return grouping{keys: keys, types: types, list: list, having: having, bounds: 2}
}

// fillKey sets the group_by columns of a row.
func (g *grouping) fillKey(row int, key []byte) {
	for k := range g.keys {
		v, rest, err := codecs.DecodeKey(key)
		if err != nil { // impossible: the key was made by AppendKey
			panic("undecodable group key: " + err.Error())
		}
		if k < len(g.types) && g.types[k] != nil {
			v = g.types[k].Decimals(v)
		}
		g.out.Columns.Cols[k].Set(row, v)
		key = rest
	}
}

// groupRow names the row of a group. key is a view.
type groupRow struct {
	key   []byte
	start dataflow.Time // of the window, 0 of running groups
}

// given has the key and the operands of a row. Each source partition has its own.
type given struct {
	key      []byte // canonical
	operands aggregates.Operands
	rows     []int32  // that wait for List.AddColumns
	slots    []uint32 // of these rows
}

// release drops the values of the last row, which may be large.
func (in *given) release() {
	in.key = Reusable(in.key)
	clear(in.operands)
}

// evaluateKey computes the key of a row. If that fails, it returns the reason for the dead letter.
func (g *grouping) evaluateKey(in *given, b *dataflow.Batch, row int) (reason string) {
	in.key = in.key[:0]
	for _, c := range g.keys {
		in.key = codecs.AppendKey(in.key, b.Columns.Cols[c].Value(row))
	}
	if len(in.key) > MaxKeyBytes {
		return fmt.Sprintf("the group key has %d bytes, more than %d", len(in.key), MaxKeyBytes)
	}
	return ""
}

// evaluateOperands does the same for the operands of the aggregates.
func (g *grouping) evaluateOperands(in *given, b *dataflow.Batch, row int) (reason string) {
	b.BeginRow()
	return g.list.Evaluate(in.operands, b, row)
}

// StopAt makes expressions over grouped rows fail soon after done is closed.
func (g *grouping) StopAt(done <-chan struct{}) { g.out.StopAt(done) }

// isGroupKey reports whether key consists of one value per key column.
func (g *grouping) isGroupKey(key []byte) bool {
	_, rest, ok := g.cutGroupKey(key)
	return ok && len(rest) == 0
}

// cutGroupKey returns the group key that a text begins with, and the rest of the text.
func (g *grouping) cutGroupKey(text []byte) (key, rest []byte, ok bool) {
	rest = text
	for range g.keys {
		var err error
		if _, rest, err = codecs.DecodeKey(rest); err != nil {
			return nil, nil, false
		}
	}
	return text[:len(text)-len(rest)], rest, true
}

// putGroup adds the accumulators of a group to value and writes the entry of the group, then those of the values that
// do not fit into it.
func (g *grouping) putGroup(w *dataflow.StateWriter, groups *aggregates.Groups, slot uint32) {
	g.value = g.list.Append(g.value, groups, slot)
	w.Put(groups.KeyGroup(slot), g.key, g.value)
	g.list.Values(groups, slot, w.Full, func(name, value []byte) {
		g.key[0] = valueEntry
		w.Put(groups.KeyGroup(slot), append(g.key, name...), value)
	})
}

// beginChunk prepares out for up to limit rows.
func (g *grouping) beginChunk(limit int) {
	g.out.Source, g.out.Final, g.dead, g.dropped = -1, false, g.dead[:0], 0
	g.out.Columns.Reset(limit, len(g.keys)+g.list.Len()+g.bounds)
	g.out.Selected = g.out.Selected[:0]
	if g.rows = g.rows[:0]; g.changes {
		g.out.Acts = resize(g.out.Acts, limit)
		clear(g.out.Acts)
	}
}

// endChunk sets how many rows the chunk has.
func (g *grouping) endChunk(rows int) { g.out.Columns.Rows, g.out.Rows = rows, rows }

// fillRow writes the grouped row of a key in the window from start to end and returns
// the size of its texts. The order of the partials is that in which they are merged. act
// is PutOut or OnlyTry.
func (g *grouping) fillRow(
	row int, key []byte, parts []aggregates.Partial, start, end dataflow.Time, act dataflow.Act,
) int {
	cols := g.out.Columns.Cols
	g.fillKey(row, key)
	size, reason := 0, ""
	for i := range g.list.Len() {
		v, err := g.list.Result(i, parts)
		if err != nil {
			v, reason = codecs.NullValue(), cmp.Or(reason, err.Error())
		}
		size += len(v.Str)
		cols[len(g.keys)+i].Set(row, v)
	}
	if g.bounds > 0 {
		cols[len(cols)-2].Set(row, codecs.IntValue(int64(start)))
		cols[len(cols)-1].Set(row, codecs.IntValue(int64(end)))
	}
	empty := g.list.IsEmpty(parts[0])
	keep := !empty
	if g.having != nil && reason == "" && keep {
		g.out.BeginRow()
		v, err := g.having.Eval(&g.out, row)
		switch {
		case err != nil:
			reason = failed("having", err)
		default:
			keep = v.Kind == codecs.Bool && v.Num != 0
		}
	}
	before := len(g.out.Selected)
	switch {
	case reason != "":
		g.dead = append(g.dead, rejected{row, reason})
	case keep:
		g.out.Selected = append(g.out.Selected, int32(row))
	}
	g.settle(row, key, start, act, keep && reason == "")
	if reason == "" && len(g.out.Selected) == before && !empty {
		g.dropped++
	}
	return size
}

// Withheld implements dataflow.Withholder.
func (g *grouping) Withheld() int {
	n := g.withheld
	g.withheld = 0
	return n
}

// settle decides what to do with a row. If it is not written, but an earlier one of its group and
// window may have been, that one is withdrawn.
func (g *grouping) settle(row int, key []byte, start dataflow.Time, act dataflow.Act, kept bool) {
	if !g.changes {
		return
	}
	if g.bounds == 0 {
		start = 0
	}
	g.out.Acts[row] = act
	g.rows = append(g.rows, groupRow{key, start})
	if act == dataflow.OnlyTry || !g.shown.may(key, start) {
		return
	}
	if g.out.Acts[row] = dataflow.Replace; !kept {
		g.out.Acts[row] = dataflow.Withdraw
		g.out.Selected = append(g.out.Selected, int32(row))
	}
}

// note is called when the chunk has been emitted. It records the written rows in shown. Final rows can never be
// withdrawn, so they are removed from it.
func (g *grouping) note(final bool) {
	g.withheld += g.dropped
	if g.shown == nil {
		return
	}
	for row, r := range g.rows {
		switch act := g.out.Acts[row]; {
		case act == dataflow.OnlyTry:
		case final:
			g.shown.forget(r.key, r.start)
		default:
			_, selected := slices.BinarySearch(g.out.Selected, int32(row))
			g.shown.set(r.key, r.start, selected && act != dataflow.Withdraw)
		}
	}
}

func (g *grouping) restoreShown(e dataflow.StateEntry) error {
	if len(e.Key) < 9 || !g.isGroupKey(e.Key[9:]) {
		return entry.ErrDamaged
	}
	return g.shown.restore(e)
}
