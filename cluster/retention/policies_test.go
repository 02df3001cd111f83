package retention

import (
	"testing"

	"leat/internal/fault"
	"leat/log/bus"
)

// TestPolicies combines the policies for all topics, a topic and a partition. A document that cannot be decoded never
// lets a wider policy apply instead, which would delete records.
func TestPolicies(t *testing.T) {
	t.Parallel()
	var docs []bus.Doc
	for key, value := range map[string]string{
		"*": `{"ttl_ms":10,"max_bytes":20}`, "*/named": `{"ttl_ms":99}`,
		"1": `{"ttl_ms":-1}`, "1/2": `{"max_bytes":5}`, "1/named": `not JSON`,
		"2/0": `{"ttl_ms":7}`, "2/1": `not JSON`,
		"3": `not JSON`,
		"4": `{"cleanup":"compact","deletions_ms":3}`,
	} {
		docs = append(docs, bus.Doc{Key: retentionPrefix + key, Value: []byte(value)})
	}
	all := decodePolicies(docs)
	for _, c := range []struct {
		topic     uint64
		partition int32
		want      bus.Retention
		corrupt   bool
	}{
		{topic: 1, want: bus.Retention{MaxBytes: 20}},
		{topic: 1, partition: 2, want: bus.Retention{MaxBytes: 5}},
		{topic: 2, want: bus.Retention{TTLMs: 7, MaxBytes: 20}},
		{topic: 2, partition: bus.AnyPartition, want: bus.Retention{TTLMs: 10, MaxBytes: 20}},
		{topic: 2, partition: 1, corrupt: true},
		{topic: 3, corrupt: true},
		{topic: 4, want: bus.Retention{TTLMs: 10, MaxBytes: 20, Cleanup: "compact", DeletionsMs: 3}},
		{topic: 5, want: bus.Retention{TTLMs: 10, MaxBytes: 20}},
	} {
		own := all.of(c.topic)
		got, err := own.of(c.partition)
		if got != c.want || (err != nil) != c.corrupt || c.corrupt && fault.KindOf(err) != fault.Corrupt {
			t.Errorf("topic %d, partition %d: %+v, %v; want %+v", c.topic, c.partition, got, err, c.want)
		}
	}
}
