package amnesia

import (
	"slices"
	"time"

	"leat/cluster/members"
	"leat/cluster/membership"
	"leat/cluster/raftlog"
)

// patience is the time limit of rule 2.
const patience = 10 * time.Second

// Report is a member's answer to a node with replicas on probation. The names of its fields are part of the protocol.
type Report struct {
	Logs map[uint64]raftlog.Extent      // of the member's own replicas, by shard
	Seen map[uint64]membership.Progress // of the asking node's replicas, by shard
}

// contact is the result of asking a member.
type contact uint8

const (
	awaited     contact = iota // it has not been asked yet, or is starting and cannot answer
	answered                   // it has sent a Report
	absent                     // it is unreachable
	conflicting                // it has committed other entries than the replica, so its Report does not count
)

// witness is what a replica on probation has last heard of a member.
type witness struct {
	contact contact
	last    raftlog.Position // the end of the member's log, if it has answered
}

// probation applies the rules of the package to one replica. It has no clock, disk or network.
type probation struct {
	shard   uint64
	started membership.Progress // what the replica had at its start; Index is the end of its log

	witnesses map[uint64]witness  // by member
	required  raftlog.Position    // the highest entry that a member has reported as committed
	forgotten membership.Progress // what the replica is known to have had; zero unless it has amnesia
	changed   time.Time           // the start, or the last time that a member became reachable
}

// hear records the result of asking a member. report is only read if the member has answered.
func (p *probation) hear(member uint64, c contact, report *Report, now time.Time) {
	if p.witnesses[member].contact == absent && c != absent {
		p.changed = now
	}
	if c != answered {
		p.witnesses[member] = witness{contact: c}
		return
	}
	log := report.Logs[p.shard]
	p.witnesses[member] = witness{answered, log.Last}
	if p.required.Before(log.Committed) {
		p.required = log.Committed
	}
	seen := report.Seen[p.shard]
	if seen.Replica == p.started.Replica && (seen.Term > p.started.Term || seen.Index > p.started.Index) {
		p.remember(seen)
	}
}

// remember records that the replica has amnesia, and once had at least this progress.
func (p *probation) remember(had membership.Progress) {
	p.forgotten = membership.Progress{
		Replica: had.Replica, Term: max(had.Term, p.forgotten.Term), Index: max(had.Index, p.forgotten.Index),
	}
}

func (p *probation) hasAmnesia() bool { return p.forgotten.Replica != 0 }

// mayVote reports whether the replica may vote for a candidate whose log ends at the given position. all are the other
// members, and replicas those of them that keep the shard.
func (p *probation) mayVote(candidate raftlog.Position, all, replicas []*members.Remote, now time.Time) bool {
	if candidate.Before(p.required) {
		return false
	}
	isAhead := func(other *members.Remote) bool { return candidate.Before(p.witnesses[other.ReplicaID].last) }
	if p.hasAmnesia() {
		return len(p.silent(replicas)) == 0 && !slices.ContainsFunc(all, isAhead)
	}
	isAwaited := func(other *members.Remote) bool { return p.witnesses[other.ReplicaID].contact == awaited }
	return now.Sub(p.changed) >= patience || !slices.ContainsFunc(all, isAwaited) && !slices.ContainsFunc(all, isAhead)
}

// silent returns the names of the given members that have not answered.
func (p *probation) silent(others []*members.Remote) (names []string) {
	for _, other := range others {
		if p.witnesses[other.ReplicaID].contact != answered {
			names = append(names, other.ID)
		}
	}
	return names
}

// isOutvoted reports whether a majority of the shard's replicas have committed other entries than this one.
func (p *probation) isOutvoted(replicas []*members.Remote) bool {
	count := 0
	for _, other := range replicas {
		if p.witnesses[other.ReplicaID].contact == conflicting {
			count++
		}
	}
	return count > (len(replicas)+1)/2
}

// isDeposed reports whether the leader of a term is known to have a successor. A replica that has forgotten the later
// term would otherwise give that leader a majority.
func (p *probation) isDeposed(term uint64) bool { return term < p.required.Term }
