package topiccmd

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/spf13/cobra"

	"leat/api/access"
	"leat/client"
	"leat/cmd/internal/cli"
	"leat/cmd/internal/output"
	"leat/internal/usertext"
)

// benchLoad has the arguments of a bench command.
type benchLoad struct {
	kind        string // the operation to measure: "produce" or "consume"
	topic       string
	connections int
	size        int // bytes per record; used only when producing
	batch       int // records per request
	duration    time.Duration
	mode        string
	remote      bool // whether --yes was given, which permits benchmarking a server on another machine
}

const (
	maxBenchConnections = 1024
	maxBenchBytes       = 8 << 20
	maxBenchTime        = time.Hour
)

func newBench(s *cli.Session) *cobra.Command {
	commands := []*cobra.Command{newBenchProduce(s), newBenchConsume(s)}
	s.ClientFlags(commands...)
	return cli.Group("bench", "Load a server and measure it", commands...)
}

// commonFlags adds the flags that both bench commands have.
func (l *benchLoad) commonFlags(c *cobra.Command, batch int, meaning string) {
	c.Flags().IntVar(&l.connections, "connections", 16, "connections, each with one request at a time")
	c.Flags().IntVar(&l.batch, "batch", batch, meaning)
	cli.DurationVar(c.Flags(), &l.duration, "duration", 10*time.Second, "how long")
	c.Flags().BoolVar(&l.remote, "yes", false, "confirm that a node on another machine may be put under load")
}

func newBenchProduce(s *cli.Session) *cobra.Command {
	l := benchLoad{kind: "produce"}
	c := &cobra.Command{
		Use:   "produce TOPIC",
		Short: "Append records as fast as the server takes them",
		Long: `Measure how fast a topic can be written. The command appends records as fast as the node accepts
them, and prints the throughput and the latency. The records stay in the topic.`,
		Example: `  leat bench produce flights --duration 500ms
  leat bench produce flights --connections 4 --size 100 --batch 500 --duration 500ms -o json`,
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			l.topic = args[0]
			return bench(cmd.Context(), s, c, l)
		}),
	}
	l.commonFlags(c, 1, "records of a request; above 1 they are sent as lines")
	c.Flags().IntVar(&l.size, "size", 256, "bytes of a record")
	c.Flags().StringVar(&l.mode, "mode", "sealed", "sealed waits until the records are durable, rocket until they are queued")
	return c
}

func newBenchConsume(s *cli.Session) *cobra.Command {
	l := benchLoad{kind: "consume"}
	c := &cobra.Command{
		Use:   "consume TOPIC",
		Short: "Read records as fast as the server gives them",
		Long: `Measure how fast a topic can be read. The command reads the topic from the beginning repeatedly, and
prints the throughput and the latency. It commits no offsets.`,
		Example: "  leat bench consume flights --duration 500ms",
		RunE: s.WithClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			l.topic = args[0]
			return bench(cmd.Context(), s, c, l)
		}),
	}
	l.commonFlags(c, pageRecords, "most records of a request")
	return c
}

// check returns an error if an argument is out of range, or if the server is on another machine without --yes.
func (l *benchLoad) check(server string) error {
	address, err := url.Parse(server)
	if err != nil {
		return err
	}
	switch {
	case l.connections < 1 || l.connections > maxBenchConnections:
		return cli.Usagef("--connections has to be from 1 to %d", maxBenchConnections)
	case l.batch < 1 || l.kind == "consume" && l.batch > pageRecords:
		return cli.Usagef("--batch has to be 1 or above, and with consume at most %d", pageRecords)
	case l.kind == "produce" && (l.size < 1 || l.size > maxBenchBytes || (l.size+1)*l.batch > maxBenchBytes):
		return cli.Usagef("--size has to be 1 or above, and a request at most %d bytes", maxBenchBytes)
	case l.duration <= 0 || l.duration > maxBenchTime:
		return cli.Usagef("--duration has to be above 0 and at most %s", maxBenchTime)
	case l.kind == "produce" && l.mode != "sealed" && l.mode != "rocket":
		return cli.Usagef("--mode has to be sealed or rocket, not %q", l.mode)
	case !l.remote && !access.Loopback(address.Host):
		return cli.Usagef("%s is not this machine: a load slows down whoever else uses that server; add --yes to go on",
			address.Host)
	}
	return nil
}

