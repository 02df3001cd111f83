package kafka

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/api/groups"
	"leat/api/kafka/coordinator"
	"leat/log/bus"
)

const (
	// groupOperations is what a client that can describe a group may do with it, as a bit for each operation of an ACL.
	groupOperations = 1<<kmsg.ACLOperationRead | 1<<kmsg.ACLOperationDelete | 1<<kmsg.ACLOperationDescribe
	// groupEntryBytes is about the memory of an entry of a response, without its strings.
	groupEntryBytes = 128
)

// describeGroups answers DescribeGroups.
func (r groupCall) describeGroups(q *kmsg.DescribeGroupsRequest) (*kmsg.DescribeGroupsResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	answer := kmsg.NewPtrDescribeGroupsResponse()
	for _, name := range q.Groups {
		out := kmsg.NewDescribeGroupsResponseGroup()
		out.Group = name
		var d coordinator.Description
		if d, out.ErrorCode = r.describeVisible(ctx, name); out.ErrorCode == 0 {
			if d.ServerSide {
				r.asClassic(&d)
			}
			if err := r.charge(fillDescription(&out, &d)); err != nil {
				return nil, err
			}
			if q.IncludeAuthorizedOperations {
				out.AuthorizedOperations = groupOperations
			}
		}
		answer.Groups = append(answer.Groups, out)
	}
	return answer, nil
}

// describe returns a group. One that has never had members exists if it has offsets.
func (r groupCall) describe(ctx context.Context, name string) (d coordinator.Description, code int16) {
	if code := r.checkGroup(name); code != 0 {
		return d, code
	}
	d, failed := r.server.groups.Inspect(ctx, name)
	if failed != coordinator.OK || d.Exists {
		return d, int16(failed)
	}
	places, _, err := r.allCommits(ctx, name, r.sees)
	d.Exists = len(places) > 0
	return d, groupCode(err)
}

// describeVisible is like describe, but leaves out what the token must not see.
func (r groupCall) describeVisible(ctx context.Context, name string) (d coordinator.Description, code int16) {
	if ctx.Err() != nil { // a request can name a large group many times
		return d, cmp.Or(r.checkGroup(name), kerr.CoordinatorNotAvailable.Code)
	}
	d, code = r.describe(ctx, name)
	if code == 0 {
		code = r.restrict(ctx, name, &d)
	}
	return d, code
}

// typeOf returns the protocol of a group, as ListGroups and the setting group.protocol name it.
func typeOf(d *coordinator.Description) string {
	if d.ServerSide {
		return "consumer"
	}
	return "classic"
}

// fillDescription fills in the answer for a group, and returns about how many bytes that adds. As in Kafka, only a
// stable group shows its protocol and the subscriptions of its members.
func fillDescription(out *kmsg.DescribeGroupsResponseGroup, d *coordinator.Description) (size int) {
	out.State, out.ProtocolType = d.State, d.ProtocolType
	if !d.Exists {
		out.State = "Dead"
	}
	for _, m := range d.Members {
		member := kmsg.DescribeGroupsResponseGroupMember{
			MemberID: m.ID, InstanceID: orNil(m.Instance), ClientID: m.Client, ClientHost: m.Host,
			MemberAssignment: m.Assignment,
		}
		if d.State == coordinator.Stable {
			out.Protocol, member.ProtocolMetadata = d.Protocol, m.Metadata(d.Protocol)
		}
		out.Members = append(out.Members, member)
		size += groupEntryBytes + len(m.ID) + len(m.Instance) + len(m.Client)
		size += len(member.ProtocolMetadata) + len(member.MemberAssignment)
	}
	return size
}

// listGroups answers ListGroups with the groups that this node coordinates, including those that only have offsets.
func (r groupCall) listGroups(q *kmsg.ListGroupsRequest) (*kmsg.ListGroupsResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, groupTimeout)
	defer cancel()
	answer := kmsg.NewPtrListGroupsResponse()
	if r.allowAny() != nil {
		answer.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		return answer, nil
	}
	names, err := r.groupNames(ctx)
	answer.ErrorCode = groupCode(err)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		d, code := r.server.groups.Describe(ctx, name)
		if code == coordinator.NotAvailable {
			answer.ErrorCode, answer.Groups = int16(code), nil
			break
		}
		if code != coordinator.OK || !passes(q.StatesFilter, d.State) || !passes(q.TypesFilter, typeOf(&d)) {
			continue
		}
		if r.limited() && !names[name] && !r.readsOwnTopics(&d) {
			continue
		}
		if err := r.charge(groupEntryBytes + len(name) + len(d.ProtocolType)); err != nil {
			return nil, err
		}
		answer.Groups = append(answer.Groups, kmsg.ListGroupsResponseGroup{
			Group: name, ProtocolType: d.ProtocolType, GroupState: d.State, GroupType: typeOf(&d),
		})
	}
	return answer, nil
}

