// Package grouping makes the output rows of groups from their partial results, for the packages windows, sessions
// and running.
package grouping

import (
	"cmp"
	"fmt"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/aggregates"
	"leat/operators/internal/entry"
)

// Limits of a chunk, the rows that an operator emits at once.
const (
	ChunkRows  = 1024
	ChunkBytes = 256 << 10 // approximate size of the keys and texts
)

// Grouper is embedded in an operator with groups. It evaluates the key and the operands of an input row, and makes the
// grouped row from the partial results of a group. That row has a column for each key, one for each aggregate and, if
// there are windows, window_start and window_end.
//
// To emit rows, the operator calls FillChunk. Then it emits Out and calls Note.
type Grouper struct {
	Encoder
	Changes bool   // the current rows of open windows are emitted too
	Bounds  int    // number of columns for the window: 2, or 0 for running groups
	Shown   *Shown // rows that may have to be withdrawn; nil if the query never withdraws any

	// MarkedSince is the edit that has added Shown, or 0. A group that had rows before it is taken to have a row in the
	// results, so its mark means the opposite: that it has none.
	MarkedSince int
	// OnlyMarks keeps Shown up to date, but withdraws no rows. An edit may ask for withdrawals again.
	OnlyMarks bool

	// LongKeys accepts keys above operators.MaxKeyBytes. The state of such an operator must not be saved.
	LongKeys bool

	Out  dataflow.Batch       // the chunk: grouped rows to emit
	Dead []operators.Rejected // rows of Out that could not be computed

	keys     []int          // columns that form the group key
	types    []*codecs.Type // by key; nil for a key without decimals
	having   dataflow.Expr  // nil = every row is emitted
	rows     []Row          // groups of the rows in Out, if there is a Shown
	dropped  int            // rows of the chunk that having removed
	withheld int            // rows that having removed from emitted chunks since the last call of Withheld

	workers dataflow.Workers
	scratch []*Scratch // by worker; nil until it is used
	fitting int        // twice the rows of the last chunk if ChunkBytes has limited it, otherwise 0
	places  []int32    // by row of the chunk: its row in the Scratch of its owner
}

// Row identifies the output row of a group in a window.
type Row struct {
	Key   []byte        // not a copy
	Start dataflow.Time // of the window

	inverted bool // see Grouper.MarkedSince
}

// Input has the key and the operands of the row that is being processed. Each source partition has its own.
type Input struct {
	Key      []byte // canonical
	Operands aggregates.Operands
}

// New returns a Grouper for groups in windows.
func New(keys []int, types []*codecs.Type, list *aggregates.List, having dataflow.Expr) Grouper {
	return Grouper{
		Encoder: Encoder{List: list}, keys: keys, types: types, having: having, Bounds: 2,
		workers: dataflow.Alone{}, scratch: make([]*Scratch, 1),
	}
}

// Width returns the number of columns of a grouped row.
func (g *Grouper) Width() int { return len(g.keys) + g.List.Len() + g.Bounds }

// FillKey sets the group_by columns of a row.
func (g *Grouper) FillKey(row int, key []byte) { g.fillKey(g.Out.Columns.Cols, row, key) }

func (g *Grouper) fillKey(cols []codecs.Column, row int, key []byte) {
	for k := range g.keys {
		v, rest, err := codecs.DecodeKey(key)
		if err != nil { // impossible: the key was made by AppendKey
			panic("undecodable group key: " + err.Error())
		}
		if k < len(g.types) && g.types[k] != nil {
			v = g.types[k].Decimals(v)
		}
		cols[k].Set(row, v)
		key = rest
	}
}

// Release drops the values of the last row, which may be large.
func (in *Input) Release() {
	in.Key = operators.Reusable(in.Key)
	clear(in.Operands)
}

// EvaluateKey computes the key of a row. If that fails, it returns the reason for the dead letter.
func (g *Grouper) EvaluateKey(in *Input, b *dataflow.Batch, row int) (reason string) {
	in.Key = in.Key[:0]
	for _, c := range g.keys {
		in.Key = codecs.AppendKey(in.Key, b.Columns.Cols[c].Value(row))
	}
	if len(in.Key) > operators.MaxKeyBytes && !g.LongKeys {
		return fmt.Sprintf("the group key has %d bytes, more than %d", len(in.Key), operators.MaxKeyBytes)
	}
	return ""
}

// ComputeKey is like EvaluateKey for an operator that computes key columns itself, row by row.
func (g *Grouper) ComputeKey(compute *operators.Compute, in *Input, b *dataflow.Batch, row int) (reason string) {
	bytes, err := compute.AddRow(b, row)
	if err != nil {
		reason = err.Error()
	} else {
		reason = g.EvaluateKey(in, b, row)
	}
	if bytes > maxLingering {
		compute.ClearRow(b, row)
	}
	return reason
}

// maxLingering is the size up to which the computed keys of a row stay in the batch, where a dead letter shows them.
// It is also the size up to which Route keeps a key. So a batch is never refused because its keys are large.
const maxLingering = 1 << 10

// EvaluateOperands does the same for the operands of the aggregates.
func (g *Grouper) EvaluateOperands(in *Input, b *dataflow.Batch, row int) (reason string) {
	b.BeginRow()
	return g.List.Evaluate(in.Operands, b, row)
}

// StopAt makes expressions over grouped rows fail soon after done is closed.
func (g *Grouper) StopAt(done <-chan struct{}) { g.Out.StopAt(done) }

// IsGroupKey reports whether key consists of one value per key column.
func (g *Grouper) IsGroupKey(key []byte) bool {
	_, rest, ok := g.CutGroupKey(key)
	return ok && len(rest) == 0
}

