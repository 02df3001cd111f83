package commands

import (
	"encoding/json"
	"strings"
	"testing"

	"leat/tests/nodetest"
)

// TestBenchCounters checks that the topic has the records that leat bench reports, plus at most those of the requests
// in flight at the end.
func TestBenchCounters(t *testing.T) {
	t.Parallel()
	server := start(t, t.TempDir())
	c := nodetest.Dial(t, server.URL)
	c.MustPost(t, "/broker/topics", map[string]any{"name": "t", "partitions": 2})
	env := map[string]string{"LEAT_SERVER": server.URL}
	if got := leat(t, "", env, "bench", "consume", "t"); got.exit != exitFailure || !strings.Contains(got.err, "topic t has no records") {
		t.Errorf("an empty topic: exit %d, %s", got.exit, got.err)
	}
	const connections, batch, size = 3, 5, 20
	m := bench(t, env, "produce", "t", "--connections", "3", "--batch", "5", "--size", "20", "--duration", "300ms")
	topic, err := c.Topic(t.Context(), "t")
	if err != nil {
		t.Fatal(err)
	}
	written := topic.Partitions[0].Next + topic.Partitions[1].Next
	if m.Records == 0 || m.Records != m.Requests*batch || m.Bytes != m.Records*size || written < m.Records || written > m.Records+connections*batch {
		t.Errorf("%d are written, and it says %+v", written, m)
	}
	if l := m.Latency; l.P50 <= 0 || l.P50 > l.P90 || l.P90 > l.P99 || l.P99 > l.Max+0.1 {
		t.Errorf("latencies %+v", l)
	}
	if m := bench(t, env, "consume", "t", "--connections", "2", "--duration", "200ms"); m.Records == 0 || m.Requests == 0 || m.Failed != 0 {
		t.Errorf("%+v", m)
	}
}

// measured is the output of leat bench.
type measured struct {
	Requests, Records, Bytes, Failed int64
	Latency                          struct{ P50, P90, P99, Max float64 } `json:"latency_ms"`
}

func bench(t *testing.T, env map[string]string, args ...string) (m measured) {
	t.Helper()
	got := leat(t, "", env, append([]string{"bench", "-o", "json"}, args...)...)
	if err := json.Unmarshal([]byte(got.out), &m); got.exit != exitOK || err != nil {
		t.Fatalf("exit %d, %v, %s%s", got.exit, err, got.out, got.err)
	}
	return m
}
