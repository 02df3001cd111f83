package joins

import "leat/dataflow"

// With Config.Counts, a join reports how many rows of each side have no partner so far. A row is added to the count
// when the join first looks for its partners, and is taken off with its first pair. So keys that never match show long
// before their rows expire. A row that is dropped for its null key is added at once.
//
// The totals are in the checkpoint of the job. They are exact if each change is reported together with a change of the
// state that keeps a restored join from reporting it again:
//
//	added in memory   tally.tried passes the row
//	added on disk     the row is released from the list of its matcher
//	taken off         the row gets its mark, see marks.go
//
// Semi joins, anti joins and joins with a table count only left rows. Each of those makes at most one joined row, which
// is counted when it is emitted, so they need no marks.

// tally is the progress of counting.
type tally struct {
	unreported sideCounts    // since OnWatermark last returned
	tried      dataflow.Time // all rows before it have been added to the count
	changed    bool          // tried has changed since the last snapshot
}

// sideCounts has a change of the number of unmatched rows, by side.
type sideCounts [2]int64

// take adds other to c, and clears it.
func (c *sideCounts) take(other *sideCounts) {
	c[Left] += other[Left]
	c[Right] += other[Right]
	*other = sideCounts{}
}

// CountedInputs implements dataflow.UnmatchedCounter.
func (s *settings) CountedInputs() int {
	switch {
	case s.marks:
		return 2
	case s.counts:
		return 1
	}
	return 0
}

// countsTried reports whether the rows of a side are added to the count before their partners are known. An anti join
// counts its output instead.
func (s *settings) countsTried(side int) bool { return side < s.CountedInputs() && s.existence != Anti }

// countDropped counts the rows of the batch that have been dropped for their null keys.
func (in *intake) countDropped() {
	if in.countsTried(in.side) {
		var rows sideCounts
		rows[in.side] = int64(in.dropped)
		dataflow.AddUnmatched(in.out, rows)
	}
}

// advanceTried moves tally.tried to final. It returns the time from which the owners have to count their rows.
func (j *Join) advanceTried() (from dataflow.Time) {
	from = max(j.tally.tried, j.progress.t)
	if j.counts && from < j.final {
		j.tally.tried, j.tally.changed = j.final, true
	}
	return from
}

// countListed counts the rows in the lists whose times are in [from, to).
func (o *owner) countListed(from, to dataflow.Time) {
	for side := range o.sides {
		if from < to && o.countsTried(side) {
			s := &o.sides[side]
			o.unmatched[side] += int64(s.count(s.unjoined, to) - s.count(s.unjoined, from))
		}
	}
}

// countSpilled adds a row from the disk to counts, unless it was counted before it spilled.
func (j *Join) countSpilled(counts *sideCounts, r *rowView) {
	if j.countsTried(r.lane.side) && r.t >= j.tally.tried {
		counts[r.lane.side]++
	}
}

// countEmitted counts the output of a join without marks.
func (j *Join) countEmitted(rows []*joined) {
	if !j.counts || j.marks {
		return
	}
	for _, p := range rows {
		switch paired := p.pair.right.partition >= 0; {
		case j.existence == Anti && !paired:
			j.tally.unreported[Left]++
		case j.existence == Semi, j.existence == Pairs && paired:
			j.tally.unreported[Left]--
		}
	}
}

// reportUnmatched passes on what has been counted since the last call.
func (j *Join) reportUnmatched(out dataflow.Emitter) {
	var rows sideCounts
	rows.take(&j.tally.unreported)
	for _, o := range j.owners {
		rows.take(&o.unmatched)
	}
	dataflow.AddUnmatched(out, rows)
}