// CutGroupKey returns the group key that a text begins with, and the rest of the text.
func (g *Grouper) CutGroupKey(text []byte) (key, rest []byte, ok bool) {
	rest = text
	for range g.keys {
		var err error
		if _, rest, err = codecs.DecodeKey(rest); err != nil {
			return nil, nil, false
		}
	}
	return text[:len(text)-len(rest)], rest, true
}

// BeginChunk prepares Out for up to limit rows.
func (g *Grouper) BeginChunk(limit int) {
	g.Out.Source, g.Out.Final, g.Dead, g.dropped = -1, false, g.Dead[:0], 0
	g.Out.Columns.Reset(limit, g.Width())
	g.Out.Selected = g.Out.Selected[:0]
	g.rows = g.rows[:0]
	if g.Changes {
		g.Out.UpsertOps = codecs.Resize(g.Out.UpsertOps, limit)
		clear(g.Out.UpsertOps)
	}
}

// EndChunk sets how many rows the chunk has.
func (g *Grouper) EndChunk(rows int) { g.Out.Columns.Rows, g.Out.Rows = rows, rows }

func (g *Grouper) rowOf(key []byte, parts []aggregates.Partial, start dataflow.Time) Row {
	return Row{key, start, g.MarkedSince > 0 && g.List.Predate(parts, g.MarkedSince)}
}

// fillWindow sets the bounds of the window of a row, and returns the operation for FillGroup.
func (g *Grouper) fillWindow(to *dataflow.Batch, row int, r Row, end dataflow.Time) dataflow.UpsertOp {
	cols := to.Columns.Cols
	cols[len(cols)-2].Set(row, codecs.IntValue(int64(r.Start)))
	cols[len(cols)-1].Set(row, codecs.IntValue(int64(end)))
	if g.Shown != nil && !g.OnlyMarks && g.Shown.has(r.Key, r.Start) != r.inverted {
		return dataflow.Replace
	}
	return dataflow.Upsert
}

// verdict says what becomes of a grouped row.
type verdict struct {
	reason   string // why it cannot be computed; "" if it can
	size     int    // of its texts
	op       dataflow.UpsertOp
	selected bool
	dropped  bool // by having
}

// fillGroup sets the keys and the results in a row of a batch. It does not change g.
func (g *Grouper) fillGroup(
	list *aggregates.List, to *dataflow.Batch, row int, key []byte, parts []aggregates.Partial, op dataflow.UpsertOp,
) verdict {
	cols := to.Columns.Cols
	g.fillKey(cols, row, key)
	list.WriteKeys(cols, row, parts)
	size, reason := 0, ""
	for i := range list.Len() {
		v, err := list.Result(i, parts)
		if err != nil {
			v, reason = codecs.NullValue(), cmp.Or(reason, err.Error())
		}
		size += len(v.Str)
		cols[len(g.keys)+i].Set(row, v)
	}
	empty := len(g.keys) > 0 && list.IsEmpty(parts[0]) // without keys, an empty table has a row too
	keep := !empty && reason == ""
	if g.having != nil && keep {
		to.BeginRow()
		v, err := g.having.Eval(to, row)
		keep = err == nil && v.Kind == codecs.Bool && v.Num != 0
		if err != nil {
			reason = "having: " + err.Error()
		}
	}
	if op == dataflow.Replace && !keep {
		op, keep = dataflow.Withdraw, true
	}
	return verdict{reason: reason, size: size, op: op, selected: keep, dropped: !keep && !empty && reason == ""}
}

// record applies the verdict on the next row of the chunk.
func (g *Grouper) record(row int, v *verdict) {
	if v.reason != "" {
		g.Dead = append(g.Dead, operators.Rejected{Row: row, Reason: v.reason})
	}
	if v.selected {
		g.Out.Selected = append(g.Out.Selected, int32(row))
	}
	if g.Changes {
		g.Out.UpsertOps[row] = v.op
	}
	if v.dropped {
		g.dropped++
	}
}

// Withheld implements dataflow.Withholder.
func (g *Grouper) Withheld() int {
	n := g.withheld
	g.withheld = 0
	return n
}

// Stands reports whether the results have a row of a group after a chunk of changes has been emitted. before says
// whether they had one until then.
func (g *Grouper) Stands(row int, before bool) bool {
	if g.Out.UpsertOps[row] == dataflow.OnlyTry { // a later operator could not write it
		return before
	}
	_, selected := slices.BinarySearch(g.Out.Selected, int32(row))
	op := g.Out.UpsertOps[row] // the select sets OnlyTry for a row that it cannot compute
	return selected && op != dataflow.Withdraw && op != dataflow.OnlyTry
}

// Note is called when the chunk has been emitted. It records the written rows in Shown. Final rows can never be
// withdrawn, so they are removed from it.
func (g *Grouper) Note(final bool) {
	g.withheld += g.dropped
	if g.Shown == nil {
		return
	}
	for row, r := range g.rows {
		switch {
		case g.Out.UpsertOps[row] == dataflow.OnlyTry:
		case !final && g.Stands(row, false) != r.inverted:
			g.Shown.add(r.Key, r.Start)
		default:
			g.Shown.Forget(r.Key, r.Start)
		}
	}
}

// RestoreShown applies a state entry whose key begins with ShownEntry.
func (g *Grouper) RestoreShown(e dataflow.StateEntry) error {
	if len(e.Key) < 9 || !g.IsGroupKey(e.Key[9:]) {
		return entry.ErrDamaged
	}
	return g.Shown.restore(e)
}
