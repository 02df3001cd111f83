package webhook_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"leat/connectors"
	"leat/connectors/sinks/webhook"
	"leat/internal/fault"
	"leat/internal/testenv"
	"leat/log/bus"
	"leat/queries/engine"
	"leat/queries/output"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/sinktest"
	. "leat/queries/sink"
	"leat/queries/sink/remote"
)

const testSecret = "s3cret"

// fickle is a receiver that fails in several ways, and refuses rows whose "a" is in refused.
type fickle struct {
	t       *testing.T
	mu      sync.Mutex
	fail    func() int
	refused map[int]bool
	bodies  map[string]string // by idempotency key
	rows    []int             // the first time they were taken, in order
	seen    map[int]bool
	broken  []string
}

type testRow struct{ A int }

func (f *fickle) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.URL.Path == "/hook" {
		switch f.fail() {
		case 1:
			http.Error(w, "not now", http.StatusInternalServerError)
			return
		case 2:
			panic(http.ErrAbortHandler)
		case 3:
			http.Redirect(w, r, "/moved", http.StatusTemporaryRedirect)
			return
		case 4:
			http.Error(w, "too many", http.StatusTooManyRequests)
			return
		}
	}
	mac := hmac.New(sha256.New, []byte(testSecret))
	_, _ = mac.Write(body)
	if got := r.Header.Get("Leat-Signature"); got != "sha256="+hex.EncodeToString(mac.Sum(nil)) {
		f.broken = append(f.broken, "signature "+got)
	}
	if r.Header.Get("X-Team") != "blue" || r.Header.Get("Content-Type") != "application/json" {
		f.broken = append(f.broken, fmt.Sprint("headers ", r.Header))
	}
	key := r.Header.Get("Idempotency-Key")
	if before, again := f.bodies[key]; again && before != string(body) {
		f.broken = append(f.broken, "another body under key "+key)
	}
	f.bodies[key] = string(body)
	var rows []testRow
	if err := json.Unmarshal(body, &rows); err != nil {
		f.broken = append(f.broken, err.Error())
	}
	for _, row := range rows {
		if f.refused[row.A] {
			http.Error(w, "row not wanted", http.StatusUnprocessableEntity)
			return
		}
	}
	for _, row := range rows {
		if !f.seen[row.A] {
			f.seen[row.A] = true
			f.rows = append(f.rows, row.A)
		}
	}
}

// TestSemantics09Webhook: whatever fails on either side, each row arrives, in order, or is a dead
// letter once; a repeated request has its first key and body.
func TestSemantics09Webhook(t *testing.T) {
	t.Parallel()
	r := testenv.Rand(t)
	var mu sync.Mutex
	random := func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return r.IntN(n)
	}
	f := &fickle{
		t: t, refused: map[int]bool{3: true, 500: true}, bodies: map[string]string{}, seen: map[int]bool{},
		fail: func() int { return random(10) },
	}
	server := httptest.NewServer(f)
	defer server.Close()
	const n = 1000
	var rows []string
	for i := range n {
		rows = append(rows, fmt.Sprintf(`{"a":%d}`, i))
	}
	b := querytest.Bus(t, rows)
	query := `{"name":"q","source":{"topic":"in","until":"end"},"sink":{"webhook":"` + server.URL +
		`/hook","batch":20,"headers":{"x-team":"blue"},"secret_env":"HOOK"}}`
	sinktest.RunQuery(t, b, querytest.Plan(t, b, query, webhook.Kind), engine.Options{})
	outcomes := []fakebus.Outcome{
		fakebus.LostUnknown, fakebus.AppliedUnknown, fakebus.DelayedUnknown, fakebus.Refused,
		fakebus.KillBefore, fakebus.KillAfter, fakebus.KillDelayed,
	}
	b.Interfere(func(int, bus.Txn) fakebus.Outcome {
		if random(3) == 0 {
			return outcomes[random(len(outcomes))]
		}
		return fakebus.Pass
	})
	sink := querytest.Plan(t, b, query, webhook.Kind).Sinks[0]
	allowed := webhook.ReceiversOf(t, server.Listener.Addr().String())
	ctx, done := context.WithCancel(t.Context())
	defer done()
	pumps := 0
	for ; ctx.Err() == nil; pumps++ {
		if err := New(sinktest.Config(b, sink, allowed, done)).Run(ctx); ctx.Err() == nil &&
			!errors.Is(err, fakebus.ErrKilled) && !fault.Retryable(err) && fault.KindOf(err) != fault.Conflict {
			t.Fatal(err)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.broken) > 0 || pumps < 3 {
		t.Errorf("%d pumps; %v", pumps, f.broken)
	}
	dead := refusedRows(t, b)
	if !dead[3] || !dead[500] || len(dead) != 2 {
		t.Errorf("%d dead letters", len(dead))
	}
	at := 0
	for i := range n {
		if dead[i] {
			continue
		}
		if at >= len(f.rows) || f.rows[at] != i {
			t.Fatalf("row %d is missing or out of order", i)
		}
		at++
	}
	p, _, err := LoadProgress(b, nil, fakebus.DataShard, "q1", sink)
	if err != nil || p.Done != n || int(p.Skipped) != len(dead) {
		t.Errorf("progress %+v, %v", p, err)
	}
}

