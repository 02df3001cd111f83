package cluster

import (
	"leat/cluster/fsm"
	"leat/cluster/members"
	"leat/cluster/membership"
	"leat/log/bus"
)

// Members returns the nodes of the cluster as this node sees them, sorted by replica ID; none if it runs alone. It
// omits a member that is being replaced by a new one with the same name.
func (a *Admin) Members() []bus.Member {
	now := a.peers.Members()
	var all []bus.Member
	for _, m := range now.Members {
		if now.Node(m.ID).ReplicaID == m.ReplicaID {
			all = append(all, a.describeMember(&m))
		}
	}
	for _, s := range a.shards.All() {
		lags := a.peers.Lags(now, s.ID, s.Leader().ID, s.IsLocal())
		for i := range all {
			if lag, known := lags[all[i].ReplicaID]; known && all[i].Reachable {
				all[i].Lag[s.ID] = lag
			}
		}
	}
	return all
}

func (a *Admin) describeMember(m *membership.Member) bus.Member {
	out := bus.Member{
		ReplicaID: m.ReplicaID, ID: m.ID, URL: a.peers.URL(m.ReplicaID),
		RaftAddress: m.RaftAddress, Priority: m.Priority, State: m.State, Lag: make(map[uint64]int64),
	}
	out.Full = a.admitter.ReportsFull(m.ReplicaID)
	other := a.peers.Members().Others[m.ReplicaID]
	if other == nil {
		out.Reachable, out.Disk, out.Services, out.Obstacles = true, a.disk.State(), a.services, a.obstacles.List()
		out.Unserved = a.shards.Health.Unserved()
		return out
	}
	out.Diverged, out.Unserved = other.DivergedShards(), a.unservedBy(other)
	if status := other.Status(); status != nil {
		out.Reachable, out.Disk, out.Obstacles = true, status.Disk, status.Obstacles
	}
	out.Services = other.Services()
	return out
}

// Stand is the remote call with which other nodes poll this node's status, see package members. Its name is part of the
// protocol.
func (s *rpcService) Stand(_ int, status *members.Status) error {
	if !s.node.life.serving.Load() || s.node.life.stopping.Load() {
		return errNotServing
	}
	shards, space, peers := s.node.shards, s.node.disk, s.node.peers
	if shards.Health.DiskHangs() {
		return members.ErrDiskHangs
	}
	*status = members.Status{
		Applied: shards.Applied(), Digests: make(map[uint64][]fsm.Digest),
		Short:    space.Short(),
		Disk:     space.State(),
		Commands: s.node.version.Supported, ClusterVersion: s.node.version.Active(),
		Services: s.node.config.Services, Replicas: s.node.config.Replicas,
		Arriving: s.node.Filler.progress.Left(), Obstacles: s.node.obstacles.List(), Backups: s.node.backups.inProgress(),
		Follows: make(map[uint64]members.Leader), Led: make(map[uint64]members.LedShard),
		Refusing: s.node.intake.LacksDisk(), ProposesID: peers.Identity.PublicID != "",
		Memory: s.node.admitter.ReportMemory(), Links: peers.Links.Report(),
	}
	status.SetClocks(s.node.Clock.Report())
	status.Memory.Refusing = s.node.intake.LacksMemory()
	status.Unserved = shards.Health.Unserved()
	s.node.Tier.Report(status)
	status.FullPeers = s.node.admitter.FullPeers()
	status.Numbers, status.Sizes = make(map[uint64]uint64), make(map[uint64]int64)
	status.Leads, status.Settled = make(map[uint64]uint64), make(map[uint64]uint64)
	status.Progress = make(map[uint64]membership.Progress)
	for _, shard := range shards.Locals() {
		if shard.CaughtUp.Load() {
			term := s.node.raftLog.DB().DurableTerm(shard.ID, shard.ReplicaID)
			status.Progress[shard.ID] = membership.Progress{Replica: shard.ReplicaID, Term: term, Index: shard.Store.Applied()}
		}
		if lead := shard.Leader(); lead.ID == shard.Self {
			status.Leads[shard.ID], status.Settled[shard.ID] = lead.Term, s.node.control.Settled(shard.ID)
			status.Sizes[shard.ID] = shard.Store.Moves().SizeBytes()
			own := shard.Store.Status()
			status.Led[shard.ID] = members.LedShard{
				Checkpointed: own.Checkpointed, DocBytes: own.DocBytes, Pinned: shard.IsPinned(),
				Lag: peers.Lags(peers.Members(), shard.ID, lead.ID, true),
			}
		} else {
			status.Follows[shard.ID] = members.Leader{Member: lead.ID, Term: lead.Term}
		}
		status.Digests[shard.ID], status.Numbers[shard.ID] = shard.Machine.Digests(), shard.ReplicaID
		if shard.Repairs.IsDamaged() {
			status.Damaged = append(status.Damaged, shard.ID)
		}
	}
	return nil
}

// unservedBy returns the shards that another member cannot serve, with the reasons. The caller must not change the
// result.
func (a *Admin) unservedBy(other *members.Remote) map[uint64]bus.Reason {
	if status := other.Status(); status != nil {
		return status.Unserved
	}
	if !other.HasHangingDisk() {
		return nil
	}
	reasons := make(map[uint64]bus.Reason)
	for _, s := range a.shards.All() {
		reasons[s.ID] = bus.DiskHangs
	}
	return reasons
}
