package api

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"leat/codecs/otlp"
	"leat/internal/fault"
	"leat/internal/memory"
	"leat/internal/testenv"
	"leat/log/bus"
)

const protobufHeader = "Content-Type: " + typeProtobuf

func otlpLogs(records ...string) string {
	return `{"resourceLogs":[{"scopeLogs":[{"logRecords":[` + strings.Join(records, ",") + `]}]}]}`
}

func inProtobuf(t *testing.T, signal otlp.Signal, text string) string {
	request, err := signal.FromJSON([]byte(text), func(int64) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	return string(request)
}

func gzipOf(text string) string {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return packed.String()
}

// recordsIn returns the number of records in a topic.
func (s *testServer) recordsIn(name string) (records int) {
	topic, _ := s.node.Topic(name)
	for p := range topic.Partitions {
		records += int(s.node.end(name, p))
	}
	return records
}

func TestOTLPTopics(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.AutoCreate, c.Tokens = true, tokens(t, "root:shop@produce=shop.") })
	const root, shop = "Authorization: Bearer root", "Authorization: Bearer shop"
	for signal, text := range map[otlp.Signal]string{
		otlp.Logs:    otlpLogs("{}", "{}"),
		otlp.Traces:  `{"resourceSpans":[{"scopeSpans":[{"spans":[{},{}]}]}]}`,
		otlp.Metrics: `{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"gauge":{"dataPoints":[{},{}]}}]}]}]}`,
	} {
		path := "/v1/" + string(signal)
		s.want(200, "{}", "POST", path, "{}", jsonHeader, root)
		if _, exists := s.node.Topic("otel." + string(signal)); exists {
			t.Errorf("a request without %s has created their topic", signal)
		}
		s.want(200, "{}", "POST", path, text, jsonHeader, root)
		a := s.do("POST", "/otlp/shop"+path, strings.NewReader(gzipOf(inProtobuf(t, signal, text))), protobufHeader, "Content-Encoding: gzip", shop)
		if a.status != 200 || a.body != "" || a.header.Get("Content-Type") != typeProtobuf {
			t.Errorf("%s: got %+v", signal, a)
		}
		s.want(403, "", "POST", path, text, jsonHeader, shop)
		s.want(401, "", "POST", path, text, jsonHeader)
		if a, b := s.recordsIn("otel."+string(signal)), s.recordsIn("shop."+string(signal)); a != 2 || b != 2 {
			t.Errorf("%s: the topics have %d and %d records", signal, a, b)
		}
	}
}

func TestOTLPPartialSuccess(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.AutoCreate, c.Limits.RecordBytes = true, 1<<10 })
	request := otlpLogs("{}", `{"body":{"stringValue":"`+strings.Repeat("x", 1<<10)+`"}}`, `{"spanId":"ab"}`, `{"spanId":"0123456789abcdef"}`)
	const reason = "Item 2 is left out: its record is over the limit of 1024 bytes"
	s.want(200, `{"partialSuccess":{"rejectedLogRecords":"2","errorMessage":"`+reason+`"}}`, "POST", "/v1/logs", request, jsonHeader)
	s.want(200, fmt.Sprintf("\x0a%c\x08\x02\x12%c%s", 4+len(reason), len(reason), reason), "POST", "/v1/logs", inProtobuf(t, otlp.Logs, request), protobufHeader)
	s.want(200, "", "PATCH", "/broker/topics/otel.logs", `{"key_field":"span_id"}`)
	if a := s.do("POST", "/v1/logs", strings.NewReader(request), jsonHeader); !strings.Contains(a.body, `"rejectedLogRecords":"3"`) {
		t.Errorf("with a key_field: got %s", a.body)
	}
	if n := s.recordsIn("otel.logs"); n != 2+2+1 {
		t.Errorf("the topic has %d records", n)
	}
}

func TestOTLPErrors(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.AutoCreate, c.Limits.BodyBytes = true, 1<<20 })
	valid := inProtobuf(t, otlp.Logs, otlpLogs("{}"))
	check := func(status, grpc int, code, body string, headers ...string) {
		t.Helper()
		a := s.do("POST", "/v1/logs", strings.NewReader(body), headers...)
		begins := fmt.Sprintf(`{"code":%d,"message":"%s: `, grpc, code)
		if headers[0] == protobufHeader {
			begins = fmt.Sprintf("\x08%c\x12", grpc)
		}
		isRetried := status == 429 || status == 503
		if a.status != status || !strings.HasPrefix(a.body, begins) || !strings.Contains(a.body, code) || (a.header.Get("Retry-After") != "") != isRetried {
			t.Errorf("got %+v, want %d %s", a, status, code)
		}
	}
	check(415, 3, "unsupported_media_type", otlpLogs("{}"), curlDefault)
	check(400, 3, "malformed_request", otlpLogs("{}", "7"), jsonHeader)
	check(400, 3, "malformed_request", valid+valid[:len(valid)-1], protobufHeader)
	check(400, 3, "malformed_request", valid, protobufHeader, "Content-Encoding: gzip")
	check(413, 8, "body_too_large", strings.Repeat(gzipOf(strings.Repeat("\x00", 4<<20)), 200), protobufHeader, "Content-Encoding: gzip")
	if _, exists := s.node.Topic("otel.logs"); exists {
		t.Error("a refused request has created the topic")
	}
	for _, c := range []struct {
		kind         fault.Kind
		code         string
		status, grpc int
	}{
		{fault.DiskFull, "disk_full", 503, 14}, {fault.Unavailable, "no_quorum", 503, 14}, {fault.Timeout, "unknown_outcome", 503, 14},
		{fault.Exhausted, "quota_exceeded", 429, 8},
	} {
		s.node.failAppends(func(context.Context, bus.Append) error { return fault.New(c.kind, c.code, "not now") })
		check(c.status, c.grpc, c.code, valid, protobufHeader)
		check(c.status, c.grpc, c.code, otlpLogs("{}"), jsonHeader)
	}
}

