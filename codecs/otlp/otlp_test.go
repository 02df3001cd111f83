package otlp

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	logs "go.opentelemetry.io/proto/slim/otlp/logs/v1"
	metrics "go.opentelemetry.io/proto/slim/otlp/metrics/v1"
	trace "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"leat/codecs/jsoncodec"
	"leat/internal/fault"
)

var testOptions = Options{RecordBytes: 4 << 10, TotalBytes: 64 << 10, NowNs: 1_700_000_000e9}

func newRequest(s Signal) proto.Message {
	return map[Signal]proto.Message{Logs: new(logs.LogsData), Traces: new(trace.TracesData), Metrics: new(metrics.MetricsData)}[s]
}

func anyMemory(int64) error { return nil }

func flatten(s Signal, request []byte) (records []string, r Rejected, err error) {
	r, err = s.Flatten(request, testOptions, func(_ int, record []byte) (string, error) {
		records = append(records, string(record))
		return "", nil
	})
	return records, r, err
}

func flattenJSON(s Signal, text string) ([]string, Rejected, error) {
	request, err := s.FromJSON([]byte(text), anyMemory)
	if err != nil {
		return nil, Rejected{}, err
	}
	return flatten(s, request)
}

const (
	shop      = `"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]}`
	shopEnd   = `"resource":{"service.name":"shop"}}`
	traceID   = "5b8efff798038103d269b633813fc60c"
	times     = `"startTimeUnixNano":"1767603600000000001","timeUnixNano":1767603660000000000`
	pointHead = `{"time":"2026-01-05T09:01:00.000000000Z","service":"shop",`
	start     = `"attributes":{},"start":"2026-01-05T09:00:00.000000001Z",`
)

func logsOf(records string) string {
	return `{"resourceLogs":[{` + shop + `,"scopeLogs":[{"logRecords":[` + records + `]}]}]}`
}

