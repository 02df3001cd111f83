package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"leat/internal/testenv"
)

const queuePath = "/broker/queue/t/g"

// worker uses a queue whose jobs have different values.
type worker struct {
	*testServer
	receipts map[string]string // the last one of each value, as JSON
}

func newWorker(t *testing.T, settings string) *worker {
	w := &worker{withTopic(t, nil), map[string]string{}}
	if settings != "" {
		w.want(200, "", "PUT", queuePath, settings)
	}
	return w
}

func (w *worker) produce(params string, values ...string) {
	w.t.Helper()
	w.want(200, "", "POST", "/broker/topics/t/produce-ndjson?partition=0&"+params, strings.Join(values, "\n"))
}

// gets acknowledges jobs, leases all that it can, and compares them as VALUE@OFFSET#ATTEMPT, followed by the remarks.
func (w *worker) gets(want string, acks ...string) {
	w.t.Helper()
	a := w.do("POST", queuePath, strings.NewReader(`{"ack":`+w.list(acks...)+`}`))
	var page struct {
		Messages []struct {
			Value, Receipt  string
			Offset, Attempt int
		}
		Settled, Skipped int
	}
	if err := json.Unmarshal([]byte(a.body), &page); err != nil || a.status != 200 || page.Settled != len(acks) {
		w.t.Fatalf("%d %s", a.status, a.body)
	}
	var got []string
	for _, m := range page.Messages {
		got, w.receipts[m.Value] = append(got, fmt.Sprintf("%s@%d#%d", m.Value, m.Offset, m.Attempt)), `"`+m.Receipt+`"`
	}
	if page.Skipped > 0 {
		got = append(got, fmt.Sprint("skipped ", page.Skipped))
	}
	if strings.Join(got, " ") != want {
		w.t.Errorf("got %q, want %q", got, want)
	}
}

func (w *worker) list(values ...string) string {
	var all []string
	for _, v := range values {
		all = append(all, w.receipts[v])
	}
	return "[" + strings.Join(all, ",") + "]"
}

func (w *worker) nack(value, more string) {
	w.t.Helper()
	w.want(200, `{"ok":true,"settled":1}`, "POST", "/broker/nack", `{"receipts":`+w.list(value)+more+`}`)
}

func (w *worker) retry(letters int) {
	w.t.Helper()
	w.want(200, fmt.Sprintf(`{"ok":true,"retried":%d,"left":0}`, letters), "POST", "/broker/retry", `{"topic":"t","group":"g"}`)
}

func (w *worker) deleteBefore(topic string, offset int) {
	w.t.Helper()
	w.want(200, "", "POST", "/broker/delete-before", fmt.Sprintf(`{"topic":%q,"partition":0,"before_offset":%d}`, topic, offset))
}

func (w *worker) after(ms int64) *worker {
	w.node.nowMs.Add(ms)
	return w
}

func TestQueueSettings(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *Config) { c.Tokens = tokens(t, "root:some@admin=t") })
	const root = "Authorization: Bearer root"
	const stored = `"queue":{"max_attempts":2,"lease_ms":30000,"backoff_ms":[],"dead_topic":"failed","ordered":false}`
	s.want(200, "", "PUT", queuePath, `{"ordered":true}`, root)
	s.want(200, `{"ok":true,"topic":"t","group":"g",`+stored+`}`, "PUT", queuePath, `{"max_attempts":2,"dead_topic":"failed"}`, root)
	s.want(200, `{"messages":[],"count":0}`, "GET", "/broker/queue/t/plain", "", root)
	s.wantError(403, "forbidden", "PUT", queuePath, `{"dead_topic":"failed"}`, "Authorization: Bearer some")
	for _, body := range []string{
		`{"max_attempts":0}`, `{"lease_ms":0}`, `{"backoff_ms":[-1]}`, `{"backoff_ms":[null]}`, `{"backoff_ms":5}`,
		`{"backoff_ms":[` + strings.Repeat("1,", 32) + `1]}`, `{"dead_topic":"a b"}`, `{"dead_topic":"u"}`,
		`{"dead_topic":"failed"}`, `{"dead_topic":"t.plain.dead"}`,
	} {
		s.wantError(400, "invalid_member", "PUT", "/broker/queue/u/g", body, root)
	}
	s.wantError(404, "unknown_topic", "GET", "/broker/topics/u", "", root)
	s.want(200, "", "DELETE", "/broker/topics/t/groups/g", "", root)
	for path, want := range map[string]string{
		"/broker/topics/t/groups":     `{"group":"g",` + stored,
		queuePath + "?max_attempts=1": `"warnings":["\"max_attempts\" is ignored`,
	} {
		if a := s.do("GET", path, http.NoBody, root); !strings.Contains(a.body, want) {
			t.Errorf("%s: %s", path, a.body)
		}
	}
}

