package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/queries/querytest"
)

// versionsCase has the records of a table of prices. A sale comes after each of them.
type versionsCase struct {
	name    string
	on      string // the field of the table that the article "a" is compared with
	right   string // further fields of the table's source
	records []keyed
	want    string // the price of each sale
	warning string
}

// TestJoinedVersions: each row of a stream gets the row that the table had at its time, also with a restart after each
// record.
func TestJoinedVersions(t *testing.T) {
	t.Parallel()
	const key, envelope = `{"id":1}`, `,"envelope":"debezium"`
	price := func(p string) string { return `{"id":1,"sku":"a","p":` + p + `}` }
	at := func(p string, ms int) string { return fmt.Sprintf(`{"sku":"a","p":%s,"t":%d}`, p, ms) }
	const timed = `,"event_time":"t","max_ahead":"1s"`
	other := func(ms int) keyed { return rec("b", fmt.Sprintf(`{"sku":"b","t":%d}`, ms)) }
	for _, c := range []versionsCase{
		{"by key()", "key()", "", []keyed{rec("a", price("5")), rec("b", ""), rec("a", ""), rec("a", price("6"))}, "5 5 null 6", ""},
		{"by a field", "sku", "", []keyed{rec("", price("5")), rec(`{"sku":"a"}`, "null")}, "5 null", ""},
		{"by another key", "sku", "", []keyed{rec(key, price("5")), rec("a", ""), rec("Struct{id=1}", "")}, "5 5 null", ""},
		{"by an expression", "lower(sku)", "", []keyed{rec(key, price("5")), rec(key, "")}, "5 null", ""},
		{"past a filter", "sku", `,"filter":"p > 0"`, []keyed{rec("a", price("5")), rec("a", "")}, "5 null", ""},
		{"past unnest", "sku", `,"unnest":{"path":"ps","as":"p"}`,
			[]keyed{rec("x", ""), rec("a", `{"sku":"a","ps":[5]}`), rec("a", "")}, "null 5 null", ""},
		{"rewritten", "sku", "", []keyed{rec("", price("5")), rec("", `{"sku":"a","__deleted":"true"}`)}, "5 null", ""},
		{"unmatched", "sku", "", []keyed{rec("", price("5")), rec("", `{"__deleted":"true"}`)}, "", "matches no row"},
		{"with a long key", "sku", "", []keyed{rec(strings.Repeat("k", 64<<10), price("5")), rec(strings.Repeat("k", 64<<10), "")},
			"", "matches no row"},
		{"Debezium", "sku", envelope, []keyed{dbz(key, "c", "", price("5")), dbz(key, "d", `{"id":1,"sku":""}`, ""),
			rec(key, ""), dbz(key, "c", "", price("6")), dbz("", "t", "", ""), dbz(key, "c", "", price("7"))},
			"5 null null 6 null 7", ""},
		{"unchanged", "sku", envelope, []keyed{dbz(key, "c", "", price("5")), dbz(key, "u", "", price(unchanged)),
			dbz(key, "u", "", price(unchanged)), dbz(key, "u", "", price(unchanged))}, "5 5 5 5", ""},
		{"with a new key", "sku", envelope, []keyed{dbz(`{"sku":"b"}`, "c", "", `{"sku":"b","p":5}`), rec(`{"sku":"b"}`, ""),
			dbz(`{"sku":"a"}`, "c", "", price(unchanged)).with("oldkey", `{"sku":"b"}`)}, "null null 5", ""},
		{"unchanged and flat", "sku", "", []keyed{rec("", price("5")), rec("", price(unchanged))}, "5 5", ""},
		{"unknown", "sku", "", []keyed{rec("", price(unchanged))}, "", "no earlier record"},
		{"unknown to the filter", "sku", `,"filter":"p != nil"`, []keyed{rec("", price(unchanged))}, "", `"filter" of the join`},
		{"at the time of the change", "sku", envelope + `,"event_time":"t"`, []keyed{dbz("a", "c", "", at("5", 1000)),
			dbz("a", "d", at("5", 1000), "", `"source":{"ts_ms":1025}`), rec("", `{"ts_ms":1}`), dbz("a", "c", "", at("6", 1030))},
			"5 5 null 6", ""},
		{"written again with an earlier time", "sku", `,"event_time":"t"`,
			[]keyed{rec("a", at("5", 1000)), rec("a", ""), rec("a", at("6", 1001))}, "6 6 6", "has no event time"},
		{"late", "sku", `,"event_time":"t"`, []keyed{rec("a", at("5", 1000)), rec("b", `{"sku":"b","t":1002}`),
			rec("a", at("6", 1001))}, "6 6 6", "came late"},
		{"late, from the watermark on", "sku", timed, []keyed{rec("a", at("5", 1000)), other(1015), rec("a", at("6", 1001))},
			"5 6 6", "came late"},
		{"late and older", "sku", timed, []keyed{rec("a", at("5", 1000)), other(1015), rec("a", at("6", 1002)),
			rec("a", at("4", 999)), rec("a", at("3", 1001))}, "5 6 6 6 6", "came late"},
		{"late and expiring", "sku", timed, []keyed{other(1000), rec("a", at("5", 1015-3_600_000)), other(1020)},
			"5 5 null", "came late"},
		{"late and older than a deleted row", "sku", envelope + timed, []keyed{dbz("a", "c", "", at("5", 1000)),
			dbz("a", "d", at("5", 1000), "", `"source":{"ts_ms":1010}`), dbz("b", "c", "", other(1020).value),
			dbz("a", "c", "", at("4", 999)), dbz("a", "c", "", at("6", 1040))}, "5 null null null 6", "came late"},
		{"late and deleted", "sku", envelope + timed, []keyed{dbz("b", "c", "", other(1010).value),
			dbz("a", "c", "", at("5", 1000)), dbz("a", "d", at("5", 1000), "", `"source":{"ts_ms":1020}`)},
			"null 5 null", "came late"},
		{"late and unchanged", "sku", envelope + timed, []keyed{dbz("a", "c", "", at("5", 1000)),
			dbz("b", "c", "", other(1010).value), dbz("a", "u", "", at(unchanged, 1002)), dbz("a", "u", "", at("4", 1001))},
			"5 5 5 5", "came late"},
		{"not late with the advice", "sku", `,"event_time":"t","max_out_of_orderness":"1s"`, []keyed{rec("a", at("5", 1000)),
			rec("b", `{"sku":"b","t":1002}`), rec("a", at("6", 1001))}, "6 6 6", ""},
	} {
		for _, restarts := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				prices, warnings := c.run(t, restarts)
				if prices != c.want && c.want != "" { // otherwise the query fails
					t.Errorf("%s, restarts %t: %s, want %s", c.name, restarts, prices, c.want)
				}
				if (warnings == "") != (c.warning == "") || !strings.Contains(warnings, c.warning) {
					t.Errorf("%s, restarts %t: warnings %q, want %q", c.name, restarts, warnings, c.warning)
				}
			})
		}
	}
}

