package commands

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// send sends a request, and returns the status and the body of the response. With chunks, the request has no
// Content-Length. With expect, it has the header "Expect: 100-continue".
func send(t *testing.T, client *http.Client, method, address, body string, chunks, expect bool) (int, string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testenv.Patience)
	defer cancel()
	var reader io.Reader = strings.NewReader(body)
	if chunks {
		reader = io.MultiReader(reader)
	}
	request, err := http.NewRequestWithContext(ctx, method, address, reader)
	if err != nil {
		t.Fatal(err)
	}
	if expect {
		request.Header.Set("Expect", "100-continue")
	}
	response, err := client.Do(request)
	if err != nil {
		t.Fatalf("%s %s: %v", method, address, err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, address, err)
	}
	return response.StatusCode, string(answer)
}

// wantKeys checks which keys of a namespace a node lists.
func (m *processCluster) wantKeys(t *testing.T, id, namespace string, want ...string) {
	t.Helper()
	m.wantLatest(t, id, func() error {
		body, err := nodetest.Dial(t, m.url[id]).Get(t.Context(), "/kv/"+namespace, url.Values{"limit": {"1000"}})
		if err != nil {
			return err
		}
		var page struct {
			Keys []struct{ Key string }
		}
		if err := json.Unmarshal(body, &page); err != nil {
			return err
		}
		var keys []string
		for _, k := range page.Keys {
			keys = append(keys, k.Key)
		}
		if !slices.Equal(keys, want) {
			return fmt.Errorf("%s has the keys %q, want %q", namespace, keys, want)
		}
		return nil
	})
}

