package kafka

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/groups"
	"leat/api/kafka/coordinator"
)

const (
	maxGroupName     = 1 << 10
	groupCoordinator = 0 // the type of coordinator for groups; 1 is that for transactions
	needsIDFrom      = 4 // first version of JoinGroup in which a new member is given an ID before it joins
	// textFrom is the first version of FindCoordinator in which clients show the text of INVALID_REQUEST. For older
	// ones, such as librdkafka, only TRANSACTIONAL_ID_AUTHORIZATION_FAILED is a reason not to ask again.
	textFrom  = 4
	skipsFrom = 9 // first version of JoinGroup that understands a leader with nothing to divide
)

// groupCall is a call about groups.
type groupCall struct{ *call }

func orEmpty(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// checkGroup returns the error code for a group that the client cannot use on this node; 0 if it can.
func (r groupCall) checkGroup(group string) int16 {
	switch {
	case group == "" || len(group) > maxGroupName:
		return kerr.InvalidGroupID.Code
	case r.allowAny() != nil:
		return kerr.GroupAuthorizationFailed.Code
	}
	if _, other := r.server.brokers.elsewhere(r.server.config.Node.DataShard(group)); other {
		return kerr.NotCoordinator.Code
	}
	return 0
}

// findCoordinator answers FindCoordinator: the node that keeps the members of a group.
func (r groupCall) findCoordinator(q *kmsg.FindCoordinatorRequest) (*kmsg.FindCoordinatorResponse, error) {
	answer := kmsg.NewPtrFindCoordinatorResponse()
	keys := q.CoordinatorKeys
	if q.Version < 4 {
		keys = []string{q.CoordinatorKey}
	}
	for _, key := range keys {
		found := kmsg.NewFindCoordinatorResponseCoordinator()
		found.Key, found.NodeID, found.Port = key, -1, -1
		if q.CoordinatorType != groupCoordinator {
			found.ErrorCode = kerr.TransactionalIDAuthorizationFailed.Code
			found.ErrorMessage = new("Leat does not support transactions")
			if q.Version >= textFrom {
				found.ErrorCode = kerr.InvalidRequest.Code
			}
		} else {
			b, _ := r.server.brokers.elsewhere(r.server.config.Node.DataShard(key))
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

// joinGroup answers JoinGroup.
func (r groupCall) joinGroup(q *kmsg.JoinGroupRequest) (*kmsg.JoinGroupResponse, error) {
	answer := kmsg.NewPtrJoinGroupResponse()
	answer.Generation, answer.MemberID, answer.Protocol = -1, q.MemberID, new("")
	if answer.ErrorCode = r.checkGroup(q.Group); answer.ErrorCode != 0 {
		return answer, nil
	}
	request := coordinator.JoinRequest{
		Member: coordinator.Member{Group: q.Group, ID: q.MemberID, Instance: orEmpty(q.InstanceID)},
		Client: r.client, Host: r.RemoteAddr().String(), NeedsID: q.Version >= needsIDFrom,
		SkipsAssignment: q.Version >= skipsFrom, ProtocolType: q.ProtocolType,
		Session:   time.Duration(q.SessionTimeoutMillis) * time.Millisecond,
		Rebalance: time.Duration(q.RebalanceTimeoutMillis) * time.Millisecond,
	}
	for _, p := range q.Protocols { // the buffer of the request is reused
		request.Protocols = append(request.Protocols,
			coordinator.Protocol{Name: p.Name, Metadata: append([]byte{}, p.Metadata...)})
	}
	end, err := r.server.clients.enter(r.polls, q.Group)
	if err != nil {
		r.server.config.Logger.Warn("a client cannot join a group", "group", q.Group, "client", r.client, "error", err)
		answer.ErrorCode = kerr.CoordinatorNotAvailable.Code // with which clients try again
		if errors.Is(err, errOverHTTP) {
			answer.ErrorCode = kerr.InconsistentGroupProtocol.Code
		}
		return answer, nil
	}
	defer end()
	joined := r.server.groups.Join(r.polls, request)
	answer.ErrorCode, answer.MemberID, answer.LeaderID = int16(joined.Code), joined.Member, joined.Leader
	if joined.Code != coordinator.OK {
		return answer, nil
	}
	answer.Generation, answer.SkipAssignment = joined.Generation, joined.Assigned && q.Version >= skipsFrom
	answer.ProtocolType, answer.Protocol = &joined.ProtocolType, &joined.Protocol
	for _, m := range joined.Members {
		member := kmsg.JoinGroupResponseMember{MemberID: m.ID, ProtocolMetadata: m.Metadata}
		if m.Instance != "" {
			member.InstanceID = &m.Instance
		}
		answer.Members = append(answer.Members, member)
	}
	return answer, nil
}

// syncGroup answers SyncGroup.
func (r groupCall) syncGroup(q *kmsg.SyncGroupRequest) (*kmsg.SyncGroupResponse, error) {
	answer := kmsg.NewPtrSyncGroupResponse()
	answer.MemberAssignment = []byte{}
	if answer.ErrorCode = r.checkGroup(q.Group); answer.ErrorCode != 0 {
		return answer, nil
	}
	request := coordinator.SyncRequest{
		Member: coordinator.Member{
			Group: q.Group, ID: q.MemberID, Instance: orEmpty(q.InstanceID), Generation: q.Generation,
		},
		ProtocolType: orEmpty(q.ProtocolType), Protocol: orEmpty(q.Protocol), Shares: make(map[string][]byte),
	}
	for _, share := range q.GroupAssignment {
		request.Shares[share.MemberID] = append([]byte{}, share.MemberAssignment...)
	}
	synced := r.server.groups.Sync(r.polls, request)
	r.server.clients.look()
	answer.ErrorCode = int16(synced.Code)
	answer.ProtocolType, answer.Protocol = &synced.ProtocolType, &synced.Protocol
	if synced.Share != nil {
		answer.MemberAssignment = synced.Share
	}
	return answer, nil
}

// heartbeat answers Heartbeat.
func (r groupCall) heartbeat(q *kmsg.HeartbeatRequest) (*kmsg.HeartbeatResponse, error) {
	answer := kmsg.NewPtrHeartbeatResponse()
	if answer.ErrorCode = r.checkGroup(q.Group); answer.ErrorCode == 0 {
		answer.ErrorCode = int16(r.server.groups.Heartbeat(coordinator.Member{
			Group: q.Group, ID: q.MemberID, Instance: orEmpty(q.InstanceID), Generation: q.Generation,
		}))
	}
	return answer, nil
}

// leaveGroup answers LeaveGroup.
func (r groupCall) leaveGroup(q *kmsg.LeaveGroupRequest) (*kmsg.LeaveGroupResponse, error) {
	defer r.server.clients.look()
	answer := kmsg.NewPtrLeaveGroupResponse()
	if answer.ErrorCode = r.checkGroup(q.Group); answer.ErrorCode != 0 {
		return answer, nil
	}
	if q.Version < 3 {
		answer.ErrorCode = int16(r.server.groups.Leave(coordinator.Member{Group: q.Group, ID: q.MemberID}))
		return answer, nil
	}
	for _, m := range q.Members {
		code := r.server.groups.Leave(coordinator.Member{Group: q.Group, ID: m.MemberID, Instance: orEmpty(m.InstanceID)})
		answer.Members = append(answer.Members, kmsg.LeaveGroupResponseMember{
			MemberID: m.MemberID, InstanceID: m.InstanceID, ErrorCode: int16(code),
		})
	}
	return answer, nil
}

// describeGroups answers DescribeGroups.
func (r groupCall) describeGroups(q *kmsg.DescribeGroupsRequest) (*kmsg.DescribeGroupsResponse, error) {
	answer := kmsg.NewPtrDescribeGroupsResponse()
	for _, name := range q.Groups {
		out := kmsg.NewDescribeGroupsResponseGroup()
		out.Group = name
		if out.ErrorCode = r.checkGroup(name); out.ErrorCode == 0 {
			d, known := r.server.groups.Describe(name)
			out.State, out.ProtocolType, out.Protocol = d.State, d.ProtocolType, d.Protocol
			if topics, err := r.topicsOf(name); !known {
				if out.ErrorCode = codeOf(err); len(topics) == 0 {
					out.State = "Dead"
				}
			}
			for _, m := range d.Members {
				member := kmsg.DescribeGroupsResponseGroupMember{
					MemberID: m.ID, ClientID: m.Client, ClientHost: m.Host,
					ProtocolMetadata: m.Metadata, MemberAssignment: m.Assignment,
				}
				if m.Instance != "" {
					member.InstanceID = &m.Instance
				}
				out.Members = append(out.Members, member)
			}
		}
		answer.Groups = append(answer.Groups, out)
	}
	return answer, nil
}

// deleteGroups answers DeleteGroups: it deletes the offsets of groups without members.
func (r groupCall) deleteGroups(q *kmsg.DeleteGroupsRequest) (*kmsg.DeleteGroupsResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.server.limits.CallTimeout)
	defer cancel()
	answer := kmsg.NewPtrDeleteGroupsResponse()
	for _, name := range q.Groups {
		out := kmsg.DeleteGroupsResponseGroup{Group: name, ErrorCode: r.checkGroup(name)}
		if out.ErrorCode == 0 {
			out.ErrorCode = r.deleteGroup(ctx, name)
		}
		answer.Groups = append(answer.Groups, out)
	}
	return answer, nil
}

func (r groupCall) deleteGroup(ctx context.Context, name string) int16 {
	if code := r.server.groups.Forget(name); code != coordinator.OK {
		return int16(code)
	}
	has, err := groups.HasMembers(r.server.config.Node, name)
	if has {
		return kerr.NonEmptyGroup.Code
	}
	topics, failed := r.topicsOf(name)
	if err := cmp.Or(err, failed); err != nil {
		return codeOf(err)
	}
	if len(topics) == 0 {
		return kerr.GroupIDNotFound.Code
	}
	for _, topic := range topics {
		if r.allow(topic) != nil {
			return kerr.TopicAuthorizationFailed.Code
		}
		if _, err := r.server.config.Node.DeleteGroup(ctx, topic, name); err != nil {
			return codeOf(err)
		}
	}
	return codeOf(generations{r.server.config.Node}.forget(ctx, name))
}