// run returns the results.
func (c *versionsCase) run(t *testing.T, restarts bool) (prices, warnings string) {
	b := querytest.Bus(t, nil)
	if err := b.CreateTopic("sales", 1); err != nil {
		t.Fatal(err)
	}
	sell := func(ms int64) {
		b.SetTime(ms)
		if err := b.Append("sales", 0, []byte(`{"sku":"a"}`)); err != nil {
			t.Fatal(err)
		}
	}
	m := startManager(t, b, "one")
	m.create(`{"name":"q","join":{"type":"left","on":[["sku","` + c.on + `"]],"left":{"topic":"sales"},` +
		`"right":{"topic":"in","table":{"ttl":"1h"}` + c.right + `}},"select":{"p":"right.p"}}`)
	for i, r := range c.records {
		r.appendTo(t, b, int64(1000+10*i))
		sell(int64(1005 + 10*i))
		if restarts {
			synctest.Wait()
			m.stop()
			m = startManager(t, b, "one")
		}
	}
	last := rec("z", `{"sku":"z","p":1,"ps":[1],"t":9000}`) // moves the watermark
	if strings.Contains(c.right, "envelope") {
		last = dbz(last.key, "c", "", last.value)
	}
	last.appendTo(t, b, 9000)
	sell(9000)
	synctest.Wait()
	defer m.stop()
	q, err := m.catalogue.Readable("q")
	if err != nil {
		t.Fatal(err)
	}
	written, err := querytest.WrittenBy(b, q.ID)
	if err != nil {
		t.Fatal(err)
	}
	prices = strings.NewReplacer(`{"p":`, "", "}", "", "[", "", "]", "").Replace(fmt.Sprintf("%s", written.Results))
	for _, w := range m.status("q").Warnings {
		if strings.HasPrefix(w, `topic "in"`) {
			warnings += w
		}
	}
	if c.want == "" {
		return prices, m.status("q").Error
	}
	return prices, warnings
}
