//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"leat/client"
)

const (
	liveRate       = 20_000 // records a second
	liveRecords    = 4 * liveRate
	liveWarmUp     = liveRate / 4 // records
	liveBacklog    = 20 * liveRate
	livePartitions = 64

	// liveFilter passes liveMatchPercent of each hundred consecutive records.
	liveFilter       = `"filter":"amount > 95","select":{"sent":"sent"}`
	liveMatchPercent = 5
)

// liveBench measures the processor time of a node to which librdkafka sends records at a steady rate.
type liveBench struct {
	*engineBench
	producer *driver
	topics   int // created so far
}

// liveSeries are the measurements for one number of partitions, in records per processor second.
type liveSeries struct{ stored, window, filter, backlog series }

func (e *engineBench) liveTraffic() error {
	node, port, err := e.startWithKafkaPort("live")
	if err != nil {
		return err
	}
	defer os.RemoveAll(filepath.Join(e.data, "live"))
	defer node.kill()
	b := &liveBench{engineBench: new(*e)}
	b.leat = node
	if b.producer, err = e.startPython("librdkafka", "127.0.0.1:"+strconv.Itoa(port)); b.producer == nil {
		return err
	}
	defer b.producer.stop()
	window := fmt.Sprintf(totalsByUser, "1h")
	var sides []contestant
	for _, partitions := range []int{1, livePartitions} {
		backlog, err := b.backlog(partitions, window)
		if err != nil {
			return err
		}
		sides = append(sides, b.live(partitions, ""), b.live(partitions, window), b.live(partitions, liveFilter), backlog)
	}
	all, err := alternate(e.rounds, sides...)
	if err != nil {
		return err
	}
	one := liveSeries{all[0], all[1], all[2], all[3]}
	many := liveSeries{all[4], all[5], all[6], all[7]}
	e.report.add(one.rows(1, one)...)
	e.report.add(many.rows(livePartitions, one)...)
	return nil
}

func (s liveSeries) rows(partitions int, onePartition liveSeries) []row {
	name := "live traffic, " + plural(partitions, "partition")
	window := max(0, 1/s.window.perSecond()-1/s.stored.perSecond()) // seconds for each record
	return []row{
		{what: name + ": storing", rate: timePerRecord(s.stored),
			against: fmt.Sprintf("%.2f times one partition", onePartition.stored.ratio(s.stored))},
		{what: name + ": with a window", rate: timePerRecord(s.window),
			against: fmt.Sprintf("it adds %s µs, %.1f times a backlog, which takes %s", three(window*1e6),
				window*s.backlog.perSecond(), timePerRecord(s.backlog))},
		{what: name + ": with a filter", rate: timePerRecord(s.filter),
			p50: s.filter.quantile(0.5), p99: s.filter.quantile(0.99),
			against: fmt.Sprintf("P50 %.2f times one partition", s.filter.slower(onePartition.filter))},
	}
}

func (b *liveBench) createTopic(partitions int) (string, error) {
	b.topics++
	name := fmt.Sprint("live", b.topics)
	_, err := b.leat.client.CreateTopic(b.ctx, name, &partitions)
	return name, err
}

func (b *liveBench) produce(topic string, records, rate int) error {
	_, err := b.producer.run(fmt.Sprint(topic, " ", records, rate))
	return err
}

// backlog fills a topic as fast as the producer can, and returns a contestant that runs spec over it.
func (b *liveBench) backlog(partitions int, spec string) (contestant, error) {
	topic, err := b.createTopic(partitions)
	if err == nil {
		err = b.produce(topic, liveBacklog, 1000*liveRate)
	}
	spec = fmt.Sprintf(`"source":{"topic":%q,"until":"end","event_time":"ts"},%s`, topic, spec)
	return contestant{"a backlog", func() (outcome, error) { return b.perCoreSecond(spec, liveBacklog) }}, err
}

// live returns a contestant that sends traffic to a new topic. Unless spec is empty, a query with the topic's name
// reads it.
func (b *liveBench) live(partitions int, spec string) contestant {
	return contestant{"live traffic", func() (out outcome, err error) {
		name, err := b.createTopic(partitions)
		if err != nil {
			return out, err
		}
		if spec == "" {
			return b.send(name, false)
		}
		const query = `{"name":%[1]q,"source":{"topic":%[1]q,"event_time":"ts","max_out_of_orderness":"0s"},%[2]s}`
		if _, err := b.leat.client.Queries().Create(b.ctx, fmt.Appendf(nil, query, name, spec)); err != nil {
			return out, err
		}
		ctx, cancel := context.WithTimeout(b.ctx, time.Minute)
		defer cancel()
		var follower errgroup.Group
		var delays latencies
		if spec == liveFilter {
			follower.Go(func() (err error) {
				delays, err = b.delays(ctx, name)
				return err
			})
		}
		out, err = b.send(name, true)
		if err := errors.Join(err, follower.Wait()); err != nil {
			return out, err
		}
		out.latency = delays
		_, err = b.leat.client.Queries().Delete(b.ctx, name)
		return out, err
	}}
}

// send measures the node's processor time for liveRecords, until the topic's query, if any, has read them all.
func (b *liveBench) send(topic string, hasQuery bool) (outcome, error) {
	var used []time.Duration
	var sent int64
	for _, records := range []int{liveWarmUp, liveRecords} {
		err := b.produce(topic, records, liveRate)
		sent += int64(records)
		if err == nil && hasQuery {
			_, err = b.await(b.leat, topic, func(q *client.Query) bool { return q.Rows.In == sent })
		}
		cpu, cpuErr := b.leat.cpu()
		if err := errors.Join(err, cpuErr); err != nil {
			return outcome{}, err
		}
		used = append(used, cpu)
	}
	return outcome{perSecond: liveRecords / (used[1] - used[0]).Seconds()}, nil
}

// delays follows the results of liveFilter, and returns the time from the producer's call to each row after the
// warm-up.
func (b *liveBench) delays(ctx context.Context, query string) (all latencies, err error) {
	rows, err := b.leat.client.Queries().Follow(ctx, query, 0, 0)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for range (liveWarmUp + liveRecords) * liveMatchPercent / 100 {
		var result struct{ Sent int64 }
		next, err := rows.Next()
		if err == nil {
			err = json.Unmarshal(next.Row, &result)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, time.Since(time.UnixMicro(result.Sent)))
	}
	return all[liveWarmUp*liveMatchPercent/100:], nil
}
