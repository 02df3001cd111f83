package state

import (
	"math"

	"leat/cluster/internal/wire"
	"leat/log"
)

// Record is an entry of a window, in which a queue keeps its jobs until the cluster has feature.Jobs. A window has no
// cursor. It has an entry for each visible record from the committed offset to the last leased one, QueueWindow at
// most. SetCursor converts it.
type Record struct {
	Offset  log.Offset
	Attempt int   // how often the record was leased
	UntilMs int64 // log time from which the record may be leased again; Acknowledged = never
}

// Acknowledged is the value of UntilMs for records that are processed while an older one is not.
const Acknowledged = math.MaxInt64

func (j *Job) record() Record { return Record{j.Offset, int(j.Attempt), j.DueMs} }

// Lease sets an entry of a window.
type Lease struct {
	ID GroupID
	Record
}

// Append implements Op.
func (o Lease) Append(dst []byte) []byte {
	dst = AppendGroupID(append(dst, tagLease), o.ID)
	untilMs := o.UntilMs
	if untilMs == Acknowledged {
		untilMs = 0
	}
	return wire.AppendUint(wire.AppendUint(wire.AppendUint(dst, o.Offset), o.Attempt), untilMs)
}

func readLease(r *wire.Reader) Lease {
	o := Lease{ID: ReadGroupID(r)}
	o.Offset, o.Attempt, o.UntilMs = log.Offset(r.Uint()), int(r.Uint()), int64(r.Uint())
	if o.UntilMs == 0 {
		o.UntilMs = Acknowledged
	}
	return o
}

// Apply implements Op.
func (o Lease) Apply(s *State) {
	j := Job{Offset: o.Offset, Attempt: int32(o.Attempt), DueMs: o.UntilMs}
	if o.UntilMs == Acknowledged {
		j.State = finished
	}
	if committed, ok := s.Groups().Committed(o.ID); !ok || o.Offset > committed {
		SetJob{o.ID, j}.Apply(s)
	}
}

// Windows has the windows of a State.
type Windows struct{ state *State }

// Windows returns the queues that have no cursor.
func (s *State) Windows() Windows { return Windows{s} }

// end returns the offset after the last entry of a window, or 0.
func (w Windows) end(queue uint32) (end log.Offset) {
	w.state.queues.jobs.Descend(jobRow{Job{Offset: math.MaxInt64}, queue}, func(r jobRow) bool {
		if r.queue == queue {
			end = r.Offset + 1
		}
		return false
	})
	return end
}

// Record returns an entry; ok is false if there is none.
func (w Windows) Record(id GroupID, offset log.Offset) (Record, bool) {
	j, ok := w.state.queues.job(w.state.queues.find(id).number, JobID{Offset: offset})
	return j.record(), ok
}

// Bounds returns the first offset that a queue has not finished, and the first offset that it has never leased.
func (w Windows) Bounds(id GroupID) (unfinished, next log.Offset) {
	if committed, ok := w.state.Groups().Committed(id); ok {
		unfinished = committed + 1
	}
	if p := w.state.partitions[id.PartitionID]; p != nil {
		unfinished = max(unfinished, p.First)
	}
	return unfinished, w.state.Queue(id).Next
}

// Fresh returns how many records before the offset end a queue can lease for the first time.
func (w Windows) Fresh(id GroupID, end log.Offset) int {
	unfinished, next := w.Bounds(id)
	v := w.state.Visibility(id.PartitionID, end)
	return int(max(0, min(v.CountVisible(next, v.Stable), QueueWindow-v.CountVisible(unfinished, next))))
}
