package kafka

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/bus"
)

// setting is a setting of a topic in Kafka.
type setting struct {
	name  string
	kind  kmsg.ConfigType
	value string // what Leat does, in Kafka's terms
	// fixed settings accept no other value. The others only tune Kafka's storage: any value is accepted, without effect.
	fixed bool
}

const (
	retentionTime = "retention.ms"
	retentionSize = "retention.bytes"
	largestRecord = "max.message.bytes"
	cleanupPolicy = "cleanup.policy"
	deletionsTime = "delete.retention.ms"
)

// settings lists the settings of a topic, without those for retention, compaction and the largest record.
func settings() []setting {
	const (
		number, text = kmsg.ConfigTypeLong, kmsg.ConfigTypeString
		truth, list  = kmsg.ConfigTypeBoolean, kmsg.ConfigTypeList
	)
	return []setting{
		{"message.timestamp.type", text, "CreateTime", true},
		{"remote.storage.enable", truth, "false", true},
		{"compression.type", text, "uncompressed", false},
		{"file.delete.delay.ms", number, "0", false},
		{"flush.messages", number, "1", false},
		{"flush.ms", number, "0", false},
		{"follower.replication.throttled.replicas", list, "", false},
		{"index.interval.bytes", number, "16384", false},
		{"leader.replication.throttled.replicas", list, "", false},
		{"local.retention.bytes", number, "-2", false},
		{"local.retention.ms", number, "-2", false},
		{"max.compaction.lag.ms", number, "9223372036854775807", false},
		{"message.downconversion.enable", truth, "false", false},
		{"message.format.version", text, "3.0-IV1", false},
		{"message.timestamp.after.max.ms", number, "9223372036854775807", false},
		{"message.timestamp.before.max.ms", number, "9223372036854775807", false},
		{"message.timestamp.difference.max.ms", number, "9223372036854775807", false},
		{"min.cleanable.dirty.ratio", kmsg.ConfigTypeDouble, "0.5", false},
		{"min.compaction.lag.ms", number, "0", false},
		{"min.insync.replicas", number, "1", false},
		{"preallocate", truth, "false", false},
		{"segment.bytes", number, "67108864", false},
		{"segment.index.bytes", number, "10485760", false},
		{"segment.jitter.ms", number, "0", false},
		{"segment.ms", number, "9223372036854775807", false},
		{"unclean.leader.election.enable", truth, "false", false},
	}
}

// change is a value for a setting of a topic, nil for the default.
type change struct {
	name  string
	value *string
}

// apply returns a retention policy with the changes that concern it, or an error for the first change that is not
// supported.
func (r *call) apply(policy bus.Retention, changes []change) (bus.Retention, error) {
	for _, c := range changes {
		var err error
		switch c.name {
		case retentionTime:
			policy.TTLMs, err = retentionBound(c)
		case retentionSize:
			policy.MaxBytes, err = retentionBound(c)
		case cleanupPolicy:
			policy.Cleanup, err = cleanup(c)
		case deletionsTime:
			policy.DeletionsMs, err = retentionBound(c)
			policy.DeletionsMs = max(0, policy.DeletionsMs)
		case largestRecord:
			most := r.server.limits.RecordBytes
			if n, wrong := strconv.Atoi(orEmpty(c.value)); c.value != nil && (wrong != nil || n > most) {
				err = unsupported(c, "the limit of the node is "+strconv.Itoa(most)+" bytes, --max-record-bytes")
			}
		default:
			at := slices.IndexFunc(settings(), func(s setting) bool { return s.name == c.name })
			if at < 0 {
				err = unsupported(c, "it is not known")
			} else if s := settings()[at]; s.fixed && c.value != nil && *c.value != s.value {
				err = unsupported(c, "it is always "+s.value)
			}
		}
		if err != nil {
			return policy, err
		}
	}
	return policy, nil
}

// retentionBound converts a bound of Kafka, where -1 keeps everything.
func retentionBound(c change) (int64, error) {
	if c.value == nil {
		return 0, nil
	}
	n, err := strconv.ParseInt(*c.value, 10, 64)
	switch {
	case err != nil || n < -1:
		return 0, unsupported(c, "it is a number, -1 for no limit")
	case n == -1:
		return bus.NoBound, nil
	}
	return max(n, 1), nil
}

// cleanup converts the setting cleanup.policy.
func cleanup(c change) (bus.Cleanup, error) {
	if c.value == nil {
		return bus.CleanupDelete, nil
	}
	names := strings.Split(strings.ReplaceAll(*c.value, " ", ""), ",")
	slices.Sort(names)
	switch value := bus.Cleanup(strings.Join(slices.Compact(names), ",")); value {
	case bus.CleanupDelete, bus.CleanupCompact, bus.CleanupBoth:
		return value, nil
	}
	return "", unsupported(c, "it is delete, compact or compact,delete")
}

func unsupported(c change, reason string) error {
	return refuse(kerr.InvalidConfig.Code, "The setting %s cannot be %q: %s", c.name, orEmpty(c.value), reason)
}

