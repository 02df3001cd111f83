package state

import (
	"cmp"
	"iter"
	"math"

	"leat/log"
	"leat/log/bus/work"
)

// A work queue has, in each partition, a cursor and a Job for each unfinished record before the cursor. The records
// before the cursor that have no Job are finished, and those from the cursor on are new. Nothing happens when a job
// becomes due: it is found by its time when a worker asks.

// QueueWindow is the number of jobs that may be leased or wait for their key in one partition of a queue.
const QueueWindow = 1 << 14

// JobID identifies a job in a partition of a queue. Copy is 0, or numbers the dead letters that were sent again.
type JobID struct {
	Offset log.Offset
	Copy   uint32
}

func (a JobID) compare(b JobID) int {
	return cmp.Or(cmp.Compare(a.Offset, b.Offset), cmp.Compare(a.Copy, b.Copy))
}

// JobState says what a job waits for. The numbers are stored.
type JobState uint8

const (
	Leased    JobState = iota // until DueMs
	Scheduled                 // it can be leased from DueMs on
	Waiting                   // for another job of its key; then it is Scheduled
	finished                  // only in a window, see Record
)

// Job is an unfinished record of a work queue.
type Job struct {
	Offset  log.Offset
	DueMs   int64       // log time
	Key     uint64      // hash of the record's key; 0 if it has none
	Letter  work.Letter // has the value if Copy is not 0
	Copy    uint32
	Attempt int32  // how often it was leased
	Lease   uint32 // distinguishes the last lease from others with the same Attempt
	State   JobState
	Last    bool // the last lease is the last attempt that its worker allows
	Dead    bool // it has failed for good, and is removed when its dead letter is stored
}

// ID returns the ID of the job.
func (j *Job) ID() JobID { return JobID{j.Offset, j.Copy} }

// Cursor is what a queue stores in a partition besides its jobs.
type Cursor struct {
	Next       log.Offset // the first new record, unless the committed offset is further
	Copies     uint32     // the highest JobID.Copy
	Skipped    int64      // unfinished jobs whose records were deleted
	Unreported int64      // those of them that no worker has been told of
}

// queueRow is a queue in one partition.
type queueRow struct {
	id GroupID
	Cursor
	// number stands for id in the entries of jobs, so that they have no pointers for the garbage collector to scan. It
	// differs between replicas and from one start to the next.
	number uint32
	window bool // there is no Cursor, see Record
	counts [finished + 1]int32
	failed int32 // Scheduled jobs that have been leased before
}

type jobRow struct {
	Job
	queue uint32
}

// indexRow is a job in an index. value is its DueMs or its Key.
type indexRow struct {
	value  int64
	offset log.Offset
	copy   uint32
	queue  uint32
	state  JobState
}

func (r indexRow) id() JobID { return JobID{r.offset, r.copy} }

// queues has all work queues of a shard.
type queues struct {
	all    tree[queueRow]
	last   uint32         // the number of the last new queue
	jobs   tree[jobRow]   // by queue and ID; the copies of a queue come after its other jobs
	byTime tree[indexRow] // Leased and Scheduled jobs, by queue, state, time and ID
	byKey  tree[indexRow] // jobs with a key, by queue, key, state and ID
}

func newQueues() queues {
	return queues{
		all: newTree(func(a, b queueRow) bool { return compareGroups(a.id, b.id) < 0 }),
		jobs: newTree(func(a, b jobRow) bool {
			switch {
			case a.queue != b.queue:
				return a.queue < b.queue
			case (a.Copy == 0) != (b.Copy == 0):
				return a.Copy == 0
			}
			return a.Offset < b.Offset || a.Offset == b.Offset && a.Copy < b.Copy
		}),
		byTime: newTree(func(a, b indexRow) bool {
			if a.queue == b.queue && a.state != b.state {
				return a.state < b.state
			}
			return a.less(b)
		}),
		byKey: newTree(indexRow.less),
	}
}

func (r indexRow) less(b indexRow) bool {
	switch {
	case r.queue != b.queue:
		return r.queue < b.queue
	case r.value != b.value:
		return r.value < b.value
	case r.state != b.state:
		return r.state < b.state
	}
	return r.offset < b.offset || r.offset == b.offset && r.copy < b.copy
}

// freeze returns a copy-on-write copy without the indexes.
func (qs *queues) freeze() queues { return queues{all: copyTree(qs.all), jobs: copyTree(qs.jobs)} }

// find returns a queue. Its number is 0 if it does not exist.
func (qs *queues) find(id GroupID) queueRow {
	q, _ := qs.all.Get(queueRow{id: id})
	q.id = id
	return q
}

// open is like find, but numbers a new queue. The caller has to store it in all, as after set and remove.
func (qs *queues) open(id GroupID) queueRow {
	q := qs.find(id)
	if q.number == 0 {
		qs.last++
		q.number, q.window = qs.last, true
	}
	return q
}

func (qs *queues) job(queue uint32, id JobID) (Job, bool) {
	found, ok := qs.jobs.Get(jobRow{Job{Offset: id.Offset, Copy: id.Copy}, queue})
	return found.Job, ok
}

