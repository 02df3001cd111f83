package queries

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/internal/testenv"
	"leat/log"
	"leat/queries/manage"
	"leat/queries/manage/status"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
	"leat/queries/results/view"
)

// keyed is a record of the topic "in". An empty key is none.
type keyed struct {
	key, value string
	partition  int32
	header     [2]string
	delay      int64 // of the append time, in milliseconds
}

func rec(key, value string) keyed { return keyed{key: key, value: value} }

// dbz returns a Debezium change event. An empty row becomes null, and more has further fields of the envelope.
func dbz(key, op, before, after string, more ...string) keyed {
	return rec(key, fmt.Sprintf(`{"before":%s,"after":%s,%s}`, cmp.Or(before, "null"), cmp.Or(after, "null"),
		strings.Join(append(more, `"op":"`+op+`"`), ",")))
}

func (r keyed) in(partition int32) keyed { r.partition = partition; return r }

func (r keyed) with(header, value string) keyed {
	r.header = [2]string{"__debezium." + header, value}
	return r
}

// appendTo appends the record with an append time.
func (r keyed) appendTo(t *testing.T, b *fakebus.Bus, ms int64) {
	t.Helper()
	var headers log.Headers
	if r.header[0] != "" {
		headers = headers.Append([]byte(r.header[0]), []byte(r.header[1]))
	}
	var key []byte
	if r.key != "" {
		key = []byte(r.key)
	}
	var block log.Block
	block.AddWithHeaders(headers, key, []byte(r.value))
	b.SetTime(ms + r.delay)
	if err := b.AppendBlock("in", r.partition, block); err != nil {
		t.Fatal(err)
	}
}

// tableCase has the records of a table, and the rows that result from them.
type tableCase struct {
	name    string
	table   string // the field "table" of the source
	rest    string // further fields of the query
	records []keyed
	want    string // the rows of the view
	warning string // a part of the only warning; "" = there is none. After "stops: ", a part of the error
}

const (
	byID        = `{"key":"id"}`
	changesByID = `{"envelope":"debezium","key":"id"}`
	unchanged   = `"__debezium_unavailable_value"`
)

// checkTables runs each case twice: with all records present from the start, and with a restart after each record. The
// second form is repeated for a query of release 0.3 and, if there are two partitions, with each of them far ahead of
// the other.
func checkTables(t *testing.T, registry *formatstest.Registry, cases []tableCase) {
	t.Helper()
	for _, c := range cases {
		orders := []string{"at once", "one by one"}
		partitions := 1
		if slices.ContainsFunc(c.records, func(r keyed) bool { return r.partition > 0 }) {
			orders, partitions = append(orders, "partition 0 first", "partition 1 first"), 2
		}
		for _, order := range orders {
			synctest.Test(t, func(t *testing.T) {
				rows, status := c.run(t, registry, order, partitions)
				if text, stops := strings.CutPrefix(c.warning, "stops: "); stops {
					if !strings.Contains(status.Error, text) || status.Stale == nil {
						t.Errorf("%s, %s: the query is %s, with the error %q", c.name, order, status.State, status.Error)
					}
					return
				}
				if rows != c.want || status.Rows.DeadLettered > 0 || status.Error != "" {
					t.Errorf("%s, %s: %s\nwant %s\n%+v %s", c.name, order, rows, c.want, status.Rows, status.Error)
				}
				w := status.Warnings
				if c.warning == "" && len(w) > 0 || c.warning != "" && (len(w) != 1 || !strings.Contains(w[0], c.warning)) {
					t.Errorf("%s, %s: warnings %q, want %q", c.name, order, w, c.warning)
				}
			})
		}
	}
}

func (c *tableCase) run(
	t *testing.T, registry *formatstest.Registry, order string, partitions int,
) (string, status.Status) {
	b := querytest.Bus(t, make([][]string, partitions)...)
	start := func() *managed {
		return startManager(t, b, "one", func(c *manage.ManagerConfig) {
			c.Formats, c.Sinks = formats.New(registry), b.Sinks()
		})
	}
	m := start()
	text := `{"name":"q","source":{"topic":"in","table":` + c.table + `}` + c.rest + `}`
	m.create(text)
	for pass := range int32(2) {
		for i, r := range c.records {
			due := map[string]int32{"partition 0 first": r.partition, "partition 1 first": 1 - r.partition}[order]
			if due != pass {
				continue
			}
			if order != "at once" || i == 0 {
				synctest.Wait()
				m.stop()
			}
			r.appendTo(t, b, int64(1000+i))
			if order != "at once" || i == len(c.records)-1 {
				m = start()
			}
		}
	}
	defer m.stop()
	synctest.Wait()
	page, err := m.Views.ViewInOrder(t.Context(), "q", view.Order{Limit: 100})
	if err != nil {
		t.Fatal(err)
	}
	var rows []string
	for _, row := range page.Rows {
		rows = append(rows, string(row))
	}
	return strings.Join(rows, " "), m.status("q")
}

