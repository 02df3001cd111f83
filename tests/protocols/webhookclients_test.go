package protocols

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// TestHTTPClientWebhooks: the libraries of Standard Webhooks and CloudEvents send to a node that leads no shard, in a
// cluster with tokens.
func TestHTTPClientWebhooks(t *testing.T) {
	c := downloadKafkaClients(t, "webhooks", pip("python"))
	const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
	port := testenv.Ports(t, 3)
	list := fmt.Sprintf("a:127.0.0.1:%d:2,b:127.0.0.1:%d:1,c:127.0.0.1:%d:0", port, port+1, port+2)
	var nodes []*nodetest.Node
	for _, id := range []string{"a", "b", "c"} {
		nodes = append(nodes, launchWith(t, t.TempDir(), []string{"SHOP=" + secret, "LEAT_TOKENS=root", "LEAT_HOOK_ENV=SHOP"},
			"--node-id", id, "--nodes", list))
	}
	for _, n := range nodes {
		n.URL = n.Ready(t)
	}
	admin, follower := nodetest.DialAs(t, nodes[0].URL, "root"), nodetest.DialAs(t, nodes[2].URL, "root")
	topics := []string{"signed", "events", "ordered"}
	for _, topic := range topics {
		testenv.Succeeds(t, "the topic is created", func() error {
			_, err := admin.Post(t.Context(), "/broker/topics", map[string]any{
				"name": topic, "partitions": 1, "webhook": map[string]any{"secret_env": []string{"SHOP"}},
			})
			return err
		})
	}

	printed := c.run(t, "python", "", "python3", "senders.py", nodes[2].URL, secret)
	metrics, err := follower.Get(t.Context(), "/metrics", nil)
	if err != nil || strings.Count(string(metrics), "\nleat_shard_leader{") == 0 {
		t.Fatalf("%v: %s", err, metrics)
	}
	for line := range strings.Lines(string(metrics)) {
		if strings.HasPrefix(line, "leat_shard_leader{") && !strings.HasSuffix(line, " 0\n") {
			t.Errorf("the node is no follower: %s", line)
		}
	}
	for _, topic := range topics {
		var read struct {
			Messages []struct {
				Value   string
				Headers map[string]string
			}
		}
		body, err := admin.Get(t.Context(), "/broker/consume/"+topic+"/g/0", url.Values{"offset": {"0"}, "limit": {"1000"}})
		if err == nil {
			err = json.Unmarshal(body, &read)
		}
		if err != nil {
			t.Fatal(err)
		}
		printed += fmt.Sprintln(topic, "has", len(read.Messages))
		for i, m := range read.Messages {
			if topic != "ordered" || m.Headers["ce_id"] != fmt.Sprint("e", i) {
				printed += fmt.Sprintln(m.Value, m.Headers)
			}
		}
	}
	testenv.Golden(t, "testdata/webhooks/python/senders.out", printed)
}
