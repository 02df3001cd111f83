package protocols

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
)

func settingScenarios() []scenario {
	return []scenario{
		{"every setting", compareEverySetting},
		{"changes of settings", compareSettingChanges},
		{"settings for producers", compareProduceRules},
		{"tolerated settings", compareToleratedSettings},
		{"calls of admin tools", compareAdminCalls},
	}
}

// everySetting returns a value that is not the default for each topic setting of Kafka 4.1, but remote.storage.enable.
func everySetting() map[string]string {
	return settingMap(`cleanup.policy=delete,compact compression.gzip.level=4 compression.lz4.level=5 compression.type=lz4
		compression.zstd.level=6 delete.retention.ms=0 file.delete.delay.ms=7 flush.messages=8 flush.ms=9
		follower.replication.throttled.replicas=0:1,1:1 index.interval.bytes=10 leader.replication.throttled.replicas=*
		local.retention.bytes=11 local.retention.ms=12 max.compaction.lag.ms=14 max.message.bytes=5000000
		message.timestamp.after.max.ms=15 message.timestamp.before.max.ms=16 message.timestamp.type=LogAppendTime
		min.cleanable.dirty.ratio=0.01 min.compaction.lag.ms=13 min.insync.replicas=2 preallocate=true
		remote.log.copy.disable=true remote.log.delete.on.disable=true remote.storage.enable=false retention.bytes=17
		retention.ms=-1 segment.bytes=2000000 segment.index.bytes=1800 segment.jitter.ms=19 segment.ms=3600000
		unclean.leader.election.enable=true`)
}

// settingMap parses settings such as "retention.ms=5 segment.ms=7".
func settingMap(text string) map[string]string {
	settings := make(map[string]string)
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		settings[name] = value
	}
	return settings
}

func settingPairs(settings map[string]string) (pairs []string) {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		pairs = append(pairs, name+"="+settings[name])
	}
	return pairs
}

// describeSettings returns the settings of a resource by name. With no names, it sends an empty list, not null.
func (c *conversation) describeSettings(
	kind kmsg.ConfigResourceType, name string, names ...string,
) map[string]kmsg.DescribeConfigsResponseResourceConfig {
	c.t.Helper()
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.IncludeSynonyms = true
	request.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kind, ResourceName: name, ConfigNames: append([]string{}, names...)},
	}
	settings := make(map[string]kmsg.DescribeConfigsResponseResourceConfig)
	for _, s := range c.send(request).(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		settings[s.Name] = s
	}
	return settings
}

// ownSettings returns the settings that a topic has itself.
func (c *conversation) ownSettings(topic string) map[string]string {
	c.t.Helper()
	own := make(map[string]string)
	for name, s := range c.describeSettings(kmsg.ConfigResourceTypeTopic, topic) {
		if s.Source == kmsg.ConfigSourceDynamicTopicConfig {
			own[name] = *s.Value
		}
	}
	return own
}

// awaitSettings waits until a topic has exactly these settings, which in Kafka is a moment after a change.
func (c *conversation) awaitSettings(topic string, want map[string]string) {
	c.t.Helper()
	testenv.Succeeds(c.t, "the topic has its settings", func() error {
		if got := c.ownSettings(topic); !maps.Equal(got, want) {
			return fmt.Errorf("they are %v, want %v", got, want)
		}
		return nil
	})
}

