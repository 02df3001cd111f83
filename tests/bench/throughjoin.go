//go:build linux

package main

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/client"
	"leat/tests/kafkatest"
)

const (
	throughOrders = 3_000_000
	// startupOrders is the input of a job that shows how long Flink takes to start and to end.
	startupOrders = 100

	selectPairs  = `"select":{"id":"left.id","user":"left.user","amount":"right.amount"}`
	windowedJoin = `"join":{"on":[["id","id"]],"window":{"tumbling":"10s"},
		"left":{"topic":"prod.orders","until":"end","max_out_of_orderness":"0s"},
		"right":{"topic":"prod.payments","until":"end","max_out_of_orderness":"0s"}},` + selectPairs
)

// joiner writes the pairs of its input to a topic of Kafka, and returns the time for that.
type joiner func(in orderTopics, output string) (time.Duration, error)

// joinRate adds the row for a join of a backlog in Kafka, whose pairs go back to Kafka.
func (b *throughBench) joinRate() error {
	orders := b.scaled(throughOrders)
	full, err1 := b.fillOrderTopics(orders)
	small, err2 := b.fillOrderTopics(startupOrders)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	rate := func(took time.Duration) outcome { return outcome{perSecond: 2 * float64(orders) / took.Seconds()} }
	contestants := []contestant{{"Leat", func() (outcome, error) {
		took, err := b.checkedJoin(b.joinInLeat, full, orders)
		return rate(took), err
	}}}
	flink, err := b.startFlinkJobs()
	if err != nil {
		return err
	}
	if flink != nil {
		defer flink.stop()
		job := func(in orderTopics, output string) (time.Duration, error) {
			return flink.run(fmt.Sprintf("windows %s %s 5000", in.prefix, output))
		}
		contestants = append(contestants, contestant{"Flink", func() (outcome, error) {
			took, err1 := b.checkedJoin(job, full, orders)
			startup, err2 := b.checkedJoin(job, small, startupOrders)
			return rate(took - startup), errors.Join(err1, err2)
		}})
	}
	if _, err := alternate(1, contestants...); err != nil { // Java compiles the broker and Flink meanwhile
		return err
	}
	all, err := alternate(b.rounds, contestants...)
	if err != nil {
		return err
	}
	against := "Flink was not run"
	if flink != nil {
		against = fmt.Sprintf("%.2f of Flink SQL; the rounds had %.2f", all[0].ratio(all[1]), all[0].ratios(all[1]))
	}
	b.report.add(eventRow("through Kafka: join of Avro with Protobuf", all[0], against))
	return nil
}

func (b *throughBench) fillOrderTopics(orders int) (orderTopics, error) {
	in, err := b.createOrderTopics()
	if err != nil {
		return in, err
	}
	return in, b.produceAll(func(yield func(*kgo.Record) bool) {
		for order, payment := range in.pairs(orders) {
			if !yield(order) || !yield(payment) {
				return
			}
		}
	})
}

// checkedJoin runs a join into a new topic, and checks that it has committed one pair for each order.
func (b *throughBench) checkedJoin(join joiner, in orderTopics, orders int) (time.Duration, error) {
	output, err := b.createOutput()
	if err != nil {
		return 0, err
	}
	syscall.Sync() // of what Kafka has written before
	took, err := join(in, output)
	if err != nil {
		return 0, err
	}
	pairs, keys := 0, make(map[string]bool, orders)
	err = kafkatest.Scan(b.ctx, b.brokerAddress(), output, func(r *kgo.Record) {
		pairs++
		keys[string(r.Key)] = true
	})
	if err == nil && (pairs != orders || len(keys) != orders) {
		err = fmt.Errorf("there are %d pairs with %d keys, expected %d", pairs, len(keys), orders)
	}
	return took, err
}

func (b *throughBench) joinInLeat(in orderTopics, output string) (time.Duration, error) {
	node, stop, err := b.startNode()
	if err != nil {
		return 0, err
	}
	defer stop()
	began := time.Now()
	if err := b.connect(node, in, windowedJoin, output); err != nil {
		return 0, err
	}
	_, err = b.await(node, output, func(q *client.Query) bool { return done(q, output) })
	return time.Since(began), err
}
