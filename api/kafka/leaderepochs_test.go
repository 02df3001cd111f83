package kafka

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/kafka/coordinator"
	"leat/log"
	"leat/log/bus"
)

// recreate replaces a topic with one that has eight records.
func (g *rig) recreate(t *testing.T, name string) {
	t.Helper()
	c := g.dial(t, "boss")
	c.wants("delete", example(kmsg.DeleteTopics, 5, name, ""))
	g.createTopic(t, name, 1)
	for range 2 {
		q := example(kmsg.Produce, 7, name, "").(*kmsg.ProduceRequest)
		q.Topics[0].Partitions[0].Records = sentBatch(t, kgo.SnappyCompression(), -1, 0, 4)
		c.wants("produce", q)
	}
}

func (c wire) leaderEpoch(name string) int32 {
	c.t.Helper()
	return c.must(example(kmsg.Metadata, 12, name, "")).(*kmsg.MetadataResponse).Topics[0].Partitions[0].LeaderEpoch
}

func (c wire) committed(topic string) kmsg.OffsetFetchResponseTopicPartition {
	c.t.Helper()
	return c.wants("offsets", example(kmsg.OffsetFetch, 7, topic, "g")).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
}

func fetchOf(version int16, id topicID, epoch int32) *kmsg.FetchRequest {
	q := example(kmsg.Fetch, version, "payroll", "").(*kmsg.FetchRequest)
	q.Topics[0].TopicID, q.Topics[0].Partitions[0].CurrentLeaderEpoch = id, epoch
	return q
}

// TestLeaderEpochsAreStable pins the computation. If an upgrade raised an epoch, consumers would go back to offset 0.
func TestLeaderEpochsAreStable(t *testing.T) {
	t.Parallel()
	for createdMs, want := range map[int64]int32{0: 16_777_223, 1_800_000_000_000: 49_551_623} {
		if got := epochOf(bus.Topic{ID: 7, CreatedMs: createdMs}); got != want {
			t.Errorf("a topic from %d has the epoch %d, want %d", createdMs, got, want)
		}
	}
}

func TestReadsOfRecreatedTopic(t *testing.T) {
	t.Parallel()
	g := newRig(t, nil)
	c := g.dial(t, "other").asJava()
	oldID, old := c.topicID("payroll"), c.leaderEpoch("payroll")
	g.recreate(t, "payroll")
	id, epoch := c.topicID("payroll"), c.leaderEpoch("payroll")
	c.wants("the old ID", fetchOf(13, oldID, noEpoch), kerr.UnknownTopicID.Code)
	g.dial(t, "clerk").wants("another token", fetchOf(13, id, epoch), kerr.TopicAuthorizationFailed.Code)
	for version := int16(10); version <= 18; version++ {
		c.wants("the old epoch", fetchOf(version, id, old), kerr.FencedLeaderEpoch.Code)
		for sent, want := range map[int32]int32{noEpoch: noEpoch, 0: noEpoch, epoch: epoch, epoch + 1: epoch} {
			p := c.wants("fetch", fetchOf(version, id, sent)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
			got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &p, kgo.DefaultDecompressor(), nil)
			if len(got.Records) != 8 || got.Records[0].LeaderEpoch != want || got.Records[7].LeaderEpoch != want {
				t.Errorf("version %d with the epoch %d: %+v", version, sent, got)
			}
		}
	}
	for asked, want := range map[int32]int64{old: 0, epoch: 8, 0: 8} {
		q := example(kmsg.OffsetForLeaderEpoch, 4, "payroll", "").(*kmsg.OffsetForLeaderEpochRequest)
		q.Topics[0].Partitions[0].LeaderEpoch = asked
		if p := c.wants("end", q).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]; p.EndOffset != want {
			t.Errorf("epoch %d ends at %d, want %d", asked, p.EndOffset, want)
		}
	}
	for from, want := range map[int64]string{0: "-1 true", 5: "0 false"} {
		q := fetchOf(12, id, epoch)
		q.Topics[0].Partitions[0].FetchOffset, q.Topics[0].Partitions[0].LastFetchedEpoch = from, old
		p := c.wants("fetch", q).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if got := fmt.Sprint(p.DivergingEpoch.EndOffset, len(p.RecordBatches) > 0); got != want {
			t.Errorf("from offset %d of the old topic, the divergence and whether there are records: %s, want %s", from, got, want)
		}
	}
	list := example(kmsg.ListOffsets, 7, "payroll", "").(*kmsg.ListOffsetsRequest)
	list.Topics[0].Partitions[0].Timestamp, list.Topics[0].Partitions[0].CurrentLeaderEpoch = atEnd, old
	c.wants("the old epoch", list, kerr.FencedLeaderEpoch.Code)
	list.Topics[0].Partitions[0].CurrentLeaderEpoch = epoch
	if p := c.wants("list", list).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; p.LeaderEpoch != epoch {
		t.Errorf("the end has the epoch %d", p.LeaderEpoch)
	}
	for offset, want := range map[int64]int32{8: epoch, 9: noEpoch} {
		q := example(kmsg.OffsetCommit, 7, "payroll", "g").(*kmsg.OffsetCommitRequest)
		q.Topics[0].Partitions[0].Offset = offset
		c.wants("commit", q)
		if got := c.committed("payroll").LeaderEpoch; got != want {
			t.Errorf("the committed offset %d has the epoch %d, want %d", offset, got, want)
		}
	}
}

