package transactions

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
	"leat/tests/sim"
	"leat/tests/sim/kafkaclient"
)

// Audit checks all readers after the tellers have stopped, and closes the consumer. Readers cannot take a record back,
// so waiting for them to agree with the history hides no mistake.
func (b *Bank) Audit(consumer *Consumer) {
	c, transfers := b.cluster, b.history.all()
	caller := kafkaclient.NewCaller(c, c.Admin)
	testenv.Succeeds(c.T, "all transactions end", func() error { return checkCoordinators(caller) })
	testenv.Succeeds(c.T, "no partition has an open transaction", func() error { return checkPartitions(caller) })
	var offsets [tellers]int64
	for i := range offsets {
		testenv.Succeeds(c.T, "the tellers have stable offsets", func() (err error) {
			offsets[i], err = caller.Committed(ordersOf(i))
			return err
		})
	}
	testenv.Succeeds(c.T, "the consumer has the committed transfers", func() error {
		return consumer.kafka.Poll(func() error { return consumer.ledger.check(transfers, offsets) })
	})
	consumer.kafka.Close()
	for _, n := range c.Nodes() {
		testenv.Succeeds(c.T, n.ID+" has the committed transfers", func() error { return b.checkTopics(n, offsets) })
		testenv.Succeeds(c.T, n.ID+" has their sums", func() error {
			return errors.Join(b.checkView(n, debits, -1, consumer.ledger), b.checkView(n, credits, 1, consumer.ledger))
		})
	}
	c.Logf("kafka-transactions: %d of %d transfers committed", len(consumer.ledger), len(transfers))
}

func checkCoordinators(caller *kafkaclient.Caller) error {
	request := kmsg.NewPtrListTransactionsRequest()
	request.StateFilters = []string{"Ongoing", "PrepareCommit", "PrepareAbort"}
	response, err := request.RequestWith(context.Background(), caller)
	if err == nil && (response.ErrorCode != 0 || len(response.TransactionStates) > 0) {
		return fmt.Errorf("the coordinators answer %+v", response)
	}
	return err
}

func checkPartitions(caller *kafkaclient.Caller) error {
	var all []int32
	for p := range int32(partitions) {
		all = append(all, p)
	}
	request := kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{
		{Topic: debits, Partitions: all}, {Topic: credits, Partitions: all},
	}}
	response, err := request.RequestWith(context.Background(), caller)
	if err != nil {
		return err
	}
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
			for _, producer := range p.ActiveProducers {
				if producer.CurrentTxnStartOffset >= 0 {
					return fmt.Errorf("%s/%d has %+v", topic.Topic, p.Partition, producer)
				}
			}
		}
	}
	return err
}

func (b *Bank) checkTopics(n *sim.Node, offsets [tellers]int64) error {
	read := ledger{}
	for _, topic := range []string{debits, credits} {
		for p := range partitions {
			values, err := kafkaclient.ReadOverHTTP(b.cluster.Admin, n, topic, p)
			if err != nil {
				return err
			}
			for _, value := range values {
				b.enter(read, []byte(value))
			}
		}
	}
	return read.check(b.history.all(), offsets)
}

// checkView compares the sums of a topic, whose amounts have the given sign, with the committed transfers.
func (b *Bank) checkView(n *sim.Node, topic string, sign int, committed ledger) error {
	type sum struct{ Teller, N, Total int }
	want, got := map[int]sum{}, map[int]sum{}
	for id, x := range b.history.all() {
		if committed[id] != nil {
			want[x.teller] = sum{x.teller, want[x.teller].N + 1, want[x.teller].Total + sign*x.amount}
		}
	}
	var view struct{ Rows []sum }
	if err := b.cluster.Admin.CallAt(n, "GET", "/queries/sum_"+topic+"/view", "").Decode(&view); err != nil {
		return err
	}
	for _, row := range view.Rows {
		got[row.Teller] = row
	}
	if !maps.Equal(got, want) {
		return fmt.Errorf("the sums of %s are %v, want %v", topic, got, want)
	}
	return nil
}
