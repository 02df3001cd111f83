package top

import (
	"bytes"
	"slices"

	"leat/codecs"
	"leat/dataflow"
)

// If a Stream ranks by a value that rises, such as a time, each new row displaces an earlier one. Most rows of a busy
// ranking are then displaced before their batch ends. Such a ranking gets a write buffer, and only the rows that are
// still in the buffer at the end of the batch are stored. The state after the batch is the same as without buffers.

// writeBuffers is a hash table with the write buffers of the current batch.
type writeBuffers struct {
	slots [maxBuffers]bufferSlot // by the hash of a ranking
	open  int                    // number of slots with a buffer
}

// bufferSlot counts the writes of the ranking that has used the slot last. Once it has a buffer, the other rankings of
// the slot cannot get one.
type bufferSlot struct {
	hash   uint32 // of the ranking that is counted
	stored uint32 // number of its rows that were stored without a buffer
	buffer *writeBuffer
}

// writeBuffer has the first rows of a ranking that is full, in order.
type writeBuffer struct {
	per  []byte
	rows []bufferedRow
	last dataflow.Time // of the last row; the flush stores it in expiry.lasts
}

type bufferedRow struct {
	rank []byte // with the position
	row  int    // in the batch; -1 for a stored row
}

// These limit the memory of the buffers, and the time for each row.
const (
	maxBuffers      = 64
	maxBufferedRows = 128
	maxBufferedRank = 256 // bytes, also of the values of Per
)

// slot returns the slot for the codecs.KeyHash of a ranking.
func (ws *writeBuffers) slot(hash uint64) *bufferSlot { return &ws.slots[hash%maxBuffers] }

// of returns the buffer of a ranking, or nil.
func (ws *writeBuffers) of(per []byte) *writeBuffer {
	if ws.open == 0 {
		return nil
	}
	if w := ws.slot(codecs.KeyHash(per)).buffer; w != nil && bytes.Equal(w.per, per) {
		return w
	}
	return nil
}

// remove drops the buffer of a ranking, which must have one.
func (ws *writeBuffers) remove(per []byte) {
	*ws.slot(codecs.KeyHash(per)) = bufferSlot{}
	ws.open--
}

func (w *writeBuffer) admits(rank []byte) bool {
	return bytes.Compare(rank, w.rows[len(w.rows)-1].rank) <= 0
}

// insert adds a row that admits has accepted, and drops the last one.
func (w *writeBuffer) insert(rank []byte, row int) {
	last := len(w.rows) - 1
	var reused []byte
	if w.rows[last].row >= 0 { // the rank of a stored row must not be overwritten
		reused = w.rows[last].rank[:0]
	}
	at, _ := slices.BinarySearchFunc(w.rows[:last], rank, func(x bufferedRow, rank []byte) int {
		return bytes.Compare(x.rank, rank)
	})
	copy(w.rows[at+1:], w.rows[at:])
	w.rows[at] = bufferedRow{append(reused, rank...), row}
}

// noteKept is called after a row of the ranking s.per has been stored. It gives the ranking a buffer if that has
// happened often enough in this batch to pay for reading the ranking.
func (s *Stream) noteKept(t dataflow.Time) {
	if s.N == 1 || s.many != nil || s.end() > maxBufferedRows || max(len(s.per), len(s.rank)) > maxBufferedRank {
		return
	}
	hash := codecs.KeyHash(s.per)
	slot := s.buffers.slot(hash)
	if slot.hash != uint32(hash>>32) {
		slot.hash, slot.stored = uint32(hash>>32), 0
	}
	slot.stored++
	if slot.buffer != nil || int(slot.stored) < 3+s.end()/8 {
		return
	}
	if n, _ := s.finalsOf(s.per); n < s.end() {
		return
	}
	w := writeBuffer{per: bytes.Clone(s.per), rows: make([]bufferedRow, 0, s.end()), last: t}
	for member, value := range s.order.Scan(s.per, nil) {
		w.rows = append(w.rows, bufferedRow{rankOf(member, value), -1})
	}
	slot.buffer = &w
	s.buffers.open++
}

// flushBuffers is called at the end of a batch.
func (s *Stream) flushBuffers(b *dataflow.Batch) (err error) {
	for i := 0; s.buffers.open > 0 && err == nil; i++ {
		if w := s.buffers.slots[i].buffer; w != nil {
			err = s.flushBuffer(w, b)
		}
	}
	return err
}

// flushBuffer stores the rows of the batch that are in a buffer, and drops the buffer.
func (s *Stream) flushBuffer(w *writeBuffer, b *dataflow.Batch) error {
	s.buffers.remove(w.per)
	if s.ttl > 0 {
		s.setLast(w.per, w.last)
	}
	current := s.standing
	defer func() { s.standing = current }()
	for _, r := range w.rows {
		if r.row < 0 {
			continue
		}
		s.standing = standing{per: w.per, rank: r.rank}
		if err := s.keep(b, r.row); err != nil {
			return err
		}
	}
	return nil
}
