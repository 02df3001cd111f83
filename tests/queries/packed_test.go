package queries

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/queries/manage"
	"leat/queries/output"
	"leat/queries/querytest"
)

const basketSchema = `{"type":"record","name":"Basket","fields":[{"name":"items","type":{"type":"array","items":
	{"type":"record","name":"Item","fields":[{"name":"t","type":"long"},{"name":"m","type":{"type":"map","values":"long"}},
	{"name":"parts","type":{"type":"array","items":{"type":"record","name":"Part","fields":[
	{"name":"n","type":"string"},{"name":"b","type":"bytes"}]}}}]}}}]}`

// TestPackedArrays checks which arrays are decoded without JSON text, and that the results, the late rows and the dead
// letters are those of whole elements. Half of the records are Avro, and half are JSON.
func TestPackedArrays(t *testing.T) {
	t.Parallel()
	const (
		first  = `{"t":1700000600000,"m":{"a.b":5},"parts":[{"n":"1","b":"AQ=="},{"n":"x","b":"Ag=="}]}`
		second = `{"t":1700000000000,"m":{},"parts":[]}`
		items  = `"unnest":{"path":"items","as":"i"},`
		parts  = `"unnest":[{"path":"items","as":"i"},{"path":"i.parts","as":"p","keep_empty":true,"index":"k"}],`
	)
	cases := []struct{ source, steps, decoded, rows, rejected string }{
		{"", `"select":{"v":"len(items)"}`, "items{}", `0 2`, ""},
		{"", `"select":{"v":"len(items) + len(filter(items, .t > 0))"}`, "items", `0 4`, ""},
		{"", items + `"select":{"v":"[len(items), len(i.parts)]"}`, "items{parts{},}", `[2,2] [2,0]`, ""},
		{"", items + `"select":{"v":"i.m.a.b"}`, "items{m.a.b,}", `5 null`, ""},
		{"", items + `"select":{"v":"i"}`, "items{,}", first + " " + second, ""},
		{"", items + `"select":{"v":"len(filter(items, .t < i.t))"}`, "items", `1 0`, ""},
		{"", parts + `"select":{"v":"[k, p.b]"}`, "items{parts{b,},}", `[0,"AQ=="] [1,"Ag=="] [null,null]`, ""},
		{"", parts + `"select":{"v":"int(p.n)"}`, "items{parts{n,},}", `1 null`, `{"n":"x","b":"Ag=="}`},
		{"", items + `"distinct":{"by":["i.t"],"within":"1s"},"select":{"v":"len(i.parts)"}`, "items", `2 0`, ""},
		{
			`,"event_time":"i.t","max_out_of_orderness":"0s"`,
			items + `"window":{"tumbling":"1m"},"aggregate":{"v":"sum(len(items))"},"select":{"v":"v"}`,
			"items{t,}", `2`, second,
		},
	}
	synctest.Test(t, func(t *testing.T) {
		registry := formatstest.New()
		id := registry.Put("in-value", "AVRO", basketSchema)
		empty, full := `{"items":[]}`, `{"items":[`+first+`, `+second+`]}`
		b := querytest.Bus(t, []string{querytest.Avro(t, id, basketSchema, empty), querytest.Avro(t, id, basketSchema, full)})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) })
		defer m.stop()
		m.fill("json", empty, full)
		for _, topic := range []string{"in", "json"} {
			for _, c := range cases {
				text := named("q", `"source":{"topic":"`+topic+`","until":"end"`+c.source+`},`+c.steps)
				m.create(text)
				p, _, problems := m.Changes.CompileSpec(t.Context(), []byte(text))
				if problems != nil {
					t.Fatal(problems)
				}
				rows := m.rowsOf("q")
				for i, row := range rows {
					rows[i] = row[len(`{"v":`) : len(row)-1]
				}
				q, _ := m.catalogue.Find("q")
				got := []string{p.Sources[0].DecodedPaths()[0].ID(), strings.Join(rows, " "), m.rejectedValues(q.ID)}
				if want := []string{c.decoded, c.rows, c.rejected}; !slices.Equal(got, want) {
					t.Errorf("%s, %s:\ngot  %q\nwant %q", topic, c.steps, got, want)
				}
				m.must(m.Changes.Delete)
			}
		}
	})
}

// rejectedValues returns the values of the late rows and the dead letters of a query, concatenated.
func (m *managed) rejectedValues(id string) (values string) {
	for _, topic := range []string{output.Late.Topic(id), output.Dead.Topic(id)} {
		rows, err := querytest.Collect(m.bus, topic)
		if err != nil {
			m.t.Fatal(err)
		}
		for _, row := range rows {
			var r output.Reject
			if err := json.Unmarshal(row, &r); err != nil {
				m.t.Fatal(err)
			}
			values += string(r.Value)
		}
	}
	return values
}
