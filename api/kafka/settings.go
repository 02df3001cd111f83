package kafka

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log/bus"
	"leat/log/bus/tiersettings"
)

// setting is a setting of a topic in Kafka.
type setting struct {
	name     string
	nodeName string // of the broker's setting that is its default in Kafka, "" if there is none
	kind     kmsg.ConfigType
	usual    string // what Leat does for a topic without the setting, in Kafka's terms; "" for a number = not listed
	// check returns the reason why a value is refused. Each setting that has an effect needs it or field. Without both,
	// a value of the wrong type only causes a warning.
	check func(value string) error
	// field is set for the settings that are stored in the retention policy, which HTTP changes too.
	field *policyField
}

// policyField converts between a setting and its field in a retention policy.
type policyField struct {
	get func(bus.Retention) (value string, isSet bool)
	set func(policy *bus.Retention, value *string) error // nil unsets the field
}

// The settings that apply to produced batches, see produceRules.
const (
	largestBatch    = "max.message.bytes"
	leastReplicas   = "min.insync.replicas"
	timestampType   = "message.timestamp.type"
	timestampBefore = "message.timestamp.before.max.ms"
	timestampAfter  = "message.timestamp.after.max.ms"
	timestampApart  = "message.timestamp.difference.max.ms" // both of these, before Kafka 4

	createTime, appendTime = "CreateTime", "LogAppendTime"
)

const (
	whole, long, fraction = kmsg.ConfigTypeInt, kmsg.ConfigTypeLong, kmsg.ConfigTypeDouble
	word, truth, wordList = kmsg.ConfigTypeString, kmsg.ConfigTypeBoolean, kmsg.ConfigTypeList

	unlimited   = "9223372036854775807"
	asRetention = "-2" // Kafka's default for the local limits
)

// deleteOnDisable makes Kafka delete the remote records of a topic when tiersettings.Tier becomes false.
const deleteOnDisable = "remote.log.delete.on.disable"

// topicSettings lists the topic settings of Kafka 4.1, and those that Kafka 4.0 has removed.
func topicSettings(limits Limits, hasStore bool) []setting {
	ttl := boundField(func(p *bus.Retention) *int64 { return &p.TTLMs }, bus.NoBound)
	size := boundField(func(p *bus.Retention) *int64 { return &p.MaxBytes }, bus.NoBound)
	deletions := boundField(func(p *bus.Retention) *int64 { return &p.DeletionsMs }, math.MaxInt64)
	day := strconv.FormatInt(bus.DefaultDeletionsMs, 10)
	localMs := asRetention
	if hasStore {
		localMs = strconv.FormatInt(bus.DefaultLocalMs, 10)
	}
	return append([]setting{
		{"cleanup.policy", "log.cleanup.policy", wordList, "delete", nil, &policyField{getCleanup, setCleanup}},
		{"retention.ms", "log.retention.ms", long, "-1", nil, ttl},
		{"retention.bytes", "log.retention.bytes", long, "-1", nil, size},
		{"delete.retention.ms", "log.cleaner.delete.retention.ms", long, day, nil, deletions},
		{bus.MinCompactionLag, "log.cleaner.min.compaction.lag.ms", long, "0", atLeast(0), nil},
		{bus.MaxCompactionLag, "log.cleaner.max.compaction.lag.ms", long, unlimited, atLeast(0), nil},
		{largestBatch, "message.max.bytes", whole, strconv.Itoa(limits.RecordBytes), atLeast(0), nil},
		{compressionType, compressionType, word, asProduced, checkCompressionType, nil},
		{leastReplicas, leastReplicas, whole, "1", atLeast(1), nil},
		{timestampType, "log." + timestampType, word, createTime, checkTimestampType, nil},
		{timestampBefore, "log." + timestampBefore, long, unlimited, atLeast(0), nil},
		{timestampAfter, "log." + timestampAfter, long, unlimited, atLeast(0), nil},
		{timestampApart, "", long, unlimited, atLeast(0), nil},
		{tiersettings.Tier, "", truth, strconv.FormatBool(hasStore), checkTruth, nil},
		{tiersettings.LocalBytes, "log." + tiersettings.LocalBytes, long, asRetention, atLeast(-2), nil},
		{tiersettings.LocalMs, "log." + tiersettings.LocalMs, long, localMs, atLeast(-2), nil},
		{tiersettings.CopyDisabled, "", truth, "false", checkTruth, nil},
		{deleteOnDisable, "", truth, "false", checkTruth, nil},
	}, storageSettings()...)
}

