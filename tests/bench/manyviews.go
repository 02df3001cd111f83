//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"leat/client"
	"leat/internal/tick"
)

const (
	smallQueries = 1000
	// salesPerSecond is the rate of the single records that they read, and salesTime the length of a round.
	salesPerSecond = 100
	salesTime      = 10 * time.Second
)

// smallQuery returns the spec of a query over the table sales. A third each are totals in SQL, tumbling windows, and
// filters that match nothing.
func smallQuery(i int) []byte {
	const source = `"source":{"topic":"sales","event_time":"at","max_out_of_orderness":"0s"}`
	return fmt.Appendf(nil, [...]string{
		`{"name":"q%d","sql":"SELECT shop, count(*) AS n, sum(amount + %[1]d) AS total FROM sales GROUP BY shop"}`,
		`{"name":"q%d",` + source + `,"group_by":["shop"],"window":{"tumbling":"1h"},"aggregate":{"total":"sum(amount + %[1]d)"}}`,
		`{"name":"q%d",` + source + `,"filter":"amount > 1000 + %[1]d"}`,
	}[i%3], i)
}

// till sends records to the table sales.
type till struct {
	*engineBench
	node  *server
	round time.Duration
	sent  int
}

// openTill creates the table and the queries. It sends a first round, in which they allocate their state.
func (e *engineBench) openTill(node *server, round time.Duration) (*till, error) {
	_, err := node.client.SQL(e.ctx, "CREATE TABLE sales (shop int, amount int, at timestamptz) WITH (event_time = 'at')")
	for i := 0; i < e.scaled(smallQueries) && err == nil; i++ {
		_, err = node.client.Queries().Create(e.ctx, smallQuery(i))
	}
	s := &till{engineBench: e, node: node, round: round}
	if err == nil {
		_, err = s.send()
	}
	return s, err
}

// manyViews measures what a node spends on many small queries that each have a little to do.
func (e *engineBench) manyViews() error {
	dir := filepath.Join(e.data, "many-views")
	defer os.RemoveAll(dir)
	node, err := startLeat(e.ctx, e.binary, dir)
	if err != nil {
		return err
	}
	defer node.kill()
	s, err := e.openTill(node, salesTime)
	if err != nil {
		return err
	}
	var cores, written []float64
	var behind time.Duration
	for range e.rounds {
		began := time.Now()
		before, err1 := node.figure("io", "wchar")
		cpu, err2 := node.cpuOf(func() error {
			lag, err := s.send()
			behind = max(behind, lag)
			return err
		})
		after, err3 := node.figure("io", "wchar")
		if err := errors.Join(err1, err2, err3); err != nil {
			return err
		}
		seconds := time.Since(began).Seconds()
		cores, written = append(cores, cpu.Seconds()/seconds), append(written, float64(after-before)/seconds)
	}
	e.report.add(row{
		what: fmt.Sprintf("%d small queries over %d single records a second", e.scaled(smallQueries), salesPerSecond),
		rate: fmt.Sprintf("%.0f %% of a core", 100*median(cores)),
		against: fmt.Sprintf("%.2f MB written a second, at most %.1f seconds behind", median(written)/1e6,
			behind.Seconds()),
	})
	return nil
}

// send sends records for a round. It returns the greatest lag that it has seen in the status of the first query.
func (s *till) send() (behind time.Duration, _ error) {
	began := time.Now()
	for i := range int(s.round.Seconds() * salesPerSecond) {
		s.sent++
		record := fmt.Appendf(nil, `{"shop":%d,"amount":5,"at":%d}`, s.sent%10, began.UnixMilli()+int64(i))
		if _, err := s.node.client.Produce(s.ctx, "sales", record, client.ProduceOptions{}); err != nil {
			return 0, err
		}
		if i%10 == 0 {
			q, err := s.node.client.Queries().Get(s.ctx, "q0")
			if err != nil {
				return 0, err
			}
			for _, p := range q.Partitions {
				behind = max(behind, time.Duration(p.LagMs)*time.Millisecond)
			}
		}
		if err := tick.Sleep(s.ctx, time.Until(began.Add(time.Duration(i+1)*time.Second/salesPerSecond))); err != nil {
			return 0, err
		}
	}
	return behind, nil
}
