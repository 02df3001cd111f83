package commands

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"leat/internal/testenv"
)

// alertReceiver is a webhook that records the field v of each row. It ignores repeated idempotency keys, and answers
// 503 at the path /down.
type alertReceiver struct {
	*httptest.Server
	t *testing.T

	mu      sync.Mutex
	keys    map[string]bool
	values  []int
	request string // the URI, the header X-Key and the body of the last request
}

func newAlertReceiver(t *testing.T) (*alertReceiver, deployment) {
	r := &alertReceiver{t: t, keys: map[string]bool{}}
	r.Server = httptest.NewServer(r)
	t.Cleanup(r.Close)
	d := newDeployment(t, "--webhook-allow="+r.Listener.Addr().String())
	d.write("heat.sql", heatTable)
	return r, d
}

const heatTable = "CREATE TABLE heat (v int) WITH (partitions = 1);"

func (r *alertReceiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var rows []struct{ V int }
	body, err := io.ReadAll(req.Body)
	if err != nil || json.Unmarshal([]byte("["+strings.Trim(string(body), "[]")+"]"), &rows) != nil {
		return // an edit has cancelled the request
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.request = fmt.Sprintf("%s %s %s", req.RequestURI, req.Header.Get("X-Key"), body)
	switch key := req.Header.Get("Idempotency-Key"); {
	case req.URL.Path == "/down":
		w.WriteHeader(http.StatusServiceUnavailable)
	case !r.keys[key]:
		r.keys[key] = true
		for _, row := range rows {
			r.values = append(r.values, row.V)
		}
	}
}

// await waits until exactly these values have arrived, and the last request begins with request.
func (r *alertReceiver) await(request string, values ...int) {
	r.t.Helper()
	testenv.Succeeds(r.t, fmt.Sprint("the webhook gets ", values), func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if fmt.Sprint(r.values) != fmt.Sprint(values) || !strings.HasPrefix(r.request, request) {
			return fmt.Errorf("it has %v, after %s", r.values, r.request)
		}
		return nil
	})
}

// alert returns the spec of a query whose sink is the receiver. rest is the JSON text after the host and port in the
// webhook's URL.
func (r *alertReceiver) alert(name string, threshold int, rest string) string {
	return fmt.Sprintf(`{ // an alert
"name": %q, "source": {"topic": "heat"}, "filter": "v > %d", "sink": {"webhook": "%s%s}}`, name, threshold, r.URL, rest)
}

// edit applies the folder while the query "hot" is paused, so that no later row is processed with its old spec.
func (d deployment) edit(flags ...string) {
	d.t.Helper()
	d.want(0, "", "query", "pause", "hot")
	d.want(0, "alter ", append([]string{"apply", "DIR"}, flags...)...)
	d.want(0, "", "query", "resume", "hot")
	d.want(0, "no changes", "diff", "DIR")
}

func TestApplyKeepsPositionOfWebhook(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r, d := newAlertReceiver(t)
	d.write("queries/q.json", r.alert("hot", 90, `/down", "batch": 2`))
	d.want(0, "applied 2", "apply", "DIR")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (91), (20), (92)")
	r.await(`/down  [{"v":91},{"v":92}]`)
	values := []int{91, 92}
	for i, c := range []struct{ sink, request string }{
		{`/a?key=old", "batch": 1`, "/a?key=old  {"},
		{`/a?key=new", "batch": 1`, "/a?key=new  {"},
		{`/b", "batch": 1, "headers": {"X-Key": "old"}`, "/b old {"},
		{`/b", "batch": 1, "headers": {"X-Key": "new"}`, "/b new {"},
		{`/b"`, "/b  ["},
	} {
		d.write("queries/q.json", r.alert("hot", 90, c.sink))
		d.edit()
		values = append(values, 100+i)
		d.want(0, "", "sql", fmt.Sprintf("INSERT INTO heat VALUES (%d)", 100+i))
		r.await(c.request, values...)
	}
	d.write("queries/q.json", r.alert("hot", 80, `/c"`))
	d.want(0, "applied", "apply", "DIR")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (81)")
	r.await("/c  [", append(values, 81)...)
	d.write("queries/q.json", `{"name": "hot", "source": {"topic": "heat"}, "filter": "v > 90", "sink": {"topic": "out"}}`)
	d.want(4, "alter query hot", "diff", "DIR")
}

