// Package repair finds damaged records on the disk of a node and replaces them by those of other nodes.
package repair

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"leat/cluster/fsm"
	"leat/cluster/state"
	"leat/internal/fault"
	"leat/log"
)

const (
	// fetchTimeout bounds a call to another node. A read waits for it.
	fetchTimeout = 5 * time.Second
	// retryEvery is the interval between two attempts to repair the same damage.
	retryEvery = time.Second
	// runBytes is the approximate size of the frames in one answer.
	runBytes = 4 << 20
)

// Others are the other nodes of the cluster.
type Others interface {
	// Names returns the names of the nodes, first those that have answered recently.
	Names() []string
	// Records calls the method Records of another node, which calls Shard.Records there.
	Records(ctx context.Context, node string, r *Range, a *Run) error
}

// Range is a request for the records of a partition from one offset to another. The names of the fields must not
// change, because nodes of different versions call each other.
type Range struct {
	Shard, Topic uint64
	Partition    int32
	From, To     int64
}

// Run is the answer to a Range: the stored frame with its first record, and some of the frames that follow.
type Run struct{ Frames []byte }

// Damage is a damaged part of a partition that could not be repaired yet.
type Damage struct {
	ID state.PartitionID
	log.Damage

	tried  time.Time
	logged bool
}

// Shard repairs the files of one shard. It implements fsm.Repairer.
type Shard struct {
	life    context.Context // limits calls to other nodes; reads of a partition have no context of their own
	id      uint64
	others  Others // nil for a single node
	logger  *slog.Logger
	machine *fsm.Machine

	mu       sync.Mutex // guards the fields below
	damaged  []Damage
	repaired int
}

// New returns a Shard. Its calls to other nodes end with life. Call Use before the shard is read.
func New(life context.Context, id uint64, others Others, logger *slog.Logger) *Shard {
	return &Shard{life: life, id: id, others: others, logger: logger.With("shard", id)}
}

// Use sets the state machine of the shard.
func (s *Shard) Use(m *fsm.Machine) { s.machine = m }

// Damaged returns the damage that could not be repaired yet, and the number of repairs since the start.
func (s *Shard) Damaged() (damaged []Damage, repaired int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.damaged), s.repaired
}

// IsDamaged reports whether there is damage that could not be repaired yet. Then another node should lead the shard.
func (s *Shard) IsDamaged() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.damaged) > 0
}

// CheckBackup returns an error if a backup made from the snapshot would include damaged records.
func (s *Shard) CheckBackup(snapshot *fsm.Snapshot) error {
	damaged, _ := s.Damaged()
	for i := range damaged {
		if d := &damaged[i]; snapshot.HasBefore(d.ID, d.To) {
			return fault.New(fault.Corrupt, "corrupt_record",
				"%s, byte %d: the records %d to %d are damaged, and no other node has them: a backup would lack them",
				d.File, d.Pos, d.From, d.To-1).With("file", d.File).With("byte_offset", d.Pos)
		}
	}
	return nil
}

var errNoCopy = errors.New("no other node has the records")

// Repair implements fsm.Repairer.
func (s *Shard) Repair(id state.PartitionID, d log.Damage, fill func([]byte) error) error {
	if !s.begin(id, &d) {
		return s.pending(&d, errNoCopy)
	}
	// Make a checkpoint first. After a power cut, the entries after the checkpoint are applied again, and their frames are
	// recognized by raft index. The frames of another node may have different indexes.
	err, node := error(errNoCopy), ""
	if s.others != nil {
		err = s.machine.Sync()
	}
	if err == nil {
		err = s.fetch(id, d.From, d.To, func(from string, frames []byte) error {
			node = from
			return fill(frames)
		})
	}
	s.end(id, &d, node, err)
	return s.pending(&d, err)
}

// pending returns the error for a read of damaged records. While there are other nodes, the read may succeed later.
func (s *Shard) pending(d *log.Damage, err error) error {
	if err == nil || s.others == nil {
		return err
	}
	return fault.New(fault.Unavailable, "not_ready",
		"records %d to %d are damaged in %s, byte %d, and no other node has sent them yet", d.From, d.To-1, d.File, d.Pos)
}

