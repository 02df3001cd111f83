package held

import (
	"bytes"
	"encoding/binary"
	"slices"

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
// Entries are never deleted: rows up to the last one decided on are obsolete. For rows that have spilled see spill.go.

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
	value := b.Value(at)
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
	size := len(key) + len(b.Value(at)) + 3*binary.MaxVarintLen32
	for c := range b.Columns.Cols {
		size += 12 + len(b.Columns.Cols[c].Strs[at])
		if b.Columns.Cols[c].Value(at).Detail() != 0 {
			size += 1 + binary.MaxVarintLen64
		}
	}
	return size
}

// keyOf returns the key of an encoded row, a view.
func keyOf(data []byte) []byte {
	n, from := binary.Uvarint(data)
	return data[from : from+int(n)]
}

// fill fills the batch with the rows that pass.
func (h *Rows) fill() {
	o, rows, source, width := &h.out, len(h.passing), h.due[h.passing[0]].source, 0
	o.Source, o.Rows, o.MaxRows = source, rows, maxRows
	if h.Sources != nil {
		o.Source, o.Shift = h.Sources[source], source-h.Sources[source]
	}
	for _, i := range h.passing {
		width = max(width, h.due[i].width)
	}
	o.Columns.Reset(rows, width)
	clear(o.Values) // views of rows that are gone
	o.Values, o.Offsets = codecs.Resize(o.Values, rows), codecs.Resize(o.Offsets, rows)
	o.Order, o.Times = codecs.Resize(o.Order, rows), codecs.Resize(o.Times, rows)
	o.Watermarks, o.Selected = codecs.Resize(o.Watermarks, rows), codecs.Resize(o.Selected, rows)
	tasks := h.tasksFor(rows)
	if tasks == 1 {
		h.decode(0, rows)
		return
	}
	_ = h.workers.Each(tasks, rows, func(task int) error { // no task fails
		h.decode(task*rows/tasks, (task+1)*rows/tasks)
		return nil
	})
}

// decode sets some rows of the batch.
func (h *Rows) decode(from, to int) {
	o := &h.out
	for at := from; at < to; at++ {
		r := &h.due[h.passing[at]]
		in := entry.Reader{Src: r.data}
		in.Sized()
		o.Offsets[at] = log.Offset(in.Uvarint())
		o.Values[at] = in.Sized()
		for c := range r.width {
			o.Columns.Cols[c].Set(at, in.Value())
		}
		o.Order[at], o.Times[at], o.Selected[at] = log.Offset(r.order), r.t, int32(at)
		o.Watermarks[at] = dataflow.MinTime // the row is not late
	}
}

// Snapshot writes the rows that have been added since the last call.
func (h *Rows) Snapshot(w *dataflow.StateWriter) {
	h.gather()
	runs, rows := slices.Collect(h.listed.Save()), 0
	for _, r := range runs {
		rows += len(r.rows)
	}
	tasks := h.tasksFor(rows)
	w.Parts(h.workers, tasks, rows, func(task int, w *dataflow.StateWriter) {
		for _, r := range runs[task*len(runs)/tasks : (task+1)*len(runs)/tasks] {
			for i := range r.rows {
				r.write(w, i)
			}
		}
	})
	if h.advanced {
		h.writeLast(w)
	}
	h.changed, h.advanced = 0, false
}

func (r *run) write(w *dataflow.StateWriter, i int) {
	key, data := [1 + placeBytes]byte{rowEntry}, r.dataOf(i)
	w.Put(byte(codecs.KeyHash(keyOf(data))%dataflow.KeyGroups), r.place(i).append(key[:1]), data)
}

func (h *Rows) writeLast(w *dataflow.StateWriter) {
	if h.last.t != dataflow.MinTime {
		w.Put(0, []byte{placeEntry}, h.last.append(nil))
	}
}

// BeginRewrite is as in dataflow.Stateful.
func (h *Rows) BeginRewrite() {
	if r := h.listed.ToRewrite(); r != nil { // of a pass that is abandoned
		r.rewritten = 0
	}
	h.rewriting = true
	h.listed.BeginRewrite()
}

// Rewrite is as in dataflow.Stateful.
func (h *Rows) Rewrite(w *dataflow.StateWriter) (done bool) {
	for ; h.listed.ToRewrite() != nil; h.listed.Rewritten() {
		r := h.listed.ToRewrite()
		for ; r.rewritten < len(r.rows); r.rewritten++ {
			if !w.More() {
				return false
			}
			r.write(w, r.rewritten)
		}
		r.rewritten = 0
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
	case e.Key[0] == rowEntry && len(e.Key) == 1+placeBytes:
		return h.restoreRow(readPlace(e.Key[1:]), e.Value)
	case e.Key[0] == placeEntry && len(e.Value) == placeBytes:
		h.last, h.restoring = readPlace(e.Value), nil
		for len(h.waiting) > 0 && !h.last.before(h.waiting[0].next) {
			r := h.waiting.take()
			h.remove(&r)
			if len(r.run.rows) > 0 {
				r.run.shrink()
			}
			delete(h.restored, r.place)
		}
		return nil
	}
	return entry.ErrDamaged
}

// restoredBytes is the size at which a run of restored rows ends.
const restoredBytes = 64 << 10

func (h *Rows) restoreRow(p place, data []byte) error {
	width, ok := widthOf(data)
	if !ok || p.source >= len(h.fresh) {
		return entry.ErrDamaged
	}
	if h.restored == nil {
		h.restored = map[place]struct{}{}
		for _, r := range h.waiting {
			for i := range r.rows {
				h.restored[r.place(i)] = struct{}{}
			}
		}
	}
	if _, twice := h.restored[p]; twice {
		return nil
	}
	h.restored[p] = struct{}{}
	h.bytes += int64(len(data) + rowOverhead)
	if r := h.restoring; r != nil && r.source == p.source && r.width == width && len(r.data) < restoredBytes &&
		r.place(len(r.rows)-1).before(p) {
		r.data = append(r.data, data...)
		r.end(p.t, p.order, len(r.data)-len(data))
		return nil
	}
	h.restoring = &run{source: p.source, width: width, data: bytes.Clone(data)}
	h.restoring.end(p.t, p.order, 0)
	h.waiting.push(h.restoring)
	h.listed.Add(h.restoring, true)
	return nil
}

// widthOf returns the number of columns of an encoded row, and whether it is valid.
func widthOf(data []byte) (width int, ok bool) {
	in := entry.Reader{Src: data}
	in.Sized()
	in.Uvarint()
	in.Sized()
	for ; len(in.Src) > 0 && !in.Bad; width++ {
		in.Value()
	}
	return width, !in.Bad
}
