package kafka

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
)

// laggingNode is like a follower: a write that another node has acknowledged only takes effect when it is asked to
// catch up with the shard of that write.
type laggingNode struct {
	Node
	pending atomic.Pointer[pendingWrite]
}

type pendingWrite struct {
	shard uint64
	apply func()
}

func (n *laggingNode) Settle(_ context.Context, shard uint64) {
	if w := n.pending.Load(); w != nil && w.shard == shard && n.pending.CompareAndSwap(w, nil) {
		w.apply()
	}
}

func (n *laggingNode) Confirm(ctx context.Context, shard uint64) error {
	n.Settle(ctx, shard)
	return nil
}

func (n *laggingNode) LatestPartition(ctx context.Context, topic string, p int32) (bus.Partition, error) {
	at, _ := n.Locate(topic, p)
	n.Settle(ctx, at.Shard)
	return n.Node.LatestPartition(ctx, topic, p)
}

// TestWritesAtLaggingNode: a call is decided after the node has applied what was acknowledged before it.
func TestWritesAtLaggingNode(t *testing.T) {
	t.Parallel()
	n := new(laggingNode)
	g := newRig(t, func(s *Server) { n.Node, s.config.Node, s.groupStore.node = s.config.Node, n, n })
	c, ctx := g.dial(t, "boss"), t.Context()
	check := func(err error) {
		if err != nil {
			t.Error(err)
		}
	}
	call := func(name string, q kmsg.Request, shard uint64, earlier func()) kmsg.Response {
		n.pending.Store(&pendingWrite{shard, earlier})
		a := c.must(q)
		if codes := errorCodes(a); len(codes) > 0 {
			t.Errorf("%s: the error codes are %v", name, codes)
		}
		return a
	}
	at, _ := n.Locate("payroll", 0)
	for i, offset := range []int64{-1, 2} {
		q := example(kmsg.DeleteRecords, 2, "payroll", "").(*kmsg.DeleteRecordsRequest)
		q.Topics[0].Partitions[0].Offset = offset
		a := call("DeleteRecords", q, at.Shard, func() {
			var block log.Block
			block.Add(nil, []byte("value"))
			_, err := n.Append(ctx, bus.Append{Topic: "payroll", Block: block})
			check(err)
		})
		if first := a.(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].LowWatermark; first != int64(i+1) {
			t.Errorf("after DeleteRecords with offset %d the partition begins at %d", offset, first)
		}
	}

	g.createTopic(t, "t", 2)
	call("CreatePartitions", example(kmsg.CreatePartitions, 3, "t", ""), bus.MetaShard, func() {
		check(n.DeleteTopic(ctx, "t"))
		_, err := n.CreateHashedTopic(ctx, "t", 1, keyHash)
		check(err)
	})
	call("CreateTopics", example(kmsg.CreateTopics, 6, "t", ""), bus.MetaShard, func() { check(n.DeleteTopic(ctx, "t")) })

	topic, _ := n.Topic("payroll")
	member := fmt.Sprintf("%s%d/g/m", bus.MemberPrefix, topic.ID)
	_, err := n.Transact(ctx, bus.Txn{Shard: at.Shard, Puts: []bus.Doc{{Key: member, Value: []byte("{}")}}})
	check(err)
	n.pending.Store(&pendingWrite{at.Shard, func() {
		_, err := n.Transact(ctx, bus.Txn{Shard: at.Shard, Deletes: []string{member}})
		check(err)
	}})
	if err := g.groupStore.Claim(ctx, "g"); err != nil {
		t.Errorf("a client cannot join a group that its member over HTTP has left: %v", err)
	}
}

// minorityNode cannot reach a majority of any shard.
type minorityNode struct{ Node }

func (minorityNode) Settle(context.Context, uint64) {}

func (minorityNode) Confirm(context.Context, uint64) error {
	return fault.New(fault.Unavailable, "no_quorum", "the shard has no leader")
}

// TestTopicExistsWithoutMajority: an application that creates its topics at each start learns that they exist.
func TestTopicExistsWithoutMajority(t *testing.T) {
	t.Parallel()
	g := newRig(t, func(s *Server) { s.config.Node = minorityNode{s.config.Node} })
	codes := errorCodes(g.dial(t, "boss").must(example(kmsg.CreateTopics, 6, "payroll", "")))
	if !slices.Equal(codes, []int16{kerr.TopicAlreadyExists.Code}) {
		t.Errorf("the error codes are %v", codes)
	}
}

// joiningNode has not heard from any leader, and knows no topic.
type joiningNode struct{ minorityNode }

func (joiningNode) ShardLeader(uint64) (leader, term uint64) { return 0, 0 }

func (joiningNode) TopicByID(uint64) (bus.Topic, bool) { return bus.Topic{}, false }

// TestFetchAtJoiningNode: a node that has lost its disk does not tell consumers that their topic is gone.
func TestFetchAtJoiningNode(t *testing.T) {
	t.Parallel()
	g := newRig(t, func(s *Server) {
		n := joiningNode{minorityNode{s.config.Node}}
		s.config.Node = n
	})
	topic, _ := g.config.Node.Topic("payroll")
	q := example(kmsg.Fetch, fetchTopicIDs, "payroll", "").(*kmsg.FetchRequest)
	q.Topics[0].TopicID = idOf(topic)
	if codes := errorCodes(g.dial(t, "boss").must(q)); !slices.Equal(codes, []int16{kerr.NotLeaderForPartition.Code}) {
		t.Errorf("the error codes are %v", codes)
	}
}
