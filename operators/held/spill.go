package held

import (
	"encoding/binary"
	"slices"

	"leat/dataflow/keyed"
	"leat/operators/internal/blocks"
	"leat/operators/internal/entry"
	"leat/operators/internal/journal"
)

// Rows that have spilled are the records of one list of package blocks, whose name is empty:
//
//	key    event time, source and order, as in the state log
//	value  the number of columns as a uvarint, and the row, see appendRow
//
// Each spill adds a run. Later rows stay in memory, and Rows.take merges the two.

// disk has the rows that have spilled.
type disk struct {
	lists blocks.Lists
	queue *blocks.Queue
}

func newDisk() disk {
	lists := blocks.NewLists()
	return disk{lists, lists.Queue(nil)}
}

// first returns the place of the first row that has not been taken.
func (d *disk) first() (first place, found bool) {
	if d.lists.IsEmpty() {
		return first, false
	}
	key, _, found := d.queue.First()
	if !found {
		return first, false
	}
	if len(key) != placeBytes {
		keyed.Fail(entry.ErrDamaged)
	}
	return readPlace(key), true
}

// take takes the row that first has found. sources is the number of source partitions.
func (d *disk) take(sources int) dueRow {
	key, value, _ := d.queue.First()
	d.queue.Take()
	width, n := binary.Uvarint(value)
	if n <= 0 || width > uint64(len(value)) || readPlace(key).source >= sources {
		keyed.Fail(entry.ErrDamaged)
	}
	return dueRow{place: readPlace(key), width: int(width), data: value[n:]}
}

// release removes those of some rows that have come from the disk. They are the first rows that have been taken.
func (d *disk) release(rows []dueRow) {
	if d.lists.IsEmpty() {
		return
	}
	for _, r := range slices.Backward(rows) {
		if r.run == nil {
			d.queue.ReleaseUpTo(r.append(nil))
			return
		}
	}
}

// SpillSpaces is as in dataflow.Spiller. Rows that come through an exchange are not held back.
func (h *Rows) SpillSpaces() []*keyed.Space {
	if h.Partitions == 0 {
		return nil
	}
	return []*keyed.Space{h.disk.lists.Space()}
}

// Spillable is as in dataflow.Spiller.
func (h *Rows) Spillable() (bytes int64, ready bool) { return h.StateBytes(), len(h.due) == 0 }

// Spill is as in dataflow.Spiller.
func (h *Rows) Spill() {
	h.gather()
	var key, value []byte
	for len(h.waiting) > 0 {
		r := h.waiting.take()
		key, value = r.append(key[:0]), append(binary.AppendUvarint(value[:0], uint64(r.width)), r.data...)
		h.disk.queue.Add(key, value)
	}
	h.disk.queue.EndRun()
	h.waiting, h.listed, h.bytes, h.changed = nil, journal.List[run, *run]{}, 0, 0
}