func TestReceipts(t *testing.T) {
	t.Parallel()
	w := newWorker(t, "")
	w.produce("", "a", "b")
	w.gets("a@0#1 b@1#1")
	good, stale := w.receipts["b"], w.list("a")
	for _, receipts := range []string{`["x"]`, `[""]`, `[1]`, "[" + good + `,"A` + good[1:] + "]"} {
		w.wantError(400, "invalid_member", "POST", "/broker/ack", `{"receipts":`+receipts+`}`)
		w.wantError(400, "invalid_member", "POST", queuePath, `{"ack":`+receipts+`}`)
	}
	w.wantError(400, "invalid_member", "POST", "/broker/queue/t/other", `{"ack":`+stale+`}`)
	w.wantError(400, "invalid_member", "POST", "/broker/ack", `{"topic":"t","receipts":`+stale+`}`)
	w.want(200, `{"ok":true,"extended":1}`, "POST", "/broker/extend", `{"lease_ms":40000,"receipts":[`+good+`]}`)
	w.after(30_000).gets("a@0#2")
	w.after(10_000).gets("b@1#2")
	for _, again := range []func(){
		func() {},
		func() {
			w.want(200, "", "POST", "/broker/commit", `{"topic":"t","group":"g","partition":0,"offset":-1,"reset":true}`)
			w.gets("a@0#1 b@1#1")
		},
		func() {
			w.want(200, "", "DELETE", "/broker/topics/t?allow_loss=1", "")
			w.want(200, "", "POST", "/broker/topics", `{"name":"t"}`)
			w.produce("", "a")
			w.gets("a@0#1")
		},
	} {
		again()
		w.want(200, `{"ok":true,"settled":0}`, "POST", "/broker/ack", `{"receipts":`+stale+`}`)
	}
	w.gets("", "a")
	w.after(60_000).gets("")
}

func TestDelayedJobs(t *testing.T) {
	t.Parallel()
	w := newWorker(t, `{"backoff_ms":[100,200],"max_attempts":9}`)
	w.produce("delay_ms=1000", "later")
	w.want(200, "", "POST", "/broker/topics/t/produce?partition=0", "now", "Leat-Header-leat-delay-ms: soon")
	w.gets("now@1#1")
	w.after(999).gets("", "now")
	w.wantPart("/broker/topics/t/groups", `"committed_offset":null,"next_offset":2,"lag":1,"leased":0,"attempts":0,"delayed":1,`)
	w.after(1).gets("later@0#1")
	for i, pause := range []int64{100, 200, 200} {
		w.nack("later", "")
		w.after(pause - 1).gets("")
		w.after(1).gets(fmt.Sprint("later@0#", i+2))
	}
	w.nack("later", `,"delay_ms":0`)
	w.gets("later@0#5")
	w.want(200, "", "POST", "/broker/retention", `{"topic":"t","ttl_ms":60000}`)
	for _, delay := range []string{"-1", "60001", "x"} {
		w.wantError(400, "invalid_parameter", "POST", "/broker/topics/t/produce?delay_ms="+delay, "a")
	}
}

