package joins

import (
	"sync"

	"leat/dataflow"
)

// owner has the rows of a range of key groups, and makes their joined rows. Rows that cannot match belong to any owner.
// Different owners work at the same time, and write to no common memory.
type owner struct {
	*settings
	progress *progress // of the join, which changes it only while no owner works
	peers    int       // number of owners, with this one

	allocate sync.Once
	shares   []*share // by lane; nil before the first row
	lists

	at     position
	queue  queue
	only   *rankRange     // if it is not nil, only the joined rows that are due to its rows are made
	tested dataflow.Batch // the pair that the condition is evaluated for
	failed bool           // the condition has failed for a pair since the last call of forget
	rank   []byte         // of rankOf

	unmatched sideCounts      // has not been reported
	onMark    func(r rowView) // if it is not nil, it counts the rows that get their marks

	replaced int64  // table: slot after the last row whose predecessors have been dropped
	deletes  bool   // table: the lists have had a deletion
	unknown  error  // table: an unchanged value was not known
	key      []byte // of isDeleted

	logged    bool     // the state log has rows of this owner
	toRewrite []*chunk // the chunks that a rewrite has yet to visit

	runs   [][]waitingRow  // of take
	merged [2][]waitingRow // of take
}

func (j *Join) newOwner(peers int) *owner {
	return &owner{settings: &j.settings, progress: &j.progress, peers: peers, at: position{t: dataflow.MinTime}}
}

// share returns the owner's rows of a lane. It is safe for concurrent use.
func (o *owner) share(lane int) *share {
	o.allocate.Do(func() {
		for _, l := range o.lanes {
			o.shares = append(o.shares, &share{lane: l, spares: max(1, maxSpare/o.peers)})
		}
	})
	return o.shares[lane]
}

// empty removes all rows. No joined rows may be in the queue.
func (o *owner) empty() {
	for _, s := range o.shares {
		*s = share{lane: s.lane, spares: s.spares, late: s.late, unchanged: s.unchanged}
	}
	o.lists, o.at, o.replaced, o.toRewrite = lists{}, position{t: dataflow.MinTime}, 0, nil
	o.runs, o.merged = nil, [2][]waitingRow{}
}

// dropSpares frees the chunks that are kept for reuse. They do not count as state.
func (o *owner) dropSpares() {
	for _, s := range o.shares {
		s.spare = nil
	}
}

// due returns roughly how many rows the owner has to move to the lists if all before arrived are there, and to join if
// the joined rows before final are made.
func (o *owner) due(arrived, final dataflow.Time) (rows int) {
	for _, s := range o.shares {
		rows += s.waiting.due(arrived)
	}
	for side := range o.sides {
		rows += o.sides[side].count(o.sides[side].unjoined, final)
	}
	return rows
}

// each runs a task for each owner that has had rows. rows is as in dataflow.Workers.
func (j *Join) each(rows int, task func(o *owner)) {
	_ = j.workers.Each(len(j.owners), rows, func(number int) error { // no task fails
		if o := j.owners[number]; o.shares != nil {
			task(o)
		}
		return nil
	})
}

// sum returns the argument rows for each. It stops counting when the work is clearly worth sharing.
func (j *Join) sum(rowsOf func(o *owner) int) (rows int) {
	if len(j.owners) == 1 {
		return 0
	}
	for _, o := range j.owners {
		if rows += rowsOf(o); rows >= batchRows {
			return rows * len(j.owners)
		}
	}
	return rows
}
