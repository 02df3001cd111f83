package queries

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/registry"
	"leat/log"
	"leat/queries/manage/change"
	"leat/queries/querytest"
	"leat/queries/spec/sqltable"
	"leat/queries/sql/sqltype"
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
		old, new            string // rows
	}{
		{"top", `int64 id = 1;`, `int64 id = 1; string note = 2; bytes raw = 3; double x = 4; repeated int32 more = 5;`,
			[]string{wholeRows, `"source":{"query":"first"}`},
			`{"id":1}`, `{"id":2,"note":"gift","raw":"/w==","x":1.5,"more":[1]}`},
		{"nested", fmt.Sprintf(nested, ""), fmt.Sprintf(nested, "string note = 2;"),
			[]string{wholeRows, wholeSQLRows, wholeRows + `,"select":{"one":"one","list":"list","by":"by"}`},
			`{"one":{"n":1},"list":[],"by":{}}`,
			`{"one":{"n":2,"note":"a"},"list":[{"n":3,"note":"b"}],"by":{"k":{"n":4,"note":"c"}}}`},
		{"message", `int64 id = 1;`, `int64 id = 1; P note = 2; message P { string text = 1; }`, []string{wholeRows},
			`{"id":1}`, `{"id":2,"note":{"text":"a"}}`},
	} {
		for i, query := range c.queries {
			for _, format := range []string{codecs.FormatAvro, codecs.FormatProtobuf} {
				for _, how := range []string{"registers", "plain types", "refused", "chosen"} {
					inVirtualTime(t, fmt.Sprint(c.name, "/", i, "/", format, "/", how), func(t *testing.T) {
						s := newPassScene(t, codecs.FormatProtobuf, protoOf(c.before))
						s.create(`{"name":"first",` + wholeRows + `}`)
						sink := `,"sink":{"topic":"out","format":"` + format + `"`
						if how == "chosen" {
							s.create(`{"name":"seed",` + query + `,"sink":{"topic":"seed","format":"` + format + `"}}`)
							v, _ := s.registry.At("seed-value", registry.Latest)
							s.registry.Share("out-value", v.Schema.ID)
							sink += `,"schema":"out-value"`
						} else if how == "plain types" {
							sink += `,"keep_types":false`
						}
						s.create(`{"name":"q",` + query + sink + `}}`)
						s.send(c.old)
						s.register("in", protoOf(c.after))
						want, versions, warning := []string{c.old, c.new, c.new, c.new}, 2, ""
						if how == "refused" || how == "chosen" {
							want, versions, warning = want[:1], 1, `note": the schema`
						}
						if how == "refused" {
							s.registry.Refuse("not forward compatible")
						}
						s.send(c.new)
						s.restart("two")
						s.send(c.new, c.new)
						querytest.WantRows(t, "rows", s.sinkRows(), want...)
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
		s.create(`{"name":"q",` + wholeRows + `,"sink":{"topic":"out","format":"avro"}` + withErrorTopic + `}`)
		s.register("in", avroRecordOf(`{"name":"v","type":"double"}`))
		s.registry.Refuse("not forward compatible")
		s.send(`{"v":1.5}`, `{"v":2}`, `{"v":2.5}`)
		querytest.WantRows(t, "rows", s.sinkRows(), `{"v":2}`)
		s.wantWarning("has skipped 2 of its rows")
	})
}

// TestAdviceForARefusedWiderType: the status has the reason of the registry, until the subject accepts the version.
func TestAdviceForARefusedWiderType(t *testing.T) {
	t.Parallel()
	for _, format := range []string{codecs.FormatAvro, codecs.FormatProtobuf} {
		inVirtualTime(t, format, func(t *testing.T) {
			s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"v","type":"int"}`))
			s.create(named("q", wholeRows+`,"sink":{"topic":"out","format":"`+format+`"}`))
			s.register("in", avroRecordOf(`{"name":"v","type":"double"}`))
			s.registry.Refuse("the type has changed")
			s.send(`{"v":1.5}`)
			s.wantWarning(`"out-value": the type has changed; change the target`)
			s.registry.Refuse()
			querytest.WantRows(t, "rows", s.sinkRows(), `{"v":1.5}`)
			s.wantWarning("")
		})
	}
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

// TestAdviceForAWiderColumn follows the advice for a view of a topic, and for one of a declared table.
func TestAdviceForAWiderColumn(t *testing.T) {
	t.Parallel()
	const view = `"sql":"SELECT sum(%s) AS s FROM \"in\""`
	for name, advice := range map[string]string{
		"topic": "add a cast of the column to its new type with CREATE OR REPLACE MATERIALIZED VIEW q",
		"table": `ALTER TABLE "in" ALTER COLUMN`,
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"v","type":"int"}`))
			redefine := func(r change.Redefinition) {
				if _, err := s.Changes.Redefine(t.Context(), r); err != nil {
					t.Fatal(err)
				}
			}
			declare := func(of sqltype.Type) {
				d := &sqltable.Definition{Name: "in", Kind: sqltable.Declared, Topic: "in"}
				d.Columns = []sqltable.Column{{Name: "v", Type: of}}
				redefine(change.Redefinition{Name: "in", Replace: true,
					Declare: func(*sqltable.Definition) (*sqltable.Definition, error) { return d, nil }})
			}
			if name == "table" {
				declare(sqltype.Of(sqltype.Int4))
			}
			s.create(named("q", fmt.Sprintf(view, "v")))
			s.send(`{"v":1}`)
			s.register("in", avroRecordOf(`{"name":"v","type":"double"}`))
			s.send(`{"v":1.5}`)
			s.wantWarning(advice)
			if name == "table" {
				declare(sqltype.Of(sqltype.Float8))
			} else {
				redefine(change.Redefinition{Name: "q", Spec: []byte(named("q", fmt.Sprintf(view, "v::double precision")))})
			}
			s.send()
			s.wantTable("q", `{"s":2.5}`)
			s.wantWarning("")
		})
	}
}

