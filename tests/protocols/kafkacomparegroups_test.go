package protocols

import (
	"fmt"
	"maps"
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
)

func groupScenarios() []scenario {
	var all []scenario
	for _, s := range []struct {
		name string
		run  func(c *conversation, group, topic string)
	}{
		{"the life of a group", compareGroupLife},
		{"a group that does not exist", compareMissingGroup},
		{"mistakes of members", compareMistakes},
		{"a cooperative rebalance", compareRebalance},
		{"static members", compareStaticMembers},
		{"an expired member", compareExpiry},
		{"late members", compareLateMembers},
		{"committed offsets", compareCommits},
		{"deletion of offsets", compareOffsetDeletion},
		{"old versions of group calls", compareOldGroupCalls},
		{"limits of groups", compareGroupLimits},
	} {
		all = append(all, scenario{s.name, func(c *conversation) {
			c.awaitGroups(c.name("g"))
			s.run(c, c.name("g"), c.topic("t", 3))
		}})
	}
	return all
}

// noteCalls notes the answer to each call of a member that leaves the group as it is if it is refused.
func noteCalls(m *wireMember, who, topic string) {
	m.note("heartbeat of "+who, m.heartbeat())
	m.note("sync of "+who, m.sync(), m.share)
	m.note("commit of "+who, m.commit(topic, 0, 1, ""))
}

func compareGroupLife(c *conversation, group, topic string) {
	show := func(when string) {
		c.note("the group "+when, c.groupState(group))
		c.note("the list "+when, c.listedGroup(group, kmsg.ListGroupsRequest{}))
	}
	m := c.member(group, "", topic)
	c.note("join without an ID", m.join())
	c.note("join", m.join())
	if c.apache {
		// Kafka answers the first join before it has committed the new group, and describes only committed groups.
		c.awaitGroup(group, "CompletingRebalance", 1)
	}
	show("before the assignment")
	c.note("heartbeat before the assignment", m.heartbeat())
	c.note("commit before the assignment", m.commit(topic, 0, 1, ""))
	c.note("sync", m.sync(), m.share)
	show("with a member")
	for _, filter := range []kmsg.ListGroupsRequest{
		{StatesFilter: []string{"stable"}}, {StatesFilter: []string{"Empty"}},
		{TypesFilter: []string{"Classic"}}, {TypesFilter: []string{"consumer"}},
	} {
		c.note(fmt.Sprint("the list of ", filter.StatesFilter, filter.TypesFilter), c.listedGroup(group, filter))
	}
	operations := c.send(&kmsg.DescribeGroupsRequest{Groups: []string{group}, IncludeAuthorizedOperations: true})
	c.note("may read, delete and describe", operations.(*kmsg.DescribeGroupsResponse).Groups[0].AuthorizedOperations&0x1ff)
	c.note("deletion with a member", c.deleteGroup(group))
	c.note("commit from outside", c.member(group, "", topic).commit(topic, 0, 1, ""))
	c.note("leave", m.leave())
	show("after the member has left without a commit")
	noteCalls(m, "the former member", topic)
	c.note("second leave", m.leave())
	c.note("join with the former ID", m.join())
	next := c.member(group, "", topic)
	c.note("join of the next member", next.enter().answer(), next.sync(), next.leave())
	c.note("deletion", c.deleteGroup(group))
	show("after the deletion")
	again := c.member(group, "", topic)
	c.note("join after the deletion", again.enter().answer(), again.sync())
	for p := range int32(3) {
		c.note("commit after the deletion", again.commit(topic, p, 1, ""))
	}
	c.note("deletion with offsets", again.leave(), c.deleteGroup(group), c.offsets(group, ""))
}

func compareMissingGroup(c *conversation, group, topic string) {
	m := c.member(group, "", topic)
	m.request.MemberID, m.generation = "invented", 1
	noteCalls(m, "an invented member", topic)
	c.note("join", m.join())
	c.note("leave", m.leave())
	c.note("description", c.groupState(group))
	c.note("offsets", c.offsets(group, topic, 0), c.offsets(group, ""))
	c.note("deletion of offsets", c.deleteOffsets(group, topic, 0))
	c.note("deletion", c.deleteGroup(group))
	nameless := c.member("", "", topic)
	c.note("a member of a group without a name", nameless.join(), nameless.heartbeat(), nameless.sync(), nameless.leave())
}

