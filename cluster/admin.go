package cluster

import (
	"context"
	"encoding/json"
	"fmt"

	"leat/cluster/host"
	"leat/cluster/membership"
	"leat/cluster/proposal"
	"leat/cluster/reads"
	"leat/cluster/repair"
	"leat/internal/fault"
	"leat/log/bus"
)

// leastReplicas is how many members keep a data shard, once there are more members, unless Config.Replicas is higher.
const leastReplicas = 3

// maxMembers is the maximum number of members.
const maxMembers = 64

// Admin reports the status of a node and its cluster, and changes the members and the leaders.
type Admin struct {
	router    *router
	shards    *shards
	peers     *peers
	leaders   *Leaders
	documents *Documents
	commands  *commands
	raftLog   *host.RaftLog
	filler    *Filler
	backups   *backups
}

// ID returns the node's replica ID, which is the same in every shard.
func (a *Admin) ID() uint64 { return a.peers.identity.ReplicaID }

// Shards returns the status of the node's shards, sorted by number.
func (a *Admin) Shards() []bus.Shard {
	var all []bus.Shard
	for _, s := range a.shards.all() {
		lead, status := s.leader.Load(), s.store.Status()
		status.ID, status.LeaderID, status.Term = s.id, lead.id, lead.term
		status.Members, status.Arriving = a.peers.members().keepers(s.id), a.arriving(s)
		status.Voters, status.Filling = a.peers.members().voters(s.id), a.peers.isFilling(s)
		status.CopyingTo = a.peers.copyingTo(s.id)
		local, here := s.local()
		if !here {
			status.LogTimeMs = s.clock.NowMs()
			if leader := a.peers.leaderStatus(s); leader != nil {
				led := leader.Led[s.id]
				status.AtLeader = &bus.Replica{
					Applied: leader.Applied[s.id], Checkpointed: led.Checkpointed, DocBytes: led.DocBytes,
				}
			}
			all = append(all, status)
			continue
		}
		status.QueuedBytes, status.Compared = s.coalescer.QueuedBytes(), s.compared.Load()
		var damaged []repair.Damage
		damaged, status.Repaired = local.repairs.Damaged()
		for i := range damaged {
			status.Damaged = append(status.Damaged, a.describe(&damaged[i]))
		}
		all = append(all, status)
	}
	return all
}

func (a *Admin) describe(d *repair.Damage) bus.Damage {
	out := bus.Damage{Partition: d.ID.Partition, File: d.File, Byte: d.Pos, From: d.From, To: d.To}
	for _, t := range a.shards.meta().store.Topics() {
		if t.ID == d.ID.Topic {
			out.Topic = t.Name
		}
	}
	return out
}

// Records returns the number and size of the partitions of users' topics in a shard, zeros if it cannot be read.
func (a *Admin) Records(shard uint64) (partitions int, bytes int64) {
	sizes, _ := reads.Do(a.shards.life(), a.shards.of(shard).contents, reads.Sizes{})
	for id, at := range a.shards.places() {
		if size, open := sizes.Partitions[id]; open && at == shard {
			partitions, bytes = partitions+1, bytes+size
		}
	}
	return partitions, bytes
}

// DocBytes returns the approximate memory of a shard's documents, including those that are remembered as expired.
func (a *Admin) DocBytes(shard uint64) (int64, error) {
	return reads.Do(a.shards.life(), a.shards.of(shard).contents, reads.DocBytes(0))
}

// RaftLogBytes returns the size of the raft log on disk.
func (a *Admin) RaftLogBytes() int64 { return a.raftLog.SizeBytes() }

// Leased returns the number of records of a partition that a work queue has leased or will lease again, and the highest
// attempt count among them.
func (a *Admin) Leased(g bus.GroupOffset) (records, attempts int, err error) {
	topic, s, err := a.shards.locate(g.Topic, g.Partition)
	if err != nil {
		return 0, 0, err
	}
	leased, err := reads.Do(a.shards.life(), s.contents, reads.Leased{Group: groupID(topic, g)})
	return leased.Records, leased.Attempts, err
}

// Disk returns the free space of the file system with this node's data directory.
func (a *Admin) Disk() bus.Disk { return a.peers.disk.State() }

// Members returns the nodes of the cluster as this node sees them, sorted by replica ID; none if it runs alone.
func (a *Admin) Members() []bus.Member { return a.peers.report() }

// Membership returns the members of the cluster. It reflects every change that was acknowledged before the call.
func (a *Admin) Membership(ctx context.Context) (bus.Membership, error) {
	id := a.peers.identity
	if a.peers.network != nil {
		if err := a.shards.confirm(ctx, bus.MetaShard); err != nil {
			return bus.Membership{}, err
		}
		a.peers.refresh()
	}
	return bus.Membership{
		Cluster: id.Cluster, DataShards: id.DataShards, AddedShards: len(a.peers.members().Shards), Members: a.Members(),
		Placed: a.peers.members().Placements != nil,
	}, nil
}

