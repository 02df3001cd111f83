package control

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"leat/cluster/membership"
	"leat/cluster/peer"
	"leat/internal/fault"
	"leat/internal/tick"
	"leat/log/bus"
)

const (
	// reconfigureEvery is the interval at which the leader of a shard compares its replicas with the member list, while
	// they differ.
	reconfigureEvery = 100 * time.Millisecond
	// ChangeTimeout is the timeout for one change of a shard's replicas or of the member list.
	ChangeTimeout = 5 * time.Second
)

// reconfigurer changes the replicas of the shards until they match the member list. The leader of each shard does this
// for its shard, one change at a time.
//
// A joining member is first added as a non-voting replica, so that commits do not wait for it while it catches up.
// After that it becomes a voter. A leaving member is removed from the metadata shard last, because it learns from that
// shard that it has been removed.
type reconfigurer struct {
	*Controller
	store Store
	done  map[uint64][2]uint64       // by shard: the version of the list and the term in which no more changes were needed
	votes map[uint64]map[uint64]bool // by shard: its replicas at the last step
}

func newReconfigurer(c *Controller, store Store) *reconfigurer {
	return &reconfigurer{c, store, make(map[uint64][2]uint64), make(map[uint64]map[uint64]bool)}
}

// Reconfigure carries out the changes of the member list, until ctx ends.
func (c *Controller) Reconfigure(ctx context.Context, store Store) {
	r := newReconfigurer(c, store)
	for range tick.Every(ctx, reconfigureEvery) {
		r.round(ctx)
	}
}

// round makes at most one change in each shard that this node leads, and then updates the list.
func (r *reconfigurer) round(ctx context.Context) {
	m := r.View.List()
	if m.Version == 0 {
		return
	}
	if !r.View.Ready() {
		r.leaveEarly(m)
		return
	}
	for _, shard := range r.shards() {
		var err error
		if s := r.View.Shard(shard); s.Leader == r.Self && r.done[shard] != [2]uint64{m.Version, s.Term} {
			var reached progress
			if reached, err = r.step(ctx, m, shard); reached == complete {
				r.done[shard] = [2]uint64{m.Version, s.Term}
			}
			if reached != underWay {
				r.settled[shard].Store(m.Version)
			} else if err == nil { // a stalled copy may continue
				r.settled[shard].CompareAndSwap(m.Version, m.Version-1)
			}
		}
		r.Obstacles.Report(taskReplicas, shard, err)
		r.resumeNonVoters(shard)
	}
	var placing, finishing error
	if m.Placements != nil && r.leads(bus.MetaShard) {
		placing = r.distribute(ctx, m)
	}
	if m.Changing(nil) != nil && r.leads(bus.MetaShard) {
		finishing = cmp.Or(r.finish(ctx, m), r.explainChange(m))
	}
	r.Obstacles.Report(taskPlace, 0, placing)
	r.Obstacles.Report(taskMembers, 0, finishing)
}

// resumeNonVoters keeps up the replication to the running non-voting replicas of a shard that this node leads. Raft
// starts and retries it when a heartbeat is answered, but dragonboat sends them no heartbeat while a read is pending.
func (r *reconfigurer) resumeNonVoters(shard uint64) {
	if !r.leads(shard) {
		delete(r.votes, shard)
	}
	for replica, votes := range r.votes[shard] {
		if !votes && r.View.Replica(peer.MemberOf(replica), shard).Open {
			r.Raft.Resume(shard, replica)
		}
	}
}