func compareMistakes(c *conversation, group, topic string) {
	m := c.member(group, "a", topic)
	settleGroup(m)
	for _, mistake := range []struct {
		name   string
		change func(*wireMember)
	}{
		{"an old generation", func(m *wireMember) { m.generation-- }},
		{"a future generation", func(m *wireMember) { m.generation++ }},
		{"no generation", func(m *wireMember) { m.generation = -1 }},
		{"another ID", func(m *wireMember) { m.request.MemberID = "x" }},
		{"no ID", func(m *wireMember) { m.request.MemberID = "" }},
		{"another instance", func(m *wireMember) { m.request.InstanceID = new("x") }},
		{"no instance", func(m *wireMember) { m.request.InstanceID = nil }},
		{"another protocol type", func(m *wireMember) { m.request.ProtocolType = "connect" }},
	} {
		wrong := *m
		mistake.change(&wrong)
		noteCalls(&wrong, "a member with "+mistake.name, topic)
	}
	for _, mistake := range []struct {
		name   string
		change func(*kmsg.JoinGroupRequest)
	}{
		{"another protocol type", func(r *kmsg.JoinGroupRequest) { r.ProtocolType = "connect" }},
		{"no common protocol", func(r *kmsg.JoinGroupRequest) { r.Protocols[0].Name = "range" }},
		{"no protocols", func(r *kmsg.JoinGroupRequest) { r.Protocols = nil }},
		{"no session timeout", func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 0 }},
		{"a session timeout of an hour", func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 3_600_000 }},
		{"an invented ID", func(r *kmsg.JoinGroupRequest) { r.MemberID = "x" }},
		{"an invented ID and a used instance", func(r *kmsg.JoinGroupRequest) { r.MemberID, r.InstanceID = "x", new("a") }},
	} {
		other := c.member(group, "", topic)
		mistake.change(&other.request)
		c.note("join with "+mistake.name, other.join())
	}
	c.note("heartbeat after all that", m.heartbeat())
}

func compareRebalance(c *conversation, group, topic string) {
	a, b := c.member(group, "", topic), c.member(group, "", topic)
	settleGroup(a)
	b.enter()
	c.awaitGroup(group, "PreparingRebalance", 2)
	c.note("the group while it prepares", c.groupState(group))
	noteCalls(a, "the first member while the second joins", topic)
	c.note("join of the first", a.subscribe(topic, 0, 1, 2).join())
	c.note("join of the second", b.answer())
	c.note("the group before the assignment", c.groupState(group))
	c.note("repeated join before the assignment", b.join())
	c.note("syncs", a.sync(), a.share, b.sync(), b.share)
	c.note("join without a change", b.join(), a.heartbeat())
	b.subscribe(topic, 2).ask()
	c.awaitGroup(group, "PreparingRebalance", 2)
	c.note("joins after the partitions have changed hands", a.subscribe(topic, 0, 1).join(), b.answer(), a.sync(), b.sync())
	a.ask()
	c.awaitGroup(group, "PreparingRebalance", 2)
	c.note("the other leaves while the leader joins again", b.leave(), a.answer(), a.sync())
	c.note("the group at the end", c.groupState(group))
}

func compareStaticMembers(c *conversation, group, topic string) {
	a, b := c.member(group, "a", topic).subscribe(topic, 0, 1), c.member(group, "b", topic).subscribe(topic, 2)
	settleGroup(a, b)
	for _, m := range []**wireMember{&a, &b} {
		old := *m
		*m = c.member(group, *old.request.InstanceID, topic)
		c.note("join after a restart", (*m).join())
		noteCalls(a, "the leader", topic)
		noteCalls(b, "the other member", topic)
		noteCalls(old, "the old process", topic)
		c.note("join and leave of the old process", old.join(), old.leave())
	}
	c.note("the group", c.groupState(group))
	c.note("an operator removes an unknown instance", c.member(group, "c", topic).leave())
	c.note("an operator removes an instance", c.member(group, "b", topic).leave(), b.heartbeat(), a.heartbeat())
	c.note("the rest joins again", a.join(), a.sync())
	c.differs("other topics", "join after a restart with another subscription", c.member(group, "a", "other").join())
}

func compareExpiry(c *conversation, group, topic string) {
	m := c.member(group, "", topic).timeouts(6*time.Second, time.Minute)
	settleGroup(m)
	c.awaitGroup(group, "Empty", 0)
	noteCalls(m, "the expired member", topic)
	next := c.member(group, "", topic)
	c.note("join of the next member", next.enter().answer(), next.sync())
	noteCalls(m, "the expired member beside the next one", topic)
	c.note("join of the expired member", m.join(), next.heartbeat())
}

func compareLateMembers(c *conversation, group, topic string) {
	member := func(instance string) *wireMember {
		return c.member(group, instance, topic).timeouts(2*time.Minute, 4*time.Second)
	}
	leader, dynamic, static := member(""), member(""), member("s")
	settleGroup(leader, dynamic, static)
	c.note("join without the others", leader.join(), leader.sync())
	c.note("heartbeats of those that are late", dynamic.heartbeat(), static.heartbeat())
	testenv.Eventually(c.t, "the member that does not sync is removed", func() bool { return leader.heartbeat() != "NONE" })
	c.note("heartbeats at the end", leader.heartbeat(), static.heartbeat())
}

