package consumergroups

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/tests/sim/kafkaclient"
)

// classicMember uses JoinGroup, SyncGroup and Heartbeat.
type classicMember struct {
	assignment
	caller *kafkaclient.Caller
	group  string
	stable bool // it has the assignment of its generation
}

func newClassicMember(caller *kafkaclient.Caller, group, _ string) member {
	return &classicMember{caller: caller, group: group}
}

func mustRejoin(err error) bool {
	return errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration)
}

func (m *classicMember) heartbeat() (assignment, error) {
	if m.stable {
		request := &kmsg.HeartbeatRequest{Group: m.group, MemberID: m.memberID, Generation: m.generation}
		if _, err := m.caller.Request(context.Background(), request); !mustRejoin(err) {
			return m.assignment, err
		}
	}
	joined, err := m.join()
	if err == nil {
		err = m.sync(joined)
	}
	m.stable = err == nil
	return m.assignment, err
}

func (m *classicMember) join() (*kmsg.JoinGroupResponse, error) {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{m.group}}
	request := kmsg.JoinGroupRequest{
		Group: m.group, MemberID: m.memberID, ProtocolType: "consumer",
		SessionTimeoutMillis: int32(session.Milliseconds()), RebalanceTimeoutMillis: int32(session.Milliseconds()),
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "rotating", Metadata: subscription.AppendTo(nil)}},
	}
	joined, err := request.RequestWith(context.Background(), m.caller)
	if errors.Is(err, kerr.MemberIDRequired) {
		m.memberID = joined.MemberID
		return m.join()
	}
	return joined, err
}

func (m *classicMember) sync(joined *kmsg.JoinGroupResponse) error {
	request := kmsg.SyncGroupRequest{
		Group: m.group, MemberID: joined.MemberID, Generation: joined.Generation,
		ProtocolType: joined.ProtocolType, Protocol: joined.Protocol, GroupAssignment: m.assign(joined),
	}
	synced, err := request.RequestWith(context.Background(), m.caller)
	if err != nil {
		return err
	}
	var own kmsg.ConsumerMemberAssignment
	if err := own.ReadFrom(synced.MemberAssignment); err != nil {
		return err
	}
	m.assignment = assignment{joined.MemberID, joined.Generation, own.Topics[0].Partitions}
	return nil
}

// assign divides the partitions differently in each generation. Only the leader is told the members.
func (m *classicMember) assign(joined *kmsg.JoinGroupResponse) (all []kmsg.SyncGroupRequestGroupAssignment) {
	for i, other := range joined.Members {
		topic := kmsg.ConsumerMemberAssignmentTopic{Topic: m.group}
		for p := range int32(partitions) {
			if int(p+joined.Generation)%len(joined.Members) == i {
				topic.Partitions = append(topic.Partitions, p)
			}
		}
		share := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{topic}}
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{
			MemberID: other.MemberID, MemberAssignment: share.AppendTo(nil),
		})
	}
	return all
}

func (m *classicMember) leave() {
	request := &kmsg.LeaveGroupRequest{Group: m.group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.memberID}}}
	_, _ = m.caller.Request(context.Background(), request) // if it fails, the session expires
}
