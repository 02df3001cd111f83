package kafka

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/kafka/assignment"
	"leat/api/kafka/coordinator"
	"leat/log/bus"
)

// beater is a member of the group "g" with the consumer protocol.
type beater struct {
	wire
	kmsg.ConsumerGroupHeartbeatRequest // its next heartbeat, in which it owns what it was last assigned
}

func (c wire) beater(id string, topics ...string) *beater {
	return &beater{c, kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: id, RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: topics,
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}}
}

func (m *beater) beat(want ...int16) *beater {
	m.t.Helper()
	a := m.wants("heartbeat of "+m.MemberID, &m.ConsumerGroupHeartbeatRequest, want...).(*kmsg.ConsumerGroupHeartbeatResponse)
	if a.Assignment != nil {
		m.MemberEpoch, m.Topics = a.MemberEpoch, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for _, t := range a.Assignment.Topics {
			m.Topics = append(m.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
	return m
}

func (m *beater) commit(partition int32, offset int64) *kmsg.OffsetCommitRequest {
	q := commitOf(&kmsg.HeartbeatRequest{Group: m.Group, MemberID: m.MemberID, Generation: m.MemberEpoch}, partition)
	q.Version, q.Topics[0].Partitions[0].Offset = 9, offset
	return q
}

// fetch returns the member's offset in a partition of "t".
func (m *beater) fetch(partition int32) int64 {
	m.t.Helper()
	a := m.wants("fetch", &kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{{
		Group: m.Group, MemberID: &m.MemberID, MemberEpoch: m.MemberEpoch,
		Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{partition}}},
	}}})
	return a.(*kmsg.OffsetFetchResponse).Groups[0].Topics[0].Partitions[0].Offset
}

// slowNode lets a test act after the coordinator has permitted a commit, and before the commit is stored.
type slowNode struct {
	*troubledNode
	meanwhile atomic.Pointer[func()] // is called once
}

func (n *slowNode) delay() {
	if f := n.meanwhile.Swap(nil); f != nil {
		(*f)()
	}
}

func (n *slowNode) SetCommit(ctx context.Context, g bus.GroupOffset, c bus.Commit, fence *bus.Fence) error {
	n.delay()
	return n.troubledNode.SetCommit(ctx, g, c, fence)
}

func (n *slowNode) CommitOffsets(ctx context.Context, t bus.Transactor, commits []bus.PendingCommit) []error {
	n.delay()
	return n.troubledNode.CommitOffsets(ctx, t, commits)
}

// newSlowRig is like newTroubledRig with a slowNode.
func newSlowRig(t *testing.T) (*rig, *slowNode) {
	n := &slowNode{troubledNode: new(troubledNode)}
	n.trouble.Store(&trouble{})
	g := newRig(t, func(s *Server) {
		n.Node = s.config.Node
		s.config.Node, s.groupStore.node = n, n
	})
	g.createTopic(t, "t", 2)
	return g, n
}

// TestCommitDuringAHandOver has partition 1 move to a second member while the first one commits. The commit succeeds
// for partition 0, which stays, although the fence has advanced.
func TestCommitDuringAHandOver(t *testing.T) {
	t.Parallel()
	for partition := range 2 {
		for transactional, refusal := range map[bool]*kerr.Error{false: kerr.StaleMemberEpoch, true: kerr.IllegalGeneration} {
			t.Run(fmt.Sprint("partition ", partition, ", transactional ", transactional), func(t *testing.T) {
				t.Parallel()
				g, n := newSlowRig(t)
				c, others := g.dial(t, "boss"), g.dial(t, "boss")
				a, b := others.beater("a", "t").beat(), others.beater("b", "t")
				var q kmsg.Request = a.commit(int32(partition), 7)
				p := c.transactor("copier")
				if transactional {
					p.wants("add the group", p.request(kmsg.AddOffsetsToTxn, 3))
					pending := p.request(kmsg.TxnOffsetCommit, 3).(*kmsg.TxnOffsetCommitRequest)
					pending.MemberID, pending.Generation = a.MemberID, a.MemberEpoch
					pending.Topics[0].Topic, pending.Topics[0].Partitions[0].Partition = "t", int32(partition)
					q = pending
				}
				n.meanwhile.Store(new(func() {
					for _, m := range []*beater{b, a, a, b} {
						m.beat()
					}
				}))
				c.wants("the commit", q, [][]int16{nil, {refusal.Code}}[partition]...)
				if transactional {
					p.end(true)
				}
				if got := b.fetch(int32(partition)); got != []int64{7, -1}[partition] {
					t.Errorf("the offset is %d", got)
				}
			})
		}
	}
}

// TestCommitBehindTheNextOwner has a partition change its owner while its shard cannot get the new fence. A commit of the
// previous owner that is still on its way fails once the next owner has read the offset.
func TestCommitBehindTheNextOwner(t *testing.T) {
	t.Parallel()
	g, n := newSlowRig(t)
	c, others := g.dial(t, "boss"), g.dial(t, "boss")
	shard, partition := n.otherShard(t, "g")
	a, b := others.beater("a", "t").beat(), others.beater("b", "t")
	q := a.commit(partition, 7)
	n.meanwhile.Store(new(func() {
		n.trouble.Store(&trouble{err: errNoMajority, shard: shard})
		b.beat()
		a.MemberEpoch = coordinator.Leaving
		a.beat()
		b.beat()
		n.trouble.Store(&trouble{})
		b.fetch(partition)
	}))
	c.wants("the late commit", q, kerr.UnknownMemberID.Code)
	if got := b.fetch(partition); got != -1 {
		t.Errorf("the offset is %d", got)
	}
}