// benchResult is the output of leat bench.
type benchResult struct {
	OK                bool             `json:"ok"`
	Load              string           `json:"load"`
	Topic             string           `json:"topic"`
	Connections       int              `json:"connections"`
	Batch             int              `json:"batch"`
	Seconds           float64          `json:"seconds"`
	Requests          int64            `json:"requests"`
	Records           int64            `json:"records"`
	Bytes             int64            `json:"bytes"`
	RequestsPerSecond float64          `json:"requests_per_second"`
	RecordsPerSecond  float64          `json:"records_per_second"`
	BytesPerSecond    float64          `json:"bytes_per_second"`
	Latency           latencies        `json:"latency_ms"`
	Failed            int64            `json:"failed"`
	Reasons           map[string]int64 `json:"failed_by_error"`
}

// latencies are the percentiles of the duration of successful requests, in milliseconds.
type latencies struct {
	P50 float64 `json:"p50"`
	P90 float64 `json:"p90"`
	P99 float64 `json:"p99"`
	Max float64 `json:"max"`
}

func bench(ctx context.Context, s *cli.Session, c *client.Client, l benchLoad) error {
	for _, server := range c.Servers() {
		if err := l.check(server); err != nil {
			return err
		}
	}
	m, err := runLoad(ctx, c, l)
	if err != nil {
		return err
	}
	if err := s.Print(m, func(w io.Writer) error { return printBenchResult(w, &m) }); err != nil {
		return err
	}
	if m.Failed > 0 {
		return &cli.Error{Exit: cli.ExitUnavailable, Code: "requests_failed", Text: fmt.Sprintf(
			"%s of %s failed: %v", usertext.Thousands(m.Failed), output.Plural(int(m.Requests+m.Failed), "request"), m.Reasons)}
	}
	return nil
}

func printBenchResult(w io.Writer, m *benchResult) error {
	_, err := fmt.Fprintf(w, `%s of %s, %s, for %.1fs
  requests  %14s   %12s/s
  records   %14s   %12s/s
  bytes     %14s   %12s/s
  latency   p50 %.2fms   p90 %.2fms   p99 %.2fms   max %.2fms
`, m.Load, m.Topic, output.Plural(m.Connections, "connection"), m.Seconds,
		usertext.Thousands(m.Requests), usertext.Thousands(int64(m.RequestsPerSecond)),
		usertext.Thousands(m.Records), usertext.Thousands(int64(m.RecordsPerSecond)),
		usertext.Thousands(m.Bytes), usertext.Thousands(int64(m.BytesPerSecond)),
		m.Latency.P50, m.Latency.P90, m.Latency.P99, m.Latency.Max)
	return err
}

// Latencies are recorded in microseconds, up to maxLatency, with three significant digits.
const (
	maxLatency    = int64(2 * time.Minute / time.Microsecond)
	latencyDigits = 3
)

// connectionStats counts the requests of one connection.
type connectionStats struct {
	requests, records, bytes int64
	failed                   map[string]int64 // number of failed requests by error code
	took                     *hdrhistogram.Histogram
}

// benchRequest sends one request, and returns how many records and bytes it has transferred.
type benchRequest func(ctx context.Context) (records, bytes int64, err error)

// runLoad sends requests on all connections for the duration of the benchmark. A permanent error ends it; temporary
// errors are only counted.
func runLoad(ctx context.Context, c *client.Client, l benchLoad) (benchResult, error) {
	topic, err := c.Topic(ctx, l.topic)
	if err != nil {
		return benchResult{}, err
	}
	var filled []client.Partition
	for _, p := range topic.Partitions {
		if p.Next > p.First {
			filled = append(filled, p)
		}
	}
	if l.kind == "consume" && len(filled) == 0 {
		return benchResult{}, &cli.Error{Exit: cli.ExitFailure, Code: "empty_topic",
			Text: "topic " + l.topic + " has no records"}
	}
	started := time.Now()
	ctx, cancel := context.WithTimeout(ctx, l.duration)
	defer cancel()
	stats := make([]connectionStats, l.connections)
	failed := make(chan error, l.connections)
	var connections sync.WaitGroup
	for i := range stats {
		stats[i] = connectionStats{failed: make(map[string]int64), took: hdrhistogram.New(1, maxLatency, latencyDigits)}
		exchange := l.produce(c)
		if l.kind == "consume" {
			exchange = l.consume(c, filled[i%len(filled)])
		}
		connections.Go(func() {
			if err := stats[i].run(ctx, exchange); err != nil {
				failed <- err
				cancel()
			}
		})
	}
	connections.Wait()
	select {
	case err := <-failed:
		return benchResult{}, err
	default:
	}
	return summarize(l, stats, time.Since(started)), nil
}

