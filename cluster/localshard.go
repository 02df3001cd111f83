package cluster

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

// localShard is a shard of which this node keeps a replica. It has the parts that only exist in that case, so code that
// needs them does not compile with a shard that may be absent. Get one from shards.here, shards.findHere or
// shard.local.
//
// Code that serves clients has to work for any shard: it reads through shard.contents and writes through the router.
type localShard struct {
	*shard
	machine  *fsm.Machine
	repairs  *repair.Shard
	payloads *payloads.Files
	received atomic.Int64 // bytes of entries, see buffers.drain
	stalled  atomic.Bool  // see buffers.acceptsEntries
}

// local returns the shard with its replica, nil if this node keeps none.
func (s *shard) local() *localShard { return s.kept }

// reclaim frees the disk space of trimmed records. Only whole segments are removed, see log.Partition.DropTrimmed.
func (s *localShard) reclaim() error {
	if err := s.machine.Sync(); err != nil && !s.store.Closed() {
		return fault.New(fault.Internal, "internal", "free what was deleted: %w", err)
	}
	return nil
}

// cut makes a snapshot of the replica of this node once it has applied an entry.
func (s *localShard) cut(ctx context.Context, index uint64) (backup.Cut, error) {
	if !s.store.AwaitApplied(ctx, index) {
		return nil, raftfault.NoQuorum(raftfault.ErrUnsteady)
	}
	cut, err := s.machine.Cut()
	if err != nil {
		return nil, err
	}
	if err := s.repairs.CheckBackup(cut); err != nil {
		cut.Release()
		return nil, err
	}
	return cut, nil
}
