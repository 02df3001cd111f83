package view

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"leat/codecs"
	"leat/internal/fault"
	"leat/log"
	"leat/log/bus"
	"leat/queries/output"
	"leat/queries/spec"
)

const recordsSpec = `{"name":"q","source":{"topic":"in","table":{"key":"id"}}}`

// withRows returns the views of a query with results. Each is a key in JSON, a space and the row.
func withRows(t *testing.T, query string, rows ...string) *rig {
	r := newRig(t, query, false)
	var block log.Block
	for _, text := range rows {
		keys, row, _ := strings.Cut(text, " ")
		key := codecs.AppendKey([]byte{0}, codecs.NullValue())
		for part := range strings.SplitSeq(keys, ";") {
			v, _ := spec.ReadValue(part)
			key = codecs.AppendKey(key, v)
		}
		block.Add(key, []byte(row))
	}
	r.checkpoint(bus.Append{Topic: output.Results.Topic("1"), Block: block})
	return r
}

func (r *rig) export(ctx context.Context, format string, order Order) (string, error) {
	rows, err := r.OpenView(r.Context(), "q", order)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	switch format {
	case "csv":
		err = rows.WriteCSV(ctx, &out)
	case "ndjson":
		err = rows.WriteNDJSON(ctx, &out)
	default:
		var text []byte
		text, err = rows.AppendPrometheus(ctx, nil)
		out.Write(text)
	}
	if failed := rows.Close(); failed != nil {
		err = failed
	}
	return out.String(), err
}

func TestFormats(t *testing.T) {
	t.Parallel()
	const grouped = `{"name":"q","source":{"topic":"in","table":{"key":"id"}},"aggregate":{"n":"count()"},"group_by":`
	const replacesKey = `{"name":"q","source":{"topic":"in","table":{"key":"id"}},"lookup":{"kv":"x","key":"id","as":"id"}`
	for _, c := range []struct {
		name, query, format string
		order               Order
		rows                []string
		want                string
	}{
		{"text stays text", runningSpec, "csv", Order{},
			[]string{`1 {"k":"=1+1","v":-12345678901234567890.50}`, `2 {"k":"a,\"b\"\n","v":null}`},
			"k,v\r\n'=1+1,-12345678901234567890.50\r\n\"a,\"\"b\"\"\n\",\r\n"},
		{"only the header", runningSpec, "csv", Order{Filter: "v > 5"}, []string{`1 {"k":1,"v":2}`}, "k,v\r\n"},
		{"rows from before an edit", runningSpec, "csv", Order{}, []string{`1 {"k":1,"old":2}`}, "k,v,old\r\n1,,2\r\n"},
		{"whole records", recordsSpec, "csv", Order{}, []string{`1 {"id":1}`, `2 {"=a":[1],"id":2}`, `3 7`},
			"id,'=a,value\r\n1,,\r\n2,[1],\r\n,,7\r\n"},
		{"one line each", recordsSpec, "ndjson", Order{By: "-id", Limit: 2},
			[]string{`1 {"id":1}`, "2 {\n\"id\":2}", `3 {"id":3}`}, "{\"id\":3}\n{\"id\":2}\n"},
		{"a guarded filter", recordsSpec, "ndjson", Order{Filter: "a.b != 0 and 1 / a.b > 0"},
			[]string{`1 {"a":{"b":0}}`, `3 {"a":{"b":1}}`, `4 7`}, "{\"a\":{\"b\":1}}\n"},
		{"a member named after a path", grouped + `["user.city"]}`, "ndjson", Order{Filter: `user.city == "b"`},
			[]string{`"a" {"user.city":"a"}`, `"b" {"user.city":"b"}`}, "{\"user.city\":\"b\"}\n"},
		{"labels", grouped + `["user.city","query"]}`, "prometheus", Order{},
			[]string{`"a\"\\\n";5 {"user.city":"","query":5,"n":1500000}`, `null;true {"query":true,"n":0.25}`},
			`# HELP leat_view_n The member "n".
# TYPE leat_view_n gauge
leat_view_n{query="q",user_city="",query_2="true"} 0.25
leat_view_n{query="q",user_city="a\"\\\n",query_2="5"} 1500000
`},
		{"a renamed group", grouped + `["c"],"select":{"customer":"c","many":"n > 1"}}`, "prometheus", Order{},
			[]string{`5 {"customer":5,"many":true}`, `"5" {"customer":"5","many":false}`, `6 {"customer":6,"many":null}`},
			`# HELP leat_view_many The member "many".
# TYPE leat_view_many gauge
leat_view_many{query="q",customer="5"} 1
leat_view_many{query="q",customer="5",duplicate="2"} 0
# HELP leat_view_row 1 for a row that has no numbers.
# TYPE leat_view_row gauge
leat_view_row{query="q",customer="6"} 1
`},
		{"a member in place of the key", replacesKey + `}`, "prometheus", Order{}, []string{`1 {"id":7}`},
			"# HELP leat_view_id The member \"id\".\n# TYPE leat_view_id gauge\nleat_view_id{query=\"q\",id=\"1\"} 7\n"},
		{"a member that is spelled like the key", replacesKey + `,"select":{"x":"id"}}`, "prometheus", Order{},
			[]string{`1 {"x":7}`},
			"# HELP leat_view_x The member \"x\".\n# TYPE leat_view_x gauge\nleat_view_x{query=\"q\",id=\"1\"} 7\n"},
		{"nested and odd members", recordsSpec, "prometheus", Order{},
			[]string{`1 {"id":1,"a":{"b":1},"a_b":2,"a_b":3,"größe":-1e300,"list":[1],"text":"4"}`},
			`# HELP leat_view_a_b_fa4a350f5906 The member "a.b".
# TYPE leat_view_a_b_fa4a350f5906 gauge
leat_view_a_b_fa4a350f5906{query="q",id="1"} 1
# HELP leat_view_a_b The member "a_b".
# TYPE leat_view_a_b gauge
leat_view_a_b{query="q",id="1"} 3
# HELP leat_view_gr__e The member "größe".
# TYPE leat_view_gr__e gauge
leat_view_gr__e{query="q",id="1"} -1e+300
`},
	} {
		r := withRows(t, c.query, c.rows...)
		if got, err := r.export(t.Context(), c.format, c.order); got != c.want || err != nil {
			t.Errorf("%s: got\n%s\nwant\n%s\n%v", c.name, got, c.want, err)
		}
		ended, end := context.WithCancel(t.Context())
		end()
		if _, err := r.export(ended, c.format, c.order); err == nil {
			t.Errorf("%s: an interrupted export counts as complete", c.name)
		}
	}
}

