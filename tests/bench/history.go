//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"leat/client"
)

const (
	// historyRows is the length of the history, with a row for each second from historyStartMs on.
	historyRows    = 2_000_000
	historyStartMs = 1_767_225_600_000
	// Every lateEvery-th row is late by up to the whole history before it.
	lateEvery = 1000
)

// history is a node with a long table of events, and a view of its minutes.
type history struct {
	*engineBench
	node *server
	rows int
}

// longHistory measures how much of a long history a request for its last hundredth reads, and the cost of scanning a
// table with a key.
func (e *engineBench) longHistory() error {
	dir := filepath.Join(e.data, "history")
	defer os.RemoveAll(dir)
	node, err := startLeat(e.ctx, e.binary, dir)
	if err != nil {
		return err
	}
	defer node.kill()
	h := &history{engineBench: e, node: node, rows: e.scaled(historyRows)}
	tableBytes, viewBytes, err := h.fill()
	if err != nil {
		return err
	}
	sinceMs := (historyStartMs + 1000*int64(h.rows-h.rows/100)) / 60_000 * 60_000
	since := time.UnixMilli(sinceMs).UTC().Format("2006-01-02T15:04:05.000000Z")
	for _, r := range []struct {
		what    string
		whole   int64
		request func() error
	}{
		{"SELECT by event time", tableBytes, h.sql("SELECT count(*) FROM events WHERE at >= '" + since + "'")},
		{"SELECT of the newest 10 rows", tableBytes, h.sql("SELECT * FROM events ORDER BY at DESC LIMIT 10")},
		{"SELECT by window_start", viewBytes, h.sql("SELECT sum(total) FROM minutes WHERE window_start >= '" + since + "'")},
		{"GET …/view of one window", viewBytes, h.view(url.Values{"window_start": {fmt.Sprint(sinceMs)}})},
		{"GET …/view by window_start", viewBytes,
			h.view(url.Values{"order": {"-window_start"}, "filter": {`window_start >= "` + since + `"`}, "format": {"ndjson"}})},
	} {
		read, cpu, err := h.measure(r.request)
		if err != nil {
			return fmt.Errorf("%s: %w", r.what, err)
		}
		e.report.add(row{
			what: "last hundredth of a history: " + r.what, rate: fmt.Sprintf("%.1f %% of the bytes", 100*read/float64(r.whole)),
			against: fmt.Sprintf("%.2f processor seconds, of %s", cpu, megabytes(r.whole)),
		})
	}
	return h.scanByKey()
}

// fill writes the table, and waits for the view. It returns the sizes of both. Each device is active for an hour, so
// the view has ever new keys.
func (h *history) fill() (tableBytes, viewBytes int64, _ error) {
	const columns = "id bigint, at timestamptz, device text, value int"
	const options = "event_time = 'at', max_out_of_orderness = '0s', partitions = 2"
	err := h.sql("CREATE TABLE events (" + columns + ") WITH (" + options + ")")()
	var body []byte
	for i := 0; i < h.rows && err == nil; i++ {
		at := i
		if i%lateEvery == lateEvery-1 {
			at = i * 7919 % lateEvery * (i / lateEvery)
		}
		body = fmt.Appendf(body, `{"id":%d,"at":%d,"device":"d-%d-%d","value":%d,"note":"%030d"}`+"\n",
			i, historyStartMs+1000*int64(at), i/3600, i%30, i%97, i)
		if i%batch == batch-1 || i == h.rows-1 {
			_, err = h.node.client.ProduceLines(h.ctx, "events", body, client.ProduceOptions{Partition: new(i / batch % 2)})
			tableBytes, body = tableBytes+int64(len(body)), body[:0]
		}
	}
	if err == nil {
		err = h.sql("CREATE MATERIALIZED VIEW minutes AS SELECT device, window_start, sum(value) AS total " +
			"FROM tumble(events, at, INTERVAL '1 minute') GROUP BY 1, 2")()
	}
	if err != nil {
		return 0, 0, err
	}
	q, err := h.await(h.node, "minutes", func(q *client.Query) bool { return q.Rows.In == int64(h.rows) })
	return tableBytes, q.ResultsBytes, err
}

func (h *history) sql(statement string) func() error {
	return func() error {
		_, err := h.node.client.SQL(h.ctx, statement)
		return err
	}
}

func (h *history) view(parameters url.Values) func() error {
	return func() error {
		for { // each call waits for a while until the view has been built
			_, err := h.node.client.Call(h.ctx,
				client.Request{Method: http.MethodGet, Path: "/queries/minutes/view", Query: parameters})
			if refusal, _ := errors.AsType[*client.Error](err); refusal == nil || refusal.Code != "view_behind" {
				return err
			}
		}
	}
}

// measure returns the bytes that the node reads for a request, and its processor seconds, from the second time on. The
// bytes are those of the second time, because later ones may come from a cache.
func (h *history) measure(request func() error) (read, cpu float64, _ error) {
	if err := request(); err != nil {
		return 0, 0, err
	}
	if _, err := h.node.awaitQuiet(h.ctx); err != nil {
		return 0, 0, err
	}
	var times []float64
	for round := range h.rounds {
		before, err1 := h.node.readBytes()
		took, err2 := h.node.cpuOf(request)
		after, err3 := h.node.readBytes()
		if err := errors.Join(err1, err2, err3); err != nil {
			return 0, 0, err
		}
		if round == 0 {
			read = float64(after - before)
		}
		times = append(times, took.Seconds())
	}
	return read, median(times), nil
}

// scanByKey compares a scan of the table with a scan of the same records as a table with a key.
func (h *history) scanByKey() error {
	const columns, statement = "(id bigint%s, device text, value int)", "SELECT device, sum(value) FROM %s GROUP BY 1"
	err := cmp.Or(
		h.sql("CREATE TABLE keyed "+fmt.Sprintf(columns, " PRIMARY KEY")+" WITH (topic = 'events')")(),
		h.sql("CREATE TABLE plain "+fmt.Sprintf(columns, "")+" WITH (topic = 'events')")())
	if err != nil {
		return err
	}
	_, keyed, err1 := h.measure(h.sql(fmt.Sprintf(statement, "keyed")))
	_, plain, err2 := h.measure(h.sql(fmt.Sprintf(statement, "plain")))
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	h.report.add(row{
		what: "SELECT that groups a table with a key", rate: fmt.Sprintf("%.2f processor seconds", keyed),
		against: fmt.Sprintf("%.2f times that of a table without a key", keyed/plain),
	})
	return nil
}
