// Package joins joins the rows of two inputs that have equal keys and event times in the same window or interval.
package joins

import (
	"fmt"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/dataflow"
	"leat/log"
	"leat/operators"
	"leat/operators/internal/entry"
	"leat/operators/tables"
)

// The sides of a join, used as indexes of arrays with an element per side.
const (
	Left = iota
	Right
)

// Config configures a Join. It is not checked, so the caller has to make it consistent.
type Config struct {
	Reach    Reach
	Keys     [2][]int              // by side: key columns; the k-th of the left has to equal the k-th of the right
	Computed [2]*operators.Compute // by side: computes columns that Keys refers to; nil = none
	Columns  []Column              // of the joined rows
	Outer    [2]bool               // by side: unmatched rows are emitted too
	// Existence makes it a semi or an anti join. Outer and Once must not be set then.
	Existence Existence
	// Once joins each left row to at most one right row: the first by (event time, partition, offset).
	Once bool
	// Condition is a further condition for joined rows, a Bool over the columns; nil = none. If it fails for a pair,
	// the pair becomes a dead letter, and both rows count as matched.
	Condition dataflow.Expr
	// Table joins each left row to the latest right row up to its event time. Only left rows may be emitted unmatched.
	Table bool
	Edits *Edits // of the table; nil = its rows are never deleted
	// Behind means that the left side is the output of another join or of a stage. It counts as one partition, in the
	// order of arrival.
	Behind      bool
	RightBehind bool     // the same for the right side, which is then the output of a stage
	First       int      // lane of the first source partition
	Partitions  [2]int   // source partitions by side, those of the left first
	Began       [2]int   // number of partitions before some were added; zero if none were
	Names       []string // of the joined rows' columns
}

// Column is one column of a joined row: a column of the batches of a side, or a bound of the window, which only
// tumbling joins have. If a row has no match, the columns of the other side are Missing, or Null if they hold its whole
// row.
type Column struct {
	Kind   ColumnKind
	Side   int
	Column int
	Whole  bool
}

// ColumnKind is the origin of a column's values.
type ColumnKind uint8

// The kinds of columns of a joined row.
const (
	Cell ColumnKind = iota
	WindowStart
	WindowEnd
	Blank // Missing, to be set by a later operator
)

// Reach decides by event time which rows of two sides may be joined: those of the same window (see windows) or those
// within an interval (see interval).
type Reach interface {
	// late reports whether a row of a side is late, given its watermark w, and returns the window to report for it.
	// None is whose event time has reached the watermark.
	late(side int, t, w dataflow.Time) (late bool, start, end dataflow.Time)
	// span returns the range of event times, both ends included, of the rows on the other side that a row of this side
	// at t may be joined to. Both ends never decrease while t grows.
	span(side int, t dataflow.Time) (from, to dataflow.Time)
	// arrived returns the time before which no row can arrive any more at watermark w.
	arrived(w dataflow.Time) dataflow.Time
	// final returns the time before which all joined rows are known at watermark w. It is at most arrived(w).
	final(w dataflow.Time) dataflow.Time
	// needed returns the time before which the rows of a side are no longer needed when all joined rows before final
	// have been emitted.
	needed(side int, final dataflow.Time) dataflow.Time
	// window returns the window of a joined row at t.
	window(t dataflow.Time) (start, end dataflow.Time)
	// bucket returns the length of the time buckets in the state log.
	bucket() int64
}

// Join joins the rows of two sides whose keys are equal and whose event times are in reach. A key that contains null
// matches no row. Joined rows are emitted in the order of (event time, left partition, left offset, right partition,
// right offset), where the event time is the larger of the two and a missing side comes first. A joined row is emitted
// when the watermark of all source partitions guarantees that no other one can come before it. So an unmatched row is
// emitted exactly once, after all rows that it could have matched.
//
// New rows wait in order of event time. When the watermark has passed them, they are moved, in the order of (event
// time, partition, offset), to lists, one per key and side. Rows are appended at the end of a list and removed at its
// beginning, so removing them needs no search. Matches are always derived from the rows in the lists; a row does not
// store whether it has matched.
//
// Process may be called at the same time for batches of different sources. Rows count as used when they are in the
// state, or if they cannot match any row.
type Join struct {
	pairs
	keys    [2][]int
	compute [2]*operators.Compute
	cells   [2][]int // by side: columns that are stored
	outer   [2]bool
	table   bool    // the right side is a table, see Config.Table
	behind  [2]bool // by side, see Config.Behind
	source0 int     // number of the first source partition

	edits     *Edits
	cellPaths []codecs.Path // table: by cell of a right row; debezium.Op for one that is not a field
	deletes   bool          // table: the lists have had a deletion
	unknown   []string      // table: the warning about an unchanged value that was not known

	shares   []*share          // by source partition
	bySource map[uint32]*share // by their numbers in the state log
	at       position
	final    dataflow.Time // all joined rows before it have been made
	replaced int64         // table: slot after the last row whose predecessors have been dropped

	rewriting bool     // between BeginRewrite and the end of its pass
	toRewrite []*chunk // the chunks that the pass has yet to visit

	pending  []joined // joined rows that are not yet emitted
	progress progress
	logged   bool             // the state log has rows
	restored bool             // arrived rows come from the state log, which may contain obsolete ones
	gone     [2]dataflow.Time // by side: restored rows before this time are obsolete
	runs     [][]waitingRow   // of take
	merged   [2][]waitingRow  // of take
	out      dataflow.Batch
	failed   []failedRow // of out
	key      []byte
	value    []byte
}

