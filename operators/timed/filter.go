// Package timed has the filter that compares now() with times of the rows, so that they enter and leave as time passes.
package timed

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators"
	"leat/operators/internal/entry"
)

// Config configures a Filter.
type Config struct {
	Period dataflow.Period
	Names  []string // of all columns, for dead letters
	Kept   []int    // the columns that it keeps of a row; those that a batch does not have are missing
	// Stream says that the rows of the input never change. The Filter then tells them apart by a number, which it puts
	// in the column Number. Its output is a table in either case.
	Stream bool
	Number int
	// Table is the operator whose rows the Filter gets, if there is one. Kept must then be all columns, in their order.
	Table Table
}

// Filter passes each row on when now() enters its interval, and retracts it when now() leaves the interval. A row
// whose interval has ended before it could be emitted never appears.
//
// It keeps the rows that wait, and those that will leave, or their keys if a Table has them. The rows of a stream all
// wait at least until OnChanges.
type Filter struct {
	dataflow.NotInStateLog
	Config
	now              dataflow.Now
	waiting, passing queue
	numbered         keyed.Map

	out           dataflow.Batch
	list          []queued // the entries of out
	loaded        [][]byte // the cells of list, see load
	applied       []change // by the current call of Process
	member, cells []byte   // buffers
}

// change adds a row to a queue or removes it.
type change struct {
	in            *queue
	member, cells []byte
	by            int
}

// Limits of an emitted batch.
const (
	maxRows  = 1024
	maxBytes = 256 << 10
)

// New returns a Filter without rows.
func New(c Config) *Filter {
	return &Filter{
		Config: c, now: dataflow.Now{Time: dataflow.MinTime, Settled: dataflow.MinTime},
		waiting: queue{Multimap: keyed.NewMultimap()}, passing: queue{Multimap: keyed.NewMultimap()},
	}
}

// Spaces implements dataflow.Keyed.
func (f *Filter) Spaces() []*keyed.Space {
	return []*keyed.Space{&f.waiting.Space, &f.passing.Space, &f.numbered.Space}
}

// Shares implements dataflow.Sharer.
func (f *Filter) Shares() bool { return f.Stream }

// SetNow implements dataflow.Timed.
func (f *Filter) SetNow(now dataflow.Now) { f.now = now }

// Due implements dataflow.Timed.
func (f *Filter) Due() dataflow.Time { return min(f.waiting.due(), f.passing.due()) }

// Backlogged implements dataflow.Queuer. While the time moves, rows wait for it to be known.
func (f *Filter) Backlogged() bool { return f.now.Fixed && f.waiting.Len() > 0 }

var _ dataflow.Adder = (*Filter)(nil)

// OnlyAdds implements dataflow.Adder, as long as the time stays the same. If it is fixed, rows are also emitted while
// the sources are still being read, see Backlogged. They are not final then.
func (f *Filter) OnlyAdds() bool { return !f.now.Fixed && f.passing.due() > f.now.Time }

// Drained implements dataflow.Adder, as long as the time stays the same.
func (f *Filter) Drained() bool { return f.Due() > f.now.Time }

// Process implements dataflow.Operator.
func (f *Filter) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	if f.Stream {
		return f.hold(b, out)
	}
	defer func() { clear(f.applied); f.applied = f.applied[:0] }()
	passed := b.Selected[:0]
	var dead []operators.Rejected
	for _, row := range b.Selected {
		switch in, err := f.interval(b, int(row)); {
		case err != nil:
			dead = append(dead, operators.Rejected{Row: int(row), Reason: err.Error()})
		case in.Empty():
		case b.Retracted[row] && f.retract(b, int(row), in), !b.Retracted[row] && f.admit(b, int(row), in):
			passed = append(passed, row)
		}
	}
	b.Selected = passed
	if err := out.Emit(b); err != nil { // the rows are offered again
		for _, c := range slices.Backward(f.applied) {
			c.in.add(queued{c.member, c.cells, c.in.count(c.member)}, -c.by)
		}
		return err
	}
	operators.Report(dead, b, out)
	return nil
}