// Transfer makes another node the leader of a shard whose leader is this node, and waits until the other node is the
// leader. It remains the leader until it stops or fails, regardless of the priorities.
func (a *Admin) Transfer(ctx context.Context, shard, replica uint64) error {
	return a.leaders.transfer(ctx, a.router, shard, replica)
}

// AddMember adds a node to the cluster and returns it with its replica ID and state. It is idempotent. The node becomes
// a voter in the shards once it runs and has caught up. replaces is the replica ID of a member with the same name that
// has lost its data directory, or 0. The new member then keeps the old address unless m has another.
//
// Errors: Conflict "not_clustered", "member_exists" (elsewhere), "membership_changing" (another change is in progress),
// "quorum_at_risk"; NotFound "not_found" for the member to be replaced; Exhausted "quota_exceeded"; those of a write.
func (a *Admin) AddMember(ctx context.Context, m bus.Member, replaces uint64) (bus.Member, error) {
	return a.change(ctx, func(l *members) (replica uint64, changed bool, err error) {
		if replaces != 0 {
			return a.replace(l, &m, replaces)
		}
		if present := l.Node(m.ID); present != nil {
			switch {
			case present.State == membership.Leaving:
				return 0, false, errChanging(present)
			case present.RaftAddress != m.RaftAddress:
				return 0, false, fault.New(fault.Conflict, "member_exists",
					"Node %q is a member, at %s", present.ID, present.RaftAddress)
			}
			return present.ReplicaID, false, nil
		}
		if other := a.blocksAdding(l, ""); other != nil {
			return 0, false, errChanging(other)
		}
		for _, other := range l.Members {
			if other.RaftAddress == m.RaftAddress {
				return 0, false, fault.New(fault.Conflict, "member_exists", "Member %q is at %s", other.ID, other.RaftAddress)
			}
		}
		limit, size := maxMembers, len(l.Members)
		replica = l.Add(nodeOf(&m))
		if a.commands.everywhere(ctx, proposal.KindSwitch) == nil {
			a.place(l) // so that the new member gets its share instead of everything
		}
		if l.Placements == nil {
			limit = membership.MaxVoters // because each keeps everything
		}
		if size >= limit {
			return 0, false, fault.New(fault.Exhausted, "quota_exceeded",
				"The cluster has %d members, which is the limit", size)
		}
		return replica, true, nil
	})
}

func nodeOf(m *bus.Member) membership.Node {
	return membership.Node{ID: m.ID, RaftAddress: m.RaftAddress, URL: m.URL, Priority: m.Priority}
}

// replace adds a member that replaces one that has lost its data directory.
func (a *Admin) replace(l *members, m *bus.Member, replaces uint64) (replica uint64, changed bool, err error) {
	old, present := l.Replica(replaces), l.Node(m.ID)
	if present != nil && present.ReplicaID > replaces && present.State != membership.Leaving {
		return present.ReplicaID, false, nil // already replaced by an earlier call
	}
	switch {
	case old == nil || old.ID != m.ID:
		return 0, false, fault.New(fault.NotFound, "not_found", "There is no member %q with the number %d", m.ID, replaces)
	case old.State == membership.Leaving:
		return 0, false, errChanging(old)
	case replaces == a.ID():
		return 0, false, fault.New(fault.Conflict, "member_exists",
			"Node %q is the one that answers; it has its directory", m.ID)
	}
	if other := a.blocksRemoving(l, m.ID); other != nil {
		return 0, false, errChanging(other)
	}
	if err := a.checkQuorum(l, old); err != nil {
		return 0, false, err
	}
	old.State = membership.Leaving
	next := nodeOf(m)
	if next.RaftAddress == "" {
		next.RaftAddress = old.RaftAddress
	}
	if next.URL == "" {
		next.URL = old.URL
	}
	next.Priority = old.Priority
	return l.Add(next), true, nil
}

// RemoveMember removes a member from the cluster and returns it with its state: leaving, or removed once it belongs to
// no shard. It is idempotent. The member first transfers the leadership of its shards.
//
// Errors: NotFound "not_found"; Conflict "not_clustered", "membership_changing", "quorum_at_risk" if too few members
// would remain, or too few of them are reachable; those of a write.
func (a *Admin) RemoveMember(ctx context.Context, id string) (bus.Member, error) {
	return a.change(ctx, func(l *members) (replica uint64, changed bool, err error) {
		m := l.Node(id)
		if m == nil {
			for _, removed := range l.Removed {
				if removed.ID == id {
					replica = removed.ReplicaID
				}
			}
			if replica != 0 {
				return replica, false, nil
			}
			return 0, false, fault.New(fault.NotFound, "not_found", "There is no node %q", id)
		}
		if m.State == membership.Leaving {
			return m.ReplicaID, false, nil
		}
		if other := a.blocksRemoving(l, id); other != nil {
			return 0, false, errChanging(other)
		}
		if err := a.checkQuorum(l, m); err != nil {
			return 0, false, err
		}
		m.State = membership.Leaving
		return m.ReplicaID, true, nil
	})
}

