package control

import (
	"cmp"
	"context"
	"sync"

	"leat/cluster/membership"
	"leat/internal/fault"
	"leat/log/bus"
)

// maxMembers is the maximum number of members.
const maxMembers = 64

// AddMember adds a node to the cluster and returns it with its replica ID and state. It is idempotent. The node becomes
// a voter in the shards once it runs and has caught up. replaces is the replica ID of a member with the same name that
// has lost its data directory, or 0. The new member then keeps the old address unless m has another.
//
// Errors: Conflict "member_exists" (the name or address is taken), "membership_changing" (another change is in
// progress), "quorum_at_risk"; NotFound "not_found" for the member to be replaced; Exhausted "quota_exceeded"; those of
// the store.
func (c *Controller) AddMember(
	ctx context.Context, store Store, m bus.Member, replaces uint64,
) (membership.Member, error) {
	return c.change(ctx, store, func(l List) (replica uint64, changed bool, err error) {
		if replaces != 0 {
			return c.replace(ctx, l, &m, replaces)
		}
		if present := l.Node(m.ID); present != nil {
			switch {
			case present.State == membership.Leaving:
				return 0, false, errChanging(present)
			case present.RaftAddress != m.RaftAddress:
				return 0, false, fault.New(fault.Conflict, "member_exists",
					"Node %q is already a member, with the address %s", present.ID, present.RaftAddress)
			}
			return present.ReplicaID, false, nil
		}
		if other := l.blocksAdding(); other != nil {
			return 0, false, errChanging(other)
		}
		for _, other := range l.Members {
			if other.RaftAddress == m.RaftAddress {
				return 0, false, fault.New(fault.Conflict, "member_exists", "Member %q already has the address %s",
					other.ID, other.RaftAddress)
			}
		}
		limit, size := maxMembers, len(l.Members)
		replica = l.Add(nodeOf(&m))
		c.beginPlacing(l) // so that the new member gets its share instead of everything
		if l.Placements == nil {
			limit = membership.MaxVoters // because every member keeps every shard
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
func (c *Controller) replace(
	ctx context.Context, l List, m *bus.Member, replaces uint64,
) (replica uint64, changed bool, err error) {
	old, present := l.Replica(replaces), l.Node(m.ID)
	if present != nil && present.ReplicaID > replaces && present.State != membership.Leaving {
		return present.ReplicaID, false, nil // already replaced by an earlier call
	}
	switch {
	case old == nil || old.ID != m.ID:
		return 0, false, fault.New(fault.NotFound, "not_found", "There is no member %q with the replica ID %d",
			m.ID, replaces)
	case old.State == membership.Leaving:
		return 0, false, errChanging(old)
	case replaces == c.Self:
		return 0, false, fault.New(fault.Conflict, "member_exists",
			"Node %q cannot be replaced: it is running with its data directory, and has answered this request", m.ID)
	}
	if other := c.blocksRemoving(l, m.ID); other != nil {
		return 0, false, errChanging(other)
	}
	if err := c.checkQuorum(ctx, l, old); err != nil {
		return 0, false, err
	}
	old.State = membership.Leaving
	next := nodeOf(m)
	next.RaftAddress = cmp.Or(next.RaftAddress, old.RaftAddress)
	next.URL = cmp.Or(next.URL, old.URL)
	next.Priority = old.Priority
	return l.Add(next), true, nil
}

// RemoveMember removes a member from the cluster and returns it with its state: leaving, or removed once it belongs to
// no shard. It is idempotent. The member first transfers the leadership of its shards.
//
// Errors: NotFound "not_found"; Conflict "membership_changing", "quorum_at_risk" if too few members
// would remain, or too few of them are reachable; those of the store.
func (c *Controller) RemoveMember(ctx context.Context, store Store, id string) (membership.Member, error) {
	return c.change(ctx, store, func(l List) (replica uint64, changed bool, err error) {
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
		if other := c.blocksRemoving(l, id); other != nil {
			return 0, false, errChanging(other)
		}
		if err := c.checkQuorum(ctx, l, m); err != nil {
			return 0, false, err
		}
		m.State = membership.Leaving
		return m.ReplicaID, true, nil
	})
}

// blocksAdding returns a member whose change has to be complete before a node is added, or nil.
// Where shards are placed, a leaving member does not count, because it may need the new node to take its shards.
func (l List) blocksAdding() *membership.Member {
	return l.Changing(func(m *membership.Member) bool { return m.State == membership.Leaving && l.Placements != nil })
}

// blocksRemoving is like blocksAdding, for the removal or replacement of the node named except. A leaving member does
// not count if it is dead, because it cannot leave a shard that has lost its majority.
func (c *Controller) blocksRemoving(l List, except string) *membership.Member {
	return l.Changing(func(m *membership.Member) bool {
		return m.ID == except || m.State == membership.Leaving && l.Placements != nil && !c.reaches(m.ReplicaID)
	})
}

func errChanging(m *membership.Member) error {
	return fault.New(fault.Conflict, "membership_changing", "Node %q is still %s: wait until that change has finished",
		m.ID, m.State)
}

// checkQuorum returns an error if too few members would remain without m, or if no majority of them is reachable.
func (c *Controller) checkQuorum(ctx context.Context, l List, m *membership.Member) error {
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
			"Removing %q would leave %d members, and a cluster needs at least 2", m.ID, len(rest))
	}
	if !c.majority(rest) {
		c.pollUnreachable(ctx, rest) // one failed poll is no reason to refuse
	}
	if !c.majority(rest) {
		return fault.New(fault.Conflict, "quorum_at_risk",
			"Removing %q would leave %d members, and this node cannot reach a majority of them: start the other nodes first",
			m.ID, len(rest))
	}
	return nil
}

// pollUnreachable polls those of the members that did not answer their last poll, all at the same time.
func (c *Controller) pollUnreachable(ctx context.Context, members map[uint64]bool) {
	var polls sync.WaitGroup
	for member := range members {
		if !c.reaches(member) {
			polls.Go(func() { c.View.Poll(ctx, member) })
		}
	}
	polls.Wait()
}

// change calls decide with the list of members, writes the list if decide has changed it, and returns the member with
// the replica ID that decide returns.
func (c *Controller) change(
	ctx context.Context, store Store, decide func(List) (replica uint64, changed bool, err error),
) (membership.Member, error) {
	var replica uint64
	l, err := c.changeList(ctx, store, func(l List) (changed bool, err error) {
		replica, changed, err = decide(l)
		return changed, err
	})
	if err != nil {
		return membership.Member{}, err
	}
	if m := l.Replica(replica); m != nil {
		return *m, nil
	}
	for _, removed := range l.Removed {
		if removed.ReplicaID == replica {
			return membership.Member{ReplicaID: replica, ID: removed.ID, State: membership.Removed}, nil
		}
	}
	return membership.Member{}, fault.New(fault.Internal, "internal", "there is no replica %d", replica)
}

// changeList calls decide with the list of members, writes the list if decide has changed it, and returns it.
func (c *Controller) changeList(
	ctx context.Context, store Store, decide func(List) (changed bool, err error),
) (List, error) {
	for {
		list, version, err := store.Read(ctx)
		if err != nil {
			return List{}, err
		}
		l := List{List: &list, Version: version, Copies: c.View.List().Copies}
		changed, err := decide(l)
		if err != nil {
			return List{}, err
		}
		if changed {
			err = store.Write(ctx, l.List, version)
		}
		if fault.KindOf(err) == fault.Conflict {
			continue // another change was written first: decide again
		}
		return l, err
	}
}
