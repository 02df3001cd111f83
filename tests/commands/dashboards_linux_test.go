package commands

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// dashboardNode is a node with sales by city. Its token "reader" may read views and nothing else.
type dashboardNode struct {
	*nodetest.Client
	url string
}

// TestViewsForDashboards runs the ways to read a view against one node.
func TestViewsForDashboards(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := launchWith(t, t.TempDir(), []string{"LEAT_TOKENS=boss:reader@view:other@view=app."})
	n := &dashboardNode{url: c.Ready(t)}
	n.Client = nodetest.DialAs(t, n.url, "boss")
	for name, test := range map[string]func(*testing.T, string){
		"calls": n.testCalls, "commands": n.testCommands, "follower": n.testFollower, "events": n.testEvents,
		"prometheus": n.testPrometheus,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if _, err := n.CreateTopic(t.Context(), name, new(1)); err != nil {
				t.Fatal(err)
			}
			n.put(t, name, `{"id":1,"city":"York","v":5}`, `{"id":2,"city":"=Bath \"Spa\"","v":7.5}`)
			n.MustStart(t, fmt.Appendf(nil, `{"name":%q,"source":{"topic":%[1]q,"table":{"key":"id"}},"group_by":["city"],
				"aggregate":{"n":"count()","total":"sum(v)"}}`, name))
			testenv.Eventually(t, "the view has its rows", func() bool {
				found, err := n.Queries().View(t.Context(), name, nil, nil)
				return err == nil && len(found.Rows) == 2
			})
			test(t, name)
		})
	}
}

func (n *dashboardNode) put(t *testing.T, topic string, rows ...string) {
	t.Helper()
	if _, err := n.ProduceLines(t.Context(), topic, []byte(strings.Join(rows, "\n")), client.ProduceOptions{}); err != nil {
		t.Fatal(err)
	}
}

func (n *dashboardNode) open(t *testing.T, method, token, path string, headers ...string) *http.Response {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, n.url+path, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+token)
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = response.Body.Close() })
	return response
}

func (n *dashboardNode) testCalls(t *testing.T, query string) {
	const york, bath = `{"city":"York","n":1,"total":5}`, `{"city":"=Bath \"Spa\"","n":1,"total":7.5}`
	for request, want := range map[string]string{
		"GET reader /view":                                  `200 application/json {"ok":true,"rows":[` + bath + "," + york + `],"next":null}`,
		"GET reader /view?filter=total<6":                   `200 application/json {"ok":true,"rows":[` + york + `],"next":null}`,
		"GET reader /view?format=ndjson&order=n,total":      "200 application/x-ndjson " + york + "\n" + bath + "\n",
		"GET reader /view?format=csv&limit=1":               "200 text/csv city,n,total\r\n\"'=Bath \"\"Spa\"\"\",1,7.5\r\n",
		"HEAD reader /view?format=csv":                      "200 text/csv ",
		"HEAD reader /view?follow=1":                        "200 application/x-ndjson ",
		"GET reader /view?format=xml":                       "400",
		"GET reader /view?key=York&format=csv":              "400",
		"GET reader /view?follow=1&limit=1":                 "400",
		"GET reader /view?follow=1&format=csv":              "400",
		"GET reader /view?offset=1-0-0":                     "400",
		"GET reader /view?follow=1&offset=999-0-0":          "410",
		"GET other /view":                                   "403",
		"GET reader /results":                               "403",
		"DELETE reader ?":                                   "403",
		"GET reader /view?format=prometheus&filter=total>9": "200 text/plain ",
	} {
		parts := strings.Fields(request)
		response := n.open(t, parts[0], parts[1], "/queries/"+query+parts[2])
		body, err := io.ReadAll(response.Body)
		got := fmt.Sprint(response.StatusCode)
		if response.StatusCode == http.StatusOK {
			mediaType, _, _ := strings.Cut(response.Header.Get("Content-Type"), ";")
			got += " " + mediaType + " " + string(body)
		}
		if got != want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", request, got, err, want)
		}
	}
}

func (n *dashboardNode) testCommands(t *testing.T, query string) {
	for flags, want := range map[string]string{
		"":                              "York",
		"--filter total<6 --format csv": "city,n,total\r\nYork,1,5\r\n",
		"--order n,-total --limit 1":    "more: --after ~",
		"--format prometheus":           `leat_view_total{query="commands",city="York"} 5`,
	} {
		args := append([]string{"query", "view", query, "--server", n.url}, strings.Fields(flags)...)
		if got := leat(t, "", map[string]string{"LEAT_TOKEN": "reader"}, args...); !strings.Contains(got.out, want) {
			t.Errorf("%s: got %+v, want %q", flags, got, want)
		}
	}
}

