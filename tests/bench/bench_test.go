//go:build linux

package main

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"leat/client"
)

func TestQuantile(t *testing.T) {
	t.Parallel()
	l := latencies{4, 2, 1, 3}
	for q, want := range map[float64]time.Duration{0: 1, 0.5: 3, 0.99: 4, 1: 4} {
		if got := l.quantile(q); got != want {
			t.Errorf("quantile %v: %v, want %v", q, got, want)
		}
	}
	if got := latencies(nil).quantile(0.5); got != 0 {
		t.Errorf("quantile of nothing: %v", got)
	}
}

func TestLoad(t *testing.T) {
	t.Parallel()
	const large = 100_000
	long := strings.Repeat("y", large)
	for _, c := range []struct {
		name, body, contains, failure string
		status                        int
	}{
		{name: "small", body: `{"durable":true}`, contains: `"durable":true`, status: 200},
		{name: "large", body: long, status: 200},
		{name: "refused", body: "no", status: 503, failure: "503 Service Unavailable"},
		{name: "not durable", body: `{"durable":false}`, contains: `"durable":true`, status: 200, failure: `lacks "durable":true`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				// The last request of a connection may be cut off.
				if n, err := io.Copy(io.Discard, r.Body); r.ContentLength != large || err == nil && n != large {
					t.Errorf("a body of %d bytes arrived: %v", n, err)
				}
				w.Header().Set("Content-Length", strconv.Itoa(len(c.body)))
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, c.body)
			}))
			defer server.Close()
			l := load{
				addresses: []string{server.Listener.Addr().String()}, connections: 3, run: 100 * time.Millisecond,
				requests: [][]byte{post("/a", []byte(long)), post("/b", []byte(long))},
			}
			l.protocol = httpAnswers{}
			if c.contains != "" {
				l.protocol = httpAnswers{contains: []byte(c.contains)}
			}
			out, err := l.do()
			for err != nil && strings.Contains(err.Error(), "no answer within") && l.run < time.Minute {
				l.run *= 2 // the machine is busy
				out, err = l.do()
			}
			switch {
			case c.failure == "" && (err != nil || len(out.latency) == 0 || out.perSecond == 0):
				t.Errorf("%d answers, %v", len(out.latency), err)
			case c.failure != "" && (err == nil || !strings.Contains(err.Error(), c.failure)):
				t.Errorf("got %v, want %q", err, c.failure)
			}
		})
	}
}

func TestLoadNoticesThatAServerGoesAway(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		c, err := listener.Accept()
		if err == nil {
			_ = c.Close()
		}
		_ = listener.Close()
	}()
	l := load{addresses: []string{listener.Addr().String()}, connections: 1, requests: [][]byte{get("/")}, protocol: httpAnswers{}, run: time.Minute}
	if out, err := l.do(); err == nil {
		t.Errorf("%d answers and no error", len(out.latency))
	}
}

func TestLoadNoticesSilence(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	l := load{addresses: []string{listener.Addr().String()}, connections: 1, requests: [][]byte{get("/")}, protocol: httpAnswers{}, run: 60 * time.Millisecond}
	if _, err := l.do(); err == nil || !strings.Contains(err.Error(), "no answer") {
		t.Errorf("got %v", err)
	}
}

func TestRedisAnswers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		buf  string
		size int
		good bool
	}{
		{"$3\r\nabc\r\n", 9, true}, {"$3\r\nab", 9, true}, {"$3", 0, true}, {"-ERR no\r\n", 9, false},
	} {
		n, err := redisAnswers{}.size([]byte(c.buf))
		if n != c.size || err != nil {
			t.Errorf("%q: %d, %v", c.buf, n, err)
		}
		if err := (redisAnswers{}).check([]byte(c.buf)); (err == nil) != c.good {
			t.Errorf("%q: %v", c.buf, err)
		}
	}
	if got := string(redisCommand("GET", "key")); got != "*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n" {
		t.Errorf("%q", got)
	}
}

func TestSyncLoop(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	out, err := syncLoop(dir, 100, 20*time.Millisecond)
	if err != nil || len(out.latency) == 0 {
		t.Errorf("%d syncs, %v", len(out.latency), err)
	}
	if n, err := diskBytes(dir); n != 0 || err != nil {
		t.Errorf("%d bytes are left, %v", n, err)
	}
}