// TestSeriesKeepTheirNames: the series of a row do not depend on the other rows, or on the order in which they come.
func TestSeriesKeepTheirNames(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		row    string   // its samples are the ones above 100
		others []string // each is tried as the row before it
	}{
		{`"価格":101,"数量":102`, []string{`"価格":1,"数量":2`, `"価格":null,"数量":2`, `"数量":2`, `"重量":2`}},
		{`"цена_1":101`, []string{`"x":1`, `"сумм_1":1`}},
		{`"a":{"b":101},"a_b":102`, []string{`"a":{"b":1},"a_b":2`, `"a":null,"a_b":2`, `"a-b":1`}},
		{`"a b":101,"a-b":null`, []string{`"a b":1`, `"a-b":1`, `"a_b":1`}},
		{`"größe":101,"grüße":102`, []string{`"größe":1`, `"grüße":1`}},
		{`"row":101`, []string{`"row":1`, `"text":"t"`}},
		{`"a_b":101`, []string{`"x":1`, `"a":{"b":1}`}},
	} {
		var first []string
		for _, other := range c.others {
			r := withRows(t, recordsSpec, `1 {"id":1,`+other+`}`, `2 {"id":2,`+c.row+`}`)
			text, err := r.export(t.Context(), "prometheus", Order{})
			r.check(err)
			got := regexp.MustCompile(`(?m)^leat_view_.* 10\d$`).FindAllString(text, -1)
			slices.Sort(got)
			if first == nil {
				first = got
			}
			if len(got) != strings.Count(c.row, ":10") || !slices.Equal(got, first) {
				t.Errorf("after {%s}: got %q, and %q before", other, got, first)
			}
		}
	}
	r := withRows(t, recordsSpec, `5 {"id":5,"n":1}`, `"5" {"id":"5","n":2}`)
	for _, by := range []string{"n", "-n"} {
		if text, _ := r.export(t.Context(), "prometheus", Order{By: by}); !strings.Contains(text, `duplicate="2"} 2`) {
			t.Errorf("order=%s: got\n%s", by, text)
		}
	}
}

