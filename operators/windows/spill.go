package windows

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
	"sync"

	"leat/dataflow/keyed"
	"leat/internal/headroom"
	"leat/operators/aggregates"
	"leat/operators/internal/blocks"
	"leat/operators/internal/grouping"
)

// When memory is short, the groups of each pane are sorted by their keys and move to a list of package blocks. Such a
// run has the groups of all owners. Later rows begin the pane again in memory, and never read the disk. When a window
// closes, the runs of its panes are merged with what is in memory, see merged.go.
//
// That is not possible if an aggregate rounds when partials are merged, or if the current rows of groups are emitted.
// Then each group is a block of its own, and is read back before it gets another row, see readback.go.
// An edit may add such an aggregate. The panes that have runs then keep them, because their groups cannot be read back.
//
// Either way, a large group first gives its values to aggregates.SpilledValues, where they stay until its pane ends.
//
// The name of a list is the first and the last window end of its pane, as in the state log. Its records are:
//
//	key    +-----------+----+--------+--------+
//	       | group key | 0  | run    | piece  |
//	       |           | u8 | u32 BE | u24 BE |
//	       +-----------+----+--------+--------+
//	value  a piece of the group
//	group  for each source that has a partial: its number as a uvarint, and see grouping.Encoder.AppendWhole
//
// run counts the runs of the pane, and is always 0 if groups are read back. A group is cut into pieces of pieceBytes.
// The last piece is shorter, and may be empty.

const (
	suffixBytes = 8 // of the key of a record
	pieceBytes  = 32 << 10
)

// disk has the state of an Aggregate that has spilled.
type disk struct {
	// mu guards groups and largest during Receive.
	mu      sync.Mutex
	groups  blocks.Lists
	pending blocks.Lists // see readback.go
	marks   keyed.Map    // see grouping.Shown.Spill
	values  *aggregates.SpilledValues

	readsBack bool          // for panes that begin to spill
	atFirst   bool          // readsBack before any edit of the aggregates
	changes   *blocks.Queue // of pending
	panes     int           // how many segments have spilled
	// largest is the memory of the largest group that has been read back since the last spill. It would be read back
	// again at once, so it counts as state that has to stay in memory, except for the values that can spill.
	largest int64

	postponed []postponedGroup // by key, see postponed.go

	overdue []*segment // those whose runs have to be combined, see combine.go
	stale   []*segment // those whose rows have to be emitted again, see readback.go
	// unsaved has those whose spilled.output has changed since the last snapshot.
	unsaved map[*segment]struct{}
}

// spilled is what a segment knows of its groups on disk.
type spilled struct {
	runs   uint32 // the number of the next run
	output uint64 // Config.Output with which the rows of the groups have been emitted

	readsBack bool // each group is a block of its own; otherwise the list has runs

	added       int    // runs since they were last combined
	addedBytes  int64  // their size
	readBytes   int64  // the size of the runs before they were last combined
	joinedBytes int64  // and afterwards
	from        []byte // the key at which combining or listing the stale groups goes on; nil = the first
}

func (d *disk) init(readsBack, atFirst bool) {
	// The format does not depend on readsBack, because a run without changes looks into the open windows of any query.
	d.groups, d.pending, d.readsBack, d.atFirst = blocks.NewIndexedLists(), blocks.NewLists(), readsBack, atFirst
	if !readsBack {
		d.groups.Space().DoNotCache()
	}
	d.changes, d.unsaved = d.pending.Queue(nil), map[*segment]struct{}{}
}

// listOf returns the name of the list of a pane.
func listOf(of pane) []byte { return appendPane(nil, 0, of)[1:] }

// appendSuffix completes the key of a record.
func appendSuffix(groupKey []byte, run uint32, piece int) []byte {
	return binary.BigEndian.AppendUint64(groupKey, uint64(run)<<24|uint64(piece))
}

// cutIntoPieces calls add for the records of a group. buffer is memory for their keys, and is returned for reuse.
func cutIntoPieces(buffer, groupKey []byte, run uint32, group []byte, add func(key, value []byte)) []byte {
	for piece := 0; ; piece++ {
		buffer = appendSuffix(append(buffer[:0], groupKey...), run, piece)
		add(buffer, group[:min(len(group), pieceBytes)])
		if len(group) < pieceBytes {
			return buffer
		}
		group = group[pieceBytes:]
	}
}

// SpillSpaces implements dataflow.Spiller. Without keys, only the values of aggregates are worth spilling.
func (a *Aggregate) SpillSpaces() []*keyed.Space {
	if !a.keyed && !a.disk.values.Applies() {
		return nil
	}
	return []*keyed.Space{a.disk.groups.Space(), a.disk.pending.Space(), &a.disk.marks.Space, a.disk.values.Space()}
}

