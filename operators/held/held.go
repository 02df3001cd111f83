// Package held keeps rows until the watermark has passed them, and passes them on in the order of (event time,
// partition, position in the partition). So what an operator makes of them depends only on the logs.
package held

import (
	"fmt"
	"slices"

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
	workers dataflow.Workers
	fresh   [][]*run // by source partition: runs since the last gather
	keys    [][]byte // by source + 1: buffer for the key of a row
	waiting waitingRuns
	listed  journal.List[run, *run] // all runs that have been gathered and have rows
	due     []dueRow                // taken from waiting, in order; no row that comes later is before them
	judged  int                     // so many of due are decided on by the current batch
	passing []int32                 // those of them that are emitted
	out     dataflow.Batch
	disk    disk

	bytes     int64 // memory of the rows
	changed   int64 // memory of the rows that have not been written to a snapshot yet
	last      place // place of the last row that was decided on
	advanced  bool  // since the last snapshot
	rewriting bool  // between BeginRewrite and the end of its pass
	// restored has the rows restored from the state log, which may contain some twice; nil after the restore.
	restored  map[place]struct{}
	restoring *run // to which the next restored row may be appended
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

// New returns Rows without any.
func New(c Config) Rows {
	return Rows{
		Config: c, workers: dataflow.Alone{}, fresh: make([][]*run, c.Partitions), keys: make([][]byte, c.Partitions+1),
		last: place{t: dataflow.MinTime}, disk: newDisk(),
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

// Key returns the canonical key of a row, which is valid until the next call for the same source. The error is the
// reason for a dead letter.
func (h *Rows) Key(b *dataflow.Batch, at int) ([]byte, error) {
	key := &h.keys[b.Lane()+1]
	*key = h.appendKey((*key)[:0], b, at)
	if err := h.checkKey(len(*key)); err != nil {
		*key = operators.Reusable(*key)
		return nil, err
	}
	return *key, nil
}

func (h *Rows) appendKey(dst []byte, b *dataflow.Batch, at int) []byte {
	for _, c := range h.By {
		dst = codecs.AppendKey(dst, b.Columns.Cols[c].Value(at))
	}
	return dst
}

func (h *Rows) checkKey(size int) error {
	if size > operators.MaxKeyBytes {
		return fmt.Errorf("the key of %q has %d bytes, more than %d", h.Step, size, operators.MaxKeyBytes)
	}
	return nil
}

// gather moves the new rows of all partitions to waiting.
func (h *Rows) gather() {
	h.restored, h.restoring = nil, nil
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
		if len(h.passing) == 0 {
			h.settle(out)
			if len(h.due) == 0 && !h.isDue(w) {
				return true, nil
			}
			if !h.disk.lists.IsEmpty() { // the job may have to evict the keys that have been read
				dataflow.Worked(out)
				return false, nil
			}
			continue
		}
		h.fill()
		sent, fewer, err := dataflow.TryEmit(out, &h.out)
		if sent {
			by.Commit()
			h.settle(out)
			return false, nil
		}
		by.Undo()
		if fewer == 0 {
			return false, err
		}
		limit = fewer
	}
}

// firstTime returns the event time of the first row that has not been taken, MaxTime if there is none.
func (h *Rows) firstTime() dataflow.Time {
	t := dataflow.MaxTime
	if len(h.waiting) > 0 {
		t = h.waiting[0].next.t
	}
	if first, found := h.disk.first(); found {
		t = min(t, first.t)
	}
	return t
}

// isDue reports whether a row that has not been taken is before w.
func (h *Rows) isDue(w dataflow.Time) bool { return h.firstTime() < w }

// NextWatermark is as in dataflow.Waiter.
func (h *Rows) NextWatermark() dataflow.Time {
	h.gather()
	return h.firstTime().Plus(1)
}

// take takes the first row, from memory or from disk. There must be one.
func (h *Rows) take() dueRow {
	if first, found := h.disk.first(); found && (len(h.waiting) == 0 || first.before(h.waiting[0].next)) {
		return h.disk.take(len(h.fresh))
	}
	return h.waiting.take()
}

// maxJudged limits the rows that a batch decides on, however many are dropped.
const maxJudged = 8 * maxRows

// judge decides on the next rows before w, until at most limit rows of one partition pass.
func (h *Rows) judge(w dataflow.Time, limit int, by Judge) {
	h.judged, h.passing = 0, h.passing[:0]
	for size := 0; len(h.passing) < limit && size < maxBytes && h.judged < maxJudged; h.judged++ {
		if h.judged == len(h.due) {
			if !h.isDue(w) {
				return
			}
			h.due = append(h.due, h.take())
		}
		r := &h.due[h.judged]
		key := keyOf(r.data)
		if by.Drops(key, r.t) {
			continue
		}
		if len(h.passing) > 0 && r.source != h.due[h.passing[0]].source {
			return
		}
		by.Passed(key, r.t)
		h.passing, size = append(h.passing, int32(h.judged)), size+len(r.data)
	}
}

// settle is called when the batch has been emitted. It releases the rows that have been decided on.
func (h *Rows) settle(out dataflow.Emitter) {
	judged := h.due[:h.judged]
	for i := range judged {
		h.remove(&judged[i])
		h.last, h.advanced = judged[i].place, true
	}
	for i := range judged {
		if r := judged[i].run; r != nil && len(r.rows) > 0 {
			r.shrink()
		}
	}
	h.disk.release(judged)
	out.Waiting(-h.judged)
	out.Filtered(h.judged - len(h.passing))
	h.due = slices.Delete(h.due, 0, h.judged)
}

// remove removes the first row that has been taken.
func (h *Rows) remove(r *dueRow) {
	if r.run == nil {
		return
	}
	size := int64(len(r.data) + rowOverhead)
	h.bytes -= size
	if !r.run.Saved() {
		h.changed -= size
	}
	r.run.removeFirst()
	if len(r.run.rows) == 0 {
		h.listed.Remove(r.run)
	}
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
