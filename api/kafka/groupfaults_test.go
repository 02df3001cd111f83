package kafka

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/kafka/coordinator"
	"leat/internal/fault"
	"leat/log/bus"
)

// trouble is what is wrong with a troubledNode.
type trouble struct {
	err        error  // of reads that need a majority, and of writes
	growing    bool   // only writes that need disk space fail
	shard      uint64 // the only shard that is affected, 0 = all
	leaderless bool
}

// troubledNode is a node whose calls for groups can be made to fail.
type troubledNode struct {
	Node
	trouble atomic.Pointer[trouble]
}

// newTroubledRig returns a rig, its node, and a connection. The topic "t" has two partitions.
func newTroubledRig(t *testing.T) (*rig, *troubledNode, wire) {
	t.Helper()
	n := new(troubledNode)
	n.trouble.Store(&trouble{})
	g := newRig(t, func(s *Server) {
		n.Node = s.config.Node
		s.config.Node, s.groupStore.node = n, n
		s.brokers.cluster, s.groupStore.brokers.cluster = n, n
	})
	g.createTopic(t, "t", 2)
	return g, n, g.dial(t, "boss")
}

func (n *troubledNode) failure(shard uint64, grows bool) error {
	if t := n.trouble.Load(); (grows || !t.growing) && (t.shard == 0 || t.shard == shard) {
		return t.err
	}
	return nil
}

func (n *troubledNode) failureAt(g bus.GroupOffset, grows bool) error {
	at, _ := n.Locate(g.Topic, g.Partition)
	return n.failure(at.Shard, grows)
}

func (n *troubledNode) ShardLeader(shard uint64) (leader, term uint64) {
	if n.trouble.Load().leaderless && n.failure(shard, false) != nil {
		return 0, 0
	}
	return n.Node.ShardLeader(shard)
}

func (n *troubledNode) Locate(topic string, p int32) (bus.Location, bool) {
	at, ok := n.Node.Locate(topic, p)
	if ok {
		at.Leader, _ = n.ShardLeader(at.Shard)
	}
	return at, ok
}

func (n *troubledNode) Shards() []bus.Shard {
	all := n.Node.Shards()
	for i := range all {
		all[i].LeaderID, _ = n.ShardLeader(all[i].ID)
	}
	return all
}

func (n *troubledNode) Confirm(ctx context.Context, shard uint64) error {
	if err := n.failure(shard, false); err != nil {
		return err
	}
	return n.Node.Confirm(ctx, shard)
}

func (n *troubledNode) Transact(ctx context.Context, t bus.Txn) (bus.TxnResult, error) {
	if err := n.failure(t.Shard, len(t.Puts) > 0 && !t.Frees); err != nil {
		return bus.TxnResult{}, err
	}
	return n.Node.Transact(ctx, t)
}

func (n *troubledNode) SetCommit(ctx context.Context, g bus.GroupOffset, c bus.Commit, fence *bus.Fence) error {
	if err := n.failureAt(g, true); err != nil {
		return err
	}
	return n.Node.SetCommit(ctx, g, c, fence)
}

func (n *troubledNode) DeleteCommit(ctx context.Context, g bus.GroupOffset) error {
	if err := n.failureAt(g, false); err != nil {
		return err
	}
	return n.Node.DeleteCommit(ctx, g)
}

func (n *troubledNode) Commits(ctx context.Context, places []bus.GroupOffset) ([]*bus.Commit, []bool, error) {
	for _, g := range places {
		if err := n.failureAt(g, false); err != nil {
			return nil, nil, err
		}
	}
	return n.Node.Commits(ctx, places)
}

// commitOf returns the request with which a member commits offset 1 in a partition of "t".
func commitOf(m *kmsg.HeartbeatRequest, partition int32) *kmsg.OffsetCommitRequest {
	q := example(kmsg.OffsetCommit, 7, "t", m.Group).(*kmsg.OffsetCommitRequest)
	q.Generation, q.MemberID = m.Generation, m.MemberID
	q.Topics[0].Partitions[0].Partition, q.Topics[0].Partitions[0].Offset = partition, 1
	return q
}

