package consumergroups

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/tests/sim/kafkaclient"
)

// consumerMember uses ConsumerGroupHeartbeat.
type consumerMember struct {
	caller  *kafkaclient.Caller
	request kmsg.ConsumerGroupHeartbeatRequest // the next one, which acknowledges the last assignment
}

func newConsumerMember(caller *kafkaclient.Caller, group, id string) member {
	return &consumerMember{caller, kmsg.ConsumerGroupHeartbeatRequest{
		Group: group, MemberID: id, RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{group},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}}
}

func (m *consumerMember) heartbeat() (assignment, error) {
	response, err := new(m.request).RequestWith(context.Background(), m.caller)
	if err != nil {
		return assignment{}, err
	}
	m.request.MemberEpoch = response.MemberEpoch
	if response.Assignment != nil {
		m.request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for _, t := range response.Assignment.Topics {
			m.request.Topics = append(m.request.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic(t))
		}
	}
	assigned := assignment{memberID: m.request.MemberID, generation: m.request.MemberEpoch}
	for _, t := range m.request.Topics {
		assigned.partitions = append(assigned.partitions, t.Partitions...)
	}
	return assigned, nil
}

func (m *consumerMember) leave() {
	m.request.MemberEpoch = -1
	_, _ = m.heartbeat() // if it fails, the session expires
}
