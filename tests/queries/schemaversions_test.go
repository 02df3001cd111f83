package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/registry"
	"leat/queries/querytest"
)

const wholeRows, wholeSQLRows = `"source":{"topic":"in"}`, `"sql":"SELECT * FROM \"in\""`

func protoOf(body string) string { return `syntax = "proto3"; message M { ` + body + ` }` }

// send appends rows to the topic "in", with the newest version of its schema.
func (s *passScene) send(rows ...string) {
	s.t.Helper()
	codec, err := formats.New(s.registry).Codec(s.t.Context(), "in-value", registry.Latest, "")
	if err != nil {
		s.t.Fatal(err)
	}
	for _, row := range rows {
		record, err := codec.AppendRecord(nil, []byte(row))
		if err != nil {
			s.t.Fatal(err)
		}
		querytest.Append(s.t, s.bus, 0, string(record))
	}
	time.Sleep(time.Minute)
	settle()
}

// wantWarning checks that the status of q has one warning with a text, or none at all for "".
func (s *passScene) wantWarning(text string) {
	s.t.Helper()
	got := s.status("q").Warnings
	if text == "" && len(got) > 0 || text != "" && (len(got) != 1 || !strings.Contains(got[0], text)) {
		s.t.Errorf("warnings %q, want %q", got, text)
	}
}

func (s *passScene) wantSinkVersions(want int) {
	s.t.Helper()
	if versions, _ := s.registry.Every("out-value"); len(versions) != want {
		s.t.Errorf("the sink has %d versions, want %d", len(versions), want)
	}
}

