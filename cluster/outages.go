package cluster

import "leat/log/bus"

// Outages returns Serving for the shards that this node cannot serve. On a healthy node it allocates nothing.
func (a *Admin) Outages() (outages map[uint64]bus.Serving) {
	for _, s := range a.shards.all() {
		if now := a.Serving(s.id); !now.OK() {
			if outages == nil {
				outages = make(map[uint64]bus.Serving)
			}
			outages[s.id] = now
		}
	}
	return outages
}

// isUnreached reports whether it is known that no leader of a shard answers this node, although raft may name one.
func (s *shards) isUnreached(in *shard) bool {
	reason := s.peers.health.serving(in).Reason
	return reason == bus.CutOff || reason == bus.NoLeader
}