// describeConfigs answers DescribeConfigs: the settings of topics, and none of nodes.
func (r *call) describeConfigs(q *kmsg.DescribeConfigsRequest) (*kmsg.DescribeConfigsResponse, error) {
	answer := kmsg.NewPtrDescribeConfigsResponse()
	for _, asked := range q.Resources {
		out := kmsg.DescribeConfigsResponseResource{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName}
		if asked.ResourceType == kmsg.ConfigResourceTypeTopic {
			values, err := r.describeSettings(asked.ResourceName)
			out.ErrorCode, out.ErrorMessage = codeOf(err), messageOf(err)
			for _, s := range values {
				if asked.ConfigNames == nil || slices.Contains(asked.ConfigNames, s.Name) {
					out.Configs = append(out.Configs, s)
				}
			}
		}
		answer.Resources = append(answer.Resources, out)
	}
	return answer, nil
}

func (r *call) describeSettings(topic string) (values []kmsg.DescribeConfigsResponseResourceConfig, err error) {
	if err := r.allow(topic); err != nil {
		return nil, err
	}
	policy, err := r.server.config.Node.Retention(topic)
	if err != nil {
		return nil, err
	}
	return r.settingsWith(policy), nil
}

// settingsWith returns the settings of a topic with a retention policy.
func (r *call) settingsWith(policy bus.Retention) (values []kmsg.DescribeConfigsResponseResourceConfig) {
	add := func(name, value string, kind kmsg.ConfigType, source kmsg.ConfigSource) {
		values = append(values, kmsg.DescribeConfigsResponseResourceConfig{
			Name: name, Value: &value, ConfigType: kind, Source: source, IsDefault: source == kmsg.ConfigSourceDefaultConfig,
		})
	}
	for name, bound := range map[string]int64{retentionTime: policy.TTLMs, retentionSize: policy.MaxBytes} {
		if bound == 0 {
			add(name, "-1", kmsg.ConfigTypeLong, kmsg.ConfigSourceDefaultConfig)
			continue
		}
		add(name, strconv.FormatInt(bound, 10), kmsg.ConfigTypeLong, kmsg.ConfigSourceDynamicTopicConfig)
	}
	setting := func(name, value, usual string, kind kmsg.ConfigType) {
		source := kmsg.ConfigSourceDynamicTopicConfig
		if value == usual {
			source = kmsg.ConfigSourceDefaultConfig
		}
		add(name, value, kind, source)
	}
	setting(cleanupPolicy, string(cmp.Or(policy.Cleanup, bus.CleanupDelete)), string(bus.CleanupDelete),
		kmsg.ConfigTypeList)
	setting(deletionsTime, strconv.FormatInt(cmp.Or(policy.DeletionsMs, bus.DefaultDeletionsMs), 10),
		strconv.FormatInt(bus.DefaultDeletionsMs, 10), kmsg.ConfigTypeLong)
	add(largestRecord, strconv.Itoa(r.server.limits.RecordBytes), kmsg.ConfigTypeInt, kmsg.ConfigSourceDefaultConfig)
	for _, s := range settings() {
		add(s.name, s.value, s.kind, kmsg.ConfigSourceDefaultConfig)
	}
	return values
}

// alterConfigs answers AlterConfigs, which sets all settings of a topic: those that are missing get their default.
func (r *call) alterConfigs(q *kmsg.AlterConfigsRequest) (*kmsg.AlterConfigsResponse, error) {
	answer := kmsg.NewPtrAlterConfigsResponse()
	for _, asked := range q.Resources {
		changes := []change{{name: retentionTime}, {name: retentionSize}, {name: cleanupPolicy}, {name: deletionsTime}}
		for _, c := range asked.Configs {
			changes = append(changes, change{c.Name, c.Value})
		}
		err := r.changeSettings(asked.ResourceType, asked.ResourceName, changes, q.ValidateOnly)
		answer.Resources = append(answer.Resources, kmsg.AlterConfigsResponseResource{
			ResourceType: asked.ResourceType, ResourceName: asked.ResourceName,
			ErrorCode: codeOf(err), ErrorMessage: messageOf(err),
		})
	}
	return answer, nil
}

// alterSomeConfigs answers IncrementalAlterConfigs.
func (r *call) alterSomeConfigs(q *kmsg.IncrementalAlterConfigsRequest) (*kmsg.IncrementalAlterConfigsResponse, error) {
	answer := kmsg.NewPtrIncrementalAlterConfigsResponse()
	for _, asked := range q.Resources {
		var changes []change
		for _, c := range asked.Configs {
			if c.Op == kmsg.IncrementalAlterConfigOpDelete {
				c.Value = nil
			}
			changes = append(changes, change{c.Name, c.Value})
		}
		err := r.changeSettings(asked.ResourceType, asked.ResourceName, changes, q.ValidateOnly)
		answer.Resources = append(answer.Resources, kmsg.IncrementalAlterConfigsResponseResource{
			ResourceType: asked.ResourceType, ResourceName: asked.ResourceName,
			ErrorCode: codeOf(err), ErrorMessage: messageOf(err),
		})
	}
	return answer, nil
}

func (r *call) changeSettings(kind kmsg.ConfigResourceType, topic string, changes []change, check bool) error {
	if kind != kmsg.ConfigResourceTypeTopic {
		return refuse(kerr.InvalidRequest.Code, "Only topics have settings that can be changed here")
	}
	if err := r.mayChange(topic); err != nil {
		return err
	}
	old, err := r.server.config.Node.Retention(topic)
	if err != nil {
		return err
	}
	policy, err := r.apply(old, changes)
	if err != nil || check || policy == old {
		return err
	}
	ctx, cancel := context.WithTimeout(r.ctx, r.server.limits.CallTimeout)
	defer cancel()
	return r.server.config.Node.SetRetention(ctx, topic, bus.AnyPartition, policy)
}
