package joins

import (
	"encoding/binary"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
	"leat/operators"
	"leat/operators/internal/entry"
)

// The state of a Join, as entries of the state log, big endian:
//
//	row       key    +-----+--------+-------------+-------------+
//	                 | 'r' | source | bucket      | offset      |
//	                 | u8  | u32    | i64 ^ 1<<63 | i64 ^ 1<<63 |
//	                 +-----+--------+-------------+-------------+
//	          value  +-------------+------------+-----+-------+
//	                 | event time  | key length | key | cells |
//	                 | i64 ^ 1<<63 | uvarint    |     |       |
//	                 +-------------+------------+-----+-------+
//	slab      key    +-----+------+-------------+
//	                 | 's' | side | bucket      |
//	                 | u8  | u8   | i64 ^ 1<<63 |
//	                 +-----+------+-------------+
//	          only in old state logs: a deletion of all rows of the side up to this bucket
//	progress  key    +-----+
//	                 | 'w' |
//	                 +-----+
//	          value  +-------------+------+------------------------------------------+
//	                 | event time  | some | partition and offset, left and right     |
//	                 | i64 ^ 1<<63 | u8   | i64 ^ 1<<63 each, partition -1 for none  |
//	                 +-------------+------+------------------------------------------+
//
// source counts the partitions of the left side, then those of the right. The left rows of a further join have source
// 0, and offsets that only tell their order. bucket is the event time divided by the length of a bucket, rounded down.
// The key is the canonical one, empty for a row that cannot match. The cells are values encoded by entry.AppendValue,
// one after the other. All joined rows before the event time of the progress have been emitted and, if some is 1, those
// at that time up to the one with these rows. Partitions and offsets are present only if some is 1. The progress also
// determines which rows are obsolete, so their entries are never deleted.
//
// In a table, a deletion has a key of its own kind and no cells, see edits.go. The cells may be followed by a note: the
// name of the row, two uvarints for its position and, if it has unchanged columns, its old key and their paths. The
// entry of such a row is written again when it has their values.

const (
	rowEntry      = 'r'
	slabEntry     = 's'
	progressEntry = 'w'
	entryBytes    = 2 + 1 + 4 + 8 + 8 + 8 + 2 // with the prefix of dataflow
)

// progress records which joined rows have been emitted.
type progress struct {
	t       dataflow.Time // all joined rows before t have been emitted
	some    bool          // of the joined rows at t, those up to pair have been emitted, too
	pair    pair
	changed bool // since the last snapshot
}

// Snapshot implements dataflow.Stateful.
func (j *Join) Snapshot(w *dataflow.StateWriter) {
	j.gather()
	for _, s := range j.shares {
		j.writeUnsaved(w, s)
		s.written = 0
	}
	if w.Full {
		j.logged = false
	}
	j.writeProgress(w)
	if !j.rewriting { // otherwise rows would leave the chunks that it has listed
		for side := range j.sides {
			j.compact(side)
		}
	}
}

func (j *Join) writeProgress(w *dataflow.StateWriter) {
	if p := &j.progress; p.changed && j.logged {
		w.Put(0, []byte{progressEntry}, p.append(j.value[:0]))
		p.changed = false
	}
}

// writeUnsaved writes the rows that are not in the state log.
func (j *Join) writeUnsaved(w *dataflow.StateWriter, s *share) {
	from := len(s.chunks)
	for from > 0 && s.chunks[from-1].saved < len(s.chunks[from-1].rows) {
		from--
	}
	for _, c := range s.chunks[from:] {
		for ; c.saved < len(c.rows); c.saved++ {
			if !c.rows[c.saved].gone {
				j.writeRow(w, c, uint32(c.saved))
			}
		}
	}
}

// BeginRewrite implements dataflow.Stateful.
func (j *Join) BeginRewrite() {
	j.rewriting, j.toRewrite = true, nil
	for _, s := range j.shares {
		j.toRewrite = append(j.toRewrite, s.chunks...)
		for _, c := range s.chunks {
			c.rewritten, c.toRewrite = 0, len(c.rows)
		}
	}
}

// Rewrite implements dataflow.Stateful.
func (j *Join) Rewrite(w *dataflow.StateWriter) (done bool) {
	if !j.rewriting {
		return true
	}
	for ; len(j.toRewrite) > 0; j.toRewrite[0], j.toRewrite = nil, j.toRewrite[1:] {
		for c := j.toRewrite[0]; c.rewritten < c.toRewrite; c.rewritten++ {
			if !w.More() {
				return false
			}
			if !c.rows[c.rewritten].gone {
				j.writeRow(w, c, uint32(c.rewritten))
			}
		}
	}
	j.rewriting, j.toRewrite, j.progress.changed = false, nil, true
	j.writeProgress(w)
	return true
}