// blocksAdding returns a member other than except whose change has to be complete before a node is added, or nil.
// Where shards are placed, a leaving member does not count, because it may need the new node to take its shards.
func (a *Admin) blocksAdding(l *members, except string) *membership.Member {
	return l.Changing(func(m *membership.Member) bool {
		return m.ID == except || m.State == membership.Leaving && l.Placements != nil
	})
}

// blocksRemoving is like blocksAdding, for the removal or replacement of a node. A leaving member does not count if it
// is dead, because it cannot leave a shard that has lost its majority.
func (a *Admin) blocksRemoving(l *members, except string) *membership.Member {
	return l.Changing(func(m *membership.Member) bool {
		return m.ID == except || m.State == membership.Leaving && l.Placements != nil && !a.peers.reaches(l, m.ReplicaID)
	})
}

func errChanging(m *membership.Member) error {
	return fault.New(fault.Conflict, "membership_changing", "Node %q is %s; one change at a time", m.ID, m.State)
}

// checkQuorum returns an error if too few members would remain without m, or if no majority of them is reachable.
func (a *Admin) checkQuorum(l *members, m *membership.Member) error {
	rest := make(map[uint64]bool)
	for _, other := range l.Voting() {
		if other.ReplicaID != m.ReplicaID && l.VotesOnMetadata(other.ReplicaID) {
			rest[other.ReplicaID] = true
		}
	}
	if m.State != membership.Voting && len(rest) > 0 {
		return nil // m is not a voter yet
	}
	if len(rest) < 2 {
		return fault.New(fault.Conflict, "quorum_at_risk",
			"Without %q there would be %d members, which is no cluster", m.ID, len(rest))
	}
	if !a.peers.majority(l, rest) {
		return fault.New(fault.Conflict, "quorum_at_risk",
			"Without %q there would be %d members, of which this node does not reach a majority", m.ID, len(rest))
	}
	return nil
}

// change calls decide with the list of members, writes the list if decide has changed it, and returns the member with
// the replica ID that decide returns.
func (a *Admin) change(
	ctx context.Context, decide func(*members) (replica uint64, changed bool, err error),
) (bus.Member, error) {
	var replica uint64
	l, err := a.changeList(ctx, func(l *members) (changed bool, err error) {
		replica, changed, err = decide(l)
		return changed, err
	})
	if err != nil {
		return bus.Member{}, err
	}
	if m := l.Replica(replica); m != nil {
		return a.peers.describe(m), nil
	}
	for _, removed := range l.Removed {
		if removed.ReplicaID == replica {
			return bus.Member{ReplicaID: replica, ID: removed.ID, State: membership.Removed}, nil
		}
	}
	return bus.Member{}, fault.New(fault.Internal, "internal", "there is no replica %d", replica)
}

// changeList calls decide with the list of members, writes the list if decide has changed it, and returns it.
func (a *Admin) changeList(ctx context.Context, decide func(*members) (changed bool, err error)) (*members, error) {
	if a.peers.network == nil {
		return nil, fault.New(fault.Conflict, "not_clustered",
			"This node runs alone: a cluster is started with a list of nodes")
	}
	for {
		if err := a.shards.confirm(ctx, bus.MetaShard); err != nil {
			return nil, err
		}
		list, version, err := a.peers.stored()
		if err != nil {
			return nil, err
		}
		l := &members{List: list, version: version, others: a.peers.members().others}
		changed, err := decide(l)
		if err != nil {
			return nil, err
		}
		if changed {
			err = a.documents.writeMembers(ctx, &l.List, version)
		}
		if fault.KindOf(err) == fault.Conflict {
			continue // another change was written first: decide again
		}
		if err != nil {
			return nil, err
		}
		a.peers.refresh()
		return l, nil
	}
}

// writeMembers writes the list of members if its version has not changed since it was read. It also writes when the
// disk is full, because the change may add a node with free space.
func (d *Documents) writeMembers(ctx context.Context, l *membership.List, version uint64) error {
	value, err := json.Marshal(l)
	if err != nil {
		return fmt.Errorf("encode the list of members: %w", err)
	}
	_, err = d.transact(ctx, bus.Txn{
		Shard: bus.MetaShard, Fence: &bus.Fence{Key: membership.DocumentKey, Version: version},
		Puts: []bus.Doc{{Key: membership.DocumentKey, Value: value}},
	}, false)
	return err
}
