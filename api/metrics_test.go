package api

import (
	"bytes"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"leat/api/access"
	"leat/internal/memory"
	"leat/internal/testenv"
	"leat/queries/engine/monitor"
	"leat/queries/manage/status"
)

func (s *testServer) scrape(headers ...string) map[string]*dto.MetricFamily {
	s.t.Helper()
	a := s.do("GET", "/metrics", http.NoBody, headers...)
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(a.body))
	if a.status != 200 || err != nil || !strings.HasPrefix(a.header.Get("Content-Type"), "text/plain; version=0.0.4") {
		s.t.Fatalf("%d %v %v: %.200s", a.status, err, a.header, a.body)
	}
	return families
}

// joined gives a query the figures of the join of a topic with itself, which reads it twice.
func joined(q *fakeQuery) {
	q.alter = func(s *status.Status) {
		s.StateSize = status.StateSize{
			StateBytes: 7, StateMemoryBytes: 3, StateDiskBytes: 5, StateMisses: 9, StateWarning: "nearly full",
			StateSpilled: true,
		}
		s.LateBytes, s.Now = 11, &status.NowStatus{TimeMs: 1000, DueMs: new(int64(2500))}
		s.Stale = &monitor.Stale{AgeMs: 1500, Wait: monitor.Wait{Reason: "source_paused"}}
		s.Waiting = []monitor.Wait{{Reason: "sink"}}
		s.Sinks = []status.SinkStatus{
			{Log: "results", Kind: "kv", Name: "n", SinkProgress: status.SinkProgress{Written: 4, Lag: 5, Skipped: 6}},
		}
		s.Partitions = []status.PartitionStatus{
			{Topic: "t", Lag: 1, LagMs: 100, Watermark: new(int64(5))},
			{Topic: "t", Lag: 3, LagMs: 1500, Watermark: new(int64), Holds: true},
		}
	}
}

// What is shown is what the table and docs/metrics.md say, by name, kind and labels.
func TestMetricsTable(t *testing.T) {
	t.Parallel()
	testenv.Golden(t, "../docs/metrics.md", string(metricsMarkdown()))
	s := withTopic(t, func(c *Config) {
		c.Backups = func() BackupStatus { return BackupStatus{} }
		c.Tier = func() TierStatus { return TierStatus{Place: "/old"} }
		c.Certificates = func() CertificateExpiry { return CertificateExpiry{Clients: time.Unix(1, 0)} }
		c.RefusedReloads = func() map[string]bool { return map[string]bool{"config": false} }
		c.Memory = memory.NewBudget(1 << 30)
		c.Intake.Secrets = testSecrets
		withSources(c)
	})
	s.want(200, "", "PATCH", "/broker/topics/t", "{"+partnerHook+"}")
	s.deliver(hookStoredOne, "{}")
	s.want(200, "", "POST", "/broker/topics/t/produce", "x")
	s.want(200, "", "POST", "/broker/commit", `{"topic":"t","group":"g","partition":0,"offset":0}`)
	s.want(200, "", "PUT", "/broker/queue/jobs/g", "{}")
	s.want(200, "", "POST", "/broker/topics/jobs/produce?partition=0", "x")
	s.want(200, "", "POST", "/broker/delete-before", `{"topic":"jobs","partition":0,"before_offset":1}`)
	s.want(201, "", "POST", "/queries", `{"name":"q","source":{"topic":"t"}}`)
	s.queries.change("q", joined)
	families := s.scrape()
	for _, m := range metricTable() {
		f := families[m.name]
		if f == nil {
			t.Errorf("%s is not shown", m.name)
			continue
		}
		delete(families, m.name)
		var labels []string
		for _, l := range f.GetMetric()[0].GetLabel() {
			labels = append(labels, l.GetName())
		}
		want := slices.Sorted(slices.Values(m.labels))
		slices.Sort(labels)
		if strings.ToLower(f.GetType().String()) != m.kind || !slices.Equal(labels, want) || f.GetHelp() != m.help {
			t.Errorf("%s: %v %q %q", m.name, f.GetType(), labels, f.GetHelp())
		}
	}
	for _, name := range runtimeMetrics() {
		if families[name] == nil && (runtime.GOOS == "linux" || strings.HasPrefix(name, "go_")) {
			t.Errorf("%s is not shown", name)
		}
	}
	for name := range families {
		if !strings.HasPrefix(name, "go_") && !strings.HasPrefix(name, "process_") {
			t.Errorf("%s is not in the table", name)
		}
	}
}