func compareCommits(c *conversation, group, topic string) {
	outsider := c.member(group, "", topic)
	for _, offset := range []int64{7, 3, 0, -1, -2, -5, math.MaxInt64} {
		for _, metadata := range []string{"AgAAAYvP5WgA ä", ""} {
			c.note(fmt.Sprintf("commit of %d with %q", offset, metadata),
				outsider.commit(topic, 1, offset, metadata), c.offsets(group, topic, 1), c.offsets(group, ""))
		}
	}
	c.note("a partition without a commit, and one that does not exist", c.offsets(group, topic, 0, 3))
	c.note("a partition that does not exist", outsider.commit(topic, 3, 1, ""), outsider.commit(topic, -1, 1, ""))
	c.note("a topic that does not exist", outsider.commit(c.name("missing"), 0, 1, ""), c.offsets(group, c.name("missing"), 0))
	c.note("a group that only has offsets", c.groupState(group), c.listedGroup(group, kmsg.ListGroupsRequest{}))
	c.differs("leader epoch", "the epoch of a commit", c.fetchOffsets(group, topic, 1).Topics[0].Partitions[0].LeaderEpoch)
	c.send(&kmsg.DeleteTopicsRequest{TopicNames: []string{topic}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}},
		TimeoutMillis: 60_000})
	testenv.Eventually(c.t, "the offsets go with their topic", func() bool { return c.offsets(group, "") == "NONE []" })
}

func compareOffsetDeletion(c *conversation, group, topic string) {
	m, other := c.member(group, "", topic), c.topic("other", 1)
	for p := range int32(3) {
		m.commit(topic, p, int64(p)+1, "text")
	}
	m.commit(other, 0, 9, "")
	c.note("one partition", c.deleteOffsets(group, topic, 1), c.offsets(group, topic, 0, 1, 2))
	c.note("again, and one that does not exist", c.deleteOffsets(group, topic, 1, 3))
	c.note("a topic that does not exist", c.deleteOffsets(group, c.name("missing"), 0))
	settleGroup(m)
	c.note("a topic that a member reads", c.deleteOffsets(group, topic, 0))
	c.note("a topic that no member reads", c.deleteOffsets(group, other, 0), c.offsets(group, ""))
	m.leave()
	worker := c.member(group, "", topic)
	worker.request.ProtocolType = "connect"
	settleGroup(worker)
	c.note("a group of another kind", c.deleteOffsets(group, topic, 0), c.groupState(group))
}

func compareOldGroupCalls(c *conversation, group, topic string) {
	c.versions = maps.Clone(c.versions)
	for key, version := range map[kmsg.Key]int16{
		kmsg.JoinGroup: 2, kmsg.SyncGroup: 0, kmsg.Heartbeat: 0, kmsg.LeaveGroup: 0, kmsg.OffsetCommit: 2,
		kmsg.DescribeGroups: 0, kmsg.ListGroups: 0, kmsg.DeleteGroups: 0,
	} {
		c.versions[key.Int16()] = version
	}
	m := c.member(group, "", topic)
	m.generation = 1
	c.note("commit in a group that does not exist", m.commit(topic, 0, 1, ""))
	c.note("join", m.join())
	noteCalls(m, "the member", topic)
	c.note("the group", c.groupState(group), c.listedGroup(group, kmsg.ListGroupsRequest{}))
	for _, version := range []int16{1, 2, 7} {
		request := &kmsg.OffsetFetchRequest{Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0, 1}}}}
		for _, p := range c.sendVersion(version, request).(*kmsg.OffsetFetchResponse).Topics[0].Partitions {
			c.note(fmt.Sprint("offset in version ", version), p.Partition, p.Offset, quoted(p.Metadata), errorName(p.ErrorCode))
		}
	}
	c.note("leave", m.leave(), m.leave(), c.deleteGroup(group))
	c.versions[kmsg.JoinGroup.Int16()] = 5
	c.note("join of a static member", c.member(group, "a", topic).join())
}

func compareGroupLimits(c *conversation, group, topic string) {
	m := c.member(group, "", topic)
	c.note("metadata of 4 KiB", m.commit(topic, 0, 1, strings.Repeat("m", 4096)))
	c.differs("32 KiB of metadata", "longer metadata", m.commit(topic, 0, 1, strings.Repeat("m", 4097)))
	c.differs("session timeouts", "a session timeout of a second", m.timeouts(time.Second, time.Second).join())
	c.differs("name of a group", "a commit without a name", c.member("", "", topic).commit(topic, 0, 1, ""))
}
