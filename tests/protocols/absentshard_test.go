package protocols

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// absentCluster is a cluster of four nodes with one data shard, so one node keeps no topic, key, group or query.
type absentCluster struct {
	leader   *nodetest.Node // of the data shard. It does not serve Kafka's protocol, so the others cannot refer clients to it.
	follower *kafkaNode
	absent   *kafkaNode
}

func startAbsentCluster(t *testing.T) *absentCluster {
	t.Helper()
	port := testenv.Ports(t, 6)
	nodes := fmt.Sprintf("a:127.0.0.1:%d:2,b:127.0.0.1:%d:1,c:127.0.0.1:%d:1", port, port+1, port+2)
	founders := []*nodetest.Node{
		launch(t, t.TempDir(), "--node-id", "a", "--nodes", nodes),
		launch(t, t.TempDir(), "--node-id", "b", "--nodes", nodes, "--kafka-port", strconv.Itoa(port+4)),
		launch(t, t.TempDir(), "--node-id", "c", "--nodes", nodes),
	}
	for _, n := range founders {
		n.URL = n.Ready(t)
	}
	c := &absentCluster{leader: founders[0], follower: &kafkaNode{founders[1], port + 4}}
	change := func(path string, value map[string]any) {
		testenv.Succeeds(t, "POST "+path, func() error {
			_, err := nodetest.Dial(t, c.leader.URL).Post(t.Context(), path, value)
			return err
		})
	}
	change("/cluster/members", map[string]any{"id": "d", "raft_address": fmt.Sprint("127.0.0.1:", port+3)})
	c.absent = startKafka(t, t.TempDir(), port+5, "--node-id", "d", "--join", c.leader.URL)
	// With another leader for the metadata, a call that changes both shards needs two other nodes.
	change("/cluster/transfer", map[string]any{"shard": 1, "to": "c"})
	change("/cluster/transfer", map[string]any{"shard": 2, "to": "a"})
	for url, role := range map[string]string{c.follower.URL: "follower", c.absent.URL: "none"} {
		testenv.Succeeds(t, "the node has the role "+role, func() error { return hasRole(t, url, role) })
	}
	return c
}

// hasRole returns nil if a node has a role in the only data shard, and knows the final members and leaders.
func hasRole(t *testing.T, url, role string) error {
	c := nodetest.Dial(t, url)
	members, err := c.Get(t.Context(), "/cluster/members", nil)
	if err != nil || strings.Count(string(members), `"voting"`) != 4 {
		return fmt.Errorf("%s, %w", members, err)
	}
	var state struct {
		Shards []struct {
			Role   string
			Leader string `json:"leader_id"`
		}
		Nodes []struct{ Reachable bool }
	}
	body, err := c.Get(t.Context(), "/cluster", nil)
	if err == nil {
		err = json.Unmarshal(body, &state)
	}
	got := fmt.Sprint(state)
	if want := "{[{follower c} {" + role + " a}] [{true} {true} {true} {true}]}"; err != nil || got != want {
		return fmt.Errorf("%s, want %s: %w", got, want, err)
	}
	return nil
}

// TestNodeWithoutTheShard makes every call of both protocols at a node that keeps the data and at one that does not,
// and compares the answers. The calls end with the deletion of what they have created, so all runs use the same names.
func TestNodeWithoutTheShard(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := startAbsentCluster(t)
	t.Run("HTTP", func(t *testing.T) {
		checkRoutesAreTried(t, c.absent.URL)
		want := tryRoutes(t, c.follower.URL, nil)
		compareRuns(t, "with redirects", tryRoutes(t, c.absent.URL, nil), want)
		compareRuns(t, "with forwarding", tryRoutes(t, c.absent.URL, http.Header{"Leat-Forward": {"1"}}), want)
	})
	t.Run("Kafka", func(t *testing.T) {
		want := tryKafkaCalls(t, c.follower)
		c.follower.Kill() // as long as it runs, it coordinates the groups
		testenv.Eventually(t, "the node without the shard coordinates the groups", func() bool {
			request := &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{trialGroup}}
			found := converse(t, c.absent.address()).send(request).(*kmsg.FindCoordinatorResponse)
			return int(found.Coordinators[0].Port) == c.absent.port
		})
		compareRuns(t, "the calls", tryKafkaCalls(t, c.absent), want)
	})
}

func compareRuns(t *testing.T, what string, got, want []notedAnswer) {
	t.Helper()
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("%s: %s\nwithout the shard: %s\n   with the shard: %s", what, want[i].what, got[i].text, want[i].text)
		}
	}
}

// masked returns JSON without the values of the members whose name matches volatile. Other text is returned as it is.
func masked(text []byte, volatile *regexp.Regexp) string {
	var mask func(value any)
	mask = func(value any) {
		switch value := value.(type) {
		case []any:
			for _, element := range value {
				mask(element)
			}
		case map[string]any:
			for name, member := range value {
				mask(member)
				if member != nil && volatile.MatchString(name) {
					value[name] = "*"
				}
			}
		}
	}
	var value any
	if json.Unmarshal(text, &value) != nil {
		return string(text)
	}
	mask(value)
	text, _ = json.Marshal(value)
	return string(text)
}