// TestReplacementKeepsTheOnlyMessage: a message that a later version puts first does not take its place.
func TestReplacementKeepsTheOnlyMessage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const total = wholeRows + `,"aggregate":{"s":"sum(v)"}` + keepsGroups
		s := newPassScene(t, codecs.FormatProtobuf, protoOf(`int32 v = 1;`))
		s.create(named("q", total))
		s.send(`{"v":1}`)
		s.register("in", `syntax = "proto3"; message First { string v = 1; } message M { int32 v = 1; }`)
		_, warnings, _, err := s.Changes.Replace(t.Context(), []byte(named("q", total+`,"filter":"v > 0"`)))
		if err != nil || len(warnings) > 0 {
			t.Fatalf("warnings %q: %v", warnings, err)
		}
		time.Sleep(3 * time.Second)
		querytest.WantRows(t, "view", s.tableOf("q"), `{"s":1}`)
		s.wantWarning("")
	})
}

// TestProtobufSinkFollowsNulls: a field that gains a null becomes optional. If it cannot, the sink waits.
func TestProtobufSinkFollowsNulls(t *testing.T) {
	t.Parallel()
	const plain, nested = `%s`, `{"type":"record","name":"P","fields":[{"name":"v","type":%s}]}`
	for _, c := range []struct {
		name, of, row string
		isRefused     bool
	}{
		{"top", plain, `{"v":%s}`, false}, {"nested", nested, `{"v":{"v":%s}}`, false}, {"refused", plain, `{"v":%s}`, true},
	} {
		inVirtualTime(t, c.name, func(t *testing.T) {
			schema := func(of string) string { return avroRecordOf(`{"name":"v","type":` + fmt.Sprintf(c.of, of) + `}`) }
			one, zero, null := fmt.Sprintf(c.row, "1"), fmt.Sprintf(c.row, "0"), fmt.Sprintf(c.row, "null")
			s := newPassScene(t, codecs.FormatAvro, schema(`"long"`))
			s.create(named("q", wholeRows+`,"sink":{"topic":"out","format":"protobuf"}`))
			s.send(one)
			s.register("in", schema(`["null","long"]`))
			unset := strings.Replace(null, `"v":null`, "", 1)
			if c.isRefused {
				s.registry.Refuse("not allowed")
			}
			s.send(null, zero)
			if c.isRefused {
				s.wantWarning("null where the schema has no presence")
				s.registry.Refuse()
			}
			s.restart("two")
			s.send(null, zero)
			s.wantWarning("")
			s.wantSinkVersions(2)
			querytest.WantRows(t, "rows", s.sinkRows(), one, unset, zero, unset, zero)
		})
	}
}

