// Package held keeps rows until the watermark has passed them, and passes them on in the order of (event time,
// partition, position in the partition). So what an operator makes of them depends only on the logs.
package held

import (
	"fmt"
	"unsafe"

	"leat/codecs"
	"leat/dataflow"
	"leat/operators"
	"leat/operators/internal/journal"
)

// Config configures Rows.
type Config struct {
	Step       string // the member of a query that names the key, for messages
	By         []int  // columns that form the key
	Partitions int    // number of source partitions, 0 after an exchange
	Sources    []int  // by lane: its source partition, see dataflow.Batch.Lane; nil = the same number
}

// Rows has the rows that an operator holds back. A Session operator before it has to remove late rows.
type Rows struct {
	Config
	fresh   [][]*row // by source partition: rows since the last gather
	keys    [][]byte // by source + 1: buffer for the key of a row
	waiting waitingRows
	listed  journal.List[row, *row] // the rows of waiting and judged
	judged  []*row                  // rows that the current batch decides on
	out     dataflow.Batch

	bytes     int64  // memory of waiting
	changed   int64  // memory of those in waiting that no snapshot has
	last      place  // place of the last row that was decided on
	advanced  bool   // since the last snapshot
	rewriting bool   // between BeginRewrite and the end of its pass
	entryKey  []byte // buffer
	// restored has the rows restored from the state log, which may contain some twice; nil after the restore.
	restored map[place]struct{}
}

// Judge decides which rows are passed on.
type Judge interface {
	// Commit is called when the rows that have passed since the last Commit or Undo have been emitted. If they cannot be
	// emitted, Undo is called, and they come again.
	Commit()
	Undo()
	// Drops reports whether to drop a row. t does not decrease from row to row.
	Drops(key []byte, t dataflow.Time) bool
	// Passed follows Drops for a row that is not dropped, if the row is added to the batch.
	Passed(key []byte, t dataflow.Time)
}

// Limits of an emitted batch.
const (
	maxRows  = 1024
	maxBytes = 256 << 10
)

// place orders the rows of all partitions.
type place struct {
	t      dataflow.Time
	source int
	order  int64 // as in dataflow.Batch.Order
}

func (p place) before(other place) bool {
	if p.t != other.t {
		return p.t < other.t
	}
	if p.source != other.source {
		return p.source < other.source
	}
	return p.order < other.order
}

type row struct {
	journal.Link[row]
	place
	data []byte // see appendRow; nil once the row has been emitted or dropped
	// passes reports whether the row is emitted.
	passes bool
}

func (r *row) size() int64 { return int64(len(r.data)) + int64(unsafe.Sizeof(*r)) + 16 }

// New returns Rows without any.
func New(c Config) Rows {
	return Rows{
		Config: c, fresh: make([][]*row, c.Partitions), keys: make([][]byte, c.Partitions+1),
		last: place{t: dataflow.MinTime},
	}
}

// Process takes the selected rows of a batch. It holds back those of a source partition, also if it is called
// concurrently for different partitions. Rows that come through an exchange are in order already, so it passes them on
// at once.
func (h *Rows) Process(b *dataflow.Batch, by Judge, out dataflow.Emitter) error {
	if b.Source >= 0 {
		return h.hold(b, out)
	}
	passed := b.Selected[:0]
	var dead []int32
	for _, at := range b.Selected {
		switch key, err := h.Key(b, int(at)); {
		case err != nil:
			dead = append(dead, at)
		case !by.Drops(key, b.Times[at]):
			by.Passed(key, b.Times[at])
			passed = append(passed, at)
		}
	}
	b.Selected = passed
	if err := out.Emit(b); err != nil {
		by.Undo() // the rows come again
		return err
	}
	by.Commit()
	for _, at := range dead {
		_, err := h.Key(b, int(at))
		out.Dead(b, int(at), err.Error())
	}
	return nil
}

