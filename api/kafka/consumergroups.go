package kafka

import (
	"context"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
	"leat/api/kafka/assignment"
	"leat/api/kafka/coordinator"
	"leat/internal/arrival"
	"leat/log/bus"
)

const (
	// ownIDFrom is the first version of ConsumerGroupHeartbeat in which a member has to choose its ID.
	ownIDFrom = 1
	// maxMemberName limits the ID, the instance and the rack of a member, which are stored with its group.
	maxMemberName = 1 << 10
	// settleTimeout limits the wait for topics that were created through another node. A later heartbeat finds them too.
	settleTimeout = time.Second
	// franzGo is the name that the client franz-go gives in ApiVersions.
	franzGo = "kgo"
	// awaitsProtocolChange is the warning for coordinator.Loading, which clients retry silently.
	awaitsProtocolChange = "a consumer waits until the static members with the other group.protocol have left its group"
)

// consumerHeartbeat answers ConsumerGroupHeartbeat.
func (r groupCall) consumerHeartbeat(
	q *kmsg.ConsumerGroupHeartbeatRequest,
) (*kmsg.ConsumerGroupHeartbeatResponse, error) {
	answer := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	if err := r.admitHeartbeat(q); err != nil {
		answer.ErrorCode, answer.ErrorMessage = codeOf(err), messageOf(err)
		return answer, nil
	}
	beat := r.server.groups.Beat(arrival.NewContext(r.polls, &r.stamp), r.beatOf(q))
	if beat.Code != coordinator.OK {
		err := r.explain(q, beat.Code)
		answer.ErrorCode, answer.ErrorMessage = codeOf(err), messageOf(err)
		return answer, nil
	}
	answer.MemberID, answer.MemberEpoch = &beat.Member, beat.Epoch
	answer.HeartbeatIntervalMillis = int32(beat.Interval.Milliseconds())
	if beat.Reassigned {
		answer.Assignment = new(kmsg.ConsumerGroupHeartbeatResponseAssignment)
		for _, share := range beat.Assigned {
			answer.Assignment.Topics = append(answer.Assignment.Topics,
				kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: share.ID, Partitions: share.Partitions})
		}
	}
	return answer, nil
}

// admitHeartbeat returns an error if a heartbeat is refused whatever the state of its member is.
func (r groupCall) admitHeartbeat(q *kmsg.ConsumerGroupHeartbeatRequest) error {
	if q.Group == "" {
		return refuse(kerr.InvalidRequest.Code, "The group has no name")
	}
	// Only a join needs a token that covers all members. Later heartbeats name the member's own ID, which others cannot
	// see.
	check := r.checkGroup
	if q.MemberEpoch == coordinator.Joining {
		check = r.checkMembers
	}
	if code := check(q.Group); code != 0 {
		return r.explain(q, coordinator.Code(code))
	}
	for _, topic := range q.SubscribedTopicNames {
		if err := r.allow(topic); err != nil {
			return err
		}
	}
	if mistake := mistakeOf(q); mistake != "" {
		return refuse(kerr.InvalidRequest.Code, "%s", mistake)
	}
	if name := q.ServerAssignor; name != nil && *name != assignment.Uniform && *name != assignment.Range {
		return refuse(kerr.UnsupportedAssignor.Code, "There is no assignor %.100q; use uniform or range", *name)
	}
	if q.SubscribedTopicRegex != nil {
		if err := assignment.CheckPattern(*q.SubscribedTopicRegex); err != nil {
			return refuse(kerr.InvalidRegularExpression.Code, "The pattern of the subscription is refused: %v", err)
		}
	}
	return nil
}

