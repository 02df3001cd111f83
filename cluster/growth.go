package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"

	"leat/cluster/host"
	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/cluster/proposal"
	"leat/internal/fault"
	"leat/log/bus"
)

// AddShards adds data shards to the running cluster until there is one for each node with the highest priority, so that
// each of them can lead one. It returns the number of data shards. After the call, a share of the partitions,
// namespaces and queries moves to each new one. Then it also gets its share of new ones.
//
// Errors: Conflict "not_clustered", "membership_changing"; Unavailable "not_ready" if a node has an older version or
// has not been reached; those of a write.
func (a *Admin) AddShards(ctx context.Context) (dataShards int, err error) {
	if err := a.commands.everywhere(ctx, proposal.KindSwitch); err != nil {
		return 0, err
	}
	l, err := a.changeList(ctx, func(l *members) (changed bool, err error) {
		if other := a.blocksAdding(l, ""); other != nil {
			return false, errChanging(other)
		}
		spread := a.place(l)
		return a.peers.grow(&l.List) || spread, nil
	})
	if err != nil {
		return 0, err
	}
	dataShards = a.shards.named + len(l.Shards)
	for len(a.peers.openShards()) < dataShards {
		select {
		case <-time.After(retryEvery):
		case <-ctx.Done():
			return 0, fault.New(fault.Unavailable, "not_ready", "The nodes are still opening the new shards")
		}
	}
	return dataShards, nil
}

// place begins to distribute the data shards if there are more members than a shard needs, and reports whether it did.
// Before that, every member keeps everything.
func (a *Admin) place(l *members) bool {
	if l.Placements != nil || len(l.Members) <= a.peers.replicas() {
		return false
	}
	l.Place(len(a.shards.data()))
	return true
}

// grow adds to the list the data shards that it lacks, and reports whether there were any.
func (p *peers) grow(l *membership.List) bool {
	var nodes []membership.Node
	for _, m := range l.Voting() {
		nodes = append(nodes, membership.Node{Priority: m.Priority})
	}
	lacking := min(withTopPriority(nodes), maxDataShards) - p.shards.named - len(l.Shards)
	for range lacking {
		l.AddShard(p.beginners(l))
	}
	return lacking > 0
}

// beginners returns the replicas with which a new shard begins: on the members that keep the fewest, so that none has
// to be copied afterwards.
func (p *peers) beginners(l *membership.List) (first []membership.Replica) {
	all := l.Voting()
	if l.Placements != nil {
		m, load := p.members(), make(map[uint64]int)
		for _, replica := range slices.Concat(l.Placements...) {
			load[peer.MemberOf(replica.ReplicaID)]++
		}
		for _, one := range all {
			switch {
			case !p.reaches(m, one.ReplicaID):
				load[one.ReplicaID] += 2 * maxDataShards
			case p.room(m, one.ReplicaID) == 0:
				load[one.ReplicaID] += maxDataShards
			}
		}
		slices.SortStableFunc(all, func(a, b membership.Member) int { return load[a.ReplicaID] - load[b.ReplicaID] })
		all = all[:min(len(all), p.replicas())]
	}
	for _, m := range all {
		first = append(first, membership.Replica{ID: m.ID, ReplicaID: m.ReplicaID})
	}
	return first
}

// sizeOf returns the bytes of a replica of a shard, by the last status of its leader if this node keeps none.
func (p *peers) sizeOf(s *shard) int64 {
	if s.isHere() {
		return s.store.Moves().SizeBytes()
	}
	if status := p.leaderStatus(s); status != nil {
		return status.Sizes[s.id]
	}
	return 0
}

// usableShards returns the open data shards that accept new topics and queries. An added shard does so once its
// share of the existing ones has moved to it. Shards that are down are left out, unless all of them are.
func (p *peers) usableShards() []*shard {
	usable := slices.DeleteFunc(p.openShards(), p.isFilling)
	if up := slices.DeleteFunc(slices.Clone(usable), (*shard).isDown); len(up) > 0 {
		return up
	}
	return usable
}

// isFilling reports whether an added shard still has to get its share of what exists.
func (p *peers) isFilling(s *shard) bool {
	i, added := p.shards.added(s), p.members().Shards
	return i >= 0 && i < len(added) && added[i].Filling
}

