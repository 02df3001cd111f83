package top

import (
	"bytes"
	"sync/atomic"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/dataflow/rows"
	"leat/operators"
	"leat/operators/windows"
)

// WindowsConfig configures a Windows. Its windows are tumbling or hopping, as in windows.Config.
type WindowsConfig struct {
	Config
	SizeMs, EveryMs int64
	Calendar        *dataflow.Calendar
	Start, End      int // columns that get the bounds of the window
	// ReadsBounds says that an expression of By or Per reads these columns. Fixed then has those of Per that do not.
	ReadsBounds bool
	Fixed       []dataflow.Expr
	Names       []string // see Rows
}

// Windows keeps the first rows of a stream in each window, and emits them when it closes: by the end of the window, the
// values of Per, and rank. Of rows with the same values, the earlier one by (event time, partition, offset) comes
// first. After an exchange, that is the one that arrives first. A windows.Tumbling or windows.Hopping has to come
// before it.
//
// The rankings are divided among owners by the values of Per. See candidates.go for the state.
type Windows struct {
	WindowsConfig
	dataflow.NotInStateLog
	heads  *keyed.Multimap
	blocks keyed.Map

	workers dataflow.Workers
	owners  []*owner      // nil until they are used
	due     dataflow.Time // no ranking ends earlier, except for those in owner.due
	closing closing
	routes  dataflow.Routes // for Process
}

// NewWindows makes a Windows without rows.
func NewWindows(c WindowsConfig) *Windows {
	if !c.ReadsBounds {
		c.Fixed = c.Per
	}
	w := &Windows{WindowsConfig: c, heads: keyed.NewMultimap(), workers: dataflow.Alone{}, owners: make([]*owner, 1),
		due: dataflow.MinTime}
	w.heads.GroupByFirstByte()
	w.blocks.GroupByFirstByte()
	return w
}

// Spaces implements dataflow.Keyed.
func (w *Windows) Spaces() []*keyed.Space { return []*keyed.Space{&w.heads.Space, &w.blocks.Space} }

// Divide implements dataflow.Divider.
func (w *Windows) Divide(workers dataflow.Workers) (owners int) {
	if len(w.Fixed) == 0 {
		return 1
	}
	w.workers, w.owners = workers, make([]*owner, workers.Len())
	w.heads.Divide(workers.Len())
	w.blocks.Divide(workers.Len())
	return workers.Len()
}

// Flush implements dataflow.Cacher.
func (w *Windows) Flush() {
	rankings := 0
	for o := range w.used {
		rankings += len(o.open)
	}
	if rankings > 0 {
		_ = keyed.Reraise(w.each(rankings, func(_ int, o *owner) { o.store() })) // only the disk can fail
	}
	if w.heads.Len() == 0 {
		w.Release()
	}
}

// Release implements dataflow.Cacher.
func (w *Windows) Release() {
	for o := range w.used {
		o.open, o.index, o.memory = nil, rows.Index{}, 0
	}
}

// Cached implements dataflow.Cacher.
func (w *Windows) Cached() (memory, unflushed int64) {
	for o := range w.used {
		memory, unflushed = memory+int64(o.memory), unflushed+int64(o.unflushed)
	}
	return memory, unflushed
}

// used iterates over the owners that exist.
func (w *Windows) used(yield func(*owner) bool) {
	for _, o := range w.owners {
		if o != nil && !yield(o) {
			return
		}
	}
}

// Shares implements dataflow.Sharer.
func (w *Windows) Shares() bool { return len(w.owners) == 1 }

// Process implements dataflow.Operator.
func (w *Windows) Process(input int, b *dataflow.Batch, out dataflow.Emitter) error {
	return dataflow.ProcessAlone(w, input, b, &w.routes, out)
}

// standings has the standings of the rows of a batch, as far as Route has computed them.
type standings struct {
	standing           // of all rows, one after the other
	spans    []rowSpan // by row

	// Route encodes the cells of the rows while they are in the processor's cache, unless most of that work would be in
	// vain. kept counts the rows that the owners have needed of the previous batch with these routes.
	kept    atomic.Int64
	encoder cellEncoder
	cells   []byte
	ends    []cellSpan // by row; empty if no row has been encoded
}