// putKeyed appends a record whose key has a schema and one number, and whose value is v or else null.
func (s *passScene) putKeyed(schema int, key int64, v ...byte) {
	var block log.Block
	var value []byte
	if v != nil {
		value = append(s.frame(), 2*v[0])
	}
	block.Add(binary.AppendVarint(codecs.AppendConfluent(nil, uint32(schema)), key), value)
	if err := s.bus.AppendBlock("in", 0, block); err != nil {
		s.t.Fatal(err)
	}
	time.Sleep(time.Minute)
}

// wantFailure checks that q has failed with a text, or runs if that is "".
func (s *passScene) wantFailure(text string) {
	s.t.Helper()
	if got := s.status("q"); !strings.Contains(got.Error, text) || (got.State == "failed") != (text != "") {
		s.t.Errorf("the query is %s with the error %q, want %q", got.State, got.Error, text)
	}
}

const intKey, longKey = `{"name":"id","type":"int"}`, `{"name":"id","type":"long"}`
const renamedKey = `{"name":"pk","aliases":["id"],"type":"int"}`

func sumOfTable(table string) string {
	return named("q", `"source":{"topic":"in","table":`+table+`},"aggregate":{"s":"sum(v)"}`)
}

// TestKeyVersionsWithOtherFields: a table fails if they would split its rows, which a "key" of its own prevents.
func TestKeyVersionsWithOtherFields(t *testing.T) {
	t.Parallel()
	const ownKey = `{"key":"key().id"}`
	for _, c := range []struct {
		name, table, field string
		restarts           bool
		failure            string
	}{
		{"wider", "true", longKey, false, ""},
		{"renamed", "true", renamedKey, false, "have different fields"},
		{"renamed after a restart", "true", renamedKey, true, "have different fields"},
		{"own key", ownKey, renamedKey, false, ""},
	} {
		inVirtualTime(t, c.name, func(t *testing.T) {
			s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"v","type":"int"}`))
			s.putKeyed(s.registry.Put("in-key", "AVRO", avroRecordOf(intKey)), 1, 1)
			s.create(sumOfTable(c.table))
			time.Sleep(time.Minute)
			if c.restarts {
				s.restart("two")
			}
			s.putKeyed(s.registry.Put("in-key", "AVRO", avroRecordOf(c.field)), 1, 10)
			s.wantFailure(c.failure)
			if c.failure != "" {
				querytest.WantRows(t, "view before the record", s.tableOf("q"), `{"s":1}`)
				s.changeTo(change.ByRebuild, sumOfTable(`{"key":"key().pk"}`))
			}
			querytest.WantRows(t, "view", s.tableOf("q"), `{"s":10}`)
		})
	}
}

// TestKeyVersionsAreRemembered: the query knows both versions from its start, so only its records tell which occur.
func TestKeyVersionsAreRemembered(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "", func(t *testing.T) {
		s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"v","type":"int"}`))
		first := s.registry.Put("in-key", "AVRO", avroRecordOf(intKey))
		second := s.registry.Put("in-key", "AVRO", avroRecordOf(renamedKey))
		s.create(sumOfTable("true"))
		s.putKeyed(first, 1, 1)
		s.restart("two")
		s.putKeyed(second, 1, 10)
		s.wantFailure("have different fields")
		if err := s.Changes.Resume(t.Context(), "q"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		s.wantFailure("have different fields")
		querytest.WantRows(t, "view", s.tableOf("q"), `{"s":1}`)
	})
}

