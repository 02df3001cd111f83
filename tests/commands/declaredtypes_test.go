package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leat/client"
	"leat/tests/nodetest"
)

// sqlNode is a server on which commands have to succeed.
type sqlNode struct {
	t   *testing.T
	url string
}

func (n sqlNode) run(args ...string) outcome {
	n.t.Helper()
	got := leat(n.t, "", nil, append(args, "--server", n.url)...)
	if got.exit != 0 {
		n.t.Fatalf("leat %q: %+v", args, got)
	}
	return got
}

func (n sqlNode) sql(text string) outcome {
	n.t.Helper()
	return n.run("sql", "-o", "csv", text)
}

// request returns the header with the warnings, and the body.
func (n sqlNode) request(method, path, body string) string {
	n.t.Helper()
	request, err := http.NewRequestWithContext(n.t.Context(), method, n.url+path, strings.NewReader(body))
	if err != nil {
		n.t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		n.t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		n.t.Fatal(err)
	}
	return response.Header.Get("Leat-Warnings") + string(text)
}

// TestFilesGetDeclaredTypes: every way of loading CSV gives the values that COPY gives.
func TestFilesGetDeclaredTypes(t *testing.T) {
	t.Parallel()
	const file = "ID,answer,lots,Price,doc,day,at,note\n" +
		`1,TRUE,"1,234",1.50,"{""a"": [1]}",20261220,20/Dec/2026:06:30:00 +0100,""` + "\n" +
		`2,FALSE,"2,500",1e3,12,20261221,21/Dec/2026:06:30:00 +0100, ` + "\n" +
		`3,,NA,NULL,,,,` + "\n"
	const columns = "(id int, answer text, lots varchar(9), price text, doc jsonb, day date, at timestamptz, note text)"
	const want = `1|'TRUE'|'1,234'|'1.50'|1|2026-12-20|1797744600|''` + "\n" +
		`2|'FALSE'|'2,500'|'1e3'||2026-12-21|1797831000|' '` + "\n" + "3|NULL|'NA'|'NULL'||||NULL\n"
	n, dir := sqlNode{t, start(t, t.TempDir()).URL}, t.TempDir()
	path := filepath.Join(dir, "in.csv")
	if err := os.WriteFile(path, []byte(file), 0o644); err != nil {
		t.Fatal(err)
	}
	for name, load := range map[string]func(){
		"copied": func() {
			_, err := nodetest.Dial(t, n.url).Execute(t.Context(), client.Statement{SQL: "COPY copied FROM STDIN CSV HEADER", Data: file})
			if err != nil {
				t.Fatal(err)
			}
		},
		"file":     func() { n.run("produce", "file_topic", "-f", path) },
		"folder":   func() { n.run("produce", "folder_topic", "-f", dir) },
		"uploaded": func() { n.request("POST", "/broker/topics/uploaded_topic/produce-ndjson?file=in.csv", file) },
	} {
		n.sql(fmt.Sprintf("CREATE TABLE %s %s WITH (topic = '%[1]s_topic')", name, columns))
		load()
		got := n.sql(`SELECT format('%s|%L|%L|%L|%s|%s|%s|%L', id, answer, lots, price, doc->'a'->>0, day,
			extract(epoch FROM at)::bigint, note) AS r FROM ` + name + " ORDER BY id").out
		if got := strings.NewReplacer(`"`, "", "\r", "").Replace(got); got != "r\n"+want {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}

// TestEveryReadWarnsOfDeadLetters reads a view with a dead letter, and a view of that view.
func TestEveryReadWarnsOfDeadLetters(t *testing.T) {
	t.Parallel()
	n := sqlNode{t, start(t, t.TempDir()).URL}
	n.sql(`CREATE TABLE pay (k text, amount int); INSERT INTO pay VALUES ('a', 10);
		CREATE MATERIALIZED VIEW m AS SELECT k, sum(amount) AS total FROM pay GROUP BY k;
		CREATE MATERIALIZED VIEW above AS SELECT k, max(total) AS total FROM m GROUP BY k; TABLE above`)
	if got := n.request("GET", "/queries/above/view", ""); strings.Contains(got, "warnings") {
		t.Errorf("a complete view: %s", got)
	}
	queries := nodetest.Dial(t, n.url).Queries()
	follower, err := queries.FollowView(t.Context(), "m", client.ViewOrder{}, "")
	if err != nil {
		t.Fatal(err)
	}
	defer follower.Close()
	following, stop := context.WithCancel(nodetest.Deadline(t))
	defer stop()
	results, err := queries.Follow(following, "m", 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer results.Close()
	n.run("produce", "pay", `{"k":"b","amount":12.5}`)
	var change client.ViewChange
	for change.Warnings == nil {
		if change, err = follower.Next(); err != nil {
			t.Fatal(err)
		}
	}
	answers := map[string]string{"the follower": change.Warnings[0], "the follower of results": ""}
	results.OnWarning(func(text string) {
		answers["the follower of results"] = text
		stop()
	})
	n.run("produce", "pay", `{"k":"a","amount":1}`)
	for err == nil {
		_, err = results.Next()
	}
	for _, view := range []string{"m", "above"} {
		for _, text := range []string{"TABLE %s", "SELECT * FROM %s WHERE k = 'a'"} {
			text = fmt.Sprintf(text, view)
			answers[text] = n.sql(text).err
		}
		for _, path := range []string{"view", "view?key=a", "view?key=b", "view?limit=1", "view?format=csv",
			"view?format=ndjson", "view?format=prometheus", "results", "results?follow=1&limit=1"} {
			answers[view+"/"+path] = n.request("GET", "/queries/"+view+"/"+path, "")
		}
		to := " --to " + filepath.Join(t.TempDir(), "rows.csv")
		for _, command := range []string{"view", "view --key a", "view --limit 1", "view --format csv", "view" + to,
			"results", "results --follow --limit 1", "results" + to} {
			answers[command+" "+view] = n.run(strings.Fields("query " + command + " " + view)...).err
		}
		answers["JSON of "+view] = n.run("query", "results", view, "-o", "json").out
		_, err := queries.View(t.Context(), view, []string{"b"}, nil)
		if refused, ok := errors.AsType[*client.Error](err); ok {
			answers["a missing key of "+view] = strings.Join(refused.Warnings, "")
		} else {
			t.Errorf("a missing key of %s: %v", view, err)
		}
	}
	for read, got := range answers {
		if strings.Count(got, "has left out rows with errors (1 since it began)") != 1 {
			t.Errorf("%s: %s", read, got)
		}
	}
}