// TestClassicCommitBehindTheNextOwner is TestCommitBehindTheNextOwner for members that fetch offsets without their IDs.
func TestClassicCommitBehindTheNextOwner(t *testing.T) {
	t.Parallel()
	g, n := newSlowRig(t)
	c, others := g.dial(t, "boss"), g.dial(t, "boss")
	shard, partition := n.otherShard(t, "g")
	first := c.joinAlone("g", coordinator.ConsumerType, "t")
	fetch := example(kmsg.OffsetFetch, 7, "t", "g").(*kmsg.OffsetFetchRequest)
	fetch.Topics[0].Partitions = []int32{partition}
	n.meanwhile.Store(new(func() {
		n.trouble.Store(&trouble{err: errNoMajority, shard: shard})
		others.joinAlone("g", coordinator.ConsumerType, "t", "another") // begins the next generation
		n.trouble.Store(&trouble{})
		others.wants("the next owner", fetch)
	}))
	if codes := errorCodes(c.must(commitOf(first, partition))); len(codes) == 0 {
		t.Error("the late commit has succeeded")
	}
	if got := c.wants("afterwards", fetch).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset; got != -1 {
		t.Errorf("the offset is %d", got)
	}
}

func TestConsumersOfOtherTokens(t *testing.T) {
	t.Parallel()
	g := newRig(t, nil)
	clerk, other := g.dial(t, "clerk"), g.dial(t, "other")
	clerk.beater("a", "payroll").beat(kerr.TopicAuthorizationFailed.Code)
	a := clerk.beater("a")
	a.SubscribedTopicRegex = new(".*")
	orders, _ := g.config.Node.Topic("shop.orders")
	a.beat()
	if len(a.Topics) != 1 || a.Topics[0].TopicID != idOf(orders) {
		t.Errorf("a pattern of a token with a prefix gets %v", a.Topics)
	}
	other.beater("b", "payroll").beat(kerr.GroupAuthorizationFailed.Code)
	describe := &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{"g"}}
	other.wants("description", describe, kerr.GroupAuthorizationFailed.Code)
	g.dial(t, "boss").beater("c", "payroll").beat()
	a.beat() // it stays beside a member that its token does not cover
	shown := clerk.wants("description", describe).(*kmsg.ConsumerGroupDescribeResponse).Groups[0].Members
	if len(shown) != 1 || shown[0].MemberID != "a" {
		t.Errorf("a token with a prefix sees %+v", shown)
	}
}

func TestMemberIDIsText(t *testing.T) {
	t.Parallel()
	newRig(t, nil).dial(t, "boss").beater("\xff", "payroll").beat(kerr.InvalidRequest.Code)
}

// TestConsumersStayOnAFullDisk refreshes the list of a group's members after a heartbeat has changed its record a little.
func TestConsumersStayOnAFullDisk(t *testing.T) {
	t.Parallel()
	g, n, c := newTroubledRig(t)
	c.beater("a", "t").beat()
	r, err := g.groupStore.Load(t.Context(), "g")
	if err != nil {
		t.Fatal(err)
	}
	n.trouble.Store(&trouble{err: errNoMajority, growing: true})
	r.Consumers.Epoch++
	r.Optional = true
	if version, err := g.groupStore.Save(t.Context(), "g", &r); err != nil || version != r.Version {
		t.Errorf("the record has version %d after %d: %v", version, r.Version, err)
	}
}

// TestConsumerProtocolIsRefused has clients join where only the classic protocol works. franz-go gets the code after
// which it changes to that protocol.
func TestConsumerProtocolIsRefused(t *testing.T) {
	t.Parallel()
	occupied, static := newRig(t, nil), newRig(t, nil)
	occupied.dial(t, "boss").wants("join", example(kmsg.JoinGroup, 3, "payroll", "g"))
	static.dial(t, "boss").joinAlone("g", coordinator.ConsumerType, "payroll")
	for g, want := range map[*rig]*kerr.Error{
		occupied: kerr.GroupIDNotFound, static: kerr.CoordinatorLoadInProgress,
	} {
		for software, want := range map[string]*kerr.Error{"librdkafka": want, franzGo: kerr.UnsupportedVersion} {
			c := g.dial(t, "boss")
			c.must(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software, ClientSoftwareVersion: "1"})
			c.beater("a", "payroll").beat(want.Code)
		}
	}
}

// TestLargeConsumerGroupIsStoredBriefly stores a group whose assignment does not fit. It keeps its protocol and epoch.
func TestLargeConsumerGroupIsStoredBriefly(t *testing.T) {
	member := assignment.StoredMember{Target: slices.Repeat([][2]int32{{0, 0}}, maxRecordBytes/6+1)}
	got := decodeRecord(bus.Doc{Version: 1, Value: encodeRecord(&coordinator.Record{
		Members:   []coordinator.MemberState{{ID: "a"}},
		Consumers: &assignment.Stored{Epoch: 7, Members: map[string]assignment.StoredMember{"a": member}},
	})})
	if got.Consumers == nil || got.Consumers.Epoch != 7 || len(got.Consumers.Members) > 0 {
		t.Errorf("the group is stored as %.200v", fmt.Sprint(got.Consumers))
	}
}
