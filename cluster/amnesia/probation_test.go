package amnesia

import (
	"testing"
	"time"

	"leat/cluster/members"
	"leat/cluster/membership"
	"leat/cluster/raftlog"
)

const testShard = 2

func at(term, index uint64) raftlog.Position { return raftlog.Position{Term: term, Index: index} }

// newProbation returns the probation of replica 3, which has started with 10 entries in term 4.
func newProbation(start time.Time) *probation {
	return &probation{
		shard: testShard, started: membership.Progress{Replica: 3, Term: 4, Index: 10},
		witnesses: make(map[uint64]witness), changed: start,
	}
}

type heard struct {
	contact         contact
	committed, last raftlog.Position
	seen            membership.Progress
}

func (p *probation) hearFrom(member uint64, h heard, now time.Time) {
	p.hear(member, h.contact, &Report{
		Logs: map[uint64]raftlog.Extent{testShard: {Committed: h.committed, Last: h.last}},
		Seen: map[uint64]membership.Progress{testShard: h.seen},
	}, now)
}

// others returns the members 1 and 2, which keep the shard, and 4, which does not.
func others() (all, replicas []*members.Remote) {
	for _, id := range []uint64{1, 2, 4} {
		all = append(all, &members.Remote{Replica: membership.Replica{ReplicaID: id}})
	}
	return all, all[:2]
}

// TestVotes: whether a candidate whose log ends like the replica's own gets its vote, at once and after the time limit.
func TestVotes(t *testing.T) {
	equal, gone := heard{answered, at(3, 8), at(4, 10), membership.Progress{Replica: 3, Term: 4, Index: 10}}, heard{contact: absent}
	knows := func(replica, term, index uint64) heard {
		return heard{contact: answered, seen: membership.Progress{Replica: replica, Term: term, Index: index}}
	}
	for name, c := range map[string]struct {
		members      [3]heard
		early, later bool
	}{
		"all agree":                          {[3]heard{equal, equal, {contact: answered}}, true, true},
		"the others are unreachable":         {[3]heard{equal, gone, gone}, true, true},
		"a member is starting":               {[3]heard{equal, {contact: awaited}, gone}, false, true},
		"a log is longer":                    {[3]heard{equal, {contact: answered, last: at(4, 11)}, gone}, false, true},
		"a shorter log has a later term":     {[3]heard{equal, {contact: answered, last: at(5, 9)}, gone}, false, true},
		"a longer log has an earlier term":   {[3]heard{equal, {contact: answered, last: at(3, 20)}, gone}, true, true},
		"a later entry is committed":         {[3]heard{equal, {contact: answered, committed: at(4, 11)}, gone}, false, false},
		"entries are forgotten":              {[3]heard{equal, gone, knows(3, 4, 11)}, false, false},
		"a vote is forgotten":                {[3]heard{equal, gone, knows(3, 5, 10)}, false, false},
		"an earlier replica had more":        {[3]heard{equal, gone, knows(7, 9, 99)}, true, true},
		"amnesia, and all replicas answer":   {[3]heard{equal, knows(3, 4, 11), gone}, true, true},
		"amnesia, and a replica has more":    {[3]heard{{contact: answered, last: at(4, 11)}, knows(3, 4, 11), gone}, false, false},
		"amnesia, and a replica is starting": {[3]heard{{contact: awaited}, knows(3, 4, 11), gone}, false, false},
	} {
		start := time.Now()
		p := newProbation(start)
		all, replicas := others()
		for i, h := range c.members {
			p.hearFrom(all[i].ReplicaID, h, start)
		}
		early := p.mayVote(at(4, 10), all, replicas, start.Add(patience-1))
		later := p.mayVote(at(4, 10), all, replicas, start.Add(patience))
		if early != c.early || later != c.later {
			t.Errorf("%s: it votes at once: %v, after the time limit: %v", name, early, later)
		}
	}
}

// TestPatienceBeginsAgain: a node that has waited alone for long still waits for a member that has just appeared.
func TestPatienceBeginsAgain(t *testing.T) {
	start := time.Now()
	p, later := newProbation(start), start.Add(time.Hour)
	all, replicas := others()
	for _, other := range all {
		p.hearFrom(other.ReplicaID, heard{contact: absent}, start)
	}
	p.hearFrom(1, heard{contact: awaited}, later)
	if p.mayVote(at(4, 10), all, replicas, later.Add(time.Second)) {
		t.Error("it does not wait for a member that is starting")
	}
}

// TestCommittedEntryOutlastsItsWitness: what a member has reported as committed stays so when that member goes down.
func TestCommittedEntryOutlastsItsWitness(t *testing.T) {
	now := time.Now()
	p := newProbation(now)
	all, replicas := others()
	p.hearFrom(1, heard{contact: answered, committed: at(6, 12), last: at(6, 12)}, now)
	p.hearFrom(1, heard{contact: absent}, now)
	if later := now.Add(time.Hour); p.mayVote(at(4, 10), all, replicas, later) || !p.mayVote(at(6, 12), all, replicas, later) {
		t.Error("its vote does not depend on the committed entry")
	}
	if !p.isDeposed(5) || p.isDeposed(6) {
		t.Error("only the leaders before the term of that entry are deposed")
	}
}