// wants sends a request and compares the error codes of its answer.
func (c wire) wants(what string, q kmsg.Request, want ...int16) kmsg.Response {
	c.t.Helper()
	a := c.must(q)
	if got := slices.Compact(errorCodes(a)); !slices.Equal(got, want) {
		c.t.Errorf("%s, %s in version %d: codes %v, want %v", what, kmsg.NameForKey(q.Key()), q.GetVersion(), got, want)
	}
	return a
}

var errNoMajority = fault.New(fault.Unavailable, "no_quorum", "no majority")

// TestGroupCallsInTrouble makes each call about groups while the node cannot serve it. The answer has a code that
// Kafka's clients handle in that call by trying again, unless the call can do without the node.
func TestGroupCallsInTrouble(t *testing.T) {
	t.Parallel()
	unavailable, elsewhere := []int16{kerr.CoordinatorNotAvailable.Code}, []int16{kerr.NotCoordinator.Code}
	loading := []int16{kerr.CoordinatorLoadInProgress.Code}
	for name, what := range map[string]trouble{
		"no leader":   {err: errNoMajority, leaderless: true},
		"no majority": {err: errNoMajority},
		"timeout":     {err: fault.New(fault.Timeout, "unknown_outcome", "not confirmed")},
		"deadline":    {err: context.DeadlineExceeded},
		"full disk":   {err: fault.New(fault.DiskFull, "disk_full", "full"), growing: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, n, c := newTroubledRig(t)
			m := c.joinAlone("g", coordinator.ConsumerType, "t")
			c.wants("before", example(kmsg.OffsetCommit, 7, "t", "idle"))
			n.trouble.Store(&what)
			for _, call := range []struct {
				request                          kmsg.Request
				noLeader, noMajority, onFullDisk []int16
			}{
				{&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}, unavailable, nil, nil},
				{m, elsewhere, nil, nil},
				{&kmsg.SyncGroupRequest{Group: "g", Generation: m.Generation, MemberID: m.MemberID}, elsewhere, nil, nil},
				{example(kmsg.JoinGroup, 3, "t", "new"), elsewhere, unavailable, unavailable},
				{commitOf(m, 0), elsewhere, unavailable, unavailable},
				{example(kmsg.OffsetCommit, 2, "t", "idle"), elsewhere, unavailable, unavailable},
				{example(kmsg.OffsetFetch, 1, "t", "g"), elsewhere, loading, nil},
				{example(kmsg.OffsetFetch, 7, "t", "g"), elsewhere, loading, nil},
				{example(kmsg.OffsetFetch, 9, "t", "g"), elsewhere, loading, nil},
				{example(kmsg.DescribeGroups, 5, "", "idle"), elsewhere, unavailable, nil},
				{&kmsg.ListGroupsRequest{}, nil, nil, nil},
				{example(kmsg.OffsetDelete, 0, "payroll", "g"), elsewhere, unavailable, nil},
				{&kmsg.LeaveGroupRequest{Group: "g", MemberID: m.MemberID}, elsewhere, nil, nil},
				{example(kmsg.DeleteGroups, 2, "", "g"), elsewhere, unavailable, nil},
			} {
				switch {
				case what.leaderless:
					c.wants(name, call.request, call.noLeader...)
				case what.growing:
					c.wants(name, call.request, call.onFullDisk...)
				default:
					c.wants(name, call.request, call.noMajority...)
				}
			}
			n.trouble.Store(&trouble{})
			c.wants("afterwards", commitOf(c.joinAlone("new", coordinator.ConsumerType, "t"), 0))
		})
	}
}

// otherShard returns the data shard that does not coordinate a group, and the partition of "t" that it has.
func (n *troubledNode) otherShard(t *testing.T, group string) (shard uint64, partition int32) {
	t.Helper()
	for p := range int32(2) {
		if at, _ := n.Locate("t", p); at.Shard != n.DataShard(group) {
			return at.Shard, p
		}
	}
	t.Fatal("both partitions are in the shard of the group")
	return 0, 0
}

