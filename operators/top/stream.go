package top

import (
	"bytes"
	"encoding/binary"
	"strconv"
	"sync"

	"leat/codecs"
	"leat/dataflow"
	"leat/dataflow/keyed"
)

// StreamConfig configures a Stream.
type StreamConfig struct {
	Config
	// Identity are the columns that the Stream sets so that they tell its changing rows apart. If N is 1, they get the
	// values of Per, so that the first row of a ranking replaces the one before. Otherwise there is one such column,
	// which gets the position of the row in the stream.
	Identity []int
	// TTLMs ends a ranking, and withdraws its rows, when any row comes that is that much later than the last row of the
	// ranking. The rows have to come in the order of their event times. 0 = rankings never end.
	TTLMs int64
	Names []string // see Rows
}

// Stream keeps the first rows of a stream so far, and emits them as changes. It is a Table whose rows are all final, so
// it keeps N rows of each ranking. Of rows with the same values, the earlier one by (event time, partition, offset)
// comes first. After an exchange, that is the one that arrives first.
//
// Process may be called for several source partitions at the same time.
type Stream struct {
	*Table
	identity []int
	expiry
	sequence keyed.Map // has the number of rows that were kept from an exchange, while there are rows

	next    uint64 // the next sequence number; it is stored at the end of a batch from an exchange
	buffers writeBuffers

	mu     sync.Mutex
	failed bool // a call of Process has not returned, so the state must not be used
}

// NewStream makes a Stream without rows.
func NewStream(c StreamConfig) *Stream {
	return &Stream{
		Table: NewTable(c.Config, Rows{Names: c.Names}, ""), identity: c.Identity,
		expiry: expiry{ttl: c.TTLMs, timers: keyed.NewMultimap()},
	}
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
	first := uint64(0)
	if b.Source < 0 {
		stored, _ := s.sequence.Get(nil)
		first, _ = binary.Uvarint(stored)
	}
	s.next = first
	s.buffers = writeBuffers{} // a batch that has failed may have left some
	used, latest := 0, dataflow.MinTime
	for _, row := range b.Selected {
		if err := s.evaluate(b, int(row)); err != nil {
			out.Dead(b, int(row), err.Error())
			continue
		}
		used++
		latest = b.Times[row]
		if err := s.offer(b, int(row)); err != nil {
			return err
		}
	}
	if s.next > first {
		s.value = binary.AppendUvarint(s.value[:0], s.next)
		s.sequence.Put(nil, s.value)
	}
	if used > 0 && s.ttl > 0 {
		s.setClock(latest)
	}
	if b.Source >= 0 {
		out.Used(used)
	}
	return s.flushBuffers(b)
}

// offer keeps a row if it is among the first of the ranking s.per. It extends the rank of the row by its position in
// the stream.
func (s *Stream) offer(b *dataflow.Batch, row int) error {
	lane, order := uint32(0), s.next
	if b.Source >= 0 {
		lane, order = uint32(b.Lane()), uint64(b.Order[row])
	}
	t := b.Times[row]
	s.rank = appendPosition(s.rank, t, lane, order)
	w := s.buffers.of(s.per)
	if w != nil && (len(s.rank) > maxBufferedRank || s.hasEnded(w.last, t)) {
		if err := s.flushBuffer(w, b); err != nil {
			return err
		}
		w = nil
	}
	if w != nil {
		w.last = t
	} else if s.ttl > 0 {
		s.noteRow(t)
	}
	if !s.isAmongFirst(w) {
		return nil
	}
	if b.Source < 0 {
		s.next++
	}
	if w != nil {
		w.insert(s.rank, row)
		return nil
	}
	err := s.keep(b, row)
	s.noteKept(t)
	return err
}

// isAmongFirst reports whether fewer than N rows of the ranking s.per are ahead of s.rank. w is the buffer of that
// ranking, or nil.
func (s *Stream) isAmongFirst(w *writeBuffer) bool {
	if s.N == 1 {
		old, found := s.group(s.per)
		return !found || old.is(gone) || bytes.Compare(old.rank, s.rank) >= 0
	}
	if w != nil {
		return w.admits(s.rank)
	}
	return s.admits(nil)
}

// keep stores a row at s.standing, and removes the one that it displaces. The key of the row is its position in the
// stream. If N is 1, the key is that of the ranking instead.
func (s *Stream) keep(b *dataflow.Batch, row int) error {
	before := s.groups.Bytes() + s.order.Bytes()
	position := positionOf(s.rank)
	s.identify(b, row, position)
	if s.N == 1 {
		s.key = append(s.key[:0], s.per...)
		s.put(b, row)
	} else {
		s.key = append(s.key[:0], position...)
		s.put(b, row)
		s.addFinal(s.key)
	}
	return b.Charge(int(s.groups.Bytes() + s.order.Bytes() - before))
}

// identify sets the columns of StreamConfig.Identity.
func (s *Stream) identify(b *dataflow.Batch, row int, position []byte) {
	b.BeginRow()
	for i, column := range s.identity {
		var v codecs.Value
		if s.N == 1 {
			v, _ = s.Per[i].Eval(b, row) // it has succeeded before
			v = b.Detach(v)
		} else {
			lane, order := readPosition(position)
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
	done, err = s.Table.OnWatermark(w, out)
	if s.groups.Len() == 0 && s.sequence.Len() > 0 {
		s.sequence.Delete(nil)
	}
	return done, err
}