func TestOrderedJobs(t *testing.T) {
	t.Parallel()
	w := newWorker(t, `{"ordered":true}`)
	w.produce("key=a", "a1", "a2", "a3")
	w.produce("key=b&delay_ms=1000", "b1")
	w.produce("key=b", "b2")
	w.produce("", "x", "y")
	w.gets("a1@0#1 x@5#1 y@6#1")
	w.nack("a1", `,"delay_ms":500`)
	w.gets("", "x", "y")
	w.after(500).gets("a1@0#2")
	w.nack("a1", `,"give_up":true`)
	w.gets("a2@1#1")
	w.retry(1)
	w.gets("") // not beside a2
	w.after(500).gets("b1@3#1")
	w.nack("a2", "")
	w.gets("a1@0#1")
	w.gets("a2@1#2 b2@4#1", "a1", "b1")
	w.gets("a3@2#1", "a2", "b2")
	w.gets("", "a3")
	w.wantPart("/broker/topics/t/groups", `"committed_offset":6,"next_offset":7,"lag":0,`)
}

// TestOrderedQueuePassesABusyKey: one call finds the job behind many that wait for their key.
func TestOrderedQueuePassesABusyKey(t *testing.T) {
	t.Parallel()
	w := newWorker(t, `{"ordered":true}`)
	w.produce("key=a", strings.Repeat("a\n", 3000))
	w.produce("key=b", "b")
	w.wantPart(queuePath+"?limit=1", `"value":"a"`)
	w.wantPart(queuePath+"?limit=1", `"value":"b"`)
}

func TestDeadJobs(t *testing.T) {
	t.Parallel()
	w := newWorker(t, `{"max_attempts":2,"dead_topic":"failed"}`)
	w.want(200, "", "POST", "/broker/topics/t/produce-ndjson?partition=0&key=k", "a\nb\nc", "Leat-Header-own: 1")
	w.gets("a@0#1 b@1#1 c@2#1")
	for _, more := range []string{`"give_up":true,"delay_ms":0`, `"reason":"` + strings.Repeat("x", 1025) + `"`} {
		w.wantError(400, "invalid_member", "POST", "/broker/nack", `{"receipts":`+w.list("a")+`,`+more+`}`)
	}
	letter := func(offset, attempts int, reason string) {
		t.Helper()
		w.wantPart("/broker/consume/failed/x/0", fmt.Sprintf(
			`"leat-partition":"0","leat-offset":"%d","leat-attempts":"%d","leat-reason":%q}}],`, offset, attempts, reason))
	}
	w.nack("a", `,"give_up":true,"reason":"no address"`)
	letter(0, 1, "no address")
	w.after(30_000).gets("b@1#2 c@2#2")
	w.nack("b", `,"reason":"again"`)
	letter(1, 2, "again")
	w.after(30_000).gets("")
	letter(2, 2, "lease expired")

	w.deleteBefore("t", 3)
	w.retry(3)
	w.retry(0)
	w.wantPart("/broker/topics/t/groups", `"committed_offset":2,"next_offset":3,"lag":3,`)
	w.wantPart(queuePath+"?limit=1", `"value":"a","key":"k","time_ms":`)
	w.wantPart(queuePath+"?limit=1", `"headers":{"Own":"1"},"attempt":1,`)
	w.gets("c@2#1")
	w.nack("c", `,"give_up":true,"reason":"twice"`)
	letter(2, 1, "twice")
	w.deleteBefore("failed", 1)
	w.after(30_000).gets("b@1#2 skipped 1")
}

func TestSkippedJobs(t *testing.T) {
	t.Parallel()
	w := newWorker(t, "")
	w.gets("") // the queue begins
	w.produce("", "done", "held", "lost")
	w.produce("delay_ms=1000", "delayed")
	w.gets("done@0#1 held@1#1 lost@2#1")
	w.gets("", "done")
	w.produce("", "new", "kept")
	w.deleteBefore("t", 5)
	w.wantPart("/metrics", `leat_queue_skipped_total{group="g",topic="t"} 2`)
	w.gets("kept@5#1 skipped 2", "held")
	w.after(30_000).gets("skipped 1", "kept")
	w.gets("")
	w.wantPart("/broker/topics/t/groups", `"committed_offset":5,"next_offset":6,"lag":0,"leased":0,"attempts":0,"delayed":0,"skipped":3}`)
	w.want(200, `{"messages":[],"count":0}`, "GET", "/broker/queue/t/new?start=latest", "")
}

