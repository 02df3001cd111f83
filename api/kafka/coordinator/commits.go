package coordinator

import (
	"context"

	"leat/api/kafka/assignment"
)

// Permit allows a client to commit offsets.
type Permit struct {
	// Fence is the value of Record.Fence on which the commits depend. It is negative if the client is no member.
	Fence int32
	// Stale is the set of partitions that the member may not commit in its epoch.
	Stale map[assignment.Partition]bool
	// Topics has the ID that the topic of each partition had when the member was assigned it, or zero if that is unknown.
	Topics map[assignment.Partition]assignment.TopicID
}

// Code returns OK if the Permit covers a partition, and otherwise StaleEpoch.
func (p Permit) Code(partition assignment.Partition) Code {
	if p.Stale[partition] {
		return StaleEpoch
	}
	return OK
}

// Committing returns a Permit if a client may commit offsets. A client that is no member has a negative generation, and
// may commit while the group has no members.
func (s *Groups) Committing(ctx context.Context, m Member, partitions ...assignment.Partition) (p Permit, code Code) {
	p.Fence = -1
	code = s.ask(ctx, m.Group, func(g *group) Code {
		switch {
		case m.Generation < 0 && len(g.members) == 0:
			return OK
		case !g.exists():
			return GroupNotFound
		}
		code := g.permit(m, partitions, &p)
		switch {
		case code != OK || g.consumers != nil:
			return code
		case g.state == completing:
			return Rebalancing
		}
		g.renew(g.members[m.ID])
		return OK
	})
	return p, code
}

// Transacting is like Committing for offsets in a transaction. Producers may know only the name of the group, so one
// that names no member always passes. The code is never Rebalancing, which is fatal to Java's producer.
func (s *Groups) Transacting(ctx context.Context, m Member, partitions ...assignment.Partition) (p Permit, code Code) {
	p.Fence = -1
	code = s.ask(ctx, m.Group, func(g *group) Code {
		switch {
		case m.Generation < 0 && (len(g.members) == 0 || m.ID == "" && m.Instance == ""):
			return OK
		case !g.exists():
			return IllegalGeneration
		}
		return g.permit(m, partitions, &p)
	})
	return p, code
}

// permit fills in the Permit of a member, or returns the reason why it gets none.
func (g *group) permit(m Member, partitions []assignment.Partition, p *Permit) (code Code) {
	p.Fence = g.fence
	p.Topics = make(map[assignment.Partition]assignment.TopicID, len(partitions))
	if g.consumers == nil {
		for _, partition := range partitions {
			p.Topics[partition] = g.topics[partition.Topic]
		}
		_, code = g.findCurrent(m)
		return code
	}
	if _, code = g.find(m); code != OK {
		return code
	}
	p.Stale = make(map[assignment.Partition]bool)
	for _, partition := range partitions {
		p.Topics[partition] = g.consumers.HeldIn(m.ID, partition)
		if !g.consumers.MayCommit(m.ID, m.Generation, partition) {
			p.Stale[partition] = true
		}
	}
	return OK
}

// Overtaken decides about a member's commit after the Store has been found to have a fence of at least the given value,
// which is not that of its Permit. If the code is OK, the member may ask for a new Permit. That is so in the consumer
// protocol, where the fence also advances for the partitions of other members.
func (s *Groups) Overtaken(ctx context.Context, m Member, fence int32) Code {
	return s.ask(ctx, m.Group, func(g *group) Code {
		_, code := g.find(m)
		switch {
		case code != OK:
			return code
		case g.latest < fence:
			g.unload() // another node has advanced the fence
			return NotCoordinator
		case g.consumers == nil:
			return Rebalancing
		}
		return g.awaitSaved(ctx)
	})
}

// Fetching returns OK if a member may read the offsets of its group, and the value of the fence. Only the consumer
// protocol restricts that; in a classic group the fence is negative.
func (s *Groups) Fetching(ctx context.Context, m Member) (fence int32, code Code) {
	fence = -1
	code = s.ask(ctx, m.Group, func(g *group) Code {
		if g.consumers == nil {
			return OK
		}
		fence = g.fence
		_, code := g.find(m)
		if code == OK && !g.consumers.Accepts(m.ID, m.Generation) {
			return StaleEpoch
		}
		return code
	})
	return fence, code
}