var examples = []struct {
	signal  Signal
	request string
	want    []string
}{
	{Logs, logsOf(`{"timeUnixNano":"1767603600000000500","observedTimeUnixNano":"1767603601000000000","severityNumber":17,
		"severityText":"Error","body":{"stringValue":"a \"b\"\n"},"traceId":"` + strings.ToUpper(traceID) + `","spanId":"0000000000000000",
		"later":{"a":[1]},"attributes":[{"key":"i","value":{"intValue":"-9007199254740993"}},{"key":"f","value":{"doubleValue":3}},
		{"key":"nan","value":{"doubleValue":"NaN"}},{"key":"no","value":{"boolValue":false}},{"key":"b","value":{"bytesValue":"/+8="}},
		{"key":"empty"},{"key":"l","value":{"arrayValue":{"values":[{"intValue":1},{"kvlistValue":{"values":[{"key":"k","value":{"stringValue":""}}]}}]}}}]},
		{"observed_time_unix_nano":1767603601000000000,"severityNumber":"SEVERITY_NUMBER_WARN2","eventName":"e","body":null},{}`), []string{
		`{"time":"2026-01-05T09:00:00.000000500Z","service":"shop","severity":"Error","observed_time_unix_nano":"2026-01-05T09:00:01.000000000Z",` +
			`"severity_number":17,"body":"a \"b\"\n","attributes":{"i":-9007199254740993,"f":3.0,"nan":"NaN","no":false,"b":"/+8=","empty":null,` +
			`"l":[1,{"k":""}]},"trace_id":"` + traceID + `","span_id":null,"scope":"",` + shopEnd,
		`{"time":"2026-01-05T09:00:01.000000000Z","service":"shop","severity":"WARN2","observed_time_unix_nano":"2026-01-05T09:00:01.000000000Z",` +
			`"severity_number":14,"body":null,"attributes":{},"trace_id":null,"span_id":null,"event_name":"e","scope":"",` + shopEnd,
		`{"time":"2023-11-14T22:13:20.000000000Z","service":"shop","severity":"","severity_number":0,"body":null,"attributes":{},` +
			`"trace_id":null,"span_id":null,"scope":"",` + shopEnd,
	}},
	{Traces, `{"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":"` + traceID + `","spanId":"eee19b7ec3c1b174","name":"pay","kind":2,
		"startTimeUnixNano":"1767603600000000000","endTimeUnixNano":"1767603601250000100","status":{"code":2,"message":"no"},
		"events":[{"timeUnixNano":"1767603600500000000","name":"retry"}],"links":[{"spanId":"eee19b7ec3c1b173"}],"droppedLinksCount":2}],
		"scope":{"name":"http","version":"1"}}],` + shop + `},{"scopeSpans":[{"spans":[{"kind":9}]}]}]}`, []string{
		`{"time":"2026-01-05T09:00:01.250000100Z","service":"shop","trace_id":"` + traceID + `","span_id":"eee19b7ec3c1b174","parent_span_id":null,` +
			`"name":"pay","kind":"server","start":"2026-01-05T09:00:00.000000000Z","attributes":{},` +
			`"events":[{"time":"2026-01-05T09:00:00.500000000Z","name":"retry","attributes":{}}],` +
			`"links":[{"trace_id":null,"span_id":"eee19b7ec3c1b173","attributes":{}}],"dropped_links_count":2,` +
			`"status_message":"no","status":"error","duration_ms":1250.0001,"scope":"http","scope_version":"1",` + shopEnd,
		`{"time":"2023-11-14T22:13:20.000000000Z","service":null,"trace_id":null,"span_id":null,"parent_span_id":null,"name":"","kind":"9",` +
			`"start":null,"attributes":{},"events":[],"links":[],"status_message":"","status":"unset","duration_ms":null,"scope":"","resource":{}}`,
	}},
	{Metrics, `{"resourceMetrics":[{` + shop + `,"scopeMetrics":[{"metrics":[
		{"name":"g","unit":"By","description":"d","gauge":{"dataPoints":[{` + times + `,"asInt":"0"},{` + times + `}]}},
		{"name":"s","sum":{"aggregationTemporality":2,"isMonotonic":true,"dataPoints":[{` + times + `,"asDouble":1e21}]}},
		{"name":"h","histogram":{"aggregationTemporality":1,"dataPoints":[{` + times + `,"count":"3","sum":0,"bucketCounts":["1",2],"explicitBounds":[5]}]}},
		{"name":"e","exponentialHistogram":{"dataPoints":[{` + times + `,"scale":-2,"positive":{"offset":-1,"bucketCounts":[300]}}]}},
		{"name":"q","summary":{"dataPoints":[{` + times + `,"quantileValues":[{"quantile":0.5}]}]}},{"name":"none"}]}]}]}`, []string{
		pointHead + `"name":"g","description":"d","unit":"By","type":"gauge","temporality":null,` + start + `"value":0,"scope":"",` + shopEnd,
		pointHead + `"name":"g","description":"d","unit":"By","type":"gauge","temporality":null,` + start + `"value":null,"scope":"",` + shopEnd,
		pointHead + `"name":"s","unit":"","type":"sum","temporality":"cumulative","is_monotonic":true,` + start + `"value":1e+21,"scope":"",` + shopEnd,
		pointHead + `"name":"h","unit":"","type":"histogram","temporality":"delta",` + start +
			`"count":3,"sum":0.0,"bucket_counts":[1,2],"explicit_bounds":[5.0],"min":null,"max":null,"scope":"",` + shopEnd,
		pointHead + `"name":"e","unit":"","type":"exponential_histogram","temporality":"unspecified",` + start +
			`"count":0,"sum":null,"scale":-2,"zero_count":0,"positive":{"offset":-1,"bucket_counts":[300]},"negative":null,"min":null,"max":null,` +
			`"zero_threshold":0.0,"scope":"",` + shopEnd,
		pointHead + `"name":"q","unit":"","type":"summary","temporality":null,` + start +
			`"count":0,"sum":0.0,"quantile_values":[{"quantile":0.5,"value":0.0}],"scope":"",` + shopEnd,
	}},
}

// canonical returns a request as the Protobuf library writes it: packed, and with the shortest lengths.
func canonical(t testing.TB, s Signal, text string) []byte {
	request, err := s.FromJSON([]byte(text), anyMemory)
	m := newRequest(s)
	if err == nil {
		err = proto.Unmarshal(request, m)
	}
	if err == nil {
		request, err = proto.Marshal(m)
	}
	if err != nil {
		t.Fatal(err)
	}
	return request
}

func TestRecords(t *testing.T) {
	for _, e := range examples {
		fromJSON, _, err1 := flattenJSON(e.signal, e.request)
		fromProtobuf, rejected, err2 := flatten(e.signal, canonical(t, e.signal, e.request))
		if err := errors.Join(err1, err2); err != nil || rejected.Count != 0 {
			t.Fatal(e.signal, err, rejected)
		}
		for _, got := range [][]string{fromJSON, fromProtobuf} {
			if !slices.Equal(got, e.want) {
				t.Errorf("%s:\n got %s\nwant %s", e.signal, strings.Join(got, "\n     "), strings.Join(e.want, "\n     "))
			}
		}
	}
}

