package queries

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"leat/connectors/sinks/webhook"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/manage/change"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// wantRetry retries q, checks the answer, and lets the sink work.
func (m *managed) wantRetry(rows, unprocessed int64) (warnings string) {
	m.t.Helper()
	done, err := m.Changes.Retry(m.t.Context(), "q")
	if err != nil || done.Rows != rows || done.Unprocessed != unprocessed {
		m.t.Fatalf("want %d rows and %d unprocessed: %+v, %v", rows, unprocessed, done, err)
	}
	time.Sleep(time.Minute)
	return strings.Join(done.Warnings, "\n")
}

// pickyReceiver refuses the requests that contain a text.
type pickyReceiver struct {
	mu       sync.Mutex
	refuses  string
	accepted []string
	keys     []string // of all requests
}

func (p *pickyReceiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w.Header().Set("Connection", "close") // an open one would keep the bubble waiting
	body, _ := io.ReadAll(r.Body)
	p.keys = append(p.keys, r.Header.Get("Idempotency-Key"))
	if strings.Contains(string(body), p.refuses) {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	p.accepted = append(p.accepted, string(body))
}

// want checks the bodies that have been accepted since the last call, and sets what is refused from now on.
func (p *pickyReceiver) want(t *testing.T, refuses string, bodies ...string) {
	t.Helper()
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Equal(p.accepted, bodies) {
		t.Errorf("got %q, want %q", p.accepted, bodies)
	}
	if len(slices.Compact(slices.Sorted(slices.Values(p.keys)))) != len(p.keys) {
		t.Errorf("an idempotency key is used twice: %q", p.keys)
	}
	p.accepted, p.refuses = nil, refuses
}

func startPickyReceiver(t *testing.T, refuses string) (_ *pickyReceiver, url string, _ *webhook.Receivers) {
	to := &pickyReceiver{refuses: refuses}
	server := httptest.NewServer(to)
	t.Cleanup(server.Close)
	allowed, err := webhook.ParseReceivers(server.Listener.Addr().String(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	return to, server.URL, allowed
}

func TestRetryOfAWebhook(t *testing.T) {
	t.Parallel()
	to, url, allowed := startPickyReceiver(t, "bad")
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{`{"a":"bad"}`, `{"a":"good"}`, `no JSON`, `{"a":"bad too"}`})
		m := startManager(t, b, "one", withWebhooks(b, allowed))
		query := wholeRows + `,"sink":{"webhook":"` + url + `","batch":1}`
		m.create(named("q", query))
		time.Sleep(time.Minute)
		to.want(t, "too", `{"a":"good"}`)
		if warnings := m.wantRetry(2, 1); !strings.Contains(warnings, "state=replace") {
			t.Errorf("the warnings are %q", warnings)
		}
		to.want(t, "nothing", `{"a":"bad"}`)
		m.wantResults(`{"a":"bad"}`, `{"a":"good"}`, `{"a":"bad too"}`)

		// The new dead letter survives a replacement, and the request a pause and another node.
		m.replace(t.Context(), named("q", query+`,"filter":"a != 'x'"`))
		m.must(m.Changes.Pause)
		if warnings := m.wantRetry(1, 1); !strings.Contains(warnings, "is paused") {
			t.Errorf("the warnings are %q", warnings)
		}
		m.stop()
		m = startManager(t, b, "two", withWebhooks(b, allowed))
		defer m.stop()
		to.want(t, "nothing")
		m.must(m.Changes.Resume)
		time.Sleep(time.Minute)
		to.want(t, "later", `{"a":"bad too"}`)
		m.wantRetry(0, 1)

		// A rebuild sends all rows, so that a retry must not.
		querytest.Append(t, b, 0, `{"a":"later"}`)
		time.Sleep(time.Minute)
		to.want(t, "nothing")
		if _, err := m.rebuild(named("q", query+`,"filter":"a = 'later'"`)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if done, err := m.Changes.Retry(t.Context(), "q"); err != nil || done.Rows != 0 {
			t.Errorf("after a rebuild: %+v, %v", done, err)
		}
		to.want(t, "nothing", `{"a":"later"}`)
		m.must(m.Changes.Delete)
		checkClean(t, b)
	})
}

// TestLoneRowsReachAWebhookAtOnce: only the rows that follow within a second wait for each other.
func TestLoneRowsReachAWebhookAtOnce(t *testing.T) {
	t.Parallel()
	to, url, allowed := startPickyReceiver(t, "nothing")
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{})
		m := startManager(t, b, "one", withWebhooks(b, allowed))
		defer m.stop()
		m.create(named("q", wholeRows+`,"sink":{"webhook":"`+url+`"}`))
		for range 2 {
			time.Sleep(time.Second)
			for a := range 3 {
				querytest.Append(t, b, 0, fmt.Sprintf(`{"a":%d}`, a))
				time.Sleep(50 * time.Millisecond)
				to.want(t, "nothing", []string{`[{"a":0}]`}[min(a, 1):]...)
			}
			time.Sleep(time.Second)
			to.want(t, "nothing", `[{"a":1},{"a":2}]`)
		}
	})
}