// jobsFrom iterates over the jobs of a queue, beginning at an ID.
func (qs *queues) jobsFrom(queue uint32, id JobID) iter.Seq[Job] {
	return func(yield func(Job) bool) {
		qs.jobs.Ascend(jobRow{Job{Offset: id.Offset, Copy: id.Copy}, queue}, func(r jobRow) bool {
			return r.queue == queue && yield(r.Job)
		})
	}
}

// due iterates over the jobs of a queue that are in a state, the earliest first.
func (qs *queues) due(queue uint32, state JobState) iter.Seq[indexRow] {
	return func(yield func(indexRow) bool) {
		qs.byTime.Ascend(indexRow{queue: queue, state: state, value: math.MinInt64}, func(r indexRow) bool {
			return r.queue == queue && r.state == state && yield(r)
		})
	}
}

// oldest returns the oldest job of a key that is in a state, other than the one in except.
func (qs *queues) oldest(queue uint32, key uint64, state JobState, except JobID) (id JobID, ok bool) {
	qs.byKey.Ascend(indexRow{queue: queue, value: int64(key), state: state}, func(r indexRow) bool {
		same := r.queue == queue && r.value == int64(key) && r.state == state
		id, ok = r.id(), same && r.id() != except
		return same && !ok
	})
	return id, ok
}

// heldBack reports whether another job with the key of j is leased, or is older.
func (qs *queues) heldBack(queue uint32, j *Job) bool {
	for state := Leased; state <= Waiting && j.Key != 0; state++ {
		if id, ok := qs.oldest(queue, j.Key, state, j.ID()); ok && (state == Leased || id.compare(j.ID()) < 0) {
			return true
		}
	}
	return false
}

// released returns the Waiting job of a key that is not held back any longer, with the state Scheduled.
func (qs *queues) released(q *queueRow, key uint64) (j Job, ok bool) {
	if key == 0 || q.counts[Waiting] == 0 {
		return j, false
	}
	id, ok := qs.oldest(q.number, key, Waiting, JobID{Offset: -1})
	j, _ = qs.job(q.number, id)
	j.State = Scheduled
	return j, ok && !qs.heldBack(q.number, &j)
}

func (qs *queues) set(q *queueRow, j Job) {
	if had, ok := qs.jobs.Set(jobRow{j, q.number}); ok {
		qs.index(q, &had.Job, -1, qs.byTime.Delete, qs.byKey.Delete)
	}
	qs.index(q, &j, 1, qs.byTime.Set, qs.byKey.Set)
}

// remove removes a job, and releases its key.
func (qs *queues) remove(q *queueRow, id JobID) {
	had, ok := qs.jobs.Delete(jobRow{Job{Offset: id.Offset, Copy: id.Copy}, q.number})
	if !ok {
		return
	}
	qs.index(q, &had.Job, -1, qs.byTime.Delete, qs.byKey.Delete)
	if next, ok := qs.released(q, had.Key); ok {
		qs.set(q, next)
	}
}

// index adds a job to the indexes and counts, or removes it.
func (qs *queues) index(q *queueRow, j *Job, count int32, byTime, byKey func(indexRow) (indexRow, bool)) {
	q.counts[j.State] += count
	if j.State == Scheduled && j.Attempt > 0 {
		q.failed += count
	}
	if j.State <= Scheduled {
		byTime(indexRow{j.DueMs, j.Offset, j.Copy, q.number, j.State})
	}
	if j.Key != 0 {
		byKey(indexRow{int64(j.Key), j.Offset, j.Copy, q.number, j.State})
	}
}

// removeIf removes the wanted jobs that are no copies and have offsets below end. It returns their number.
func (qs *queues) removeIf(q *queueRow, end log.Offset, wanted func(JobState) bool) int64 {
	var ids []JobID
	for j := range qs.jobsFrom(q.number, JobID{}) {
		if j.Copy > 0 || j.Offset >= end {
			break
		}
		if wanted(j.State) {
			ids = append(ids, j.ID())
		}
	}
	for _, id := range ids {
		qs.remove(q, id)
	}
	return int64(len(ids))
}

// commit finishes the records of a queue up to an offset. Their copies stay.
func (qs *queues) commit(id GroupID, last log.Offset) {
	q := qs.find(id)
	if q.number == 0 || qs.removeIf(&q, last+1, func(JobState) bool { return true }) == 0 {
		return
	}
	if q.window && q.counts == [len(q.counts)]int32{} {
		qs.all.Delete(q)
	} else {
		qs.all.Set(q)
	}
}

// drop removes a queue with its jobs.
func (qs *queues) drop(id GroupID) {
	q, more := qs.all.Delete(queueRow{id: id})
	for more {
		var first Job
		more = false
		for first = range qs.jobsFrom(q.number, JobID{}) {
			more = true
			break
		}
		if more {
			qs.remove(&q, first.ID())
		}
	}
}

// from iterates over the queues in the order of their IDs, beginning at one.
func (qs *queues) from(id GroupID) iter.Seq[queueRow] {
	return func(yield func(queueRow) bool) { qs.all.Ascend(queueRow{id: id}, yield) }
}

// of iterates over the queues of a topic, sorted by partition. Topic 0 stands for all topics.
func (qs *queues) of(topic uint64) iter.Seq[GroupID] {
	return func(yield func(GroupID) bool) {
		for q := range qs.from(groupsOf(topic).id) {
			if topic != 0 && q.id.Topic != topic || !yield(q.id) {
				return
			}
		}
	}
}
