package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"github.com/lni/dragonboat/v4"

	"leat/cluster/control"
	"leat/cluster/fsm"
	"leat/cluster/host"
	"leat/cluster/members"
	"leat/cluster/shards"
	"leat/log/bus"
)

// followMembers applies changes of the member list until ctx ends: it opens and removes replicas of data shards.
func (n *Node) followMembers(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	var cleaned bool
	open := func(m *members.View) {
		err := n.reconcileReplicas(ctx, m, &running)
		if err == nil && !cleaned {
			err, cleaned = n.removeLeftovers(), true
		}
		if err != nil && ctx.Err() == nil {
			n.life.Fail(err)
		}
	}
	polled := func() {
		n.compareClocks()
		n.shards.UpdateRoundTrips()
		n.comparison.Check(ctx)
	}
	n.peers.Follow(ctx, open, polled, n.life.Fail)
}

// reconcileReplicas opens the replicas that the member list assigns to this node, and deletes the data of those that
// were removed from their shards. It starts goroutines in running, which end with ctx.
func (n *Node) reconcileReplicas(ctx context.Context, m *members.View, running *sync.WaitGroup) error {
	for len(n.shards.Data()) < n.shards.InitialCount+len(m.Shards) {
		n.shards.Add(n.absentShard(bus.MetaShard + uint64(len(n.shards.All()))))
	}
	for i, s := range n.shards.Data() {
		replica, keeps := m.ReplicaOf(s.Self, i)
		switch {
		case s.IsLocal() && replica != s.ReplicaID:
			if s.Leads() {
				continue // keep the replica until another node has taken over the leadership
			}
			s.Reader.SetLacking(true)
			// Delete the data only after raft has removed the replica from its group. That is certain if raft has
			// closed the state machine, if the leader reports that the group matches the member list, or if the list
			// already assigns this node a new replica of the shard.
			if !keeps && !s.Store.Closed() && !n.peers.HasSettled(s.ID, m.Version) {
				continue
			}
			n.shards.Put(n.absentShard(s.ID))
			if err := n.removeReplica(ctx, s.Local()); err != nil && ctx.Err() == nil {
				n.config.Logger.Warn("what is left of a shard is removed at the next start", "shard", s.ID, "error", err)
			}
		case keeps && !s.IsLocal():
			s, err := n.openShard(&m.List, s.ID)
			if err != nil {
				return err
			}
			if _, err := s.Local().Machine.Open(nil); err != nil {
				return err
			}
			s.AddedLive = true
			s.UseHost(n.host)
			n.shards.Put(s)
			running.Go(func() { n.runShard(ctx, s) })
			running.Go(func() {
				if err := n.awaitLeader(ctx, s); err != nil && ctx.Err() == nil {
					n.config.Logger.Error("a new replica cannot catch up", "shard", s.ID, "error", err)
				}
			})
			// An old copy of the data directory may be from before this node first opened the replica.
			if err := n.guard.BeginProbation(s.Local()); err != nil {
				return err
			}
			if err := n.startShard(s.Local(), m.Shards); err != nil {
				return err
			}
			n.config.Logger.Info("this node keeps another shard", "shard", s.ID)
		}
	}
	return nil
}

// openDepartingReplicas opens the replicas that are in this node's raft log but not in the member list. Each is a voter
// until raft has removed it from its group, so only reconcileReplicas may delete it. Its state is intact, because
// removeReplica deletes the raft log first.
func (n *Node) openDepartingReplicas() error {
	stored, err := n.raftLog.DB().ListNodeInfo()
	if err != nil {
		return err
	}
	for _, r := range stored {
		if s := n.shards.Find(r.ShardID); s == nil || s.IsLocal() {
			continue
		}
		s, err := n.openReplica(r.ShardID, r.ReplicaID)
		if err != nil {
			return err
		}
		n.shards.Put(s)
	}
	return nil
}

// removeReplica removes the data of a replica that raft has removed from its shard.
func (n *Node) removeReplica(ctx context.Context, s *shards.Local) error {
	ctx, cancel := context.WithTimeout(ctx, control.ChangeTimeout)
	defer cancel()
	n.peers.Network.RefuseSnapshots(s.ID)
	if err := n.host.StopReplica(s.ID, s.ReplicaID); err != nil && !errors.Is(err, dragonboat.ErrShardNotFound) {
		return fmt.Errorf("stop the replica of shard %d: %w", s.ID, host.RequestError(err))
	}
	if err := n.host.SyncRemoveData(ctx, s.ID, s.ReplicaID); err != nil {
		return fmt.Errorf("remove the raft log of shard %d: %w", s.ID, host.RequestError(err))
	}
	s.Machine.AfterSnapshots(func() { // a backup may still read the files
		if err := s.Machine.Remove(); err != nil {
			n.config.Logger.Warn("what is left of a shard is removed at the next start", "shard", s.ID, "error", err)
		}
	})
	n.config.Logger.Info("this node has given up a shard", "shard", s.ID)
	return nil
}

// removeLeftovers deletes the remaining files of removed replicas, whose deletion a crash may have interrupted.
func (n *Node) removeLeftovers() error {
	stored, err := n.raftLog.DB().ListNodeInfo()
	if err != nil {
		return err
	}
	kept := make(map[string]bool)
	for _, s := range n.shards.Locals() {
		kept[filepath.Base(n.replicaDir(s.ID, s.ReplicaID))] = true
	}
	for _, r := range stored {
		if s := n.shards.FindLocal(r.ShardID); s != nil && s.ReplicaID == r.ReplicaID {
			continue
		}
		if err := n.host.RemoveData(r.ShardID, r.ReplicaID); err != nil {
			return fmt.Errorf("remove the raft log of shard %d: %w", r.ShardID, err)
		}
	}
	names, err := n.files.List(filepath.Join(n.config.Dir, "shards"))
	for _, name := range names {
		if kept[name] {
			continue
		}
		dir := filepath.Join(n.config.Dir, "shards", name)
		if err := fsm.New(fsm.Config{Dir: dir, FS: n.files}).Remove(); err != nil { // no replica opens it again
			n.config.Logger.Warn("what is left of a shard cannot be removed: delete it by hand", "dir", dir, "error", err)
		}
	}
	return err
}
