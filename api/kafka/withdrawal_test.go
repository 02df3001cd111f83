package kafka

import (
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log/bus"
)

// hangingNode is a member of a cluster whose disk can hang while it holds the locks of the data shards.
type hangingNode struct {
	Node
	hangs  atomic.Bool
	healed <-chan struct{}
}

func (*hangingNode) Lone() bool { return false }

func (n *hangingNode) Serving(uint64) (s bus.Serving) {
	if n.hangs.Load() {
		s.Reason = bus.DiskHangs
	}
	return s
}

func (n *hangingNode) Locate(topic string, p int32) (bus.Location, bool) {
	<-n.healed
	return n.Node.Locate(topic, p)
}

func (n *hangingNode) Partition(topic string, p int32) (bus.Partition, error) {
	<-n.healed
	return n.Node.Partition(topic, p)
}

// TestLockedStores: the calls of producers and consumers avoid the locks. Others lose their connection.
func TestLockedStores(t *testing.T) {
	t.Parallel()
	n := &hangingNode{healed: t.Context().Done()}
	g := newRig(t, func(s *Server) { n.Node, s.config.Node, s.brokers.cluster = s.config.Node, n, n })
	n.hangs.Store(true)
	for want, keys := range map[*kerr.Error][]kmsg.Key{
		kerr.NotLeaderForPartition: {kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch},
		kerr.NotCoordinator:        {kmsg.JoinGroup, kmsg.Heartbeat, kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.EndTxn},
		kerr.LeaderNotAvailable:    {kmsg.Metadata},
	} {
		for _, key := range keys {
			g.dial(t, "boss").wants("the disk hangs", example(key, 4, "payroll", "g"), want.Code)
		}
	}
	if _, err := g.dial(t, "boss").call(example(kmsg.DescribeLogDirs, 4, "payroll", "")); !errors.Is(err, io.EOF) {
		t.Errorf("a blocked request: got %v, want a closed connection", err)
	}
}

// cutOffNode is a member of a cluster of two that can lose contact with the leaders.
type cutOffNode struct {
	Node
	cut atomic.Bool
}

const otherID = 77

func (*cutOffNode) Lone() bool { return false }

func (n *cutOffNode) Serving(uint64) (s bus.Serving) {
	if n.cut.Load() {
		s.Reason = bus.CutOff
	}
	return s
}

func (n *cutOffNode) Members() []bus.Member {
	return []bus.Member{
		{ReplicaID: n.ID(), Reachable: true},
		{ReplicaID: otherID, Services: map[string]string{ServiceName: "other:9092"}},
	}
}

// TestOldClientsGetAnotherLeader: KafkaJS discards a response to Metadata in which a partition has an error.
func TestOldClientsGetAnotherLeader(t *testing.T) {
	t.Parallel()
	n := new(cutOffNode)
	g := newRig(t, func(s *Server) { n.Node, s.config.Node, s.brokers.cluster = s.config.Node, n, n })
	n.cut.Store(true)
	for version, want := range map[int16]struct {
		leader int32
		code   int16
	}{1: {otherID, 0}, 6: {otherID, 0}, 7: {-1, kerr.LeaderNotAvailable.Code}} {
		answer, err := g.dial(t, "boss").call(example(kmsg.Metadata, version, "payroll", ""))
		if err != nil {
			t.Fatal(err)
		}
		p := answer.(*kmsg.MetadataResponse).Topics[0].Partitions[0]
		if p.Leader != want.leader || p.ErrorCode != want.code || p.ErrorCode == 0 && !slices.Contains(p.ISR, p.Leader) {
			t.Errorf("version %d: got %+v, want %+v", version, p, want)
		}
	}
}
