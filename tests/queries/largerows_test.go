package queries

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"unicode/utf8"

	"leat/internal/testenv"
	"leat/log"
	"leat/log/bus"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/querytest/fetchtest"
	"leat/queries/results/view"
)

func nested(depth int) string { return strings.Repeat("[", depth) + "0" + strings.Repeat("]", depth) }

func zeros(n int) string { return "[" + strings.Repeat("0,", n-1) + "0]" }

// wantReadable checks that rows can be sent as one answer, and returns its size.
func wantReadable(t *testing.T, what string, rows []json.RawMessage) int {
	t.Helper()
	answer, err := json.Marshal(map[string]any{"rows": rows})
	if err != nil || !utf8.Valid(answer) || !json.Valid(answer) {
		t.Errorf("%s cannot be read: %.200v: %.200q", what, err, answer)
	}
	return len(answer)
}

// TestEveryRowIsReadable: whatever a query makes of a record is a result or a dead letter, and both can be read.
func TestEveryRowIsReadable(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const (
		deep    = `"reduce(a, [#acc], 0)"`
		grouped = `"window":{"tumbling":10},`
	)
	steps := func(n int) string { return `{"t":1,"k":"a","a":` + zeros(n) + `}` }
	for _, c := range []struct {
		name, query, record string
		results, dead       int
	}{
		{"deepest row", `"select":{"x":` + deep + `}`, steps(639), 1, 0},
		{"deep row", `"select":{"x":` + deep + `}`, steps(640), 0, 1},
		{"deep object", `"select":{"x":"reduce(a, {m: #acc}, 0)"}`, steps(1000), 0, 1},
		{"brackets in a text", `"select":{"x":"repeat(\"[\", len(a))"}`, steps(2000), 1, 0},
		{"deepest record within more", `"select":{"x":"[[[a]]]"}`, `{"t":1,"a":` + nested(511) + `}`, 1, 0},
		{"deep key", grouped + `"group_by":[{"g":` + deep + `}],"aggregate":{"n":"count()"}`, steps(10_001), 0, 1},
		{"deep aggregate", grouped + `"aggregate":{"x":"collect(reduce(a, [#acc], 0))"}`, steps(10_001), 0, 1},
		{"deep values of lag", `"lag":{"by":["k"],"values":{"p":` + deep + `,"q":"k"},"within":"1h"}`,
			steps(600) + "\n" + steps(700) + "\n" + steps(1), 2, 1},
		{"large aggregate", grouped + `"aggregate":{"x":"collect(repeat(k, 60000))"}`,
			strings.Repeat(steps(1)+"\n", 99) + steps(1), 0, 1},
		{"bytes that are no text", `"select":{"x":"[bytes(s, \"hex\"), string(bytes(s, \"hex\"))]"}`, `{"t":1,"s":"ffc0"}`, 1, 0},
		{"record that is no text", `"select":{"x":"s"}`, "{\"t\":1,\"s\":\"\xff\"}", 0, 1},
		{"infinite sum", grouped + `"aggregate":{"x":"sum(f)","y":"stddev(f)"}`,
			`{"t":1,"f":1.7e308}` + "\n" + `{"t":1,"f":1.6e308}`, -1, -1},
		{"numbers in other notations", `"select":{"x":"map(a, [try(float(#)), try(int(#)), try(decimal(#))])"}`,
			`{"t":1,"a":["+1",".5","5.","007","-0","NaN","Inf","1e999","0x10","1_0"," 1"]}`, 1, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := querytest.Bus(t, strings.Split(c.record, "\n"))
				m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Sinks = b.Sinks() })
				defer m.stop()
				m.create(`{"name":"q","source":{"topic":"in","event_time":"t","until":"end"},` + c.query + withErrorTopic + `}`)
				if s := m.status("q"); s.State != stateCompleted {
					t.Fatalf("the query is %s: %s", s.State, s.Error)
				}
				results, _ := fetchtest.Results(m.Logs, "q", 0, 10)
				dead, _ := fetchtest.DeadLetters(m.Logs, "q", 0, 10)
				wantReadable(t, "the results", results.Rows)
				if size := wantReadable(t, "the dead letters", dead.Rows); size > base64.StdEncoding.EncodedLen(5<<20) {
					t.Errorf("the dead letters have %d bytes", size)
				}
				if c.results >= 0 && (len(results.Rows) != c.results || len(dead.Rows) != c.dead) {
					t.Errorf("%d results and %d dead letters: %.300s", len(results.Rows), len(dead.Rows), dead.Rows)
				}
			})
		})
	}
}