// cellSpan is the place of a row in standings.cells. It is empty if Receive has to encode the row.
type cellSpan struct{ from, to uint32 }

// maxEncoded limits standings.cells. Few records can have far more cells, because unnest repeats them in many rows.
const maxEncoded = 512 << 10

// encode sets cells and ends for a batch.
func (s *standings) encode(b *dataflow.Batch) {
	s.ends = codecs.Resize(s.ends, b.Rows)
	for _, row := range b.Selected {
		from := len(s.cells)
		if from < maxEncoded {
			s.cells = s.encoder.append(s.cells, b, int(row))
		}
		s.ends[row] = cellSpan{uint32(from), uint32(len(s.cells))}
	}
}

// rowSpan is the place of a row in standings. Its rank is empty if Receive has to evaluate the row.
type rowSpan struct{ perFrom, perTo, rankFrom, rankTo uint32 }

// maxRouted is the largest standing that Route keeps, so that a batch is never refused for its size.
const maxRouted = 1 << 10

// Route implements dataflow.Receiver.
func (w *Windows) Route(_ int, b *dataflow.Batch, r *dataflow.Routes, _ dataflow.Emitter) error {
	b.Columns.Widen(max(w.Start, w.End) + 1)
	if r.Prepared == nil {
		r.Prepared = &standings{}
	}
	s, c := r.Prepared.(*standings), &w.Config
	if w.ReadsBounds {
		c = &Config{Per: w.Fixed}
	}
	s.cells, s.ends = s.cells[:0], s.ends[:0]
	if cap(s.cells) > 2*maxEncoded {
		s.cells = nil
	}
	if 4*s.kept.Swap(0) > int64(len(s.spans)) && !w.ReadsBounds {
		s.encode(b)
	}
	s.per, s.rank, s.spans = operators.Reusable(s.per), operators.Reusable(s.rank), codecs.Resize(s.spans, b.Rows)
	for _, row := range b.Selected {
		per, rank := len(s.per), len(s.rank)
		err := c.evaluate(&s.standing, b, int(row))
		r.Hashes[row] = codecs.KeyHash(s.per[per:])
		if err != nil || len(s.per)-per+len(s.rank)-rank > maxRouted {
			s.per, s.rank = s.per[:per], s.rank[:rank]
		}
		s.spans[row] = rowSpan{uint32(per), uint32(len(s.per)), uint32(rank), uint32(len(s.rank))}
	}
	return nil
}

// Receive implements dataflow.Receiver.
func (w *Windows) Receive(owner, _ int, b *dataflow.Batch, r *dataflow.Routes, out dataflow.Emitter) error {
	o, routed := w.owner(owner), r.Prepared.(*standings)
	used, kept, missed := 0, int64(0), int64(0)
	var previous usedRanking
	for _, row := range b.Selected {
		at, n := routed.spans[row], w.count(b, int(row))
		if w.EveryMs == w.SizeMs && previous.excludes(b.Windows[row], routed, at) {
			used++
			continue
		}
		places := append(o.one[:0], standing{routed.per[at.perFrom:at.perTo], routed.rank[at.rankFrom:at.rankTo]})
		if at.rankFrom == at.rankTo {
			var err error
			if places, err = o.evaluate(b, int(row), n); err != nil {
				out.Dead(b, int(row), err.Error())
				continue
			}
		}
		used, missed = used+1, missed+w.missed(b, int(row))
		var cells []byte // nil until the row is needed
		for i := range n {
			start, end := w.bounds(b, int(row), i)
			place := &places[min(i, len(places)-1)]
			c := o.candidates(r.Hashes[row], start, end, place.per)
			previous = usedRanking{c, b.Windows[row]}
			if !o.admits(c, b, int(row), place.rank) {
				continue
			}
			if cells == nil {
				cells, kept = o.cellsOf(b, row, routed), kept+1
			}
			c.arrived, c.width = c.arrived+1, uint64(len(b.Columns.Cols))
			o.add(c, o.rank, cells)
		}
		if o.grown > 0 {
			if err := b.Charge(o.grown); err != nil {
				return err
			}
			o.grown = 0
		}
	}
	routed.kept.Add(kept)
	o.endBatch()
	if b.Source >= 0 {
		out.Used(used)
		out.LateWindows(missed)
	}
	return nil
}

