package assignment

import (
	"cmp"
	"slices"
)

// member is a member with its progress towards its target.
type member struct {
	id, instance string
	interest     *interest
	assignor     string
	away         bool // see Group.Suspend

	// epoch is the last one that the member has been told, and confirmed the last one that it has sent in a heartbeat.
	// They differ until its next heartbeat, and for longer if answers are lost.
	epoch, confirmed int32

	target   map[string][]int32 // by topic
	held     map[Partition]holding
	revoking int  // how many of held it has been asked to revoke
	settled  bool // it holds exactly its target, in the epoch of the targets; false if that has not been checked
}

// holding is a member's ownership of a partition.
type holding struct {
	topic    TopicID
	since    int32 // the epoch of the member when it got the partition
	revoking bool
	unseen   bool // the member has never reported the partition
}

func newMember(id, instance string) *member {
	return &member{id: id, instance: instance, held: make(map[Partition]holding)}
}

// Report has the partitions that a member says it owns. A nil Report says nothing, and an empty one that it owns none.
type Report map[Reported]bool

// Reported is a partition in a Report.
type Reported struct {
	Topic TopicID
	Index int32
}

// Step is what a heartbeat has changed for its member.
type Step struct {
	// Changed says that the state has to be stored before the member is answered. A member that only enters a new epoch
	// does not count, because Restore repeats that.
	Changed bool
	Granted bool // the member has got partitions
	Revoked bool // it has been asked to revoke partitions
}

// Accepts reports whether a member can be in an epoch. If not, it has missed a change and has to join again.
func (g *Group) Accepts(id string, epoch int32) bool {
	m := g.members[id]
	return !m.away && epoch >= m.confirmed && epoch <= m.epoch
}

// Advance moves a member towards its target. epoch is that of its heartbeat: 0 if it joins, or one that the group
// Accepts.
func (g *Group) Advance(id string, epoch int32, owned Report) (step Step) {
	if g.Outdated() {
		g.retarget()
		step.Changed = true
	}
	m := g.members[id]
	m.confirmed = max(m.confirmed, epoch)
	m.noteReport(owned)
	if m.settled {
		return step
	}
	before := len(m.held)
	g.release(m, owned)
	if m.revoking == 0 {
		for _, p := range g.surplus(m) {
			h := m.held[p]
			h.revoking = true
			m.held[p] = h
			m.revoking++
			step.Revoked = true
		}
		g.release(m, owned) // it may never have begun to read them
	}
	step.Changed = step.Changed || step.Revoked || len(m.held) != before
	if m.revoking == 0 {
		m.epoch = g.targetEpoch
		m.confirmed = cmp.Or(m.confirmed, m.epoch) // earlier epochs belong to an earlier member with this ID
		step.Granted = g.grant(m)
	}
	step.Changed = step.Changed || step.Granted
	return step
}

func (m *member) noteReport(owned Report) {
	if owned == nil {
		return
	}
	for p, h := range m.held {
		if h.unseen && owned[Reported{h.topic, p.Index}] {
			h.unseen = false
			m.held[p] = h
		}
	}
}

// surplus returns the partitions that a member holds although they are not in its target.
func (g *Group) surplus(m *member) (partitions []Partition) {
	for p, h := range m.held {
		if h.topic != g.topics[p.Topic].ID || !slices.Contains(m.target[p.Topic], p.Index) {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// release frees the partitions that a member has been asked to revoke and no longer reports.
//
// A client cannot take up a partition whose topic has been deleted meanwhile, and then reports neither its arrival nor
// its revocation. So such a partition is freed without a report.
func (g *Group) release(m *member, owned Report) {
	if m.revoking == 0 {
		return
	}
	for p, h := range m.held {
		revoked := owned != nil && !owned[Reported{h.topic, p.Index}]
		if h.revoking && (revoked || h.unseen && g.topics[p.Topic].ID != h.topic) {
			delete(m.held, p)
			delete(g.owners, p)
			m.revoking--
		}
	}
}

// grant gives a member the free partitions of its target, and reports whether there were any. A member that is away
// reads nothing, so its partitions count as free.
func (g *Group) grant(m *member) (granted bool) {
	m.settled = true
	for topic, indexes := range m.target {
		for _, index := range indexes {
			p := Partition{topic, index}
			switch owner := g.owners[p]; {
			case owner == m:
				continue
			case owner != nil && !owner.away:
				m.settled = false
				continue
			case owner != nil:
				delete(owner.held, p)
			}
			g.owners[p], m.held[p] = m, holding{topic: g.topics[topic].ID, since: m.epoch, unseen: true}
			granted = true
		}
	}
	return granted
}

// Progress is where a member stands.
type Progress struct {
	Epoch    int32
	Revoking bool // it has partitions to revoke
	Waiting  bool // it lacks partitions that other members have to revoke first
}

// Progress returns where a member stands after Advance.
func (g *Group) Progress(id string) Progress {
	m := g.members[id]
	return Progress{Epoch: m.epoch, Revoking: m.revoking > 0, Waiting: m.revoking == 0 && !m.settled}
}

// MayCommit reports whether a member may commit a partition in an epoch. It may not if another member owns it. An
// earlier epoch is allowed if the member has owned the partition ever since, as in KIP-1251. So a change of other
// members does not abort its transaction.
func (g *Group) MayCommit(id string, epoch int32, p Partition) bool {
	m := g.members[id]
	switch owner := g.owners[p]; {
	case m.away:
		return false
	case owner == m:
		return epoch >= m.held[p].since && epoch <= m.epoch
	default:
		return owner == nil && epoch == m.epoch
	}
}

// HeldIn returns the ID of the topic in which a member holds a partition. It is zero if the member does not hold it.
func (g *Group) HeldIn(id string, p Partition) TopicID { return g.members[id].held[p].topic }