// TestFullRequestsDoNotWait: a request is also full when its rows are large.
func TestFullRequestsDoNotWait(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, slices.Repeat([]string{`{"a":"` + strings.Repeat("x", BatchBytes/2) + `"}`}, 4))
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	p := querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","until":"end"},"sink":{"webhook":"`+server.URL+`"}}`,
		webhook.Kind)
	sinktest.RunQuery(t, b, p, engine.Options{})
	c := sinktest.Config(b, p.Sinks[0], webhook.ReceiversOf(t, server.Listener.Addr().String()), sinktest.Nothing)
	c.Clock = manual{} // no time passes
	w := c.NewWriter()
	ctx, cancel := context.WithTimeout(t.Context(), testenv.Patience)
	defer cancel()
	for err := w.Open(ctx); w.Next() < 4; err = w.Write(ctx, 4) {
		if err != nil {
			t.Fatal(err)
		}
	}
}

// refusedRows are the rows in the dead-letter log of "q1".
func refusedRows(t *testing.T, b *fakebus.Bus) map[int]bool {
	t.Helper()
	dead := map[int]bool{}
	for _, record := range querytest.Records(t, b, output.Dead.Topic("q1"), 0) {
		var letter struct {
			Operator, Reason string
			Value            []byte `json:"value_b64"`
		}
		var row testRow
		if err := json.Unmarshal([]byte(record[strings.Index(record, "=")+1:]), &letter); err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(letter.Value, &row); err != nil || dead[row.A] || letter.Operator != "webhook" ||
			!strings.Contains(letter.Reason, "row not wanted") {
			t.Errorf("dead letter %s: %v", record, err)
		}
		dead[row.A] = true
	}
	return dead
}

