package kafka

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log/bus"
)

// The settings of a topic that its mirror follows.
const (
	cleanupPolicy     = "cleanup.policy"
	retentionMs       = "retention.ms"
	retentionBytes    = "retention.bytes"
	deleteRetentionMs = "delete.retention.ms"
)

// topicSettings has the settings of a topic in Kafka, or the reason why they are unknown.
type topicSettings struct {
	named bus.NamedSettings
	err   error
}

// settings returns the settings of each topic, in their order.
func (c *client) settings(ctx context.Context, mirrors []*mirror) []topicSettings {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	request, names := kmsg.NewPtrDescribeConfigsRequest(), remoteNames(mirrors)
	for _, name := range names {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
			ConfigNames: []string{cleanupPolicy, retentionMs, retentionBytes, deleteRetentionMs},
		})
	}
	response, err := request.RequestWith(ctx, c.kafka)
	absent := cmp.Or(c.connection.Explain(err), errors.New("the answer of Kafka lacks the topic"))
	all := slices.Repeat([]topicSettings{{err: absent}}, len(names))
	if err != nil {
		return all
	}
	for _, r := range response.Resources {
		found := topicSettings{named: bus.NamedSettings{}}
		found.err = c.connection.ExplainACL(kerr.ErrorForCode(r.ErrorCode), "DescribeConfigs", r.ResourceName)
		for _, setting := range r.Configs {
			if setting.Value != nil {
				found.named[setting.Name] = *setting.Value
			}
		}
		if i := slices.Index(names, r.ResourceName); i >= 0 {
			all[i] = found
		}
	}
	return all
}

// retentionOf converts the settings of a topic in Kafka. It sets both bounds, so no general policy applies.
func retentionOf(settings bus.NamedSettings) bus.Retention {
	bound := func(name string) int64 { return cmp.Or(settings.Number(name, bus.NoBound), 1) }
	policy := bus.Retention{TTLMs: bus.NoBound, MaxBytes: bus.NoBound, Cleanup: bus.CleanupDelete}
	cleanup, known := settings[cleanupPolicy]
	deletes := !known || strings.Contains(cleanup, "delete")
	if deletes {
		policy.TTLMs, policy.MaxBytes = bound(retentionMs), bound(retentionBytes)
	}
	if strings.Contains(cleanup, "compact") {
		policy.Cleanup = bus.CleanupCompact
		policy.DeletionsMs = max(1, settings.Number(deleteRetentionMs, bus.DefaultDeletionsMs))
		if deletes {
			policy.Cleanup = bus.CleanupBoth
		}
	}
	return policy
}

// retention returns the policy of the mirror. Its own bounds replace those of Kafka, and leave compaction as it is.
func (t topicSpec) retention(inKafka bus.Retention) bus.Retention {
	policy := inKafka
	if t.hasRetention() {
		policy.TTLMs, policy.MaxBytes = cmp.Or(t.TTLMs, bus.NoBound), cmp.Or(t.MaxBytes, bus.NoBound)
		if policy.Cleanup.Compacts() && max(t.TTLMs, t.MaxBytes) > 0 {
			policy.Cleanup = bus.CleanupBoth
		}
	}
	return policy
}
