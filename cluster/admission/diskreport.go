package admission

import (
	"slices"

	"leat/cluster/disk"
	"leat/cluster/members"
)

// A leader also refuses writes that would not fit on a peer, and the peer does not learn of these. So the leader logs
// them and lists the peer in its status, and every node then reports the peer's disk as full.

// refuseFor returns the error for a write to a shard that does not fit on a peer, and records the refusal.
func (a *Admitter) refuseFor(other *members.Remote, status *members.Status, shard uint64) error {
	if !status.Short && !status.Disk.Full { // otherwise the peer reports and logs it
		if !a.hasRefusedFor(other) {
			a.logger.Warn("the disk of another node is almost full: this node refuses writes that do not fit on it",
				"node", other.ID, "shard", shard, "free_bytes", status.Disk.Free)
		}
		refusal, _ := a.refusals.LoadOrStore(other.ReplicaID, new(disk.Refusal))
		refusal.(*disk.Refusal).Note(status.Disk)
	}
	return errNodeFull(other.ID, shard, status.Disk.Free)
}

// hasRefusedFor reports whether this node has recently refused a write that did not fit on a reachable peer.
func (a *Admitter) hasRefusedFor(other *members.Remote) bool {
	refusal, found := a.refusals.Load(other.ReplicaID)
	status := other.Status()
	return found && status != nil && refusal.(*disk.Refusal).Holds(status.Disk)
}

// FullPeers returns the value of members.Status.FullPeers.
func (a *Admitter) FullPeers() (ids []uint64) {
	for id, other := range a.peers.Members().Others {
		if a.hasRefusedFor(other) {
			ids = append(ids, id)
		}
	}
	return ids
}

// ReportsFull reports whether any reachable node refuses writes for lack of space on the disk of a member. The result
// is for operators. Decisions use DiskOf, because one large write must not move replicas.
func (a *Admitter) ReportsFull(member uint64) bool {
	m := a.peers.Members()
	if state, short, _ := a.DiskOf(m, member); short || state.Full || slices.Contains(a.FullPeers(), member) {
		return true
	}
	for _, other := range m.Others {
		if status := other.Status(); status != nil && slices.Contains(status.FullPeers, member) {
			return true
		}
	}
	return false
}
