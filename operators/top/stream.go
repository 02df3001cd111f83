package top

import (
	"bytes"
	"encoding/binary"
	"strconv"
	"sync"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
	"leat/operators/windows"
)

// StreamConfig configures a Stream.
type StreamConfig struct {
	Config
	// Window is for the first rows of each window, which are emitted when it closes. A windows.Tumbling or
	// windows.Hopping has to come before the Stream. Without it, the first rows so far are emitted as changes.
	Window *Window
	// Identity are the columns that the Stream sets so that they tell its changing rows apart. If N is 1, they get the
	// values of Per, so that the first row of a ranking replaces the one before. Otherwise there is one such column,
	// which gets the position of the row in the stream.
	Identity []int
	// TTLMs ends a ranking, and withdraws its rows, when any row comes that is that much later than the last row of the
	// ranking. The rows have to come in the order of their event times. 0 = rankings never end.
	TTLMs int64
	Names []string // see Rows
}

// Window describes tumbling or hopping windows as windows.Config does.
type Window struct {
	SizeMs, EveryMs int64
	Calendar        *dataflow.Calendar
	Start, End      int // columns that the Stream sets to the bounds of the window
}

// Stream keeps the first rows of a stream. It is a Table whose rows are all final, so it keeps N rows of each ranking.
// Of rows with the same values, the earlier one by (event time, partition, offset) comes first. After an exchange, that
// is the one that arrives first.
//
// Process may be called for several source partitions at the same time.
type Stream struct {
	*Table
	window   *Window
	identity []int
	expiry
	sequence keyed.Map // has the number of rows that were kept from an exchange, while there are rows

	mu     sync.Mutex
	failed bool       // a call of Process has not returned, so the state must not be used
	places []standing // of the current row, by window
}

// NewStream makes a Stream without rows.
func NewStream(c StreamConfig) *Stream {
	s := &Stream{
		Table:  NewTable(c.Config, Rows{Windowed: c.Window != nil, Names: c.Names}, ""),
		window: c.Window, identity: c.Identity, expiry: expiry{ttl: c.TTLMs, timers: keyed.NewMultimap()},
	}
	s.onlyFinal = c.Window != nil
	return s
}

// Spaces implements dataflow.Keyed.
func (s *Stream) Spaces() []*keyed.Space {
	return append(s.Table.Spaces(), &s.sequence.Space, &s.lasts.Space, &s.timers.Space, &s.clock.Space)
}

// Process implements dataflow.Operator.
func (s *Stream) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed {
		return dataflow.ErrInterrupted
	}
	s.failed = true
	err := s.process(b, out)
	s.failed = false
	return err
}

func (s *Stream) process(b *dataflow.Batch, out dataflow.Emitter) error {
	s.emitting.forget()
	defer s.stamp()
	for _, column := range s.identity {
		b.Columns.Widen(column + 1)
	}
	if w := s.window; w != nil {
		b.Columns.Widen(max(w.Start, w.End) + 1)
	}
	used, missed := 0, int64(0)
	for _, row := range b.Selected {
		if err := s.evaluateRow(b, int(row)); err != nil {
			out.Dead(b, int(row), err.Error())
			continue
		}
		used, missed = used+1, missed+s.window.missed(b, int(row))
		before := s.groups.Bytes() + s.order.Bytes()
		for i := range s.places {
			s.standing, s.places[i] = s.places[i], s.standing
			s.offer(b, int(row), i)
		}
		if err := b.Charge(int(s.groups.Bytes() + s.order.Bytes() - before)); err != nil {
			return err
		}
	}
	if b.Source >= 0 {
		out.Used(used)
		out.LateWindows(missed)
	}
	return nil
}

// evaluateRow sets s.places. A row that fails for one of its windows has no effect on the others.
func (s *Stream) evaluateRow(b *dataflow.Batch, row int) error {
	n := s.window.count(b, row)
	if n > cap(s.places) {
		s.places = make([]standing, n)
	}
	s.places = s.places[:n]
	for i := range s.places {
		place := &s.places[i]
		if place.reset(); s.window != nil {
			place.per = entry.AppendTime(place.per, s.window.set(b, row, i))
		}
		if err := s.Config.evaluate(place, b, row); err != nil {
			return err
		}
	}
	return nil
}