// inVirtualTime runs a subtest in a bubble.
func inVirtualTime(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

func TestSinksFollowNewFields(t *testing.T) {
	t.Parallel()
	const nested = `P one = 2; repeated P list = 3; map<string, P> by = 4; message P { int64 n = 1; %s }`
	for _, c := range []struct {
		name, before, after string
		queries             []string
		old, new, omitted   string // rows
	}{
		{"top", `int64 id = 1;`, `int64 id = 1; string note = 2; bytes raw = 3; double x = 4; repeated int32 more = 5;`,
			[]string{wholeRows, `"source":{"query":"first"}`},
			`{"id":1}`, `{"id":2,"note":"gift","raw":"/w==","x":1.5,"more":[1]}`, `{"id":2}`},
		{"nested", fmt.Sprintf(nested, ""), fmt.Sprintf(nested, "string note = 2;"),
			[]string{wholeRows, wholeSQLRows, wholeRows + `,"select":{"one":"one","list":"list","by":"by"}`},
			`{"one":{"n":1},"list":[],"by":{}}`,
			`{"one":{"n":2,"note":"a"},"list":[{"n":3,"note":"b"}],"by":{"k":{"n":4,"note":"c"}}}`,
			`{"one":{"n":2},"list":[{"n":3}],"by":{"k":{"n":4}}}`},
		{"message", `int64 id = 1;`, `int64 id = 1; P note = 2; message P { string text = 1; }`, []string{wholeRows},
			`{"id":1}`, `{"id":2,"note":{"text":"a"}}`, `{"id":2}`},
	} {
		for i, query := range c.queries {
			for _, format := range []string{codecs.FormatAvro, codecs.FormatProtobuf} {
				for _, how := range []string{"registers", "keeps types", "refused", "chosen"} {
					inVirtualTime(t, fmt.Sprint(c.name, "/", i, "/", format, "/", how), func(t *testing.T) {
						s := newPassScene(t, codecs.FormatProtobuf, protoOf(c.before))
						s.create(`{"name":"first",` + wholeRows + `}`)
						sink := `,"sink":{"topic":"out","format":"` + format + `"`
						if how == "chosen" {
							s.create(`{"name":"seed",` + query + `,"sink":{"topic":"seed","format":"` + format + `"}}`)
							v, _ := s.registry.At("seed-value", registry.Latest)
							s.registry.Share("out-value", v.Schema.ID)
							sink += `,"schema":"out-value"`
						} else if how == "keeps types" {
							sink += `,"keep_types":true`
						}
						s.create(`{"name":"q",` + query + sink + `}}`)
						s.send(c.old)
						s.register("in", protoOf(c.after))
						want, versions, warning := c.new, 2, ""
						if how == "refused" || how == "chosen" {
							want, versions, warning = c.omitted, 1, `has left out "note"`
						}
						if how == "refused" {
							s.registry.Refuse("not forward compatible")
						}
						s.send(c.new)
						s.restart("two")
						s.wantWarning(warning)
						s.send(c.new, c.new)
						querytest.WantRows(t, "rows", s.sinkRows(), c.old, want, want, want)
						s.wantSinkVersions(versions)
						s.wantWarning(warning)
					})
				}
			}
		}
	}
}

func TestSinksFollowWiderTypes(t *testing.T) {
	t.Parallel()
	const avro, proto = codecs.FormatAvro, codecs.FormatProtobuf
	field := func(of string) string { return avroRecordOf(`{"name":"v","type":` + of + `}`) }
	const (
		inList  = `{"type":"array","items":{"type":"record","name":"P","fields":[{"name":"n","type":["null","%s"]}]}}`
		decimal = `{"type":"bytes","logicalType":"decimal","precision":%d,"scale":1}`
	)
	for _, c := range []struct {
		name, format, before, after string
		adopts                      bool // the topic of the sink already has the schema before
		old, new                    string
	}{
		{"long", avro, field(`"int"`), field(`"long"`), true, `{"v":1}`, `{"v":5000000000}`},
		{"double", avro, field(`"long"`), field(`"double"`), false, `{"v":1}`, `{"v":1.5}`},
		{"null", avro, field(`"long"`), field(`["null","long"]`), false, `{"v":1}`, `{"v":null}`},
		{"in a list", avro, field(fmt.Sprintf(inList, "int")), field(fmt.Sprintf(inList, "long")), true,
			`{"v":[{"n":1}]}`, `{"v":[{"n":5000000000}]}`},
		{"in a map", avro, field(`{"type":"map","values":"int"}`), field(`{"type":"map","values":"double"}`), false,
			`{"v":{"k":1}}`, `{"v":{"k":1.5}}`},
		{"decimal", avro, field(fmt.Sprintf(decimal, 2)), field(fmt.Sprintf(decimal, 9)), false,
			`{"v":1.5}`, `{"v":1000.5}`},
		{"int64", proto, protoOf(`int32 v = 1;`), protoOf(`int64 v = 1;`), true, `{"v":1}`, `{"v":5000000000}`},
		{"sint64", proto, protoOf(`repeated sint32 v = 1;`), protoOf(`repeated sint64 v = 1;`), true,
			`{"v":[1]}`, `{"v":[-5000000000]}`},
		{"uint64", proto, protoOf(`uint32 v = 1;`), protoOf(`uint64 v = 1;`), false,
			`{"v":1}`, `{"v":18446744073709551615}`},
	} {
		inVirtualTime(t, c.name, func(t *testing.T) {
			s := newPassScene(t, c.format, c.before)
			if c.adopts {
				s.register("out", c.before)
			}
			s.create(`{"name":"q",` + wholeRows + `,"sink":{"topic":"out","format":"` + c.format + `"}}`)
			s.send(c.old)
			s.register("in", c.after)
			s.send(c.new)
			s.restart("two")
			s.send(c.new)
			s.wantWarning("")
			s.wantSinkVersions(2)
			querytest.WantRows(t, "rows", s.sinkRows(), c.old, c.new, c.new)
		})
	}
}

func TestRefusedWiderTypeSkipsOnlyItsRows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"v","type":"long"}`))
		s.create(`{"name":"q",` + wholeRows + `,"sink":{"topic":"out","format":"avro"}}`)
		s.register("in", avroRecordOf(`{"name":"v","type":"double"}`))
		s.registry.Refuse("not forward compatible")
		s.send(`{"v":1.5}`, `{"v":2}`, `{"v":2.5}`)
		querytest.WantRows(t, "rows", s.sinkRows(), `{"v":2}`)
		s.wantWarning("has skipped 2 of its rows")
	})
}

func TestAvroSinkFollowsProtobufVersions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newPassScene(t, codecs.FormatProtobuf, protoOf(`int64 id = 1; int64 gone = 2;`))
		s.create(`{"name":"q",` + wholeRows + `,"sink":{"topic":"out","format":"avro"}}`)
		s.register("in", protoOf(`uint64 id = 1;`))
		s.send(`{"id":1}`, `{"id":18446744073709551615}`)
		querytest.WantRows(t, "rows", s.sinkRows(), `{"id":1,"gone":null}`, `{"id":18446744073709551615,"gone":null}`)
	})
}

func TestQueriesReadWiderNumbers(t *testing.T) {
	t.Parallel()
	const total = wholeRows + `,"emit":"changes","max_disk_bytes":"1GiB",`
	for _, c := range []struct{ wider, value, query, want, warning string }{
		{"long", "5000000000", total + `"aggregate":{"a":"sum(v)","b":"max(v)"}`, `{"a":5000000002,"b":5000000000}`, ""},
		{"double", "2.5", total + `"aggregate":{"a":"sum(v)","b":"max(v)","c":"avg(v)"}`, `{"a":4.5,"b":2.5,"c":2.25}`, ""},
		{"double", "2", total + `"group_by":["v"],"aggregate":{"n":"count()"}`, `{"v":2,"n":2}`, ""},
		{"double", "2.5", wholeRows + `,"filter":"v > 2","select":{"a":"v * 3 + 1","b":"-v"}`, `{"a":8.5,"b":-2.5}`, ""},
		{"long", "5000000000", `"sql":"SELECT v FROM \"in\""`, `{"v":2}`, "long cannot be read as int"},
	} {
		inVirtualTime(t, c.wider, func(t *testing.T) {
			s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"v","type":"int"}`))
			s.create(`{"name":"q",` + c.query + `}`)
			s.send(`{"v":2}`)
			s.register("in", avroRecordOf(`{"name":"v","type":"`+c.wider+`"}`))
			s.send(`{"v":` + c.value + `}`)
			if rows := s.sortedResults("q"); !strings.Contains(strings.Join(rows, " "), c.want) {
				t.Errorf("%s: got %s, want %s", c.query, rows, c.want)
			}
			s.wantWarning(c.warning)
		})
	}
}
