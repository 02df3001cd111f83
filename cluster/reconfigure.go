package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4"

	"leat/cluster/host"
	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/cluster/proposal"
	"leat/internal/fault"
	"leat/log/bus"
)

const (
	// reconfigureEvery is the interval at which the leader of a shard compares its replicas with the member list, while
	// they differ.
	reconfigureEvery = 100 * time.Millisecond
	// reconfigureTimeout is the timeout for one change of a shard's replicas.
	reconfigureTimeout = 5 * time.Second
)

// reconfigurer changes the replicas of the shards until they match the member list. The leader of each shard does this
// for its shard, one change at a time; after a change of leaders, the next one continues from the membership stored in
// raft. The leader of the metadata shard records the completed changes in the list.
//
// A joining member is first added as a non-voting replica, so that commits do not wait for it while it catches up.
// After that it becomes a voter. A leaving member is removed from the metadata shard last, because it learns from that
// shard that it has been removed.
type reconfigurer struct {
	config    *Config
	shards    *shards
	peers     *peers
	leaders   *Leaders
	documents *Documents
	commands  *commands
	life      *lifecycle
	backups   *backups
	host      *dragonboat.NodeHost // set once raft runs
}

func (r *reconfigurer) run(ctx context.Context) {
	// By shard: the version of the list and the term for which no more changes were necessary.
	done := make(map[uint64][2]uint64)
	for range every(ctx, reconfigureEvery) {
		m := r.peers.members()
		if m.version == 0 {
			continue
		}
		if !r.life.isReady() {
			r.leaveEarly(m)
			continue
		}
		for _, s := range r.shards.all() {
			var err error
			if lead := s.leader.Load(); lead.id == s.self && done[s.id] != [2]uint64{m.version, lead.term} {
				var reached progress
				if reached, err = r.step(ctx, m, s); reached == complete {
					done[s.id] = [2]uint64{m.version, lead.term}
				}
				if reached != underWay {
					s.settled.Store(m.version)
				} else if err == nil { // a stalled copy may continue
					s.settled.CompareAndSwap(m.version, m.version-1)
				}
			}
			r.peers.obstacles.report(taskReplicas, s.id, err)
		}
		var placing, finishing error
		if m.Placements != nil && r.shards.leads(bus.MetaShard) {
			placing = r.place(ctx, m)
		}
		if m.Changing(nil) != nil && r.shards.leads(bus.MetaShard) {
			finishing = cmp.Or(r.finish(ctx, m), r.explainChange(m))
		}
		r.peers.obstacles.report(taskPlace, 0, placing)
		r.peers.obstacles.report(taskMembers, 0, finishing)
	}
}

// explainChange returns the reason why a member cannot finish joining or leaving, or nil if it only takes time.
func (r *reconfigurer) explainChange(m *members) error {
	for _, member := range m.Members {
		if member.State == membership.Joining && !r.peers.reaches(m, member.ReplicaID) {
			return fmt.Errorf("node %q was added and does not answer at %s: start it, or remove it", member.ID,
				member.RaftAddress)
		}
		for _, s := range r.shards.data() {
			if member.State == membership.Leaving && r.peers.lacksMajority(m, s) && r.keepsData(m, member.ReplicaID, s) {
				return fmt.Errorf("node %q cannot leave, because shard %d has no majority and needs the replica of "+
					"that node to get one again%s", member.ID, s.id, r.peers.unreachable())
			}
		}
	}
	return nil
}

// leaveEarly transfers the leadership of all shards from this node if it is leaving the cluster and not ready. It may
// never become ready, because the shards that it has left no longer answer it. And while it is the leader of a shard,
// it cannot be removed from it.
func (r *reconfigurer) leaveEarly(m *members) {
	if own := m.Replica(r.peers.identity.ReplicaID); own == nil || own.State != membership.Leaving {
		return
	}
	for _, s := range r.shards.here() {
		if s.leads() {
			if to := r.leaders.successor(s.shard); to != 0 {
				r.leaders.request(s.shard, to)
			}
		}
	}
}