// TestDeletionsByKey: a tombstone deletes the row that its record key identifies, in any encoding of that key.
func TestDeletionsByKey(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	registry := formatstest.New()
	avro := func(schema, value string) string {
		return querytest.Avro(t, registry.Put("in-key", "AVRO", schema), schema, value)
	}
	proto := codecs.AppendConfluent(nil, uint32(registry.Put("in-key", "PROTOBUF", `syntax = "proto3"; message Key { int32 id = 1; }`)))
	const keySchema = `{"type":"record","name":"Key","fields":[{"name":"id","type":%q}]}`
	var cases []tableCase
	for _, k := range []struct{ fields, row, written, deleted string }{
		{`"id"`, `"id":1`, `1`, `1`},
		{`"id"`, `"id":1`, ``, `{"id":1}`},
		{`"id"`, `"id":1`, `{"id":1}`, ` { "id" : 1.0 }`},
		{`"id"`, `"id":1`, ``, `{"schema":{"type":"struct"},"payload":{"id":1}}`},
		{`"id"`, `"id":1`, ``, `{"schema":{"type":"int32"},"payload":1}`},
		{`"id"`, `"id":1`, ``, `Struct{id=1}`},
		{`"id"`, `"id":"1"`, ``, `Struct{id=1}`},
		{`"id"`, `"id":"a,b"`, ``, `Struct{id=a,b}`},
		{`"id"`, `"id":"a"`, ``, `"a"`},
		{`"id"`, `"id":"[1]"`, ``, `[1]`},
		{`"id"`, `"id":true`, ``, `true`},
		{`"id"`, `"id":18446744073709551615`, ``, `18446744073709551615`},
		{`"id"`, `"id":["x",1]`, ``, `["x",1]`},
		{`"id"`, `"id":{"a":1}`, ``, `{"a":1}`},
		{`"id"`, `"id":1`, ``, avro(fmt.Sprintf(keySchema, "int"), `{"id":1}`)},
		{`"id"`, `"id":1`, ``, string(proto) + "\x00\x08\x01"},
		{`"id"`, `"id":"a"`, ``, avro(`"string"`, `"a"`)},
		{`"id"`, `"id":1`, "\x00\x00\x00\x00\x00\x00\x00\x01", "\x00\x00\x00\x00\x00\x00\x00\x01"},
		{`"id"`, `"id":"a@b"`, `{"pk":7}`, `Struct{pk=7}`},
		{`"id"`, `"id":1`, `2`, `2`}, // not the row with the id 2
		{`"id + 1"`, `"id":1`, `{"id":1}`, `{"id": 1}`},
		{`["id","b"]`, `"id":1,"b":"x"`, ``, `{"b":"x","id":1}`},
		{`["id","b"]`, `"id":1,"b":"x"`, ``, `[1,"x"]`},
		{`["id","b"]`, `"id":1,"b":"7"`, `Struct{id=1,b=7}`, `Struct{id=1,b=7}`},
		{`["id","b"]`, `"id":1,"b":"x"`, `1/x`, `1/x`},
		{`"key()"`, `"id":1`, `{"id":1,"b":2}`, `{"b":2, "id":1}`},
		{`"key()"`, `"id":1`, `{"schema":null,"payload":{"id":1}}`, `{"id":1}`},
		{`"key()"`, `"id":1`, avro(fmt.Sprintf(keySchema, "int"), `{"id":1}`), avro(fmt.Sprintf(keySchema, "long"), `{"id":1}`)},
		{`"upper(key())"`, `"id":1`, `a`, `A`},
	} {
		cases = append(cases, tableCase{
			name: fmt.Sprintf("%q by %s", k.deleted, k.fields), table: `{"key":` + k.fields + `}`, want: `{"id":2,"b":2}`,
			records: []keyed{rec("other", `{"id":2,"b":2}`), rec(k.written, "{"+k.row+"}"), rec(k.deleted, "")},
		})
	}
	last := len(cases) - 1 // it computes with key(), which gets a warning if the keys have schemas
	checkTables(t, registry, cases[:last])
	checkTables(t, formatstest.New(), cases[last:])
}

