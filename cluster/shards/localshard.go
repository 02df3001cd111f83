package shards

import (
	"context"
	"sync/atomic"

	"leat/cluster/backup"
	"leat/cluster/fsm"
	"leat/cluster/internal/raftfault"
	"leat/cluster/payloads"
	"leat/cluster/repair"
	"leat/internal/fault"
)

// Local is a shard of which this node keeps a replica. It has the parts that only exist in that case, so code that
// needs them does not compile with a shard that may be absent. Get one from shards.here, shards.FindLocal or
// shard.local.
//
// Code that serves clients has to work for any shard: it reads through shard.contents and writes through the router.
type Local struct {
	*Shard
	Machine  *fsm.Machine
	Repairs  *repair.Shard
	Payloads *payloads.Files
	received atomic.Int64 // bytes of entries, see buffers.drain
	stalled  atomic.Bool  // see buffers.AcceptsEntries
}

// Local returns the shard with its replica, nil if this node keeps none.
func (s *Shard) Local() *Local { return s.local }

// Reclaim frees the disk space of trimmed records. Only whole segments are removed, see log.Partition.DropTrimmed.
func (s *Local) Reclaim() error {
	if err := s.Machine.Sync(); err != nil && !s.Store.Closed() {
		return fault.New(fault.Internal, "internal", "free what was deleted: %w", err)
	}
	return nil
}

// Cut makes a snapshot of the replica of this node once it has applied an entry.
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