// begin records damage and reports whether it is time for an attempt to repair it.
func (s *Shard) begin(id state.PartitionID, d *log.Damage) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.damaged {
		if known := &s.damaged[i]; known.is(id, d) {
			if d.To > known.To { // a read further on has found more damage in the same segment
				known.Damage = *d
			}
			due := time.Since(known.tried) >= retryEvery
			if due {
				known.tried = time.Now()
			}
			return due
		}
	}
	s.damaged = append(s.damaged, Damage{ID: id, Damage: *d, tried: time.Now()})
	return true
}

func (k *Damage) is(id state.PartitionID, d *log.Damage) bool { return k.ID == id && k.From == d.From }

// end records the result of an attempt. It logs the first failure and the success.
func (s *Shard) end(id state.PartitionID, d *log.Damage, node string, err error) {
	s.mu.Lock()
	first := false
	if i := slices.IndexFunc(s.damaged, func(k Damage) bool { return k.is(id, d) }); i >= 0 {
		first, s.damaged[i].logged = !s.damaged[i].logged, true
		if err == nil {
			s.damaged = slices.Delete(s.damaged, i, i+1)
		}
	}
	if err == nil {
		s.repaired++
	}
	s.mu.Unlock()
	about := s.logger.With("file", d.File, "byte", d.Pos, "first_offset", int64(d.From), "next_offset", int64(d.To))
	switch {
	case err == nil:
		about.Warn("damaged records were replaced by those of another node: check the disk", "node", node)
	case first:
		about.Error("records are damaged and could not be repaired yet", "error", err)
	}
}

// fetch calls use with the records of other nodes until it succeeds.
func (s *Shard) fetch(id state.PartitionID, from, to log.Offset, use func(node string, frames []byte) error) error {
	var err error
	for _, node := range s.others.Names() {
		frames, failed := s.fetchFrom(node, id, from, to)
		if failed == nil {
			failed = use(node, frames)
		}
		if failed == nil {
			return nil
		}
		err = cmp.Or(err, failed)
	}
	return cmp.Or(err, errNoCopy)
}

func (s *Shard) fetchFrom(node string, id state.PartitionID, from, to log.Offset) (frames []byte, err error) {
	for from < to {
		ctx, cancel := context.WithTimeout(s.life, fetchTimeout)
		var a Run
		r := Range{Shard: s.id, Topic: id.Topic, Partition: id.Partition, From: int64(from), To: int64(to)}
		err := s.others.Records(ctx, node, &r, &a)
		cancel()
		if err != nil {
			return nil, err
		}
		run, err := log.StoredFrames(a.Frames, from)
		if err != nil {
			return nil, err
		}
		if run.Next() <= from {
			return nil, fault.New(fault.Unavailable, "not_ready", "node %q has no record %d yet", node, from)
		}
		frames, from = append(frames, a.Frames...), run.Next()
	}
	return frames, nil
}

// Fetch implements fsm.Repairer.
func (s *Shard) Fetch(id state.PartitionID, from, to log.Offset) (frames []byte, err error) {
	if s.others == nil {
		return nil, errNoCopy
	}
	err = s.fetch(id, from, to, func(_ string, found []byte) error {
		frames = found
		return nil
	})
	return frames, err
}

// Restored implements fsm.Repairer.
func (s *Shard) Restored(what string) {
	s.mu.Lock()
	s.repaired++
	s.mu.Unlock()
	s.logger.Warn("a damaged file was restored: check the disk", "damage", what)
}

// NotSent implements fsm.Repairer.
func (s *Shard) NotSent(err error) {
	s.logger.Warn("a snapshot for another node was not sent", "error", err)
}

// Records returns records for another node. It does not repair them if they are damaged here too.
func (s *Shard) Records(r *Range, a *Run) error {
	p, err := s.machine.Store().Partition(state.PartitionID{Topic: r.Topic, Partition: r.Partition})
	if err != nil || p == nil {
		return cmp.Or(err, errNoCopy)
	}
	for from := log.Offset(r.From); from < log.Offset(r.To) && len(a.Frames) < runBytes; {
		frames, err := p.ReadStored(from, runBytes/4, nil)
		if err != nil || frames.Empty() {
			return err
		}
		a.Frames, from = append(a.Frames, frames.Stored()...), frames.Next()
	}
	return nil
}
