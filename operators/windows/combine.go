package windows

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"leat/dataflow/keyed"
	"leat/internal/headroom"
	"leat/operators/aggregates"
	"leat/operators/internal/blocks"
	"leat/operators/internal/entry"
)

// A group that keeps getting rows is in many runs, so the disk use of a long window would grow with its rows. The runs
// of a pane are therefore combined into one from time to time, in which each group has one partial for each source.
// That happens when the new runs are as large as the result of the last time, so a record is written about twice at
// most. If the last time has saved little, because few keys repeat, it waits until they are several times as large.
//
// It is done in steps, between which the job can commit. Each step replaces the records of a range of keys, and leaves
// a valid list. So a job that stops in between does not have to continue it.

const (
	// combinedRuns is the least number of new runs that are combined.
	combinedRuns = 4
	// rareFactor is how much larger than the last result the new runs may grow if few keys repeat.
	rareFactor = 7
	// combinedBytes is how much a step reads.
	combinedBytes = 2 << 20
)

// noteRun is called when a run has been added to the list of a segment.
func (a *Aggregate) noteRun(s *segment) {
	d := s.spilled
	d.runs++
	d.added++
	most := d.joinedBytes
	if d.joinedBytes > d.readBytes/4*3 {
		most *= rareFactor
	}
	isDue := !d.readsBack && d.added >= combinedRuns && d.addedBytes >= most
	if isDue && !slices.Contains(a.disk.overdue, s) {
		a.disk.overdue = append(a.disk.overdue, s)
	}
}

// isCombining reports whether the runs of a pane are partly combined. No run may be added then: a step would miss
// those of its blocks that begin before its range, and join the records of later runs to those of earlier ones.
func (a *Aggregate) isCombining() bool {
	return len(a.disk.overdue) > 0 && a.disk.overdue[0].spilled.from != nil
}

// combine takes the next step for the first overdue segment.
func (a *Aggregate) combine() {
	s := a.disk.overdue[0]
	d, list := s.spilled, listOf(s.pane)
	if d.from == nil {
		d.from, d.added, d.addedBytes, d.readBytes, d.joinedBytes = []byte{0}, 0, 0, 0, 0
	}
	c := combiner{Aggregate: a, of: s.pane, queue: a.disk.groups.QueueFrom(list, d.from), cells: a.List.NewGroups()}
	for c.read < combinedBytes && c.combineGroup() {
	}
	next, _, more := c.queue.First()
	c.queue.Settle()
	to := a.disk.groups.Queue(list)
	for in := (entry.Reader{Src: c.records}); len(in.Src) > 0; {
		to.Add(in.Sized(), in.Sized())
	}
	to.EndRun()
	d.from = bytes.Clone(next)
	d.readBytes, d.joinedBytes = d.readBytes+int64(c.read), d.joinedBytes+int64(len(c.records))
	if !more {
		d.from, a.disk.overdue = nil, a.disk.overdue[1:]
	}
}

// combiner is one step.
type combiner struct {
	*Aggregate
	of      pane
	queue   *blocks.Queue
	read    int    // bytes
	records []byte // the result: the key and the value of each, after their lengths

	cells    *aggregates.Groups
	partials []aggregates.Partial // of the current group, with their sources as Order

	name, group, buffer []byte
	meter               headroom.Meter // a single group may be larger than the memory of the process
}

// combineGroup replaces the records of the next group. It returns false if there is none.
func (c *combiner) combineGroup() (found bool) {
	record, _, found := c.queue.First()
	if !found {
		return false
	}
	key := groupKeyOf(record)
	c.cells.Recycle()
	c.partials = c.partials[:0]
	for group, more := takeGroup(c.queue, key, &c.buffer); more; group, more = takeGroup(c.queue, key, &c.buffer) {
		c.read += len(record) + len(group)
		c.meter.Add(3 * len(group)) // it is decoded, encoded and copied to records
		c.join(group)
	}
	c.group = c.group[:0]
	c.name = appendPane(c.name[:0], 0, c.of)
	for _, p := range c.partials {
		c.disk.values.Spill(p, math.MaxInt64, c.name[1:], key, c.of.last)
		c.group = c.AppendWhole(binary.AppendUvarint(c.group, uint64(p.Order)), c.cells, p.Slot)
	}
	// Run 0 comes before all later ones, and its records have been replaced.
	c.name = cutIntoPieces(c.name, key, 0, c.group, func(key, value []byte) {
		c.records = entry.AppendSized(entry.AppendSized(c.records, key), value)
	})
	return true
}

// join adds the partials of a run to those of the earlier runs.
func (c *combiner) join(group []byte) {
	for in := (entry.Reader{Src: group}); len(in.Src) > 0; {
		source := int32(c.readSource(&in))
		p := c.cells.Partial(c.cells.AddSlot(0), source)
		if err := c.ReadWhole(&in, c.cells, p.Slot); err != nil {
			keyed.Fail(err)
		}
		at := slices.IndexFunc(c.partials, func(other aggregates.Partial) bool { return other.Order == source })
		if at < 0 {
			c.partials = append(c.partials, p)
			continue
		}
		c.List.Join(c.cells, c.partials[at].Slot, p)
		c.List.Reset(c.cells, p.Slot)
	}
}
