package sim_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/cmd/server"
	"leat/codecs"
	"leat/internal/testenv"
	"leat/queries/source"
	"leat/queries/source/store"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

// sourceScene is a cluster with the connection "prod". Two further clusters play its Kafka and its registry.
type sourceScene struct {
	*sim.Cluster
	kafka, registry *sim.Cluster
	producer        *kgo.Client
	written         int
}

func newSourceScene(t *testing.T, seed uint64, nodes int, configure ...func(*server.Settings)) *sourceScene {
	c := sim.New(t, seed, nodes, append(configure, func(s *server.Settings) {
		s.KafkaClusters = fmt.Sprint("prod=kafka://127.0.1.1:", sim.KafkaPort)
		s.KafkaRegistries = fmt.Sprint("prod=http://127.0.2.1:", sim.HTTPPort)
	})...)
	s := &sourceScene{Cluster: c, kafka: c.Neighbor(1)}
	s.registry = s.kafka.Neighbor(1)
	for _, cluster := range []*sim.Cluster{c, s.kafka, s.registry} {
		for _, n := range cluster.Nodes() {
			n.Start()
		}
		cluster.AwaitReady()
	}
	s.reconnect()
	return s
}

// reconnect replaces the producer, which does not survive a change of its topics.
func (s *sourceScene) reconnect() { s.producer = kafkaclient.New(s.kafka, s.kafka.Admin) }

func prodSpec(topics string) string {
	return `{"name":"prod","kafka":"prod","topics":[` + topics + `]}`
}

// expect sends a request, and checks the status and parts of the answer.
func (s *sourceScene) expect(status int, request, body string, parts ...string) string {
	s.T.Helper()
	method, path, _ := strings.Cut(request, " ")
	r := s.Admin.Call(method, path, body)
	lacks := func(part string) bool { return !bytes.Contains(r.Body, []byte(part)) }
	if r.Status != status || slices.ContainsFunc(parts, lacks) {
		s.T.Errorf("%s %.200s: got %s, want %d with %q", request, body, r, status, parts)
	}
	return string(r.Body)
}

// awaitAnswer waits until the answer to a GET has a part.
func (s *sourceScene) awaitAnswer(path, part string) {
	s.T.Helper()
	testenv.Succeeds(s.T, path+" has "+part, func() error {
		if r := s.Admin.Call("GET", path, ""); !bytes.Contains(r.Body, []byte(part)) {
			return fmt.Errorf("%s%v", r.Body, r.Err)
		}
		return nil
	})
}

func (s *sourceScene) awaitTopic(name string, state store.State, reason string) {
	s.T.Helper()
	testenv.Succeeds(s.T, fmt.Sprintf("%s is %s: %s", name, state, reason), func() error {
		var status source.Status
		if err := s.Admin.Call("GET", "/sources/prod", "").Decode(&status); err != nil {
			return err
		}
		for _, t := range status.Tables {
			if t.Name == name && t.State == state && strings.Contains(t.Reason, reason) {
				return nil
			}
		}
		return fmt.Errorf("%s %+v", status.State, status.Tables)
	})
}

func (s *sourceScene) send(records ...*kgo.Record) {
	s.Must(s.producer.ProduceSync(s.T.Context(), records...).FirstErr())
}

// write sends a record with the next number to each of some partitions.
func (s *sourceScene) write(topic string, partitions ...int32) {
	var records []*kgo.Record
	for _, p := range partitions {
		s.written++
		value := fmt.Appendf(nil, `{"n":%d}`, s.written)
		records = append(records, &kgo.Record{Topic: topic, Partition: p, Key: value, Value: value})
	}
	s.send(records...)
}

// wantNumbers checks the numbers in a mirror, once the source has caught up.
func (s *sourceScene) wantNumbers(topic, want string) {
	s.T.Helper()
	s.expect(200, "POST /sql?await_sources=1", "SELECT string_agg(n::text, ' ' ORDER BY n) FROM prod."+topic, `"`+want+`"`)
}

// committedRecords reads at least count records of a topic, and those that follow at once. It sorts them by partition.
func committedRecords(c *sim.Cluster, topic string, count int) (records []*kgo.Record) {
	consumer := kafkaclient.New(c, c.Admin, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer consumer.Close()
	testenv.Succeeds(c.T, "all of "+topic+" is read", func() error {
		ctx, cancel := context.WithTimeout(c.T.Context(), time.Second)
		defer cancel()
		more := consumer.PollFetches(ctx).Records()
		if records = append(records, more...); len(records) < count || len(more) > 0 {
			return fmt.Errorf("%d of %d records", len(records), count)
		}
		return nil
	})
	slices.SortStableFunc(records, func(a, b *kgo.Record) int { return cmp.Compare(a.Partition, b.Partition) })
	return records
}

// wantCopy checks that a mirror has exactly the count committed records of its original.
func (s *sourceScene) wantCopy(topic string, count int) {
	s.T.Helper()
	want, got := committedRecords(s.kafka, topic, count), committedRecords(s.Cluster, "prod."+topic, count)
	if len(want) != count || len(got) != count {
		s.T.Fatalf("%s has %d records and its mirror %d, want %d", topic, len(want), len(got), count)
	}
	describe := func(r *kgo.Record) string {
		return fmt.Sprintf("%d %d %#v %#v %v %s", r.Partition, r.Timestamp.UnixMilli(), r.Key, r.Headers, r.Value == nil, r.Value)
	}
	for i := range want {
		if describe(got[i]) != describe(want[i]) {
			s.T.Fatalf("record %d is %.300s, want %.300s", i, describe(got[i]), describe(want[i]))
		}
	}
}

// registerSchema returns the frame of a new version. more has further members of the request.
func registerSchema(c *sim.Cluster, subject, schema, more string) string {
	var answer struct{ ID uint32 }
	body := fmt.Sprintf(`{"schema":%q%s}`, schema, more)
	c.Must(c.Admin.Call("POST", "/subjects/"+subject+"/versions", body).Decode(&answer))
	return string(codecs.AppendConfluent(nil, answer.ID))
}

// avroOfLongs returns the schema of a record with some fields of the type long.
func avroOfLongs(names ...string) string {
	return `{"type":"record","name":"R","fields":[{"type":"long","name":"` +
		strings.Join(names, `"},{"type":"long","name":"`) + `"}]}`
}