// run sends requests one after another until ctx ends. The last request, which ctx cancels, is not counted.
func (t *connectionStats) run(ctx context.Context, request benchRequest) error {
	for {
		began := time.Now()
		records, bytes, err := request(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			t.requests, t.records, t.bytes = t.requests+1, t.records+records, t.bytes+bytes
			// Safe to ignore: RecordValue fails only above maxLatency, and requests time out before that.
			_ = t.took.RecordValue(max(time.Since(began).Microseconds(), 1))
		case cli.Classify(err).Exit == cli.ExitUnavailable && cli.Classify(err).Code != "unreachable":
			t.failed[cli.Classify(err).Code]++
		default:
			return err
		}
	}
}

// produce returns a benchRequest that appends the same batch of records on every call.
func (l *benchLoad) produce(c *client.Client) benchRequest {
	send, body := c.Produce, bytes.Repeat([]byte{'x'}, l.size)
	if l.batch > 1 {
		send, body = c.ProduceLines, bytes.Repeat(append(body, '\n'), l.batch)
	}
	return func(ctx context.Context) (int64, int64, error) {
		_, err := send(ctx, l.topic, body, client.ProduceOptions{Mode: l.mode})
		return int64(l.batch), int64(l.size) * int64(l.batch), err
	}
}

// consume returns a benchRequest that reads the next page of a partition on every call, and wraps around at the
// partition's end. It does not decode the records, so that the benchmark measures only the server.
func (l *benchLoad) consume(c *client.Client, partition client.Partition) benchRequest {
	next := partition.First
	path := client.Path("broker", "consume", l.topic, "leat-bench", strconv.Itoa(partition.Partition))
	return func(ctx context.Context) (int64, int64, error) {
		body, err := c.Call(ctx, client.Request{Method: http.MethodGet, Path: path,
			Query: url.Values{"offset": {strconv.FormatInt(next, 10)}, "limit": {strconv.Itoa(l.batch)}}})
		if err != nil {
			return 0, 0, err
		}
		records, end := pageEnd(body)
		next = end
		if records == 0 || end >= partition.Next {
			next = partition.First
		}
		return records, int64(len(body)), nil
	}
}

// pageEnd returns the number of records in a page and the offset at which to continue, without decoding the records.
func pageEnd(body []byte) (count, next int64) {
	return lastNumber(body, `"count":`), lastNumber(body, `"next_offset":`)
}

// lastNumber returns the number after the last occurrence of field in body. The records come first in a response, so
// the last occurrence is never inside a record.
func lastNumber(body []byte, field string) (n int64) {
	at := bytes.LastIndex(body, []byte(field))
	if at < 0 {
		return 0
	}
	for _, digit := range body[at+len(field):] {
		if digit < '0' || digit > '9' {
			break
		}
		n = n*10 + int64(digit-'0')
	}
	return n
}

func summarize(l benchLoad, stats []connectionStats, elapsed time.Duration) benchResult {
	m := benchResult{OK: true, Load: l.kind, Topic: l.topic, Connections: l.connections, Batch: l.batch,
		Seconds: elapsed.Seconds(),
		Reasons: make(map[string]int64)}
	all := hdrhistogram.New(1, maxLatency, latencyDigits)
	for i := range stats {
		t := &stats[i]
		m.Requests, m.Records, m.Bytes = m.Requests+t.requests, m.Records+t.records, m.Bytes+t.bytes
		all.Merge(t.took)
		for reason, n := range t.failed {
			m.Reasons[reason] += n
			m.Failed += n
		}
	}
	m.OK = m.Failed == 0
	m.RequestsPerSecond = float64(m.Requests) / m.Seconds
	m.RecordsPerSecond = float64(m.Records) / m.Seconds
	m.BytesPerSecond = float64(m.Bytes) / m.Seconds
	ms := func(quantile float64) float64 { return float64(all.ValueAtQuantile(quantile)) / 1000 }
	m.Latency = latencies{P50: ms(50), P90: ms(90), P99: ms(99), Max: float64(all.Max()) / 1000}
	return m
}
