package commands

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"leat/client"
	"leat/internal/testenv"
	"leat/tests/nodetest"
)

// present returns the sorted values of the field n in the rows of a file. If the rows are changes, it applies them
// first.
func (d commandNode) present(file string) string {
	d.Helper()
	latest := map[any]any{}
	for i, line := range strings.Fields(d.do(`{"name":"r","source":{"topic":"t"}}`, "query run - --input", file).out) {
		var row map[string]any
		if err := json.Unmarshal([]byte(line), &row); err != nil {
			d.Fatal(err)
		}
		switch row["_op"] {
		case "delete":
			delete(latest, row["_key"])
		case "upsert":
			latest[row["_key"]] = row["n"]
		default:
			latest[i] = row["n"]
		}
	}
	var values []string
	for _, n := range latest {
		values = append(values, fmt.Sprint(n))
	}
	slices.Sort(values)
	return strings.Join(values, " ")
}

// TestExportsOfChangingRows checks that every exported file has either the current rows, or changes that result in
// them.
func TestExportsOfChangingRows(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := newCommandNode(t)
	const (
		table  = `"source":{"topic":"in","table":{"key":"id"}},"filter":"n > 0"`
		stream = `"source":{"topic":"in","event_time":"t"},"emit":"changes","aggregate":{"n":"sum(n)"}`
		first  = `{"id":1,"n":40,"t":1,"_op":"mine"}` + "\n" + `{"id":2,"n":5,"t":2}` + "\n"
		second = `{"id":1,"n":39,"t":3}` + "\n" + `{"id":2,"n":0,"t":4}` + "\n"
	)
	cases := []struct {
		name, members string
		rows          [2]int64 // written after the first and the second records
		want          string
	}{
		{"whole", table, [2]int64{2, 4}, "39"},
		{"keyless", table + `,"select":{"n":"n"}`, [2]int64{2, 4}, "39"},
		{"grouped", table + `,"group_by":["id"],"aggregate":{"n":"sum(n)"}`, [2]int64{2, 4}, "39"},
		{"running", stream + `,"max_disk_bytes":"1GiB"`, [2]int64{1, 2}, "84"},
		{"windows", stream + `,"window":{"tumbling":"1h"}`, [2]int64{1, 2}, "84"},
	}
	d.do("", "topic create in --partitions 1")
	for round, records := range []string{first, second} {
		d.do(records, "produce in -f -")
		for _, c := range cases {
			d.do(`{"name":"`+c.name+`",`+c.members+"}", "query create -f -")
			d.await(c.name, c.rows[round])
		}
	}
	input := filepath.Join(d.dir, "in.ndjson")
	if err := os.WriteFile(input, []byte(first+second), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range cases {
		for _, kind := range []string{"ndjson", "csv", "tsv", "avro", "parquet"} {
			file := filepath.Join(d.dir, "out."+kind)
			commands := []string{"results " + c.name, "view " + c.name}
			if kind != "avro" { // a run needs rows of known types for that
				commands = append(commands, "run - --input "+input)
			}
			for _, command := range commands {
				got := d.do(`{"name":"q",`+c.members+"}", "query "+command+" --to", file)
				warns := strings.Contains(got.err, "leat query view "+c.name+" --to")
				if rows := d.present(file); rows != c.want || warns != strings.HasPrefix(command, "results") {
					t.Errorf("%s of %s to %s: got %q, want %q; it says %q", command, c.name, kind, rows, c.want, got.err)
				}
			}
		}
	}

	for _, format := range []string{"table", "json"} {
		if got := d.do("", "query results whole -o", format); !strings.Contains(got.out+got.err, "changes") {
			t.Errorf("the printed results do not say that they are changes: %+v", got)
		}
	}

	file := filepath.Join(d.dir, "out.csv")
	d.do("", "topic create stock --partitions 1 --compact")
	d.do("", `produce stock {"n":1} --key a`)
	for topic, warns := range map[string]bool{"stock": true, "in": false} {
		if got := d.do("", "consume "+topic+" --to", file); strings.Contains(got.err, `"table": true`) != warns {
			t.Errorf("consume %s: %+v", topic, got)
		}
	}
}

// TestViewWarnings checks that a view says why it has no row, and warns of a filter that cannot match.
func TestViewWarnings(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := newCommandNode(t)
	d.do("", "topic create in --partitions 1")
	d.do(`{"at":"2024-03-05T10:00:00Z","city":"York"}`+"\n"+`{"at":"2024-03-05T10:05:00Z","city":"York"}`, "produce in -f -")
	const counts = `"source":{"topic":"in","event_time":"at"},"aggregate":{"n":"count()"}`
	d.do(`{"name":"q",`+counts+`,"group_by":["city"],"window":{"tumbling":"1m"}}`, "query create -f -")
	d.await("q", 1)
	c := nodetest.Dial(t, d.url)
	to := "--to " + filepath.Join(d.dir, "out.csv")
	if got := d.try("", "query", "view", "q", "--key", "Hull"); !strings.Contains(got.err, "no row for that key") {
		t.Errorf("another key: %+v", got)
	}

	for _, f := range []struct {
		filter string
		found  bool
	}{
		{`window_start >= "2024-03-01T00:00:00Z"`, true},
		{`"2024-03-05T11:01:00+01:00" == window_end`, true},
		{`window_start in ["2024-03-05T10:00:00Z"]`, true},
		{`window_start < "2024-03-01T00:00:00Z"`, false},
	} {
		for _, how := range []string{"", "--format csv", "--format ndjson", "--format prometheus", to} {
			got := d.do("", "query view q "+how+" --filter", f.filter)
			found := strings.Contains(got.out, "York") || strings.HasPrefix(got.out, "1 row")
			if found != f.found || got.err != "" {
				t.Errorf("%s with %s: %+v", f.filter, how, got)
			}
		}
		changes, err := c.Queries().FollowView(t.Context(), "q", client.ViewOrder{Filter: f.filter}, "")
		if err != nil {
			t.Fatal(err)
		}
		reset, err := changes.Next()
		changes.Close()
		if err != nil || reset.Warnings != nil {
			t.Errorf("%s, followed: %+v, %v", f.filter, reset, err)
		}
	}
	for _, call := range []string{"/broker/topics/in/records", "/broker/topics/in/search", "/queries/q/view"} {
		body, err := c.Get(t.Context(), call, url.Values{"filter": {"city > 5"}})
		if err == nil || !strings.Contains(err.Error(), "the filter fails") {
			t.Errorf("%s: %s, %v", call, body, err)
		}
	}
	for _, how := range []string{"--format csv", "--format ndjson", "--format prometheus"} {
		if got := d.try("", strings.Fields("query view q "+how+" --filter city>5")...); got.out != "" || !strings.Contains(got.err, "the filter fails") {
			t.Errorf("a filter that fails, with %s: %+v", how, got)
		}
	}
}
