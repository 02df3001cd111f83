package kafkaclient

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
	"leat/tests/sim"
)

// SetTopicConfig changes a setting of a topic with Cluster.Admin. Some settings exist only in Kafka's protocol.
func SetTopicConfig(c *sim.Cluster, topic, name, value string) {
	c.T.Helper()
	client := New(c, c.Admin)
	defer client.Close()
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
	testenv.Succeeds(c.T, topic+" has its "+name, func() error {
		response, err := request.RequestWith(context.Background(), client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.Resources[0].ErrorCode)
	})
}
