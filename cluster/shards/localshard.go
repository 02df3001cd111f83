package shards

import (
	"context"
	"sync/atomic"

	"leat/cluster/backup"
	"leat/cluster/fsm"
	"leat/cluster/internal/raftfault"
	"leat/cluster/payloadrepair"
	"leat/cluster/repair"
	"leat/internal/fault"
)

// Local is a shard of which this node has a replica. It is a separate type so that code that needs a replica cannot be
// given a shard without one. Get a Local from Set.Locals, Set.FindLocal or Shard.Local.
//
// Code that serves clients has to work for any shard: it reads through Shard.Reader and writes through package routing.
type Local struct {
	*Shard
	Machine  *fsm.Machine
	Repairs  *repair.Shard
	Payloads *payloadrepair.Files
	Reached  uint64       // the result of Machine.Load
	received atomic.Int64 // bytes of raft entries received since Buffers.Drain last waited for them to be applied
	stalled  atomic.Bool  // whether the last wait for buffer space timed out; see Buffers.AcceptsEntries
}

// Local returns the shard together with its local replica, or nil if this node has no replica of it.
func (s *Shard) Local() *Local { return s.local }

// Reclaim frees the disk space of trimmed records. Only whole segments are removed, see log.Partition.DropTrimmed.
func (s *Local) Reclaim() error {
	if err := s.Machine.Sync(); err != nil && !s.Store.Closed() {
		return fault.New(fault.Internal, "internal", "free what was deleted: %w", err)
	}
	return nil
}

// Cut waits until the replica has applied the raft entry at index, and then takes a snapshot of the shard for a backup.
func (s *Local) Cut(ctx context.Context, index uint64) (backup.Cut, error) {
	if !s.Store.AwaitApplied(ctx, index) {
		return nil, raftfault.NoQuorum(raftfault.ErrUnsteady)
	}
	cut, err := s.Machine.Cut()
	if err != nil {
		return nil, err
	}
	if err := s.Repairs.CheckBackup(cut); err != nil {
		cut.Release()
		return nil, err
	}
	return cut, nil
}
