package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// as names the library of a connection.
func (c wire) as(name, version string) wire {
	c.t.Helper()
	c.must(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: name, ClientSoftwareVersion: version})
	return c
}

func (c wire) asJava() wire { return c.as("apache-kafka-java", "4.1.0") }

func TestLeaderEpochsDependOnTheLibrary(t *testing.T) {
	t.Parallel()
	g := newRig(t, nil)
	g.dial(t, "boss").wants("commit", example(kmsg.OffsetCommit, 7, "payroll", "g"))
	for s, want := range map[software]bool{
		{"apache-kafka-java", "7.6.0-ccs"}:                           true,
		{"kafka-python", "3.0.13"}:                                   true,
		{"kafka-python", "2.2.15"}:                                   false,
		{"librdkafka", "2.8.0"}:                                      true,
		{"librdkafka", "3.0.0-RC1"}:                                  true,
		{"librdkafka", "2.6.1"}:                                      false,
		{"librdkafka", "1.9.2"}:                                      false,
		{"librdkafka", "unknown"}:                                    false,
		{"confluent-kafka-go", "2.10.0"}:                             true,
		{"confluent-kafka-python", "2.16.2-rdkafka-2.16.0"}:          true,
		{"confluent-kafka-python", "2.8.0-rdkafka-2.5.3"}:            false,
		{"karafka", "v2.5.0-rdkafka-ruby-v0.22.0-librdkafka-v2.8.0"}: true,
		{"ClickHouse", "v24.8.1"}:                                    false,
		{"sarama", "v1.62.0"}:                                        false,
		{}:                                                           false,
	} {
		c := g.dial(t, "boss").as(s.name, s.version)
		metadata, committed := c.leaderEpoch("payroll"), c.committed("payroll").LeaderEpoch
		if (metadata != noEpoch) != want || committed != metadata {
			t.Errorf("%v gets the epoch %d in metadata, and %d with its offset", s, metadata, committed)
		}
	}
}