// offer keeps a row if it is among the first of the ranking s.per, which belongs to its i-th window.
//
// The rank of the row is extended by its position in the stream, which also is its key, after the end of the window.
// If N is 1, the key is that of the ranking instead.
func (s *Stream) offer(b *dataflow.Batch, row, i int) {
	if s.ttl > 0 {
		s.noteRow(b.Times[row])
	}
	lane, order := s.position(b, row)
	position := len(s.rank)
	s.rank = binary.BigEndian.AppendUint32(entry.AppendTime(s.rank, b.Times[row]), lane)
	s.rank = binary.BigEndian.AppendUint64(s.rank, order)
	switch {
	case s.N == 1:
		if old, found := s.group(s.per); found && !old.is(gone) && bytes.Compare(old.rank, s.rank) < 0 {
			return
		}
		s.key = append(s.key[:0], s.per...)
	case !s.admits(nil):
		return
	case s.window != nil:
		s.key = append(append(s.key[:0], s.per[:8]...), s.rank[position:]...)
	default:
		s.key = append(s.key[:0], s.rank[position:]...)
	}
	if b.Source < 0 {
		s.value = binary.AppendUvarint(s.value[:0], order+1)
		s.sequence.Put(nil, s.value)
	}
	if s.window != nil {
		s.window.set(b, row, i)
	}
	s.identify(b, row, lane, order)
	if s.put(b, row); s.N > 1 {
		s.addFinal(s.key)
	}
}

// position returns what orders rows with the same event time.
func (s *Stream) position(b *dataflow.Batch, row int) (lane uint32, order uint64) {
	if b.Source >= 0 {
		return uint32(b.Lane()), uint64(b.Order[row])
	}
	value, _ := s.sequence.Get(nil)
	order, _ = binary.Uvarint(value)
	return 0, order
}

// identify sets the columns of StreamConfig.Identity.
func (s *Stream) identify(b *dataflow.Batch, row int, lane uint32, order uint64) {
	b.BeginRow()
	for i, column := range s.identity {
		var v codecs.Value
		if s.N == 1 {
			v, _ = s.Per[i].Eval(b, row) // it has succeeded before
			v = b.Detach(v)
		} else {
			v = codecs.StringValue(strconv.FormatUint(uint64(lane), 10) + "-" + strconv.FormatUint(order, 10))
		}
		b.Columns.Cols[column].Set(row, v)
	}
}

// OnChanges implements dataflow.ChangeHandler.
func (s *Stream) OnChanges(out dataflow.Emitter) (done bool, err error) {
	if !s.expire(out) {
		return false, nil
	}
	return s.Table.OnChanges(out)
}

// OnWatermark implements dataflow.WatermarkHandler.
func (s *Stream) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	if !s.expire(out) {
		return false, nil
	}
	if done, err = s.Table.OnWatermark(w, out); s.groups.Len() == 0 && s.sequence.Len() > 0 {
		s.sequence.Delete(nil)
	}
	return done, err
}

// count returns the number of windows that a row is added to; 1 without windows.
func (w *Window) count(b *dataflow.Batch, row int) int {
	if w == nil || w.EveryMs == w.SizeMs {
		return 1
	}
	return 1 + int(int64(w.Calendar.At(b.Times[row])-b.Windows[row])/w.EveryMs)
}

// missed returns the number of windows that a row is late for.
func (w *Window) missed(b *dataflow.Batch, row int) int64 {
	if w == nil || w.EveryMs == w.SizeMs {
		return 0
	}
	_, earliest := windows.TumblingWindow(w.Calendar.At(b.Times[row]).Minus(w.SizeMs), w.EveryMs)
	return int64(b.Windows[row]-earliest) / w.EveryMs
}

// set sets the columns of a row to the bounds of its i-th window, and returns the end.
func (w *Window) set(b *dataflow.Batch, row, i int) (end dataflow.Time) {
	start := b.Windows[row].Plus(int64(i) * w.EveryMs)
	start, end = w.Calendar.Begin(start), w.Calendar.Begin(start.Plus(w.SizeMs))
	b.Columns.Cols[w.Start].Set(row, codecs.IntValue(int64(start)))
	b.Columns.Cols[w.End].Set(row, codecs.IntValue(int64(end)))
	return end
}