// alterSettings changes a topic and returns the name of the error. The changes are written as "SET segment.ms=5" or
// "DELETE segment.ms", with commas and a space between them. "REPLACE" stands for AlterConfigs, and a leading
// "VALIDATE " asks only to validate.
func (c *conversation) alterSettings(topic, changes string) string {
	c.t.Helper()
	changes, validate := strings.CutPrefix(changes, "VALIDATE ")
	if pairs, ok := strings.CutPrefix(changes, "REPLACE"); ok {
		resource := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
		for name, value := range settingMap(pairs) {
			resource.Configs = append(resource.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: name, Value: &value})
		}
		request := &kmsg.AlterConfigsRequest{ValidateOnly: validate, Resources: []kmsg.AlterConfigsRequestResource{resource}}
		return errorName(c.send(request).(*kmsg.AlterConfigsResponse).Resources[0].ErrorCode)
	}
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	for change := range strings.SplitSeq(changes, ", ") {
		op, pair, _ := strings.Cut(change, " ")
		name, value, hasValue := strings.Cut(pair, "=")
		config := kmsg.IncrementalAlterConfigsRequestResourceConfig{
			Name: name, Op: kmsg.IncrementalAlterConfigOp(slices.Index([]string{"SET", "DELETE", "APPEND", "SUBTRACT"}, op)),
		}
		if hasValue {
			config.Value = &value
		}
		resource.Configs = append(resource.Configs, config)
	}
	request := &kmsg.IncrementalAlterConfigsRequest{
		ValidateOnly: validate, Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource},
	}
	return errorName(c.send(request).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

// compareEverySetting sets all settings at the creation of a topic, and then deletes and sets each of them.
func compareEverySetting(c *conversation) {
	want := everySetting()
	topic := c.topic("t", 1, settingPairs(want)...)
	c.awaitSettings(topic, want)
	described := c.describeSettings(kmsg.ConfigResourceTypeTopic, topic)
	for _, pair := range settingPairs(want) {
		name, value, _ := strings.Cut(pair, "=")
		s := described[name]
		deleted := c.alterSettings(topic, "DELETE "+name)
		delete(want, name)
		c.awaitSettings(topic, want)
		set := c.alterSettings(topic, "SET "+pair)
		want[name] = value
		c.awaitSettings(topic, want)
		c.note(name, s.ConfigType, s.ReadOnly, s.ConfigSynonyms[0].Name, deleted, set)
	}
	removed := []string{"message.downconversion.enable", "message.format.version", "message.timestamp.difference.max.ms"}
	c.note("other settings", slices.DeleteFunc(slices.Sorted(maps.Keys(described)), func(name string) bool {
		return want[name] != "" || slices.Contains(removed, name)
	}))
	c.note("some settings", len(c.describeSettings(kmsg.ConfigResourceTypeTopic, topic, "segment.ms", "nothing")))
}

// compareSettingChanges makes one change after the other, and checks the answer and all settings after each.
func compareSettingChanges(c *conversation) {
	topic := c.topic("t", 1, "retention.ms=-1")
	const ok, invalid = "NONE", "INVALID_CONFIG"
	for _, step := range []struct{ changes, answer, settings string }{
		{"SET retention.bytes=5000", ok, "retention.ms=-1 retention.bytes=5000"},
		{"SET retention.bytes=-1, SET delete.retention.ms=86400000", ok, "retention.ms=-1 retention.bytes=-1 delete.retention.ms=86400000"},
		{"DELETE retention.bytes, DELETE not.known", ok, "retention.ms=-1 delete.retention.ms=86400000"},
		{"VALIDATE SET retention.ms=5", ok, "retention.ms=-1 delete.retention.ms=86400000"},
		{"VALIDATE REPLACE segment.ms=5", ok, "retention.ms=-1 delete.retention.ms=86400000"},
		{"REPLACE retention.ms=0 segment.ms=5000", ok, "retention.ms=0 segment.ms=5000"},
		{"REPLACE cleanup.policy=delete", ok, "cleanup.policy=delete"},
		{"REPLACE", ok, ""},
		{"APPEND cleanup.policy=compact", ok, "cleanup.policy=delete,compact"},
		{"APPEND cleanup.policy=compact", ok, "cleanup.policy=delete,compact"},
		{"SUBTRACT cleanup.policy=delete", ok, "cleanup.policy=compact"},
		{"SUBTRACT cleanup.policy=delete", ok, "cleanup.policy=compact"},
		{"SUBTRACT cleanup.policy=compact", ok, "cleanup.policy="},
		{"APPEND cleanup.policy=compact,delete", ok, "cleanup.policy=compact,delete"},
		{"DELETE cleanup.policy, APPEND leader.replication.throttled.replicas=0:1,1:1", ok, "leader.replication.throttled.replicas=0:1,1:1"},
		{"SUBTRACT leader.replication.throttled.replicas=0:1", ok, "leader.replication.throttled.replicas=1:1"},
		{"REPLACE preallocate=TRUE", ok, "preallocate=true"},
		{"SET segment.ms=5000, SET not.known=1", invalid, "preallocate=true"},
		{"VALIDATE SET retention.ms=soon", invalid, "preallocate=true"},
		{"SET retention.ms=-2", invalid, "preallocate=true"},
		{"APPEND cleanup.policy=archive", invalid, "preallocate=true"},
		{"SET message.timestamp.type=Now", invalid, "preallocate=true"},
		{"SET max.message.bytes=many", invalid, "preallocate=true"},
		{"SET remote.storage.enable=maybe", invalid, "preallocate=true"},
		{"SET min.compaction.lag.ms=1d", invalid, "preallocate=true"},
		{"SET local.retention.ms=-3", invalid, "preallocate=true"},
		{"APPEND retention.ms=5000", invalid, "preallocate=true"},
		{"SUBTRACT retention.ms=1", invalid, "preallocate=true"},
		{"REPLACE compression.zstd.level=high", invalid, "preallocate=true"},
	} {
		c.expect(step.changes, c.alterSettings(topic, step.changes), step.answer)
		c.awaitSettings(topic, settingMap(step.settings))
	}
	c.expect("an unknown topic", c.alterSettings(c.name("missing"), "SET segment.ms=5000"), "UNKNOWN_TOPIC_OR_PARTITION")
	refused := topicToCreate(c.name("refused"), 1, "cleanup.policy=archive")
	c.expect("a new topic with a wrong setting", errorName(c.createTopics(refused)[0].ErrorCode), invalid)
	c.expect("its settings", fmt.Sprint(len(c.describeSettings(kmsg.ConfigResourceTypeTopic, refused.Topic))), "0")
}

// expect notes an answer and checks it, so that the scenario is also a test without Kafka.
func (c *conversation) expect(what, got, want string) {
	c.t.Helper()
	c.note(what, got)
	if got != want {
		c.t.Errorf("%s: %s, want %s", what, got, want)
	}
}

// compareProduceRules sends batches to topics whose settings restrict or change them.
func compareProduceRules(c *conversation) {
	now, minute := time.Now().UnixMilli(), time.Minute.Milliseconds()
	long := batchOf(strings.Repeat("x", 2000))
	packed := batchOf(strings.Repeat("x", 2000)).with(func(b *wireBatch) { b.Attributes = 1 })
	for i, test := range []struct {
		setting string
		batch   *wireBatch
		want    string
	}{
		{"max.message.bytes=1000", long, "MESSAGE_TOO_LARGE -1"},
		{"max.message.bytes=1000", packed, "NONE 0"},
		{"max.message.bytes=3000", long, "NONE 0"},
		{"message.timestamp.before.max.ms=1800000", batchAt(now, now-40*minute), "INVALID_TIMESTAMP -1"},
		{"message.timestamp.before.max.ms=1800000", batchAt(now-10*minute, now+40*minute), "NONE 0"},
		{"message.timestamp.after.max.ms=1800000", batchAt(now, now+50*minute), "INVALID_TIMESTAMP -1"},
		{"message.timestamp.after.max.ms=1800000", batchAt(someTime, now+10*minute), "NONE 0"},
		{"min.insync.replicas=3", long, "NONE 0"},
		{"cleanup.policy=compact", long, "INVALID_RECORD -1"},
	} {
		c.expect(test.setting, c.produce(c.topic(fmt.Sprint(i), 1, test.setting), test.batch), test.want)
	}

	topic := c.topic("times", 1, "cleanup.policy=compact")
	c.alterSettings(topic, "SET cleanup.policy=delete")
	testenv.Eventually(c.t, "a record needs no key", func() bool { return c.produce(topic, batchOf("a")) == "NONE 0" })
	c.alterSettings(topic, "SET message.timestamp.type=LogAppendTime")
	want := []string{fmt.Sprint(0, 0, someTime)}
	testenv.Eventually(c.t, "two batches have got different times", func() bool {
		p := c.send(produceRequest(topic, 0, batchOf("b", "c").encode())).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		kind, ms := 1, p.LogAppendTime
		if ms < now-minute { // Kafka applies the setting a moment after the answer
			kind, ms = 0, someTime
		}
		want = append(want, fmt.Sprint(p.BaseOffset, kind, ms), fmt.Sprint(p.BaseOffset+1, kind, ms))
		before := want[len(want)-3]
		return strings.Contains(before, " 1 ") && !strings.HasSuffix(before, fmt.Sprint(ms))
	})
	var got []string
	testenv.Eventually(c.t, "all records are read", func() bool {
		for _, r := range fetchedRecords(c.fetch(fetchRequest(topic, int64(len(got))))[0], int64(len(got))) {
			got = append(got, fmt.Sprint(r.Offset, r.Attrs.TimestampType(), r.Timestamp.UnixMilli()))
		}
		return len(got) >= len(want)
	})
	if !slices.Equal(got, want) {
		c.t.Errorf("the offsets, types and values of the timestamps are %q, want %q", got, want)
	}
}

// compareToleratedSettings has the settings that Leat accepts without doing what Kafka does.
func compareToleratedSettings(c *conversation) {
	large := c.topic("large", 1, "max.message.bytes=5000000")
	c.differs("--max-record-bytes", "a record of 2 MB", c.produce(large, batchOf(strings.Repeat("x", 2_000_000))))
	c.differs("Kafka's storage", "the default of segment.bytes",
		*c.describeSettings(kmsg.ConfigResourceTypeTopic, large)["segment.bytes"].Value)
	for _, change := range []string{"SET segment.ms=soon", "SET segment.bytes=1"} {
		c.differs("only cause a warning", change, c.alterSettings(large, change))
	}
}

func compareAdminCalls(c *conversation) {
	topic := c.topic("t", 1)
	node := c.describeSettings(kmsg.ConfigResourceTypeBroker, "1")
	for _, pair := range settingPairs(settingMap(`node.id=1 num.partitions=8 default.replication.factor=1 log.retention.ms=-1
		auto.create.topics.enable=true log.cleanup.policy=delete min.insync.replicas=1 delete.topic.enable=true`)) {
		name, value, _ := strings.Cut(pair, "=")
		c.expect(name, *cmp.Or(node[name].Value, new("missing")), value)
	}
	c.expect("an unknown node", fmt.Sprint(len(c.describeSettings(kmsg.ConfigResourceTypeBroker, "77"))), "0")

	const disabled = "SECURITY_DISABLED"
	rules := c.send(&kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1})
	c.expect("DescribeAcls", errorName(rules.(*kmsg.DescribeACLsResponse).ErrorCode), disabled)
	created := c.send(&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: 2, ResourceName: topic, ResourcePatternType: 3, Principal: "User:a", Host: "*", Operation: 3, PermissionType: 3,
	}}})
	c.expect("CreateAcls", errorName(created.(*kmsg.CreateACLsResponse).Results[0].ErrorCode), disabled)
	deleted := c.send(&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{
		{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1},
	}})
	c.expect("DeleteAcls", errorName(deleted.(*kmsg.DeleteACLsResponse).Results[0].ErrorCode), disabled)

	elected := c.send(&kmsg.ElectLeadersRequest{TimeoutMillis: 60_000, Topics: []kmsg.ElectLeadersRequestTopic{
		{Topic: topic, Partitions: []int32{0, 1}},
	}}).(*kmsg.ElectLeadersResponse).Topics[0].Partitions
	c.expect("ElectLeaders", errorName(elected[0].ErrorCode)+" "+errorName(elected[1].ErrorCode),
		"ELECTION_NOT_NEEDED UNKNOWN_TOPIC_OR_PARTITION")
	moves := c.send(kmsg.NewPtrListPartitionReassignmentsRequest()).(*kmsg.ListPartitionReassignmentsResponse)
	c.expect("ListPartitionReassignments", fmt.Sprint(moves.ErrorCode, moves.Topics), "0 []")
	quotas := c.send(kmsg.NewPtrDescribeClientQuotasRequest()).(*kmsg.DescribeClientQuotasResponse)
	c.expect("DescribeClientQuotas", fmt.Sprint(quotas.ErrorCode, quotas.Entries), "0 []")
	users := c.send(&kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "a"}}})
	c.expect("DescribeUserScramCredentials",
		errorName(users.(*kmsg.DescribeUserSCRAMCredentialsResponse).Results[0].ErrorCode), "RESOURCE_NOT_FOUND")
	var listed []string
	for _, r := range c.send(&kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{2, 4}}).(*kmsg.ListConfigResourcesResponse).ConfigResources {
		if r.Type == 4 || r.Name == topic {
			listed = append(listed, fmt.Sprint(r.Type, " ", r.Name))
		}
	}
	c.expect("ListConfigResources", fmt.Sprint(slices.Sorted(slices.Values(listed))), "[2 "+topic+" 4 1]")
}
