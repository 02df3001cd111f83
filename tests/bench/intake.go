//go:build linux

package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	trace "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"leat/client"
	"leat/codecs/otlp"
)

// enforcedCosts compares wide orders that are posted to a topic with enforce_schema with the same orders and subject=.
func (e *engineBench) enforcedCosts() error {
	const perCall, passes = 300, 5 // a call has about 1 MB
	source, err := e.testdata("wide")
	if err != nil {
		return err
	}
	avro, err := os.ReadFile(filepath.Join(source, "order.avsc"))
	if err != nil {
		return err
	}
	node, lines, calls := e.leat.client, newWideOrders().lines(perCall), e.scaled(16)
	_, err1 := node.Schemas().Register(e.ctx, "enforced-value", client.Definition{Text: string(avro)})
	_, err2 := node.CreateTopicWith(e.ctx, "enforced", client.TopicOptions{EnforceSchema: true})
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	posting := func(topic string, o client.ProduceOptions) contestant {
		return e.repeating(topic, calls, perCall, func() error {
			_, err := node.ProduceLines(e.ctx, topic, lines, o)
			return err
		})
	}
	all, err := alternate(passes*e.rounds, posting("enforced", client.ProduceOptions{}),
		posting("plain", client.ProduceOptions{Subject: "enforced-value"}))
	if err == nil {
		e.report.add(costRow("an enforced Avro schema", all[0], "an order with subject=", all[1]))
	}
	return err
}

// spanCosts compares spans in OTLP's Protobuf with their flat records in NDJSON.
func (e *engineBench) spanCosts() error {
	const perCall, passes = 512, 5 // the batch of OpenTelemetry's SDKs
	var spans trace.TracesData
	converted, err1 := otlp.Traces.FromJSON(serverSpans(perCall), func(int64) error { return nil })
	err2 := proto.Unmarshal(converted, &spans)
	request, err3 := proto.Marshal(&spans) // as an SDK encodes it
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	var lines []byte
	_, err := otlp.Traces.Flatten(request, otlp.Options{RecordBytes: 1 << 20, TotalBytes: 1 << 30},
		func(_ int, record []byte) (string, error) {
			lines = append(append(lines, record...), '\n')
			return "", nil
		})
	if err != nil {
		return err
	}
	posting := func(path, contentType string, body []byte) contestant {
		return e.repeating(path, e.scaled(200), perCall, func() error {
			_, err := e.leat.client.Call(e.ctx, client.Request{
				Method: http.MethodPost, Path: path, Body: body, Header: http.Header{"Content-Type": {contentType}},
			})
			return err
		})
	}
	all, err := alternate(passes*e.rounds, posting("/v1/traces", "application/x-protobuf", request),
		posting("/broker/topics/flat/produce-ndjson", "application/x-ndjson", lines))
	if err == nil {
		e.report.add(costRow("a span in OTLP", all[0], "its flat record in NDJSON", all[1]))
	}
	return err
}

// repeating returns a contestant that makes a call several times, and counts records by the node's processor time.
func (e *engineBench) repeating(name string, calls, perCall int, call func() error) contestant {
	return contestant{name, func() (outcome, error) {
		return e.unitsPerCoreSecond(calls*perCall, func() (err error) {
			for i := 0; err == nil && i < calls; i++ {
				err = call()
			}
			return err
		})
	}}
}

// serverSpans returns a request in JSON with the spans of an HTTP server, which have the usual attributes.
func serverSpans(count int) []byte {
	attributes := func(pairs ...string) string {
		var list []string
		for i := 0; i < len(pairs); i += 2 {
			list = append(list, fmt.Sprintf(`{"key":%q,"value":{"stringValue":%q}}`, pairs[i], pairs[i+1]))
		}
		return strings.Join(list, ",")
	}
	var spans []string
	for i := range count {
		start, id := 1767225600000000000+int64(i)*1_234_567, uint64(i+1)*0x9E3779B97F4A7C15
		spans = append(spans, fmt.Sprintf(`{"traceId":"%016x%016[1]x","spanId":"%016[1]x","name":"GET /cart/{id}","kind":2,`+
			`"startTimeUnixNano":%d,"endTimeUnixNano":%d,"flags":256,"status":{"code":%d},"attributes":[%s,`+
			`{"key":"http.response.status_code","value":{"intValue":200}}]}`, id, start, start+int64(id%5e7), i%20/19*2,
			attributes("http.request.method", "GET", "http.route", "/cart/{id}", "url.path", fmt.Sprint("/cart/", i),
				"url.scheme", "https", "server.address", "shop.example.com")))
	}
	return fmt.Appendf(nil, `{"resourceSpans":[{"resource":{"attributes":[%s]},"scopeSpans":[{"scope":{"name":"http"},`+
		`"spans":[%s]}]}]}`, attributes("service.name", "checkout", "telemetry.sdk.language", "python",
		"telemetry.sdk.name", "opentelemetry", "telemetry.sdk.version", "1.45.2"), strings.Join(spans, ","))
}
