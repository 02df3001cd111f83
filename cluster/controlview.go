package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4"

	"leat/cluster/control"
	"leat/cluster/disk"
	"leat/cluster/host"
	"leat/cluster/membership"
	"leat/internal/fault"
	"leat/internal/links"
	"leat/log/bus"
)

// controlView implements control.View.
type controlView struct{ node *Node }

func (v controlView) List() control.List   { return v.node.peers.List() }
func (v controlView) Ready() bool          { return v.node.life.isReady() }
func (v controlView) Unreachable() string  { return v.node.peers.UnreachableSuffix() }
func (v controlView) DataShards() []uint64 { return v.node.Documents.DataShards() }

func (v controlView) BrokenLinks() []links.Broken { return v.node.peers.Links.Broken() }

func (v controlView) Shard(id uint64) control.Shard {
	s := v.node.shards.Find(id)
	if s == nil {
		return control.Shard{}
	}
	lead := s.Leader()
	pinned := lead.ID == s.Self && s.IsPinned()
	if status := v.node.peers.Status(lead.ID); status != nil {
		pinned = status.Led[id].Pinned
	}
	return control.Shard{
		Leader: lead.ID, Term: lead.Term, Own: s.ReplicaID,
		Down: s.IsDown(), Open: v.node.shards.IsOpen(s), Pinned: pinned,
	}
}

func (v controlView) SizeBytes(shard uint64) int64 {
	s := v.node.shards.Get(shard)
	if s.IsLocal() {
		return s.Store.Moves().SizeBytes()
	}
	if status := v.node.peers.Status(s.Leader().ID); status != nil {
		return status.Sizes[shard]
	}
	return 0
}

func (v controlView) Member(id uint64) control.Member {
	n := v.node
	if id == n.identity.ReplicaID {
		return reachableMember(n.disk.State(), n.disk.Short(), n.backups.inProgress())
	}
	other := n.peers.Members().Others[id]
	if other == nil {
		return control.Member{}
	}
	if status := other.Status(); status != nil {
		return reachableMember(status.Disk, status.Short, status.Backups)
	}
	since, after := other.SilentSince(), n.config.ReplaceAfter
	return control.Member{Lost: after > 0 && since != nil && time.Since(*since) > after}
}

func reachableMember(d bus.Disk, full bool, backups int) control.Member {
	room := max(0, d.Free-d.Reserve)
	if d.Total == 0 { // the member cannot measure its disk, so assume unlimited space
		room = math.MaxInt64
	}
	return control.Member{Reachable: true, Full: full, Tight: disk.Spare(d) == 0, RoomBytes: room, InBackup: backups > 0}
}

func (v controlView) Replica(member, shard uint64) (r control.Replica) {
	p, s := v.node.peers, v.node.shards.Find(shard)
	if member == p.Identity.ReplicaID && s != nil {
		if !s.IsLocal() {
			return control.Replica{Damaged: true} // this node has not opened the shard yet
		}
		return control.Replica{Open: true, Applied: s.Store.Applied(), Damaged: s.Local().Repairs.IsDamaged()}
	}
	if status := p.Status(member); status != nil {
		r.Applied, r.Open = status.Applied[shard]
		r.CaughtUp = s != nil && p.Members().HasCaughtUp(member, shard, status)
		r.Damaged, r.Settled = slices.Contains(status.Damaged, shard), status.Settled[shard]
	}
	return r
}

func (v controlView) Poll(ctx context.Context, member uint64) bool {
	other := v.node.peers.Members().Others[member]
	return other != nil && v.node.peers.Poll(ctx, other) == nil
}

// raftGroups implements control.Raft.
type raftGroups struct{ node *Node }

func (g raftGroups) Replicas(ctx context.Context, shard uint64) (votes map[uint64]bool, err error) {
	m, err := g.node.host.SyncGetShardMembership(ctx, shard)
	if err != nil {
		return nil, host.RequestError(err)
	}
	votes = make(map[uint64]bool)
	for replica := range m.Nodes {
		votes[replica] = true
	}
	for replica := range m.NonVotings {
		votes[replica] = false
	}
	return votes, nil
}

func (g raftGroups) Add(ctx context.Context, shard, replica uint64, node string) error {
	if err := g.preferSnapshot(ctx, shard); err != nil && !errors.Is(err, dragonboat.ErrRejected) {
		g.node.config.Logger.Warn("a new replica gets the raft log instead of a snapshot", "shard", shard, "error", err)
	}
	return host.RequestError(g.node.host.SyncRequestAddNonVoting(ctx, shard, replica, node, 0))
}

// snapshotBytes is the shard size at or above which a new replica starts from a snapshot instead of the raft log.
const snapshotBytes = 4 << 20

// preferSnapshot removes the first entry of a shard's raft log, so that a new replica gets a snapshot, whose rate is
// limited. Otherwise raft would read and send the whole log at full speed, and delay the writes of clients.
func (g raftGroups) preferSnapshot(ctx context.Context, shard uint64) error {
	reader, err := g.node.host.GetLogReader(shard)
	if err != nil || g.node.shards.Store(shard).Moves().SizeBytes() < snapshotBytes {
		return err
	}
	if first, _ := reader.GetRange(); first == 1 {
		option := dragonboat.SnapshotOption{OverrideCompactionOverhead: true, CompactionIndex: 1}
		_, err = g.node.host.SyncRequestSnapshot(ctx, shard, option)
	}
	return err
}

func (g raftGroups) Promote(ctx context.Context, shard, replica uint64, node string) error {
	return host.RequestError(g.node.host.SyncRequestAddReplica(ctx, shard, replica, node, 0))
}

func (g raftGroups) Remove(ctx context.Context, shard, replica uint64) error {
	return host.RequestError(g.node.host.SyncRequestDeleteReplica(ctx, shard, replica, 0))
}

func (g raftGroups) Resume(shard, replica uint64) {
	s := g.node.shards.Get(shard)
	if lead := s.Leader(); lead.ID == s.Self {
		g.node.peers.Network.Resume(shard, lead.Term, s.ReplicaID, replica)
	}
}

func (g raftGroups) Transfer(shard, replica uint64) error {
	return g.node.host.RequestLeaderTransfer(shard, replica)
}

// memberStore implements control.Store with a document of the metadata shard. If another node leads that shard, the
// router of the embedded Admin decides whether a write is forwarded or fails with NotLeader.
type memberStore struct{ *Admin }

func (s memberStore) Read(ctx context.Context) (list membership.List, version uint64, err error) {
	if s.peers.IsLone() {
		return list, 0, fault.New(fault.Conflict, "not_clustered",
			"This node is not part of a cluster: a cluster is started with --nodes")
	}
	if err := s.shards.Confirm(ctx, bus.MetaShard); err != nil {
		return list, 0, err
	}
	defer s.peers.Refresh()
	return s.peers.StoredList()
}

// Write stores the member list, if the stored list still has the given version. It is allowed even on a full disk,
// because the change may add a node with free space.
func (s memberStore) Write(ctx context.Context, l *membership.List, version uint64) error {
	value, err := json.Marshal(l)
	if err != nil {
		return fmt.Errorf("encode the list of members: %w", err)
	}
	defer s.peers.Refresh()
	_, err = s.documents.transact(ctx, bus.Txn{
		Shard: bus.MetaShard, Fence: &bus.Fence{Key: membership.DocumentKey, Version: version},
		Puts: []bus.Doc{{Key: membership.DocumentKey, Value: value}},
	}, false)
	return err
}