// usedRanking is the last result of owner.candidates, with the window of its row. The next row often belongs to the
// same ranking and is not among its top N rows. Such a row needs no lookup.
type usedRanking struct {
	*candidates // nil before the first row
	window      dataflow.Time
}

// excludes reports whether a row of a tumbling window belongs to the ranking, and has N of its rows ahead of it.
func (u usedRanking) excludes(window dataflow.Time, routed *standings, at rowSpan) bool {
	return u.candidates != nil && window == u.window && at.rankFrom < at.rankTo &&
		bytes.Equal(u.name[boundsBytes:], routed.per[at.perFrom:at.perTo]) &&
		u.areAheadOf(routed.rank[at.rankFrom:at.rankTo])
}

// areAheadOf reports whether N rows are known to be ahead of all rows with a rank, whatever their positions are.
func (c *candidates) areAheadOf(rank []byte) bool {
	return len(c.last) > 0 && bytes.Compare(rank, c.last[:len(c.last)-positionBytes]) > 0
}

// evaluate returns the standing of a row in each of its n windows, or one for all. A row that fails for one of its
// windows has no effect on the others. It writes only cells of this row, which no other owner reads.
func (o *owner) evaluate(b *dataflow.Batch, row, n int) ([]standing, error) {
	if !o.ReadsBounds {
		n = 1
	}
	o.places = codecs.Resize(o.places, n)
	for i := range o.places {
		start, end := o.bounds(b, row, i)
		o.setBounds(&b.Columns, row, start, end)
		o.places[i].reset()
		if err := o.Config.evaluate(&o.places[i], b, row); err != nil {
			return nil, err
		}
	}
	return o.places, nil
}

// admits returns false if N rows of a ranking are known to be ahead of a row. Otherwise it sets o.rank to the rank of
// the row with its position.
func (o *owner) admits(c *candidates, b *dataflow.Batch, row int, rank []byte) bool {
	if c.areAheadOf(rank) {
		return false
	}
	order := c.arrived
	if b.Source >= 0 {
		order = uint64(b.Order[row])
	}
	o.rank = appendPosition(append(o.rank[:0], rank...), b.Times[row], uint32(b.Lane()), order)
	return len(c.last) == 0 || bytes.Compare(o.rank, c.last) <= 0
}

// cellsOf returns the encoded cells of a row, which are valid until the next call.
func (o *owner) cellsOf(b *dataflow.Batch, row int32, routed *standings) []byte {
	if len(routed.ends) > 0 && routed.ends[row].from < routed.ends[row].to {
		return routed.cells[routed.ends[row].from:routed.ends[row].to]
	}
	o.cells = o.encoder.append(o.cells[:0], b, int(row))
	return o.cells
}

// count returns the number of windows that a row is added to.
func (w *Windows) count(b *dataflow.Batch, row int) int {
	if w.EveryMs == w.SizeMs {
		return 1
	}
	return 1 + int(int64(w.Calendar.At(b.Times[row])-b.Windows[row])/w.EveryMs)
}

// missed returns the number of windows that a row is late for.
func (w *Windows) missed(b *dataflow.Batch, row int) int64 {
	if w.EveryMs == w.SizeMs {
		return 0
	}
	_, earliest := windows.TumblingWindow(w.Calendar.At(b.Times[row]).Minus(w.SizeMs), w.EveryMs)
	return int64(b.Windows[row]-earliest) / w.EveryMs
}

// bounds returns those of the i-th window of a row.
func (w *Windows) bounds(b *dataflow.Batch, row, i int) (start, end dataflow.Time) {
	start = b.Windows[row].Plus(int64(i) * w.EveryMs)
	return w.Calendar.Begin(start), w.Calendar.Begin(start.Plus(w.SizeMs))
}

func (w *Windows) setBounds(columns *codecs.Columns, row int, start, end dataflow.Time) {
	columns.Cols[w.Start].Set(row, codecs.IntValue(int64(start)))
	columns.Cols[w.End].Set(row, codecs.IntValue(int64(end)))
}
