package protocols

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
)

// awaitGroups waits until this broker coordinates a group. Kafka first has to create its topic for offsets.
func (c *conversation) awaitGroups(group string) {
	c.t.Helper()
	testenv.Eventually(c.t, "the group has a coordinator", func() bool {
		return c.findCoordinator(group).ErrorCode == 0 && c.describeGroup(group).ErrorCode == 0
	})
}

func (c *conversation) findCoordinator(group string) kmsg.FindCoordinatorResponseCoordinator {
	c.t.Helper()
	return c.send(&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{group}}).(*kmsg.FindCoordinatorResponse).Coordinators[0]
}

func (c *conversation) describeGroup(group string) kmsg.DescribeGroupsResponseGroup {
	c.t.Helper()
	return c.send(&kmsg.DescribeGroupsRequest{Groups: []string{group}}).(*kmsg.DescribeGroupsResponse).Groups[0]
}

// groupState returns the description of a group without the IDs of its members.
func (c *conversation) groupState(group string) string {
	c.t.Helper()
	d := c.describeGroup(group)
	var members []string
	for _, m := range d.Members {
		members = append(members, fmt.Sprintf("(%s %s %s, %d bytes of metadata, share %q)",
			quoted(m.InstanceID), m.ClientID, m.ClientHost, len(m.ProtocolMetadata), m.MemberAssignment))
	}
	slices.Sort(members)
	return fmt.Sprintf("%s %s %q %q %v", errorName(d.ErrorCode), d.State, d.ProtocolType, d.Protocol, members)
}

func (c *conversation) awaitGroup(group, state string, members int) {
	c.t.Helper()
	testenv.Eventually(c.t, fmt.Sprintf("the group is %s with %d members", state, members), func() bool {
		d := c.describeGroup(group)
		return d.State == state && len(d.Members) == members
	})
}

// listedGroup returns the entry of a group in the answer to ListGroups.
func (c *conversation) listedGroup(group string, request kmsg.ListGroupsRequest) string {
	c.t.Helper()
	answer := c.send(&request).(*kmsg.ListGroupsResponse)
	for _, g := range answer.Groups {
		if g.Group == group {
			return fmt.Sprintf("%q %s %s", g.ProtocolType, g.GroupState, g.GroupType)
		}
	}
	return "not listed, " + errorName(answer.ErrorCode)
}

func (c *conversation) deleteGroup(group string) string {
	c.t.Helper()
	return errorName(c.send(&kmsg.DeleteGroupsRequest{Groups: []string{group}}).(*kmsg.DeleteGroupsResponse).Groups[0].ErrorCode)
}

// deleteOffsets returns the error of the group, and then those of the partitions.
func (c *conversation) deleteOffsets(group, topic string, partitions ...int32) string {
	c.t.Helper()
	asked := kmsg.OffsetDeleteRequestTopic{Topic: topic}
	for _, p := range partitions {
		asked.Partitions = append(asked.Partitions, kmsg.OffsetDeleteRequestTopicPartition{Partition: p})
	}
	answer := c.send(&kmsg.OffsetDeleteRequest{Group: group, Topics: []kmsg.OffsetDeleteRequestTopic{asked}}).(*kmsg.OffsetDeleteResponse)
	var codes []string
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			codes = append(codes, fmt.Sprint(p.Partition, "=", errorName(p.ErrorCode)))
		}
	}
	slices.Sort(codes)
	return fmt.Sprint(errorName(answer.ErrorCode), " ", codes)
}

// fetchOffsets asks for the offsets of a group in partitions of a topic, or without a topic for all of them.
func (c *conversation) fetchOffsets(group, topic string, partitions ...int32) kmsg.OffsetFetchResponseGroup {
	c.t.Helper()
	return c.send(offsetFetchRequest(group, topic, partitions...)).(*kmsg.OffsetFetchResponse).Groups[0]
}

func offsetFetchRequest(group, topic string, partitions ...int32) *kmsg.OffsetFetchRequest {
	asked := kmsg.OffsetFetchRequestGroup{Group: group, MemberEpoch: -1}
	if topic != "" {
		asked.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, Partitions: partitions}}
	}
	return &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{asked}}
}

// offsets returns the answer of fetchOffsets as text, such as `NONE [0=7"metadata"]`.
func (c *conversation) offsets(group, topic string, partitions ...int32) string {
	c.t.Helper()
	return offsetsOutcome(c.fetchOffsets(group, topic, partitions...))
}

func offsetsOutcome(answer kmsg.OffsetFetchResponseGroup) string {
	var all []string
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			entry := fmt.Sprintf("%d=%d%s %s", p.Partition, p.Offset, quoted(p.Metadata), errorName(p.ErrorCode))
			all = append(all, strings.TrimSuffix(entry, " NONE"))
		}
	}
	slices.Sort(all)
	return fmt.Sprint(errorName(answer.ErrorCode), " ", all)
}

func quoted(text *string) string {
	if text == nil {
		return "null"
	}
	return strconv.Quote(*text)
}

// wireMember is a member of a group that makes one call at a time, on its own connection. Its methods return the names
// of error codes.
type wireMember struct {
	*conversation
	request    kmsg.JoinGroupRequest // of its next join; it has the group, the ID and the instance
	generation int32
	joined     *kmsg.JoinGroupResponse
	share      string
}

// member returns a consumer of a topic that has not joined yet. It is static unless the instance is "".
func (c *conversation) member(group, instance, topic string) *wireMember {
	m := &wireMember{conversation: c.another(), generation: -1, request: kmsg.JoinGroupRequest{
		Group: group, ProtocolType: "consumer", SessionTimeoutMillis: 120_000, RebalanceTimeoutMillis: 120_000,
	}}
	if instance != "" {
		m.request.InstanceID = &instance
	}
	return m.subscribe(topic)
}

