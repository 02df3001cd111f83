package torture

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"leat/internal/testenv"
)

// TestResultsMakeRoom: a query puts out more than a disk holds, into a KV namespace. The rows
// that the namespace has taken make room, no write is refused, and every row is taken.
func TestResultsMakeRoom(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const size, batches, rows = 256 << 20, 170, 1000
	disk := mountDisk(t, size)
	n := start(t, disk)
	c := dial(t, n.url)
	c.must(t, http.MethodPost, "/broker/topics", nil, `{"name":"events","partitions":1}`)
	c.must(t, http.MethodPost, "/broker/retention", nil, `{"topic":"events","max_bytes":2000000}`)
	ask(t, c, "copy", `"source":{"topic":"events"},"sink":{"kv":"last","key":"k"}`)
	batch := strings.Repeat(`{"k":"k","text":"`+strings.Repeat("x", 1000)+"\"}\n", rows)
	var status struct {
		Results int64 `json:"results_bytes"`
		Sinks   []struct {
			Written int64 `json:"written"`
		} `json:"sinks"`
	}
	written := func(n int64) func() error {
		return func() error {
			if err := c.call(t.Context(), http.MethodGet, "/queries/copy", nil, "").read(&status); err != nil {
				return err
			}
			return not(len(status.Sinks) == 1 && status.Sinks[0].Written >= n, "rows are to be written")
		}
	}
	for i := range int64(batches) {
		testenv.Succeeds(t, "the disk has room", func() error { return not(free(t, disk) > size/5, "almost full") })
		c.must(t, http.MethodPost, "/broker/topics/events/produce-ndjson", nil, batch)
		testenv.Succeeds(t, "the query keeps up", written(i*rows))
	}
	testenv.Succeeds(t, "all rows are written", written(batches*rows))
	if status.Results > size*2/3 {
		t.Errorf("the results take %d bytes", status.Results)
	}
	var page struct {
		Skipped int64 `json:"skipped"`
	}
	if err := c.must(t, http.MethodGet, "/queries/copy/results", url.Values{"limit": {"1"}}, "").read(&page); err != nil || page.Skipped == 0 {
		t.Errorf("%d rows are skipped, %v", page.Skipped, err)
	}
}
