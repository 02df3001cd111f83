package kafkaclient

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/tests/sim"
)

// Caller sends single requests to their coordinators or leaders, and does not repeat them. It is for one goroutine.
type Caller struct {
	cluster *sim.Cluster
	at      *sim.Client
	client  *kgo.Client // nil after a failure
}

// NewCaller returns a Caller on the machine of at.
func NewCaller(c *sim.Cluster, at *sim.Client) *Caller { return &Caller{cluster: c, at: at} }

// Request implements kmsg.Requestor. It returns the error code of a response about a group as an error. If the
// coordinator is unavailable, the next request looks it up again, with a new client.
func (c *Caller) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	if c.client == nil {
		c.client = New(c.cluster, c.at, kgo.RequestRetries(0))
	}
	began, name := time.Now(), kmsg.NameForKey(request.Key())
	response, err := c.client.Request(ctx, request)
	unanswered := err != nil
	if err == nil {
		err = errorOf(response)
	}
	c.cluster.Debugf("%s@%s: %s %v took %s: %v %v",
		c.at.Name, c.at.Host.IP(), name, request, time.Since(began), response, err)
	if err == nil {
		return response, nil
	}
	if unanswered || kerr.IsRetriable(err) && err != kerr.UnstableOffsetCommit {
		c.client.Close()
		c.client = nil
	}
	return response, fmt.Errorf("%s: %w", name, err)
}

// errorOf returns the first error in a response about a group, and at most one of its partitions.
func errorOf(response kmsg.Response) error {
	var code int16
	switch r := response.(type) {
	case *kmsg.JoinGroupResponse:
		code = r.ErrorCode
	case *kmsg.SyncGroupResponse:
		code = r.ErrorCode
	case *kmsg.HeartbeatResponse:
		code = r.ErrorCode
	case *kmsg.ConsumerGroupHeartbeatResponse:
		code = r.ErrorCode
	case *kmsg.AddOffsetsToTxnResponse:
		code = r.ErrorCode
	case *kmsg.OffsetCommitResponse:
		code = r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.TxnOffsetCommitResponse:
		code = r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.OffsetFetchResponse:
		code = r.Groups[0].ErrorCode
		for _, topic := range r.Groups[0].Topics {
			code = cmp.Or(code, topic.Partitions[0].ErrorCode)
		}
	}
	return kerr.ErrorForCode(code)
}

// Claim is the right of a member to commit the offset of a partition.
type Claim struct {
	Group, Topic string
	Partition    int32
	MemberID     string // "" for a client that is no member
	Generation   int32  // or the epoch of the member; -1 for a client that is no member
}

// Committed returns the group's offset, or 0 if it has none. It fails while a transaction has a pending offset.
func (c *Caller) Committed(claim Claim) (int64, error) {
	group := kmsg.OffsetFetchRequestGroup{
		Group: claim.Group, MemberEpoch: claim.Generation,
		Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: claim.Topic, Partitions: []int32{claim.Partition}}},
	}
	if claim.MemberID != "" {
		group.MemberID = &claim.MemberID
	}
	request := kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{group}, RequireStable: true}
	response, err := request.RequestWith(context.Background(), c)
	if err != nil {
		return 0, err
	}
	return max(0, response.Groups[0].Topics[0].Partitions[0].Offset), nil
}

// Commit commits an offset.
func (c *Caller) Commit(claim Claim, offset int64) error {
	_, err := c.Request(context.Background(), &kmsg.OffsetCommitRequest{
		Group: claim.Group, MemberID: claim.MemberID, Generation: claim.Generation,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: claim.Topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{
			{Partition: claim.Partition, Offset: offset, LeaderEpoch: -1},
		}}},
	})
	return err
}
