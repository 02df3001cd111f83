package kafka

import (
	"errors"
	"io"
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
