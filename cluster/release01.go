package cluster

import (
	"leat/cluster/proposal"
	"leat/internal/fault"
)

// checkBackup returns an error if a reachable node has release 0.1, which cannot mark its shards.
func (p *peers) checkBackup() error {
	for _, other := range p.members().others {
		if status := other.status.Load(); status != nil && status.Commands == 0 {
			return fault.New(fault.Unavailable, "not_ready", "Node %q has a version without backups: update it first", other.ID)
		}
	}
	return nil
}

// ContinuesSinks reports whether all members are known to resume the sinks of queries from their stored positions.
// Nodes of release 0.1 do not.
func (t *Topics) ContinuesSinks() bool {
	for _, other := range t.router.peers.members().others {
		if !other.continuesSinks.Load() {
			return t.commands.recorded(proposal.KindCopy) // the node may be joining, and not have answered yet
		}
	}
	return true
}
