package protocols

import (
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// twin is a call of Kafka's protocol about the topic shop.t, with the HTTP route that does the same.
type twin struct {
	method, path, body string
	request            kmsg.Request
	code               func(kmsg.Response) int16
}

func twinOf[A kmsg.Response](method, path, body string, request kmsg.Request, code func(A) int16) twin {
	return twin{method, path, body, request, func(a kmsg.Response) int16 { return code(a.(A)) }}
}

func twins() []twin {
	const topic, path = "shop.t", "/broker/topics/shop.t"
	const isTopic = kmsg.ConfigResourceTypeTopic
	return []twin{
		twinOf("POST", "/broker/topics", `{"name":"shop.t"}`,
			&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}}},
			func(a *kmsg.CreateTopicsResponse) int16 { return a.Topics[0].ErrorCode }),
		twinOf("GET", path, "", &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topic)}}},
			func(a *kmsg.MetadataResponse) int16 { return a.Topics[0].ErrorCode }),
		twinOf("GET", path, "",
			&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: isTopic, ResourceName: topic}}},
			func(a *kmsg.DescribeConfigsResponse) int16 { return a.Resources[0].ErrorCode }),
		twinOf("GET", path, "",
			&kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: make([]kmsg.ListOffsetsRequestTopicPartition, 1)}}},
			func(a *kmsg.ListOffsetsResponse) int16 { return a.Topics[0].Partitions[0].ErrorCode }),
		twinOf("POST", path+"/produce", "x",
			&kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: make([]kmsg.ProduceRequestTopicPartition, 1)}}},
			func(a *kmsg.ProduceResponse) int16 { return a.Topics[0].Partitions[0].ErrorCode }),
		twinOf("GET", "/broker/consume/shop.t/g/0", "",
			&kmsg.FetchRequest{Topics: []kmsg.FetchRequestTopic{{Topic: topic, Partitions: make([]kmsg.FetchRequestTopicPartition, 1)}}},
			func(a *kmsg.FetchResponse) int16 { return a.Topics[0].Partitions[0].ErrorCode }),
		twinOf("POST", "/broker/commit", `{"topic":"shop.t","group":"g","partition":0,"offset":0}`,
			&kmsg.OffsetCommitRequest{Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)}}},
			func(a *kmsg.OffsetCommitResponse) int16 { return a.Topics[0].Partitions[0].ErrorCode }),
		twinOf("GET", "/broker/groups", "", &kmsg.ListGroupsRequest{},
			func(a *kmsg.ListGroupsResponse) int16 { return a.ErrorCode }),
		twinOf("POST", "/broker/retention", `{"topic":"shop.t","ttl_ms":60000}`,
			&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: isTopic, ResourceName: topic}}},
			func(a *kmsg.IncrementalAlterConfigsResponse) int16 { return a.Resources[0].ErrorCode }),
		twinOf("PATCH", path, `{"partitions":9}`,
			&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: 9}}},
			func(a *kmsg.CreatePartitionsResponse) int16 { return a.Topics[0].ErrorCode }),
		twinOf("POST", "/broker/delete-before", `{"topic":"shop.t","partition":0,"before_offset":0}`,
			&kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: topic, Partitions: make([]kmsg.DeleteRecordsRequestTopicPartition, 1)}}},
			func(a *kmsg.DeleteRecordsResponse) int16 { return a.Topics[0].Partitions[0].ErrorCode }),
		twinOf("DELETE", path, "", &kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new(topic)}}},
			func(a *kmsg.DeleteTopicsResponse) int16 { return a.Topics[0].ErrorCode }),
	}
}

// TestKafkaScopes makes calls over both protocols with each kind of token. Either both are refused or neither is.
func TestKafkaScopes(t *testing.T) {
	t.Parallel()
	scopes := []string{
		"produce", "produce=pay", "consume=shop.", "consume=pay+produce=shop.", "query+kv+metrics", "admin=pay", "admin=shop.",
	}
	var tokens []string
	for i, scope := range scopes {
		tokens = append(tokens, "token"+strconv.Itoa(i)+"@"+scope)
	}
	port := testenv.Ports(t, 1)
	launched := launchWith(t, t.TempDir(), []string{"LEAT_TOKENS=" + strings.Join(tokens, ":")}, "--kafka-port", strconv.Itoa(port))
	launched.URL = launched.Ready(t)
	n := &kafkaNode{launched, port}
	for i, scope := range scopes {
		token := "token" + strconv.Itoa(i)
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), lastFetchByName)
		login := kgo.SASL(plain.Auth{User: "anybody", Pass: token}.AsMechanism())
		broker := n.client(t, login, kgo.MaxVersions(versions)).SeedBrokers()[0]
		for _, c := range twins() {
			request, _ := http.NewRequestWithContext(nodetest.Deadline(t), c.method, n.URL+c.path, strings.NewReader(c.body))
			request.Header.Set("Authorization", "Bearer "+token)
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				t.Fatal(err)
			}
			_ = response.Body.Close()
			answer, err := broker.Request(nodetest.Deadline(t), c.request)
			if err != nil {
				t.Fatal(err)
			}
			refusal := kerr.ErrorForCode(c.code(answer))
			refused := refusal != nil && strings.Contains(refusal.Error(), "AUTHORIZATION_FAILED")
			if refused != (response.StatusCode == http.StatusForbidden) {
				t.Errorf("with %s, %s %s gets %d and %s gets %v", scope, c.method, c.path, response.StatusCode,
					kmsg.NameForKey(c.request.Key()), refusal)
			}
		}
	}
}
