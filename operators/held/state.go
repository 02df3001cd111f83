package held

import (
	"encoding/binary"

	"leat/codecs"
	"leat/dataflow"
	"leat/log"
	"leat/operators/internal/entry"
)

// The state of Rows:
//
//	key    +-----+-------------+--------+-------------+
//	       | 'r' | event time  | source | order       |  a row that is held back
//	       | u8  | i64 ^ 1<<63 | u32 BE | i64 ^ 1<<63 |
//	       +-----+-------------+--------+-------------+
//	value  see appendRow
//
//	key    'p'
//	value  event time, source and order of the last row that was decided on
//
// Entries are never deleted: rows up to the last one decided on are obsolete.

const (
	rowEntry   = 'r'
	placeEntry = 'p'
)

const placeBytes = 8 + 4 + 8

func (p place) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(entry.AppendTime(dst, p.t), uint32(p.source))
	return entry.AppendTime(dst, dataflow.Time(p.order))
}

func readPlace(src []byte) place {
	return place{entry.ReadTime(src), int(binary.BigEndian.Uint32(src[8:])), int64(entry.ReadTime(src[12:]))}
}

// appendRow encodes a row: the length of its key and the key, its offset, the length of the record and the record, then
// its columns as package entry writes them.
func appendRow(data, key []byte, b *dataflow.Batch, at int) []byte {
	value := b.Values[at]
	data = append(binary.AppendUvarint(data, uint64(len(key))), key...)
	data = binary.AppendUvarint(data, uint64(b.Offsets[at]))
	data = append(binary.AppendUvarint(data, uint64(len(value))), value...)
	for c := range b.Columns.Cols {
		data = entry.AppendValue(data, b.Columns.Cols[c].Value(at))
	}
	return data
}

// rowBytes returns an upper bound of what appendRow appends.
func rowBytes(key []byte, b *dataflow.Batch, at int) int {
	size := len(key) + len(b.Values[at]) + 3*binary.MaxVarintLen32
	for c := range b.Columns.Cols {
		size += 12 + len(b.Columns.Cols[c].Strs[at])
	}
	return size
}

// keyOf returns the key of an encoded row, a view.
func keyOf(data []byte) []byte {
	n, from := binary.Uvarint(data)
	return data[from : from+int(n)]
}

// fill fills the batch with the rows that pass.
func (h *Rows) fill(source, rows int) {
	o := &h.out
	o.Source, o.Rows, o.MaxRows = source, rows, maxRows
	if h.Sources != nil && source >= 0 {
		o.Source, o.Shift = h.Sources[source], source-h.Sources[source]
	}
	o.Columns.Reset(rows, 0)
	o.Values, o.Offsets, o.Order = o.Values[:0], o.Offsets[:0], o.Order[:0]
	o.Times, o.Watermarks, o.Selected = o.Times[:0], o.Watermarks[:0], o.Selected[:0]
	for _, r := range h.judged {
		if !r.passes {
			continue
		}
		at := len(o.Selected)
		in := entry.Reader{Src: r.data}
		in.Take(int(in.Uvarint()))
		o.Offsets = append(o.Offsets, log.Offset(in.Uvarint()))
		o.Values = append(o.Values, in.Take(int(in.Uvarint())))
		for c := 0; len(in.Src) > 0 && !in.Bad; c++ {
			o.Columns.Widen(c + 1)
			o.Columns.Cols[c].Set(at, in.Value())
		}
		o.Order, o.Times = append(o.Order, log.Offset(r.order)), append(o.Times, r.t)
		o.Watermarks = append(o.Watermarks, dataflow.MinTime) // MinTime: the row is not late
		o.Selected = append(o.Selected, int32(at))
	}
}

// Snapshot writes the rows that have been added since the last call.
func (h *Rows) Snapshot(w *dataflow.StateWriter) {
	h.gather()
	for r := range h.listed.Save() {
		h.writeRow(w, r)
	}
	if h.advanced {
		h.writeLast(w)
	}
	h.changed, h.advanced = 0, false
}

func (h *Rows) writeRow(w *dataflow.StateWriter, r *row) {
	h.entryKey = r.append(append(h.entryKey[:0], rowEntry))
	w.Put(byte(codecs.KeyHash(keyOf(r.data))%dataflow.KeyGroups), h.entryKey, r.data)
}

func (h *Rows) writeLast(w *dataflow.StateWriter) {
	if h.last.t != dataflow.MinTime {
		w.Put(0, []byte{placeEntry}, h.last.append(nil))
	}
}

// BeginRewrite is as in dataflow.Stateful.
func (h *Rows) BeginRewrite() {
	h.rewriting = true
	h.listed.BeginRewrite()
}

// Rewrite is as in dataflow.Stateful.
func (h *Rows) Rewrite(w *dataflow.StateWriter) (done bool) {
	for ; h.listed.ToRewrite() != nil; h.listed.Rewritten() {
		if !w.More() {
			return false
		}
		h.writeRow(w, h.listed.ToRewrite())
	}
	if h.rewriting {
		h.rewriting = false
		h.writeLast(w)
	}
	return true
}

// Restore applies an entry that Snapshot has written. It returns entry.ErrDamaged for any other.
func (h *Rows) Restore(e dataflow.StateEntry) error {
	switch {
	case e.Deleted || len(e.Key) == 0:
	case e.Key[0] == rowEntry && len(e.Key) == 1+placeBytes && rowIsWhole(e.Value):
		r := &row{place: readPlace(e.Key[1:]), data: append([]byte(nil), e.Value...)}
		if r.source >= len(h.fresh) {
			return entry.ErrDamaged
		}
		if h.restored == nil {
			h.restored = map[place]struct{}{}
			for _, waiting := range h.waiting.all() {
				h.restored[waiting.place] = struct{}{}
			}
		}
		if _, twice := h.restored[r.place]; twice {
			return nil
		}
		h.restored[r.place] = struct{}{}
		h.bytes += r.size()
		h.waiting.push(r)
		h.listed.Add(r, true)
		return nil
	case e.Key[0] == placeEntry && len(e.Value) == placeBytes:
		h.last = readPlace(e.Value)
		for r := h.waiting.first(); r != nil && !h.last.before(r.place); r = h.waiting.first() {
			h.waiting.remove(r)
			h.listed.Remove(r)
			delete(h.restored, r.place)
			h.bytes -= r.size()
		}
		return nil
	}
	return entry.ErrDamaged
}

// rowIsWhole reports whether an encoded row is valid.
func rowIsWhole(data []byte) bool {
	in := entry.Reader{Src: data}
	in.Take(int(in.Uvarint()))
	in.Uvarint()
	in.Take(int(in.Uvarint()))
	for len(in.Src) > 0 && !in.Bad {
		in.Value()
	}
	return !in.Bad
}
