package torture

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kgo"

	leat "leat/client"
	"leat/tests/kafkatest"
	"leat/tests/nodetest"
)

// verify compares the copies and the results with what Kafka has committed, and returns the number of these records.
func (p *kafkaPipeline) verify(t *testing.T) (records int) {
	apache := p.apache.Address(kafkatest.Plaintext)
	orders := map[int32][]string{} // rows, by partition
	totals := map[string]int64{}
	var ids, paid []int64
	scanKafka(t, apache, "orders", func(r *kgo.Record) {
		id, _ := strconv.ParseInt(string(r.Key), 10, 64)
		orders[r.Partition] = append(orders[r.Partition], fmt.Sprintf(`{"id":%d,"customer":%d}`, id, id%kafkaCustomers))
		totals[fmt.Sprint(id%kafkaCustomers)]++
		ids = append(ids, id)
		if id < closingID {
			paid = append(paid, id)
		}
	})
	if acknowledged := p.shop.committed.Load(); int64(len(paid)) < acknowledged {
		t.Fatalf("Kafka itself has only %d of %d acknowledged orders", len(paid), acknowledged)
	}
	p.awaitQuery(t, 0, "paid", func(q *leat.Query) bool { return q.Rows.Out >= int64(len(paid)) })
	for name, input := range map[string]int{"forwarded": len(ids), "totals": len(ids), "paid": 2 * len(ids)} {
		p.awaitQuery(t, 0, name, func(q *leat.Query) bool {
			return q.Rows.In >= int64(input) && q.Sinks[0].Lag == 0 && q.Sinks[0].Written >= q.Rows.Out
		})
	}
	for _, topic := range []string{"orders", "payments"} {
		p.level(t, "prod."+topic)
		comparePartitions(t, "prod."+topic, describeTopic(t, strings.Join(p.kafka, ","), "prod."+topic), describeTopic(t, apache, topic))
	}
	forwarded := map[int32][]string{}
	scanKafka(t, apache, "forwarded", func(r *kgo.Record) { forwarded[r.Partition] = append(forwarded[r.Partition], string(r.Value)) })
	comparePartitions(t, "forwarded", forwarded, orders)
	slices.Sort(paid)
	compareSequences(t, "the IDs in paid", p.paidIDs(t), paid)
	if got := p.lastTotals(t); !maps.Equal(got, totals) {
		t.Errorf("the totals are %v, want %v", got, totals)
	}
	return 2 * len(ids)
}

// paidIDs decodes the results of the join with the schema in Kafka's registry, and returns their sorted IDs.
func (p *kafkaPipeline) paidIDs(t *testing.T) (ids []int64) {
	registered, err := nodetest.Dial(t, p.registry.urls[0]).Schemas().Version(t.Context(), "paid-value", "1", false)
	if err != nil {
		t.Fatal(err)
	}
	schema, err := avro.Parse(registered.Text)
	if err != nil {
		t.Fatal(err)
	}
	scanKafka(t, p.apache.Address(kafkatest.Plaintext), "paid", func(r *kgo.Record) {
		var row struct {
			ID    int64 `avro:"id"`
			Cents int64 `avro:"cents"`
		}
		_, err := schema.Decode(r.Value[frameBytes:], &row)
		if err != nil || binary.BigEndian.Uint32(r.Value[1:]) != registered.ID || row.Cents != centsOf(row.ID) || string(r.Key) != fmt.Sprint(row.ID) {
			t.Fatalf("paid has %s=%x, which is %+v, %v", r.Key, r.Value, row, err)
		}
		ids = append(ids, row.ID)
	})
	slices.Sort(ids)
	return ids
}

// lastTotals returns each customer's last count. A count that does not grow is a repeated or reordered row.
func (p *kafkaPipeline) lastTotals(t *testing.T) map[string]int64 {
	last := map[string]int64{}
	scanKafka(t, p.apache.Address(kafkatest.Plaintext), "totals", func(r *kgo.Record) {
		var row struct{ Orders int64 }
		if err := json.Unmarshal(r.Value, &row); err != nil || row.Orders <= last[string(r.Key)] {
			t.Fatalf("totals has %s=%s after the count %d, %v", r.Key, r.Value, last[string(r.Key)], err)
		}
		last[string(r.Key)] = row.Orders
	})
	return last
}

func scanKafka(t *testing.T, address, topic string, visit func(*kgo.Record)) {
	t.Helper()
	if err := kafkatest.Scan(t.Context(), address, topic, visit); err != nil {
		t.Fatal(err)
	}
}

// describeTopic returns the records of each partition without their offsets and schema IDs, which differ in a copy.
func describeTopic(t *testing.T, address, topic string) map[int32][]string {
	all := map[int32][]string{}
	scanKafka(t, address, topic, func(r *kgo.Record) {
		all[r.Partition] = append(all[r.Partition], fmt.Sprintf("%s=%x %s %d", r.Key, r.Value[frameBytes:], r.Headers, r.Timestamp.UnixMilli()))
	})
	return all
}

func comparePartitions(t *testing.T, topic string, got, want map[int32][]string) {
	t.Helper()
	if len(got) != len(want) {
		t.Errorf("%s has records in %d partitions, want %d", topic, len(got), len(want))
	}
	for partition := range want {
		compareSequences(t, fmt.Sprintf("partition %d of %s", partition, topic), got[partition], want[partition])
	}
}

func compareSequences[T comparable](t *testing.T, what string, got, want []T) {
	t.Helper()
	same := 0
	for same < min(len(got), len(want)) && got[same] == want[same] {
		same++
	}
	if same < max(len(got), len(want)) {
		t.Errorf("%s: %d records, want %d; after %d equal ones come %v, want %v", what, len(got), len(want), same,
			got[same:min(same+3, len(got))], want[same:min(same+3, len(want))])
	}
}