// progress says how far the replicas of a shard match the member list.
type progress int

const (
	underWay progress = iota
	// stalled shards only wait for copies to members that are gone. They count as settled, so that the planner can take
	// these members out of them.
	stalled
	complete
)

// step makes at most one change to the replicas of a shard whose leader is this node.
func (r *reconfigurer) step(ctx context.Context, m *members, s *shard) (reached progress, err error) {
	ctx, cancel := context.WithTimeout(ctx, reconfigureTimeout)
	defer cancel()
	votes, err := r.replicas(ctx, s.id)
	if err != nil {
		return underWay, err
	}
	wanted := m.replicas(s.id)
	reached = complete
	for _, replica := range slices.Sorted(maps.Keys(votes)) {
		if wanted[replica] != nil {
			continue
		}
		if s.id == bus.MetaShard && r.hasData(ctx, m, replica) {
			reached = underWay
			continue // others may have to join before they can take that data
		}
		if s.id == bus.MetaShard && r.backups.needs(m, replica, s.self) {
			return underWay, errBackupNeeds(r.peers.name(replica))
		}
		// Refresh the list before removing a replica that is not in it, because raft never accepts a removed replica
		// again.
		if latest, err := r.latest(ctx); err != nil || latest != m {
			return underWay, err
		}
		return underWay, r.remove(ctx, m, s, votes, replica)
	}
	for _, replica := range slices.Sorted(maps.Keys(wanted)) {
		member := wanted[replica]
		_, there := votes[replica]
		if there && (votes[replica] || !m.votes(member.ReplicaID, s.id)) {
			continue
		}
		if s.id != bus.MetaShard && m.Placements != nil && r.isGone(m, member) {
			reached = min(reached, stalled)
			continue
		}
		reached = underWay
		if !there {
			if !r.peers.reaches(m, member.ReplicaID) {
				continue // the node is not running yet
			}
			r.preferSnapshot(ctx, s)
			err := r.host.SyncRequestAddNonVoting(ctx, s.id, replica, member.ID, 0)
			return underWay, r.changed("a member joins a shard", s, replica, err)
		}
		if r.peers.hasCaughtUp(member.ReplicaID, s) && r.staysAvailable(m, votes, replica) {
			err := r.host.SyncRequestAddReplica(ctx, s.id, replica, member.ID, 0)
			return underWay, r.changed("a member has caught up and votes", s, replica, err)
		}
	}
	return reached, nil
}

// snapshotBytes is the size of a shard from which a new replica always begins with a snapshot.
const snapshotBytes = 4 << 20

// preferSnapshot removes the first entry of a shard's raft log, so that a new replica gets a snapshot, whose rate is
// limited. Raft would send it the log at full speed, and read that while it could commit the writes of clients.
func (r *reconfigurer) preferSnapshot(ctx context.Context, s *shard) {
	reader, err := r.host.GetLogReader(s.id)
	if err != nil || s.store.Moves().SizeBytes() < snapshotBytes {
		return
	}
	if first, _ := reader.GetRange(); first == 1 {
		option := dragonboat.SnapshotOption{OverrideCompactionOverhead: true, CompactionIndex: 1}
		_, _ = r.host.SyncRequestSnapshot(ctx, s.id, option) // after an error, the replica gets the log
	}
}

// isLost reports whether other members take the place of one that has not answered for long.
func (r *reconfigurer) isLost(m *members, member uint64) bool {
	other := m.others[member]
	return other != nil && other.isLost(r.config.ReplaceAfter)
}

// isGone reports whether a member does not answer and has to give up its shards.
func (r *reconfigurer) isGone(m *members, member *membership.Member) bool {
	id := member.ReplicaID
	return !r.peers.reaches(m, id) && (member.State == membership.Leaving || r.isLost(m, id))
}

