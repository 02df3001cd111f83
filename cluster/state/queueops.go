package state

import (
	"encoding/binary"
	"math"

	"leat/cluster/internal/wire"
	"leat/log"
	"leat/log/bus/work"
)

// SetCursor begins a queue in a partition, or changes its cursor. It converts a window, see Record.
type SetCursor struct {
	ID GroupID
	Cursor
}

// SetJob adds a job to a queue that has a cursor, or replaces it.
type SetJob struct {
	ID GroupID
	Job
}

// RemoveJob finishes a job. The next job of its key stops waiting.
type RemoveJob struct {
	ID  GroupID
	Job JobID
}

// Append implements Op.
func (o SetCursor) Append(dst []byte) []byte {
	dst = wire.AppendUint(wire.AppendUint(AppendGroupID(append(dst, tagCursor), o.ID), o.Next), o.Copies)
	return wire.AppendUint(wire.AppendUint(dst, o.Skipped), o.Unreported)
}

func readSetCursor(r *wire.Reader) SetCursor {
	return SetCursor{ReadGroupID(r), Cursor{log.Offset(r.Uint()), uint32(r.Uint()), r.Int(), r.Int()}}
}

// Apply implements Op.
func (o SetCursor) Apply(s *State) {
	q := s.queues.open(o.ID)
	if q.window {
		s.queues.removeIf(&q, math.MaxInt64, func(state JobState) bool { return state == finished })
	}
	q.Cursor, q.window = o.Cursor, false
	s.queues.all.Set(q)
}

// The bits that are stored with a JobState.
const (
	jobLast = 4 << iota
	jobDead
	jobKeyed
)

// Append implements Op.
func (o SetJob) Append(dst []byte) []byte {
	flags := byte(o.State)
	for i, set := range [...]bool{o.Last, o.Dead, o.Key != 0} {
		if set {
			flags |= jobLast << i
		}
	}
	dst = append(AppendJobID(AppendGroupID(append(dst, tagJob), o.ID), o.Job.ID()), flags)
	dst = wire.AppendUint(wire.AppendUint(wire.AppendUint(dst, o.DueMs), o.Attempt), o.Lease)
	if o.Key != 0 {
		dst = binary.LittleEndian.AppendUint64(dst, o.Key)
	}
	if o.Copy > 0 {
		dst = AppendLetter(dst, o.Letter)
	}
	return dst
}

func readSetJob(r *wire.Reader) SetJob {
	o := SetJob{ID: ReadGroupID(r)}
	id, flags := ReadJobID(r), r.Byte()
	o.Job = Job{
		Offset: id.Offset, Copy: id.Copy, DueMs: r.Int(), Attempt: int32(r.Uint()), Lease: uint32(r.Uint()),
		State: JobState(flags % jobLast), Last: flags&jobLast != 0, Dead: flags&jobDead != 0,
	}
	if flags&jobKeyed != 0 {
		var key [8]byte
		copy(key[:], r.Take(8))
		o.Key = binary.LittleEndian.Uint64(key[:])
	}
	if o.Copy > 0 {
		o.Letter = ReadLetter(r)
	}
	return o
}

// Apply implements Op.
func (o SetJob) Apply(s *State) {
	q := s.queues.open(o.ID)
	s.queues.set(&q, o.Job)
	s.queues.all.Set(q)
}

// Append implements Op.
func (o RemoveJob) Append(dst []byte) []byte {
	return AppendJobID(AppendGroupID(append(dst, tagRemoveJob), o.ID), o.Job)
}

// Apply implements Op.
func (o RemoveJob) Apply(s *State) {
	if q := s.queues.find(o.ID); q.number != 0 {
		s.queues.remove(&q, o.Job)
		s.queues.all.Set(q)
	}
}

// skipDeleted counts the unfinished jobs of a partition whose records are about to be deleted, and removes them. A
// leased job stays, because its worker has the record.
func (s *State) skipDeleted(id PartitionID, first log.Offset) {
	var all []queueRow
	for q := range s.queues.from(GroupID{PartitionID: id}) {
		if q.id.PartitionID != id {
			break
		}
		if !q.window {
			all = append(all, q)
		}
	}
	for _, q := range all {
		next := s.Queue(q.id).Next
		lost := s.Visibility(id, first).CountVisible(next, first) +
			s.queues.removeIf(&q, first, func(state JobState) bool { return state != Leased })
		q.Next, q.Skipped, q.Unreported = max(next, first), q.Skipped+lost, q.Unreported+lost
		s.queues.all.Set(q)
	}
}

// image encodes the queues of the wanted partitions. They have to follow the commits, which remove jobs.
func (qs *queues) image(w *imageWriter, wanted func(PartitionID) bool) {
	qs.all.Scan(func(q queueRow) bool {
		if !wanted(q.id.PartitionID) {
			return true
		}
		if !q.window {
			w.piece = SetCursor{q.id, q.Cursor}.Append(w.piece)
		}
		for j := range qs.jobsFrom(q.number, JobID{}) {
			if q.window {
				w.piece = Lease{q.id, j.record()}.Append(w.piece)
			} else {
				w.piece = SetJob{q.id, j}.Append(w.piece)
			}
			if !w.full() {
				return false
			}
		}
		return w.full()
	})
}

// AppendJobID appends the offset and the copy of a job.
func AppendJobID(dst []byte, id JobID) []byte {
	return wire.AppendUint(wire.AppendUint(dst, id.Offset), id.Copy)
}

// ReadJobID reads what AppendJobID has appended.
func ReadJobID(r *wire.Reader) JobID { return JobID{log.Offset(r.Uint()), uint32(r.Uint())} }

// AppendLetter appends the topic, partition and offset of a dead letter.
func AppendLetter(dst []byte, l work.Letter) []byte {
	return wire.AppendUint(AppendPartitionID(dst, PartitionID{l.Topic, l.Partition}), l.Offset)
}

// ReadLetter reads what AppendLetter has appended.
func ReadLetter(r *wire.Reader) work.Letter {
	return work.Letter{Topic: r.Uint(), Partition: int32(r.Uint()), Offset: log.Offset(r.Uint())}
}