// TestJSONAsProtoJSON compares FromJSON with the library, for a request without IDs.
func TestJSONAsProtoJSON(t *testing.T) {
	var got, want metrics.MetricsData
	err1 := proto.Unmarshal(canonical(t, Metrics, examples[2].request), &got)
	if err := errors.Join(err1, protojson.Unmarshal([]byte(examples[2].request), &want)); err != nil || !proto.Equal(&got, &want) {
		t.Errorf("got %v, %v\nwant %v", &got, err, &want)
	}
}

func TestUnfitItemsAreCounted(t *testing.T) {
	nested := strings.Repeat(`{"arrayValue":{"values":[`, maxDepth+2) + strings.Repeat(`]}}`, maxDepth+2)
	long := `{"stringValue":"` + strings.Repeat("x", testOptions.RecordBytes) + `"}`
	for reason, c := range map[string]struct {
		request          string
		stored, rejected int
	}{
		"Item 2 is left out: its trace_id has 2 bytes instead of 16": {logsOf(`{},{"traceId":"abcd"},{}`), 2, 1},
		"Item 1 is left out: it has a value that is nested":          {logsOf(`{"body":` + nested + `},{}`), 1, 1},
		"Item 1 is left out: its record is over the limit":           {logsOf(`{"body":` + long + `},{}`), 1, 1},
		"Item 1 is left out: its record is over the limit of 4096": {`{"resourceLogs":[{"resource":{"attributes":[{"key":"k","value":` + long +
			`}]},"scopeLogs":[{"logRecords":[{},{}]}]},{"scopeLogs":[{"logRecords":[{}]}]}]}`, 1, 2},
		"the records of the request take more than 65536 bytes": {logsOf("{}" + strings.Repeat(",{}", 999)), 332, 668},
	} {
		records, r, err := flattenJSON(Logs, c.request)
		if err != nil || len(records) != c.stored || r.Count != int64(c.rejected) || !strings.Contains(r.Reason, reason) {
			t.Errorf("%s: got %d records, %+v, %v", reason, len(records), r, err)
		}
	}
}

func TestDamage(t *testing.T) {
	for text, reason := range map[string]string{
		``: "EOF", `[]`: "it has to be an object", `{"resourceLogs":[{}]`: "EOF", `{} {}`: "more text",
		`{"resourceSpans":[]}`:                       `no field "resourceLogs"`,
		`{"resourceLogs":{}}`:                        "/resourceLogs has to be an array",
		logsOf(`{"traceId":"W47/95gDgQPSabYzgT/G"}`): "/logRecords/0/traceId has to be hexadecimal",
		logsOf(`{"timeUnixNano":-1}`):                "timeUnixNano has to be of the type fixed64",
		logsOf(`{"body":{"intValue":1.5}}`):          "intValue has to be of the type int64",
		logsOf(`{"body":"text"}`):                    "body has to be an object",
		logsOf(`{"severityText":7}`):                 "severityText has to be a string",
	} {
		if _, _, err := flattenJSON(Logs, text); fault.CodeOf(err) != "malformed_request" || !strings.Contains(err.Error(), reason) {
			t.Errorf("%s: got %v, want %s", text, err, reason)
		}
	}
	spans := canonical(t, Traces, examples[1].request)
	for name, request := range map[string][]byte{"cut off": spans[:len(spans)/2], "text": []byte("hello, world")} {
		if _, _, err := flatten(Traces, request); fault.CodeOf(err) != "malformed_request" {
			t.Errorf("%s: got %v", name, err)
		}
	}
	if _, _, err := flatten(Logs, spans); fault.CodeOf(err) != "malformed_request" {
		t.Errorf("spans as logs: got %v", err)
	}
}

func TestTextThatIsNotUTF8(t *testing.T) {
	request := bytes.Replace(canonical(t, Logs, logsOf(`{"body":{"stringValue":"a?c"}}`)), []byte("a?c"), []byte("a\xffc"), 1)
	if records, _, err := flatten(Logs, request); err != nil || !strings.Contains(records[0], "\"body\":\"a\ufffdc\"") {
		t.Errorf("got %q, %v", records, err)
	}
}