func TestInvalidRequests(t *testing.T) {
	t.Parallel()
	r := withRows(t, runningSpec, `1 {"k":1,"v":2}`)
	for want, order := range map[string]Order{
		`no field "w"`: {Filter: "w > 1"}, "a filter must be a condition": {Filter: "v + 1"}, "now()": {Filter: "v > now()"},
		`no field "x"`: {By: "v,-x"}, `no field ""`: {By: "v,"}, "at most 8": {By: strings.Repeat("v,", 8) + "k"},
		`"next"`: {By: "v", After: "~AQ"}, `the previous page`: {By: "v,k", After: "AQ"},
	} {
		if _, err := r.export(t.Context(), "csv", order); fault.KindOf(err) != fault.Invalid || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", order, err, want)
		}
	}
}

// TestTooManySeries: the scrape fails instead of leaving out series, and the advice works.
func TestTooManySeries(t *testing.T) {
	t.Parallel()
	var members strings.Builder
	for i := range 500 {
		fmt.Fprintf(&members, `,"m%d":1`, i)
	}
	var rows []string
	for i := range maxSeries/500 + 1 {
		rows = append(rows, fmt.Sprintf(`%d {"id":%[1]d%s}`, i, members.String()))
	}
	r := withRows(t, recordsSpec, rows...)
	if _, err := r.export(t.Context(), "prometheus", Order{}); fault.KindOf(err) != fault.Unprocessable {
		t.Errorf("got %v", err)
	}
	for _, order := range []Order{{Filter: "id > 0"}, {By: "-id", Limit: 100}} {
		if text, err := r.export(t.Context(), "prometheus", order); err != nil || strings.Count(text, "{") != maxSeries {
			t.Errorf("%+v: %d series, %v", order, strings.Count(text, "{"), err)
		}
	}
}

// TestCommasInOrder: a comma separates members, unless it is in the name of one.
func TestCommasInOrder(t *testing.T) {
	t.Parallel()
	const selected = `{"name":"q","source":{"topic":"in","table":{"key":"id"}},
		"select":{"id":"id","a":"a","b":"b","a,b":"x","o":"o","c,d":"y"}}`
	rows := []string{
		`1 {"id":1,"a":3,"b":1,"a,b":2,"o":{"x,y":3,"x,b":2,"z":1},"c,d":{"e":2}}`,
		`2 {"id":2,"a":1,"b":3,"a,b":1,"o":{"x,y":2,"x,b":3,"z":0},"c,d":{"e":3}}`,
		`3 {"id":3,"a":1,"b":2,"a,b":2,"o":{"x,y":1,"x,b":1,"z":1},"c,d":{"e":1}}`,
	}
	for _, query := range []string{selected, recordsSpec} {
		r := withRows(t, query, rows...)
		orders := map[string]string{
			"a,b": "213", "-a,b": "132", "o.x,y": "321", "o.x,b": "312", "c,d.e": "312", "o.z,-b": "231", "a, b": "321",
		}
		if query == selected {
			orders["a,b,-id"], orders["o.z,c,d.e"] = "231", "231"
		}
		for by, want := range orders {
			got := ""
			for order := (Order{By: by, Limit: 1}); got == "" || order.After != ""; {
				page, err := r.ViewInOrder(t.Context(), "q", order)
				r.check(err)
				got, order.After = got+string(page.Rows[0][len(`{"id":`)]), page.Next
			}
			if got != want {
				t.Errorf("order=%s of %s: got %s, want %s", by, query, got, want)
			}
		}
	}
}
