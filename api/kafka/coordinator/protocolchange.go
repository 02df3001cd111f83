package coordinator

// Static members stay in their group when they stop. So a client that joins with the other protocol is not refused if
// only static members are left. Those that are known to have stopped are removed, and the client retries until the
// others have restarted too, or their sessions have ended.

// onlyStatic reports whether the group has members, and all of them are static.
func (g *group) onlyStatic() bool { return len(g.members) > 0 && len(g.instances) == len(g.members) }

// awaitsStaticClassics prepares a classic group for a join with the consumer protocol, and reports whether the client
// has to retry. As in any classic group, the new process of an instance replaces the old one.
func (g *group) awaitsStaticClassics(b *Beat) bool {
	if !g.onlyStatic() {
		return false
	}
	old := g.members[g.instances[b.Instance]]
	if b.FallsBack && (old == nil || len(g.members) > 1) { // it can read at once beside the others
		return false
	}
	if old != nil {
		g.drop(old, FencedInstance)
		g.changed()
	}
	return len(g.members) > 0
}

// awaitsStaticConsumers prepares a group with the consumer protocol for a classic join, and reports whether the client
// has to retry. While any member is running, other instances keep their places, because they may just be restarting.
func (g *group) awaitsStaticConsumers(r *JoinRequest) bool {
	if !g.onlyStatic() {
		return false
	}
	allAway := true
	for id := range g.members {
		allAway = allAway && g.consumers.Away(id)
	}
	for id, m := range g.members {
		if allAway || m.Instance == r.Instance && g.consumers.Away(id) {
			g.remove(m)
		}
	}
	return len(g.members) > 0
}
