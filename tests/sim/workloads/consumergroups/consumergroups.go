// Package consumergroups has groups of Kafka's consumers whose members join, leave, die and fall silent.
//
// The owner of a partition fetches its offset once, and then commits each following one. If the commits of two owners
// succeeded, both would commit the same offset. Unlike those of a client library, commits do not wait for rebalances,
// nor stop when the session has expired, so only the coordinator prevents that.
package consumergroups

import (
	"fmt"
	"sync/atomic"
	"time"

	"leat/cmd/server"
	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

const (
	session    = 3 * time.Second
	partitions = 3
	// calmRounds is how often in a row all partitions of a group have to advance within a session before a member is
	// disrupted. Without these intervals, no time limit would hold for its progress.
	calmRounds = 3
)

// Classic uses the protocol in which a member assigns the partitions.
func Classic() sim.Workload { return workload("classic", newClassicMember) }

// Consumer uses the protocol of KIP-848, in which the coordinator does.
func Consumer() sim.Workload { return workload("consumer", newConsumerMember) }

// workload has a group of counters, which commit plain offsets, and a group of copiers, which use transactions.
func workload(name string, p protocol) sim.Workload {
	return sim.Workload{
		Name:      "kafka-" + name + "-groups",
		Configure: func(s *server.Settings) { s.Kafka.Session = session },
		Start: func(c *sim.Cluster) func() {
			counters, copiers := newGroup(c, "counters-"+name), newGroup(c, "copiers-"+name)
			counters.start(3, p, func(_ *sim.Client, caller *kafkaclient.Caller) committer { return counter{caller} })
			copiers.start(2, p, func(at *sim.Client, _ *kafkaclient.Caller) committer { return &copier{cluster: c, at: at} })
			copies := readCopies(c, copiers.name)
			return func() {
				counters.finalOffsets()
				copies.check(copiers.finalOffsets())
			}
		},
	}
}

// group is a consumer group that subscribes to the topic of the same name.
type group struct {
	cluster *sim.Cluster
	name    string
	history *history
	rounds  atomic.Int64 // counts towards calmRounds
}

func newGroup(c *sim.Cluster, name string) *group {
	c.CreateTopic(name, partitions)
	return &group{cluster: c, name: name, history: newHistory()}
}

func (g *group) start(members int, p protocol, newCommitter func(*sim.Client, *kafkaclient.Caller) committer) {
	c := g.cluster
	for range members {
		at := c.NewClient(g.name)
		m := newMembership(g, p, c.NewClient(g.name))
		w := &worker{group: g, membership: m, caller: kafkaclient.NewCaller(c, at)}
		w.committer = newCommitter(at, w.caller)
		c.Go("kafka/heartbeat/"+g.name, session/6, m.step)
		c.Go("kafka/"+g.name+"/member", 700*time.Millisecond, w.step)
	}
	c.Go("kafka/"+g.name+"/partitions", 100*time.Millisecond, g.awaitRound)
}

// awaitRound waits until every partition has a further commit.
func (g *group) awaitRound(*sim.Client) error {
	began := time.Now()
	for p, before := range g.history.latest() {
		for g.history.latest()[p] == before {
			if time.Since(began) > kafkaclient.PollLimit || g.cluster.Stopping() {
				return fmt.Errorf("partition %d stays at offset %d", p, before)
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
	g.rounds.Add(1)
	if time.Since(began) > session {
		g.rounds.Store(0)
	}
	return nil
}

// fetch returns the committed offset of a partition, and checks it against the history.
func (g *group) fetch(caller *kafkaclient.Caller, claim kafkaclient.Claim) (int64, error) {
	before := g.history.latest()[claim.Partition]
	offset, err := caller.Committed(claim)
	if err == nil {
		g.cluster.Must(g.history.fetched(claim, offset, before))
	}
	return offset, err
}

func (g *group) finalOffsets() (offsets [partitions]int64) {
	caller := kafkaclient.NewCaller(g.cluster, g.cluster.Admin)
	for p := range int32(partitions) {
		testenv.Succeeds(g.cluster.T, g.name+" has stable offsets", func() (err error) {
			offsets[p], err = g.fetch(caller, kafkaclient.Claim{Group: g.name, Topic: g.name, Partition: p, Generation: -1})
			return err
		})
	}
	g.cluster.Logf("%s: offsets %v", g.name, offsets)
	return offsets
}
