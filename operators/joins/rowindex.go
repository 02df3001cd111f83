package joins

import (
	"slices"

	"leat/dataflow"
	"leat/dataflow/keyed"
	"leat/operators/internal/blocks"
)

// rowIndex keeps rows in the keyed store until they expire, and finds them by their side, key and time.
//
// Rows are stored in blocks, and found through a hash table in memory; see rowBlocks. Those for which the table has no
// room spill to the overflow, which is sorted by key on disk. So do the further rows of a hot key.
//
// Invariants:
//
//  1. Each row is in one of the two. Which one makes no difference to the callers.
//  2. After endRun, the store has the whole state.
type rowIndex struct {
	*settings
	blocks   rowBlocks
	overflow overflow
}

// newRowIndex returns an empty index. matched is nil if the join pairs its rows on arrival.
func newRowIndex(s *settings, lists blocks.Lists, matched *markSet) *rowIndex {
	x := &rowIndex{settings: s}
	x.blocks.init(s)
	x.overflow.init(s, lists, matched)
	return x
}

// HasIndex reports whether the join finds stored rows through a hash table in memory, now or after it has spilled.
func (j *Join) HasIndex() bool { return j.disk.index != nil }

// IndexBytes returns the part of StateBytes that LimitIndex can move to disk, and how much of that is in memory.
func (j *Join) IndexBytes() (all, inMemory int64) {
	if x := j.disk.index; x != nil {
		return x.blocks.summary.tableBytes(), x.blocks.loadedBytes()
	}
	return 0, 0
}

// LimitIndex sets the memory that the hash table may take. A table that exceeds it by more than an eighth is freed at
// once, and OnWatermark later builds a smaller one. HasIndex must be true.
func (j *Join) LimitIndex(bytes int64) { j.disk.index.blocks.setLimit(bytes) }

// Open implements dataflow.Opener.
func (j *Join) Open() error {
	if x := j.disk.index; x != nil {
		x.blocks.open()
	}
	return nil
}

// newerSpaces returns the spaces that follow all others of the join.
func (x *rowIndex) newerSpaces() []*keyed.Space {
	return []*keyed.Space{&x.blocks.store.Space, &x.blocks.journal.Space, &x.blocks.summaries.Space}
}

// prepare takes a step to build the hash table or to convert old rows. Until it returns false, only insert, endRun and
// firstTime may be called.
func (x *rowIndex) prepare() (worked bool) {
	if x.blocks.loader != nil {
		x.spill(x.blocks.load())
	} else if !x.convert() {
		return false
	}
	x.endRun()
	return true
}

// spill adds the rows of some blocks that have been removed to the overflow.
func (x *rowIndex) spill(rows []rowView) {
	slices.SortFunc(rows, compareRows)
	matched := x.overflow.matched
	for i := range rows {
		x.overflow.insert(&rows[i])
		if matched != nil && rows[i].mark != unmarked { // its copy in the list 'd' may lack the mark
			matched.note(rows[i])
		}
	}
	if matched != nil {
		matched.apply(marked)
	}
}

// insert adds a new row. The ranks of the rows have to ascend until endRun.
func (x *rowIndex) insert(r *rowView) {
	if !x.blocks.insert(r) {
		x.overflow.insert(r)
	}
}

// endRun has to be called at the end of each step that uses the index.
func (x *rowIndex) endRun() {
	x.blocks.endRun()
	x.overflow.endRun()
}

// fetchPartners reads the first partners of some rows from the disk.
func (x *rowIndex) fetchPartners(rows []rowView) {
	x.blocks.fetchPartners(rows)
	x.overflow.fetchPartners(rows)
}

// hasReadEnough reports whether the step should end, because it may have filled the memory with blocks from the disk.
func (x *rowIndex) hasReadEnough() bool { return x.blocks.readBytes >= 8*stepBytes }

// scan calls visit for the rows of a side and key in the order of their ranks, until it returns false. from is the
// lowest rank or its time, and to the highest time. visit must not use the index. The cells have to be copied before
// the next row is inserted, and before the step ends.
func (x *rowIndex) scan(side int, key, from []byte, to dataflow.Time, visit func(rowView) bool) {
	rows, more := x.blocks.find(side, key, from, to), true
	if !x.overflow.isEmpty() {
		x.overflow.scan(side, key, from, to, func(r rowView) bool {
			for ; more && len(rows) > 0 && compareRows(rows[0], r) < 0; rows = rows[1:] {
				more = visit(rows[0])
			}
			more = more && visit(r)
			return more
		})
	}
	for ; more && len(rows) > 0; rows = rows[1:] {
		more = visit(rows[0])
	}
}

// mark marks a row that scan has found in this step, and which has its cells. It never reads the disk.
func (x *rowIndex) mark(r rowView) {
	if r.ref == noRef {
		x.overflow.mark(r)
	} else {
		x.blocks.flag(r.lane.side, r.ref, markedFlag)
	}
}

// delete removes a row that scan has found in this step.
func (x *rowIndex) delete(r rowView) {
	if r.ref == noRef {
		x.overflow.delete(r)
	} else {
		x.blocks.flag(r.lane.side, r.ref, goneFlag)
	}
}

// markCopy marks the row of the index that has the key and the rank of r, and reports whether the mark is new. For a
// row in the overflow it returns false, and leaves the answer to markSet.apply.
func (x *rowIndex) markCopy(r rowView) (isNew bool) {
	ref := x.blocks.locate(&r, x.overflow.isEmpty())
	if ref == noRef {
		x.overflow.matched.note(r)
		return false
	}
	return x.blocks.flag(r.lane.side, ref, markedFlag)
}

// firstTime returns the time that Reach.needed has to pass before expire has work on a side, or MaxTime.
func (x *rowIndex) firstTime(side int) dataflow.Time {
	return min(x.blocks.summary.due[side], x.overflow.firstTime(side))
}

// expire removes some of the rows that are not needed once all joined rows before final have been made, and reports
// whether there were any. With Config.OnArrival, it passes the outer rows without a mark to unmatched. Other rows may
// stay for the time of Reach.bucket.
func (x *rowIndex) expire(final dataflow.Time, unmatched func(rowView)) (some bool) {
	oldest := dataflow.MaxTime
	for side := range x.blocks.sides {
		before := x.reach.needed(side, final)
		oldest = min(oldest, before)
		some = x.blocks.expire(side, before, unmatched) || some
		some = x.overflow.expire(side, before, unmatched) || some
	}
	return some || x.blocks.trimJournal(oldest)
}