// TestFormsOfDeletion covers the values that delete a row, and deletions that are hard to match to their row.
func TestFormsOfDeletion(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const one, two, count = `{"id":1}`, `{"id":2}`, `,"aggregate":{"n":"count()"}`
	var cases []tableCase
	for _, value := range []string{
		"", "null", `{"schema":null,"payload":null}`, `{"payload": null, "schema": {"type":"struct"}}`,
		`{"id":1,"__deleted":"true"}`, `{"id":1,"__deleted": true}`, `{"schema":{},"payload":{"id":1,"__deleted":"true"}}`,
	} {
		for _, table := range []string{"true", byID, `{"envelope":"connect","key":"id"}`} {
			cases = append(cases, tableCase{name: value + " in " + table, table: table, want: two,
				records: []keyed{rec(one, one), rec(two, two), rec(one, value)}})
		}
	}
	const byMail, a, b = `{"envelope":"debezium","key":"m"}`, `{"id":1,"m":"a"}`, `{"id":2,"m":"b"}`
	const oid = `{"id":"{\"$oid\": \"a1\"}"}`
	checkTables(t, formatstest.New(), append(cases, []tableCase{
		{"rewritten, without a key", byID, "", []keyed{rec("", one), rec("", `{"id":1,"__deleted":"true"}`)}, "", ""},
		{"the query reads the mark", byID, `,"select":{"d":"__deleted"}`,
			[]keyed{rec(one, `{"id":1,"__deleted":"true"}`)}, `{"d":"true"}`, ""},
		{"a payload that is null", byID, "", []keyed{rec(one, `{"id":1,"payload":null}`)}, `{"id":1,"payload":null}`, ""},
		{"a tombstone alone", changesByID, "", []keyed{dbz(one, "c", "", one), dbz(two, "c", "", two), rec(one, "")}, two, ""},
		{"of no row", changesByID, "", []keyed{dbz(two, "c", "", two), dbz(one, "d", one, ""), rec(one, "")}, two, ""},
		{"MongoDB", `{"envelope":"debezium","key":"_id"}`, count, []keyed{dbz(oid, "c", "", `"{\"_id\":{\"$oid\":\"a1\"}}"`),
			dbz(`{"id":"5"}`, "c", "", `"{\"_id\":5}"`), dbz(oid, "d", "", ""), rec(oid, "")}, `{"n":1}`, ""},
		{"another unique column", byMail, "", []keyed{dbz(one, "c", "", a), dbz(two, "c", "", `{"id":2,"m":""}`),
			dbz(one, "d", `{"id":1,"m":""}`, ""), rec(one, "")}, `{"id":2,"m":""}`, ""},
		{"which changes", byMail, "", []keyed{dbz(one, "c", "", a), dbz(two, "c", "", b), dbz(one, "u", "", `{"id":1,"m":"b"}`),
			dbz(two, "u", "", `{"id":2,"m":"c"}`), dbz(two, "d", `{"id":2,"m":""}`, "")}, `{"id":1,"m":"b"}`, ""},
		{"which moves to another row", byMail, "", []keyed{dbz(one, "c", "", a), dbz(one, "d", `{"id":1,"m":""}`, ""),
			rec(one, ""), dbz(two, "c", "", `{"id":2,"m":"a"}`).in(1)}, `{"id":2,"m":"a"}`, ""},
		{"from another partition", byMail, "", []keyed{dbz(one, "c", "", a), dbz(two, "c", "", b), rec(one, "").in(1)}, b, ""},
		{"rows share a record key", changesByID, "", []keyed{dbz("x", "c", "", one), dbz("x", "c", "", two),
			dbz("x", "u", "", one), dbz("x", "d", one, ""), rec("x", "")}, two, ""},
		{"a tombstone of several rows", byID, count, []keyed{rec("x", one), rec("x", two), rec("x", "")},
			`{"n":2}`, "stops: matches no row"},
		{"another column, and no key", byMail, "", []keyed{dbz("", "c", "", a), dbz("", "d", `{"id":1,"m":""}`, "")}, a, "stops: matches no row"},
		{"withdrawn by a sink without a key", byID, count, []keyed{rec("", one), rec("", `{"id":1,"withdrawn":true}`)},
			`{"n":1}`, `"filter": "!(withdrawn ?? false)"`},
		{"with the advice", byID, `,"filter":"!(withdrawn ?? false)"`,
			[]keyed{rec("", one), rec("", two), rec("", `{"id":1,"withdrawn":true}`)}, two, ""},
		{"a key of other fields", byID, "", []keyed{rec("", one), rec(`{"pk":1}`, "")}, one, "stops: matches no row"},
		{"a flat row changes its key", `{"key":"m"}`, count, []keyed{rec(one, a), rec(one, `{"id":1,"m":"c"}`)},
			`{"n":2}`, "count as different rows"},
		{"key() keeps its text", "true", `,"select":{"k":"key()"}`, []keyed{rec("01", one), rec("1", one), rec(one, one),
			rec(`{"id": 1}`, one).in(1)}, `{"k":"01"} {"k":"1"} {"k":"{\"id\": 1}"}`, ""},
	}...))
}

