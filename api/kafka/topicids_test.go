package kafka

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log/bus"
)

func (c wire) topicID(name string) topicID {
	c.t.Helper()
	q := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
	return c.must(q).(*kmsg.MetadataResponse).Topics[0].TopicID
}

// topicOutcome describes the entry of a response for a topic. A null name is "-".
func topicOutcome(code int16, name *string, id topicID) string {
	if name == nil {
		name = new("-")
	}
	return fmt.Sprintf("%d %s %x", code, *name, id)
}

// TestTopicIDsAreStable pins the computation, because clients fail if an upgrade changes the ID of a topic.
func TestTopicIDsAreStable(t *testing.T) {
	t.Parallel()
	topic := bus.Topic{ID: 7, Name: "orders", CreatedMs: 1_700_000_000_000}
	id := idOf(topic)
	if got := hex.EncodeToString(id[:]); got != "19dcf190f49275950000000000000007" {
		t.Errorf("the ID is %s", got)
	}
	for what, other := range map[string]topicID{
		"a later topic":  idOf(bus.Topic{ID: 7, Name: "orders", CreatedMs: topic.CreatedMs + 1}),
		"another name":   idOf(bus.Topic{ID: 7, Name: "refunds", CreatedMs: topic.CreatedMs}),
		"another number": idOf(bus.Topic{ID: 8, Name: "orders", CreatedMs: topic.CreatedMs}),
	} {
		if other == id {
			t.Errorf("%s has the same ID", what)
		}
	}
}

func TestMetadataByID(t *testing.T) {
	t.Parallel()
	g := newRig(t, nil)
	boss := g.dial(t, "boss")
	orders, payroll := boss.topicID("shop.orders"), boss.topicID("payroll")
	if orders == payroll || orders == (topicID{}) || payroll == (topicID{}) {
		t.Fatalf("the IDs are %x and %x", orders, payroll)
	}
	elsewhere := orders
	elsewhere[0]++
	found := topicOutcome(0, new("shop.orders"), orders)
	type asked = []kmsg.MetadataRequestTopic
	for what, c := range map[string]struct {
		version int16
		topics  asked
		want    string
	}{
		"all topics":       {10, nil, found},
		"an ID":            {12, asked{{TopicID: orders}}, found},
		"an ID twice":      {12, asked{{TopicID: orders}, {TopicID: orders}}, found},
		"an empty name":    {12, asked{{Topic: new(""), TopicID: orders}}, found},
		"another name":     {12, asked{{Topic: new("shop.new"), TopicID: orders}}, found},
		"another cluster":  {12, asked{{TopicID: elsewhere}}, topicOutcome(kerr.UnknownTopicID.Code, nil, elsewhere)},
		"a foreign ID":     {12, asked{{TopicID: payroll}}, topicOutcome(kerr.TopicAuthorizationFailed.Code, nil, payroll)},
		"a foreign name":   {12, asked{{Topic: new("payroll")}}, topicOutcome(kerr.TopicAuthorizationFailed.Code, new("payroll"), topicID{})},
		"an ID, too early": {11, asked{{TopicID: orders}}, topicOutcome(kerr.InvalidRequest.Code, new(""), orders)},
	} {
		a := g.dial(t, "clerk").must(&kmsg.MetadataRequest{Version: c.version, Topics: c.topics}).(*kmsg.MetadataResponse)
		if len(a.Topics) != 1 || topicOutcome(a.Topics[0].ErrorCode, a.Topics[0].Topic, a.Topics[0].TopicID) != c.want {
			t.Errorf("%s: got %+v, want %s", what, a.Topics, c.want)
		}
	}
}

func TestDeleteByID(t *testing.T) {
	t.Parallel()
	g := newRig(t, nil)
	clerk, payroll := g.dial(t, "clerk"), g.dial(t, "boss").topicID("payroll")
	create := func() topicID {
		id := clerk.must(example(kmsg.CreateTopics, 7, "shop.t", "")).(*kmsg.CreateTopicsResponse).Topics[0].TopicID
		if listed := clerk.topicID("shop.t"); id != listed || id == (topicID{}) {
			t.Fatalf("the topic was created with the ID %x, and has %x", id, listed)
		}
		return id
	}
	type entry = kmsg.DeleteTopicsRequestTopic
	expect := func(code int16, name *string, id topicID, topics ...entry) {
		t.Helper()
		a := clerk.must(&kmsg.DeleteTopicsRequest{Version: 6, Topics: topics}).(*kmsg.DeleteTopicsResponse)
		want := topicOutcome(code, name, id)
		if len(a.Topics) != 1 || topicOutcome(a.Topics[0].ErrorCode, a.Topics[0].Topic, a.Topics[0].TopicID) != want {
			t.Errorf("got %+v, want %s", a.Topics, want)
		}
		if bytes.Contains(a.AppendTo(nil), []byte("payroll")) {
			t.Errorf("the response names a foreign topic: %+v", a)
		}
	}
	first, name := create(), new("shop.t")
	expect(kerr.InvalidRequest.Code, nil, topicID{}, entry{})
	expect(kerr.InvalidRequest.Code, name, first, entry{Topic: name, TopicID: first})
	expect(kerr.InvalidRequest.Code, nil, first, entry{TopicID: first}, entry{TopicID: first})
	expect(kerr.TopicAuthorizationFailed.Code, nil, payroll, entry{TopicID: payroll})
	expect(0, name, first, entry{TopicID: first})
	second := create()
	expect(kerr.UnknownTopicID.Code, nil, first, entry{TopicID: first})
	expect(0, name, second, entry{Topic: name})
	if left := g.config.Node.ListTopics(); len(left) != 2 {
		t.Errorf("the topics are %+v", left)
	}
}