// TestRetryOfATopic loses the answer to each transaction of a retry in turn, or the transaction itself. Events are sent
// again exactly once. A table gets the current rows of their keys.
func TestRetryOfATopic(t *testing.T) {
	t.Parallel()
	const sink = `,"sink":{"topic":"out","format":"avro"`
	for name, c := range map[string]struct {
		query string
		want  []string
	}{
		"events": {jsonInput + sink + `}`, []string{`{"k":1,"v":1.5}`, `{"k":2,"v":2.5}`, `{"k":2,"v":3.5}`}},
		"table": {`"source":{"topic":"in","format":"json","table":{"key":"k"}}` + sink + `,"key":"k"}`,
			[]string{`{"k":1,"v":1}`, `{"k":2,"v":3.5}`}},
	} {
		for nth := range 6 {
			for _, outcome := range []fakebus.Outcome{fakebus.LostUnknown, fakebus.AppliedUnknown, fakebus.DelayedUnknown} {
				inVirtualTime(t, fmt.Sprint(name, nth, outcome), func(t *testing.T) {
					s := newRefusalScene(t)
					s.create(named("q", c.query+withErrorTopic))
					for _, row := range []string{`{"k":1,"v":1.5}`, `{"k":1,"v":1}`, `{"k":2,"v":2.5}`, `{"k":2,"v":3.5}`} {
						s.sendJSON(row)
					}
					s.register("out", avroRecordOf(`{"name":"k","type":"long"},{"name":"v","type":"double"}`))
					left := nth
					s.bus.Interfere(func(_ int, txn bus.Txn) fakebus.Outcome {
						if isOfRetry(txn) {
							if left--; left == -1 {
								return outcome
							}
						}
						return fakebus.Pass
					})
					s.wantRetry(3, 0)
					s.restart("three")
					s.sendJSON(`{"k":2,"v":4}`)
					querytest.WantRows(t, "rows", s.sinkRows(), slices.Concat([]string{`{"k":1,"v":1}`}, c.want, []string{`{"k":2,"v":4}`})...)
					s.wantRetry(0, 0)
				})
			}
		}
	}
}

func isOfRetry(txn bus.Txn) bool {
	text := fmt.Sprint(txn.Trims, txn.Fence)
	return strings.Contains(text, "/retry") || strings.Contains(text, "/1r")
}

// pickySpaces refuses the values that contain "bad".
type pickySpaces struct {
	fakebus.Spaces
	takesAll atomic.Bool
}

func (s *pickySpaces) Check(key string, value []byte) error {
	if !s.takesAll.Load() && strings.Contains(string(value), "bad") {
		key = ""
	}
	return s.Spaces.Check(key, value)
}

// TestRetryOfANamespace: a key gets its current row. One whose rows have been trimmed stays a dead letter.
func TestRetryOfANamespace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		spaces := &pickySpaces{}
		b := querytest.Bus(t, []string{})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Spaces, c.Sinks = spaces, b.Sinks() })
		defer m.stop()
		m.create(named("q", wholeRows+`,"sink":{"kv":"ns","key":"k"}`+withErrorTopic))
		querytest.Append(t, b, 0, `{"k":"trimmed","v":"bad"}`, `{"k":"trimmed","v":1}`,
			`{"k":"a","v":"bad"}`, `{"k":"b","v":"bad"}`, `{"k":"b","v":2}`, `{"v":"no key"}`)
		time.Sleep(time.Minute)
		if err := b.Trim(output.Results.Topic("1"), 0, 2); err != nil {
			t.Fatal(err)
		}
		spaces.takesAll.Store(true)
		m.wantRetry(4, 0)
		want := `map[a:{"k":"a","v":"bad"} b:{"k":"b","v":2} trimmed:{"k":"trimmed","v":1}]`
		if got := fmt.Sprint(b.Namespace("ns")); got != want {
			t.Errorf("the keys are %s", got)
		}
		m.wantRetry(2, 0)
		m.must(m.Changes.Delete)
		if err := b.DeleteTopic(t.Context(), "q.errors"); err != nil {
			t.Fatal(err)
		}
		checkClean(t, b)
	})
}

// TestRetryOfFiles: the rows continue the run, with offsets between those of earlier and later rows.
func TestRetryOfFiles(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLake(t)
		b := querytest.Bus(t, []string{`{"n":1}`, `{"n":2.5}`})
		s := &passScene{managed: l.start(t, b)}
		defer s.stop()
		const query = wholeRows + withErrorTopic + `,"sink":{"files":"lake","every":"1s","columns":{"n":`
		s.create(named("q", query+`"int"}}`))
		s.wantSink(1, 1, false)
		s.wantRetry(1, 0)
		s.sendJSON(`{"n":3}`)
		l.want(t, `q/q-0 {"n":1}`, `q/q-3 {"n":3}`)
		s.wantSink(2, 1, false)
		s.changeTo(change.ByReplace, named("q", query+`"float"}}`))
		s.wantRetry(1, 0)
		s.sendJSON(`{"n":4}`)
		l.want(t, `q/q-0 {"n":1}`, `q/q-3 {"n":3}`, `q/q-3 {"n":2.5}`, `q/q-4 {"n":4}`)
	})
}

// TestRetryOfFilesWithChanges: a key gets its current row, and a later change gets a greater offset.
func TestRetryOfFilesWithChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLake(t)
		s := &passScene{managed: l.start(t, querytest.Bus(t, []string{}))}
		defer s.stop()
		s.create(named("q", `"source":{"topic":"in","table":{"key":"k"}},"select":{"k":"k","n":"n"}`+withErrorTopic+
			`,"sink":{"files":"lake","every":"1s","columns":{"k":"int","n":"int"}}`))
		s.sendJSON(`{"k":1,"n":1.5}`)
		s.sendJSON(`{"k":1,"n":2}`)
		s.wantRetry(1, 0)
		s.sendJSON(`{"k":1,"n":3}`)
		l.want(t, `q/q-1 {"_op":"upsert","_offset":1,"k":1,"n":2}`, `q/q-2 {"_op":"upsert","_offset":2,"k":1,"n":2}`,
			`q/q-3 {"_op":"upsert","_offset":3,"k":1,"n":3}`)
	})
}
