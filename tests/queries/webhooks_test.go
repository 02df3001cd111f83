package queries

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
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

// TestWebhookRetries: a webhook waits as long as its receiver asks. It gives up no row because of a status that
// is not about the body.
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
		querytest.Append(t, b, 0, `{"a":2}`)
		for _, status := range []int{401, 403, 404, 405, 409, 410, 415} {
			to.answer(status)
			pass(6 * time.Minute)
		}
		to.answer(http.StatusOK)
		pass(10 * time.Second)
		if s := m.status("q").Sinks[0]; s.Written != 2 || s.Skipped != 0 {
			t.Errorf("after long refusals: %+v", s)
		}
		m.must(m.Changes.Delete)
		checkClean(t, b)
		m.stop()
	})
}

// TestWebhookSplitsRefusedBatches: only the rows at fault become dead letters, and at most nine in a row.
func TestWebhookSplitsRefusedBatches(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status, maxRows  int
		bad              []int
		options          string
		written, skipped int
	}{
		{400, 100, []int{2}, "", 29, 1},
		{422, 100, []int{0, 7, 8, 29}, "", 26, 4},
		{413, 4, nil, "", 30, 0},
		{400, 100, []int{1, 2, 3, 4, 5, 6, 7, 8, 9, 11, 12}, "", 19, 11},
		{400, 0, nil, "", 0, 9},
		{400, 0, nil, withErrorTopic, 0, 30},
		{400, 100, []int{2}, `,"on_error":"stop"`, 2, 0},
	} {
		var mu sync.Mutex
		var arrived []int
		bodies := map[string]string{}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			w.Header().Set("Connection", "close")
			var rows []struct{ A int }
			if err := json.NewDecoder(r.Body).Decode(&rows); err != nil {
				t.Error(err)
			}
			key := r.Header.Get("Idempotency-Key")
			if bodies[key] = cmp.Or(bodies[key], fmt.Sprint(rows)); bodies[key] != fmt.Sprint(rows) {
				t.Errorf("the key %s of %s is used for %v", key, bodies[key], rows)
			}
			if len(rows) > c.maxRows || slices.ContainsFunc(rows, func(r struct{ A int }) bool { return slices.Contains(c.bad, r.A) }) {
				w.WriteHeader(c.status)
				return
			}
			for _, row := range rows {
				arrived = append(arrived, row.A)
			}
		}))
		defer server.Close()
		allowed, err := webhook.ParseReceivers(server.Listener.Addr().String(), "", nil)
		if err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			var rows []string
			for a := range 30 {
				rows = append(rows, fmt.Sprintf(`{"a":%d}`, a))
			}
			b := querytest.Bus(t, rows)
			m := startManager(t, b, "one", withWebhooks(b, allowed))
			defer m.stop()
			query := wholeRows + `,"sink":{"webhook":"` + server.URL + `"}` + c.options
			m.create(named("q", query))
			time.Sleep(time.Minute)
			s := m.status("q").Sinks[0]
			mu.Lock()
			if len(arrived) != c.written || !slices.IsSorted(arrived) || int(s.Written) != c.written || int(s.Skipped) != c.skipped {
				t.Errorf("%+v: %v have arrived; %+v", c, arrived, s)
			}
			mu.Unlock()
			if c.skipped == 9 {
				m.wantAllLettersAfterTheAdvice(query, len(rows))
			}
		})
	}
}

// wantAllLettersAfterTheAdvice adds "on_error" to the members of q, whose webhook waits.
func (m *managed) wantAllLettersAfterTheAdvice(members string, want int) {
	m.t.Helper()
	m.mustEdit(named("q", members+withErrorTopic))
	time.Sleep(time.Minute)
	sinks := m.status("q").Sinks
	if letters := querytest.Records(m.t, m.bus, "q.errors", 0); len(letters) != want || int(sinks[1].Written) != want {
		m.t.Errorf("%d dead letters have arrived; %+v", len(letters), sinks)
	}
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
