package kafka

import (
	"testing"
	"time"

	"leat/queries/node/supervisor"
	"leat/queries/source"
	"leat/queries/source/confirmation"
)

type stoppedClock struct{}

func (stoppedClock) Now() time.Time                       { return time.Unix(1, 0) }
func (stoppedClock) After(time.Duration) <-chan time.Time { return nil }

// TestDeposedLeaderIsNotAsked: a copier without a leader gets metadata from a broker that has missed an election.
func TestDeposedLeaderIsNotAsked(t *testing.T) {
	t.Parallel()
	node := supervisor.Node{Clock: stoppedClock{}}
	p := &partition{place: place{mirror: &mirror{remote: "t"}}}
	p.at.Epoch = 5
	c := &copier{partitions: []*partition{p}, shardTask: &shardTask{
		driver:        &driver{host: &source.Host{Config: source.Config{Node: node}}},
		confirmations: confirmation.NewPublisher(nil, node, 1, "prod"),
	}}
	for i, step := range []struct {
		at    time.Duration
		epoch int32
		asked bool
	}{
		{0, 4, false},
		{time.Second, 5, true},
		{time.Second, noEpoch, true},
		{time.Hour, 4, false},
		{time.Hour + deposedTime - 1, 4, false},
		{time.Hour + deposedTime, 4, true},
	} {
		p.leader.broker = noLeader
		named := &metadata{leaders: map[remotePartition]leadership{p.remote(): {1, step.epoch}}}
		c.assignLeaders(named, node.Clock.Now().Add(step.at))
		if asked := p.leader.broker != noLeader; asked != step.asked {
			t.Errorf("step %d: the leader is %v", i, p.leader)
		}
	}
}