// mistakeOf says how a heartbeat breaks the rules of the protocol, or returns "".
func mistakeOf(q *kmsg.ConsumerGroupHeartbeatRequest) string {
	joins := q.MemberEpoch == coordinator.Joining
	switch {
	case q.MemberID == "" && (q.Version >= ownIDFrom || !joins):
		return "The member has no ID"
	case q.InstanceID != nil && *q.InstanceID == "", q.RackID != nil && *q.RackID == "":
		return "The instance and the rack of a member cannot be empty"
	case max(len(q.MemberID), len(orEmpty(q.InstanceID)), len(orEmpty(q.RackID))) > maxMemberName:
		return "The ID, the instance and the rack of a member can have at most 1,024 bytes"
	case !utf8.ValidString(q.MemberID) || !utf8.ValidString(orEmpty(q.InstanceID)): // JSON would store others alike
		return "The ID and the instance of a member have to be UTF-8"
	case q.MemberEpoch < coordinator.Suspending:
		return "The epoch of the member is invalid"
	case q.MemberEpoch == coordinator.Suspending && q.InstanceID == nil:
		return "Only a static member can keep its place when it leaves"
	case joins && q.RebalanceTimeoutMillis < 0:
		return "A member that joins has to send its rebalance timeout"
	case joins && (q.Topics == nil || len(q.Topics) > 0):
		return "A member that joins has to report that it owns no partitions"
	case joins && q.SubscribedTopicNames == nil && q.SubscribedTopicRegex == nil:
		return "A member that joins has to send its subscription"
	}
	return ""
}

// explain returns the error for the code of a heartbeat. Clients show its message to their users.
func (r groupCall) explain(q *kmsg.ConsumerGroupHeartbeatRequest, code coordinator.Code) error {
	switch code {
	case coordinator.GroupNotFound:
		r.server.groupStore.warn("a consumer with group.protocol=consumer cannot join a group that has classic members",
			"group", q.Group)
		return r.refuseProtocol(int16(code),
			"The group has members with group.protocol=classic; stop all of them before the group changes its protocol")
	case coordinator.Loading:
		r.server.groupStore.warn(awaitsProtocolChange, "group", q.Group)
		return refuse(int16(code), "The group still has static members with group.protocol=classic")
	case coordinator.InconsistentProtocol:
		return refuse(int16(code), "The group has members over HTTP")
	case coordinator.UnreleasedInstance:
		return refuse(int16(code), "Another consumer has group.instance.id=%.100s; if it has crashed, its session ends "+
			"after %s", orEmpty(q.InstanceID), r.server.limits.ConsumerSession)
	case coordinator.InvalidRequest:
		return refuse(int16(code), "The member has joined with another instance")
	}
	return refuse(int16(code), "%s", kerr.TypedErrorForCode(int16(code)).Description)
}

// refuseProtocol returns the error for a client that could join its group with the classic protocol. franz-go changes
// to that by itself after UNSUPPORTED_VERSION, as it does with a node that lacks the consumer protocol.
func (r groupCall) refuseProtocol(code int16, reason string) error {
	if r.software.name == franzGo {
		code = kerr.UnsupportedVersion.Code
	}
	return refuse(code, "%s", reason)
}

// beatOf converts a request. Package kmsg has copied its strings.
func (r groupCall) beatOf(q *kmsg.ConsumerGroupHeartbeatRequest) coordinator.Beat {
	slices.Sort(q.SubscribedTopicNames)
	beat := coordinator.Beat{
		Member: memberOf(q.Group, q.MemberID, q.InstanceID, q.MemberEpoch),
		Client: r.client, Host: r.host(), Rack: q.RackID,
		Rebalance: time.Duration(q.RebalanceTimeoutMillis) * time.Millisecond,
		Topics:    slices.Clone(slices.Compact(q.SubscribedTopicNames)), Pattern: q.SubscribedTopicRegex,
		Prefixes: r.rights.Prefixes(access.Consume), Assignor: q.ServerAssignor, FallsBack: r.software.name == franzGo,
	}
	if q.Topics != nil {
		beat.Owned = make(assignment.Report)
	}
	for _, t := range q.Topics {
		for _, index := range t.Partitions {
			beat.Owned[assignment.Reported{Topic: t.TopicID, Index: index}] = true
		}
	}
	return beat
}