// TestExtendAfterNack: a heartbeat that arrives after the nack does not replace the pause.
func TestExtendAfterNack(t *testing.T) {
	t.Parallel()
	w := newWorker(t, `{"backoff_ms":[60000]}`)
	w.produce("", "a")
	w.gets("a@0#1")
	w.nack("a", "")
	w.want(200, `{"ok":true,"extended":0}`, "POST", "/broker/extend", `{"receipts":`+w.list("a")+`}`)
	w.after(59_999).gets("")
	w.after(1).gets("a@0#2")
}

// TestOwnHeadersOfDeadJobs: a dead letter is not delayed again, and a retry restores the headers that it has replaced.
func TestOwnHeadersOfDeadJobs(t *testing.T) {
	t.Parallel()
	w := newWorker(t, "")
	const own = `"headers":{"leat-delay-ms":"1000","Leat-Reason":"mine","leat-offset":"77","leat-original-x":"y"}`
	w.produce("envelope=1", `{"value":"a",`+own+`}`)
	w.after(1000).gets("a@0#1")
	w.nack("a", `,"give_up":true,"reason":"theirs"`)
	w.wantPart("/broker/queue/t.g.dead/audit", `"leat-offset":"0","leat-attempts":"1","leat-reason":"theirs"}`)
	w.retry(1)
	w.wantPart(queuePath, own)
}

func TestRetryPassesLettersOfOtherQueues(t *testing.T) {
	t.Parallel()
	w := newWorker(t, `{"dead_topic":"failed"}`)
	w.produce("", "a")
	w.gets("a@0#1")
	w.nack("a", `,"give_up":true`)
	w.want(200, "", "PUT", queuePath, `{}`)
	w.want(200, "", "PUT", "/broker/queue/t/other", `{"dead_topic":"failed"}`)
	w.want(200, `{"ok":true,"retried":0,"left":0}`, "POST", "/broker/retry", `{"topic":"t","group":"other"}`)

	// These two have the same dead topic by default.
	for _, q := range [][2]string{{"a.b", "c"}, {"a", "b.c"}} {
		w.want(200, "", "POST", "/broker/topics", fmt.Sprintf(`{"name":%q,"partitions":1}`, q[0]))
		w.want(200, "", "POST", "/broker/topics/"+q[0]+"/produce", "x")
		w.wantPart("/broker/queue/"+q[0]+"/"+q[1], `"count":1`)
		queue := fmt.Sprintf(`{"topic":%q,"group":%q`, q[0], q[1])
		w.want(200, "", "POST", "/broker/nack", queue+`,"give_up":true,"records":[{"partition":0,"offset":0}]}`)
		w.want(200, `{"ok":true,"retried":1,"left":0}`, "POST", "/broker/retry", queue+`}`)
	}
}

func TestCompactedDeadTopic(t *testing.T) {
	t.Parallel()
	w := newWorker(t, "")
	w.want(200, "", "POST", "/broker/topics", `{"name":"latest","compact":true}`)
	w.wantError(400, "invalid_member", "PUT", queuePath, `{"dead_topic":"latest"}`)
}

// TestWorkersTakeTurns: a worker that comes while another one waits acknowledges its jobs, and gets no earlier job than
// that one.
func TestWorkersTakeTurns(t *testing.T) {
	t.Parallel()
	w := newWorker(t, `{"ordered":true}`)
	w.produce("key=k", "a", "b")
	w.gets("a@0#1")
	first := make(chan answer)
	go func() { first <- w.do("GET", queuePath+"?limit=1&wait_ms=30000", http.NoBody) }()
	testenv.Eventually(t, "the first worker waits", func() bool { return w.node.waits.Load() > 0 })
	w.want(200, `{"messages":[],"count":0,"settled":1}`, "POST", queuePath+"?wait_ms=200", `{"ack":`+w.list("a")+`}`)
	if a := <-first; !strings.Contains(a.body, `"value":"b"`) {
		t.Errorf("the first worker got %s", a.body)
	}
}
