package stages

import (
	"encoding/binary"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/entry"
)

// Merge makes one ordered stream of several streams of either kind. It keeps each row until the watermark has passed
// it, and emits the rows in the order of (event time, input, lane, position). A row of a partitioned stream is late if
// its event time is below the watermark that it carries.
//
// It has two spaces. The first has the rows, all under the empty key:
//
//	member  +-------------+--------+--------+----------+
//	        | event time  | input  | lane   | position |
//	        | i64 ^ 1<<63 | u16 BE | u32 BE | u64 BE   |
//	        +-------------+--------+--------+----------+
//	value   the cells, as package entry writes them
//
// The position is dataflow.Batch.Order, or a number that counts the rows of ordered streams. While there are rows, the
// second space has the next such number under the empty key, as u64 BE.
type Merge struct {
	dataflow.NotInStateLog
	columns []int
	rows    *keyed.Multimap
	counter keyed.Map

	out           dataflow.Batch
	members       [][]byte // of the rows in out
	from          []byte   // no row is before this member
	member, cells []byte   // buffers
}

// Limits of an emitted batch.
const (
	maxRows  = 1024
	maxBytes = 256 << 10
)

// NewMerge returns a Merge without rows, whose columns have the given names.
func NewMerge(names []string) *Merge {
	m := &Merge{rows: keyed.NewMultimap(), out: dataflow.Batch{Names: names}}
	for c := range names {
		m.columns = append(m.columns, c)
	}
	return m
}

// Spaces implements dataflow.Keyed.
func (m *Merge) Spaces() []*keyed.Space { return []*keyed.Space{&m.rows.Space, &m.counter.Space} }

// Shares implements dataflow.Sharer.
func (m *Merge) Shares() bool { return true }

// Process implements dataflow.Operator.
func (m *Merge) Process(input int, b *dataflow.Batch, out dataflow.Emitter) error {
	var next uint64
	if stored, found := m.counter.Get(nil); found {
		next = binary.BigEndian.Uint64(stored)
	}
	used, before := 0, m.rows.Bytes()
	for _, row := range b.Selected {
		t, position := b.Times[row], next
		switch {
		case b.Source < 0:
			next++
		case t < b.Watermarks[row]:
			out.Late(b, int(row), t, t)
			continue
		default:
			position = uint64(b.Order[row])
			used++
		}
		m.member = binary.BigEndian.AppendUint16(entry.AppendTime(m.member[:0], t), uint16(input))
		m.member = binary.BigEndian.AppendUint32(m.member, uint32(max(b.Lane(), 0)))
		m.member = binary.BigEndian.AppendUint64(m.member, position)
		m.cells = entry.AppendCells(m.cells[:0], &b.Columns, m.columns, int(row))
		m.rows.Insert(nil, m.member, m.cells)
	}
	if b.Source >= 0 {
		out.Used(used)
	} else if m.rows.Len() > 0 {
		m.counter.Put(nil, binary.BigEndian.AppendUint64(m.cells[:0], next))
	}
	return b.Charge(int(m.rows.Bytes() - before))
}

// OnWatermark implements dataflow.WatermarkHandler: each call emits at most one batch.
func (m *Merge) OnWatermark(w dataflow.Time, out dataflow.Emitter) (done bool, err error) {
	defer func() { clear(m.members) }()
	for limit, sent := maxRows, false; !sent; {
		m.fill(w, limit)
		if m.out.Rows == 0 {
			return true, nil
		}
		if sent, limit, err = dataflow.TryEmit(out, exchanged(&m.out)); !sent && limit == 0 {
			return false, err
		}
	}
	for _, member := range m.members {
		m.rows.Delete(nil, member)
	}
	m.from = append(m.from[:0], m.members[len(m.members)-1]...)
	if m.rows.Len() == 0 {
		m.counter.Delete(nil)
	}
	return false, nil
}

// fill fills the batch with the first rows before w, at most limit.
func (m *Merge) fill(w dataflow.Time, limit int) {
	m.members, m.out.Rows = m.members[:0], 0
	if m.rows.Len() == 0 {
		return
	}
	size := 0
	for member, cells := range m.rows.Scan(nil, m.from) {
		t := entry.ReadTime(member)
		if t >= w || m.out.Rows == limit || size >= maxBytes {
			break
		}
		if m.out.Rows == 0 {
			reset(&m.out, min(limit, int(m.rows.Len())), len(m.columns))
		}
		addRow(&m.out, cells, t)
		m.members, size = append(m.members, member), size+len(cells)
	}
	m.out.Columns.Rows = m.out.Rows
}

// NextWatermark implements dataflow.Waiter.
func (m *Merge) NextWatermark() dataflow.Time {
	if m.rows.Len() > 0 {
		for member := range m.rows.Scan(nil, m.from) {
			return entry.ReadTime(member).Plus(1)
		}
	}
	return dataflow.MaxTime
}