// interval returns the times at which a row passes.
func (f *Filter) interval(b *dataflow.Batch, row int) (dataflow.Interval, error) {
	b.BeginRow()
	in, err := f.Period.Of(b, row)
	switch {
	case err != nil || !f.now.Fixed:
		return in, err
	case in.From <= f.now.Time && f.now.Time < in.Until:
		return dataflow.Always(), nil
	}
	return dataflow.Interval{}, nil
}

// admit takes a new row of a table, and reports whether it passes at once.
func (f *Filter) admit(b *dataflow.Batch, row int, in dataflow.Interval) (passes bool) {
	switch {
	case in.Until <= f.now.Time:
		return false
	case in.From > f.now.Settled:
		f.name(b, row, in)
		f.apply(&f.waiting, f.member, 1)
		return false
	case in.Until != dataflow.MaxTime:
		f.name(b, row, in)
		f.apply(&f.passing, f.member[timeBytes:], 1)
	}
	return true
}

// retract removes a row of a table, and reports whether it has been emitted and has not left.
func (f *Filter) retract(b *dataflow.Batch, row int, in dataflow.Interval) (passes bool) {
	mayWait, leaves := in.From != dataflow.MinTime && f.waiting.Len() > 0, in.Until != dataflow.MaxTime
	if mayWait || leaves {
		f.name(b, row, in)
	}
	if mayWait && f.apply(&f.waiting, f.member, -1) {
		return false
	}
	return !leaves || f.apply(&f.passing, f.member[timeBytes:], -1)
}

// name sets f.cells to those of a table's row or to a reference to them, and f.member to its member in f.waiting.
func (f *Filter) name(b *dataflow.Batch, row int, in dataflow.Interval) {
	f.encode(b, row, in)
	sum := sha256.Sum256(f.cells)
	f.member = append(f.member, sum[:16]...)
	if f.Table != nil && len(f.cells) > maxCopiedBytes {
		f.cells = f.Table.AppendKey(append(f.cells[:0], referenceByte), &b.Columns, row)
	}
}

// encode sets f.cells to those of a row, and f.member to its interval.
func (f *Filter) encode(b *dataflow.Batch, row int, in dataflow.Interval) {
	f.cells = f.cells[:0]
	for _, c := range f.Kept {
		var v codecs.Value
		if c < len(b.Columns.Cols) {
			v = b.Columns.Cols[c].Value(row)
		}
		f.cells = entry.AppendValue(f.cells, v)
	}
	f.member = entry.AppendTime(entry.AppendTime(f.member[:0], in.From), in.Until)
}

// apply adds the row in f.cells to a queue, or removes it. It returns false if there is none to remove.
func (f *Filter) apply(in *queue, member []byte, by int) bool {
	count := in.count(member)
	if count+by < 0 {
		return false
	}
	in.add(queued{member, f.cells, count}, by)
	text := slices.Concat(member, f.cells)
	f.applied = append(f.applied, change{in, text[:len(member)], text[len(member):], by})
	return true
}

// hold takes the rows of a stream.
func (f *Filter) hold(b *dataflow.Batch, out dataflow.Emitter) error {
	stored, _ := f.numbered.Get(nil)
	number, _ := binary.Uvarint(stored)
	used, filtered := 0, 0
	for _, row := range b.Selected {
		switch in, err := f.interval(b, int(row)); {
		case err != nil:
			out.Dead(b, int(row), err.Error())
		case in.Empty() || in.Until <= f.now.Time:
			filtered++
		default:
			f.encode(b, int(row), in)
			if err := b.Charge(len(f.cells)); err != nil {
				return err
			}
			used, number = used+1, number+1
			f.member = binary.BigEndian.AppendUint64(f.member, number)
			f.waiting.add(queued{member: f.member, cells: f.cells}, 1)
		}
	}
	if b.Source >= 0 {
		out.Used(used)
		out.Filtered(filtered)
	}
	if used > 0 {
		f.numbered.Put(nil, binary.AppendUvarint(nil, number))
		f.dropEnded(2 * used)
	}
	return nil
}

// ended reports whether the interval of a waiting row is over.
func (f *Filter) ended(e *queued) bool { return entry.ReadTime(e.member[timeBytes:]) <= f.now.Time }

