package state

import (
	"iter"

	"leat/log"
)

// Queue is a work queue in one partition. Its fields are those from the call of State.Queue; its methods read the
// present jobs. A queue that has not begun has the cursor that it would begin with.
type Queue struct {
	Cursor
	Begun                      bool // it has a cursor
	Leased, Scheduled, Waiting int  // jobs

	queues *queues
	row    queueRow
}

// Queue returns a work queue.
func (s *State) Queue(id GroupID) Queue {
	row := s.queues.find(id)
	q := Queue{
		Cursor: row.Cursor, Begun: row.number != 0 && !row.window, queues: &s.queues, row: row,
		Leased: int(row.counts[Leased]), Scheduled: int(row.counts[Scheduled]), Waiting: int(row.counts[Waiting]),
	}
	committed, started := s.Groups().Committed(id)
	if started {
		q.Next = max(q.Next, committed+1)
	}
	if q.Begun {
		return q
	}
	q.Next = max(q.Next, s.Windows().end(row.number))
	if p := s.partitions[id.PartitionID]; p != nil && p.First > q.Next {
		if started || row.number != 0 {
			q.Skipped, q.Unreported = int64(p.First-q.Next), int64(p.First-q.Next)
		}
		q.Next = p.First
	}
	return q
}

// Jobs returns the number of jobs.
func (q *Queue) Jobs() int { return q.Leased + q.Scheduled + q.Waiting }

// Failed returns the number of Scheduled jobs that have been leased before.
func (q *Queue) Failed() int { return int(q.row.failed) }

// At iterates over the jobs with an offset: the record itself, and then its copies.
func (q *Queue) At(offset log.Offset) iter.Seq[Job] {
	return func(yield func(Job) bool) {
		if j, ok := q.queues.job(q.row.number, JobID{Offset: offset}); ok && !yield(j) || q.Copies == 0 {
			return
		}
		for j := range q.queues.jobsFrom(q.row.number, JobID{offset, 1}) {
			if j.Offset != offset || !yield(j) {
				return
			}
		}
	}
}

// Oldest returns the lowest offset of a job that is no copy; ok is false if there is none.
func (q *Queue) Oldest() (offset log.Offset, ok bool) {
	for j := range q.queues.jobsFrom(q.row.number, JobID{}) {
		return j.Offset, j.Copy == 0
	}
	return 0, false
}

// FirstDue returns the job that is leased next at a log time: one whose lease has ended, or else the Scheduled one that
// has been due longest, unless QueueWindow jobs are leased.
func (q *Queue) FirstDue(nowMs int64) (Job, bool) {
	for state := Leased; state == Leased || state == Scheduled && q.Leased < QueueWindow; state++ {
		for r := range q.queues.due(q.row.number, state) {
			if r.value <= nowMs {
				return q.queues.job(q.row.number, r.id())
			}
			break
		}
	}
	return Job{}, false
}

// Due counts the jobs that FirstDue would return one after the other, up to limit. If they are fewer, nextMs is the log
// time at which another one is due, or 0. full is set if further jobs are due that QueueWindow does not allow.
func (q *Queue) Due(nowMs int64, limit int) (jobs int, nextMs int64, full bool) {
	for state := Leased; state <= Scheduled; state++ {
		room := QueueWindow - q.Leased
		for r := range q.queues.due(q.row.number, state) {
			if r.value > nowMs {
				if nextMs == 0 || r.value < nextMs {
					nextMs = r.value
				}
				break
			}
			if full = state == Scheduled && room <= 0; full || jobs == limit {
				break
			}
			jobs, room = jobs+1, room-1
		}
	}
	return jobs, nextMs, full
}

// Attempts returns the highest attempt among the leased jobs and the first QueueWindow of the Scheduled ones.
func (q *Queue) Attempts() (highest int) {
	for state := Leased; state <= Scheduled; state++ {
		left := QueueWindow
		for r := range q.queues.due(q.row.number, state) {
			j, _ := q.queues.job(q.row.number, r.id())
			highest, left = max(highest, int(j.Attempt)), left-1
			if left == 0 {
				break
			}
		}
	}
	return highest
}

// HeldBack reports whether an ordered queue must not lease j: another job of its key is leased, or is older.
func (q *Queue) HeldBack(j *Job) bool { return q.queues.heldBack(q.row.number, j) }

// Released returns the Waiting job of a key that is not held back any longer, with the state Scheduled.
func (q *Queue) Released(key uint64) (Job, bool) { return q.queues.released(&q.row, key) }
