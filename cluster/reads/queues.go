package reads

import (
	"leat/cluster/state"
	"leat/log"
	"leat/log/bus/work"
)

// Leases is the answer to Leasable and Leased. A node without feature.Jobs sets only the first four fields.
type Leases struct {
	Records  int
	DueMs    int64      // time until another job is due, 0 if there is none or if Records has reached the limit
	End      log.Offset // the stable offset of the partition
	Attempts int        // see work.Status

	Status     work.Status
	NowMs      int64
	Room       int  // for jobs in state.QueueWindow
	Failed     int  // see state.Queue.Failed
	Full       bool // see state.Queue.Due
	Unreported bool // see state.Cursor
}

// Leasable reads how many jobs of a work queue are due, at most Limit. Without Cursor, that includes the new records
// that fit into its window.
type Leasable struct {
	Group  state.GroupID
	Limit  int
	Cursor bool // needs feature.Jobs
}

// In implements Read.
func (l Leasable) In(r *Replica) (a Leases, err error) {
	p, err := r.open(l.Group.PartitionID)
	if err != nil {
		return a, err
	}
	a.End, a.NowMs = r.Store.Visibility(l.Group.PartitionID, p).Stable, r.Clock.NowMs()
	r.Store.Queue(l.Group, func(q *state.Queue) {
		var nextMs int64
		a.Records, nextMs, a.Full = q.Due(a.NowMs, l.Limit)
		a.DueMs, a.Status = max(0, nextMs-a.NowMs), statusOf(q)
		a.Room, a.Failed, a.Unreported = state.QueueWindow-q.Leased-q.Waiting, q.Failed(), q.Unreported > 0
	})
	if !l.Cursor {
		a.Records = min(l.Limit, a.Records+r.Store.FreshInWindow(l.Group, a.End))
	}
	return a, nil
}

// Leased reads the Status of a work queue. Records is the number of its jobs.
type Leased struct{ Group state.GroupID }

// In implements Read.
func (l Leased) In(r *Replica) (a Leases, err error) {
	r.Store.Queue(l.Group, func(q *state.Queue) { a.Records, a.Attempts, a.Status = q.Jobs(), q.Attempts(), statusOf(q) })
	return a, nil
}

func statusOf(q *state.Queue) work.Status {
	return work.Status{
		Begun: q.Begun, Next: q.Next, Jobs: q.Jobs(), Leased: q.Leased, Delayed: q.Scheduled, Skipped: q.Skipped,
	}
}