// Exporters would drop their items after the 404 that other producers get.
func TestOTLPIsRetriedWhileTheSubjectIsMissing(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.AutoCreate = true })
	const subject, schema = "/subjects/otel.logs-value", `{"schemaType":"JSON","schema":"{\"type\":\"object\"}"}`
	s.want(200, "", "POST", subject+"/versions", schema)
	s.want(200, "", "POST", "/broker/topics", `{"name":"otel.logs","enforce_schema":true}`)
	s.want(200, "", "DELETE", subject, "")
	a := s.do("POST", "/v1/logs", strings.NewReader(otlpLogs("{}")), jsonHeader)
	if a.status != 503 || a.header.Get("Retry-After") == "" || !strings.Contains(a.body, "unknown_subject") {
		t.Errorf("got %+v", a)
	}
	s.want(200, "", "POST", subject+"/versions", schema)
	s.want(200, "{}", "POST", "/v1/logs", otlpLogs("{}"), jsonHeader)
	if n := s.recordsIn("otel.logs"); n != 1 {
		t.Errorf("the topic has %d records", n)
	}
}

// TestOTLPIsForwarded: a node that would redirect other writes forwards these.
func TestOTLPIsForwarded(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	s := serveNode(t, n, func(c *Config) { c.AutoCreate, c.Forwarding = true, n.Services })
	n.failAppends(func(context.Context, bus.Append) error { return fault.New(fault.NotLeader, "not_leader", "elsewhere") })
	s.want(200, "{}", "POST", "/v1/logs", otlpLogs("{}"), jsonHeader)
	if n := s.recordsIn("otel.logs"); n != 1 {
		t.Errorf("the topic has %d records", n)
	}
}

// TestOTLPStaysWithinTheBudget sends batches of 10,000 spans. One allocates little more than it has reserved, and
// several wait for each other if memory is short. It does not run in parallel, because it counts allocations.
func TestOTLPStaysWithinTheBudget(t *testing.T) {
	testenv.Slow(t)
	const spans = 10_000
	span := `{"traceId":"5b8efff798038103d269b633813fc60c","spanId":"eee19b7ec3c1b174","name":"GET /cart","kind":2,"attributes":[` +
		strings.Repeat(`{"key":"url.path","value":{"stringValue":"/cart/1234567"}},`, 7) + `{"key":"n","value":{"intValue":"200"}}]}`
	text := `{"resourceSpans":[{"resource":{"attributes":[{"key":"k8s","value":{"stringValue":"` + strings.Repeat("x", 800) +
		`"}}]},"scopeSpans":[{"spans":[` + span + strings.Repeat(","+span, spans-1) + `]}]}]}`
	bodies := map[string]string{jsonHeader: text, protobufHeader: inProtobuf(t, otlp.Traces, text)}

	budget := memory.NewBudget(2 << 30)
	s := serve(t, func(c *Config) { c.Memory, c.AutoCreate = budget, true })
	for header, body := range bodies {
		var before, after runtime.MemStats
		var reserved, records atomic.Int64
		s.node.failAppends(func(_ context.Context, a bus.Append) error {
			reserved.Store(budget.Pool(memory.Requests).Used())
			records.Store(int64(len(a.Block.Bytes)))
			return fault.New(fault.Unavailable, "no_quorum", "the append is not counted")
		})
		s.want(503, "", "POST", "/v1/traces", body, header) // it fills the pools of buffers, and loads the contract
		runtime.ReadMemStats(&before)
		s.want(503, "", "POST", "/v1/traces", body, header)
		runtime.ReadMemStats(&after)
		// Buffers that grow leave garbage, for which the budget has room.
		if allocated := int64(after.TotalAlloc - before.TotalAlloc); reserved.Load() < records.Load() || allocated > 2*reserved.Load() {
			t.Errorf("%s: %d bytes are reserved and %d allocated, for records of %d", header, reserved.Load(), allocated, records.Load())
		}
	}

	s = scarceServer(t)
	s.want(200, "", "POST", "/broker/topics", `{"name":"otel.traces"}`)
	var clients sync.WaitGroup
	for range 2 {
		for header, body := range bodies {
			clients.Go(func() { s.want(200, "", "POST", "/v1/traces", body, header) })
		}
	}
	clients.Wait()
	if n := s.recordsIn("otel.traces"); n != 4*spans {
		t.Errorf("the topic has %d records", n)
	}
}