// added returns which of the shards that were added to the running cluster s is, from 0 on. Others have a negative
// number.
func (s *shards) added(one *shard) int { return int(one.id) - int(firstDataShard) - s.named }

// openShards returns the data shards that have a leader and that no reachable node still has to open.
func (p *peers) openShards() []*shard {
	m := p.members()
	return slices.DeleteFunc(slices.Clone(p.shards.data()), func(s *shard) bool {
		if p.shards.added(s) < 0 {
			return false
		}
		for _, other := range m.others {
			if status := other.status.Load(); status != nil && m.keeps(other.ReplicaID, s.id) {
				if _, open := status.Applied[s.id]; !open {
					return true
				}
			}
		}
		return s.leader.Load().id == 0
	})
}

// followMembers applies changes of the member list until ctx ends: it opens and removes replicas of data shards.
func (n *Node) followMembers(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	var cleaned bool
	open := func(m *members) {
		err := n.keepShards(ctx, m, &running)
		if err == nil && !cleaned {
			err, cleaned = n.removeLeftovers(), true
		}
		if err != nil && ctx.Err() == nil {
			n.life.fail(err)
		}
	}
	polled := func() {
		for _, s := range n.shards.all() {
			s.clock.CatchUp()
		}
		n.comparison.check()
	}
	n.peers.follow(ctx, open, polled, n.life.fail)
}

// keepShards opens the replicas that this node is to keep according to the list, and removes the data of those that
// were removed from their shards. It starts tasks in running, which end with ctx.
func (n *Node) keepShards(ctx context.Context, m *members, running *sync.WaitGroup) error {
	for len(n.shards.data()) < n.shards.named+len(m.Shards) {
		n.shards.add(n.absentShard(bus.MetaShard + uint64(len(n.shards.all()))))
	}
	for i, s := range n.shards.data() {
		replica, keeps := m.ReplicaOf(s.self, i)
		switch {
		case s.isHere() && replica != s.replica:
			if s.leads() {
				continue // another node has to lead first
			}
			s.contents.SetLacking(true)
			// Raft closes the state machine of a removed replica, unless it has not learnt of its removal. The list
			// gives a member a new replica only after the old one has been removed.
			if !keeps && !s.store.Closed() && !n.peers.hasSettled(s.id, m.version) {
				continue
			}
			n.shards.put(n.absentShard(s.id))
			if err := n.removeReplica(ctx, s.kept); err != nil && ctx.Err() == nil {
				n.config.Logger.Warn("what is left of a shard is removed at the next start", "shard", s.id, "error", err)
			}
		case keeps && !s.isHere():
			s, err := n.openShard(&m.List, s.id)
			if err != nil {
				return err
			}
			s.use(n.host)
			n.shards.put(s)
			for _, task := range append(n.tasksOf(s), func(ctx context.Context) { _ = n.awaitLeader(ctx, s) }) {
				running.Go(func() { task(ctx) })
			}
			if err := n.startShard(s.kept, m.Shards); err != nil {
				return err
			}
			n.config.Logger.Info("this node keeps another shard", "shard", s.id)
		}
	}
	return nil
}

// removeReplica removes the data of a replica that raft has removed from its shard.
func (n *Node) removeReplica(ctx context.Context, s *localShard) error {
	ctx, cancel := context.WithTimeout(ctx, reconfigureTimeout)
	defer cancel()
	if err := n.host.StopReplica(s.id, s.replica); err != nil && !errors.Is(err, dragonboat.ErrShardNotFound) {
		return fmt.Errorf("stop the replica of shard %d: %w", s.id, host.RequestError(err))
	}
	if err := n.host.SyncRemoveData(ctx, s.id, s.replica); err != nil {
		return fmt.Errorf("remove the raft log of shard %d: %w", s.id, host.RequestError(err))
	}
	s.machine.AfterSnapshots(func() { // a backup may still read the files
		if err := s.machine.Remove(); err != nil {
			n.config.Logger.Warn("what is left of a shard is removed at the next start", "shard", s.id, "error", err)
		}
	})
	n.config.Logger.Info("this node has given up a shard", "shard", s.id)
	return nil
}
