package api

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"testing"

	"leat/internal/memory"
	"leat/internal/testenv"
)

// scarceServer starts a server whose pools have about 1 MiB each. They have to be empty when the test ends.
func scarceServer(t *testing.T) *testServer {
	budget := memory.NewBudget(128 << 20)
	budget.Pool(memory.Keys).Add(budget.Total())
	s := withTopic(t, func(c *Config) { c.Memory, c.Limits.CallTimeout = budget, patience })
	t.Cleanup(func() {
		testenv.Eventually(t, "the pools are empty", func() bool {
			return budget.Pool(memory.Requests).Used() == 0 && budget.Pool(memory.Responses).Used() == 0
		})
	})
	return s
}

// TestBurstsWaitForMemory sends concurrent bodies of all kinds, each of which is larger than the pool.
func TestBurstsWaitForMemory(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := scarceServer(t)
	lines := bytes.Repeat([]byte(`{"value":"`+strings.Repeat("v", 1000)+"\"}\n"), 5000)
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, _ = z.Write(lines)
	_ = z.Close()
	var clients sync.WaitGroup
	for range 5 {
		for name, c := range map[string]struct {
			query, encoding string
			body            io.Reader
		}{
			"plain":      {"", "identity", bytes.NewReader(lines)},
			"chunked":    {"", "identity", io.MultiReader(bytes.NewReader(lines))},
			"envelopes":  {"?envelope=1", "identity", bytes.NewReader(lines)},
			"compressed": {"", "gzip", bytes.NewReader(packed.Bytes())},
			"file":       {"?file=a.ndjson.gz", "identity", bytes.NewReader(packed.Bytes())},
		} {
			clients.Go(func() {
				a := s.do("POST", "/broker/topics/t/produce-ndjson"+c.query, c.body, "Content-Encoding: "+c.encoding)
				if !strings.Contains(a.body, `"count":5000`) {
					t.Errorf("%s: %s", name, a.body)
				}
			})
		}
	}
	clients.Wait()
}

// TestScarceReads: responses are shorter, but every record arrives, even one that is larger than the pool.
func TestScarceReads(t *testing.T) {
	t.Parallel()
	const records = 3
	s := scarceServer(t)
	value := strings.Repeat("\x01", 300_000) // six times that in JSON
	for range records {
		s.want(200, "", "POST", "/broker/topics/t/produce?partition=0", value)
	}
	for offset := range records {
		for _, path := range []string{fmt.Sprint("/broker/consume/t/g/0?offset=", offset), "/broker/queue/t/workers"} {
			var got consumed
			err := json.Unmarshal([]byte(s.do("GET", path, http.NoBody).body), &got)
			if err != nil || got.Count != 1 || got.Messages[0].Offset != offset || got.Messages[0].Value != value ||
				got.Truncated != strings.Contains(path, "consume") {
				t.Fatalf("%s: %d messages, truncated %t, %v", path, got.Count, got.Truncated, err)
			}
		}
	}
	s.want(200, "", "POST", "/kv/app/large", strings.Repeat("v", 1<<20))
	s.want(200, "", "GET", "/kv/app/large", "")
}

// TestIdleConnectionsKeepNoResponse measures the heap, so it is not parallel.
func TestIdleConnectionsKeepNoResponse(t *testing.T) {
	const connections, size = 30, 900_000
	s := withTopic(t, nil)
	s.want(200, "", "POST", "/broker/topics/t/produce?partition=0", strings.Repeat("v", size))
	before := liveHeap()
	for range connections {
		_, response := s.slowReader("/broker/consume/t/g/0")
		if n, err := io.Copy(io.Discard, response.Body); err != nil || n < size {
			t.Fatal(n, err)
		}
	}
	if held := liveHeap() - before; held > connections*size/4 {
		t.Errorf("each idle connection holds %d bytes", held/connections)
	}
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // of pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
