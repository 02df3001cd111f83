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

// restTime is how long the node of quietViews gets to come to rest, and then how long it is measured.
const restTime = 20 * time.Second

// quietQuery returns the spec of a query by append time. A quarter each are short windows, joins, filters, and windows
// over the results of these filters.
func quietQuery(i int) []byte {
	const count = `"window":{"tumbling":"1s"},"aggregate":{"n":"count()"}`
	return fmt.Appendf(nil, `{"name":"q%d",%s}`, i, [...]string{
		`"source":{"topic":"clicks"},` + count,
		`"join":{"left":{"topic":"clicks"},"right":{"topic":"clicks"},"on":[["id","id"]],"window":{"within":"1s"}}`,
		`"source":{"topic":"clicks"},"filter":"id > 0"`,
		fmt.Sprintf(`"source":{"query":"q%d"},%s`, i-1, count),
	}[i%4])
}

// quietViews measures what a node spends on many queries that have read a record, and have nothing pending.
func (e *engineBench) quietViews() error {
	dir := filepath.Join(e.data, "quiet-views")
	defer os.RemoveAll(dir)
	node, err := startLeat(e.ctx, e.binary, dir)
	if err != nil {
		return err
	}
	defer node.kill()
	_, err = node.client.Produce(e.ctx, "clicks", []byte(`{"id":1}`), client.ProduceOptions{})
	for i := 0; i < e.scaled(smallQueries) && err == nil; i++ {
		_, err = node.client.Queries().Create(e.ctx, quietQuery(i))
	}
	if err != nil {
		return err
	}
	wait := func() error { return tick.Sleep(e.ctx, restTime) }
	err1 := wait()
	before, err2 := node.writtenBytes()
	cpu, err3 := node.cpuOf(wait)
	after, err4 := node.writtenBytes()
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return err
	}
	e.report.add(row{
		what:    fmt.Sprintf("%d queries by append time with nothing pending", e.scaled(smallQueries)),
		rate:    fmt.Sprintf("%.0f %% of a core", 100*cpu.Seconds()/restTime.Seconds()),
		against: fmt.Sprintf("%d bytes written in %v", after-before, restTime),
	})
	return nil
}
