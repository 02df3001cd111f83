package over

import (
	"encoding/binary"
	"slices"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// Stream adds the results of window functions to the rows of an ordered stream, see package stages. Rows with the same
// event time are peers. It emits the rows in the same order, once the watermark has passed the ends of their frames. So
// no frame may end after the peers of its row, except for a Range with an Offset. No call may have N.
//
// Besides the spaces of the aggregates, the trees and the outbox it has these, with all entries under the empty key:
//
//	space      member                        value
//	waiting    event time | number u64 BE    length, partition | position | length, cells | results, if they are known
//	counter                                  the next number, while rows are waiting
//	timers     event time | partition        empty; one for each partition that can expire, not after its last row
//
// In a tree, the key of a row is its rank followed by its position as u64 BE.
type Stream struct {
	window
	waiting, timers queue
	counter         keyed.Map
	// The frames reach so far behind and ahead of a row. If expires is false, one of them also reads older rows.
	behindMs, aheadMs int64
	expires           bool

	arrivals   []arrival
	partitions map[string]int // buffer: the last of the arrivals of each partition
	member     []byte
}

// arrival is a row that Process or a step is working on.
type arrival struct {
	outgoing
	per, operands []byte
	at            int  // position in its partition
	next          int  // index of the next arrival of the partition; 0 = none
	follows       bool // it is the next one of another arrival
}

// shiftedTime is the event time of a row plus some milliseconds.
type shiftedTime int64

// Eval implements dataflow.Expr.
func (s shiftedTime) Eval(b *dataflow.Batch, row int) (codecs.Value, error) {
	return codecs.IntValue(int64(b.Times[row].Plus(int64(s)))), nil
}

// NewStream returns a Stream without rows.
func NewStream(c Config) (*Stream, error) {
	s := &Stream{waiting: newQueue(), timers: newQueue(), expires: true, partitions: map[string]int{}}
	if err := s.init(c, []SortKey{{Expr: shiftedTime(0)}}); err != nil {
		return nil, err
	}
	for _, c := range s.calls {
		s.expires = s.expires && c.Frame.Unit == Range && !c.Frame.Start.Unbounded
		for _, b := range []*Bound{&c.Frame.Start, &c.Frame.End} {
			if ms := int64(clamped(b.Offset)); c.Frame.Unit == Range && ms != 0 {
				b.Value, s.behindMs, s.aheadMs = shiftedTime(ms), max(s.behindMs, -ms), max(s.aheadMs, ms)
			}
		}
	}
	return s, nil
}

// Expires reports whether the watermark releases all state of a partition that gets no more rows.
func (s *Stream) Expires() bool { return s.expires }

// Spaces implements dataflow.Keyed.
func (s *Stream) Spaces() []*keyed.Space {
	return s.spaces(&s.waiting.Space, &s.counter.Space, &s.timers.Space)
}

// Behind implements dataflow.Holder.
func (s *Stream) Behind(w dataflow.Time) dataflow.Time {
	if w == dataflow.MaxTime {
		return w
	}
	return w.Minus(s.aheadMs)
}

// Process implements dataflow.Operator. It never returns dataflow.ErrFull.
func (s *Stream) Process(_ int, b *dataflow.Batch, out dataflow.Emitter) error {
	b.Columns.Widen(len(s.columns))
	for _, at := range b.Selected {
		if err := s.read(b, int(at)); err != nil {
			out.Dead(b, int(at), err.Error())
			continue
		}
		in := &s.incoming
		all := slices.Concat(in.per, in.cells, in.operands)
		if err := b.Charge(len(all)); err != nil {
			return err
		}
		per, rest := all[:len(in.per)], all[len(in.per):]
		s.arrive(arrival{
			outgoing: outgoing{time: b.Times[at], cells: rest[:len(in.cells)]}, per: per, operands: rest[len(in.cells):],
		})
	}
	s.enqueue()
	return s.damage
}

// arrive adds a row to s.arrivals. Unless it has its results, it is linked to the previous one of its partition.
func (s *Stream) arrive(a arrival) {
	if len(a.results) == 0 {
		if last, found := s.partitions[string(a.per)]; found {
			s.arrivals[last].next, a.follows = len(s.arrivals), true
		}
		s.partitions[string(a.per)] = len(s.arrivals)
	}
	s.arrivals = append(s.arrivals, a)
}

// following returns the next arrival of the same partition, or nil.
func (s *Stream) following(a *arrival) *arrival {
	if a.next == 0 {
		return nil
	}
	return &s.arrivals[a.next]
}

func (s *Stream) forgetArrivals() {
	clear(s.arrivals)
	clear(s.partitions)
	s.arrivals = s.arrivals[:0]
}

// enqueue adds the arrivals to their partitions, and to the waiting rows.
func (s *Stream) enqueue() {
	defer s.forgetArrivals()
	stored, _ := s.counter.Get(nil)
	number, _ := binary.Uvarint(stored)
	for i := range s.arrivals {
		a := &s.arrivals[i]
		if !a.follows {
			s.appendRows(a)
		}
		s.member = binary.BigEndian.AppendUint64(entry.AppendTime(s.member[:0], a.time), number)
		s.wait(s.member, a)
		number++
	}
	if len(s.arrivals) > 0 {
		s.counter.Put(nil, binary.AppendUvarint(s.text[:0], number))
	}
}

// appendRows adds an arrival and the later ones of its partition to the tree.
func (s *Stream) appendRows(a *arrival) {
	s.open(a.per)
	if s.expires && s.end == 0 {
		s.setTimer(a.time)
	}
	for ; a != nil; a = s.following(a) {
		rank := s.order[0].append(make([]byte, 0, 24), codecs.IntValue(int64(a.time)))
		key := binary.BigEndian.AppendUint64(rank, uint64(s.end))
		a.at = s.insert(row{key: key, rankBytes: len(rank), operands: a.operands})
	}
	s.close()
}

func (s *Stream) wait(member []byte, a *arrival) {
	s.text = appendInts(entry.AppendSized(s.text[:0], a.per), a.at)
	s.text = append(entry.AppendSized(s.text, a.cells), a.results...)
	s.waiting.put(member, s.text)
}

func (s *Stream) setTimer(t dataflow.Time) {
	s.member = append(entry.AppendTime(s.member[:0], t), s.per...)
	s.timers.put(s.member, nil)
}

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one batch.
func (s *Stream) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	w = s.Behind(w)
	return s.step(out, func() bool { return s.release(w) || s.expire(w.Minus(s.behindMs)) })
}

