package commands

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"leat/internal/testenv"
	"leat/queries/spec"
)

// TestWebhookSecretsStayHidden: no output has the URL or a header, and what is shown can be sent back.
func TestWebhookSecretsStayHidden(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const secret, hidden = "s3cr3t", "/" + spec.Mask
	for _, file := range []string{"queries/hot.json", "sql/hot.sql"} {
		r := &alertReceiver{t: t, keys: map[string]bool{}}
		r.Server = httptest.NewServer(r)
		t.Cleanup(r.Close)
		other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			t.Error("another host got a request")
		}))
		t.Cleanup(other.Close)
		d := newDeployment(t, fmt.Sprintf("--webhook-allow=%s,%s", r.Listener.Addr(), other.Listener.Addr()))
		text := r.alert("hot", 90, `/s3cr3t", "headers": {"X-Key": "s3cr3t-1"}`)
		if file == "sql/hot.sql" {
			text = fmt.Sprintf(`CREATE MATERIALIZED VIEW hot WITH (sink = '{"webhook": "%s/s3cr3t", `+
				`"headers": {"X-Key": "s3cr3t-1"}}') AS SELECT v FROM heat WHERE v > 90`, r.URL)
		}
		call := func(method, path, body string) string { return d.callHiding(secret, method, path, body) }
		dryRun := func(text string) string {
			files, _ := json.Marshal(map[string]any{"files": []map[string]string{{"path": file, "text": text}}})
			return call("POST", "/definitions?dry_run=1", string(files))
		}
		d.write("sql/heat.sql", heatTable, file, text)
		d.want(0, "applied 2", "apply", "DIR")
		d.want(0, "no changes", "diff", "DIR")
		for _, path := range []string{"/queries", "/queries/hot", "/queries/hot/plan", "/definitions", "/metrics"} {
			call("GET", path, "")
		}
		call("POST", "/sql", "SHOW CREATE MATERIALIZED VIEW hot")
		if got := dryRun(strings.Replace(text, "s3cr3t-1", "s3cr3t-2", 1)); !strings.Contains(got, `"alter"`) {
			t.Errorf("a new secret is no change: %s", got)
		}

		var shown struct{ Spec json.RawMessage }
		if err := json.Unmarshal([]byte(call("GET", "/queries/hot", "")[4:]), &shown); err != nil {
			t.Fatal(err)
		}
		masked := string(shown.Spec)
		for _, c := range [][4]string{
			{"PUT", "/queries/hot", masked, "200"},
			{"POST", "/queries/validate", masked, "200"},
			{"PUT", "/queries/hot?state=replace&dry_run=1", masked, `"changes":[]`},
			{"PUT", "/queries/hot?state=keep", strings.Replace(masked, r.URL, other.URL, 1), "--webhook-env"},
			{"PUT", "/queries/hot?state=keep", strings.Replace(masked, r.URL+hidden, other.URL, 1), "--webhook-env"},
			{"PUT", "/queries/hot?state=keep", strings.Replace(masked, "X-Key", "X-Other", 1), "--webhook-env"},
			{"POST", "/queries", strings.Replace(masked, `"hot"`, `"copy"`, 1), "--webhook-env"},
		} {
			if got := call(c[0], c[1], c[2]); !strings.Contains(got, c[3]) {
				t.Errorf("%s: %s", c, got)
			}
		}

		exported := filepath.Join(t.TempDir(), "exported")
		d.want(0, "wrote", "export", exported)
		d.want(0, "no changes", "diff", exported)
		if text = (deployment{dir: exported}).files(".")[file]; strings.Contains(text, secret) || !strings.Contains(text, r.URL+hidden) {
			t.Errorf("the export has %s", text)
		}
		if got := dryRun(strings.Replace(text, r.URL, other.URL, 1)); !strings.Contains(got, "--webhook-env") {
			t.Errorf("another host: %s", got)
		}
		d.write(file, strings.Replace(text, "> 90", "> 80", 1))
		d.want(0, "applied 1", "apply", "DIR")
		d.want(0, "", "sql", "INSERT INTO heat VALUES (81)")
		r.await("/s3cr3t s3cr3t-1 ", 81)
	}
}

// callHiding returns the status and the body of a response, which must not contain the secret.
func (d deployment) callHiding(secret, method, path, body string) string {
	d.t.Helper()
	request, _ := http.NewRequestWithContext(d.t.Context(), method, d.environment["LEAT_SERVER"]+path, strings.NewReader(body))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		d.t.Fatal(err)
	}
	defer response.Body.Close()
	answer, _ := io.ReadAll(response.Body)
	if strings.Contains(string(answer), secret) {
		d.t.Errorf("%s %s shows the secret: %s", method, path, answer)
	}
	return fmt.Sprint(response.StatusCode, " ", string(answer))
}