// leaveEarly transfers the leadership of all shards from this node if it is leaving the cluster and not ready. It may
// never become ready, because the shards that it has left no longer answer it. And while it is the leader of a shard,
// it cannot be removed from it.
func (r *reconfigurer) leaveEarly(m List) {
	if own := m.Replica(r.Self); own == nil || own.State != membership.Leaving {
		return
	}
	for _, shard := range r.shards() {
		if r.leads(shard) {
			r.StepDown(shard)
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
func (r *reconfigurer) step(ctx context.Context, m List, shard uint64) (reached progress, err error) {
	ctx, cancel := context.WithTimeout(ctx, ChangeTimeout)
	defer cancel()
	votes, err := r.replicas(ctx, shard)
	if err != nil {
		return underWay, err
	}
	r.votes[shard] = votes
	wanted := m.wanted(shard)
	reached = complete
	for _, replica := range slices.Sorted(maps.Keys(votes)) {
		if wanted[replica] != nil {
			continue
		}
		if shard == bus.MetaShard && r.hasData(ctx, m, replica) {
			reached = underWay
			continue // others may have to join before they can take that data
		}
		if shard == bus.MetaShard && r.View.Member(replica).InBackup {
			return underWay, fault.New(fault.Unavailable, "not_ready",
				"node %q will leave when the running backup has finished", r.name(replica))
		}
		// Refresh the list before removing a replica that is not in it, because raft never accepts a removed replica
		// again.
		if _, _, err := r.store.Read(ctx); err != nil {
			return underWay, fmt.Errorf("read the list of members: %w", err)
		}
		if r.View.List().Version != m.Version {
			return underWay, nil
		}
		return underWay, r.remove(ctx, shard, votes, replica)
	}
	for _, replica := range slices.Sorted(maps.Keys(wanted)) {
		member := wanted[replica]
		_, there := votes[replica]
		if there && (votes[replica] || !m.Votes(member.ReplicaID, shard)) {
			continue
		}
		if shard != bus.MetaShard && m.Placements != nil && r.isGone(member) {
			reached = min(reached, stalled)
			continue
		}
		reached = underWay
		if !there {
			if !r.reaches(member.ReplicaID) {
				continue // the node is not running yet
			}
			if r.hasReplicaNamed(votes, member.ID) {
				continue // raft rejects the new replica until the one that it replaces has left
			}
			err := r.Raft.Add(ctx, shard, replica, member.ID)
			return underWay, r.changed("a member joins a shard", shard, replica, err)
		}
		if r.mayVote(member.ReplicaID, shard) && r.staysAvailable(votes, replica) {
			delete(r.votes, shard) // a voter must not be resumed, because it would count toward the quorum
			err := r.Raft.Promote(ctx, shard, replica, member.ID)
			return underWay, r.changed("a member has caught up and votes", shard, replica, err)
		}
	}
	return reached, nil
}

// hasReplicaNamed reports whether one of some replicas belongs to a member with a name.
func (r *reconfigurer) hasReplicaNamed(votes map[uint64]bool, name string) bool {
	for replica := range votes {
		if r.name(replica) == name {
			return true
		}
	}
	return false
}

// mayVote reports whether the new replica of a member has the contents of a shard. One that still waits for its
// snapshot does not, even if it lacks only a few entries: they may be large, and an old replica is removed next.
func (r *reconfigurer) mayVote(member, shard uint64) bool {
	replica := r.View.Replica(member, shard)
	return replica.CaughtUp && (replica.Applied > 0 || r.View.Replica(r.Self, shard).Applied == 0)
}

// wanted returns the replicas that a shard should have, and their members.
func (m List) wanted(shard uint64) map[uint64]*membership.Member {
	wanted := make(map[uint64]*membership.Member)
	for i := range m.Members {
		member := &m.Members[i]
		replica, keeps := m.ReplicaIn(member.ReplicaID, shard)
		// A leaving member keeps its replicas of placed shards until others have them.
		if keeps && (member.State != membership.Leaving || shard != bus.MetaShard && m.Placements != nil) {
			wanted[replica] = member
		}
	}
	return wanted
}

// replicas returns the replicas of a shard, and for each whether it is a voter.
func (r *reconfigurer) replicas(ctx context.Context, shard uint64) (votes map[uint64]bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, ChangeTimeout)
	defer cancel()
	if votes, err = r.Raft.Replicas(ctx, shard); err != nil {
		return nil, fmt.Errorf("read the replicas of shard %d: %w", shard, err)
	}
	return votes, nil
}

// staysAvailable reports whether a majority of a shard's voters is still reachable if a further replica becomes a
// voter.
func (r *reconfigurer) staysAvailable(votes map[uint64]bool, replica uint64) bool {
	all := voters(votes)
	all[replica] = true
	return r.majority(all)
}

func voters(votes map[uint64]bool) map[uint64]bool {
	out := maps.Clone(votes)
	maps.DeleteFunc(out, func(_ uint64, votes bool) bool { return !votes })
	return out
}

// remove removes a replica from a shard whose leader is this node. If it is the replica of this node, remove transfers
// the leadership instead, and the next leader removes the replica.
func (r *reconfigurer) remove(ctx context.Context, shard uint64, votes map[uint64]bool, replica uint64) error {
	rest := voters(votes)
	delete(rest, replica)
	if votes[replica] && !r.majority(rest) {
		return fault.New(fault.Unavailable, "no_quorum",
			"removing replica %d of shard %d would leave no reachable majority", replica, shard)
	}
	if replica == r.View.Shard(shard).Own {
		r.StepDown(shard)
		return nil
	}
	return r.changed("a member leaves a shard", shard, replica, r.Raft.Remove(ctx, shard, replica))
}

// changed logs a change of the replicas unless it has failed with err, and returns err.
func (r *reconfigurer) changed(what string, shard, replica uint64, err error) error {
	if err == nil {
		r.Logger.Info(what, "shard", shard, "node", r.name(replica), "replica", replica)
	}
	return err
}

// write writes the list unless it has changed since the given version.
func (r *reconfigurer) write(ctx context.Context, next *membership.List, version uint64) error {
	ctx, cancel := context.WithTimeout(ctx, ChangeTimeout)
	defer cancel()
	err := r.store.Write(ctx, next, version)
	if fault.KindOf(err) == fault.Conflict {
		return nil // the next round decides again, with the newer list
	}
	return err
}

// hasData reports whether a member keeps a replica of any data shard, or may do so because a change is under way.
func (r *reconfigurer) hasData(ctx context.Context, m List, member uint64) bool {
	return slices.ContainsFunc(r.View.DataShards(), func(shard uint64) bool {
		return r.keepsData(m, member, shard) || r.isChanging(ctx, m, shard)
	})
}

// keepsData reports whether a member has to keep a replica of a data shard. If the shard has lost its majority, a
// replica that the member was about to give up counts too, because raft may still need its vote.
func (r *reconfigurer) keepsData(m List, member, shard uint64) bool {
	for _, other := range m.wanted(shard) {
		if other.ReplicaID == member {
			return true
		}
	}
	if !r.LacksMajority(m, shard) {
		return false
	}
	if member == r.Self || m.Replica(member) == nil {
		return r.View.Shard(shard).Own != 0
	}
	return r.View.Replica(member, shard).Applied > 0
}

// isChanging reports whether the replicas of a data shard are being changed. Changes of members wait for that, but not
// for a placed shard that has lost its majority.
func (r *reconfigurer) isChanging(ctx context.Context, m List, shard uint64) bool {
	return !r.isSettled(ctx, m, shard) && (m.Placements == nil || !r.LacksMajority(m, shard))
}

// isSettled reports whether the leader of a shard has changed its replicas to those of the list.
func (r *reconfigurer) isSettled(ctx context.Context, m List, shard uint64) bool {
	leader := r.View.Shard(shard).Leader
	if leader == r.Self {
		return r.Settled(shard) >= m.Version
	}
	if m.Replica(leader) == nil {
		return false
	}
	settled := func() bool { return r.View.Replica(leader, shard).Settled >= m.Version }
	return settled() || r.View.Poll(ctx, leader) && settled() // the last poll may be too old
}