// runtimeMetrics lists the metrics of Prometheus's library that dashboards commonly use.
func runtimeMetrics() []string {
	return []string{
		"go_gc_duration_seconds",
		"go_gc_gomemlimit_bytes",
		"go_goroutines",
		"go_memstats_alloc_bytes_total",
		"go_memstats_heap_alloc_bytes",
		"go_memstats_next_gc_bytes",
		"process_cpu_seconds_total",
		"process_max_fds",
		"process_open_fds",
		"process_resident_memory_bytes",
	}
}

// seriesOf returns the name of a metric with the values of its labels.
func seriesOf(name string, m *dto.Metric) string {
	for _, l := range m.GetLabel() {
		name += " " + l.GetValue()
	}
	return name
}

func TestMetricsCount(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.want(200, "", "POST", "/broker/topics/t/produce?partition=2", "x")
	s.want(200, "", "POST", "/broker/topics/t/produce-ndjson?partition=2", "x\ny\n")
	s.want(200, "", "POST", "/broker/topics/t/produce?mode=rocket", "x")
	s.want(404, "", "POST", "/broker/topics/no/produce", "x")
	s.want(400, "", "POST", "/broker/topics/t/produce?partition=77", "x")
	s.want(201, "", "POST", "/queries", `{"name":"q","source":{"topic":"t"}}`)
	s.queries.change("q", joined)
	families := s.scrape()
	for name, want := range map[string]uint64{
		"leat_produce_queue_seconds": 2, "leat_produce_commit_seconds": 2, "leat_produce_parse_seconds": 3, "leat_produce_total_seconds": 3,
	} {
		if got := families[name].GetMetric()[0].GetHistogram().GetSampleCount(); got != want {
			t.Errorf("%s counts %d, want %d", name, got, want)
		}
	}
	if sum := families["leat_produce_commit_seconds"].GetMetric()[0].GetHistogram().GetSampleSum(); sum < 9e-6 || sum > 11e-6 {
		t.Errorf("two commits of 5 µs took %v s", sum)
	}
	got := map[string]float64{}
	for _, name := range []string{
		"leat_http_requests_total", "leat_partition_next_offset", "leat_shard_queued_bytes", "leat_ready", "leat_query_rows_total",
		"leat_query_running", "leat_query_failed", "leat_query_state_bytes", "leat_query_log_bytes", "leat_query_lag_records", "leat_query_lag_seconds",
		"leat_query_state_memory_bytes", "leat_query_state_disk_bytes", "leat_query_state_misses_total", "leat_query_state_near_limit",
		"leat_query_state_spilled", "leat_query_stale_seconds", "leat_query_now_due_seconds", "leat_query_holds", "leat_query_watermark_seconds", "leat_query_waiting", "leat_query_sink_written_total", "leat_query_sink_lag_rows", "leat_query_sink_skipped_total",
	} {
		for _, m := range families[name].GetMetric() {
			got[seriesOf(name, m)] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	for key, want := range map[string]float64{
		"leat_http_requests_total POST /broker/topics/{topic}/produce 200":        2,
		"leat_http_requests_total POST /broker/topics/{topic}/produce 404":        1,
		"leat_http_requests_total POST /broker/topics/{topic}/produce 400":        1,
		"leat_http_requests_total POST /broker/topics/{topic}/produce-ndjson 200": 1,
		"leat_partition_next_offset 2 t":                                          3,
		"leat_partition_next_offset 0 t":                                          0,
		"leat_shard_queued_bytes 2":                                               5,
		"leat_ready":                                                              1,
		"leat_query_rows_total q in":                                              2,
		"leat_query_rows_total q filtered":                                        1,
		"leat_query_stale_seconds q source_paused":                                1.5,
		"leat_query_waiting q sink":                                               1,
		"leat_query_waiting q partition":                                          0,
		"leat_query_sink_written_total results q":                                 4,
		"leat_query_sink_lag_rows results q":                                      5,
		"leat_query_sink_skipped_total results q":                                 6,
		"leat_query_running q":                                                    1,
		"leat_query_failed q":                                                     0,
		"leat_query_state_bytes q":                                                7,
		"leat_query_state_memory_bytes q":                                         3,
		"leat_query_state_disk_bytes q":                                           5,
		"leat_query_state_misses_total q":                                         9,
		"leat_query_state_spilled q":                                              1,
		"leat_query_state_near_limit q":                                           1,
		"leat_query_log_bytes late q":                                             11,
		"leat_query_lag_records 0 q t":                                            3,
		"leat_query_lag_seconds 0 q t":                                            1.5,
		"leat_query_now_due_seconds q":                                            2.5,
		"leat_query_holds 0 q t":                                                  1,
		"leat_query_watermark_seconds 0 q t":                                      0,
	} {
		if value, ok := got[key]; !ok || value != want {
			t.Errorf("%s is %v, want %v", key, value, want)
		}
	}
}

// What a client sends never becomes a label, and names of topics are for those who
// may see them all.
func TestMetricsScope(t *testing.T) {
	t.Parallel()
	tokens, err := access.Parse("all:reader@consume:some@admin=app.:shown@metrics")
	if err != nil {
		t.Fatal(err)
	}
	s := serve(t, func(c *Config) { c.Tokens = tokens })
	s.wantError(401, "unauthorized", "GET", "/metrics", "")
	s.wantError(403, "forbidden", "GET", "/metrics", "", "Authorization: Bearer reader")
	s.wantError(403, "forbidden", "GET", "/metrics", "", "Authorization: Bearer some")
	s.want(200, "", "GET", "/metrics_ha", "", "Authorization: Bearer reader")
	s.scrape("Authorization: Bearer shown")
	for _, path := range []string{"/cluster", "/broker/topics", "/queries", "/kv"} {
		s.wantError(403, "forbidden", "GET", path, "", "Authorization: Bearer shown")
	}
	s.wantError(403, "forbidden", "GET", "/cluster", "", "Authorization: Bearer reader")
	s.wantError(404, "not_found", "GET", "/secret-path", "")
	s.want(403, "", "GET", "/broker/topics/secret-topic", "", "Authorization: Bearer some")
	for name, f := range s.scrape("Authorization: Bearer all") {
		if strings.Contains(f.String(), "secret") {
			t.Errorf("%s: %s", name, f.String())
		}
	}
}

func TestOpenMetrics(t *testing.T) {
	t.Parallel()
	closed := serve(t, func(c *Config) { c.Tokens = tokens(t, "root") })
	closed.wantError(401, "unauthorized", "GET", "/metrics", "")
	s := serve(t, func(c *Config) { c.OpenMetrics, c.Tokens = true, tokens(t, "root") })
	if a := s.do("GET", "/metrics", http.NoBody); a.status != 200 || !strings.Contains(a.body, "leat_ready 1") {
		t.Errorf("%d %.200s", a.status, a.body)
	}
	s.wantError(401, "unauthorized", "GET", "/cluster", "")
}

// metricsMarkdown is docs/metrics.md.
func metricsMarkdown() []byte {
	var b bytes.Buffer
	b.WriteString(`# Metrics

` + "`GET /metrics`" + ` answers in the Prometheus text format. It needs a token with the scope ` + "`metrics`" + ` or ` + "`admin`" + `, or none with ` + "`--open-metrics`" + `. Sizes are in bytes. Metrics that end in ` + "`_total`" + ` are counters, which begin at 0 when the node starts. ` + "`leat_produce_…`" + ` are histograms, and all others are gauges.

Every node of a cluster reports all queries and all [sources](sources.md#watching-a-source). Combine the nodes with ` + "`max by (…)`" + `, not with ` + "`sum`" + `.

` + "```\n")
	for _, m := range metricTable() {
		name := m.name
		if len(m.labels) > 0 {
			name += "{" + strings.Join(m.labels, ",") + "}"
		}
		fmt.Fprintf(&b, "%-52s %s\n", name, m.help)
	}
	b.WriteString("```\n\n## The runtime and the process\n\n" +
		"A node also exports the standard `go_…` and `process_…` metrics of Prometheus's Go library, so dashboards for " +
		"Go programs work. They describe only the node that answers.\n")
	return b.Bytes()
}