// testFollower: a client continues at the offset of a download, and begins again after a restart of the query.
func (n *dashboardNode) testFollower(t *testing.T, query string) {
	order := client.ViewOrder{Filter: "total < 6"}
	offset, err := n.Queries().ExportView(t.Context(), query, order, "csv", io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	f, err := n.Queries().FollowView(t.Context(), query, order, offset)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	next := func(want string) {
		t.Helper()
		change, err := f.Next()
		for err == nil && change.Offset != "" {
			change, err = f.Next()
		}
		got, _ := json.Marshal(change)
		if refused, ok := errors.AsType[*client.Error](err); ok {
			got = []byte(refused.Code)
		}
		if string(got) != want {
			t.Fatalf("got %s, %v, want %s", got, err, want)
		}
	}
	n.put(t, query, `{"id":3,"city":"York","v":5}`)
	next(`{"key":"[\"York\"]"}`)
	n.put(t, query, `{"id":4,"city":"Hull","v":1}`)
	next(`{"key":"[\"Hull\"]","row":{"city":"Hull","n":1,"total":1}}`)
	if _, err := n.Queries().Restart(t.Context(), query); err != nil {
		t.Fatal(err)
	}
	next("changes_gone")
	next(`{"reset":true}`)
}

// testEvents checks that a reconnecting browser gets only the changes that it has missed, or all rows if those changes
// have expired.
func (n *dashboardNode) testEvents(t *testing.T, query string) {
	read := func(lastID string) (text, id string) {
		response := n.open(t, "GET", "reader", "/queries/"+query+"/view?follow=1&filter=total<6",
			"Accept", "text/event-stream", "Last-Event-ID", lastID)
		defer response.Body.Close()
		for lines := bufio.NewScanner(response.Body); lines.Scan() && lines.Text() != "event: consistent"; {
			if rest, ok := strings.CutPrefix(lines.Text(), "id: "); ok {
				id = rest
			} else {
				text += lines.Text() + "|"
			}
		}
		return text, id
	}
	const all = `id:|event: meta|data: {"query":"events","reset":true}||` +
		`data: {"key":"[\"York\"]","row":{"city":"York","n":1,"total":5}}||`
	_, first := read("")
	for lastID, want := range map[string]string{
		"": all, "999-0-0": all, first: `event: meta|data: {"query":"events","reset":false}||`,
	} {
		if got, id := read(lastID); got != want || id != first || id == "" {
			t.Errorf("after %q: got %s with the ID %q, want %s with %q", lastID, got, id, want, first)
		}
	}
	gone := n.open(t, "GET", "reader", "/queries/"+query+"/view?follow=1&offset=999-0-0", "Accept", "text/event-stream")
	if err := gone.Body.Close(); gone.StatusCode != http.StatusOK || err != nil {
		t.Errorf("a browser with an old offset in its URL gets %d, %v", gone.StatusCode, err)
	}
}

// testPrometheus: Prometheus scrapes a view with the shipped configuration, and the shipped panel finds its series.
func (n *dashboardNode) testPrometheus(t *testing.T, query string) {
	program := testenv.Tool(t, "prometheus")
	shipped, err := os.ReadFile(filepath.Join(deploy, "prometheus.yml"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	config := strings.NewReplacer("leat:1109", strings.TrimPrefix(n.url, "http://"), "targets: []", "targets: ["+query+"]",
		"/run/secrets/leat_metrics_token", filepath.Join(dir, "token"), "scrape_interval: 5s", "scrape_interval: 1s",
	).Replace(string(shipped))
	for name, text := range map[string]string{"prometheus.yml": config, "token": "reader"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	address := fmt.Sprint("127.0.0.1:", testenv.Ports(t, 1))
	testenv.Start(t, exec.Command(program, "--config.file", filepath.Join(dir, "prometheus.yml"),
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", address))
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	text, err := os.ReadFile(filepath.Join(deploy, "grafana/dashboards/views.json"))
	if err := errors.Join(err, json.Unmarshal(text, &dashboard)); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{
		`[{map[city:=Bath "Spa"] 7.5} {map[city:York] 5}]`, "[{map[__name__:up instance:prometheus job:leat-views] 1}]",
	} {
		expr := strings.NewReplacer("$metric", "leat_view_total", "$query", query).Replace(dashboard.Panels[i].Targets[0].Expr)
		testenv.Succeeds(t, expr, func() error {
			if got, err := askPrometheus(address, expr); got != want {
				return fmt.Errorf("got %s, %v, want %s", got, err, want)
			}
			return nil
		})
	}
}

// askPrometheus returns the labels and the value of each series that an expression gives.
func askPrometheus(address, expr string) (string, error) {
	response, err := http.Get("http://" + address + "/api/v1/query?query=" + url.QueryEscape(expr))
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	var answer struct {
		Data struct {
			Result []struct {
				Metric map[string]string
				Value  [2]any
			}
		}
	}
	err = json.NewDecoder(response.Body).Decode(&answer)
	var series []string
	for _, r := range answer.Data.Result {
		series = append(series, fmt.Sprintf("{%v %v}", r.Metric, r.Value[1]))
	}
	return fmt.Sprint(series), err
}