func TestFromJSONReservesItsResult(t *testing.T) {
	text := `{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"histogram":{"dataPoints":[{"bucketCounts":[0` +
		strings.Repeat(",0", 10_000) + `]}]}}]}]}]}`
	var reserved int64
	request, err := Metrics.FromJSON([]byte(text), func(bytes int64) error { reserved += bytes; return nil })
	if err != nil || len(request) < 4*len(text) || reserved != int64(cap(request)) {
		t.Errorf("%d bytes are reserved for %d: %v", reserved, cap(request), err)
	}
}

// checkRecords checks what holds for any request: records are JSON that queries can read, within the limits. If the
// library accepts the request, each of its items is stored or counted.
func checkRecords(t *testing.T, s Signal, request []byte) {
	records, rejected, err := flatten(s, request)
	if err != nil {
		if fault.CodeOf(err) != "malformed_request" {
			t.Fatal(err)
		}
		return
	}
	for _, record := range records {
		if err := jsoncodec.Valid([]byte(record)); err != nil || len(record) > testOptions.RecordBytes {
			t.Fatalf("%s: %v", record, err)
		}
	}
	var decoded logs.LogsData
	if s != Logs || proto.Unmarshal(request, &decoded) != nil {
		return
	}
	items := 0
	for _, resource := range decoded.ResourceLogs {
		for _, scope := range resource.ScopeLogs {
			items += len(scope.LogRecords)
		}
	}
	if items != len(records)+int(rejected.Count) {
		t.Fatalf("%d items gave %d records and %+v", items, len(records), rejected)
	}
}

var allSignals = []Signal{Logs, Traces, Metrics}

func FuzzProtobuf(f *testing.F) {
	for i, e := range examples {
		f.Add(uint8(i), canonical(f, e.signal, e.request))
	}
	f.Fuzz(func(t *testing.T, signal uint8, request []byte) { checkRecords(t, allSignals[signal%3], request) })
}

func FuzzJSON(f *testing.F) {
	for i, e := range examples {
		f.Add(uint8(i), []byte(e.request))
	}
	f.Fuzz(func(t *testing.T, signal uint8, text []byte) {
		s := allSignals[signal%3]
		request, err := s.FromJSON(text, anyMemory)
		if err != nil {
			if fault.CodeOf(err) != "malformed_request" {
				t.Fatal(err)
			}
			return
		}
		if err := (proto.UnmarshalOptions{RecursionLimit: math.MaxInt32}).Unmarshal(request, newRequest(s)); err != nil || !json.Valid(text) {
			t.Fatalf("%q gave %x: %v", text, request, err)
		}
		checkRecords(t, s, request)
	})
}

func BenchmarkSpans(b *testing.B) {
	span := &trace.Span{
		TraceId: bytes.Repeat([]byte{1}, 16), SpanId: bytes.Repeat([]byte{2}, 8), Name: "GET /cart", Kind: trace.Span_SPAN_KIND_SERVER,
		StartTimeUnixNano: 1767603600000000000, EndTimeUnixNano: 1767603600012345678,
	}
	for _, key := range strings.Fields("http.request.method url.path url.scheme server.address user_agent.original") {
		span.Attributes = append(span.Attributes, &common.KeyValue{Key: key, Value: &common.AnyValue{Value: &common.AnyValue_StringValue{StringValue: "some value"}}})
	}
	const spans = 100
	request, _ := proto.Marshal(&trace.TracesData{ResourceSpans: []*trace.ResourceSpans{{ScopeSpans: []*trace.ScopeSpans{{Spans: slices.Repeat([]*trace.Span{span}, spans)}}}}})
	for b.Loop() {
		if r, err := Traces.Flatten(request, testOptions, func(int, []byte) (string, error) { return "", nil }); err != nil || r.Count != 0 {
			b.Fatal(r, err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*spans), "ns/span")
}

func TestFloatsKeepTheirValues(t *testing.T) {
	t.Parallel()
	for sent, want := range map[string]string{
		`"Infinity"`: `"Infinity"`, `"-Infinity"`: `"-Infinity"`, `"NaN"`: `"NaN"`,
		"-0": "-0.0", "100": "100.0", "0.1": "0.1", "1e21": "1e+21", "1e-7": "1e-7",
	} {
		records, _, err := flattenJSON(Logs, logsOf(`{"body":{"doubleValue":`+sent+`}}`))
		if err != nil || len(records) != 1 || !strings.Contains(records[0], `"body":`+want+",") {
			t.Errorf("%s: got %q and %v, want the body %s", sent, records, err, want)
		}
	}
}