func (j *Join) writeRow(w *dataflow.StateWriter, c *chunk, i uint32) {
	r, key := &c.rows[i], c.keyOf(i)
	number := bucketOf(r.t, j.reach.bucket())
	j.key = binary.BigEndian.AppendUint32(append(j.key[:0], rowEntry), c.share.source)
	j.key = entry.AppendTime(entry.AppendTime(j.key, dataflow.Time(number)), dataflow.Time(r.offset))
	j.value = binary.AppendUvarint(entry.AppendTime(j.value[:0], r.t), uint64(len(key)))
	j.value = append(append(j.value, key...), c.cells(i)...)
	w.Put(byte(codecs.KeyHash(key)%dataflow.KeyGroups), j.key, j.value)
	j.logged = true
}

func (p *progress) append(dst []byte) []byte {
	dst = entry.AppendTime(dst, p.t)
	if !p.some {
		return append(dst, 0)
	}
	dst = append(dst, 1)
	for _, place := range [2]place{p.pair.left, p.pair.right} {
		dst = entry.AppendTime(entry.AppendTime(dst, dataflow.Time(place.partition)), dataflow.Time(place.offset))
	}
	return dst
}

// Restore implements dataflow.Stateful.
func (j *Join) Restore(e dataflow.StateEntry) error {
	j.restored = true
	switch {
	case len(e.Key) == 1 && e.Key[0] == progressEntry && !e.Deleted:
		return j.restoreProgress(e.Value)
	case len(e.Key) == 10 && e.Key[0] == slabEntry && e.Key[1] <= Right && e.Deleted:
		side, number := e.Key[1], int64(entry.ReadTime(e.Key[2:]))
		j.gone[side] = max(j.gone[side], endOf(number, j.reach.bucket()))
		return nil
	case len(e.Key) == 21 && e.Key[0] == rowEntry && !e.Deleted:
		from := j.bySource[binary.BigEndian.Uint32(e.Key[1:])]
		if from == nil {
			return entry.ErrDamaged
		}
		number, offset := int64(entry.ReadTime(e.Key[5:])), log.Offset(entry.ReadTime(e.Key[13:]))
		return j.restoreRow(from, number, offset, e.Value)
	}
	return entry.ErrDamaged
}

func (j *Join) restoreProgress(value []byte) error {
	if len(value) < 9 {
		return entry.ErrDamaged
	}
	p := progress{t: entry.ReadTime(value), some: value[8] == 1}
	if rest := value[9:]; p.some && len(rest) == 32 {
		place := func(b []byte) place {
			return place{int64(entry.ReadTime(b)), log.Offset(entry.ReadTime(b[8:]))}
		}
		p.pair = pair{place(rest), place(rest[16:])}
	} else if p.some || len(rest) > 0 || value[8] > 1 {
		return entry.ErrDamaged
	}
	j.progress = p
	if first := j.shares[0]; j.behind[Left] {
		first.next = max(first.next, p.pair.left.offset+1)
	}
	if last := j.shares[len(j.shares)-1]; j.behind[Right] {
		last.next = max(last.next, p.pair.right.offset+1)
	}
	for side := range j.gone {
		j.gone[side] = max(j.gone[side], j.reach.needed(side, p.t))
	}
	return nil
}

func (j *Join) restoreRow(s *share, number int64, offset log.Offset, value []byte) error {
	if len(value) < 8 {
		return entry.ErrDamaged
	}
	t := entry.ReadTime(value) // not checked: append times are not limited
	r := entry.Reader{Src: value[8:]}
	n := r.Uvarint()
	if n > operators.MaxKeyBytes || bucketOf(t, j.reach.bucket()) != number {
		return entry.ErrDamaged
	}
	key := r.Take(int(n))
	cells := r.Src
	edited := s.side == Right && j.edits != nil
	if !edited || !isDeletion(key) {
		for range j.cells[s.side] {
			r.Value()
		}
		r.Bad = r.Bad || !j.isKey(s.side, key)
	}
	if edited && readNote(&r).unchanged != nil {
		s.unchanged = true
	}
	if r.Bad || len(r.Src) > 0 {
		return entry.ErrDamaged
	}
	c, i := s.put(t, offset, key, cells)
	c.saved = len(c.rows)
	s.next = max(s.next, offset+1)
	s.waiting.add(waitingRow{t, c, i})
	j.logged = true
	return nil
}

// endOf returns the end of the bucket with a number.
func endOf(number, length int64) dataflow.Time {
	return dataflow.Time(number * length).Plus(length)
}

// isKey reports whether a row of a side can have a key.
func (j *Join) isKey(side int, key []byte) bool {
	if len(key) == 0 {
		return j.outer[side]
	}
	for range j.keys[side] {
		v, rest, err := codecs.DecodeKey(key)
		if err != nil || v.IsNull() {
			return false
		}
		key = rest
	}
	return len(key) == 0
}
