//go:build linux

package main

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"leat/client"
)

const (
	// The table has about wideRows * wideRowBytes bytes, and the node a sixth of that as its --max-state-bytes.
	wideRows     = 800_000
	wideRowBytes = 500
	memoryShare  = 6
	// A node has finished when it writes less than quietBytes in quietTime. Views are written every five seconds.
	quietBytes = 1 << 20
	quietTime  = 6 * time.Second
)

// wideMemory returns the arguments of a node whose memory is too small for the table.
func (o *options) wideMemory() []string {
	return []string{"--max-state-bytes", strconv.Itoa(o.scaled(wideRows * wideRowBytes / memoryShare))}
}

// writtenRow returns the row for the bytes that a node has written for a table.
func writtenRow(what string, written, table int64) row {
	return row{
		what: "bytes written for a byte of the table: " + what, rate: fmt.Sprintf("%.1f", float64(written)/float64(table)),
		against: fmt.Sprintf("%d MB for a table of %d MB", written/1e6, table/1e6),
	}
}

// writtenBy returns the bytes that a node writes for some work, which leads to a number of results of the query "all".
// That includes the view, and what the node goes on writing in the background.
func writtenBy(ctx context.Context, node *server, results int, work func() error) (int64, error) {
	before, err := node.writtenBytes()
	if err != nil {
		return 0, err
	}
	if err := work(); err != nil {
		return 0, err
	}
	queries := node.client.Queries()
	err = retry(ctx, shopPatience, 100*time.Millisecond, func() error {
		q, err := queries.Get(ctx, "all")
		if err == nil && q.Rows.Out != int64(results) {
			return fmt.Errorf("the query has written %d of %d rows: %v", q.Rows.Out, results, q.Error)
		}
		if err == nil {
			_, err = queries.ViewInOrder(ctx, "all", client.ViewOrder{Limit: 1})
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	after, err := node.awaitQuiet(ctx)
	return after - before, err
}

// awaitQuiet waits until the process has nearly stopped writing, and returns the bytes that it has written.
func (s *server) awaitQuiet(ctx context.Context) (written int64, err error) {
	last := int64(-quietBytes)
	err = until(ctx, quietTime, func() (quiet bool, err error) {
		written, err = s.writtenBytes()
		quiet, last = written-last < quietBytes, written
		return quiet, err
	})
	return written, err
}

// writtenByTimeFilter measures a query that passes all rows of a table through a filter with now(). The table is in its
// topic before the measurement begins.
func (e *engineBench) writtenByTimeFilter() error {
	dir := filepath.Join(e.data, "written")
	defer os.RemoveAll(dir)
	node, err := startLeat(e.ctx, e.binary, dir, e.wideMemory()...)
	if err != nil {
		return err
	}
	defer node.kill()
	rows := e.scaled(wideRows)
	size, err := produceWideRows(e.ctx, node.client, rows)
	if err != nil {
		return err
	}
	written, err := writtenBy(e.ctx, node, rows, func() error {
		_, err := node.client.Queries().Create(e.ctx, []byte(`{"name":"all",
			"source":{"topic":"orders","table":{"key":"id"}},"filter":"at > now() - duration('24h')"}`))
		return err
	})
	if err == nil {
		e.report.add(writtenRow("a filter with `now()`", written, size))
	}
	return err
}

// produceWideRows fills the topic orders and returns the size of its rows. Their keys and times are in no order.
func produceWideRows(ctx context.Context, c *client.Client, rows int) (size int64, err error) {
	if _, err := c.CreateTopic(ctx, "orders", new(1)); err != nil {
		return 0, err
	}
	random, now := rand.New(rand.NewPCG(1, 2)), time.Now()
	var body []byte
	for i := 0; i < rows && err == nil; i++ {
		body = append(appendWideRow(body, i, now.UnixMilli()-random.Int64N(time.Hour.Milliseconds()), random), '\n')
		if len(body) >= 1<<20 || i == rows-1 {
			_, err = c.ProduceLines(ctx, "orders", body, client.ProduceOptions{})
			size, body = size+int64(len(body)), body[:0]
		}
	}
	return size, err
}

// appendWideRow appends the JSON of the row with an index. Its note is random.
func appendWideRow(to []byte, i int, atMs int64, random *rand.Rand) []byte {
	const otherBytes = 76 // of a row besides its note
	var note []byte
	for base64.RawURLEncoding.EncodedLen(len(note)) < wideRowBytes-otherBytes {
		note = binary.LittleEndian.AppendUint16(note, uint16(random.Uint32()))
	}
	return fmt.Appendf(to, `{"id":%d,"customer":%d,"status":"open","at":%d,"note":"%s"}`, scattered(i), i%1000, atMs,
		base64.RawURLEncoding.EncodeToString(note))
}

// writtenByTransaction measures one transaction that fills a table, and then its truncation, under a query that has all
// rows of the table.
func (s *sourceBench) writtenByTransaction() error {
	if err := s.follow("shop"); err != nil {
		return err
	}
	_, err := s.node.client.Queries().Create(s.ctx,
		[]byte(`{"name":"all","source":{"topic":"shop.orders","table":true},"filter":"status == 'open'"}`))
	if err != nil {
		return err
	}
	const hashes = 13 // of 32 characters in a note
	rows, size := s.scaled(wideRows), int64(0)
	inserted, err := writtenBy(s.ctx, s.node, rows, func() error {
		return errors.Join(s.db.exec(fmt.Sprintf(`insert into orders select i, i %% 1000, 'open', i %% 10000 / 100.0, now(),
			(select string_agg(md5(i || '.' || n), '') from generate_series(1, %d) n) from generate_series(1, %d) i`,
			hashes, rows)), s.db.QueryRow(s.ctx, "select pg_table_size('orders')").Scan(&size))
	})
	if err != nil {
		return err
	}
	s.report.add(writtenRow("a transaction of Postgres", inserted, size))
	truncated, err := writtenBy(s.ctx, s.node, 2*rows, func() error { return s.db.exec("truncate orders") })
	if err == nil {
		s.report.add(writtenRow("its `TRUNCATE`", truncated, size))
	}
	return err
}