// dropEnded removes some of the first waiting rows, if they will never be emitted. So the state stays within the span
// of the filter while the job reads a long history without asking for changes.
func (f *Filter) dropEnded(most int) {
	for most > 0 {
		if f.list = f.waiting.first(f.list[:0], most, f.ended); len(f.list) == 0 {
			return
		}
		for _, e := range f.list {
			f.waiting.add(e, -e.count)
		}
		most -= len(f.list)
		clear(f.list)
	}
}

// OnChanges implements dataflow.ChangeHandler: it emits the rows of a stream that do not depend on the latest step of
// the time.
func (f *Filter) OnChanges(out dataflow.Emitter) (done bool, err error) {
	return f.release(&f.waiting, f.now.Settled, out)
}

// OnTime implements dataflow.Timed. Rows enter before others leave, so that an anti join never misses both of two rows
// that follow each other without a gap.
func (f *Filter) OnTime(out dataflow.Emitter) (done bool, err error) {
	if done, err := f.release(&f.waiting, f.now.Time, out); !done {
		return false, err
	}
	return f.release(&f.passing, f.now.Time, out)
}

// OnWatermark implements dataflow.WatermarkHandler. At the end of a bounded run it emits what is due.
func (f *Filter) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if w == dataflow.MaxTime {
		return f.OnTime(out)
	}
	return true, nil
}

// release emits one batch of the rows of a queue that are due up to a time. It is done if there are none.
func (f *Filter) release(q *queue, until dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	defer func() { clear(f.list); clear(f.loaded) }()
	for limit := maxRows; limit > 0; {
		if f.list = q.first(f.list[:0], limit, func(e *queued) bool { return e.due() <= until }); len(f.list) == 0 {
			return true, nil
		}
		f.load()
		sent, fewer := true, 0
		f.fill(q, limit)
		if f.out.Rows == 0 {
			dataflow.Worked(out)
		} else if sent, fewer, err = dataflow.TryEmit(out, &f.out); err != nil {
			return false, err
		}
		if sent {
			f.emitted(q, limit)
			break
		}
		limit = fewer
	}
	return false, nil
}

// fill fills the batch with the first rows of f.list, which come from q.
func (f *Filter) fill(q *queue, limit int) {
	o, rows := &f.out, 0
	for _, e := range f.list {
		rows += e.count
	}
	o.Source, o.Names = -1, f.Names
	o.Columns.Reset(min(rows, limit), len(f.Names))
	o.Selected, o.Retracted, o.Times = o.Selected[:0], o.Retracted[:0], o.Times[:0]
	for i := range f.list {
		e := &f.list[i]
		count := min(e.count, limit)
		limit -= count
		if q == &f.waiting && f.ended(e) || f.loaded[i] == nil {
			continue
		}
		for range count {
			row, cells := len(o.Selected), entry.Reader{Src: f.loaded[i]}
			for _, c := range f.Kept {
				o.Columns.Cols[c].Set(row, cells.Value())
			}
			if f.Stream {
				o.Columns.Cols[f.Number].Set(row, codecs.IntValue(int64(binary.BigEndian.Uint64(e.member[len(e.member)-8:]))))
			}
			o.Selected, o.Times = append(o.Selected, int32(row)), append(o.Times, 0)
			o.Retracted = append(o.Retracted, q == &f.passing)
		}
	}
	o.Rows, o.Columns.Rows, o.Indivisible = len(o.Selected), len(o.Selected), len(o.Selected) == 1
}

// emitted removes the rows of the batch from their queue. Those that have entered and will leave go to the other one.
func (f *Filter) emitted(q *queue, limit int) {
	for i := range f.list {
		e := &f.list[i]
		count := min(e.count, limit)
		limit -= count
		q.add(*e, -count)
		if q == &f.passing || f.ended(e) {
			continue
		}
		next := queued{member: e.member[timeBytes:], cells: e.cells}
		if next.due() == dataflow.MaxTime {
			continue
		}
		if !f.Stream {
			next.count = f.passing.count(next.member)
		}
		f.passing.add(next, count)
	}
}
