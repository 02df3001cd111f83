package cluster

import (
	"context"

	"golang.org/x/sync/singleflight"

	"leat/cluster/admission"
	"leat/cluster/control"
	"leat/cluster/disk"
	"leat/cluster/host"
	"leat/cluster/members"
	"leat/cluster/membership"
	"leat/cluster/reads"
	"leat/cluster/repair"
	"leat/cluster/routing"
	"leat/cluster/shards"
	"leat/cluster/state"
	"leat/cluster/tier"
	"leat/cluster/version"
	"leat/internal/links"
	"leat/log/bus"
)

// Admin reports the status of a node and its cluster, and changes the members and the leaders.
type Admin struct {
	router    *routing.Router
	shards    *shards.Set
	peers     *members.Peers
	version   *version.Tracker
	admitter  *admission.Admitter
	obstacles *control.Obstacles
	disk      *disk.Space
	services  map[string]string // Config.Services
	leaders   *Leaders
	documents *Documents
	raftLog   *host.RaftLog
	filler    *Filler
	control   *control.Controller
	backups   *backups
	tier      *tier.Service
	seeding   singleflight.Group // see ScramSeed
}

// ID returns the node's member ID, which identifies it in every shard.
func (a *Admin) ID() uint64 { return a.peers.Identity.ReplicaID }

// Shards returns the status of the node's shards, sorted by number. While the disk hangs, it omits the figures for
// which it would have to wait.
func (a *Admin) Shards() []bus.Shard {
	var all []bus.Shard
	for _, s := range a.shards.All() {
		lead, serving := s.Leader(), a.shards.Health.Serving(s)
		status := bus.Shard{Applied: s.Store.Applied(), LogTimeMs: s.Clock.NowMs()}
		if serving.Reason != bus.DiskHangs {
			status = s.Store.Status()
		}
		status.ID, status.LeaderID, status.Term, status.Serving = s.ID, lead.ID, lead.Term, serving
		status.Members, status.Arriving = a.peers.Members().Keepers(s.ID), a.arriving(s)
		status.Voters, status.Filling = a.peers.Members().Voters(s.ID), a.shards.IsFilling(s)
		status.NowMs, status.OffsetMs = s.Clock.NowMs(), s.Clock.Offset().Milliseconds()
		status.CopyingTo = a.peers.List().CopyingTo(s.ID)
		local := s.Local()
		if local == nil {
			status.LogTimeMs = s.Clock.NowMs()
			if leader := a.peers.Status(s.Leader().ID); leader != nil {
				led := leader.Led[s.ID]
				status.AtLeader = &bus.Replica{
					Applied: leader.Applied[s.ID], Checkpointed: led.Checkpointed, DocBytes: led.DocBytes,
				}
			}
			all = append(all, status)
			continue
		}
		status.QueuedBytes, status.Compared = s.Coalescer.QueuedBytes(), s.ComparedIndex.Load()
		var damaged []repair.Damage
		damaged, status.Repaired = local.Repairs.Damaged()
		for i := range damaged {
			status.Damaged = append(status.Damaged, a.describe(&damaged[i]))
		}
		all = append(all, status)
	}
	return all
}

func (a *Admin) describe(d *repair.Damage) bus.Damage {
	out := bus.Damage{Partition: d.ID.Partition, File: d.File, Byte: d.Pos, From: d.From, To: d.To}
	if a.shards.Health.DiskHangs() {
		return out
	}
	for _, t := range a.shards.Meta().Store.Topics() {
		if t.ID == d.ID.Topic {
			out.Topic = t.Name
		}
	}
	return out
}

// Records returns the number and total size of a shard's partitions, excluding internal topics. txnRanges counts, by
// topic, the offset ranges that belong to aborted or open transactions. All results are zero if the shard cannot be
// read.
func (a *Admin) Records(shard uint64) (partitions int, bytes int64, txnRanges map[string]int) {
	if a.shards.Health.DiskHangs() {
		return 0, 0, nil
	}
	sizes, _ := reads.Do(a.shards.Context(), a.shards.Get(shard).Reader, reads.Sizes{})
	for _, t := range a.shards.Meta().Store.Topics() {
		for partition, at := range t.Shards {
			if t.Internal || at != shard {
				continue
			}
			if size, open := sizes.Partitions[state.PartitionID{Topic: t.ID, Partition: int32(partition)}]; open {
				partitions, bytes = partitions+1, bytes+size
			}
		}
	}
	txnRanges = make(map[string]int)
	for id, n := range sizes.TxnRanges {
		if t := a.shards.Meta().Store.TopicByID(id); t != nil {
			txnRanges[t.Name] = n
		}
	}
	return partitions, bytes, txnRanges
}

// DocBytes returns the approximate memory of a shard's documents, including the keys of expired ones.
func (a *Admin) DocBytes(shard uint64) (int64, error) {
	return reads.Do(a.shards.Context(), a.shards.Get(shard).Reader, reads.DocBytes(0))
}

// RaftLogBytes returns the size of the raft log on disk.
func (a *Admin) RaftLogBytes() int64 { return a.raftLog.SizeBytes() }

// Disk returns the free space of the file system with this node's data directory.
func (a *Admin) Disk() bus.Disk { return a.disk.State() }

// Membership returns the members of the cluster. It reflects every change that was acknowledged before the call.
func (a *Admin) Membership(ctx context.Context) (bus.Membership, error) {
	id := a.peers.Identity
	if !a.peers.IsLone() {
		if err := a.shards.Confirm(ctx, bus.MetaShard); err != nil {
			return bus.Membership{}, err
		}
		a.peers.Refresh()
	}
	return bus.Membership{
		Cluster: id.Cluster, DataShards: id.DataShards, AddedShards: len(a.peers.Members().Shards), Members: a.Members(),
		Placed: a.peers.Members().Placements != nil,
	}, nil
}

// Transfer moves the leadership of a shard from this node to the given replica, and waits until that replica leads. The
// replica then remains the leader until its node stops or fails, regardless of the members' priorities.
func (a *Admin) Transfer(ctx context.Context, shard, replica uint64) error {
	return a.leaders.transfer(ctx, a.router, shard, replica)
}

// AddMember adds a node to the cluster or replaces a member, see control.Controller.AddMember. Like RemoveMember and
// AddShards, it fails with Conflict "not_clustered" on a single node.
func (a *Admin) AddMember(ctx context.Context, m bus.Member, replaces uint64) (bus.Member, error) {
	return a.describeChange(a.control.AddMember(ctx, memberStore{a}, m, replaces))
}

// RemoveMember removes a member from the cluster, see control.Controller.RemoveMember.
func (a *Admin) RemoveMember(ctx context.Context, id string) (bus.Member, error) {
	return a.describeChange(a.control.RemoveMember(ctx, memberStore{a}, id))
}

func (a *Admin) describeChange(m membership.Member, err error) (bus.Member, error) {
	if err != nil || m.State == membership.Removed {
		return bus.Member{ReplicaID: m.ReplicaID, ID: m.ID, State: m.State}, err
	}
	return a.describeMember(&m), nil
}

// AddShards adds data shards to a cluster that has too few for its members, see control.Controller.AddShards.
func (a *Admin) AddShards(ctx context.Context) (dataShards int, err error) {
	return a.control.AddShards(ctx, memberStore{a})
}

// BrokenLinks returns the links between live members that fail or have failed recently, as far as this node knows.
func (a *Admin) BrokenLinks() []links.Broken { return a.peers.Links.Broken() }
