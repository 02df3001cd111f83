package coordinator

import (
	"slices"
	"time"
)

// rebalance makes all members join again.
func (g *group) rebalance() {
	g.gathering = g.state == empty
	g.state, g.round, g.assigned = preparing, g.round+1, false
	g.failSyncs(Rebalancing)
	if g.gathering {
		g.start(&g.phase, g.owner.limits.InitialDelay, g.endJoins)
		return
	}
	g.start(&g.phase, g.rebalanceTimeout(), g.endJoins)
}

func (g *group) failSyncs(code Code) {
	for _, m := range g.members {
		if m.syncing != nil {
			m.answerSync(SyncAnswer{Code: code})
			g.renew(m)
		}
	}
}

// rebalanceTimeout returns the longest rebalance timeout of the members.
func (g *group) rebalanceTimeout() (longest time.Duration) {
	for _, m := range g.members {
		longest = max(longest, m.Rebalance)
	}
	return longest
}

// tryBegin begins the next generation if all members have joined. A new group first waits for further members.
func (g *group) tryBegin() {
	if g.state != preparing || g.gathering && len(g.members) > 0 || len(g.pending) > 0 {
		return
	}
	for _, m := range g.members {
		if m.joining == nil {
			return
		}
	}
	g.begin()
}

// endJoins begins the next generation without the members that have not joined in time. A static member keeps its
// place until its session ends, because it may just be restarting.
func (g *group) endJoins() {
	g.gathering = false
	for _, m := range g.members {
		if m.joining == nil && (m.Instance == "" || m.Protocols == nil) {
			g.drop(m, UnknownMember)
		}
	}
	g.begin()
}

// begin saves the next generation, and then answers the members.
func (g *group) begin() {
	if g.beginning {
		return
	}
	g.phase.stop()
	g.latest = g.fence + 1
	if len(g.members) == 0 {
		g.state, g.fence, g.protocol, g.leader = empty, g.latest, "", ""
		g.topics = nil
		g.save(nil)
		return
	}
	g.beginning = true
	g.save(func(code Code) {
		g.beginning = false
		if code == OK && g.answerJoins() {
			return
		}
		for _, m := range g.members {
			if m.joining != nil {
				m.answerJoin(JoinAnswer{Code: code, Member: m.ID})
				g.renew(m)
			}
		}
		g.start(&g.phase, g.rebalanceTimeout(), g.endJoins)
		g.tryBegin()
	})
}

// answerJoins tells the members of a new generation who they are, and its leader who the others are. It returns false
// if no member waits for that.
func (g *group) answerJoins() bool {
	members := g.sorted()
	joined := slices.DeleteFunc(slices.Clone(members), func(m *member) bool { return m.joining == nil })
	if len(joined) == 0 {
		return false
	}
	if leader := g.members[g.leader]; leader == nil || leader.joining == nil {
		g.leader = joined[0].ID
	}
	g.state, g.fence, g.protocol = completing, g.latest, g.choose()
	g.noteTopics()
	for _, m := range members {
		m.synced = false
	}
	for _, m := range joined {
		m.answerJoin(g.joinAnswer(m))
		g.renew(m)
	}
	g.start(&g.phase, g.rebalanceTimeout(), g.endSyncs)
	return true
}

// endSyncs removes the members that have not asked for their share in time, because nobody reads their partitions.
func (g *group) endSyncs() {
	before := len(g.members)
	for _, m := range g.members {
		if !m.synced {
			g.drop(m, UnknownMember)
		}
	}
	if len(g.members) < before {
		g.changed()
	}
}

// choose returns the protocol that all members support and most prefer.
func (g *group) choose() (best string) {
	votes, supported := make(map[string]int), make(map[string]bool)
	for _, m := range g.sorted() {
		for _, p := range m.Protocols {
			if supported[p.Name] = supported[p.Name] || g.supported(p.Name, nil); !supported[p.Name] {
				continue
			}
			if votes[p.Name]++; votes[p.Name] > votes[best] {
				best = p.Name
			}
			break
		}
	}
	return best
}

// supported reports whether all members support a protocol, apart from one, which may be nil.
func (g *group) supported(protocol string, except *member) bool {
	for _, m := range g.members {
		if _, ok := findProtocol(m.Protocols, protocol); !ok && m != except && m.Protocols != nil {
			return false
		}
	}
	return true
}

// joinAnswer describes the generation to a member.
func (g *group) joinAnswer(m *member) JoinAnswer {
	a := JoinAnswer{
		Generation: g.fence, Member: m.ID, Leader: g.leader, Protocol: g.protocol, ProtocolType: g.protocolType,
	}
	if m.ID == g.leader {
		a.Members = g.states()
	}
	return a
}