// SpilledValues returns the values that large groups have on disk.
func (a *Aggregate) SpilledValues() *aggregates.SpilledValues { return a.disk.values }

// Spillable implements dataflow.Spiller.
func (a *Aggregate) Spillable() (bytes int64, ready bool) {
	bytes = max(0, a.StateBytes()-a.segmentBytes()-a.disk.largest)
	return bytes, !a.closing.running && !a.round.begun && !a.isCombining()
}

// Spill implements dataflow.Spiller.
func (a *Aggregate) Spill() {
	a.resumeChanges(len(a.disk.postponed))
	a.Flush()
	a.gather()
	partials := a.size / a.every
	if !a.shared && !a.commonBags {
		partials *= int64(a.sources)
	}
	bagLimit := a.disk.values.BagLimit(a.StateBytes(), partials)
	for _, of := range slices.SortedFunc(maps.Keys(a.segments), pane.compare) {
		if s := a.segments[of]; len(s.parts) > 0 {
			a.writeRun(s, bagLimit)
			a.removeParts(s)
			s.changed, s.dirty = false, false
		}
	}
	a.spares.drop() // they do not count as state, and would keep the memory that has just been saved
	for _, o := range a.owners {
		if o != nil {
			o.closing.empty()
			o.closing.listing = listing{}
		}
	}
	a.closing.owners, a.closing.groups = nil, nil
	a.Shown.Spill(&a.disk.marks)
	a.changed, a.dirty, a.disk.largest = nil, nil, 0
}

// markSpilled records that a segment has groups on disk.
func (a *Aggregate) markSpilled(s *segment) {
	if s.spilled == nil {
		s.spilled = &spilled{output: a.output, readsBack: a.disk.readsBack}
		a.disk.panes++
	}
	s.persisted = true
}

// writeRun writes the groups that a segment has in memory to its list.
func (a *Aggregate) writeRun(s *segment, bagLimit int64) {
	a.markSpilled(s)
	e, list := a.sortGroups(s), listOf(s.pane)
	defer e.finish()
	queue := a.disk.groups.Queue(list)
	add, run := queue.Add, s.spilled.runs
	if s.spilled.readsBack {
		add, run = func(key, value []byte) { a.disk.groups.Put(list, key, value) }, 0
	}
	var name, group []byte
	for row := range e.left() {
		l, entries := e.group(row)
		key, parts, dirty := l.key(&entries[0]), s.partsOf(int(e.owners[row])), false
		if s.last == a.progress.end && !a.progress.holds(key) {
			continue // it was emitted before the state was restored
		}
		group = group[:0]
		for _, at := range entries {
			p := parts[at.part]
			a.disk.values.Spill(p.Partial(at.slot, 0), bagLimit, list, key, s.last)
			group = a.AppendWhole(binary.AppendUvarint(group, uint64(p.source)), p.Groups, at.slot)
			dirty = dirty || p.Dirty.Has(at.slot)
		}
		name = cutIntoPieces(name, key, run, group, add)
		s.spilled.addedBytes += int64(len(name) + len(group))
		if dirty {
			name = append(append(name[:0], list...), key...)
			a.disk.changes.Add(name, nil)
		}
	}
	queue.EndRun()
	a.disk.changes.EndRun()
	a.noteRun(s)
}

// sortGroups lists the groups that a segment has in memory. The caller has to finish the emission.
func (a *Aggregate) sortGroups(s *segment) *emission {
	e := &a.closing
	e.work = 0
	for _, p := range s.parts {
		e.work += p.Len()
	}
	a.list(e, s.last, func(o *owner, _ *grouping.Scratch) *listing {
		l := &o.closing.listing
		l.reset()
		for _, p := range s.partsOf(o.number) {
			l.parts = append(l.parts, p.Groups)
		}
		l.addAll(nil)
		return l
	})
	return e
}

// groupKeyOf returns the group key in the key of a record.
func groupKeyOf(record []byte) []byte { return record[:max(0, len(record)-suffixBytes)] }

// takeGroup takes the records of the first group of a queue that are of one run. It reports whether it is a group with
// the given key. buffer is memory for a group of several pieces.
func takeGroup(q *blocks.Queue, groupKey []byte, buffer *[]byte) (group []byte, found bool) {
	key, group, found := q.First()
	if !found || !bytes.Equal(groupKeyOf(key), groupKey) {
		return nil, false
	}
	q.Take()
	if len(group) < pieceBytes {
		return group, true
	}
	*buffer = append((*buffer)[:0], group...)
	for more := true; more; more = len(group) == pieceBytes {
		if _, group, found = q.First(); !found {
			break // the decoder finds that the group is incomplete
		}
		q.Take()
		*buffer = append(headroom.Grow(*buffer, len(group)), group...)
	}
	return *buffer, true
}
