package producers

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

const consumerName = "kafka/records/consumer"

// consumer checks that offsets and the numbers of each producer have neither gaps nor repetitions.
type consumer struct {
	*kafkaclient.Consumer
	cluster *sim.Cluster
	values  [partitions][]string // by offset
	next    map[sequence]int
}

type sequence struct {
	producer  string
	partition int32
}

func newConsumer(c *sim.Cluster, level kgo.IsolationLevel) *consumer {
	r := &consumer{cluster: c, next: map[sequence]int{}}
	r.Consumer = kafkaclient.NewConsumer(c, consumerName, level, r.add, topic)
	return r
}

func (r *consumer) add(record *kgo.Record) {
	value, p := string(record.Value), record.Partition
	name, _, _ := strings.Cut(value, " ")
	want, offset := fmt.Sprint(name, " ", r.next[sequence{name, p}]), int64(len(r.values[p]))
	if value != want || record.Offset != offset {
		r.cluster.Fatalf("%s/%d: got %q at offset %d, want %q at %d", topic, p, value, record.Offset, want, offset)
	}
	r.next[sequence{name, p}]++
	r.values[p] = append(r.values[p], value)
}

// step reads a new record of every partition.
func (r *consumer) step(*sim.Client) error {
	var ends [partitions]int
	for p, values := range r.values {
		ends[p] = len(values) + 1
	}
	return r.readTo(ends)
}

func (r *consumer) readTo(ends [partitions]int) error {
	return r.Poll(func() error {
		for p, values := range r.values {
			if len(values) < ends[p] {
				return fmt.Errorf("offset %d of partition %d has not arrived", len(values), p)
			}
		}
		return nil
	})
}

func (r *consumer) compare(acknowledged []*kgo.Record) {
	for _, a := range acknowledged {
		if values := r.values[a.Partition]; a.Offset >= int64(len(values)) || values[a.Offset] != string(a.Value) {
			r.cluster.Fatalf("%s/%d: %q was acknowledged at offset %d, and is not there", topic, a.Partition, a.Value, a.Offset)
		}
	}
}
