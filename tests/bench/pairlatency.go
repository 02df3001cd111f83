//go:build linux

package main

import (
	"errors"
	"fmt"
	"time"

	"leat/client"
)

const (
	pairJoin = `"join":{"left":{"topic":"first"},"right":{"topic":"second"},"on":[["id","id"]],"window":{"within":"5m"}},
		"select":{"id":"left.id"}`
	pairFilter = `"source":{"topic":"second"},"filter":"id >= 0","select":{"id":"id"}`

	// pairPause is the time between the two records of a pair, in which the query comes to rest.
	pairPause = 20 * time.Millisecond
)

// toPair measures the time from producing the second record of a pair to its durable row, on quiet topics. The peer is
// a filter that gets the same records.
func (e *engineBench) toPair() error {
	query := func(name, members string) contestant {
		return contestant{name, func() (outcome, error) { return e.followPairs(members) }}
	}
	all, err := alternate(e.rounds, query("a filter", pairFilter),
		query("a join that emits changes", pairJoin+`,"emit":"changes"`), query("a join by append time", pairJoin))
	if err != nil {
		return err
	}
	filter := all[0].quantile(0.5)
	for i, what := range []string{"with emit changes", "by append time"} {
		join := all[1+i]
		e.report.add(rowOf("from the second record to the pair, "+what, "rows/s", 1, join, fmt.Sprintf(
			"%.2f times the P50 of a filter, %s", float64(join.quantile(0.5))/float64(filter), latency(filter))))
	}
	return nil
}

// followPairs produces pairs of records for a new query, each when the row of the pair before has come.
func (e *engineBench) followPairs(members string) (out outcome, err error) {
	const name = "paired"
	node, queries := e.leat.client, e.leat.client.Queries()
	_, err1 := node.CreateTopic(e.ctx, "first", new(partitions))
	_, err2 := node.CreateTopic(e.ctx, "second", new(partitions))
	_, err3 := queries.Create(e.ctx, []byte(`{"name":"`+name+`",`+members+`}`))
	if err := errors.Join(err1, err2, err3); err != nil {
		return out, err
	}
	rows, err := queries.Follow(e.ctx, name, 0, 0)
	if err != nil {
		return out, err
	}
	defer rows.Close()
	for id, from := 0, time.Now().Add(warmUp); time.Since(from) < e.run; id++ {
		record := fmt.Appendf(nil, `{"id":%d}`, id)
		if _, err := node.Produce(e.ctx, "first", record, client.ProduceOptions{}); err != nil {
			return out, err
		}
		time.Sleep(pairPause)
		began := time.Now()
		if _, err = node.Produce(e.ctx, "second", record, client.ProduceOptions{}); err == nil {
			_, err = rows.Next()
		}
		if err != nil {
			return out, err
		}
		if began.After(from) {
			out.latency = append(out.latency, time.Since(began))
		}
	}
	out.perSecond = float64(len(out.latency)) / e.run.Seconds()
	_, err1 = queries.Delete(e.ctx, name)
	_, err2 = node.DeleteTopic(e.ctx, "first")
	_, err3 = node.DeleteTopic(e.ctx, "second")
	return out, errors.Join(err1, err2, err3)
}
