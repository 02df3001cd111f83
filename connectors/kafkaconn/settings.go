package kafkaconn

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/log/bus"
)

// TopicSettings has the settings of a topic, or the reason why they are unknown.
type TopicSettings struct {
	Named bus.NamedSettings
	Err   error
}

// LoadSettings returns some settings of each topic, in the order of the topics. Errors are explained.
func (c *Connection) LoadSettings(
	ctx context.Context, client kmsg.Requestor, topics []string, names ...string,
) ([]TopicSettings, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, topic := range topics {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: names,
		})
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, c.Explain(err)
	}
	all := slices.Repeat([]TopicSettings{{Err: errors.New("the answer of Kafka lacks the topic")}}, len(topics))
	for _, r := range response.Resources {
		found := TopicSettings{Named: bus.NamedSettings{}}
		found.Err = c.ExplainACL(kerr.ErrorForCode(r.ErrorCode), "DescribeConfigs", r.ResourceName)
		for _, setting := range r.Configs {
			if setting.Value != nil {
				found.Named[setting.Name] = *setting.Value
			}
		}
		if i := slices.Index(topics, r.ResourceName); i >= 0 {
			all[i] = found
		}
	}
	return all, nil
}
