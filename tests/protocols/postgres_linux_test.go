package protocols

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestPostgresSink: a node and Postgres crash in the middle of the work. Then each row is in its table once, and each key
// has its last row.
func TestPostgresSink(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	database, dir, r := testenv.StartPostgres(t), t.TempDir(), testenv.Rand(t)
	setting := "--postgres=warehouse=" + database.Address
	node := start(t, dir, setting)
	c := nodetest.Dial(t, node.URL)
	c.MustPost(t, "/broker/topics", map[string]any{"name": "sales", "partitions": 3})
	c.MustStart(t, []byte(`{"name":"all","source":{"topic":"sales"},"select":{"id":"int(id)","city":"city"},
		"sink":{"postgres":"warehouse","table":"sales"}}`))
	c.MustStart(t, []byte(`{"name":"by_city","source":{"topic":"sales"},"group_by":["city"],"aggregate":{"n":"count()","total":"sum(int(id))"},
		"ttl":"1d","emit":"changes","sink":{"postgres":"warehouse","table":"totals","key":"city"}}`))
	const rounds, each = 6, 5000
	sent := 0
	for round := range rounds {
		var lines []string
		for range each {
			lines = append(lines, fmt.Sprintf(`{"id":%d,"city":"c%d"}`, sent, sent%7))
			sent++
		}
		if _, err := c.ProduceLines(t.Context(), "sales", []byte(strings.Join(lines, "\n")), client.ProduceOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Duration(r.IntN(400)) * time.Millisecond)
		if round%2 == 0 {
			node.Kill()
			node = start(t, dir, setting)
			c = nodetest.Dial(t, node.URL)
		} else {
			database.Crash(t)
			time.Sleep(time.Duration(r.IntN(400)) * time.Millisecond)
			database.Start(t)
		}
	}
	for _, query := range []string{"all", "by_city"} {
		awaitTable(t, c, query, int64(sent))
	}
	want := fmt.Sprintf("%d|%[1]d|%d", sent, sent*(sent-1)/2)
	if got := database.Query(t, "select count(*), count(distinct id), sum(id) from sales"); got != want {
		t.Errorf("the rows are %s, want %s", got, want)
	}
	if got := database.Query(t, "select count(*), sum(n), sum(total) from totals"); got != "7"+strings.TrimPrefix(want, strconv.Itoa(sent)) {
		t.Errorf("the totals are %s, want those of %s", got, want)
	}

	// The rows of a new spec follow those of the old one.
	if _, err := c.Queries().AllowingLoss().Rebuild(t.Context(), "all", []byte(`{"name":"all","source":{"topic":"sales"},"filter":"int(id) % 2 == 0",
		"select":{"id":"int(id)","city":"city"},"sink":{"postgres":"warehouse","table":"sales"}}`)); err != nil {
		t.Fatal(err)
	}
	node.Kill()
	node = start(t, dir, setting)
	c = nodetest.Dial(t, node.URL)
	testenv.Succeeds(t, "the rebuild is complete", func() error {
		q, err := c.Queries().Get(t.Context(), "all")
		if err == nil && (q.ResultsFrom != int64(sent) || len(q.Sinks) != 1 || q.Sinks[0].Written != int64(sent+sent/2)) {
			err = fmt.Errorf("results from %d, sinks %+v", q.ResultsFrom, q.Sinks)
		}
		return err
	})
	times := "select count(*), min(n), max(n) from (select id % 2 as odd, count(*) as n from sales group by id) ids group by odd order by odd"
	if got, want := database.Query(t, times), fmt.Sprintf("%d|2|2\n%[1]d|1|1", sent/2); got != want {
		t.Errorf("after the rebuild even and odd rows are there\n%s, want\n%s", got, want)
	}
}

// awaitTable waits until a query has worked on that many records, and its table has all rows.
func awaitTable(t *testing.T, c *nodetest.Client, query string, records int64) {
	t.Helper()
	var last client.Query
	testenv.Succeeds(t, "the sink of "+query+" has all rows", func() (err error) {
		last, err = c.Queries().Get(t.Context(), query)
		if err == nil && (last.Rows.In != records || last.Lag() > 0 || len(last.Sinks) != 1 || last.Sinks[0].Written != last.Rows.Out) {
			err = fmt.Errorf("rows %+v, sinks %+v", last.Rows, last.Sinks)
		}
		return err
	})
	if s := last.Sinks[0]; s.Kind != "postgres" || !strings.HasPrefix(s.Name, "warehouse/") || s.Skipped != 0 || s.Error != "" {
		t.Errorf("the status has %+v", s)
	}
}