func TestCompare(t *testing.T) {
	t.Parallel()
	made := func(rate float64, d time.Duration) outcome {
		o := outcome{perSecond: rate}
		o.latency = append(o.latency, d)
		return o
	}
	turns := 0
	rates := []float64{10, 40, 20}
	all, err := alternate(3,
		contestant{"a", func() (outcome, error) { turns++; return made(rates[turns/2%3], 4), nil }},
		contestant{"b", func() (outcome, error) { turns++; return made(20, 8), nil }})
	if err != nil || turns != 6 {
		t.Fatalf("%d turns, %v", turns, err)
	}
	if got := all[0].ratio(all[1]); got != 1 {
		t.Errorf("ratio %v", got)
	}
	if got := all[1].slower(all[0], all[0]); got != 1 {
		t.Errorf("slower %v", got)
	}
	if got := all[0].perSecond(); got != 20 {
		t.Errorf("per second %v", got)
	}
}

func TestTable(t *testing.T) {
	t.Parallel()
	r := row{"a thing", amount(123456) + " req/s", 1500 * time.Microsecond, 250 * time.Microsecond, "0.5 of b", false}
	const want = "| a thing | 123 k req/s | 1.50 ms | 250 µs | 0.5 of b |\n"
	if r.String() != want {
		t.Errorf("%q", r)
	}
}

func TestJobLines(t *testing.T) {
	t.Parallel()
	got := jobLines([]byte("goos: linux\nBenchmarkJob/tumbling \t 2\t 5 ns/op\t 1.250 Mevents/s\t 7 B/op\nBenchmarkJob/filter  2  5 ns/op  3.5 Mevents/s\nPASS\n"), "BenchmarkJob", "Mevents/s")
	if !slices.Equal(got, []jobLine{{"tumbling", 1.25e6}, {"filter", 3.5e6}}) {
		t.Errorf("%v", got)
	}
}

// TestOneCore: what is started there has one processor, and only that.
func TestOneCore(t *testing.T) {
	t.Parallel()
	count := func() (n string) {
		text, err := exec.Command("nproc").Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(text))
	}
	before := count()
	err := onCore(runtime.NumCPU()-1, func() error {
		if n := count(); n != "1" {
			t.Errorf("%s processors", n)
		}
		return nil
	})
	if after := count(); err != nil || after != before {
		t.Errorf("%s processors afterwards, not %s, %v", after, before, err)
	}
}

func TestQueryDone(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][2]bool{ // without and with a sink
		`{"state":"running","rows":{"in":1,"out":1},"sinks":[{"written":1}]}`:   {false, false},
		`{"state":"completed","rows":{"in":1,"out":1}}`:                         {true, false},
		`{"state":"completed","rows":{"in":2,"out":2},"sinks":[{"written":1}]}`: {true, false},
		`{"state":"completed","rows":{"in":2,"out":2},"sinks":[{"written":2}]}`: {true, true},
	} {
		var q client.Query
		if err := json.Unmarshal([]byte(text), &q); err != nil {
			t.Fatal(err)
		}
		if got := [2]bool{done(&q, ""), done(&q, "topic")}; got != want {
			t.Errorf("%s: %v", text, got)
		}
	}
}

func TestChild(t *testing.T) {
	t.Parallel()
	s, err := start(context.Background(), "ready ", "/bin/sh", "-c", "echo ready 127.0.0.1:9; exec sleep 60")
	if err != nil {
		t.Fatal(err)
	}
	if s.address != "127.0.0.1:9" {
		t.Errorf("address %q", s.address)
	}
	if n, err := s.residentBytes(); n <= 0 || err != nil {
		t.Errorf("%d bytes, %v", n, err)
	}
	if _, err := s.cpu(); err != nil {
		t.Error(err)
	}
	s.kill()
	if s.cmd.ProcessState == nil {
		t.Error("the child was not waited for")
	}
	if _, err := start(context.Background(), "ready ", "/bin/sh", "-c", "echo broken >&2"); err == nil || !strings.Contains(err.Error(), "broken") {
		t.Errorf("a child that says nothing: %v", err)
	}
}