// mayReturn reports whether a member does not answer but keeps its shards.
func (r *reconfigurer) mayReturn(m *members, id uint64) bool {
	member := m.Replica(id)
	return member != nil && !r.peers.reaches(m, id) && !r.isGone(m, member)
}

// write writes the list unless it has changed meanwhile.
func (r *reconfigurer) write(ctx context.Context, next *membership.List, version uint64) error {
	ctx, cancel := context.WithTimeout(ctx, reconfigureTimeout)
	defer cancel()
	err := r.documents.writeMembers(ctx, next, version)
	if fault.KindOf(err) == fault.Conflict {
		return nil // the next call tries again
	}
	return err
}

// replicas returns the replicas that a shard should have, and their members.
func (m *members) replicas(shard uint64) map[uint64]*membership.Member {
	wanted := make(map[uint64]*membership.Member)
	for i := range m.Members {
		member := &m.Members[i]
		replica, keeps := m.ReplicaOf(member.ReplicaID, int(shard)-int(firstDataShard))
		// A leaving member keeps its replicas of placed shards until others have them.
		if keeps && (member.State != membership.Leaving || shard != bus.MetaShard && m.Placements != nil) {
			wanted[replica] = member
		}
	}
	return wanted
}

// replicas returns the replicas of a shard, and for each whether it is a voter.
func (r *reconfigurer) replicas(ctx context.Context, shard uint64) (votes map[uint64]bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, reconfigureTimeout)
	defer cancel()
	m, err := r.host.SyncGetShardMembership(ctx, shard)
	if err != nil {
		return nil, fmt.Errorf("read the replicas of shard %d: %w", shard, host.RequestError(err))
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

// staysAvailable reports whether a majority of a shard's voters is still reachable if a further replica becomes a
// voter.
func (r *reconfigurer) staysAvailable(m *members, votes map[uint64]bool, replica uint64) bool {
	all := voters(votes)
	all[replica] = true
	return r.peers.majority(m, all)
}

func voters(votes map[uint64]bool) map[uint64]bool {
	out := maps.Clone(votes)
	maps.DeleteFunc(out, func(_ uint64, votes bool) bool { return !votes })
	return out
}

// remove removes a replica from a shard whose leader is this node. If it is the replica of this node, remove transfers
// the leadership instead, and the next leader removes the replica.
func (r *reconfigurer) remove(ctx context.Context, m *members, s *shard, votes map[uint64]bool, replica uint64) error {
	rest := voters(votes)
	delete(rest, replica)
	if votes[replica] && !r.peers.majority(m, rest) {
		return fault.New(fault.Unavailable, "no_quorum",
			"without replica %d of shard %d no majority would answer", replica, s.id)
	}
	if replica == s.replica {
		if to := r.leaders.successor(s); to != 0 {
			r.leaders.request(s, to)
		}
		return nil
	}
	return r.changed("a member leaves a shard", s, replica, r.host.SyncRequestDeleteReplica(ctx, s.id, replica, 0))
}

// changed logs a completed change, or returns the classified error if raft refused it.
func (r *reconfigurer) changed(what string, s *shard, replica uint64, err error) error {
	if err != nil {
		return host.RequestError(err)
	}
	r.config.Logger.Info(what, "shard", s.id, "node", r.peers.name(peer.MemberOf(replica)), "replica", replica)
	return nil
}

// latest returns the member list with all changes that were acknowledged before the call.
func (r *reconfigurer) latest(ctx context.Context) (*members, error) {
	if err := r.shards.confirm(ctx, bus.MetaShard); err != nil {
		return nil, fmt.Errorf("read the list of members: %w", err)
	}
	r.peers.refresh()
	return r.peers.members(), nil
}

// hasData reports whether a member keeps a replica of any data shard, or may do so because a change is under way.
func (r *reconfigurer) hasData(ctx context.Context, m *members, member uint64) bool {
	return slices.ContainsFunc(r.shards.data(), func(s *shard) bool {
		return r.keepsData(m, member, s) || r.isChanging(ctx, m, s)
	})
}

// keepsData reports whether a member is to keep a replica of a data shard. If the shard has lost its majority, a
// replica that the member was about to give up counts too, because raft may still need its vote.
func (r *reconfigurer) keepsData(m *members, member uint64, s *shard) bool {
	for _, other := range m.replicas(s.id) {
		if other.ReplicaID == member {
			return true
		}
	}
	if !r.peers.lacksMajority(m, s) {
		return false
	}
	other := m.others[member]
	if other == nil {
		return s.isHere()
	}
	status := other.status.Load()
	return status != nil && status.Applied[s.id] > 0
}

// isChanging reports whether the replicas of a data shard are being changed. Changes of members wait for that, but not
// for a placed shard that has lost its majority.
func (r *reconfigurer) isChanging(ctx context.Context, m *members, s *shard) bool {
	return !r.isSettled(ctx, m, s) && (m.Placements == nil || !r.peers.lacksMajority(m, s))
}

// isSettled reports whether the leader of a shard has changed its replicas to those of the list.
func (r *reconfigurer) isSettled(ctx context.Context, m *members, s *shard) bool {
	lead := s.leader.Load()
	if lead.id == s.self {
		return s.settled.Load() >= m.version
	}
	other := m.others[lead.id]
	if other == nil {
		return false
	}
	settled := func() bool {
		status := other.status.Load()
		return status != nil && status.Settled[s.id] >= m.version
	}
	if settled() || r.peers.ask(ctx, other) == nil && settled() { // the last poll may be too old
		return true
	}
	status := other.status.Load()
	return status != nil && status.Settled == nil && s.isHere() && r.match(ctx, m, s) // release 0.2 does not tell
}

// match reports whether the replicas of a shard are those of the list.
func (r *reconfigurer) match(ctx context.Context, m *members, s *shard) bool {
	votes, err := r.replicas(ctx, s.id)
	wanted := m.replicas(s.id)
	for replica := range wanted {
		if !votes[replica] {
			return false
		}
	}
	return err == nil && len(votes) == len(wanted)
}

// hasSettled reports whether the leader of a shard has said that its replicas match this version of the list, or a
// later one.
func (p *peers) hasSettled(shard, version uint64) bool {
	for _, other := range p.members().others {
		if status := other.status.Load(); status != nil && status.Settled[shard] >= version {
			return true
		}
	}
	return false
}

// finish updates the state of members in the list after they have joined or left all shards.
func (r *reconfigurer) finish(ctx context.Context, m *members) error {
	joined, left := make(map[uint64]bool), make(map[uint64]bool)
	for _, s := range r.shards.data() {
		if r.isChanging(ctx, m, s) {
			return nil
		}
	}
	votes, err := r.replicas(ctx, bus.MetaShard)
	if err != nil {
		return err
	}
	for _, member := range m.Members {
		votes, there := votes[member.ReplicaID]
		ready := votes || there && !m.VotesOnMetadata(member.ReplicaID) &&
			r.peers.hasCaughtUp(member.ReplicaID, r.shards.meta())
		joined[member.ReplicaID] = member.State == membership.Joining && ready
		left[member.ReplicaID] = member.State == membership.Leaving && !there
	}
	next, changed := m.Clone(), false
	next.Members = nil
	for _, member := range m.Members {
		switch {
		case joined[member.ReplicaID]:
			member.State, changed = membership.Voting, true
		case left[member.ReplicaID]:
			next.Removed, changed = append(next.Removed, membership.Replica{ID: member.ID, ReplicaID: member.ReplicaID}), true
			continue
		}
		next.Members = append(next.Members, member)
	}
	if !changed {
		return nil
	}
	isLeaving := func(m *membership.Member) bool { return m.State == membership.Leaving }
	if next.Changing(isLeaving) == nil && slices.Contains(slices.Collect(maps.Values(joined)), true) &&
		r.commands.everywhere(ctx, proposal.KindSwitch) == nil {
		r.peers.grow(&next)
	}
	return r.write(ctx, &next, m.version)
}
