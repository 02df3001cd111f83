package oneshot

import (
	"testing"

	"leat/log"
)

// TestOneShotHeaders: header() and key() stand in filters, groups and rows, as in a continuous query.
func TestOneShotHeaders(t *testing.T) {
	t.Parallel()
	p := testLog(t, nil)
	var block log.Block
	for _, r := range []struct{ source, value string }{
		{"web", `{"n":1}`}, {"app", `{"n":2}`}, {"", `{"n":3}`}, {"web", `{"n":4}`},
	} {
		headers := log.Headers(nil)
		if r.source != "" {
			headers = headers.Set([]byte("source"), []byte(r.source))
		}
		block.AddWithHeaders(headers, []byte("k"+r.source), []byte(r.value))
	}
	if _, err := p.Append(log.Batch{RaftIndex: 1, TimeMs: 1000, Blocks: []log.Block{block}}); err != nil {
		t.Fatal(err)
	}
	out := runQuery(t, testLogs{"t": p}, `{"source":{"topic":"t"},"filter":"n > 1 or header('source') == 'web'",
		"aggregate":{"group_by":["header('source')"]},"transform":{"left_fields":["n","header('source')","n * 2","append_time","key()"],"emit_rows":2}}`)
	want := `{"n":1,"header('source')":"web","n * 2":2,"append_time":null,"key()":"kweb"}` + "\n" +
		`{"n":2,"header('source')":"app","n * 2":4,"append_time":null,"key()":"kapp"}` + "\n"
	if got := joined(out.Rows); got != want {
		t.Errorf("rows\n%swant\n%s", got, want)
	}
	want = `{"key":"header('source')=app","count":1}` + "\n" + `{"key":"header('source')=null","count":1}` + "\n" +
		`{"key":"header('source')=web","count":2}` + "\n"
	if got := joined(out.Aggregates); got != want {
		t.Errorf("groups\n%swant\n%s", got, want)
	}
}

// TestOneShotDistinct drops what repeats within a span of time, also where event times are in no order.
func TestOneShotDistinct(t *testing.T) {
	t.Parallel()
	logs := testLogs{"t": testLog(t, []testRecord{
		{1000, `{"id":"a","at":5000}`}, {1000, `{"id":"a","at":1000}`}, {1500, `{"id":"b","at":2000}`},
		{1999, `{"id":"a","at":1500}`}, {2000, `{"id":"a","at":9000}`}, {2400, `{"id":"B","at":2500}`}, {2999, `{"id":"a","at":9999}`},
	})}
	for _, c := range []struct{ source, by, rows, aggregates string }{
		{`"topic":"t"`, `"id"`, "{\"at\":5000}\n{\"at\":2000}\n{\"at\":9000}\n{\"at\":2500}\n", "{\"key\":\"\",\"count\":4}\n"},
		{`"topic":"t"`, `["lower(id)"]`, "{\"at\":5000}\n{\"at\":2000}\n{\"at\":9000}\n", "{\"key\":\"\",\"count\":3}\n"},
		{`"topic":"t","event_time":"at"`, `["id"]`, "{\"at\":1000}\n{\"at\":2000}\n{\"at\":2500}\n{\"at\":5000}\n{\"at\":9000}\n",
			"{\"key\":\"\",\"count\":5}\n"},
	} {
		out := runQuery(t, logs, `{"source":{`+c.source+`},"distinct":{"by":`+c.by+`,"within":"1s","later":1},"aggregate":{},"transform":{"left_fields":["at"],"emit_rows":9}}`)
		if got := joined(out.Rows); got != c.rows {
			t.Errorf("%s by %s: rows\n%swant\n%s", c.source, c.by, got, c.rows)
		}
		if got := joined(out.Aggregates); got != c.aggregates {
			t.Errorf("%s by %s: groups\n%swant\n%s", c.source, c.by, got, c.aggregates)
		}
	}
}