// TestRetiredWebhook: rows that are refused while a log of dead letters gets its end are in the next one.
func TestRetiredWebhook(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"a":1}`})
	retire := func() error {
		if err := remote.Retire(t.Context(), b, fakebus.DataShard, "q1", "q1"); err != nil {
			return err
		}
		return engine.Retire(t.Context(), b, b, fakebus.DataShard, "q1")
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if retire != nil {
			if err := retire(); err != nil {
				t.Error(err)
			}
			retire = nil
		}
		http.Error(w, "row not wanted", http.StatusUnprocessableEntity)
	}))
	defer server.Close()
	query := `{"name":"q","source":{"topic":"in","until":"end"},"sink":{"webhook":"` + server.URL + `"}}`
	sinktest.RunQuery(t, b, querytest.Plan(t, b, query, webhook.Kind), engine.Options{})
	sink, allowed := querytest.Plan(t, b, query, webhook.Kind).Sinks[0], webhook.ReceiversOf(t, server.Listener.Addr().String())
	for range 2 {
		ctx, done := context.WithCancel(t.Context())
		defer done()
		if err := New(sinktest.Config(b, sink, allowed, done)).Run(ctx); fault.KindOf(err) != fault.Conflict {
			t.Errorf("the pump ended with %v", err)
		}
	}
	if dead := refusedRows(t, b); len(dead) > 0 {
		t.Errorf("dead letters after the end of the log: %v", dead)
	}
	if _, err := b.CreateInternal(t.Context(), output.Dead.Topic("q2"), fakebus.DataShard); err != nil {
		t.Fatal(err)
	}
	next := sinktest.Config(b, sink, allowed, sinktest.Nothing)
	next.DeadLetters, next.End = "q2", 1
	if err := New(next).Run(t.Context()); err != nil {
		t.Error(err)
	}
	if dead := querytest.Records(t, b, output.Dead.Topic("q2"), 0); len(dead) != 1 || !strings.Contains(dead[0], "row not wanted") {
		t.Errorf("the next version has the dead letters %q", dead)
	}
}

// oneByOne sends the rows of a query to a webhook, each in its own request.
type oneByOne struct {
	*fakebus.Bus
	t       *testing.T
	sink    Sink
	allowed *webhook.Receivers
	keys    chan string
}

func newOneByOne(t *testing.T) *oneByOne {
	o := &oneByOne{t: t, Bus: querytest.Bus(t, []string{`{"a":1}`, `{"a":2}`, `{"a":3}`}), keys: make(chan string, 1)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		o.keys <- r.Header.Get("Idempotency-Key")
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(server.Close)
	query := `{"name":"q","source":{"topic":"in","until":"end"},"sink":{"batch":1,"webhook":"` + server.URL + `"}}`
	sinktest.RunQuery(t, o.Bus, querytest.Plan(t, o.Bus, query, webhook.Kind), engine.Options{})
	o.sink, o.allowed = querytest.Plan(t, o.Bus, query, webhook.Kind).Sinks[0], webhook.ReceiversOf(t, server.Listener.Addr().String())
	return o
}

// send sends the next row and returns its key. The answer is lost.
func (o *oneByOne) send() string {
	if err := New(sinktest.Config(o.Bus, o.sink, o.allowed, sinktest.Nothing)).Run(o.t.Context()); !fault.Retryable(err) {
		o.t.Error(err)
	}
	return <-o.keys
}

// answered records that the row was accepted.
func (o *oneByOne) answered() {
	if err := webhook.Accept(o.t.Context(), sinktest.Config(o.Bus, o.sink, o.allowed, sinktest.Nothing).NewWriter()); err != nil {
		o.t.Fatal(err)
	}
}

func (o *oneByOne) put(doc bus.Doc) {
	if _, err := o.Transact(o.t.Context(), bus.Txn{Shard: fakebus.DataShard, Puts: []bus.Doc{doc}}); err != nil {
		o.t.Fatal(err)
	}
}

// TestWebhookKeys: a repeated request has the key of the first one, also if an older version has sent that. Other rows
// have another key, also after the data was restored from a backup, and in another data directory.
func TestWebhookKeys(t *testing.T) {
	t.Parallel()
	run := func(key, row string) string {
		run, ok := strings.CutPrefix(strings.TrimSuffix(key, "/"+row), "q/q1-")
		if !ok || strings.Contains(run, "/") {
			t.Errorf("row %s has the key %q", row, key)
		}
		return run
	}
	o := newOneByOne(t)
	first := run(o.send(), "0")
	if again := run(o.send(), "0"); again != first {
		t.Errorf("the keys of one request have %q and %q", first, again)
	}
	o.answered()
	if next := run(o.send(), "1"); next != first {
		t.Errorf("the keys of one run have %q and %q", first, next)
	}
	o.put(bus.Doc{Key: bus.RestoredKey})
	if again := run(o.send(), "1"); again != first {
		t.Errorf("a request from before the backup has %q, then %q", first, again)
	}
	o.answered()
	if next := run(o.send(), "2"); next == first {
		t.Errorf("after a restore the keys still have %q", next)
	}
	other := newOneByOne(t)
	if run(other.send(), "0") == first {
		t.Errorf("two data directories have %q", first)
	}
	other.put(bus.Doc{Key: "sink/q1/results", Value: []byte(`{"webhook":"","from":0,"end":1}`)}) // without a run
	for _, row := range []string{"0", "1"} {
		if got := other.send(); got != "q/q1/"+row {
			t.Errorf("row %s of a sink that an older version has begun has the key %q", row, got)
		}
		other.answered()
	}
}

// TestWebhookWaits: a row goes out a second after it came, or once there are enough of them.
func TestWebhookWaits(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{`{"a":1}`})
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	query := `{"name":"q","source":{"topic":"in","until":"end"},"sink":{"webhook":"` + server.URL + `","batch":2}}`
	sinktest.RunQuery(t, b, querytest.Plan(t, b, query, webhook.Kind), engine.Options{})
	timer := make(chan time.Time)
	c := sinktest.Config(b, querytest.Plan(t, b, query, webhook.Kind).Sinks[0], webhook.ReceiversOf(t, ""), sinktest.Nothing)
	c.Clock = manual{timer}
	p := c.NewWriter()
	if err := p.Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- p.Write(t.Context(), 1) }()
	if err := b.Append(output.Results.Topic("q1"), 0, []byte(`{"a":2}`), []byte(`{"a":3}`)); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; !fault.Retryable(err) || p.Next() != 2 { // nobody may be reached
		t.Errorf("full: %v at %d", err, p.Next())
	}
	go func() { ended <- p.Write(t.Context(), 3) }()
	timer <- time.Time{}
	if err := <-ended; !fault.Retryable(err) || p.Next() != 3 {
		t.Errorf("late: %v at %d", err, p.Next())
	}
}

type manual struct{ timer chan time.Time }

func (m manual) Now() time.Time { return time.UnixMilli(0) }

func (m manual) After(time.Duration) <-chan time.Time { return m.timer }

// newQueries implements sinkbind.TargetCheck where no query exists.
type newQueries struct{ Driver }

func (q newQueries) Check(_ string, to Target) error { return q.Driver.Check(&to, nil) }

// TestWebhooksOfNewQueries: a query with a webhook that the node would not reach is refused.
func TestWebhooksOfNewQueries(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, []string{})
	for _, c := range []struct{ list, sink, message string }{
		{"", `"webhook":"https://hooks.example/x"`, "hooks.example:443"},
		{"hooks.example:443", `"webhook":"https://hooks.example/x"`, ""},
		{"hooks.example:443", `"webhook":"http://hooks.example/x"`, "hooks.example:80"},
		{"hooks.example", `"webhook":"http://hooks.example/x","secret_env":"NONE"`, "NONE, which"},
		{"hooks.example", `"webhook":"http://hooks.example/x","secret_env":"HOOK"`, ""},
		{"hooks.example", `"webhook":"http://hooks.example/x","timeout":"2m"`, ""},
		{"hooks.example", `"webhook":"http://hooks.example/x","timeout":30`, "duration"},
		{"hooks.example", `"webhook":"http://hooks.example/x","secret_env":"OTHER"`, "--webhook-env"},
		{"hooks.example", `"webhook":"http://hooks.example/x","secret_env":"LEAT_TOKENS"`, "--webhook-env"},
	} {
		names := plan.Names{Topics: b, SinkKinds: connectors.SinkKinds(), Sinks: newQueries{webhook.ReceiversOf(t, c.list)}}
		_, _, problems := names.Compile(t.Context(),
			[]byte(`{"name":"q","source":{"topic":"in"},"sink":{`+c.sink+`}}`))
		if (len(problems) > 0) != (c.message != "") || !strings.Contains(problems.String(), c.message) {
			t.Errorf("%s with %q: %v", c.sink, c.list, problems)
		}
	}
}