// Limits of a batch of joined rows.
const (
	maxRows  = 1024
	maxBytes = 256 << 10 // of cells, about
)

// joined is a joined row: the slots of its two rows, -1 for none.
type joined struct{ left, right int64 }

// sourceNumber returns the number of a partition in the state log, which never changes: first come the partitions that
// the query began with, left before right, then added ones, left and right alternating.
func (c *Config) sourceNumber(side, number int) uint32 {
	if added := number - c.Began[side]; added >= 0 {
		return uint32(c.Began[Left] + c.Began[Right] + 2*added + side)
	}
	return uint32(side*c.Began[Left] + number)
}

// New returns a Join without state. Its watermark is MinTime.
func New(c Config) *Join {
	if c.Began == [2]int{} {
		c.Began = c.Partitions
	}
	j := &Join{
		pairs: pairs{reach: c.Reach, columns: c.Columns, once: c.Once, condition: c.Condition, existence: c.Existence},
		keys:  c.Keys, compute: c.Computed, outer: c.Outer, table: c.Table, source0: c.First,
		behind: [2]bool{c.Behind, c.RightBehind},
		final:  dataflow.MinTime, progress: progress{t: dataflow.MinTime}, bySource: make(map[uint32]*share),
	}
	j.outer[Left] = j.outer[Left] || c.Existence == Anti
	j.at.t = dataflow.MinTime
	j.gone = [2]dataflow.Time{dataflow.MinTime, dataflow.MinTime}
	j.out.Source, j.out.Names = -1, c.Names
	for k, col := range c.Columns {
		switch col.Kind {
		case Cell:
			j.cells[col.Side] = append(j.cells[col.Side], col.Column)
			j.filled[col.Side] = append(j.filled[col.Side], k)
		case WindowStart, WindowEnd:
			j.bounds = append(j.bounds, k)
		}
	}
	if j.edits = c.Edits; j.edits != nil {
		for _, column := range j.cells[Right] {
			path := debezium.Op
			if paths := j.edits.Versions.Paths; column < len(paths) {
				path = paths[column]
			}
			j.cellPaths = append(j.cellPaths, path)
		}
	}
	for side, n := range c.Partitions {
		for number := range n {
			s := &share{side: side, source: c.sourceNumber(side, number), number: uint32(number)}
			j.shares = append(j.shares, s)
			j.bySource[s.source] = s
		}
	}
	return j
}

// Process implements dataflow.Operator.
func (j *Join) Process(input int, b *dataflow.Batch, out dataflow.Emitter) error {
	s, err := j.shareOf(input, b.Lane())
	if err != nil {
		return err
	}
	var edits []tables.Edit
	if s.side == Right && j.edits != nil {
		edits = j.timedEdits(b)
	}
	if compute := j.compute[s.side]; compute != nil {
		j.dropLate(s, b, out) // late rows need no keys
		if err := compute.Add(b, out); err != nil {
			return err
		}
	}
	used := 0
	for _, row := range b.Selected {
		t := b.Times[row]
		if t < b.Watermarks[row] {
			if late, start, end := j.reach.late(s.side, t, b.Watermarks[row]); late {
				out.Late(b, int(row), start, end)
				s.late = true
				continue
			}
		}
		chunk := s.open()
		data := j.appendKey(chunk.data, s.side, &b.Columns, int(row))
		keyEnd := len(data)
		size := keyEnd - len(chunk.data)
		if size > operators.MaxKeyBytes {
			out.Dead(b, int(row), fmt.Sprintf("the join key has %d bytes, more than %d", size, operators.MaxKeyBytes))
			continue
		}
		used++
		if size == 0 && !j.outer[s.side] {
			continue // the row cannot match, and is not emitted unmatched
		}
		for _, c := range j.cells[s.side] {
			data = entry.AppendValue(data, b.Columns.Cols[c].Value(int(row)))
		}
		if edits != nil {
			for edits[0].Offset < b.Offsets[row] {
				edits = edits[1:]
			}
			data = s.appendNote(data, data[keyEnd-size:keyEnd], &edits[0])
		}
		if err := b.Charge(len(data) - len(chunk.data)); err != nil {
			return err
		}
		offset := s.next
		if j.behind[s.side] {
			s.next++
		} else {
			offset = b.Order[row]
		}
		s.add(chunk, t, offset, keyEnd, data)
	}
	if edits != nil {
		j.addDeletions(s, b.Source)
	}
	if b.Source >= 0 { // rows of another join have been counted already
		out.Used(used)
	}
	return nil
}

