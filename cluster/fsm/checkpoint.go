package fsm

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"leat/cluster/internal/durable"
	"leat/cluster/internal/raftfault"
	"leat/cluster/state"
	"leat/internal/iolock"
	"leat/log"
)

// checkpointer writes the checkpoints of a shard, and then removes the files that are no longer needed at a start.
type checkpointer struct {
	dir    *directory
	store  *Store
	images *images

	mu     iolock.Mutex                        // one checkpoint at a time
	points map[state.PartitionID]log.SyncPoint // of the last one

	syncs atomic.Int64 // see Machine.PartitionSyncs
}

// cut is a consistent cut of a shard that is not durable yet.
type cut struct {
	checkpoint
	logs     map[state.PartitionID]*log.Partition
	first    map[state.PartitionID]log.Offset
	stable   map[state.PartitionID]log.Offset
	dropped  []state.PartitionID
	stateLog *log.Partition
}

// cut returns a consistent cut of the shard. The caller holds Machine.writer, so that no Update is running.
func (c *checkpointer) cut() *cut {
	s := c.store
	s.mu.RLock()
	defer s.mu.RUnlock()
	now := &cut{
		checkpoint: checkpoint{index: s.Applied(), image: c.images.current()},
		logs:       make(map[state.PartitionID]*log.Partition, len(s.logs)),
		first:      make(map[state.PartitionID]log.Offset, len(s.logs)),
		stable:     make(map[state.PartitionID]log.Offset, len(s.logs)),
		dropped:    slices.Clone(s.dropped),
		stateLog:   s.stateLog,
	}
	if s.stateLog != nil {
		// Not a later position: Open truncates the state log here.
		now.stateSync = s.stateLog.End()
	}
	for id, p := range s.logs {
		now.logs[id], now.first[id] = p, s.state.Partition(id).Local()
		now.stable[id] = s.state.Visibility(id, math.MaxInt64).Stable
	}
	return now
}

// save makes a cut durable and removes the files that are no longer needed. The files are synced after the cut and may
// have newer data, which is recognized by its raft index. The caller holds mu.
func (c *checkpointer) save(now *cut) error {
	if now.stateLog == nil && c.store.Closed() {
		return raftfault.ShuttingDown()
	}
	if now.stateLog == nil {
		return nil // the Machine is not open yet, or it is restoring a snapshot, which ends with a checkpoint
	}
	if c.store.Status().Checkpointed > now.index {
		return nil // a later cut has already been saved, and files that this one needs may have been removed
	}
	if _, err := now.stateLog.Sync(); err != nil {
		return err
	}
	if err := c.syncPartitions(now); err != nil {
		return err
	}
	c.countSyncs(now)
	if err := durable.WriteTwice(c.dir.fs, c.dir.checkpoint(), now.encode()); err != nil {
		return err
	}
	return c.removeObsolete(now)
}

// parallelSyncs is how many partitions are synced concurrently. A disk takes about as long for this many as for one.
const parallelSyncs = 8

func (c *checkpointer) syncPartitions(now *cut) error {
	var (
		mu    sync.Mutex
		syncs errgroup.Group
	)
	syncs.SetLimit(parallelSyncs)
	for id, p := range now.logs {
		syncs.Go(func() error {
			point, err := p.Sync()
			if err != nil {
				if current, closed := c.store.Partition(id); current != p && closed == nil {
					return nil // dropped after the cut
				}
				return fmt.Errorf("sync partition %v: %w", id, err)
			}
			mu.Lock()
			defer mu.Unlock()
			now.partitions = append(now.partitions, partitionSync{id: id, point: point})
			return nil
		})
	}
	return syncs.Wait()
}

// countSyncs counts the partitions that have changed since the last checkpoint. Syncing any other one costs nothing.
func (c *checkpointer) countSyncs(now *cut) {
	points := make(map[state.PartitionID]log.SyncPoint, len(now.partitions))
	for _, p := range now.partitions {
		if before, known := c.points[p.id]; known && before != p.point {
			c.syncs.Add(1)
		}
		points[p.id] = p.point
	}
	c.points = points
}

// removeObsolete removes the files that are no longer needed after the checkpoint now. While a snapshot is being
// streamed, it keeps the files of partitions.
func (c *checkpointer) removeObsolete(now *cut) error {
	s := c.store
	s.mu.Lock()
	s.checkpointed, s.settled = now.index, make(map[state.PartitionID]log.Offset, len(now.partitions))
	for _, p := range now.partitions {
		s.settled[p.id] = min(p.point.Segment, now.stable[p.id])
	}
	streaming := len(s.snapshots) > 0
	s.obsolete = streaming
	if !streaming {
		s.dropped = slices.DeleteFunc(s.dropped, func(id state.PartitionID) bool { return slices.Contains(now.dropped, id) })
	}
	s.mu.Unlock()
	if err := c.images.nameInCheckpoint(now.image.index); err != nil {
		return err
	}
	if streaming {
		return nil
	}
	if c.dir.retirements > 0 {
		if err := c.dir.removeRetired(); err != nil {
			return err
		}
	}
	if err := c.dir.removeFormer(now.index); err != nil {
		return err
	}
	for _, id := range now.dropped {
		if err := c.removePartition(id); err != nil {
			return err
		}
	}
	for id, p := range now.logs {
		if now.first[id] == 0 {
			continue
		}
		// Records that were trimmed after the cut are still needed if entries are applied again.
		if _, err := p.DropTrimmed(now.first[id]); err != nil {
			if current, _ := s.Partition(id); current == p {
				return err
			}
		}
	}
	now.stateLog.Trim(now.image.next)
	_, err := now.stateLog.DropTrimmed(now.image.next)
	return err
}

// removePartition removes the files of a dropped partition, unless the partition has been opened again since the cut.
func (c *checkpointer) removePartition(id state.PartitionID) error {
	c.dir.mu.Lock()
	defer c.dir.mu.Unlock()
	if c.store.HasPartition(id) {
		return nil
	}
	return log.Remove(c.dir.fs, c.dir.partition(id))
}
