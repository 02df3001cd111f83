//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	liveOrders   = 1000                  // whose latency counts in a round; half as many precede them as a warm-up
	liveOrderGap = 10 * time.Millisecond // on average
)

// liveQuery writes one row for each order, with the order's key. Through.java has a job with the same name.
type liveQuery struct {
	name, members string
	payments      bool // it also reads these
}

// latencies adds the rows for the time from a producer of Kafka, through a query, to a consumer of Kafka.
func (b *throughBench) latencies() error {
	flink, err := b.startFlinkJobs()
	if err != nil {
		return err
	}
	var intervals []time.Duration // of checkpoints
	if flink != nil {
		defer flink.stop()
		intervals = []time.Duration{10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond}
	}
	for _, q := range []liveQuery{
		{"filter", `"source":{"topic":"prod.orders"},"filter":"country == 'DE'","select":{"id":"id","user":"user"}`, false},
		{"join", `"emit":"changes","join":{"on":[["id","id"]],"window":{"within":"1s"},
			"left":{"topic":"prod.orders"},"right":{"topic":"prod.payments"}},` + selectPairs, true},
	} {
		contestants := []contestant{b.liveInLeat(q)}
		for _, interval := range intervals {
			contestants = append(contestants, b.liveInFlink(flink, q, interval))
		}
		if _, err := alternate(1, contestants...); err != nil { // Java compiles the broker and Flink meanwhile
			return err
		}
		all, err := alternate(b.rounds, contestants...)
		if err != nil {
			return err
		}
		b.report.add(latencyRows(q, all[0], all[1:], intervals)...)
	}
	return nil
}

// latencyRows compares Leat with the best of Flink's series, of which there is one for each checkpoint interval.
func latencyRows(q liveQuery, leat series, flink []series, intervals []time.Duration) (rows []row) {
	against, best := "Flink was not run", time.Duration(0)
	for i, s := range flink {
		p50, p99 := s.quantile(0.5), s.quantile(0.99)
		setting := fmt.Sprintf("with a checkpoint every %d ms", intervals[i].Milliseconds())
		rows = append(rows, row{what: "Flink's " + q.name + " " + setting, p50: p50, p99: p99, detail: true})
		if i == 0 || p50 < best {
			best = p50
			against = fmt.Sprintf("Flink's P50 is %s and its P99 is %s, %s", latency(p50), latency(p99), setting)
		}
	}
	return append(rows, rowOf("through Kafka: latency of a "+q.name, "rows/s", 1, leat, against))
}

func (b *throughBench) liveInLeat(q liveQuery) contestant {
	return contestant{"Leat's " + q.name, func() (outcome, error) {
		node, stop, err := b.startNode()
		if err != nil {
			return outcome{}, err
		}
		defer stop()
		return b.liveRound(q, func(in orderTopics, output string) error { return b.connect(node, in, q.members, output) })
	}}
}

func (b *throughBench) liveInFlink(flink *driver, q liveQuery, interval time.Duration) contestant {
	return contestant{"Flink's " + q.name, func() (outcome, error) {
		out, err := b.liveRound(q, func(in orderTopics, output string) error {
			_, err := flink.run(fmt.Sprintf("%s %s %s %d", q.name, in.prefix, output, interval.Milliseconds()))
			return err
		})
		_, cancelErr := flink.run("cancel")
		return out, errors.Join(err, cancelErr)
	}}
}

// liveRound starts a query over new topics, sends orders, and measures when each result is committed.
func (b *throughBench) liveRound(q liveQuery, start func(orderTopics, string) error) (out outcome, err error) {
	in, err1 := b.createOrderTopics()
	output, err2 := b.createOutput()
	if err := errors.Join(err1, err2); err != nil {
		return out, err
	}
	if err := start(in, output); err != nil {
		return out, err
	}
	consumer, err := b.kafka.Client(kgo.ConsumeTopics(output), kgo.FetchMaxWait(500*time.Millisecond))
	if err != nil {
		return out, err
	}
	defer consumer.Close()
	measured := b.scaled(liveOrders)
	var orders [][]*kgo.Record
	for order, payment := range in.pairs(1 + measured/2 + measured) {
		records := []*kgo.Record{order}
		if q.payments {
			records = append(records, payment)
		}
		orders = append(orders, records)
	}
	if _, err := b.timeOrders(orders[:1], consumer); err != nil { // waits until the query runs
		return out, err
	}
	began := time.Now()
	all, err := b.timeOrders(orders[1:], consumer)
	if err != nil {
		return out, err
	}
	return outcome{perSecond: float64(len(all)) / time.Since(began).Seconds(), latency: all[measured/2:]}, nil
}

// timeOrders sends the records of each order at random times, without waiting for results, and returns the latency
// of each order.
func (b *throughBench) timeOrders(orders [][]*kgo.Record, consumer *kgo.Client) (all latencies, err error) {
	var arrived map[string]time.Time
	var consuming sync.WaitGroup
	consuming.Go(func() { arrived, err = arrivalTimes(b.ctx, consumer, len(orders)) })
	var results kgo.FirstErrPromise
	sent, random, due := make([]time.Time, len(orders)), rand.New(rand.NewPCG(1, 2)), time.Now()
	for i, records := range orders {
		due = due.Add(time.Duration(random.ExpFloat64() * float64(liveOrderGap)))
		time.Sleep(time.Until(due))
		sent[i] = time.Now()
		for _, r := range records {
			r.Timestamp = sent[i]
			b.producer.Produce(b.ctx, r, results.Promise())
		}
	}
	consuming.Wait()
	if err = cmp.Or(b.flush(&results), err); err != nil {
		return nil, err
	}
	for i, records := range orders {
		at, found := arrived[string(records[0].Key)]
		if !found {
			return nil, fmt.Errorf("there is no result for %s", records[0].Key)
		}
		all = append(all, at.Sub(sent[i]))
	}
	return all, nil
}

// arrivalTimes consumes n records with different keys, and returns when each key arrived.
func arrivalTimes(ctx context.Context, consumer *kgo.Client, n int) (map[string]time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute+time.Duration(n)*liveOrderGap)
	defer cancel()
	arrived := make(map[string]time.Time, n)
	for len(arrived) < n {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("after %d of %d results: %w", len(arrived), n, err)
		}
		for r := range fetches.RecordsAll() {
			if _, found := arrived[string(r.Key)]; found {
				return nil, fmt.Errorf("there are two results for %s", r.Key)
			}
			arrived[string(r.Key)] = time.Now()
		}
	}
	return arrived, nil
}
