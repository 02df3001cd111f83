package doctor

import (
	"fmt"
	"slices"

	"leat/api"
	"leat/internal/usertext"
)

// majority is the state of the voters of one shard.
type majority struct {
	shard         uint64
	there, voters int
	impaired      int  // reachable voters that cannot serve the shard
	linkDown      bool // between two reachable voters
}

// spare returns how many more voters may fail. It is negative if the majority is lost.
func (m majority) spare() int {
	spare := m.there - (m.voters/2 + 1)
	if m.linkDown && m.voters == fewestReplicas { // the ends of the link are no majority without the third voter
		return min(spare, 0)
	}
	return max(spare-m.impaired, min(spare, 0)) // an impaired node may still vote
}

// majorities returns the state of the voters of each shard, the metadata shard first. A joining member does not count
// yet, and a leaving one only counts in the data shards that it still keeps.
func majorities(seen api.ClusterState, visits []visit) (all []majority) {
	nodes, visited := make(map[string]api.NodeState), make(map[string]*visit)
	for i, n := range seen.Nodes {
		nodes[n.ID], visited[n.ID] = n, &visits[i]
	}
	for _, s := range seen.Shards {
		m := majority{shard: s.Shard}
		var answering []string
		for _, r := range s.Replicas {
			n, known := nodes[r.ID]
			if !known || r.NonVoting || n.State == "joining" || n.State == "leaving" && len(s.Replicas) == len(nodes) {
				continue
			}
			m.voters++
			if n.Reachable && len(n.Diverged) == 0 {
				m.there++
				answering = append(answering, n.ID)
				if isImpaired(&n, visited[n.ID], s.Shard) {
					m.impaired++
				}
			}
		}
		if s.LeaderID == nil && s.Kind == "data" && len(nodes) > fewestReplicas {
			m.voters = max(m.voters, fewestReplicas) // it still counts the replicas of nodes that were removed meanwhile
		}
		m.linkDown = hasLinkDown(seen.BrokenLinks, answering)
		all = append(all, m)
	}
	return all
}

// checkQuorum reports how many more members may fail, whichever they are. The shard with the fewest spare voters
// decides that: in a cluster of seven, a shard that three nodes keep survives the loss of only one of them.
func checkQuorum(seen api.ClusterState, visits []visit) Finding {
	all := majorities(seen, visits)
	if len(all) == 0 {
		return Finding{}
	}
	weakest := slices.MinFunc(all, func(a, b majority) int { return a.spare() - b.spare() })
	message := fmt.Sprintf("%d of %d voting members answer node %s", all[0].there, all[0].voters, seen.NodeID)
	const restore = `start the others; where their directories are lost, docs/operations/recovery.md, "A majority is lost"`
	if all[0].spare() < 0 {
		return Finding{"quorum", StatusFail, message + ": nothing can be written", restore}
	}
	if weakest != all[0] {
		message += fmt.Sprintf(", and %d of the %d that keep shard %d", weakest.there, weakest.voters, weakest.shard)
	}
	if weakest.impaired > 0 {
		message += fmt.Sprintf(", but %d of them cannot serve", weakest.impaired)
	}
	switch spare := weakest.spare(); {
	case spare < 0:
		return Finding{"quorum", StatusFail, message + ": nothing can be written to that shard", restore}
	case spare == 0 && weakest.linkDown:
		return Finding{"quorum", statusWarn, message + ": a link between them is down, so one more loss can stop writes",
			"repair the link before any node is restarted"}
	case spare == 0:
		return Finding{"quorum", statusWarn, message + ": one more loss stops writes",
			"bring the members above back before anything else is restarted; with none missing, add members up to three or five"}
	default:
		return healthy("quorum", "%s: %s more may be lost", message, usertext.Thousands(int64(spare)))
	}
}
