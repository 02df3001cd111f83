//go:build linux

package main

import (
	"fmt"
	"time"
)

const (
	// countingView is the rest of the spec of a view that nothing has to be aligned with.
	countingView = `"group_by":["n"],"aggregate":{"c":"count()"},"emit":"changes","max_state_bytes":1000000`

	comparedTables = `CREATE TABLE IF NOT EXISTS sales (shop int, amount int) WITH (partitions = 4);
		CREATE MATERIALIZED VIEW IF NOT EXISTS shops AS SELECT shop, sum(amount) AS total FROM sales GROUP BY shop`
	comparison = `SELECT (SELECT sum(amount) FROM sales) - (SELECT sum(total) FROM shops)`
)

// momentsBesideRelease measures the latency that moments cost, beside a release that has none.
func (b *bench) momentsBesideRelease() error {
	sides, err := b.bothPrograms()
	if err != nil {
		return err
	}
	if err := b.compareLatencies(sides, "one node", (*engineBench).startAlone); err != nil {
		return err
	}
	return b.compareLatencies(sides, "3 nodes", (*engineBench).startEqualNodes)
}

// startEqualNodes starts three nodes, each of which leads a shard.
func (e *engineBench) startEqualNodes() (stop func(), err error) {
	t, err := (&clusterBench{settings: e.settings}).startTrio("trio", [3]int{1, 1, 1}, func(*trio) {})
	if err != nil {
		return nil, err
	}
	e.leat, e.others = t.nodes[0], t.nodes[1:]
	return t.kill, nil
}

func (b *bench) compareLatencies(sides [2]*engineBench, where string, start func(*engineBench) (func(), error)) error {
	stop, err := b.startSides(sides, start)
	defer stop()
	if err != nil {
		return err
	}
	for _, m := range []struct {
		what    string
		measure func(*engineBench) (outcome, error)
	}{
		{"from produce to the row of a view over 4 partitions", func(e *engineBench) (outcome, error) {
			return e.follow(countingView, 4)
		}},
		{"SELECT of a table and its view after a write", (*engineBench).compareAfterWrites},
	} {
		all, err := alternate(b.rounds, contestant{m.what, func() (outcome, error) { return m.measure(sides[0]) }},
			contestant{m.what + " in " + releaseName, func() (outcome, error) { return m.measure(sides[1]) }})
		if err != nil {
			return err
		}
		b.report.add(rowOf(fmt.Sprintf("beside %s: %s, %s", releaseName, m.what, where), "rows/s", 1, all[0],
			fmt.Sprintf("%s has P50 %s and P99 %s", releaseName, latency(all[1].quantile(0.5)),
				latency(all[1].quantile(0.99)))))
	}
	return nil
}

// compareAfterWrites inserts a row and then compares its table with a view, again and again. It times the comparison.
func (e *engineBench) compareAfterWrites() (out outcome, err error) {
	node := e.leat.client
	if _, err := node.SQL(e.ctx, comparedTables+";"+comparison); err != nil {
		return out, err
	}
	for from := time.Now(); time.Since(from) < e.run; {
		if _, err := node.SQL(e.ctx, fmt.Sprintf("INSERT INTO sales VALUES (%d, 1)", len(out.latency)%10)); err != nil {
			return out, err
		}
		began := time.Now()
		if _, err := node.SQL(e.ctx, comparison); err != nil {
			return out, err
		}
		out.latency = append(out.latency, time.Since(began))
	}
	out.perSecond = float64(len(out.latency)) / e.run.Seconds()
	_, err = node.SQL(e.ctx, "DROP TABLE sales CASCADE")
	return out, err
}
