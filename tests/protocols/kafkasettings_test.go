package protocols

import (
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
	"leat/tests/nodetest"
	"leat/tests/sim"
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
	c, http := converse(t, n.address()), nodetest.Dial(t, n.URL)
	const others = "segment.ms=5 delete.retention.ms=7 "
	c.topic("t", 1, strings.Fields(others)...)
	http.MustPost(t, "/broker/retention", map[string]any{"topic": "*", "ttl_ms": 1000})
	for _, step := range []struct {
		change   any // over Kafka's protocol or the body for HTTP
		own      string
		overHTTP string
	}{
		{"SET retention.bytes=50", "retention.bytes=50", `"cleanup":"delete","ttl_ms":1000,"max_bytes":50`},
		{map[string]any{"ttl_ms": 0}, "retention.ms=-1 retention.bytes=50", `"cleanup":"delete","ttl_ms":0,"max_bytes":50`},
		{map[string]any{"max_bytes": nil}, "retention.ms=-1", `"ttl_ms":0,"max_bytes":0`},
		{"APPEND cleanup.policy=compact", "retention.ms=-1 cleanup.policy=delete,compact", `"cleanup":"compact,delete","ttl_ms":0`},
		{map[string]any{"max_bytes": 60}, "retention.ms=-1 retention.bytes=60 cleanup.policy=delete,compact", `"ttl_ms":0,"max_bytes":60`},
		{map[string]any{"cleanup": "delete"}, "retention.ms=-1 retention.bytes=60 cleanup.policy=delete", `"cleanup":"delete","ttl_ms":0`},
		{"SET retention.ms=0, DELETE cleanup.policy", "retention.ms=0 retention.bytes=60", `"ttl_ms":1,`},
		{map[string]any{"ttl_ms": nil, "max_bytes": nil}, "", `"cleanup":"delete","ttl_ms":1000,"max_bytes":0`},
	} {
		switch change := step.change.(type) {
		case string:
			c.expect(change, c.alterSettings("t", change), "NONE")
		case map[string]any:
			change["topic"] = "t"
			http.MustPost(t, "/broker/retention", change)
		}
		if got, want := c.ownSettings("t"), settingMap(others+step.own); !maps.Equal(got, want) {
			t.Errorf("after %v the topic has %v, want %v", step.change, got, want)
		}
		if got, err := http.Get(t.Context(), "/broker/topics/t", nil); !strings.Contains(string(got), step.overHTTP) {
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

// TestKafkaTierSettings changes the settings for the object store over both protocols and with files, in turn.
func TestKafkaTierSettings(t *testing.T) {
	t.Parallel()
	n := startKafka(t, t.TempDir(), 0, "--tier-to", t.TempDir())
	c, http := converse(t, n.address()), nodetest.Dial(t, n.URL)
	c.topic("t", 1, "local.retention.ms=5")
	type file string
	const day = `"local_ms":86400000,`
	for _, step := range []struct {
		change        any // over Kafka's protocol, the body for HTTP, or the fields of a file
		own, overHTTP string
	}{
		{"SET local.retention.bytes=6", "local.retention.ms=5 local.retention.bytes=6", `"local_ms":5,"local_bytes":6`},
		{map[string]any{"local_ms": 0, "local_bytes": nil}, "local.retention.ms=-1", `"local_ms":0,"local_bytes":0`},
		{"SET segment.ms=1", "local.retention.ms=-1 segment.ms=1", `"local_ms":0,`},
		{file(`"ttl_ms":9`), "local.retention.ms=-1 retention.ms=9", `"local_ms":0,`},
		{"SET local.retention.ms=-2, DELETE retention.ms", "local.retention.ms=-2", day},
		{"REPLACE remote.log.copy.disable=true", "remote.log.copy.disable=true", `"tier":false`},
		{"SET remote.storage.enable=true", "remote.log.copy.disable=true remote.storage.enable=true", `"tier":false`},
		{map[string]any{"tier": true}, "remote.storage.enable=true", `"tier":true`},
		{"REPLACE remote.storage.enable=FALSE", "remote.storage.enable=false", `"tier":false`},
		{map[string]any{"tier": true}, "remote.storage.enable=true", `"tier":true`},
		{file(`"kafka":{"remote.storage.enable":"false"}`), "remote.storage.enable=false", `"tier":false`},
		{file(`"local_ms":7,"local_bytes":8`), "local.retention.ms=7 local.retention.bytes=8", `"local_bytes":8,"tier":true`},
		{file(`"local_ms":null`), "local.retention.bytes=8", day + `"local_bytes":8`},
		{"DELETE local.retention.bytes", "", day + `"local_bytes":0`},
	} {
		switch change := step.change.(type) {
		case string:
			c.expect(change, c.alterSettings("t", change), "NONE")
		case map[string]any:
			change["topic"] = "t"
			http.MustPost(t, "/broker/retention", change)
		case file:
			files := []map[string]any{{"path": "topics/t.json", "text": "{" + change + "}"}}
			http.MustPost(t, "/definitions?allow_loss=1", map[string]any{"files": files})
		}
		if got, want := c.ownSettings("t"), settingMap(step.own); !maps.Equal(got, want) {
			t.Errorf("after %v the topic has %v, want %v", step.change, got, want)
		}
		if got, err := http.Get(t.Context(), "/broker/topics/t", nil); !strings.Contains(string(got), step.overHTTP) {
			t.Errorf("after %v, HTTP shows %s, %v, want %s", step.change, got, err, step.overHTTP)
		}
	}
	inherited := func(name string) string { return *c.describeSettings(kmsg.ConfigResourceTypeTopic, "t")[name].Value }
	c.expect("the defaults", inherited("remote.storage.enable")+" "+inherited("local.retention.ms"), "true 86400000")
	http.MustPost(t, "/broker/retention", map[string]any{"topic": "*", "local_ms": 3, "tier": false})
	c.expect("those of *", inherited("remote.storage.enable")+" "+inherited("local.retention.ms"), "false 3")
	if all := c.describeSettings(kmsg.ConfigResourceTypeBroker, ""); len(all) != 1 || *all["log.local.retention.ms"].Value != "3" {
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
	testenv.Succeeds(t, "the node warns", func() error { return n.Logged("segment.bytes") })
	n.Kill()
	if got := converse(t, startKafka(t, dir, 0).address()).ownSettings("t"); !maps.Equal(got, want) {
		t.Errorf("the topic has %v, want %v", got, want)
	}
}

// TestKafkaSettingsInCluster changes a setting through each node and reads it from the next. With
// min.insync.replicas=3, acks=all is then not answered while a replica is down.
func TestKafkaSettingsInCluster(t *testing.T) { sim.Test(t, checkSettingsInCluster) }

func checkSettingsInCluster(t *testing.T, seed uint64) {
	cluster := simulateKafkaCluster(t, seed)
	nodes := cluster.Nodes()
	c := converseSimulated(cluster, nodes[0])
	testenv.Eventually(t, "the topic is created", func() bool {
		c.createTopics(topicToCreate("t", 1))
		return len(c.metadata(false, "t").Topics[0].Partitions) == 1
	})
	for i, n := range nodes {
		change := fmt.Sprint("min.insync.replicas=", i+1)
		c.expect(change, converseSimulated(cluster, n).alterSettings("t", "SET "+change), "NONE")
		if got := converseSimulated(cluster, nodes[(i+1)%3]).ownSettings("t"); !maps.Equal(got, settingMap(change)) {
			t.Errorf("after %s, the next node has %v", change, got)
		}
	}
	sim.Kill(nodes[2])
	left := []*conversation{c, converseSimulated(cluster, nodes[1])}
	answers := func(acks int16) (all string) { // only that of the leader is not NOT_LEADER_OR_FOLLOWER
		for _, c := range left {
			request := produceRequest("t", 0, batchOf("a").encode())
			request.Acks, request.TimeoutMillis = acks, 300
			all += produceOutcome(c.send(request)) + " "
		}
		return all
	}
	testenv.Eventually(t, "acks=1 is answered", func() bool { return strings.Contains(answers(1), "NONE") })
	if got := answers(-1); strings.Contains(got, "NONE") {
		t.Errorf("with acks=all the answers are %s", got)
	}
}

// TestKafkaInternalTopics asks for Kafka's internal topics, which does not create them. A user may still do that.
func TestKafkaInternalTopics(t *testing.T) {
	t.Parallel()
	n := startKafka(t, t.TempDir(), 0)
	c, http := converse(t, n.address()), nodetest.Dial(t, n.URL)
	for _, name := range []string{"__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata"} {
		for _, version := range []int16{1, 12} {
			request := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
			code := c.sendVersion(version, request).(*kmsg.MetadataResponse).Topics[0].ErrorCode
			c.expect("Metadata for "+name, errorName(code), "UNKNOWN_TOPIC_OR_PARTITION")
		}
		c.expect("Produce to "+name, c.produce(name, batchOf("a")), "UNKNOWN_TOPIC_OR_PARTITION -1")
	}
	if all := c.send(kmsg.NewPtrMetadataRequest()).(*kmsg.MetadataResponse).Topics; len(all) > 0 {
		t.Errorf("there is a topic %s", *all[0].Topic)
	}
	if _, err := http.CreateTopic(t.Context(), "__consumer_offsets", nil); err != nil {
		t.Errorf("an explicit creation: %v", err)
	}
}
