package sim_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/cmd/server"
	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
	"leat/tests/sim/kafkaproxy"
	"leat/tests/sim/simquery"
)

// kafkaPair is a cluster whose connection "prod" leads to a second one, which acts as Kafka and as its registry.
type kafkaPair struct {
	*sim.Cluster
	kafka *sim.Cluster
}

// newKafkaPair starts only the brokers.
func newKafkaPair(t *testing.T, seed uint64, nodes, brokers int, configure ...func(*server.Settings)) kafkaPair {
	kafka := sim.New(t, seed, brokers, configure...)
	kafkaproxy.Install(kafka)
	kafka.StartAll()
	var seeds, registries []string
	for _, n := range kafka.Nodes() {
		seeds = append(seeds, n.Address(sim.KafkaPort))
		registries = append(registries, n.Address(sim.HTTPPort))
	}
	// The same schema has different IDs in the two registries.
	for i := range 5 {
		registerAvro(kafka, fmt.Sprint("unused", i), fmt.Sprintf(`{"name":"unused%d","type":"int"}`, i))
	}
	c := kafka.Neighbor(nodes, append(configure, func(s *server.Settings) {
		s.KafkaClusters = "prod=kafka://" + strings.Join(seeds, ",")
		s.KafkaRegistries = "prod=http://" + strings.Join(registries, ",")
	})...)
	return kafkaPair{c, kafka}
}

// testKafkaPair is sim.Test with one broker. The first cluster has the topic "in", with one partition.
func testKafkaPair(t *testing.T, nodes int, f func(*testing.T, kafkaPair)) {
	sim.Test(t, func(t *testing.T, seed uint64) {
		p := newKafkaPair(t, seed, nodes, 1)
		p.StartAll()
		p.CreateTopic("in", 1)
		f(t, p)
	})
}

// registerAvro registers a record with some fields, and returns its ID.
func registerAvro(c *sim.Cluster, subject, fields string) uint32 {
	var answer struct{ ID uint32 }
	body := fmt.Sprintf(`{"schema":%q}`, `{"type":"record","name":"R","fields":[`+fields+`]}`)
	c.Must(c.Admin.Retry("POST", "/subjects/"+subject+"/versions", body).Decode(&answer))
	return answer.ID
}

func (p kafkaPair) produce(rows ...string) {
	p.Admin.Retry("POST", "/broker/topics/in/produce-ndjson", strings.Join(rows, "\n"))
}

// sinkStatus is an element of "sinks" in the status of a query.
type sinkStatus struct {
	Kafka, Error     string
	Written, Skipped int
}

func (p kafkaPair) awaitSink(query, what string, holds func(sinkStatus) bool) sinkStatus {
	p.T.Helper()
	var status struct{ Sinks []sinkStatus }
	testenv.Succeeds(p.T, "the sink "+what, func() error {
		status.Sinks = nil
		r := p.Admin.Call("GET", "/queries/"+query, "")
		if r.Decode(&status) != nil || len(status.Sinks) == 0 || !holds(status.Sinks[0]) {
			return fmt.Errorf("%v %s", r.Err, r.Body)
		}
		return nil
	})
	return status.Sinks[0]
}

// awaitWritten waits until a sink has written or skipped that many rows.
func (p kafkaPair) awaitWritten(query string, rows int) sinkStatus {
	p.T.Helper()
	return p.awaitSink(query, fmt.Sprint("has written ", rows), func(s sinkStatus) bool { return s.Written+s.Skipped == rows })
}

// committed returns the committed records of a topic in Kafka.
func (p kafkaPair) committed(topic string) (all []*kgo.Record) {
	consumer := kafkaclient.NewConsumer(p.kafka, "reader", kgo.ReadCommitted(),
		func(r *kgo.Record) { all = append(all, r) }, topic)
	defer consumer.Close()
	began := time.Now()
	_ = consumer.Poll(func() error { // reading takes no virtual time
		if time.Since(began) < time.Second {
			return context.DeadlineExceeded
		}
		return nil
	})
	return all
}

// expectValues compares the values of a topic in Kafka, in order.
func (p kafkaPair) expectValues(topic string, want []string) {
	p.T.Helper()
	var got []string
	for _, r := range p.committed(topic) {
		got = append(got, string(r.Value))
	}
	if err := simquery.Diff(got, want); err != nil {
		p.T.Fatalf("topic %s: %v", topic, err)
	}
}

// awaitDecoded waits until a topic with one partition has these records, as Kafka's registry decodes them. Each is
// KEY=VALUE, in any order.
func (p kafkaPair) awaitDecoded(topic string, want ...string) {
	p.T.Helper()
	testenv.Succeeds(p.T, "the topic has its records", func() error {
		var page struct {
			Messages []struct{ Key, Value json.RawMessage }
		}
		r := p.kafka.Admin.Call("GET", "/broker/consume/"+topic+"/reader/0?decode=1&offset=0&limit=1000", "")
		p.Must(r.Decode(&page))
		var got []string
		for _, m := range page.Messages {
			got = append(got, fmt.Sprintf("%s=%s", m.Key, m.Value))
		}
		if err := simquery.Diff(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))); err != nil {
			return fmt.Errorf("%w in %s", err, r)
		}
		return nil
	})
}

func (p kafkaPair) setTopicConfig(topic, name, value string) {
	kafkaclient.SetTopicConfig(p.kafka, topic, name, value)
}

func (p kafkaPair) cleanupPolicy(topic string) string {
	request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"cleanup.policy"},
	}}}
	response, err := request.RequestWith(context.Background(), kafkaclient.NewCaller(p.kafka, p.kafka.Admin))
	p.Must(err)
	p.Must(kerr.ErrorForCode(response.Resources[0].ErrorCode))
	return *response.Resources[0].Configs[0].Value
}

// expectAnswer checks the status of a response, and that its body contains a text.
func expectAnswer(t *testing.T, r sim.Response, status int, text string) {
	t.Helper()
	if r.Status != status || !strings.Contains(strings.ReplaceAll(string(r.Body), `\"`, `"`), text) {
		t.Errorf("got %s, want %d with %s", r, status, text)
	}
}

// idRows returns rows with the IDs in [from, to).
func idRows(from, to int) (rows []string) {
	for id := from; id < to; id++ {
		rows = append(rows, fmt.Sprintf(`{"id":%d}`, id))
	}
	return rows
}

// rowOfSize returns a row with that many bytes, which compress poorly.
func (p kafkaPair) rowOfSize(size int) string {
	text := make([]byte, size-len(`{"x":""}`))
	for i := range text {
		text[i] = byte('a' + p.Rand.IntN(26))
	}
	return `{"x":"` + string(text) + `"}`
}
