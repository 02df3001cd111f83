package client_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"leat/client"
)

// dial makes a client of servers with the token of the node.
func dial(t *testing.T, servers ...string) *client.Client {
	t.Helper()
	c, err := client.New(client.Options{Servers: servers, Token: "dev"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// serve answers calls until the test ends.
func serve(t *testing.T, h http.HandlerFunc) (address string) {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

// refuse answers as a node does.
func refuse(w http.ResponseWriter, status int, code, more string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"ok":false,"error":%q,"message":"m","docs":"/docs/errors/%s"%s}`, code, code, more)
}

// inFrontOf forwards calls to the node, but for those that meddle handles.
func inFrontOf(t *testing.T, meddle func(w http.ResponseWriter, r *http.Request, forward http.Handler)) string {
	t.Helper()
	target, err := url.Parse(node)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	return serve(t, func(w http.ResponseWriter, r *http.Request) { meddle(w, r, proxy) })
}

// values reads a topic of one partition.
func values(t *testing.T, topic string) (all []string) {
	t.Helper()
	page, err := dial(t, node).Fetch(t.Context(), client.Fetch{Topic: topic, Limit: 1000})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range page.Records {
		all = append(all, string(r.Key)+":"+string(r.Value))
	}
	return all
}

// TestStoredOnce: a batch whose answer is lost, and one that the next node refuses for the moment, are
// appended once and in order.
func TestStoredOnce(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	lossy := inFrontOf(t, func(w http.ResponseWriter, r *http.Request, forward http.Handler) {
		if !strings.Contains(r.URL.Path, "/produce") {
			forward.ServeHTTP(w, r)
			return
		}
		switch calls.Add(1) % 3 {
		case 1:
			forward.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler) // the connection ends without an answer
		case 2:
			_, _ = io.Copy(io.Discard, r.Body)
			refuse(w, 503, "no_quorum", `,"retryable":true`)
		default:
			forward.ServeHTTP(w, r)
		}
	})
	c := dial(t, lossy)
	if _, err := c.CreateTopic(t.Context(), "once", new(1)); err != nil {
		t.Fatal(err)
	}
	p := c.NewProducer("once", client.ProducerOptions{Linger: time.Hour})
	var want []string
	for _, value := range []string{"first", "", "line\nend\r", `"quoted"`, "\xff"} {
		want = append(want, "k:"+value)
		if err := p.Produce(t.Context(), client.Record{Key: []byte("k"), Value: []byte(value)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := p.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	want = append(want, ":alone")
	if err := p.Produce(t.Context(), client.Record{Value: []byte("alone")}); err != nil {
		t.Fatal(err)
	}
	if err := p.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := values(t, "once"); fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) || calls.Load() != 6 {
		t.Errorf("%q after %d calls, not %q", got, calls.Load(), want)
	}
	if err := p.Close(t.Context()); err != nil {
		t.Errorf("closed again: %v", err)
	}
}

// TestHarmfulRepetition: a write without an idempotency key is sent again only if it was certainly not
// done.
func TestHarmfulRepetition(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status int
		code   string
		calls  int32
		key    string
		more   string
	}{
		"not done":       {503, "no_quorum", 2, "", `,"retryable":true`},
		"in part":        {503, "no_quorum", 1, "", `,"retryable":true,"written":3`},
		"in part, keyed": {503, "no_quorum", 2, "k", `,"retryable":true,"written":3`},
		"perhaps":        {503, "unknown_outcome", 1, "", `,"retryable":true`},
		"perhaps, keyed": {503, "unknown_outcome", 2, "k", `,"retryable":true`},
		"lost":           {0, "", 1, "", ""},
		"lost, keyed":    {0, "", 2, "k", ""},
		"refused":        {413, "record_too_large", 1, "k", ""},
	} {
		var calls atomic.Int32
		address := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			switch {
			case calls.Add(1) > 1:
				fmt.Fprint(w, `{"ok":true,"offset":1,"partition":0}`)
			case c.status == 0:
				panic(http.ErrAbortHandler)
			default:
				refuse(w, c.status, c.code, c.more)
			}
		})
		_, err := dial(t, address).Produce(t.Context(), "t", []byte("v"), client.ProduceOptions{IdempotencyKey: c.key})
		if calls.Load() != c.calls || (err == nil) != (c.calls == 2) {
			t.Errorf("%s: %d calls, %v", name, calls.Load(), err)
		}
	}
}

// TestServersInTurn: the next server is called where one does not answer, and first from then on.
func TestServersInTurn(t *testing.T) {
	t.Parallel()
	gone := httptest.NewServer(nil)
	gone.Close()
	var calls atomic.Int32
	starting := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		calls.Add(1)
		refuse(w, 503, "not_ready", `,"retryable":true`)
	})
	c, err := client.New(client.Options{Servers: []string{gone.URL, starting, node}, Token: "Bearer dev", Retry: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for range 3 {
		if _, err := c.Topics(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if calls.Load() != 1 {
		t.Errorf("%d calls of the node that starts", calls.Load())
	}
	// A write that may have been done is not repeated, and the next one is sent to another node.
	stuck := serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	c = dial(t, stuck, node)
	for i := range 2 {
		if _, err := c.Produce(t.Context(), "turns", nil, client.ProduceOptions{}); (err == nil) != (i == 1) {
			t.Errorf("write %d: %v", i, err)
		}
	}
}

// TestRedirects: a write goes where a node says that its leader is, with the token and the body. To any
// other host it does not go.
func TestRedirects(t *testing.T) {
	t.Parallel()
	var reached atomic.Int32
	leader := serve(t, func(w http.ResponseWriter, r *http.Request) {
		reached.Add(1)
		body, err := io.ReadAll(r.Body)
		if err != nil || r.Method != "POST" || string(body) != "x" || r.Header.Get("Authorization") != "Bearer dev" || r.URL.String() != "/a?b=c" {
			t.Errorf("%s %s %q %v, %v", r.Method, r.URL, body, r.Header, err)
		}
		fmt.Fprint(w, `{"ok":true}`)
	})
	elsewhere := strings.Replace(leader, "127.0.0.1", "localhost", 1)
	for name, c := range map[string]struct {
		status     int
		to, body   string
		ok, called bool
	}{
		"leader":             {307, leader, `{"ok":false,"error":"not_leader","leader":"` + leader + `"}`, true, true},
		"leader elsewhere":   {307, elsewhere, `{"ok":false,"error":"not_leader","leader":"` + elsewhere + `"}`, true, true},
		"leader of schemas":  {307, elsewhere, `{"error_code":307,"message":"m"}`, true, true},
		"the same host":      {308, leader, "", true, true},
		"no node says so":    {307, elsewhere, "", false, false},
		"another is named":   {307, elsewhere, `{"ok":false,"error":"not_leader","leader":"` + leader + `"}`, false, false},
		"a page to log in":   {302, elsewhere, "<html>", false, false},
		"without the body":   {302, leader, "", false, false},
		"longer than it was": {307, elsewhere + "9", `{"ok":false,"error":"not_leader","leader":"` + elsewhere + `"}`, false, false},
	} {
		reached.Store(0)
		follower := serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Location", c.to+r.URL.RequestURI())
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		})
		_, err := dial(t, follower).Call(t.Context(), client.Request{Method: "POST", Path: "/a", Query: url.Values{"b": {"c"}}, Body: []byte("x")})
		if (err == nil) != c.ok || reached.Load() == 1 != c.called {
			t.Errorf("%s: %v, %d calls", name, err, reached.Load())
		}
	}
	var around string
	around = serve(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, around+r.URL.RequestURI(), http.StatusTemporaryRedirect)
	})
	if _, err := dial(t, around).Call(t.Context(), client.Request{Method: "POST", Path: "/a"}); err == nil || !strings.Contains(err.Error(), "more than 5") {
		t.Errorf("sent around: %v", err)
	}
}

// TestRedirectsBackAndForth: two nodes each take the other for the leader.
func TestRedirectsBackAndForth(t *testing.T) {
	t.Parallel()
	var nodes [2]string
	for i := range nodes {
		nodes[i] = serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Leat-Forward") == "1" {
				fmt.Fprint(w, `{"ok":true,"topic":"t","partitions":8}`)
				return
			}
			w.Header().Set("Location", nodes[1-i]+r.URL.RequestURI())
			w.WriteHeader(http.StatusTemporaryRedirect)
			fmt.Fprintf(w, `{"ok":false,"error":"not_leader","leader":%q}`, nodes[1-i])
		})
	}
	if _, err := dial(t, nodes[0]).CreateTopicWith(t.Context(), "t", client.TopicOptions{Compact: true}); err != nil {
		t.Error(err)
	}
}

// TestErrors: what is wrong can be told apart by a program.
func TestErrors(t *testing.T) {
	t.Parallel()
	c, err := client.New(client.Options{Servers: []string{node}, Token: "guess"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var refused *client.Error
	if _, err := c.Topics(t.Context()); !errors.As(err, &refused) || refused.Status != 401 || refused.Code != "unauthorized" ||
		refused.Message == "" || refused.Suggestion != "see "+node+"/docs/errors/unauthorized" {
		t.Errorf("%+v", err)
	}
	if _, err := dial(t, node).Queries().Create(t.Context(), []byte(`{"source":{"topik":"t"}}`)); !errors.As(err, &refused) || len(refused.Problems) < 2 {
		t.Errorf("%+v", err)
	}
	gone := httptest.NewServer(nil)
	gone.Close()
	alone, err := client.New(client.Options{Servers: []string{gone.URL}, Retry: -1})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := alone.Topics(t.Context()); !errors.As(err, &refused) || !refused.Unreachable() || refused.Status != 0 || refused.Suggestion == "" {
		t.Errorf("%+v", err)
	}
	for _, address := range []string{"", "ftp://a", "http://", "a b"} {
		if _, err := client.New(client.Options{Servers: []string{address}}); err == nil {
			t.Errorf("%q is taken for a server", address)
		}
	}
}

// TestCancelled: the end of a context ends a call that waits for an answer, for a record, or for a node.
func TestCancelled(t *testing.T) {
	t.Parallel()
	began := make(chan struct{}, 8)
	hangs := serve(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		began <- struct{}{}
		<-r.Context().Done()
	})
	starts := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		refuse(w, 503, "not_ready", `,"retryable":true`)
		select {
		case began <- struct{}{}:
		default:
		}
	})
	for _, address := range []string{hangs, starts} {
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			<-began
			cancel()
		}()
		if _, err := dial(t, address).Topics(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("%v", err)
		}
	}
}

// TestFullBuffer: a producer takes no more than its buffer holds, tells what has failed, and goes on.
func TestFullBuffer(t *testing.T) {
	t.Parallel()
	var open atomic.Bool
	reached := make(chan struct{}, 8)
	address := inFrontOf(t, func(w http.ResponseWriter, r *http.Request, forward http.Handler) {
		if strings.Contains(r.URL.Path, "/produce") && !open.Load() {
			_, _ = io.Copy(io.Discard, r.Body)
			reached <- struct{}{}
			<-r.Context().Done()
			return
		}
		forward.ServeHTTP(w, r)
	})
	c := dial(t, address)
	if _, err := c.CreateTopic(t.Context(), "full", new(1)); err != nil {
		t.Fatal(err)
	}
	p := c.NewProducer("full", client.ProducerOptions{BufferBytes: 3000, BatchBytes: 1000})
	value := []byte(strings.Repeat("x", 872)) // 1000 bytes with the overhead
	for range 3 {
		if err := p.Produce(t.Context(), client.Record{Value: value}); err != nil {
			t.Fatal(err)
		}
	}
	<-reached
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := p.Produce(ctx, client.Record{Value: value}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a fourth record: %v", err)
	}
	var failed *client.ProduceError
	if err := p.Close(ctx); !errors.As(err, &failed) || len(failed.Records) != 3 {
		t.Fatalf("closed: %v", err)
	}
	if err := p.Produce(t.Context(), client.Record{}); err == nil {
		t.Error("a closed producer takes a record")
	}
	open.Store(true)
	again := c.NewProducer("full", client.ProducerOptions{BufferBytes: 3000, BatchBytes: 1000})
	for range 10 { // more than the buffer holds
		for _, r := range failed.Records {
			if err := again.Produce(t.Context(), r); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := again.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := values(t, "full"); len(got) != 30 {
		t.Errorf("%d records", len(got))
	}
}

// TestFailedKey: what follows a failed record with the same key fails with it, so that it can be sent
// again in order; other keys go on.
func TestFailedKey(t *testing.T) {
	t.Parallel()
	c := dial(t, node)
	if _, err := c.CreateTopic(t.Context(), "keys", new(1)); err != nil {
		t.Fatal(err)
	}
	p := c.NewProducer("keys", client.ProducerOptions{Linger: time.Hour, BatchBytes: 2 << 20})
	long := strings.Repeat("x", 2<<20) // over the limit of a record
	for _, r := range [][2]string{{"a", "1"}, {"b", long}, {"b", "2"}, {"a", "3"}} {
		if err := p.Produce(t.Context(), client.Record{Key: []byte(r[0]), Value: []byte(r[1])}); err != nil {
			t.Fatal(err)
		}
	}
	var failed *client.ProduceError
	var refused *client.Error
	if err := p.Flush(t.Context()); !errors.As(err, &failed) || len(failed.Records) != 2 || string(failed.Records[1].Value) != "2" ||
		!errors.As(err, &refused) || refused.Code != "record_too_large" {
		t.Errorf("%v", err)
	}
	if err := p.Produce(t.Context(), client.Record{Key: []byte("b"), Value: []byte("4")}); err != nil {
		t.Error(err)
	}
	if err := p.Close(t.Context()); err != nil {
		t.Error(err)
	}
	if got := fmt.Sprint(values(t, "keys")); got != "[a:1 a:3 b:4]" {
		t.Error(got)
	}
}

// TestManyKeys: records with different keys share requests. If one record is refused, only later records with the same
// key fail with it.
func TestManyKeys(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	c := dial(t, inFrontOf(t, func(w http.ResponseWriter, r *http.Request, forward http.Handler) {
		requests.Add(1)
		forward.ServeHTTP(w, r)
	}))
	if _, err := c.CreateTopic(t.Context(), "many", new(1)); err != nil {
		t.Fatal(err)
	}
	p := c.NewProducer("many", client.ProducerOptions{Linger: time.Hour, BatchBytes: 4 << 20})
	const keys = 500
	for round := range 3 {
		for i := range keys {
			r := client.Record{Key: fmt.Append(nil, i), Value: fmt.Append(nil, round), Headers: map[string]string{"Key": fmt.Sprint(i)}}
			if i == 7 && round == 1 {
				r.Value = make([]byte, 1<<20+1) // over the limit of a record
			}
			if err := p.Produce(t.Context(), r); err != nil {
				t.Fatal(err)
			}
		}
	}
	var failed *client.ProduceError
	if err := p.Close(t.Context()); !errors.As(err, &failed) || len(failed.Records) != 2 || string(failed.Records[1].Value) != "2" {
		t.Fatalf("closed: %v", err)
	}
	if n := requests.Load(); n > 20 {
		t.Errorf("%d requests", n)
	}
	next, seen := make(map[string]int), 0
	for offset := int64(0); ; {
		page, err := c.Fetch(t.Context(), client.Fetch{Topic: "many", Offset: &offset, Limit: 1000, Times: true})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range page.Records {
			if key := string(r.Key); string(r.Value) != fmt.Sprint(next[key]) || r.Headers["Key"] != key || r.Time.IsZero() {
				t.Fatalf("%+v is not number %d of its key", r, next[key])
			}
			next[string(r.Key)]++
		}
		seen += len(page.Records)
		if len(page.Records) == 0 {
			break
		}
		offset = page.Next
	}
	if seen != 3*keys-2 || next["7"] != 1 {
		t.Errorf("%d records, %d of the key that was refused", seen, next["7"])
	}
}

// TestWatch: a watch whose connection breaks misses no change and repeats none.
func TestWatch(t *testing.T) {
	t.Parallel()
	var streams atomic.Int32
	address := inFrontOf(t, func(w http.ResponseWriter, r *http.Request, forward http.Handler) {
		if streams.Add(1) > 3 {
			forward.ServeHTTP(w, r)
			return
		}
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		forward.ServeHTTP(&oneLine{ResponseWriter: w, with: `"value"`, end: cancel}, r.WithContext(ctx))
	})
	namespace := rand.Text()
	kv := dial(t, node).KV(namespace)
	w, err := dial(t, address).KV(namespace).Watch(t.Context(), client.WatchOptions{After: new(uint64(0))})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	for i := range 6 {
		if _, err := kv.Put(t.Context(), "k", fmt.Append(nil, i), client.WriteOptions{}); err != nil {
			t.Fatal(err)
		}
		if change, err := w.Next(); err != nil || string(change.Value) != fmt.Sprint(i) {
			t.Fatalf("change %d is %s, %v", i, change.Value, err)
		}
	}
	if streams.Load() < 2 {
		t.Error("no connection was broken")
	}
}

// TestWatchGoesOn: a watch goes on after its node has stopped, and after an error; Close ends it.
func TestWatchGoesOn(t *testing.T) {
	t.Parallel()
	const meta = `{"meta":{"namespace":"n","version":7}}` + "\n"
	var calls atomic.Int32
	address := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch calls.Add(1) {
		case 1:
			fmt.Fprintln(w, meta+`{"ok":false,"error":"shutting_down","message":"m","retryable":true}`)
		case 2:
			fmt.Fprint(w, meta)
		case 3:
			refuse(w, 410, "changes_gone", "")
		default:
			fmt.Fprintln(w, meta+`{"key":"k","cas":8,"value":""}`)
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
	})
	w, err := dial(t, address).KV("n").Watch(t.Context(), client.WatchOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	var refused *client.Error
	if _, err := w.Next(); !errors.As(err, &refused) || refused.Code != "changes_gone" {
		t.Fatalf("the error is %v", err)
	}
	if change, err := w.Next(); err != nil || change.Revision != 8 {
		t.Fatalf("the change is %+v, %v", change, err)
	}
	ended := make(chan error)
	go func() {
		_, err := w.Next()
		ended <- err
	}()
	w.Close()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("after Close: %v", err)
	}
}

// oneLine ends a stream once a line with a text has gone through.
type oneLine struct {
	http.ResponseWriter
	with  string
	end   func()
	ended bool // end takes effect a little later, and nothing more may pass meanwhile
}

func (o *oneLine) Unwrap() http.ResponseWriter { return o.ResponseWriter }

func (o *oneLine) Write(p []byte) (int, error) {
	if o.ended {
		return 0, context.Canceled
	}
	n, err := o.ResponseWriter.Write(p)
	if strings.Contains(string(p), o.with) {
		_ = http.NewResponseController(o.ResponseWriter).Flush()
		o.ended = true
		o.end()
	}
	return n, err
}

// TestConsumerFindsPartitions: a consumer of all partitions also reads those that are added.
func TestConsumerFindsPartitions(t *testing.T) {
	t.Parallel()
	c := dial(t, node)
	if _, err := c.CreateTopic(t.Context(), "wider", new(1)); err != nil {
		t.Fatal(err)
	}
	r, err := c.NewConsumer(t.Context(), client.ConsumerOptions{Topic: "wider"})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if done, err := c.UpdateTopic(t.Context(), "wider", 3); err != nil || done.Partitions != 3 || len(done.Warnings) != 1 {
		t.Fatalf("%+v, %v", done, err)
	}
	if _, err := c.ProduceLines(t.Context(), "wider", []byte("x\n"), client.ProduceOptions{Partition: new(2)}); err != nil {
		t.Fatal(err)
	}
	if page, err := r.Poll(t.Context()); err != nil || page.Partition != 2 || len(page.Records) != 1 {
		t.Errorf("%+v, %v", page, err)
	}
}

// TestConsumerGoesOn: a consumer goes on after an error, and its group after what was committed.
func TestConsumerGoesOn(t *testing.T) {
	t.Parallel()
	c := dial(t, node)
	consume := func(want ...string) {
		r, err := c.NewConsumer(t.Context(), client.ConsumerOptions{Topic: "later", Group: "g", Partitions: []int{0}})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		var refused *client.Error
		page, err := r.Poll(t.Context())
		for ; errors.As(err, &refused) && refused.NotFound(); page, err = r.Poll(t.Context()) {
			if _, err := c.CreateTopic(t.Context(), "later", new(1)); err != nil {
				t.Fatal(err)
			}
			if _, err := c.ProduceLines(t.Context(), "later", []byte("a\nb\nc\n"), client.ProduceOptions{IdempotencyKey: "once"}); err != nil {
				t.Fatal(err)
			}
		}
		if err != nil || len(page.Records) != len(want) {
			t.Fatalf("%+v, %v", page, err)
		}
		for i, r := range page.Records {
			if string(r.Value) != want[i] {
				t.Errorf("record %d is %s, not %s", i, r.Value, want[i])
			}
		}
		if err := r.Commit(t.Context(), page.Records[:1]); err != nil {
			t.Fatal(err)
		}
	}
	consume("a", "b", "c")
	consume("b", "c")
}

// TestConsumerCloses: a consumer that is closed returns no records, and keeps nobody waiting.
func TestConsumerCloses(t *testing.T) {
	t.Parallel()
	r, err := dial(t, node).NewConsumer(t.Context(), client.ConsumerOptions{Topic: "none", Partitions: []int{}})
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if _, err := r.Poll(ctx); err == nil || ctx.Err() != nil {
		t.Errorf("the error is %v", err)
	}
}

// TestLongPollBreaks: a read that has waited for longer than Options.Retry is repeated all the same.
func TestLongPollBreaks(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	address := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		if calls.Add(1) == 1 {
			time.Sleep(1100 * time.Millisecond)
			panic(http.ErrAbortHandler)
		}
		fmt.Fprint(w, `{"messages":[],"count":0,"next_offset":5}`)
	})
	c, err := client.New(client.Options{Servers: []string{address}, Retry: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if page, err := c.Fetch(t.Context(), client.Fetch{Topic: "t"}); err != nil || page.Next != 5 {
		t.Errorf("%+v, %v", page, err)
	}
}

// TestHeadersOfHTTP: a header that HTTP cannot carry is refused, and the token of a file may end with a line.
func TestHeadersOfHTTP(t *testing.T) {
	t.Parallel()
	c, err := client.New(client.Options{Servers: []string{node}, Token: "dev\n"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for name, value := range map[string]string{"trace id": "1", "é": "1", "a:b": "1", "a": "1\n2"} {
		_, err := c.Produce(t.Context(), "headers", []byte("x"), client.ProduceOptions{Headers: map[string]string{name: value}})
		var refused *client.Error
		if err == nil || errors.As(err, &refused) || !strings.Contains(err.Error(), fmt.Sprintf("%q", name)) {
			t.Errorf("%q: %v", name, err)
		}
	}
	if _, err := c.Produce(t.Context(), "headers", []byte("x"), client.ProduceOptions{Headers: map[string]string{"a": "é 1"}}); err != nil {
		t.Error(err)
	}
}