// subscribe sets the metadata of a cooperative consumer, which reports the partitions that it owns.
func (m *wireMember) subscribe(topic string, owned ...int32) *wireMember {
	metadata := kmsg.ConsumerMemberMetadata{
		Version: 1, Topics: []string{topic},
		OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: topic, Partitions: owned}},
	}
	m.request.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "cooperative-sticky", Metadata: metadata.AppendTo(nil)}}
	return m
}

func (m *wireMember) timeouts(session, rebalance time.Duration) *wireMember {
	m.request.SessionTimeoutMillis, m.request.RebalanceTimeoutMillis = int32(session.Milliseconds()), int32(rebalance.Milliseconds())
	return m
}

// ask sends a join without waiting for the answer.
func (m *wireMember) ask() *wireMember {
	m.t.Helper()
	m.request.Version = m.versions[m.request.Key()]
	m.write(&m.request)
	return m
}

// answer reads the answer to ask, and returns it without the IDs.
func (m *wireMember) answer() string {
	m.t.Helper()
	response, err := m.read(&m.request)
	if err != nil {
		m.t.Fatal(err)
	}
	a := response.(*kmsg.JoinGroupResponse)
	m.joined = a
	if a.ErrorCode == 0 || a.ErrorCode == kerr.MemberIDRequired.Code {
		m.request.MemberID, m.generation = a.MemberID, a.Generation
	}
	if a.ErrorCode != 0 {
		return fmt.Sprint(errorName(a.ErrorCode), " ", a.Generation)
	}
	return fmt.Sprintf("NONE %d %s %s leader=%t skip=%t members=%d",
		a.Generation, quoted(a.ProtocolType), quoted(a.Protocol), a.LeaderID == a.MemberID, a.SkipAssignment, len(a.Members))
}

func (m *wireMember) join() string { return m.ask().answer() }

// enter is like ask, but first gets an ID if the member needs one.
func (m *wireMember) enter() *wireMember {
	m.t.Helper()
	if m.request.MemberID == "" && m.request.InstanceID == nil {
		got := m.join()
		if m.request.MemberID == "" {
			m.t.Fatalf("the member gets no ID: %s", got)
		}
	}
	return m.ask()
}

func (m *wireMember) syncRequest() *kmsg.SyncGroupRequest {
	return &kmsg.SyncGroupRequest{Group: m.request.Group, Generation: m.generation, MemberID: m.request.MemberID,
		InstanceID: m.request.InstanceID, ProtocolType: &m.request.ProtocolType, Protocol: &m.request.Protocols[0].Name}
}

// sync asks for the member's share. A leader gives itself the share "first", and the others "second".
func (m *wireMember) sync() string {
	m.t.Helper()
	request := m.syncRequest()
	if m.joined != nil && !m.joined.SkipAssignment {
		for _, other := range m.joined.Members {
			share := map[bool]string{true: "first", false: "second"}[other.MemberID == m.request.MemberID]
			request.GroupAssignment = append(request.GroupAssignment,
				kmsg.SyncGroupRequestGroupAssignment{MemberID: other.MemberID, MemberAssignment: []byte(share)})
		}
	}
	a := m.send(request).(*kmsg.SyncGroupResponse)
	m.share = string(a.MemberAssignment)
	return errorName(a.ErrorCode)
}

func (m *wireMember) heartbeat() string {
	m.t.Helper()
	return errorName(m.send(&kmsg.HeartbeatRequest{Group: m.request.Group, Generation: m.generation,
		MemberID: m.request.MemberID, InstanceID: m.request.InstanceID}).(*kmsg.HeartbeatResponse).ErrorCode)
}

// leave returns the error of the group, or else that of the member.
func (m *wireMember) leave() string {
	m.t.Helper()
	a := m.send(&kmsg.LeaveGroupRequest{Group: m.request.Group, MemberID: m.request.MemberID,
		Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.request.MemberID, InstanceID: m.request.InstanceID}},
	}).(*kmsg.LeaveGroupResponse)
	if len(a.Members) == 0 {
		return errorName(a.ErrorCode) + " for the group"
	}
	return errorName(a.Members[0].ErrorCode)
}

// commit commits an offset with the leader epoch 0. Before the member has joined, that is a commit from outside.
func (m *wireMember) commit(topic string, partition int32, offset int64, metadata string) string {
	m.t.Helper()
	a := m.send(&kmsg.OffsetCommitRequest{
		Group: m.request.Group, Generation: m.generation, MemberID: m.request.MemberID, InstanceID: m.request.InstanceID,
		RetentionTimeMillis: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition, Offset: offset, Metadata: &metadata}},
		}},
	}).(*kmsg.OffsetCommitResponse)
	return errorName(a.Topics[0].Partitions[0].ErrorCode)
}

// settleGroup makes a stable group of new members, one after the other. The first one is the leader.
func settleGroup(all ...*wireMember) {
	c := all[0].another()
	c.t.Helper()
	for i, newcomer := range all {
		newcomer.enter()
		if i > 0 {
			c.awaitGroup(newcomer.request.Group, "PreparingRebalance", i+1)
		}
		for _, m := range all[:i] {
			m.ask()
		}
		for _, m := range all[:i+1] {
			if joined, synced := m.answer(), m.sync(); synced != "NONE" {
				c.t.Fatalf("the group does not settle: %s, %s", joined, synced)
			}
		}
	}
}