// describeConsumerGroups answers ConsumerGroupDescribe. After GROUP_ID_NOT_FOUND clients ask with DescribeGroups.
func (r groupCall) describeConsumerGroups(
	q *kmsg.ConsumerGroupDescribeRequest,
) (*kmsg.ConsumerGroupDescribeResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	answer := kmsg.NewPtrConsumerGroupDescribeResponse()
	for _, name := range q.Groups {
		out := kmsg.NewConsumerGroupDescribeResponseGroup()
		d, code := r.describeVisible(ctx, name)
		out.Group, out.ErrorCode = name, code
		switch {
		case code != 0:
		case !d.ServerSide:
			out.ErrorCode = kerr.GroupIDNotFound.Code
			out.ErrorMessage = new("There is no group with this name and group.protocol=consumer")
		default:
			r.fillConsumerGroup(&out, &d)
			if q.IncludeAuthorizedOperations {
				out.AuthorizedOperations = groupOperations
			}
		}
		if err := r.charge(measure(&out).bytes()); err != nil {
			return nil, err
		}
		answer.Groups = append(answer.Groups, out)
	}
	return answer, nil
}

func (r groupCall) fillConsumerGroup(out *kmsg.ConsumerGroupDescribeResponseGroup, d *coordinator.Description) {
	const consumerMember = 1 // as opposed to a member with the classic protocol
	out.State, out.AssignorName = d.State, d.Assignment.Assignor
	out.Epoch, out.AssignmentEpoch = d.Assignment.Epoch, d.Assignment.TargetEpoch
	for _, m := range d.Members {
		assigned := d.Assignment.Members[m.ID]
		member := kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: m.ID, InstanceID: orNil(m.Instance), RackID: orNil(m.Rack), MemberEpoch: assigned.Epoch,
			ClientID: m.Client, ClientHost: m.Host, MemberType: consumerMember,
			SubscribedTopics: slices.Clone(assigned.Topics), SubscribedTopicRegex: &assigned.Pattern,
			Assignment: r.describeShares(assigned.Assigned), TargetAssignment: r.describeShares(assigned.Target),
		}
		if assigned.Away {
			member.MemberEpoch = coordinator.Suspending
		}
		out.Members = append(out.Members, member)
	}
}

// describeShares leaves out the topics that the token does not cover, which a member may have subscribed to before.
func (r groupCall) describeShares(shares []assignment.Share) (described kmsg.Assignment) {
	for _, share := range shares {
		if r.sees(share.Topic) {
			described.TopicPartitions = append(described.TopicPartitions,
				kmsg.AssignmentTopicPartition{TopicID: share.ID, Topic: share.Topic, Partitions: share.Partitions})
		}
	}
	return described
}

// asClassic rewrites the description of a group that has the consumer protocol for DescribeGroups. So tools that know
// only that call still show its members and their partitions.
func (r groupCall) asClassic(d *coordinator.Description) {
	if d.State != coordinator.Empty && d.State != coordinator.Stable {
		d.State = "CompletingRebalance"
	}
	d.Protocol = d.Assignment.Assignor
	for i := range d.Members {
		m := &d.Members[i]
		subscribed, assigned := kmsg.ConsumerMemberMetadata{Topics: m.Protocols[0].Topics}, kmsg.ConsumerMemberAssignment{}
		for _, t := range r.describeShares(d.Assignment.Members[m.ID].Assigned).TopicPartitions {
			assigned.Topics = append(assigned.Topics,
				kmsg.ConsumerMemberAssignmentTopic{Topic: t.Topic, Partitions: t.Partitions})
		}
		m.Protocols = []coordinator.Protocol{{Name: d.Protocol, Metadata: subscribed.AppendTo(nil)}}
		m.Assignment = assigned.AppendTo(nil)
	}
}

// catalogue implements coordinator.Catalogue.
type catalogue struct{ node Node }

func (c catalogue) Names() (names []string) {
	for _, t := range c.node.ListTopics() {
		names = append(names, t.Name)
	}
	return names
}

func (c catalogue) Topic(name string) (assignment.Topic, bool) {
	t, found := c.node.Topic(name)
	if !found || t.Internal {
		return assignment.Topic{}, false
	}
	return assignment.Topic{Name: t.Name, ID: idOf(t), Partitions: t.Partitions}, true
}

func (c catalogue) Settle(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	c.node.Settle(ctx, bus.MetaShard)
}