// appendKey appends the canonical key of a row, nothing for one that matches nothing.
func (j *Join) appendKey(dst []byte, side int, columns *codecs.Columns, row int) []byte {
	from := len(dst)
	for _, c := range j.keys[side] {
		v := columns.Cols[c].Value(row)
		if v.IsNull() {
			return dst[:from]
		}
		dst = codecs.AppendKey(dst, v)
	}
	return dst
}

// shareOf returns the state of a source partition. source is its lane, or -1 for rows after an exchange.
func (j *Join) shareOf(side, source int) (*share, error) {
	at := source - j.source0
	switch {
	case source < 0 && j.behind[side]:
		at = side * (len(j.shares) - 1)
	case j.behind[Left]:
		at++
	}
	if at < 0 || at >= len(j.shares) {
		return nil, fmt.Errorf("source %d of %d, from %d", source, len(j.shares), j.source0)
	}
	return j.shares[at], nil
}

// dropLate reports and deselects the late rows.
func (j *Join) dropLate(s *share, b *dataflow.Batch, out dataflow.Emitter) {
	kept := b.Selected[:0]
	for _, row := range b.Selected {
		if late, start, end := j.reach.late(s.side, b.Times[row], b.Watermarks[row]); late {
			out.Late(b, int(row), start, end)
			s.late = true
			continue
		}
		kept = append(kept, row)
	}
	b.Selected = kept
}

// Behind implements dataflow.Holder: all joined rows before the returned time have been emitted.
func (j *Join) Behind(w dataflow.Time) dataflow.Time { return j.reach.final(w) }

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one batch.
func (j *Join) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	j.gather()
	if len(j.pending) == 0 {
		j.take(j.reach.arrived(w))
		j.final = max(j.final, j.reach.final(w))
		if j.match(); len(j.pending) == 0 {
			j.forget()
			return true, nil
		}
	}
	for limit := maxRows; ; {
		rows := j.fill(&j.out, j.pending[:min(limit, len(j.pending))])
		j.deselectFailed()
		sent, fewer, err := dataflow.TryEmit(out, &j.out)
		if fewer > 0 {
			limit = fewer
			continue
		}
		if sent {
			for _, f := range j.failed {
				out.Dead(&j.out, f.row, f.reason)
			}
			j.left(rows)
		}
		return false, err
	}
}

// failedRow is a joined row for which the condition fails.
type failedRow struct {
	row    int
	reason string
}

// deselectFailed moves the rows for which the condition fails from the output batch to failed.
func (j *Join) deselectFailed() {
	if j.failed = j.failed[:0]; j.condition == nil {
		return
	}
	o := &j.out
	kept := o.Selected[:0]
	for _, row := range o.Selected {
		if p := j.pending[row]; p.left >= 0 && p.right >= 0 {
			if _, err := j.evaluate(o, int(row)); err != nil {
				j.failed = append(j.failed, failedRow{int(row), err.Error()})
				continue
			}
		}
		kept = append(kept, row)
	}
	o.Selected = kept
}

// left records that the first pending rows have been emitted.
func (j *Join) left(rows int) {
	last := j.pending[rows-1]
	j.progress = progress{t: j.timeOf(last), some: true, pair: j.pairOf(last), changed: true}
	j.pending = j.pending[:copy(j.pending, j.pending[rows:])]
}

func (j *pairs) timeOf(p joined) dataflow.Time {
	t := dataflow.MinTime
	if p.left >= 0 {
		t = j.sides[Left].row(p.left).t
	}
	if p.right >= 0 && j.existence == Pairs {
		t = max(t, j.sides[Right].row(p.right).t)
	}
	return t
}

// pair identifies a joined row among those with the same event time.
type pair struct {
	left, right place
}

// place is the source position of a row; partition is -1 if there is no row.
type place struct {
	partition int64
	offset    log.Offset
}

func (r *listRow) place() place { return place{int64(r.chunk.share.number), r.chunk.rows[r.i].offset} }

func (l *lists) pairOf(p joined) pair {
	return pair{l.placeOf(Left, p.left), l.placeOf(Right, p.right)}
}

func (l *lists) placeOf(side int, slot int64) place {
	if slot < 0 {
		return place{partition: -1}
	}
	r := l.sides[side].row(slot)
	return r.place()
}