// TestStoredDeepRowIsReadable: a row that an earlier release has stored does not block the rows around it.
func TestStoredDeepRowIsReadable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		m := startManager(t, b, "one")
		defer m.stop()
		m.create(`{"name":"q","source":{"topic":"in"}}`)
		q, _ := m.catalogue.Find("q")
		var block log.Block
		block.Add(nil, []byte(`{"x":`+nested(10_500)+`,"y":`+nested(700)+`,"z":"]"}`))
		block.Add(nil, []byte(`{"x":`+nested(2000)+`}`))
		appends := []bus.Append{{Topic: output.Results.Topic(q.ID), Block: block}}
		if _, err := b.Transact(t.Context(), bus.Txn{Shard: fakebus.DataShard, Appends: appends}); err != nil {
			t.Fatal(err)
		}
		cut := strings.Replace(nested(639), "0", "null", 1)
		rows := m.wantResults(`{"x":`+cut+`,"y":`+cut+`,"z":"]"}`, `{"x":`+nested(2000)+`}`)
		wantReadable(t, "the results", rows.Rows)
	})
}

// TestViewOfLargeRowsIsReadable: pages stay small enough for clients, and their "next" fits in a URL.
func TestViewOfLargeRowsIsReadable(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var records []string
		for i := range 40 {
			records = append(records, fmt.Sprintf(`{"id":%d,"s":"x"}`, i))
		}
		m := startManager(t, querytest.Bus(t, records), "one")
		defer m.stop()
		m.create(`{"name":"q","source":{"topic":"in","until":"end"},"group_by":["id",{"g":"repeat(s, 20000)"}],
			"window":{"tumbling":"1d"},"aggregate":{"n":"count()"},"select":{"id":"id","long":"repeat(g, 45)"}}`)
		for _, order := range []view.Order{{Limit: 1000}, {By: "-long", Limit: 1000}, {By: "id", Limit: 7}} {
			seen := map[string]bool{}
			for pages := 0; pages == 0 || order.After != ""; pages++ {
				page, err := m.Views.ViewInOrder(t.Context(), "q", order)
				size := 0
				for _, row := range page.Rows {
					id, _, _ := strings.Cut(string(row[:16]), ",")
					seen[id], size = true, size+len(row)
				}
				if err != nil || pages > 10 || size > 20<<20 || len(page.Next) > 3000 {
					t.Fatalf("by %q, page %d: %d bytes, and %d for next: %v", order.By, pages, size, len(page.Next), err)
				}
				order.After = page.Next
			}
			if len(seen) != len(records) {
				t.Errorf("by %q: %d different rows", order.By, len(seen))
			}
		}
	})
}

// TestSinkOfLargeKeysAndDeepRows: long computed keys are appended in several batches, and a row that is nested deeper
// than a record still has its key.
func TestSinkOfLargeKeysAndDeepRows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		records := []string{`{"k":"deep","w":1,"a":` + nested(511) + `}`}
		for range 20 {
			records = append(records, `{"k":"k","w":1000000}`)
		}
		b := querytest.Bus(t, records)
		m := sinkManager(t, b, b.Sinks(), "one")
		defer m.stop()
		m.create(`{"name":"q","source":{"topic":"in"},"select":{"k":"k","w":"w","x":"[[a]]"},
			"sink":{"topic":"out","key":"repeat(k, w)"}}`)
		got := querytest.Records(t, b, "out", 0)
		if len(got) != len(records) || !strings.HasPrefix(got[0], "deep=") {
			t.Errorf("%d records, the first ones %.20q", len(got), got[:min(2, len(got))])
		}
		if first, err := b.Read("out", 0, 0, 1, nil); err != nil || int(first.Next()) == len(records) {
			t.Errorf("all records were appended at once: %v", err)
		}
	})
}