// slowWaiter lets a test act when a fetch begins to wait.
type slowWaiter struct {
	Node
	meanwhile func()
}

func (n slowWaiter) WaitUncommitted(topic string, p int32, after log.Offset) (<-chan struct{}, error) {
	n.meanwhile()
	return n.Node.WaitUncommitted(topic, p, after)
}

func TestTopicIsRecreatedDuringAFetch(t *testing.T) {
	t.Parallel()
	for version, want := range map[int16]*kerr.Error{12: kerr.UnknownTopicOrPartition, 13: kerr.UnknownTopicID} {
		waiting, recreated := make(chan struct{}), make(chan struct{})
		g := newRig(t, func(s *Server) {
			s.config.Node = slowWaiter{s.config.Node, func() {
				close(waiting)
				<-recreated
			}}
		})
		c := g.dial(t, "boss")
		q := fetchOf(version, c.topicID("payroll"), noEpoch)
		q.MinBytes, q.MaxWaitMillis = 1, 60_000
		_, _ = c.Write(frame(q))
		<-waiting
		g.recreate(t, "payroll")
		close(recreated)
		a, err := c.receive(q)
		if err != nil || a.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode != want.Code {
			t.Errorf("version %d: %+v, %v", version, a, err)
		}
	}
}

// commitFive commits offset 5 of partition 0 of the topic "t".
func (c wire) commitFive(m *kmsg.HeartbeatRequest, transactional bool, epoch int32, want ...int16) {
	c.t.Helper()
	if !transactional {
		q := commitOf(m, 0)
		q.Version, q.Topics[0].Partitions[0].Offset, q.Topics[0].Partitions[0].LeaderEpoch = 9, 5, epoch
		c.wants("commit", q, want...)
		return
	}
	p := c.transactor("copier")
	p.wants("add the group", p.request(kmsg.AddOffsetsToTxn, 3))
	q := p.request(kmsg.TxnOffsetCommit, 3).(*kmsg.TxnOffsetCommitRequest)
	q.MemberID, q.Generation, q.Topics[0].Topic = m.MemberID, m.Generation, "t"
	q.Topics[0].Partitions[0].Offset, q.Topics[0].Partitions[0].LeaderEpoch = 5, epoch
	c.wants("commit", q, want...)
	p.end(true)
}

func TestCommitsOfRecreatedTopic(t *testing.T) {
	t.Parallel()
	for name, join := range map[string]func(wire) *kmsg.HeartbeatRequest{
		"no member": func(wire) *kmsg.HeartbeatRequest { return &kmsg.HeartbeatRequest{Group: "g", Generation: -1} },
		"classic":   func(c wire) *kmsg.HeartbeatRequest { return c.joinAlone("g", coordinator.ConsumerType, "t") },
		"consumer": func(c wire) *kmsg.HeartbeatRequest {
			return &kmsg.HeartbeatRequest{Group: "g", MemberID: "a", Generation: c.beater("a", "t").beat().MemberEpoch}
		},
	} {
		for _, transactional := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", transactional ", transactional), func(t *testing.T) {
				t.Parallel()
				g, n := newSlowRig(t)
				c := g.dial(t, "boss").asJava()
				m, old := join(c), c.leaderEpoch("t")
				try := func(what string, epoch int32, want int64, codes ...int16) {
					c.commitFive(m, transactional, epoch, codes...)
					if got := c.committed("t").Offset; got != want {
						t.Errorf("after a commit %s the offset is %d, want %d", what, got, want)
					}
				}
				try("in the first topic", noEpoch, 5)
				n.meanwhile.Store(new(func() { g.recreate(t, "t") }))
				try("during the change", old, -1, kerr.UnknownTopicOrPartition.Code)
				try("with the old epoch", old, -1)
				if m.MemberID != "" {
					try("without an epoch", noEpoch, -1)
				}
				try("with the new epoch", c.leaderEpoch("t"), 5)
			})
		}
	}
}