// TestDeletionAsDeadLetter follows the advice for a deletion that matches no row.
func TestDeletionAsDeadLetter(t *testing.T) {
	t.Parallel()
	c := tableCase{table: byID, rest: `,"on_error":{"topic":"rejected"}`,
		records: []keyed{rec("", `{"id":1}`), rec(`{"pk":1}`, ""), rec("", `{"id":2}`)}}
	synctest.Test(t, func(t *testing.T) {
		if rows, s := c.run(t, formatstest.New(), "at once", 1); rows != `{"id":1} {"id":2}` || s.Rows.DeadLettered != 1 {
			t.Errorf("the rows are %s, and the counts %+v", rows, s.Rows)
		}
	})
}

// TestUnchangedValues: a column for which Debezium sends its placeholder keeps its value.
func TestUnchangedValues(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const one, two, three = `{"id":1}`, `{"id":2}`, `{"id":3}`
	const bytes = "[95,95,100,101,98,101,122,105,117,109,95,117,110,97,118,97,105,108,97,98,108,101,95,118,97,108,117,101]"
	const base64, hstore = `"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="`, "{" + unchanged + ":" + unchanged + "}"
	row := func(id, n int, v string) string { return fmt.Sprintf(`{"id":%d,"n":%d,"v":%s}`, id, n, v) }
	var cases []tableCase
	for _, f := range []struct{ avro, value, placeholder string }{
		{`"string"`, `"long"`, unchanged}, {`"bytes"`, `"AQI="`, base64},
		{`{"type":"array","items":"string"}`, `["a"]`, "[" + unchanged + "]"},
		{`{"type":"array","items":"string"}`, `["a"]`, `["b68a35a7-17ad-35b3-af2a-ae46edb4545a"]`},
		{`{"type":"array","items":"bytes"}`, `["AQI="]`, "[" + base64 + "]"}, {`{"type":"array","items":"long"}`, `[7]`, bytes},
		{`{"type":"map","values":"string"}`, `{"a":"b"}`, hstore}, {`"string"`, `"a=>b"`, fmt.Sprintf("%q", hstore)},
	} {
		c := tableCase{name: f.placeholder, table: changesByID, want: row(1, 2, f.value),
			records: []keyed{dbz(one, "c", "", row(1, 1, f.value)), dbz(one, "u", "", row(1, 2, f.placeholder))}}
		cases = append(cases, c)
		registry, schema := formatstest.New(), avroEnvelope([][3]string{{"id", "int32"}, {"n", "int32"}}, `{"name":"v","type":`+f.avro+`}`)
		id := registry.Put("in-value", "AVRO", schema)
		c.rest, c.records = `,"select":{"id":"id","n":"n","v":"v"}`, slices.Clone(c.records)
		for i := range c.records {
			c.records[i].value = querytest.Avro(t, id, schema, c.records[i].value)
		}
		checkTables(t, registry, []tableCase{c})
	}
	const doc = `{"colour":"red"}`
	created, updated := dbz(one, "c", "", row(1, 1, doc)), dbz(one, "u", "", row(1, 2, unchanged))
	moved := func(from, to string, id int, in int32) []keyed {
		return []keyed{dbz(from, "d", from, "").with("newkey", to).in(1 - in), rec(from, "").with("newkey", to).in(1 - in),
			dbz(to, "c", "", row(id, 3, unchanged)).with("oldkey", from).in(in)}
	}
	together := moved(one, two, 2, 1)
	together[2].partition = 0
	checkTables(t, formatstest.New(), append(cases, []tableCase{
		{"a path into it", changesByID, `,"filter":"n == 2","select":{"c":"v.colour"}`, []keyed{created, updated}, `{"c":"red"}`, ""},
		{"an element", changesByID, `,"select":{"c":"v[0]"}`,
			[]keyed{dbz(one, "c", "", row(1, 1, "[7]")), dbz(one, "u", "", row(1, 2, bytes))}, `{"c":7}`, ""},
		{"by key()", `{"envelope":"debezium"}`, "", []keyed{created, dbz(`{"id": 1}`, "u", "", row(1, 2, unchanged))}, row(1, 2, doc), ""},
		{"flat", byID, "", []keyed{rec("", row(1, 1, doc)), rec("", row(1, 2, unchanged))}, row(1, 2, doc), ""},
		{"flat with a schema", `{"key":"payload.id"}`, `,"select":{"p":"payload"}`, []keyed{rec(one, `{"schema":{},"payload":`+row(1, 1, doc)+"}"),
			rec(one, `{"schema":{},"payload":`+row(1, 2, unchanged)+"}")}, `{"p":` + row(1, 2, doc) + "}", ""},
		{"in a computed key", `{"key":"upper(v.colour)"}`, "",
			[]keyed{rec(one, row(1, 1, doc)), rec(one, row(1, 2, unchanged))}, row(1, 2, doc), ""},
		{"from before", changesByID, "", []keyed{dbz(one, "u", row(1, 1, doc), row(1, 2, unchanged))}, row(1, 2, doc), ""},
		{"before has a stand-in", changesByID, "", []keyed{created, dbz(one, "u", row(1, 0, `""`), row(1, 2, unchanged))}, row(1, 2, doc), ""},
		{"unknown", changesByID, "", []keyed{updated}, "", "stops: unchanged value of v"},
		{"unknown in any partition", changesByID, "", []keyed{updated.in(1)}, "", "stops: unchanged value of v"},
		{"until a snapshot", changesByID, "", []keyed{updated, dbz(one, "r", "", row(1, 2, doc))}, row(1, 2, doc), ""},
		{"not read", changesByID, `,"select":{"n":"n"}`, []keyed{updated}, `{"n":2}`, ""},
		{"not of a deleted row", changesByID, "", []keyed{created, rec(one, ""), updated}, "", "stops: unchanged value of v"},
		{"a new key", changesByID, "", append([]keyed{created}, together...), row(2, 3, doc), ""},
		{"in another partition", changesByID, "", slices.Concat([]keyed{dbz(one, "c", "", row(1, 0, `"old"`)), created},
			moved(one, two, 2, 1), []keyed{dbz(two, "u", "", row(2, 4, unchanged)).in(1)}), row(2, 4, doc), ""},
		{"and back", changesByID, "", slices.Concat([]keyed{created}, moved(one, two, 2, 1), moved(two, three, 3, 0)), row(3, 3, doc), ""},
		{"then a new value", changesByID, "", slices.Concat([]keyed{created}, moved(one, two, 2, 1),
			[]keyed{dbz(two, "u", "", row(2, 4, `"new"`)).in(1)}), row(2, 4, `"new"`), ""},
		{"the topic has grown", changesByID, "", []keyed{created, updated.in(1)}, row(1, 2, doc), ""},
	}...))
}

