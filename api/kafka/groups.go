package kafka

import (
	"bytes"
	"context"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/access"
	"leat/api/kafka/coordinator"
	"leat/internal/arrival"
)

const (
	maxGroupName     = 1 << 10
	needsIDFrom      = 4 // first version of JoinGroup in which a new member is given an ID before it joins
	skipsFrom        = 9 // first version of JoinGroup that understands a leader with nothing to divide
	severalLeaveFrom = 3 // first version of LeaveGroup with a list of members
	// groupTimeout is how long a call to a coordinator waits for a majority, as in Kafka. Clients wait 30 s for the
	// answer, and a member's heartbeats queue behind it on the same connection.
	groupTimeout = 5 * time.Second
)

// groupCall is a call about groups.
type groupCall struct{ *call }

func orEmpty(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

func orNil(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

func memberOf(group, id string, instance *string, generation int32) coordinator.Member {
	return coordinator.Member{Group: group, ID: id, Instance: orEmpty(instance), Generation: generation}
}

// host returns the address of the client, as Kafka shows it for a member.
func (r groupCall) host() string {
	host, _, _ := net.SplitHostPort(r.RemoteAddr().String())
	return "/" + host
}

// groupCode returns the error code for an error of the node in a call about a group. Unless the request is at fault, it
// is COORDINATOR_NOT_AVAILABLE, after which clients try again. The codes that producers get for a lost majority, a
// timeout or a full disk would end a consumer.
func groupCode(err error) int16 {
	switch code := codeOf(err); code {
	case 0, kerr.UnknownTopicOrPartition.Code, kerr.TopicAuthorizationFailed.Code:
		return code
	case kerr.PolicyViolation.Code: // a shard's limit of offsets
		return kerr.InvalidCommitOffsetSize.Code
	}
	return kerr.CoordinatorNotAvailable.Code
}

// allowGroup returns the error code for a group that the client cannot use on any node; 0 if it can.
func (r *call) allowGroup(group string) int16 {
	switch {
	case group == "" || len(group) > maxGroupName:
		return kerr.InvalidGroupID.Code
	case r.allowAny() != nil:
		return kerr.GroupAuthorizationFailed.Code
	}
	return 0
}

// checkGroup returns the error code for a group that the client cannot use on this node; 0 if it can.
func (r groupCall) checkGroup(group string) int16 {
	if code := r.allowGroup(group); code != 0 {
		return code
	}
	if !r.coordinates(group) {
		return kerr.NotCoordinator.Code
	}
	return 0
}

// findCoordinator answers FindCoordinator: the node that coordinates a group or a transactional ID.
func (r groupCall) findCoordinator(q *kmsg.FindCoordinatorRequest) (*kmsg.FindCoordinatorResponse, error) {
	r.refer()
	answer := kmsg.NewPtrFindCoordinatorResponse()
	keys := q.CoordinatorKeys
	if q.Version < 4 {
		keys = []string{q.CoordinatorKey}
	}
	for _, key := range keys {
		found := kmsg.NewFindCoordinatorResponseCoordinator()
		found.Key, found.NodeID, found.Port = key, -1, -1
		b, err := r.coordinatorOf(q.CoordinatorType, key)
		found.ErrorCode, found.ErrorMessage = codeOf(err), messageOf(err)
		if err == nil {
			found.NodeID, found.Host, found.Port = b.id, b.host, b.port
		}
		answer.Coordinators = append(answer.Coordinators, found)
	}
	if q.Version < 4 {
		found := answer.Coordinators[0]
		answer.ErrorCode, answer.ErrorMessage = found.ErrorCode, found.ErrorMessage
		answer.NodeID, answer.Host, answer.Port = found.NodeID, found.Host, found.Port
	}
	return answer, nil
}

// coordinatorOf returns the coordinator for a key of FindCoordinator.
func (r groupCall) coordinatorOf(kind int8, key string) (broker, error) {
	const ofGroup, ofTransaction = 0, 1
	switch kind {
	case ofGroup:
	case ofTransaction:
		if err := r.admitID(key); err != nil {
			return broker{}, err
		}
	default:
		return broker{}, refuse(kerr.InvalidRequest.Code, "Only groups and transactions have coordinators")
	}
	b, ok := r.server.brokers.coordinator(r.server.config.Node.DataShard(key))
	if !ok {
		return b, refuse(kerr.CoordinatorNotAvailable.Code, "This node knows no leader of the coordinator's shard")
	}
	return b, nil
}

// joinGroup answers JoinGroup.
func (r groupCall) joinGroup(q *kmsg.JoinGroupRequest) (*kmsg.JoinGroupResponse, error) {
	answer := kmsg.NewPtrJoinGroupResponse()
	answer.Generation, answer.MemberID = -1, q.MemberID
	if answer.ErrorCode = r.checkMembers(q.Group); answer.ErrorCode != 0 {
		return answer, nil
	}
	request := coordinator.JoinRequest{
		Member: memberOf(q.Group, q.MemberID, q.InstanceID, 0),
		Client: r.client, Host: r.host(), NeedsID: q.Version >= needsIDFrom,
		SkipsAssignment: q.Version >= skipsFrom, ProtocolType: q.ProtocolType,
		Session:   time.Duration(q.SessionTimeoutMillis) * time.Millisecond,
		Rebalance: time.Duration(q.RebalanceTimeoutMillis) * time.Millisecond,
	}
	for _, p := range q.Protocols { // the buffer of the request is reused
		request.Protocols = append(request.Protocols, coordinator.Protocol{
			Name: p.Name, Metadata: bytes.Clone(p.Metadata), Topics: subscription(q.ProtocolType, p.Metadata),
		})
	}
	if q.ProtocolType != coordinator.ConsumerType {
		request.Prefixes = r.rights.Prefixes(access.Consume)
	}
	own := coordinator.MemberState{Protocols: request.Protocols, Prefixes: request.Prefixes}
	if answer.ErrorCode = r.checkCovered(q.Group, own); answer.ErrorCode != 0 {
		return answer, nil
	}
	joined := r.server.groups.Join(arrival.NewContext(r.polls, &r.stamp), request)
	if answer.ErrorCode = r.checkCovered(q.Group, joined.Members...); answer.ErrorCode != 0 {
		return answer, nil // they have joined while this request was waiting
	}
	answer.ErrorCode, answer.MemberID, answer.LeaderID = int16(joined.Code), joined.Member, joined.Leader
	if joined.Code == coordinator.InconsistentProtocol {
		r.server.groupStore.warn("a classic client cannot join a group whose members use another protocol or assignor",
			"group", q.Group)
	}
	if joined.Code == coordinator.Loading {
		r.server.groupStore.warn(awaitsProtocolChange, "group", q.Group)
	}
	if joined.Code != coordinator.OK {
		return answer, nil
	}
	answer.Generation, answer.SkipAssignment = joined.Generation, joined.Assigned && q.Version >= skipsFrom
	answer.ProtocolType, answer.Protocol = &joined.ProtocolType, &joined.Protocol
	size := 0
	for _, m := range joined.Members {
		metadata := m.Metadata(joined.Protocol)
		answer.Members = append(answer.Members,
			kmsg.JoinGroupResponseMember{MemberID: m.ID, InstanceID: orNil(m.Instance), ProtocolMetadata: metadata})
		size += groupEntryBytes + len(m.ID) + len(m.Instance) + len(metadata)
	}
	return answer, r.charge(size)
}

// subscription returns the topics in the metadata of a consumer, sorted and each once. Other members have none.
func subscription(protocolType string, metadata []byte) (topics []string) {
	if protocolType != coordinator.ConsumerType {
		return nil
	}
	r := kbin.Reader{Src: metadata}
	r.Int16() // the version; all begin with the topics
	for range r.ArrayLen() {
		topic := r.String()
		if !r.Ok() {
			return nil
		}
		topics = append(topics, topic)
	}
	slices.Sort(topics)
	return slices.Clone(slices.Compact(topics))
}

// syncGroup answers SyncGroup.
func (r groupCall) syncGroup(q *kmsg.SyncGroupRequest) (*kmsg.SyncGroupResponse, error) {
	answer := kmsg.NewPtrSyncGroupResponse()
	if answer.ErrorCode = r.checkMembers(q.Group); answer.ErrorCode != 0 {
		return answer, nil
	}
	request := coordinator.SyncRequest{
		Member:       memberOf(q.Group, q.MemberID, q.InstanceID, q.Generation),
		ProtocolType: orEmpty(q.ProtocolType), Protocol: orEmpty(q.Protocol), Shares: make(map[string][]byte),
	}
	for _, share := range q.GroupAssignment {
		request.Shares[share.MemberID] = bytes.Clone(share.MemberAssignment)
	}
	synced := r.server.groups.Sync(r.polls, request)
	answer.ErrorCode, answer.MemberAssignment = int16(synced.Code), synced.Share
	answer.ProtocolType, answer.Protocol = orNil(synced.ProtocolType), orNil(synced.Protocol)
	return answer, r.charge(len(synced.Share))
}

// heartbeat answers Heartbeat.
func (r groupCall) heartbeat(q *kmsg.HeartbeatRequest) (*kmsg.HeartbeatResponse, error) {
	answer := kmsg.NewPtrHeartbeatResponse()
	if answer.ErrorCode = r.checkMembers(q.Group); answer.ErrorCode == 0 {
		answer.ErrorCode = int16(r.server.groups.Heartbeat(r.ctx, memberOf(q.Group, q.MemberID, q.InstanceID, q.Generation)))
	}
	return answer, nil
}

// leaveGroup answers LeaveGroup.
func (r groupCall) leaveGroup(q *kmsg.LeaveGroupRequest) (*kmsg.LeaveGroupResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	answer := kmsg.NewPtrLeaveGroupResponse()
	if answer.ErrorCode = r.checkMembers(q.Group); answer.ErrorCode != 0 {
		return answer, nil
	}
	if q.Version < severalLeaveFrom {
		q.Members = []kmsg.LeaveGroupRequestMember{{MemberID: q.MemberID}}
	}
	var leaving []coordinator.Member
	for _, m := range q.Members {
		leaving = append(leaving, memberOf(q.Group, m.MemberID, m.InstanceID, 0))
	}
	codes, failed := r.server.groups.Leave(ctx, q.Group, leaving...)
	answer.ErrorCode = int16(failed)
	for i, code := range codes {
		answer.Members = append(answer.Members, kmsg.LeaveGroupResponseMember{
			MemberID: q.Members[i].MemberID, InstanceID: q.Members[i].InstanceID, ErrorCode: int16(code),
		})
		if q.Version < severalLeaveFrom {
			answer.ErrorCode = int16(code)
		}
	}
	return answer, nil
}
