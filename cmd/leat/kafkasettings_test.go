package main

import (
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/client"
	"leat/internal/testenv"
)

// TestKafkaSettings runs the scenarios for settings without Apache Kafka, because they check their answers themselves.
func TestKafkaSettings(t *testing.T) {
	t.Parallel()
	n := startKafka(t, t.TempDir(), 0)
	for i, s := range settingScenarios() {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			c := converse(t, n.address())
			c.prefix = fmt.Sprint(i, "-")
			s.run(c)
		})
	}
}

// TestKafkaSettingsAndHTTP changes a topic over both protocols in turn, and checks after each change what both show.
func TestKafkaSettingsAndHTTP(t *testing.T) {
	t.Parallel()
	n := startKafka(t, t.TempDir(), 0)
	c, http := converse(t, n.address()), dial(t, n.url)
	const others = "segment.ms=5 delete.retention.ms=7 "
	c.topic("t", 1, strings.Fields(others)...)
	http.mustPost(t, "/broker/retention", map[string]any{"topic": "*", "ttl_ms": 1000})
	for _, step := range []struct {
		change   any // over Kafka's protocol or the body for HTTP
		own      string
		overHTTP string
	}{
		{"SET retention.bytes=50", "retention.bytes=50", `"cleanup":"delete","ttl_ms":1000,"max_bytes":50`},
		{map[string]any{"ttl_ms": 0}, "retention.ms=-1", `"cleanup":"delete","ttl_ms":0,"max_bytes":0`},
		{"APPEND cleanup.policy=compact", "retention.ms=-1 cleanup.policy=delete,compact", `"cleanup":"compact,delete","ttl_ms":0`},
		{map[string]any{"max_bytes": 60}, "retention.ms=-1 retention.bytes=60 cleanup.policy=delete,compact", `"ttl_ms":0,"max_bytes":60`},
		{map[string]any{"cleanup": "delete"}, "retention.ms=-1 retention.bytes=60 cleanup.policy=delete", `"cleanup":"delete","ttl_ms":0`},
		{"SUBTRACT retention.bytes=1", "retention.ms=-1 retention.bytes=60 cleanup.policy=delete", `"max_bytes":60`},
		{"SET retention.ms=0, DELETE cleanup.policy", "retention.ms=0 retention.bytes=60", `"ttl_ms":1,`},
		{map[string]any{"ttl_ms": nil}, "", `"cleanup":"delete","ttl_ms":1000,"max_bytes":0`},
	} {
		switch change := step.change.(type) {
		case string:
			c.expect(change, c.alterSettings("t", change), "NONE")
		case map[string]any:
			change["topic"] = "t"
			http.mustPost(t, "/broker/retention", change)
		}
		if got, want := c.ownSettings("t"), settingMap(others+step.own); !maps.Equal(got, want) {
			t.Errorf("after %v the topic has %v, want %v", step.change, got, want)
		}
		if got, err := http.get(t.Context(), "/broker/topics/t", nil); !strings.Contains(string(got), step.overHTTP) {
			t.Errorf("after %v, HTTP shows %s, %v, want %s", step.change, got, err, step.overHTTP)
		}
	}
	inherited := c.describeSettings(kmsg.ConfigResourceTypeTopic, "t")["retention.ms"]
	if *inherited.Value != "1000" || inherited.Source != kmsg.ConfigSourceDynamicDefaultBrokerConfig {
		t.Errorf("the inherited retention.ms is %s from %s", *inherited.Value, inherited.Source)
	}
	if all := c.describeSettings(kmsg.ConfigResourceTypeBroker, ""); len(all) != 1 || *all["log.retention.ms"].Value != "1000" {
		t.Errorf("the cluster has %+v", all)
	}
}

// TestKafkaSettingsAtOnce sets each setting over a connection of its own, and then kills the node.
func TestKafkaSettingsAtOnce(t *testing.T) {
	t.Parallel()
	dir, want := t.TempDir(), everySetting()
	n := startKafka(t, dir, 0)
	c := converse(t, n.address())
	c.topic("t", 1)
	// Release 0.3 accepted these too.
	maps.Copy(want, settingMap("message.format.version=2.8 message.downconversion.enable=true segment.bytes=small"))
	var running sync.WaitGroup
	for _, pair := range settingPairs(want) {
		running.Go(func() { c.expect(pair, c.another().alterSettings("t", "SET "+pair), "NONE") })
	}
	running.Wait()
	testenv.Succeeds(t, "the node warns", func() error { return n.logged("segment.bytes") })
	n.Kill()
	if got := converse(t, startKafka(t, dir, 0).address()).ownSettings("t"); !maps.Equal(got, want) {
		t.Errorf("the topic has %v, want %v", got, want)
	}
}

// TestKafkaInternalTopics tries each call that creates topics.
func TestKafkaInternalTopics(t *testing.T) {
	t.Parallel()
	n := startKafka(t, t.TempDir(), 0)
	c, http := converse(t, n.address()), dial(t, n.url)
	for _, name := range []string{"__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata"} {
		for _, version := range []int16{1, 12} {
			request := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
			code := c.sendVersion(version, request).(*kmsg.MetadataResponse).Topics[0].ErrorCode
			c.expect("Metadata for "+name, errorName(code), "UNKNOWN_TOPIC_OR_PARTITION")
		}
		c.expect("CreateTopics for "+name, errorName(c.createTopics(topicToCreate(name, 1))[0].ErrorCode), "INVALID_TOPIC_EXCEPTION")
		c.expect("Produce to "+name, c.produce(name, batchOf("a")), "UNKNOWN_TOPIC_OR_PARTITION -1")
		if _, err := http.CreateTopic(t.Context(), name, nil); err == nil {
			t.Errorf("HTTP creates %s", name)
		}
		if _, err := http.Produce(t.Context(), name, []byte("a"), client.ProduceOptions{}); err == nil {
			t.Errorf("HTTP produces to %s", name)
		}
	}
	if all := c.send(kmsg.NewPtrMetadataRequest()).(*kmsg.MetadataResponse).Topics; len(all) > 0 {
		t.Errorf("there is a topic %s", *all[0].Topic)
	}
}