// TestTruncation: a truncation deletes the rows that were written before it, in all partitions.
func TestTruncation(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	insert := func(id int, more ...string) keyed {
		row := fmt.Sprintf(`{"id":%d}`, id)
		return dbz(row, "c", "", row, more...)
	}
	truncate := func(more ...string) keyed { return dbz("", "t", "", "", more...) }
	cases := []tableCase{
		{"one partition", changesByID, "", []keyed{insert(1), insert(2), truncate(), insert(2), insert(3)}, `{"id":2} {"id":3}`, ""},
		{"twice", `{"envelope":"debezium"}`, "", []keyed{insert(1), truncate(), insert(2), truncate()}, "", ""},
		{"by append time", changesByID, "", []keyed{insert(1).in(1), truncate(), insert(2).in(1)}, `{"id":2}`, ""},
		{"a database that was replaced", changesByID, "", []keyed{truncate(`"ts_ms":1,"source":{"lsn":9}`),
			insert(1, `"ts_ms":2,"source":{"lsn":1}`).in(1)}, `{"id":1}`, ""},
	}
	for _, position := range []string{
		`"ts_ms":%d`, `"ts_ms":1,"ts_us":100%d`, `"source":{"ts_ms":%d}`, `"ts_ms":1,"source":{"lsn":%d}`,
		`"source":{"file":"binlog.00000%d","pos":4}`,
	} {
		at := func(n int) string { return fmt.Sprintf(position, n) }
		cases = append(cases, tableCase{name: position, table: changesByID, want: `{"id":3}`, records: []keyed{
			insert(1, at(1)).in(1), insert(2, at(2)).in(1), insert(3, at(4)).in(1), truncate(at(3))}},
			tableCase{name: position + ", appended early", table: changesByID, want: `{"id":3}`, records: []keyed{
				truncate(at(3)), insert(1, at(1)).in(1), insert(3, at(4)).in(1)}})
	}
	checkTables(t, formatstest.New(), cases)
}
