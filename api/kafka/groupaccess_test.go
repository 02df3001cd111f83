package kafka

import (
	"bytes"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// joinAlone makes a client the only member of a group, and returns a heartbeat of that member.
func (c wire) joinAlone(group, protocolType string, topics ...string) *kmsg.HeartbeatRequest {
	c.t.Helper()
	join := example(kmsg.JoinGroup, 5, "", group).(*kmsg.JoinGroupRequest)
	join.InstanceID, join.ProtocolType = new("static"), protocolType
	join.Protocols[0].Metadata = (&kmsg.ConsumerMemberMetadata{Topics: topics}).AppendTo(nil)
	joined := c.must(join).(*kmsg.JoinGroupResponse)
	synced := c.must(&kmsg.SyncGroupRequest{Group: group, Generation: joined.Generation, MemberID: joined.MemberID})
	if codes := append(errorCodes(joined), errorCodes(synced)...); len(codes) > 0 {
		c.t.Fatalf("join %s: %v", group, codes)
	}
	return &kmsg.HeartbeatRequest{Group: group, Generation: joined.Generation, MemberID: joined.MemberID}
}

// TestGroupsOfOtherTokens lets a token for shop. try every call on the groups of an administrator.
func TestGroupsOfOtherTokens(t *testing.T) {
	t.Parallel()
	g := newRig(t, nil)
	boss, clerk := g.dial(t, "boss"), g.dial(t, "clerk")
	for _, c := range []struct {
		group, protocolType string
		topics              []string
		listed, covered     bool
	}{
		{"salaries", "consumer", []string{"payroll"}, false, false},
		{"mixed", "consumer", []string{"payroll", "shop.orders"}, true, false},
		{"workers", "connect", []string{"shop.orders"}, false, false},
		{"sales", "consumer", []string{"shop.orders"}, true, true},
	} {
		beat := boss.joinAlone(c.group, c.protocolType, c.topics...)
		shows := func(q kmsg.Request, text string) bool {
			return bytes.Contains(clerk.must(q).AppendTo(nil), []byte(text))
		}
		if got := shows(&kmsg.ListGroupsRequest{}, c.group); got != c.listed {
			t.Errorf("%s is listed: %t", c.group, got)
		}
		if got := shows(&kmsg.DescribeGroupsRequest{Groups: []string{c.group}}, beat.MemberID); got != c.covered {
			t.Errorf("the member of %s is shown: %t", c.group, got)
		}
		replace := example(kmsg.JoinGroup, 5, "shop.orders", c.group).(*kmsg.JoinGroupRequest)
		replace.InstanceID, replace.ProtocolType = new("static"), c.protocolType
		for _, q := range []kmsg.Request{
			beat,
			&kmsg.SyncGroupRequest{Group: c.group, Generation: beat.Generation, MemberID: beat.MemberID},
			&kmsg.DeleteGroupsRequest{Groups: []string{c.group}},
			replace,
			&kmsg.LeaveGroupRequest{Group: c.group, MemberID: beat.MemberID},
			&kmsg.LeaveGroupRequest{Version: 3, Group: c.group, Members: []kmsg.LeaveGroupRequestMember{{InstanceID: new("static")}}},
		} {
			g.lines()
			refused := slices.Contains(errorCodes(clerk.must(q)), kerr.GroupAuthorizationFailed.Code)
			if logged := len(g.lines()) == 1; refused == c.covered || logged != refused {
				t.Errorf("%s of %s: refused %t, logged %t", kmsg.NameForKey(q.Key()), c.group, refused, logged)
			}
		}
		if codes := errorCodes(boss.must(beat)); (len(codes) > 0) != c.covered {
			t.Errorf("the heartbeat in %s: %v", c.group, codes)
		}
	}
	if codes := errorCodes(clerk.must(clerk.joinAlone("own", "connect"))); len(codes) > 0 {
		t.Errorf("a worker with a prefix in its own group: %v", codes)
	}
}

// TestEmptyGroupOfAnotherToken has a group whose members have left. Its offsets say whose it is.
func TestEmptyGroupOfAnotherToken(t *testing.T) {
	t.Parallel()
	g := newRig(t, nil)
	boss, clerk := g.dial(t, "boss"), g.dial(t, "clerk")
	boss.must(&kmsg.LeaveGroupRequest{Group: "salaries", MemberID: boss.joinAlone("salaries", "consumer", "payroll").MemberID})
	boss.must(example(kmsg.OffsetCommit, 7, "payroll", "salaries"))
	describe := func(c wire) kmsg.DescribeGroupsResponseGroup {
		return c.must(&kmsg.DescribeGroupsRequest{Groups: []string{"salaries"}}).(*kmsg.DescribeGroupsResponse).Groups[0]
	}
	remove := &kmsg.DeleteGroupsRequest{Groups: []string{"salaries"}}
	for _, shared := range []bool{false, true} {
		if shared {
			boss.must(example(kmsg.OffsetCommit, 7, "shop.orders", "salaries"))
		}
		listed := len(clerk.must(&kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse).Groups) > 0
		exists := describe(clerk).State != "Dead"
		if deleted := len(errorCodes(clerk.must(remove))) == 0; listed != shared || exists != shared || deleted != shared {
			t.Errorf("with offsets of the token %t: listed %t, exists %t, deleted %t", shared, listed, exists, deleted)
		}
		offsets := boss.must(&kmsg.OffsetFetchRequest{Version: 5, Group: "salaries"}).(*kmsg.OffsetFetchResponse).Topics
		if d := describe(boss); d.ProtocolType != "consumer" || len(offsets) != 1 || offsets[0].Topic != "payroll" {
			t.Errorf("with offsets of the token %t: the group is %+v with %+v", shared, d, offsets)
		}
	}
}
