package api

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"leat/api/httperror"
	"leat/cluster/kv"
	"leat/queries/engine/monitor"
)

func TestView(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.want(201, "", "POST", "/queries", `{"name":"q","source":{"topic":"t"}}`, "Content-Type: application/json")
	s.queries.change("q", func(q *fakeQuery) {
		q.rows = append(q.rows, []byte(`{"flight":"a b/&","window_start":-10}`), []byte(`{"flight":"a b/&","window_start":20}`))
	})
	s.want(200, `{"ok":true,"row":{"flight":"a b/&","window_start":20}}`, "GET", "/queries/q/view?key=a%20b%2F%26", "")
	s.want(200, `{"ok":true,"row":{"flight":"a b/&","window_start":-10}}`, "GET", "/queries/q/view?key=a+b/%26&window_start=-10", "")
	s.want(200, `{"ok":true,"rows":[{"flight":"a b/&","window_start":-10}],"next":"-flight/x"}`, "GET", "/queries/q/view?order=-flight&limit=1&after=x", "")
	s.want(200, `{"ok":true,"rows":[{"flight":"a b/&","window_start":-10},{"flight":"a b/&","window_start":20}],"next":null}`, "GET", "/queries/q/view?after=x", "")
	s.want(200, `{"ok":true,"rows":[{"flight":"a b/&","window_start":-10},{"flight":"a b/&","window_start":20}],"next":null}`, "GET", "/queries/q/view?order=flight", "")
	s.wantError(400, "invalid_parameter", "GET", "/queries/q/view?order=flight&key=a", "")
	s.wantError(404, "not_found", "GET", "/queries/q/view?key=b", "")
	s.wantError(404, "not_found", "GET", "/queries/q/view?key=", "")
	s.wantError(404, "unknown_query", "GET", "/queries/no/view?key=b", "")
	s.wantError(422, "not_grouped", "GET", "/queries/q/view", "")
	for query, parameter := range map[string]string{
		"key=a&key=b": "key", "key=a&window_start=x": "window_start", "key=a&window_start=": "window_start",
		"key=a&window_start=%2B5": "window_start", "key=a&window_start=5&window_start=5": "window_start", "key=%zz": "key",
	} {
		if m := s.wantError(400, "invalid_parameter", "GET", "/queries/q/view?"+query, ""); m["parameter"] != parameter {
			t.Errorf("%s: %v", query, m)
		}
	}
	for _, query := range []string{"ke=a", "key...=a"} {
		if m := s.wantError(400, "unknown_parameter", "GET", "/queries/q/view?"+query, ""); strings.Contains(m["message"].(string), `mean "key..."`) {
			t.Errorf("%s: %v", query, m)
		}
	}
	if a := s.do("HEAD", "/queries/q/view?key=a+b/%26", http.NoBody); a.status != 200 {
		t.Errorf("HEAD: %d", a.status)
	}
	// A status looks at the records of the sources; who asks for rows does not pay for that.
	s.want(200, "", "GET", "/queries/q/results", "")
	asked := func() int { s.queries.mu.Lock(); defer s.queries.mu.Unlock(); return s.queries.statuses }
	if n := asked(); n != 0 {
		t.Errorf("%d times for the status", n)
	}
	s.want(200, "", "GET", "/queries/q", "")
	if n := asked(); n != 1 {
		t.Errorf("the status was asked for %d times", n)
	}
}

// TestScrapeOutlastsACall: a scrape cannot continue in the next call, so it has more time than other calls.
func TestScrapeOutlastsACall(t *testing.T) {
	t.Parallel()
	s := withTopic(t, nil)
	s.want(201, "", "POST", "/queries", `{"name":"large","source":{"topic":"t"}}`)
	s.wantError(422, "not_grouped", "GET", "/queries/large/view?format=prometheus", "")
}

// Who writes to namespaces otherwise keeps to the rules of the calls.
func TestNamespaces(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Limits.DocumentBytes = 1000 })
	n := kv.New(s.node, s.node, kv.Limits{ValueBytes: 5, DocumentBytes: 1000, Wait: time.Second})
	s.want(200, "", "POST", "/kv/app/a/b", "hello")
	shard, prefix := n.Space("app")
	if doc, _ := s.node.Doc(shard, prefix+"a/b"); string(doc.Value) != "hello" {
		t.Errorf("the key of the call is not at %d, %q", shard, prefix)
	}
	before := s.node.confirms.Load()
	if err := n.Fresh(t.Context(), "app"); err != nil {
		t.Error(err)
	}
	if got := s.node.confirms.Load() - before; got != 1 {
		t.Errorf("%d confirmations", got)
	}
	if value, version, failed := n.ValueContext(t.Context(), "app", "a/b"); failed != nil || string(value) != "hello" || version == 0 {
		t.Errorf("the key holds %q at version %d", value, version)
	}
	if value, version, failed := n.ValueContext(t.Context(), "app", "a"); failed != nil || value != nil || version != 0 {
		t.Errorf("a key that is not there holds %q at version %d", value, version)
	}
	if err := n.Check("a/b", []byte("12345")); err != nil {
		t.Error(err)
	}
	for key, code := range map[string]string{"": "invalid_key", "a/../b": "invalid_key", "a\nb": "invalid_key", strings.Repeat("k", 1025): "invalid_key", "k": "value_too_large"} {
		if f := httperror.Classify(n.Check(key, []byte("123456"))); f.Code != code {
			t.Errorf("%q: %v", httperror.Clip(key), f)
		}
	}
	if err := n.Room(shard); err != nil {
		t.Error(err)
	}
}

func (f *fakeQueries) Stale(name string) *monitor.Stale {
	f.mu.Lock()
	defer f.mu.Unlock()
	if q, err := f.get(name); err == nil {
		return q.stale
	}
	return nil
}

// TestStaleView: an answer says that the view is stale, but only a token that may read the status learns the details.
func TestStaleView(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Tokens = tokens(t, "root:viewer@view") })
	const root, viewer = "Authorization: Bearer root", "Authorization: Bearer viewer"
	s.want(201, "", "POST", "/queries", `{"name":"q","source":{"topic":"t"}}`, root)
	s.queries.change("q", func(q *fakeQuery) {
		q.rows = append(q.rows, []byte(`{"flight":"a"}`))
		q.stale = &monitor.Stale{AsOfMs: 7, AgeMs: 5, Wait: monitor.Wait{Reason: "table_stopped", Message: "secret"}}
	})
	for _, query := range []string{"key=a", "key=missing", "limit=1"} {
		for _, token := range []string{root, viewer} {
			a := s.do("GET", "/queries/q/view?"+query, http.NoBody, token)
			if !strings.Contains(a.body, `"stale":{"as_of_ms":7,"age_ms":5,"reason":"table_stopped","message":"`) ||
				strings.Contains(a.body, "secret") != (token == root) {
				t.Errorf("%s with %s: %s", query, token, a.body)
			}
		}
	}
}
