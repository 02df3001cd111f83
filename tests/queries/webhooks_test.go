package queries

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors"
	"leat/connectors/sinks/webhook"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// receiver is an HTTP server outside the synctest bubble, whose responses a test sets.
type receiver struct {
	mu       sync.Mutex
	status   int
	requests int
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests++
	w.Header().Set("Connection", "close") // an open one would keep the bubble waiting
	if r.status == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", "240")
	}
	w.WriteHeader(r.status)
}

// answer sets the answer, and returns the number of requests since the last call.
func (r *receiver) answer(status int) (requests int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	requests, r.requests, r.status = r.requests, 0, status
	return requests
}

// TestWebhookRetries: a webhook waits as long as its receiver asks. Transient refusals turn rows into dead letters only
// if they persist.
func TestWebhookRetries(t *testing.T) {
	t.Parallel()
	to := &receiver{status: http.StatusTooManyRequests}
	server := httptest.NewServer(to)
	defer server.Close()
	allowed, err := webhook.ParseReceivers(server.Listener.Addr().String(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"a":1}`})
		m := startManager(t, b, "one", withWebhooks(b, allowed))
		m.create(`{"name":"q","source":{"topic":"in"},"sink":{"webhook":"` + server.URL + `"}}`)
		pass := func(d time.Duration) {
			time.Sleep(d)
			synctest.Wait()
		}
		pass(200 * time.Second)
		if n := to.answer(http.StatusNotFound); n != 1 {
			t.Errorf("%d requests while the receiver asked to wait", n)
		}
		if s := m.status("q").Sinks[0]; !strings.Contains(s.Error, "wait for 4m0s") {
			t.Errorf("the status does not say so: %+v", s)
		}
		pass(4 * time.Minute)
		if n := to.answer(http.StatusOK); n < 10 {
			t.Errorf("%d requests while the receiver was missing", n)
		}
		pass(10 * time.Second)
		if s := m.status("q").Sinks[0]; s.Written != 1 || s.Skipped != 0 || s.Error != "" {
			t.Errorf("after a short refusal: %+v", s)
		}
		to.answer(http.StatusForbidden)
		querytest.Append(t, b, 0, `{"a":2}`)
		pass(6 * time.Minute)
		if s := m.status("q").Sinks[0]; s.Written != 1 || s.Skipped != 1 {
			t.Errorf("after a long refusal: %+v", s)
		}
		to.answer(http.StatusForbidden)
		querytest.Append(t, b, 0, `{"a":3}`)
		pass(10 * time.Second)
		if s := m.status("q").Sinks[0]; s.Skipped != 2 || to.answer(http.StatusOK) != 1 {
			t.Errorf("a row after a long refusal: %+v", s)
		}
		m.must(m.Changes.Delete)
		checkClean(t, b)
		m.stop()
	})
}

// TestSecretOfAnOldQuery: a query keeps a secret that new queries may not use, even when its spec is resent or changed.
func TestSecretOfAnOldQuery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{})
		const spec = `{"name":"q","source":{"topic":"in"},"sink":{"webhook":"http://hooks.example/","secret_env":"OLD"}}`
		for _, listed := range []string{"OLD", ""} {
			allowed, err := webhook.ParseReceivers("hooks.example", listed, func(string) string { return "s" })
			if err != nil {
				t.Fatal(err)
			}
			m := startManager(t, b, "node"+listed, withWebhooks(b, allowed))
			if _, _, existing, err := m.Changes.Create(t.Context(), []byte(spec)); err != nil || existing != (listed == "") {
				t.Errorf("with %q: %v, %v", listed, existing, err)
			}
			if listed == "" {
				if _, err := m.rebuild(strings.Replace(spec, `"sink"`, `"filter":"a > 1","sink"`, 1)); err != nil {
					t.Error(err)
				}
				for _, other := range []string{strings.Replace(spec, `"q"`, `"r"`, 1), strings.Replace(spec, "example/", "example/x", 1)} {
					if _, err := m.Changes.Validate(t.Context(), []byte(other)); err == nil || !strings.Contains(err.Error(), "secret_env") {
						t.Errorf("%s: %v", other, err)
					}
				}
			}
			m.stop()
		}
	})
}

// withWebhooks is an option of startManager for sinks to topics and to some webhooks.
func withWebhooks(b *fakebus.Bus, allowed *webhook.Receivers) func(*manage.ManagerConfig) {
	return func(c *manage.ManagerConfig) {
		c.Sinks, c.SinkKinds = b.Sinks(), connectors.Outside{Webhooks: allowed}.SinkKinds()
	}
}

// TestWebhookVariablesAwaitTheUpgrade: a node of the previous release could not read such a spec.
func TestWebhookVariablesAwaitTheUpgrade(t *testing.T) {
	t.Parallel()
	allowed, err := webhook.ParseReceivers("127.0.0.1:1", "HOOK@127.0.0.1:1",
		func(string) string { return "http://127.0.0.1:1/secret" })
	if err != nil {
		t.Fatal(err)
	}
	for _, option := range []string{`"url_env":"HOOK"`, `"headers_env":{"Authorization":"HOOK"}`} {
		synctest.Test(t, func(t *testing.T) {
			b := querytest.Bus(t, nil)
			m := startManager(t, b, "one", withWebhooks(b, allowed), beforeTheUpgrade)
			_, _, _, err := m.Changes.Create(t.Context(),
				[]byte(`{"name":"q","source":{"topic":"in"},"sink":{"webhook":"http://127.0.0.1:1",`+option+`}}`))
			wantFault(t, err, "not_ready", nil, "url_env and headers_env")
			m.stop()
		})
	}
}