func (h *Rows) hold(b *dataflow.Batch, out dataflow.Emitter) error {
	if b.Lane() >= len(h.fresh) {
		return fmt.Errorf("source %d of %d", b.Lane(), len(h.fresh))
	}
	count := 0
	for _, at := range b.Selected {
		key, err := h.Key(b, int(at))
		if err != nil {
			out.Dead(b, int(at), err.Error())
			continue
		}
		size := rowBytes(key, b, int(at))
		if err := b.Charge(size); err != nil {
			return err
		}
		count++
		h.fresh[b.Lane()] = append(h.fresh[b.Lane()], &row{
			place: place{b.Times[at], b.Lane(), int64(b.Order[at])}, data: appendRow(make([]byte, 0, size), key, b, int(at)),
		})
	}
	out.Waiting(count)
	return nil
}

// Key returns the canonical key of a row, which is valid until the next call for the same source. The error is the
// reason for a dead letter.
func (h *Rows) Key(b *dataflow.Batch, at int) ([]byte, error) {
	key := &h.keys[b.Lane()+1]
	*key = (*key)[:0]
	for _, c := range h.By {
		*key = codecs.AppendKey(*key, b.Columns.Cols[c].Value(at))
	}
	if size := len(*key); size > operators.MaxKeyBytes {
		*key = operators.Reusable(*key)
		return nil, fmt.Errorf("the key of %q has %d bytes, more than %d", h.Step, size, operators.MaxKeyBytes)
	}
	return *key, nil
}

// gather moves the new rows of all partitions to waiting.
func (h *Rows) gather() {
	h.restored = nil
	for source, list := range h.fresh {
		for _, r := range list {
			h.bytes += r.size()
			h.changed += r.size()
			h.waiting.push(r)
			h.listed.Add(r, false)
		}
		clear(list)
		h.fresh[source] = list[:0]
	}
}

// Release passes on rows before w: at most one batch, of one partition. done is as in dataflow.WatermarkHandler.
func (h *Rows) Release(w dataflow.Time, by Judge, out dataflow.Emitter) (done bool, err error) {
	h.gather()
	for limit := maxRows; ; {
		h.judge(w, limit, by)
		if h.out.Rows == 0 { // all rows in judged are dropped
			h.settle(out)
			return true, nil
		}
		sent, fewer, err := dataflow.TryEmit(out, &h.out)
		if sent {
			by.Commit()
			h.settle(out)
			return false, nil
		}
		by.Undo()
		for _, r := range h.judged {
			h.waiting.push(r)
		}
		if fewer == 0 {
			return false, err
		}
		limit = fewer
	}
}

// judge decides on the next rows before w, and fills the batch with at most limit rows of one partition that pass.
func (h *Rows) judge(w dataflow.Time, limit int, by Judge) {
	h.judged = h.judged[:0]
	source, rows, size := -1, 0, 0
	for r := h.waiting.first(); r != nil && r.t < w && rows < limit && size < maxBytes; r = h.waiting.first() {
		dropped := by.Drops(keyOf(r.data), r.t)
		if !dropped && source >= 0 && r.source != source {
			break
		}
		h.waiting.remove(r)
		h.judged = append(h.judged, r)
		if r.passes = !dropped; r.passes {
			by.Passed(keyOf(r.data), r.t)
			source, rows, size = r.source, rows+1, size+len(r.data)
		}
	}
	h.fill(source, rows)
}

// settle is called when the batch has been emitted. It releases the rows that have been decided on.
func (h *Rows) settle(out dataflow.Emitter) {
	dropped := 0
	for i, r := range h.judged {
		if !r.passes {
			dropped++
		}
		h.bytes -= r.size()
		if h.listed.Remove(r); !r.Saved() {
			h.changed -= r.size()
		}
		h.last, h.advanced = r.place, true
		r.data, h.judged[i] = nil, nil
	}
	out.Waiting(-len(h.judged))
	out.Filtered(dropped)
	h.judged = h.judged[:0]
}

// StateBytes returns the memory of the rows.
func (h *Rows) StateBytes() int64 {
	h.gather()
	return h.bytes
}

// ChangedBytes returns roughly how much the next incremental Snapshot will write.
func (h *Rows) ChangedBytes() int64 {
	h.gather()
	return h.changed
}

// All is the Judge that passes on all rows.
type All struct{}

// Commit implements Judge.
func (All) Commit() {}

// Undo implements Judge.
func (All) Undo() {}

// Drops implements Judge.
func (All) Drops([]byte, dataflow.Time) bool { return false }

// Passed implements Judge.
func (All) Passed([]byte, dataflow.Time) {}