// groupNames returns the names of the groups that this node coordinates. The value is true for those with offsets in
// topics that the client may read.
func (r groupCall) groupNames(ctx context.Context) (map[string]bool, error) {
	store := r.server.groupStore
	shards := store.shards()
	if len(shards) == 0 {
		return nil, nil
	}
	names, err := store.namesWithOffsets(r.sees)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(names, func(name string, _ bool) bool { return shards[store.node.DataShard(name)] == 0 })
	add := func(name string) {
		if !names[name] {
			names[name] = false
		}
	}
	for shard := range shards {
		if err := store.scan(ctx, shard, recordPrefix, func(name string, _ bus.Doc) { add(name) }); err != nil {
			return nil, err
		}
	}
	for _, name := range r.server.groups.Names() {
		add(name)
	}
	return names, nil
}

// passes reports whether a filter of ListGroups is empty or has a value, in whatever case.
func passes(filter []string, value string) bool {
	return len(filter) == 0 ||
		slices.ContainsFunc(filter, func(one string) bool { return strings.EqualFold(strings.TrimSpace(one), value) })
}

// deleteGroups answers DeleteGroups: it deletes groups without members, and their offsets.
func (r groupCall) deleteGroups(q *kmsg.DeleteGroupsRequest) (*kmsg.DeleteGroupsResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.server.limits.CallTimeout)
	defer cancel()
	answer := kmsg.NewPtrDeleteGroupsResponse()
	for _, name := range q.Groups {
		out := kmsg.DeleteGroupsResponseGroup{Group: name, ErrorCode: r.checkMembers(name)}
		if out.ErrorCode == 0 {
			out.ErrorCode = r.confirmGroup(ctx, name)
		}
		if out.ErrorCode == 0 {
			ctx := r.inTermOf(ctx, r.server.config.Node.DataShard(name))
			out.ErrorCode = int16(r.server.groups.Delete(ctx, name, func(ctx context.Context, exists bool) error {
				return r.deleteGroup(ctx, name, exists)
			}))
		}
		if out.ErrorCode == kerr.CoordinatorNotAvailable.Code {
			cancel() // the other groups would wait for the same shard
		}
		answer.Groups = append(answer.Groups, out)
	}
	return answer, nil
}

// deleteGroup deletes a group that has no members in this protocol. exists says that it has had some.
func (r groupCall) deleteGroup(ctx context.Context, name string, exists bool) error {
	node := r.server.config.Node
	places, commits, err := r.allCommits(ctx, name, r.sees)
	if err != nil {
		return err
	}
	shared, err := r.hasOtherCommits(ctx, name) // then only the offsets in the token's topics are deleted
	if err != nil {
		return err
	}
	switch taken, err := groups.HasMembers(node, name); {
	case err != nil:
		return err
	case taken:
		return coordinator.NonEmptyGroup
	case (!exists || shared) && len(places) == 0:
		return coordinator.GroupNotFound
	}
	for i, g := range places {
		if commits[i].commit != nil {
			continue
		}
		// DeleteGroup skips a shard in which all offsets of the group are still in open transactions.
		if err := node.DeleteCommit(ctx, g); err != nil && groupCode(err) != kerr.UnknownTopicOrPartition.Code {
			return err
		}
	}
	for _, g := range slices.CompactFunc(places, func(a, b bus.GroupOffset) bool { return a.Topic == b.Topic }) {
		_, err := node.DeleteGroup(ctx, g.Topic, name)
		if err != nil && groupCode(err) != kerr.UnknownTopicOrPartition.Code {
			return err
		}
	}
	if shared {
		return nil
	}
	return r.server.groupStore.delete(ctx, name)
}