// TestKeySchemasThatAreRegisteredLate: a table fails if it has compared the keys by their bytes.
func TestKeySchemasThatAreRegisteredLate(t *testing.T) {
	t.Parallel()
	for key, failure := range map[int64]string{1: "", 10_000: "Rebuild the query"} { // the second has 8 bytes
		inVirtualTime(t, fmt.Sprint(key), func(t *testing.T) {
			s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"v","type":"int"}`))
			s.create(sumOfTable("true"))
			for i, field := range []string{intKey, longKey} {
				schema := s.registry.Put("other-key", "AVRO", avroRecordOf(field))
				s.registry.Share("in-key", schema)
				s.putKeyed(schema, key, byte(1+9*i))
			}
			s.wantFailure(failure)
			if failure != "" {
				s.changeTo(change.ByRebuild, sumOfTable("true"))
			}
			querytest.WantRows(t, "view", s.tableOf("q"), `{"s":10}`)
		})
	}
}

func TestJoinedDeletionWithAnotherKeyVersion(t *testing.T) {
	t.Parallel()
	for field, failure := range map[string]string{longKey: "", renamedKey: "matches no row"} {
		synctest.Test(t, func(t *testing.T) {
			s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"v","type":"int"}`))
			s.fill("events")
			s.putKeyed(s.registry.Put("in-key", "AVRO", avroRecordOf(intKey)), 1, 1)
			s.create(named("q", `"join":{"on":[["v","v"]],"left":{"topic":"events"},"right":{"topic":"in","table":{"ttl":"1d"}}}`))
			s.putKeyed(s.registry.Put("in-key", "AVRO", avroRecordOf(field)), 1)
			s.wantFailure(failure)
		})
	}
}

func TestSQLWarnsOfAWiderDecimal(t *testing.T) {
	t.Parallel()
	const field = `{"name":"v","type":{"type":"bytes","logicalType":"decimal","precision":%d,"scale":2}}`
	for query, warning := range map[string]string{wholeRows: "", wholeSQLRows: "up to 9 digits, not 4"} {
		inVirtualTime(t, query, func(t *testing.T) {
			s := newPassScene(t, codecs.FormatAvro, avroRecordOf(fmt.Sprintf(field, 4)))
			s.create(named("q", query))
			s.register("in", avroRecordOf(fmt.Sprintf(field, 9)))
			s.send(`{"v":1.25}`)
			s.wantWarning(warning)
		})
	}
}

// TestAdviceForAUnionOfRecords follows each part of the advice.
func TestAdviceForAUnionOfRecords(t *testing.T) {
	t.Parallel()
	const union = `[{"type":"record","name":"A","fields":[{"name":"x","type":"int"}]},` +
		`{"type":"record","name":"B","fields":[{"name":"y","type":"int"}]}]`
	for _, c := range []struct{ name, of, value, part string }{
		{"field", union, `{"y":1}`, "f.y"},
		{"list", `{"type":"array","items":` + union + `}`, `[{"y":1}]`, "f[0].y"},
		{"map", `{"type":"map","values":` + union + `}`, `{"k":{"y":1}}`, "f.k.y"},
	} {
		inVirtualTime(t, c.name, func(t *testing.T) {
			s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"f","type":`+c.of+`}`))
			for _, format := range []string{codecs.FormatAvro, codecs.FormatProtobuf} {
				spec := named("q", wholeRows+`,"sink":{"topic":"out","format":"`+format+`"}`)
				_, _, _, err := s.Changes.Create(t.Context(), []byte(spec))
				if err == nil || !strings.Contains(err.Error(), "union of several records") {
					t.Errorf("%s: %v", format, err)
				}
			}
			s.create(named("parts", wholeRows+`,"select":{"y":"`+c.part+`","all":"toJSON(f)"},`+
				`"sink":{"topic":"parts","format":"avro"}`))
			s.register("out", s.schema)
			s.create(named("q", wholeRows+`,"sink":{"topic":"out","format":"avro","schema":"out-value"}`))
			s.send(`{"f":` + c.value + `}`)
			querytest.WantRows(t, "rows", s.sinkRows(), `{"f":`+c.value+`}`)
		})
	}
}