// storageSettings lists the settings that tune how Kafka stores and replicates records. Leat keeps their values for
// the tools that compare them, and has nothing to apply them to.
func storageSettings() []setting {
	return []setting{
		{"compression.gzip.level", "compression.gzip.level", whole, "-1", checkWhole, nil},
		{"compression.lz4.level", "compression.lz4.level", whole, "9", checkWhole, nil},
		{"compression.zstd.level", "compression.zstd.level", whole, "3", checkWhole, nil},
		{"file.delete.delay.ms", "log.segment.delete.delay.ms", long, "0", nil, nil},
		{"flush.messages", "log.flush.interval.messages", long, "1", nil, nil},
		{"flush.ms", "log.flush.interval.ms", long, "0", nil, nil},
		{"follower.replication.throttled.replicas", "", wordList, "", nil, nil},
		{"index.interval.bytes", "log.index.interval.bytes", whole, "16384", nil, nil},
		{"internal.segment.bytes", "", whole, "", checkWhole, nil},
		{"leader.replication.throttled.replicas", "", wordList, "", nil, nil},
		{"message.downconversion.enable", "", truth, "false", nil, nil},
		{"message.format.version", "", word, "3.0-IV1", nil, nil},
		{"min.cleanable.dirty.ratio", "log.cleaner.min.cleanable.ratio", fraction, "0.5", nil, nil},
		{"preallocate", "log.preallocate", truth, "false", nil, nil},
		{"segment.bytes", "log.segment.bytes", whole, "67108864", nil, nil},
		{"segment.index.bytes", "log.index.size.max.bytes", whole, "10485760", nil, nil},
		{"segment.jitter.ms", "log.roll.jitter.ms", long, "0", nil, nil},
		{"segment.ms", "log.roll.ms", long, unlimited, nil, nil},
		{"unclean.leader.election.enable", "unclean.leader.election.enable", truth, "false", nil, nil},
	}
}

// own returns the value that a topic itself has for the setting.
func (s *setting) own(of bus.TopicSettings) (value string, isSet bool) {
	if text, isSet := tiersettings.Text(of.Tiering, s.name); isSet {
		return text, true
	}
	text, named := of.Named[s.name]
	if s.field == nil {
		return text, named
	}
	// The text is only how a client spelled the value, such as "delete,compact". HTTP may have set another one since.
	if spelled := of.Retention; named && s.field.set(&spelled, &text) == nil && spelled == of.Retention {
		return text, true
	}
	return s.field.get(of.Retention)
}

// normalize removes the differences between values that Kafka does not keep either.
func (s *setting) normalize(value string) string {
	switch s.kind {
	case wordList:
		return strings.Join(splitList(value), ",")
	case truth:
		value = strings.ToLower(value)
	}
	return strings.TrimSpace(value)
}

// checkType returns an error if a value does not have the type of the setting.
func (s *setting) checkType(value string) error {
	switch s.kind {
	case whole, long:
		return checkWhole(value)
	case truth:
		return checkTruth(value)
	case fraction:
		if _, err := strconv.ParseFloat(value, 64); err != nil {
			return errors.New("it is a number")
		}
	}
	return nil
}

func splitList(value string) (items []string) {
	for item := range strings.SplitSeq(value, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

func checkWhole(value string) error {
	if _, err := strconv.ParseInt(value, 10, 64); err != nil {
		return errors.New("it is a whole number")
	}
	return nil
}

func atLeast(least int64) func(string) error {
	return func(value string) error {
		if n, err := strconv.ParseInt(value, 10, 64); err != nil || n < least {
			return fmt.Errorf("it is a whole number of at least %d", least)
		}
		return nil
	}
}

func checkTruth(value string) error {
	if value != "true" && value != "false" {
		return errors.New("it is true or false")
	}
	return nil
}

func checkTimestampType(value string) error {
	if value != createTime && value != appendTime {
		return errors.New("it is " + createTime + " or " + appendTime)
	}
	return nil
}

// boundField converts a limit of Kafka, where -1 keeps everything, to a field, where that is noLimit and 0 is unset.
func boundField(in func(*bus.Retention) *int64, noLimit int64) *policyField {
	return &policyField{
		get: func(policy bus.Retention) (string, bool) {
			return strconv.FormatInt(*in(&policy), 10), *in(&policy) != 0
		},
		set: func(policy *bus.Retention, value *string) error {
			switch n, err := strconv.ParseInt(orEmpty(value), 10, 64); {
			case value == nil:
				*in(policy) = 0
			case err != nil || n < -1:
				return errors.New("it is a number, -1 for no limit")
			case n == -1:
				*in(policy) = noLimit
			default:
				*in(policy) = max(n, 1)
			}
			return nil
		},
	}
}

func getCleanup(policy bus.Retention) (string, bool) {
	if policy.Cleanup == bus.CleanupNone {
		return "", true
	}
	return string(policy.Cleanup), policy.Cleanup != ""
}

func setCleanup(policy *bus.Retention, value *string) error {
	names := splitList(strings.ReplaceAll(orEmpty(value), " ", ""))
	slices.Sort(names)
	switch cleanup := bus.Cleanup(strings.Join(slices.Compact(names), ",")); {
	case value == nil:
		policy.Cleanup = ""
	case cleanup == "":
		policy.Cleanup = bus.CleanupNone
	case cleanup == bus.CleanupDelete || cleanup.Compacts():
		policy.Cleanup = cleanup
	default:
		return errors.New("it is a list of delete and compact")
	}
	return nil
}
