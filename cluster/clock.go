package cluster

import (
	"context"

	"leat/cluster/members"
	"leat/internal/tick"
)

// keepTime compares the clocks at intervals until ctx ends.
func (n *Node) keepTime(ctx context.Context) {
	for range tick.Every(ctx, members.PollEvery) {
		n.compareClocks()
	}
}

// compareClocks gives the node's clock the latest samples of the other members. It never blocks.
func (n *Node) compareClocks() {
	survey := n.peers.SurveyClocks()
	for _, s := range n.shards.All() {
		survey.HasLeader = survey.HasLeader || s.Leader().ID != 0
		survey.LogTimeMs = max(survey.LogTimeMs, s.Clock.FollowedMs())
	}
	n.Clock.Compare(survey)
}