// TestGroupBesideALostShard: a shard without a majority only keeps a group from using the offsets in that shard. When
// it is back, the generation that has begun without it can commit there.
func TestGroupBesideALostShard(t *testing.T) {
	t.Parallel()
	_, n, c := newTroubledRig(t)
	shard, lost := n.otherShard(t, "g")
	n.trouble.Store(&trouble{err: errNoMajority, shard: shard, leaderless: true})
	m := c.joinAlone("g", coordinator.ConsumerType, "t")
	fetch := example(kmsg.OffsetFetch, 7, "t", "g").(*kmsg.OffsetFetchRequest)
	fetch.Topics[0].Partitions = []int32{1 - lost}
	c.wants("the other partition", fetch)
	c.wants("the other partition", commitOf(m, 1-lost))
	c.wants("the lost partition", commitOf(m, lost), kerr.CoordinatorNotAvailable.Code)
	n.trouble.Store(&trouble{})
	c.wants("the shard is back", commitOf(m, lost))
}

// TestCoordinatorBesideASlowShard: the coordinator keeps its clients while the shard of a partition times out.
func TestCoordinatorBesideASlowShard(t *testing.T) {
	t.Parallel()
	for protocol, join := range map[string]func(wire) (*kmsg.HeartbeatRequest, kmsg.Request){
		"classic": func(c wire) (*kmsg.HeartbeatRequest, kmsg.Request) {
			m := c.joinAlone("g", coordinator.ConsumerType, "t")
			return m, m
		},
		"consumer": func(c wire) (*kmsg.HeartbeatRequest, kmsg.Request) {
			m := &c.beater("a", "t").beat().ConsumerGroupHeartbeatRequest
			return &kmsg.HeartbeatRequest{Group: "g", MemberID: m.MemberID, Generation: m.MemberEpoch}, m
		},
	} {
		_, n, c := newTroubledRig(t)
		shard, slow := n.otherShard(t, "g")
		m, heartbeat := join(c)
		fetch := example(kmsg.OffsetFetch, 9, "t", "g").(*kmsg.OffsetFetchRequest)
		fetch.Groups[0].MemberID, fetch.Groups[0].MemberEpoch = &m.MemberID, m.Generation
		fetch.Groups[0].Topics[0].Partitions = []int32{slow}
		n.trouble.Store(&trouble{err: context.DeadlineExceeded, shard: shard})
		c.wants(protocol, fetch, kerr.CoordinatorLoadInProgress.Code)
		c.wants(protocol, &kmsg.OffsetFetchRequest{Version: 7, Group: "g"}, kerr.CoordinatorLoadInProgress.Code)
		c.wants(protocol, commitOf(m, slow), kerr.CoordinatorNotAvailable.Code)
		c.wants(protocol, heartbeat)
		n.trouble.Store(&trouble{})
		c.wants(protocol, fetch)
	}
}

// TestOffsetFetchAtFormerCoordinator: librdkafka is disconnected, because it does not retry NOT_COORDINATOR.
func TestOffsetFetchAtFormerCoordinator(t *testing.T) {
	t.Parallel()
	g, n, c := newTroubledRig(t)
	n.trouble.Store(&trouble{err: errNoMajority, leaderless: true})
	fetch := example(kmsg.OffsetFetch, 7, "t", "g")
	c.asJava().wants("Java", fetch, kerr.NotCoordinator.Code)
	for _, s := range []software{{"librdkafka", "1.9.2"}, {"confluent-kafka-go", "2.10.0"}, {"own", "1-librdkafka-2.8.0"}} {
		if _, err := g.dial(t, "boss").as(s.name, s.version).call(fetch); !errors.Is(err, io.EOF) {
			t.Errorf("%v: got %v, want a closed connection", s, err)
		}
	}
}