// release puts some of the rows before an event time in the outbox, and reports whether there are any. It computes
// them partition by partition. If the step ends before that is done, some rows wait on with their results.
func (s *Stream) release(before dataflow.Time) bool {
	due := s.waiting.first(s.budget/4, entry.AppendTime(nil, before))
	if due == nil {
		return false
	}
	defer s.forgetArrivals()
	for _, e := range due {
		in := &entry.Reader{Src: e.value}
		a := arrival{per: in.Sized(), at: readInt(in)}
		a.time, a.cells = entry.ReadTime(e.member), in.Sized()
		a.results = in.Src
		s.arrive(a)
	}
	for i, e := range due {
		a := &s.arrivals[i]
		if len(a.results) == 0 && !s.spent() {
			s.compute(a)
		}
		if len(a.results) > 0 && len(s.outbox.rows) == i {
			s.outbox.add(a.outgoing)
			s.waiting.remove(e)
		} else if len(a.results) > 0 {
			s.wait(e.member, a)
		}
	}
	if s.waiting.Len() == 0 {
		s.counter.Delete(nil)
	}
	return true
}

// compute sets the results of an arrival and of the later ones of its partition, until the step has to end.
func (s *Stream) compute(a *arrival) {
	s.open(a.per)
	defer s.close()
	last := -1
	for ; a != nil && (last < 0 || !s.spent()); a = s.following(a) {
		if slices.ContainsFunc(s.calls, func(c *call) bool { return !c.evaluate(a.at) }) {
			break
		}
		s.text = s.text[:0]
		for _, c := range s.calls {
			s.text = entry.AppendSized(s.text, c.result.value)
		}
		a.results, last = slices.Clone(s.text), a.at
		s.work += workOf(len(s.text))
	}
	if last < 0 {
		return
	}
	needed := last
	for _, c := range s.calls {
		needed = min(needed, c.near(last).lo)
		if c.Function == LastValue {
			needed--
		}
	}
	s.dropBefore(needed)
}

// dropBefore drops the rows of the current partition before a position, or as many as fit in a step.
func (s *Stream) dropBefore(needed int) {
	before, work := s.first, 0
	for ; before < needed && work < s.budget; before++ {
		work += workOf(s.row(before).bytes())
	}
	s.work += work
	if work == 0 {
		return
	}
	for _, c := range s.calls {
		c.drop(before)
	}
	for s.first < before {
		s.dropFirst()
	}
}

// expire deletes some of the partitions whose rows are all before an event time, and reports whether a timer was due.
func (s *Stream) expire(before dataflow.Time) bool {
	due := s.timers.first(s.budget/4, entry.AppendTime(nil, before))
	for _, e := range due {
		s.open(e.member[8:])
		last, _, _ := codecs.DecodeKey(s.row(s.end - 1).rank())
		if t := dataflow.Time(last.Int()); t >= before {
			s.timers.remove(e)
			s.setTimer(t)
		} else {
			for _, c := range s.calls {
				c.discard()
			}
			s.dropBefore(s.end)
			if s.first == s.end {
				s.timers.remove(e)
			}
		}
		s.close()
		if s.spent() {
			break
		}
	}
	return due != nil
}

// NextWatermark implements dataflow.Waiter.
func (s *Stream) NextWatermark() dataflow.Time {
	first := s.waiting.first(1, nil)
	if first == nil {
		return dataflow.MaxTime
	}
	return entry.ReadTime(first[0].member).Plus(s.aheadMs).Plus(1)
}
