//go:build linux

package main

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"leat/client"
	"leat/codecs/avrocodec"
	"leat/examples/nexmark"
	"leat/examples/tpch"
)

// Queries in SQL beside the specs for the same questions.

// sqlPair is a question in both languages. Each function runs its query to completion.
type sqlPair struct {
	name      string
	spec, sql func() (queryCost, error)
}

// sqlSpeed is the speed of a query in SQL as a share of that of the spec.
type sqlSpeed struct {
	name             string
	inTime, inCycles float64 // by the clock, and by processor time
}

// compareSQL reports each question, and their geometric mean. The languages take turns in going first.
func (e *engineBench) compareSQL(suite string, pairs []sqlPair) error {
	var speeds []sqlSpeed
	for i, p := range pairs {
		var costs [2][]queryCost
		for run := range 2 * e.rounds {
			side := (i + run + run/2) % 2
			cost, err := [2]func() (queryCost, error){p.spec, p.sql}[side]()
			if err != nil {
				return fmt.Errorf("measure %s: %w", p.name, err)
			}
			costs[side] = append(costs[side], cost)
		}
		spec, sql := medianCost(costs[0]...), medianCost(costs[1]...)
		s := sqlSpeed{p.name, spec.took.Seconds() / sql.took.Seconds(), spec.cpu.Seconds() / sql.cpu.Seconds()}
		speeds = append(speeds, s)
		e.report.add(row{what: suite + " " + p.name + " in SQL", rate: latency(sql.took), detail: true,
			against: fmt.Sprintf("%.2f of the spec, %.2f by processor time; %s of state, and %s for the spec", s.inTime,
				s.inCycles, megabytes(sql.state), megabytes(spec.state))})
	}
	if len(speeds) > 0 {
		e.report.add(row{what: suite + " in SQL, all cores", against: sqlSummary(speeds)})
	}
	return nil
}

func sqlSummary(speeds []sqlSpeed) string {
	inTime, inCycles, lowest := 1.0, 1.0, speeds[0]
	for _, s := range speeds {
		inTime, inCycles = inTime*s.inTime, inCycles*s.inCycles
		if s.inTime < lowest.inTime {
			lowest = s
		}
	}
	root := 1 / float64(len(speeds))
	return fmt.Sprintf("%.2f of the specs in the geometric mean of %d queries, at least %.2f (%s); %.2f by processor time",
		math.Pow(inTime, root), len(speeds), lowest.inTime, lowest.name, math.Pow(inCycles, root))
}

// nexmarkInSQL measures the queries that the flag -queries selects.
func (e *engineBench) nexmarkInSQL() error {
	return e.withNexmarkNode(func(n *nexmarkBench) error {
		pairs, err := n.nexmarkPairs()
		if err != nil {
			return err
		}
		return n.compareSQL("Nexmark", pairs)
	})
}

// nexmarkPairs fills the node with half as many events as beside Flink, and returns the queries that the flag -queries
// selects.
func (n *nexmarkBench) nexmarkPairs() (pairs []sqlPair, err error) {
	specs, err := nexmarkSpecs(n.queries)
	if err != nil {
		return nil, err
	}
	n.scale /= 2
	if _, err := n.writeSideInput(); err != nil {
		return nil, err
	}
	run := func(s nexmark.Spec) func() (queryCost, error) {
		return func() (queryCost, error) { return n.runLeat(s, &n.eventsOf(s).whole, hasRows) }
	}
	for _, s := range specs {
		pairs = append(pairs, sqlPair{s.Name, run(s), run(s.InSQL())})
	}
	return pairs, n.writeEvents(specs)
}

func hasRows(q *client.Query) error {
	if q.Rows.Out == 0 {
		return fmt.Errorf("query %s has no results: %+v", q.Name, q.Rows)
	}
	return nil
}

// tpchScale gives about 140,000 lines of orders.
const tpchScale = 35

// tpchInSQL measures how long the queries that the flag -queries selects take for their first answer.
func (e *engineBench) tpchInSQL() error {
	dir := filepath.Join(e.data, "tpch")
	defer os.RemoveAll(dir)
	node, err := startLeat(e.ctx, e.binary, dir)
	if err != nil {
		return err
	}
	defer node.kill()
	pairs, err := e.tpchPairs(node, dir)
	if err != nil {
		return err
	}
	return e.compareSQL("TPC-H", pairs)
}

// tpchPairs fills a node whose data is in dir, and returns the queries that the flag -queries selects.
func (e *engineBench) tpchPairs(node *server, dir string) (pairs []sqlPair, err error) {
	rows := tpch.NewGenerator(1, e.scaled(tpchScale))
	for _, t := range tpch.Tables() {
		if err := e.fillTPCH(node, t, rows.Load(t)); err != nil {
			return nil, fmt.Errorf("fill the table %s: %w", t.Name, err)
		}
	}
	syscall.Sync() // otherwise the first queries would share the disk with these records
	run := func(q tpch.Query) func() (queryCost, error) {
		return func() (queryCost, error) {
			bounded := bytes.ReplaceAll(q.JSON, []byte(`"topic": `), []byte(`"until": "end", "topic": `))
			cost, status, err := e.costOf(node, dir, q.Name, bounded)
			if err == nil && (status.Rows.Used == 0 || status.Rows.Dead > 0) { // an answer may be empty by chance
				err = fmt.Errorf("query %s has used no rows, or has dead letters: %+v", q.Name, status.Rows)
			}
			if err == nil {
				_, err = node.client.Queries().Delete(e.ctx, q.Name)
			}
			return cost, err
		}
	}
	for question := 1; question <= tpch.Questions; question++ {
		name, sql := fmt.Sprint("q", question), tpch.SQL(question)
		if folder := os.Getenv(tpch.PublishedVariable); folder != "" {
			if sql, _, err = tpch.Published(folder, question); err != nil {
				return nil, err
			}
		}
		if e.queries == "" || slices.Contains(strings.Split(e.queries, ","), name) {
			pairs = append(pairs, sqlPair{name, run(tpch.Spec(question)), run(sql)})
		}
	}
	return pairs, nil
}

// fillTPCH creates the topic of a table, with its rows in Avro.
func (e *engineBench) fillTPCH(node *server, t tpch.Table, rows []tpch.Change) error {
	schema, err := avrocodec.ParseSchema(t.Schema(), nil)
	if err != nil {
		return err
	}
	if _, err := node.client.CreateTopic(e.ctx, t.Name, new(runtime.NumCPU())); err != nil {
		return err
	}
	if _, err := node.client.Schemas().Register(e.ctx, t.Name+"-value", client.Definition{Text: t.Schema()}); err != nil {
		return err
	}
	encoder := avrocodec.NewEncoder(schema)
	for chunk := range slices.Chunk(rows, 2000) {
		records := make([]client.Record, len(chunk))
		for i, c := range chunk {
			if records[i].Value, err = encoder.AppendJSON(nil, []byte(t.JSON(c.Row))); err != nil {
				return err
			}
		}
		if _, err := node.client.ProduceRecords(e.ctx, t.Name, records, client.ProduceOptions{}); err != nil {
			return err
		}
	}
	return nil
}
