package protocols

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
)

// mirrorSettings copy topics and the offsets of groups under the same names. The arguments are the addresses of both
// clusters. The settings after the blank line only suit a single broker and save time.
const mirrorSettings = `clusters=old,new
old.bootstrap.servers=%s
new.bootstrap.servers=%s
old->new.enabled=true
old->new.topics=%s.*
old->new.sync.group.offsets.enabled=true
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy

emit.heartbeats.enabled=false
offset-syncs.topic.replication.factor=1
offset.lag.max=0
offset.flush.interval.ms=1000
refresh.topics.interval.seconds=2
refresh.groups.interval.seconds=2
sync.topic.configs.interval.seconds=2
sync.group.offsets.interval.seconds=2
emit.checkpoints.interval.seconds=2
plugin.discovery=service_load
`

// TestKafkaClientMirrorMaker moves topics from Apache Kafka to Leat with MirrorMaker 2. They arrive with their
// partitions, settings, records and committed offsets, and later changes follow.
func TestKafkaClientMirrorMaker(t *testing.T) {
	c := newKafkaClients(t, "kafka", maven("mirror"))
	old, copied := converse(t, apacheKafka(t)), converse(t, c.address())
	old.versions = commonVersions(t, old.address, copied.address)
	old.prefix = fmt.Sprint("shop", os.Getpid(), ".") // keeps names apart in a broker that outlives the test
	settings := map[string]map[string]string{
		old.name("prices"): settingMap(`cleanup.policy=compact max.message.bytes=5000000 min.compaction.lag.ms=86400000
			compression.type=zstd compression.zstd.level=9 delete.retention.ms=3600000`),
		old.name("orders"): settingMap("retention.ms=-1 retention.bytes=1000000000 segment.ms=3600000"),
	}
	for topic, own := range settings {
		old.topic(strings.TrimPrefix(topic, old.prefix), 2, settingPairs(own)...)
		writeToMirror(old, topic, 0)
		writeToMirror(old, topic, 1)
	}
	orders, group := old.name("orders"), old.name("billing")
	commit := &kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: orders, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 1, Offset: 3, LeaderEpoch: -1}}},
	}}
	testenv.Eventually(t, "the group commits", func() bool {
		old.sendVersion(0, &kmsg.FindCoordinatorRequest{CoordinatorKey: group}) // Kafka creates its topic for offsets
		return old.send(commit).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode == 0
	})

	mirror := c.startMirrorMaker(t, fmt.Sprintf(mirrorSettings, old.address, copied.address, old.prefix))
	await := func(what string, view func(*conversation) string) {
		t.Helper()
		want := view(old)
		testenv.Succeeds(t, what+" are copied", func() error {
			if got := view(copied); got != want {
				return fmt.Errorf("they are\n%s\nwant\n%s\nand MirrorMaker prints\n%s", got, want, mirror.Logs)
			}
			return nil
		})
	}
	for topic := range settings {
		await("the settings and records of "+topic, func(c *conversation) string { return topicContents(c, topic) })
	}
	await("the offsets", func(c *conversation) string {
		request := &kmsg.OffsetFetchRequest{Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: orders, Partitions: []int32{1}}}}
		for _, topic := range c.sendVersion(5, request).(*kmsg.OffsetFetchResponse).Topics {
			return fmt.Sprint(topic.Partitions[0].Offset)
		}
		return "none"
	})

	old.expect("a change", old.alterSettings(orders, "SET retention.bytes=2000000000, DELETE segment.ms"), "NONE")
	old.awaitSettings(orders, settingMap("retention.ms=-1 retention.bytes=2000000000"))
	old.send(&kmsg.CreatePartitionsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: orders, Count: 3}}})
	old.awaitPartitions(orders, 3)
	writeToMirror(old, orders, 2)
	await("the changes", func(c *conversation) string { return topicContents(c, orders) })
}

func (c *kafkaClients) startMirrorMaker(t *testing.T, settings string) *testenv.Process {
	t.Helper()
	cmd := exec.Command("java", append(jvm(256, "jars"), "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"org.apache.kafka.connect.mirror.MirrorMaker", "mm2.properties")...)
	cmd.Dir = filepath.Join(c.dir, "mirror")
	if err := os.WriteFile(filepath.Join(cmd.Dir, "mm2.properties"), []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	return testenv.Start(t, cmd)
}

// writeToMirror appends three records with keys, headers and timestamps to a partition. The last one deletes a key.
func writeToMirror(c *conversation, topic string, partition int32) {
	c.t.Helper()
	b := batchAt(someTime, someTime+5, someTime-5)
	for i := range b.records {
		b.records[i].Key = fmt.Append(nil, "key", partition, i%2)
		b.records[i].Headers = []kmsg.Header{{Key: "n", Value: fmt.Append(nil, i)}}
	}
	b.records[2].Value = nil
	c.expect("records for "+topic, produceOutcome(c.send(produceRequest(topic, partition, b.encode()))), "NONE 0")
}

// topicContents describes a topic by its own settings, its partitions and their records.
func topicContents(c *conversation, topic string) string {
	c.t.Helper()
	request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	partitions := len(c.send(request).(*kmsg.MetadataResponse).Topics[0].Partitions)
	if partitions == 0 {
		return "no topic"
	}
	lines := []string{fmt.Sprint(partitions, " partitions with ", settingPairs(c.ownSettings(topic)))}
	for _, p := range c.fetch(fetchRequest(topic, make([]int64, partitions)...)) {
		for _, r := range fetchedRecords(p, 0) {
			lines = append(lines, fmt.Sprintf("partition %d, offset %d: %q=%#v at %d with %q",
				p.Partition, r.Offset, r.Key, r.Value, r.Timestamp.UnixMilli(), r.Headers))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
