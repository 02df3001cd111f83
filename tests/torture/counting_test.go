package torture

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"leat/internal/testenv"
)

// counting produces numbered records into the topic numbers. Queries copy them to topics, namespaces and a webhook:
// so many that some of each kind move when shards are added.
type counting struct {
	f    *fleet
	next int
	hook *httptest.Server

	mu     sync.Mutex
	bodies map[string]string // that the webhook has got, by idempotency key
}

const (
	countedPartitions = 6
	countedQueries    = 3 // of each kind
)

// newCounting has to be called before the nodes start.
func newCounting(t *testing.T, f *fleet) *counting {
	n := &counting{f: f, bodies: make(map[string]string)}
	n.hook = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // the node was killed
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		key := r.Header.Get("Idempotency-Key")
		if before, repeated := n.bodies[key]; repeated && before != string(body) {
			t.Errorf("request %s is repeated as %s, and was %s", key, body, before)
		}
		n.bodies[key] = string(body)
	}))
	t.Cleanup(n.hook.Close)
	f.args = append(f.args, "--webhook-allow", n.hook.Listener.Addr().String())
	return n
}

func (n *counting) begin(t *testing.T) {
	t.Helper()
	c := n.f.dial(t)
	create := func(topic string) {
		c.must(t, "POST", "/broker/topics", nil, fmt.Sprintf(`{"name":%q,"partitions":%d}`, topic, countedPartitions))
	}
	create("numbers")
	for i := range countedQueries {
		create(fmt.Sprint("copies", i))
		for kind, sink := range map[string]string{
			"topic": fmt.Sprintf(`{"topic":"copies%d","key":"id"}`, i),
			"keys":  fmt.Sprintf(`{"kv":"copies%d","key":"id"}`, i),
			"hook":  fmt.Sprintf(`{"webhook":%q,"batch":20}`, n.hook.URL),
		} {
			ask(t, c, fmt.Sprint(kind, i), `"source":{"topic":"numbers"},"select":{"id":"id"},"sink":`+sink)
		}
	}
}

// produce appends records until stop is closed.
func (n *counting) produce(t *testing.T, stop <-chan struct{}) {
	c := n.f.dial(t)
	for ; ; n.next++ {
		select {
		case <-stop:
			return
		default:
			recordOnce(t, c, "numbers", n.next, 0, "")
		}
	}
}

// check waits until every record has been copied everywhere, and fails if one was copied twice.
func (n *counting) check(t *testing.T) {
	t.Helper()
	c := n.f.dial(t)
	once := func(where string, read func() ([]string, error)) {
		testenv.Succeeds(t, fmt.Sprintf("%d records are copied to %s", n.next, where), func() error {
			rows, err := read()
			copied := make(map[string]bool)
			for _, row := range rows {
				if copied[row] {
					t.Fatalf("%s has %s twice", where, row)
				}
				copied[row] = true
			}
			for id := 0; id < n.next && err == nil; id++ {
				if !copied[fmt.Sprintf(`{"id":%d}`, id)] {
					err = fmt.Errorf("record %d is missing", id)
				}
			}
			return err
		})
	}
	for i := range countedQueries {
		name := fmt.Sprint("copies", i)
		once("topic "+name, func() ([]string, error) { return valuesOf(t, c, name) })
		once("namespace "+name, func() (rows []string, err error) {
			keys, _, err := keysOf(t, c, name)
			for key := range keys {
				rows = append(rows, `{"id":`+key+`}`)
			}
			return rows, err
		})
		once(fmt.Sprint("webhook ", i), func() ([]string, error) { return n.delivered(fmt.Sprint("hook", i)) })
		once(fmt.Sprint("the results of keys", i), func() ([]string, error) {
			rows, _, err := rowsOf(t, c, fmt.Sprint("keys", i), 1<<60)
			return rows, err
		})
	}
}

// delivered returns the rows that the webhook has got from a query, without repeated requests.
func (n *counting) delivered(query string) (all []string, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for key, body := range n.bodies {
		if !strings.HasPrefix(key, query+"/") {
			continue
		}
		var rows []json.RawMessage
		if err := json.Unmarshal([]byte(body), &rows); err != nil {
			return nil, err
		}
		for _, row := range rows {
			all = append(all, string(row))
		}
	}
	return all, nil
}

// valuesOf returns the records of a topic.
func valuesOf(t *testing.T, c *client, topic string) (values []string, err error) {
	for p := range countedPartitions {
		for next, more := int64(0), true; more; {
			var page struct {
				Next     int64 `json:"next_offset"`
				Messages []struct {
					Value string `json:"value"`
				} `json:"messages"`
			}
			a := c.call(t.Context(), "GET", fmt.Sprintf("/broker/consume/%s/check/%d?offset=%d&limit=1000", topic, p, next), nil, "")
			if a.status != 200 || a.read(&page) != nil {
				return nil, fmt.Errorf("%d %.300s", a.status, a.body)
			}
			for _, m := range page.Messages {
				values = append(values, m.Value)
			}
			next, more = page.Next, len(page.Messages) > 0
		}
	}
	return values, nil
}

// keysOf returns the keys of a namespace with their versions, and the version of the first page.
func keysOf(t *testing.T, c *client, namespace string) (keys map[string]int64, version int64, err error) {
	keys = make(map[string]int64)
	for after, more := "", true; more; more = after != "" {
		var page struct {
			Keys []struct {
				Key string `json:"key"`
				CAS int64  `json:"cas"`
			} `json:"keys"`
			Next    string `json:"next_after"`
			Version int64  `json:"version"`
		}
		a := c.call(t.Context(), "GET", "/kv/"+namespace+"?limit=1000&after="+after, nil, "")
		if a.status != 200 || a.read(&page) != nil {
			return nil, 0, fmt.Errorf("%d %.300s", a.status, a.body)
		}
		for _, k := range page.Keys {
			keys[k.Key] = k.CAS
		}
		if after == "" {
			version = page.Version
		}
		after = page.Next
	}
	return keys, version, nil
}