// TestKeysThroughEveryNode checks that every node decodes the key in a path in the same way, also if it redirects the
// client.
func TestKeysThroughEveryNode(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	m := startCluster(t)
	written := map[string]string{ // as it stands in the path: the key
		"p//q": "p//q", "p%2F%2Fq": "p//q", "/p": "/p", "p/": "p/", "p%2f": "p/", "y%2Fmeta": "y/meta", "y%2Fmeta%2Fmeta": "y/meta/meta",
		"a+b": "a+b", "a%2Bb": "a+b", "a%20b": "a b", "%C3%BC/%E2%82%AC": "ü/€", "a%3Fb%23c": "a?b#c", "100%25": "100%", "a%252Fb": "a%2Fb",
		"a;b=c&d,e": "a;b=c&d,e", "...": "...", "a%2E.b": "a..b", "%22%5C": `"\`,
	}
	refused := []string{"a/../b", "..%2Fb", "%2e%2e/b", "a/%2E/b", "a%00b", "a%0Ab", "%FF", "%zz"}
	for _, namespace := range []string{"app", "sessions", "carts"} { // of different leaders
		for _, id := range []string{"a", "b", "c"} {
			for path, key := range written {
				address := m.url[id] + "/kv/" + namespace + "/" + path
				status, body := send(t, http.DefaultClient, "POST", address, id+path, false, false)
				if status != 200 {
					t.Errorf("POST %s: %d %s", address, status, body)
				}
				m.wantKeys(t, "c", namespace, key)
				if status, body := send(t, http.DefaultClient, "DELETE", address, "", false, false); status != 200 || !strings.Contains(body, `"deleted":true`) {
					t.Errorf("DELETE %s: %d %s", address, status, body)
				}
			}
			for _, path := range refused {
				address := m.url[id] + "/kv/" + namespace + "/" + strings.ReplaceAll(path, "%zz", "%25zz%00")
				if status, body := send(t, http.DefaultClient, "POST", address, "x", false, false); status != 400 || !strings.Contains(body, "invalid_key") {
					t.Errorf("POST %s: %d %s", address, status, body)
				}
			}
			for _, key := range []string{"p//q", "/p", "y/meta", "a+b c", "ü?#%2F"} {
				for _, args := range [][]string{{"put", namespace, key, "value of " + id}, {"get", namespace, key}, {"meta", namespace, key}, {"delete", namespace, key}} {
					out := leat(t, "", nil, append([]string{"kv"}, append(args, "--server", m.url[id])...)...)
					if out.exit != 0 || args[0] == "get" && out.out != "value of "+id+"\n" || args[0] == "delete" && !strings.HasSuffix(out.out, "is deleted\n") {
						t.Errorf("leat kv %q at %s: %+v", args, id, out)
					}
				}
			}
			m.wantKeys(t, id, namespace)
		}
	}
}

// TestStreamedWrites checks that every node accepts a chunked write without a redirect, because the client could not
// send the body again. A write of known length is redirected to the leader.
func TestStreamedWrites(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	m := startCluster(t)
	plain := &http.Client{
		Transport:     &http.Transport{ExpectContinueTimeout: 10 * time.Second},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	t.Cleanup(plain.CloseIdleConnections)
	redirected := 0
	for _, id := range []string{"a", "b", "c"} {
		spec := fmt.Sprintf(`{"name":"q-%s","source":{"topic":"orders"}}`, id)
		for i, c := range []struct{ method, path, body string }{
			{"POST", "/broker/topics", `{"name":"orders","partitions":3}`},
			{"POST", "/broker/topics", `{"name":"t-` + id + `","partitions":3}`},
			{"POST", "/broker/topics/orders/produce?partition=0", "record"},
			{"POST", "/broker/topics/orders/produce?partition=1&idempotency_key=k" + id, "record"},
			{"POST", "/broker/topics/orders/produce?partition=2&acks=all", "record"},
			{"POST", "/broker/topics/orders/produce-ndjson?partition=0", "one\ntwo\n"},
			{"POST", "/broker/commit", `{"topic":"orders","group":"g","partition":0,"offset":1}`},
			{"POST", "/broker/delete-before", `{"topic":"t-` + id + `","partition":0,"before_offset":0}`},
			{"POST", "/broker/retention", `{"topic":"t-` + id + `","ttl_ms":100000000}`},
			{"POST", "/kv/app/" + id, "value"},
			{"POST", "/kv/carts/" + id, "value"},
			{"POST", "/queries", spec},
			{"PUT", "/queries/q-" + id, spec},
			{"POST", "/subjects/" + id + "/versions", `{"schema":"\"string\""}`},
			{"PUT", "/config/" + id, `{"compatibility":"NONE"}`},
			{"POST", "/cluster/balance", ""},
			{"POST", "/cluster/transfer", `{"shard":1,"to":"` + id + `"}`},
			{"POST", "/cluster/transfer", `{"shard":2,"to":"` + id + `"}`},
		} {
			status, body := send(t, plain, c.method, m.url[id]+c.path, c.body, true, i%2 == 1)
			if status/100 != 2 {
				t.Errorf("%s %s at %s: %d %s", c.method, c.path, id, status, body)
			}
			if strings.HasPrefix(c.path, "/kv/") {
				if status, body := send(t, plain, "GET", m.url[id]+c.path, "", false, false); !strings.Contains(body, `{"value":"dmFsdWU="`) {
					t.Errorf("%s at %s holds %d %s", c.path, id, status, body)
				}
				if status, _ := send(t, plain, c.method, m.url[id]+c.path, c.body, false, i%2 == 1); status == http.StatusTemporaryRedirect {
					redirected++
				}
			}
		}
	}
	if redirected == 0 {
		t.Error("no write of a known length was sent to another node")
	}
}

// leaders returns what a node knows about the leader of each shard: its name, empty while there is none, and its term.
func (m *processCluster) leaders(t *testing.T, id string) string {
	t.Helper()
	body, err := nodetest.Dial(t, m.url[id]).Get(t.Context(), "/cluster", nil)
	var cluster struct {
		Shards []struct {
			Leader string `json:"leader_id"`
			Term   uint64
		}
	}
	if err == nil {
		err = json.Unmarshal(body, &cluster)
	}
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(cluster.Shards)
}

// wantLatest calls check, which makes a read that needs no quorum. While the node knows no leader, such a read may
// return older state, so check is repeated then. Otherwise the first error fails the test.
func (m *processCluster) wantLatest(t *testing.T, id string, check func() error) {
	t.Helper()
	testenv.Succeeds(t, "node "+id+" returns what was acknowledged", func() error {
		before := m.leaders(t, id)
		err := check()
		if err == nil {
			return nil
		}
		after := m.leaders(t, id)
		if after == before && !strings.Contains(after, "{ ") {
			t.Fatalf("node %s, which knows the leaders %s: %v", id, after, err)
		}
		return err
	})
}

// TestCommittedIsNotReadAgain checks that a group whose requests rotate over all nodes gets every record once, and that
// each response reflects the last commit.
func TestCommittedIsNotReadAgain(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	m := startCluster(t)
	ids := []string{"a", "b", "c"}
	nodes := []*nodetest.Client{nodetest.Dial(t, m.url["a"]), nodetest.Dial(t, m.url["b"]), nodetest.Dial(t, m.url["c"])}
	nodes[0].MustPost(t, "/broker/topics", map[string]any{"name": "orders", "partitions": 1})
	const records = 300
	send(t, http.DefaultClient, "POST", m.url["b"]+"/broker/topics/orders/produce-ndjson?partition=0", strings.Repeat("record\n", records), false, false)
	type place struct {
		Messages  []struct{ Offset int }
		Next      int `json:"next_offset"`
		Committed int `json:"committed_offset"` // -1 = nothing
	}
	read := func(i int, query url.Values) place {
		t.Helper()
		got := place{Committed: -1}
		body, err := nodes[i%3].Get(t.Context(), "/broker/consume/orders/g/0", query)
		if err == nil {
			err = json.Unmarshal(body, &got)
		}
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	for want := range records {
		got := read(want, url.Values{"limit": {"1"}})
		if len(got.Messages) != 1 || got.Messages[0].Offset != want || got.Next != want+1 || got.Committed != want-1 {
			t.Fatalf("after the commit of %d: %+v", want-1, got)
		}
		nodes[(want+1)%3].MustPost(t, "/broker/commit", map[string]any{"topic": "orders", "group": "g", "partition": 0, "offset": want})
		m.wantLatest(t, ids[(want+2)%3], func() error {
			got := read(want+2, url.Values{"offset": {"0"}, "limit": {"1"}})
			if got.Committed != want {
				return fmt.Errorf("after the commit of %d, with an offset: %+v", want, got)
			}
			return nil
		})
	}
	for i := range nodes {
		for path, want := range map[string]string{
			"/broker/topics/orders/groups": `"committed_offset":299,"next_offset":300,"lag":0`,
			"/broker/topics/orders":        `"next_offset":300`,
		} {
			m.wantLatest(t, ids[i], func() error {
				body, err := nodes[i].Get(t.Context(), path, nil)
				if err == nil && !strings.Contains(string(body), want) {
					err = fmt.Errorf("%s: %s", path, body)
				}
				return err
			})
		}
	}
}

// TestForwardedWrites: a client that cannot follow a redirect, such as the web console, writes through any node.
func TestForwardedWrites(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	m := startCluster(t)
	client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	write := func(id, header string) int {
		request, err := http.NewRequestWithContext(t.Context(), "POST", m.url[id]+"/kv/app/key", strings.NewReader(id))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Leat-Forward", header)
		response, err := client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		return response.StatusCode
	}
	testenv.Eventually(t, "all nodes but the leader redirect", func() bool { // the leader may change once after the start
		redirected := 0
		for _, id := range []string{"a", "b", "c"} {
			if status := write(id, ""); status == http.StatusTemporaryRedirect {
				redirected++
			} else if status != http.StatusOK {
				t.Errorf("a write at %s: %d", id, status)
			}
			if status := write(id, "1"); status != http.StatusOK {
				t.Errorf("a write at %s with Leat-Forward: %d", id, status)
			}
		}
		return redirected == 2
	})
}