func TestApplyFromNow(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, path := range []string{"queries/q.json", "q.sql"} {
		r, d := newAlertReceiver(t)
		view := func(selecting string) string {
			return fmt.Sprintf("CREATE MATERIALIZED VIEW hot WITH (sink.webhook = '%s', sink.batch = 1) AS %s", r.URL, selecting)
		}
		text := r.alert("hot", 90, `", "batch": 1`)
		if path == "q.sql" {
			text = view("SELECT v FROM heat WHERE v > 90")
		}
		d.write(path, text)
		d.want(0, "applied 2", "apply", "DIR")
		d.want(0, "", "sql", "INSERT INTO heat VALUES (85), (91)")
		r.await("", 91)
		d.write(path, strings.Replace(text, "> 90", "> 80", 1))
		d.want(4, map[string]string{"queries/q.json": "method: edit", "q.sql": "method: replace"}[path], "diff", "DIR")
		d.want(4, "applies from now on", "diff", "DIR", "--from-now")
		d.edit("--from-now")
		d.want(0, "", "sql", "INSERT INTO heat VALUES (70), (86)")
		r.await("", 91, 86)

		d.want(0, "", "topic", "delete-before", "heat", "--partition", "0", "--offset", "1")
		d.write(path, "", "q.sql", view("SELECT max(v) AS v FROM heat"))
		d.want(1, "to do it anyway", "apply", "DIR")
		d.want(1, "cannot be applied to new records only", "apply", "DIR", "--from-now")
		d.want(4, "is recomputed", "diff", "DIR", "--from-now", "--allow-loss")
		d.want(0, "", "sql", "CREATE VIEW above AS SELECT v FROM hot")
		d.write("q.sql", view("SELECT v AS other FROM heat WHERE v > 80"))
		d.want(1, `would break view "above"`, "apply", "DIR", "--from-now", "--allow-loss")
	}
}

func TestDryRunOfAnEdit(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	const total = `{"name": "total", "source": {"topic": "heat"}, "emit": "changes", "max_state_bytes": "1MiB", %s}`
	d.write("heat.sql", heatTable, "queries/q.json", fmt.Sprintf(total, `"aggregate": {"n": "count()"}`))
	d.want(0, "applied 2", "apply", "DIR")
	d.write("queries/q.json", fmt.Sprintf(total, `"aggregate": {"n": "count()", "s": "sum(v)"}`))
	edit := []string{"query", "edit", "total", "-f", filepath.Join(d.dir, "queries/q.json"), "--dry-run"}
	d.want(0, "method: edit\nkept: /aggregate/s: counts from now on", append(edit, "--from-now")...)
	d.want(0, "method: replace\nnot kept: /aggregate/s: applies to all records\nnot checked: ", edit...)
	d.want(0, `"unchecked"`, append(edit, "-o", "json")...)
	d.write("queries/q.json", fmt.Sprintf(total, `"aggregate": {"n": "count()"}, "group_by": ["v"]`))
	d.want(4, "would be refused", append(edit, "--from-now")...)
	d.want(0, "not kept: /group_by", append(edit, "--replace")...)
	d.want(4, "not kept: /group_by", "diff", "DIR") // no dry run has changed the query
}

func TestApplyNamesLostRows(t *testing.T) {
	t.Parallel()
	d := newDeployment(t)
	const view = "CREATE MATERIALIZED VIEW total WITH (sink.topic = 'sent') AS SELECT sum(v) AS v FROM heat"
	d.write("a.sql", heatTable+"CREATE TABLE sent (v int);"+view)
	d.want(0, "applied", "apply", "DIR")
	d.want(0, "", "sql", "INSERT INTO heat VALUES (1), (2)")
	d.await("SELECT max(v) FROM sent", "\n3\n")
	d.want(0, "", "topic", "delete-before", "heat", "--partition", "0", "--offset", "1")
	d.write("a.sql", view+" WHERE v > 0")
	d.want(1, "have expired or been deleted", "apply", "DIR")
	d.want(0, "have expired or been deleted", "apply", "DIR", "--allow-loss")
}
