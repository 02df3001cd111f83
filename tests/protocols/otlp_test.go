package protocols

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// runSpec returns the rows of a spec as JSON.
func runSpec(t *testing.T, c *nodetest.Client, spec string) string {
	t.Helper()
	var answer struct{ Rows json.RawMessage }
	body, err := c.Call(t.Context(), client.Request{Method: http.MethodPost, Path: "/queries/run", Body: []byte(spec)})
	if err == nil {
		err = json.Unmarshal(body, &answer)
	}
	if err != nil {
		t.Fatalf("%s: %v", spec, err)
	}
	return string(answer.Rows)
}

// TestHTTPClientOpenTelemetry: the SDK for Python, which takes a redirect for success, sends to a node that leads no
// shard.
func TestHTTPClientOpenTelemetry(t *testing.T) {
	c := downloadKafkaClients(t, "otel", pip("python"))
	port := testenv.Ports(t, 3)
	list := fmt.Sprintf("a:127.0.0.1:%d:2,b:127.0.0.1:%d:1,c:127.0.0.1:%d:0", port, port+1, port+2)
	var nodes []*nodetest.Node
	for _, id := range []string{"a", "b", "c"} {
		nodes = append(nodes, launchWith(t, t.TempDir(), []string{"LEAT_TOKENS=root:service@produce=shop."}, "--node-id", id, "--nodes", list))
	}
	for _, n := range nodes {
		n.URL = n.Ready(t)
	}
	follower := nodetest.DialAs(t, nodes[2].URL, "root")
	leadsNothing := func() error {
		metrics, err := follower.Get(t.Context(), "/metrics", nil)
		if err != nil || !strings.Contains(string(metrics), "\nleat_shard_leader{") {
			return fmt.Errorf("the metrics name no leaders: %w", err)
		}
		for line := range strings.Lines(string(metrics)) {
			if strings.HasPrefix(line, "leat_shard_leader{") && !strings.HasSuffix(line, " 0\n") {
				return fmt.Errorf("the node is no follower: %s", line)
			}
		}
		return nil
	}
	testenv.Succeeds(t, "the node follows", leadsNothing)
	if printed := c.run(t, "python", "", "python3", "service.py", nodes[2].URL+"/otlp/shop", "service"); printed != "" {
		t.Errorf("the SDK has logged:\n%s", printed)
	}
	if err := leadsNothing(); err != nil {
		t.Error(err)
	}
	for spec, want := range map[string]string{
		`{"source":{"topic":"shop.traces","event_time":"time"},"group_by":["service","scope","kind"],"aggregate":{"spans":"count()",
			"errors":"count(status == 'error' ? 1 : nil)","ids":"sum(attributes['order.id'])"}}`: `[{"service":"checkout","scope":"shop","kind":"server","spans":1500,"errors":150,"ids":1124250}]`,
		`{"sql":"SELECT l.severity, l.body, s.status_message FROM \"shop.logs\" l JOIN \"shop.traces\" s USING (trace_id, span_id)"}`: `[{"severity":"ERROR","body":"declined","status_message":"declined"}]`,
		`{"source":{"topic":"shop.metrics"},"filter":"name == 'orders'","select":{"type":"type","t":"temporality","v":"value"}}`:      `[{"type":"sum","t":"cumulative","v":1500}]`,
		`{"source":{"topic":"shop.metrics"},"filter":"name == 'size'","select":{"type":"type","unit":"unit","n":"count"}}`:            `[{"type":"histogram","unit":"By","n":1500}]`,
	} {
		if got := runSpec(t, follower, spec); got != want {
			t.Errorf("%s:\n got %s\nwant %s", spec, got, want)
		}
	}
}
