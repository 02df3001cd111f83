package queries

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"leat/codecs"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/queries/manage"
	"leat/queries/plan"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// orderColumns are the columns of a table, each with its Kafka Connect type and logical name.
var orderColumns = [][3]string{
	{"id", "int32", ""}, {"due", "int32", "time.Date"}, {"created", "int64", "time.MicroTimestamp"},
	{"paid", "string", "time.ZonedTimestamp"}, {"opens", "int64", "time.MicroTime"}, {"took", "int64", "time.MicroDuration"},
	{"doc", "string", "data.Json"}, {"total", "struct", "data.VariableScaleDecimal"}, {"note", "string", ""},
}

var orders = [...]string{
	`{"id":1,"due":19787,"created":1709647620123456,"paid":"2024-03-05T14:07:00Z","opens":50820000000,"took":32400000000,` +
		`"doc":"{\"colour\": \"red\"}","total":{"scale":2,"value":"BOI="},"note":"a"}`,
	`{"id":2,"due":19788,"created":1709734020000000,"paid":"2024-03-05T14:07:00.5Z","opens":0,"took":36000000000,` +
		`"doc":"\"plain\"","total":{"scale":2,"value":"AUU="},"note":"b"}`,
}

// jsonChange returns a change event for a table with the given columns, as JSON with an embedded schema.
func jsonChange(columns [][3]string, op, before, after string) string {
	var fields []string
	for _, c := range columns {
		name := ""
		if c[2] != "" {
			name = `,"name":"io.debezium.` + c[2] + `"`
		}
		fields = append(fields, fmt.Sprintf(`{"field":%q,"type":%q%s}`, c[0], c[1], name))
	}
	return fmt.Sprintf(`{"schema":{"type":"struct","fields":[{"type":"struct","field":"after","fields":[%s]}]},`+
		`"payload":{"before":%s,"after":%s,"op":%q,"ts_ms":7,"source":{"ts_ms":5}}}`, strings.Join(fields, ","), before, after, op)
}

// avroEnvelope returns the Avro schema for changes of a table with the columns, and with further fields.
func avroEnvelope(columns [][3]string, more ...string) string {
	var fields []string
	for _, c := range columns {
		kind := map[string]string{"int32": `"int"`, "int64": `"long"`, "string": `"string"`,
			"struct": `"record","name":"D","fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]`}[c[1]]
		if c[2] != "" {
			kind += `,"connect.name":"io.debezium.` + c[2] + `"`
		}
		fields = append(fields, fmt.Sprintf(`{"name":%q,"type":["null",{"type":%s}],"default":null}`, c[0], kind))
	}
	return `{"type":"record","name":"Envelope","fields":[{"name":"before","type":["null",{"type":"record","name":"Value",` +
		`"fields":[` + strings.Join(append(fields, more...), ",") + `]}],"default":null},` +
		`{"name":"after","type":["null","Value"]},{"name":"op","type":"string"}]}`
}

func avroInsert(t *testing.T, id int, schema, row string) string {
	return querytest.Avro(t, id, schema, `{"op":"c","after":`+row+`}`)
}

// startWithSchemas starts a manager over a topic with the given records. The callback gets put, which registers a
// schema.
func startWithSchemas(t *testing.T, records func(put func(schema string) int) []string) (*managed, *fakebus.Bus) {
	registry := formatstest.New()
	b := querytest.Bus(t, records(func(schema string) int { return registry.Put("in-value", "AVRO", schema) }))
	return startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) }), b
}

// inBothFormats runs a test with the orders in JSON and in Avro.
func inBothFormats(t *testing.T, test func(t *testing.T, m *managed)) {
	for _, format := range []string{"json", "avro"} {
		synctest.Test(t, func(t *testing.T) {
			m, _ := startWithSchemas(t, func(put func(string) int) (records []string) {
				for _, row := range orders {
					schema := avroEnvelope(orderColumns)
					if format == "avro" {
						records = append(records, avroInsert(t, put(schema), schema, row))
					} else {
						records = append(records, jsonChange(orderColumns, "c", "null", row))
					}
				}
				return records
			})
			t.Log("in", format)
			test(t, m)
			m.stop()
		})
	}
}

// previewText returns the rows and dead letters of a query separated by spaces, and its warnings.
func (m *managed) previewText(spec string) (rows, warnings string) {
	m.t.Helper()
	p, err := m.Previews.Preview(m.t.Context(), []byte(`{"name":"q",`+spec+`}`), 100, 100)
	if err != nil {
		return err.Error(), ""
	}
	var texts []string
	for _, row := range p.Rows {
		texts = append(texts, string(row))
	}
	for _, letter := range p.DeadLetters {
		texts = append(texts, string(letter))
	}
	_, found, _ := m.Changes.CompileSpec(m.t.Context(), []byte(`{"name":"q",`+spec+`}`))
	return strings.Join(texts, " "), strings.Join(found, "\n")
}

const (
	changeStream = `"source":{"topic":"in","envelope":"debezium"}`
	changeTable  = `"source":{"topic":"in","table":{"envelope":"debezium","key":"id"}}`
)

// TestTypedExpressions: an expression sees the value as the database had it. If the expression converts the value
// itself, it sees the raw value.
func TestTypedExpressions(t *testing.T) {
	t.Parallel()
	inBothFormats(t, func(t *testing.T, m *managed) {
		for _, c := range [][2]string{
			{`[due, created, paid, opens, took]`,
				`["2024-03-05","2024-03-05T14:07:00.123456","2024-03-05T14:07:00.000000Z","14:07:00.000000","PT9H0M0.000000S"]`},
			{`[doc, doc.colour, total, total * 2]`, `[{"colour":"red"},"red",12.50,25.00]`},
			{`[date(due), date(created), hour(created), hour(opens), weekday(due)]`, `["2024-03-05","2024-03-05",14,14,2]`},
			{`[epoch_ms(due), epoch_ms(created), date_trunc("day", created)]`, `[1709596800000,1709647620123,1709596800000]`},
			{`[due == "2024-03-05", due < created, created > "2024-03-05 15:00", opens < "9:00"]`, `[true,true,false,false]`},
			{`[paid == "2024-03-05T15:07:00+01:00", paid >= "2024-03-05T14:07:00Z", took < "PT10H"]`, `[true,true,true]`},
			{`paid in ["2024-03-05T14:07:00Z", "x"]`, `true`},
			{`due + " " + note`, `"2024-03-05 a"`},

			{`[due * 86400000, date(due * 86400000), int(created / 1000), due + 1, -due]`,
				`[1709596800000,"2024-03-05",1709647620123,19788,-19787]`},
			{`[due > 19000, due == 19787, due in [1, 19787], due > id, min(due, 20000), int(due)]`, `[true,true,true,true,19787,19787]`},
			{`[created + took - created, took / 1e6, round(opens / 1e6), (due ?? 0) % 7]`, `[32400000000,32400,50820,5]`},
			{`[sum([took]), map([due], # * 2)]`, `[32400000000,[39574]]`},
			{`[fromJSON(doc).colour, fromJSON(doc ?? "{}").colour, doc contains '": "red', upper(doc)]`,
				`["red","red",true,"{\"COLOUR\": \"RED\"}"]`},
			{`[(id == 1 ? [doc] : doc) contains "red", doc startsWith "{", due startsWith "2024-", note matches "^a$"]`, `[true,true,true,true]`},
			{`[total.scale, parse_time(paid, "yyyy-MM-dd'T'HH:mm:ssX")]`, `[2,1709647620000]`},
		} {
			for _, source := range []string{changeStream, changeTable} {
				got, warnings := m.previewText(fmt.Sprintf(`%s,"filter":"id == 1","select":{"id":"id","x":%q}`, source, c[0]))
				if want := `{"id":1,"x":` + c[1] + `}`; got != want || warnings != "" {
					t.Errorf("%s: got %s, want %s; %s", c[0], got, want, warnings)
				}
			}
		}
	})
}

// TestTypedSteps: converted values keep their meaning in all steps of a query.
func TestTypedSteps(t *testing.T) {
	t.Parallel()
	const daily = `"window":{"tumbling":"1d"},"aggregate":{"n":"count()"},"select":{"day":"rfc3339(window_start)"}`
	const days = `{"day":"2024-03-05T00:00:00.000Z"} {"day":"2024-03-06T00:00:00.000Z"}`
	inBothFormats(t, func(t *testing.T, m *managed) {
		for _, c := range [][2]string{
			{changeStream + `,"filter":"id == 2"`, `{"id":2,"due":"2024-03-06","created":"2024-03-06T14:07:00.000000",` +
				`"paid":"2024-03-05T14:07:00.500000Z","opens":"00:00:00.000000","took":"PT10H0M0.000000S","doc":"plain",` +
				`"total":3.25,"note":"b"}`},
			{changeStream + `,"filter":"id == 2","select":{"x":"fromJSON(doc)"}`, `{"x":"plain"}`},
			{changeStream + `,"filter":[{"field":"due","op":"gt","value":19787}],"select":{"id":"id"}`, `{"id":2}`},
			{changeTable + `,"aggregate":{"a":"max(paid)","b":"min(due)","c":"max(took)","d":"sum(took)","e":"sum(total)",` +
				`"f":"max_by(id, took)"}`, `{"a":"2024-03-05T14:07:00.500000Z","b":"2024-03-05","c":36000000000,` +
				`"d":68400000000,"e":15.75,"f":2}`},
			{changeTable + `,"group_by":["due"],"aggregate":{"t":"max(created)"},"having":"due > 19787",` +
				`"select":{"due":"due","ms":"due * 86400000","s":"int(t / 1e6)","hour":"hour(t)"}`,
				`{"due":"2024-03-06","ms":1709683200000,"s":1709734020,"hour":14}`},
			{`"source":{"topic":"in","envelope":"debezium","event_time":"due"},` + daily, days},
			{`"source":{"topic":"in","envelope":"debezium","event_time":"created"},` + daily, days},
			{`"source":{"topic":"in","envelope":"debezium","event_time":"due * 86400000"},` + daily, days},
			{`"source":{"topic":"in","envelope":"debezium","event_time":"created","event_time_unit":"us","time_zone":"-12:00"},` +
				daily, `{"day":"2024-03-05T12:00:00.000Z"} {"day":"2024-03-06T12:00:00.000Z"}`},
			{`"source":{"topic":"in","envelope":"debezium","event_time":"created","time_zone":"-12:00"},` + daily,
				`{"day":"2024-03-05T12:00:00.000Z"} {"day":"2024-03-06T12:00:00.000Z"}`},
			{`"source":{"topic":"in","envelope":"debezium","event_time":"created"},"filter":"was != nil",` +
				`"lag":{"by":["1"],"values":{"was":"due"},"within":"7d"},"select":{"was":"was","days":"due - was"}`,
				`{"was":"2024-03-05","days":1}`},
			{`"join":{"on":[["due + 1","int(due)"]],"window":{"within":"2d"},` +
				`"left":{"topic":"in","envelope":"debezium","event_time":"due"},` +
				`"right":{"topic":"in","envelope":"debezium","event_time":"created"}},` +
				`"select":{"due":"left.due","days":"right.due - left.due","op":"left.operation()","doc":"fromJSON(right.doc)"}`,
				`{"due":"2024-03-05","days":1,"op":"c","doc":"plain"}`},
		} {
			if got, _ := m.previewText(c[0]); got != c[1] {
				t.Errorf("%s:\n got %s\nwant %s", c[0], got, c[1])
			}
		}
	})
}

// TestTypedSinkKey: the key of a sink is an expression like others.
func TestTypedSinkKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, []string{jsonChange(orderColumns, "c", "null", orders[0])})
		m := kvManager(t, b, &fakebus.Spaces{}, "one")
		m.create(`{"name":"q",` + changeStream + `,"select":{"due":"due"},"sink":{"kv":"ns","key":"epoch_ms(due) + due"}}`)
		synctest.Wait()
		if got := b.Namespace("ns"); got["1709596819787"] != `{"due":"2024-03-05"}` {
			t.Errorf("the namespace has %v", got)
		}
		m.stop()
	})
}

// TestEditThatNamesAWrapper: state that is grouped by converted values cannot be kept by an edit that groups by the raw
// values.
func TestEditThatNamesAWrapper(t *testing.T) {
	t.Parallel()
	b := querytest.Bus(t, nil)
	filtered := func(filter string) *plan.Plan {
		return querytest.Plan(t, b, `{"name":"q","source":{"topic":"in","envelope":"debezium","table":false},`+
			`"group_by":["_id"],"aggregate":{"n":"count()"},`+
			`"ttl":"1d","filter":"`+filter+`"}`)
	}
	for filter, want := range map[string]bool{"_id != 'b'": true, "_id['$oid'] != 'b'": false} {
		if got := plan.Compare(filtered("_id != 'a'"), filtered(filter), false).Obstacles() == nil; got != want {
			t.Errorf("%s keeps the state: %t", filter, got)
		}
	}
}

// TestStreamOfChanges: heartbeats produce no rows. Deletions do only if the query can distinguish them from other
// changes.
func TestStreamOfChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		columns := orderColumns[:2]
		const flat = `{"schema":{"type":"struct","fields":[{"field":"due","type":"int32","name":"io.debezium.time.Date"}]},`
		m, b := startWithSchemas(t, func(func(string) int) []string {
			return []string{
				jsonChange(columns, "r", "null", `{"id":1,"due":0}`), `{"ts_ms":1}`,
				jsonChange(columns, "u", `{"id":1,"due":0}`, `{"id":1,"due":1}`), `{"status":"END"}`,
				jsonChange(columns, "d", `{"id":1,"due":1}`, "null"), "",
			}
		})
		if err := b.CreateTopic("flat", 1); err != nil {
			t.Fatal(err)
		}
		if err := b.Append("flat", 0, []byte(flat+`"payload":{"due":0}}`), []byte(`{"due":5}`),
			[]byte(flat+`"payload":{"due":1,"__deleted":"true"}}`)); err != nil {
			t.Fatal(err)
		}
		for _, c := range [][2]string{
			{changeStream, `{"id":1,"due":"1970-01-01"} {"id":1,"due":"1970-01-02"}`},
			{changeStream + `,"select":{"x":"[operation(), change_time(), before().due, due]"}`,
				`{"x":["r",5,null,"1970-01-01"]} {"x":["u",5,"1970-01-01","1970-01-02"]} {"x":["d",5,"1970-01-02","1970-01-02"]}`},
			{changeStream + `,"filter":"before() != nil","select":{"was":"before()"}`, `{"was":{"id":1,"due":"1970-01-01"}}`},
			{`"source":{"topic":"flat","envelope":"connect"}`, `{"due":"1970-01-01"} {"due":5}`},
			{`"source":{"topic":"flat","envelope":"connect"},"filter":"operation() == 'd'","select":{"due":"due"}`,
				`{"due":"1970-01-02"}`},
		} {
			if got, _ := m.previewText(c[0]); got != c[1] {
				t.Errorf("%s:\n got %s\nwant %s", c[0], got, c[1])
			}
		}
		got, _ := m.previewText(`"source":{"topic":"in"},"filter":"operation() == 'd'"`)
		if !strings.Contains(got, `the source needs "envelope": "debezium"`) {
			t.Errorf("without an envelope: %s", got)
		}
		m.create(`{"name":"q",` + changeStream + `}`)
		synctest.Wait()
		if rows := m.status("q").Rows; rows.In != 6 || rows.Filtered != 4 {
			t.Errorf("rows: %+v", rows)
		}
		m.stop()
	})
}

// TestAvroChanges: each record is read with its own schema, and nothing is rounded.
func TestAvroChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		old := avroEnvelope(orderColumns[:1], `{"name":"at","type":{"type":"long","connect.name":"io.debezium.time.Timestamp"}}`)
		next := avroEnvelope(orderColumns[:1], `{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}}`,
			`{"name":"real","type":"float"}`,
			`{"name":"day","type":{"type":"int","logicalType":"date","connect.name":"org.apache.kafka.connect.data.Date"},"default":1}`)
		m, _ := startWithSchemas(t, func(put func(string) int) []string {
			first, second := put(old), put(next)
			plain := strings.Replace(next, `,"logicalType":"timestamp-micros"`, "", 1)
			nan := strings.Replace(avroInsert(t, second, plain, `{"id":3,"at":0,"real":1}`), "\x00\x00\x80\x3f", "\x00\x00\xc0\x7f", 1)
			return []string{avroInsert(t, first, old, `{"id":1,"at":1}`), avroInsert(t, second, plain, `{"id":2,"at":1,"real":1.1}`), nan}
		})
		want := `{"id":1,"at":"1970-01-01T00:00:00.001","day":"1970-01-02"} ` +
			`{"id":2,"at":"1970-01-01T00:00:00.000001Z","real":1.1,"day":"1970-01-02"} ` +
			`{"id":3,"at":"1970-01-01T00:00:00.000000Z","real":"NaN","day":"1970-01-02"}`
		if got, _ := m.previewText(changeStream); got != want {
			t.Errorf("got %s\nwant %s", got, want)
		}
		// As without an envelope, Avro's logical types are milliseconds as numbers.
		if got, _ := m.previewText(changeStream + `,"filter":"id == 2","select":{"x":"day + 1"}`); got != `{"x":86400001}` {
			t.Errorf("got %s", got)
		}
		m.stop()
	})
}

// TestSinkSchemaAndEnvelope: the types in an envelope may change, so they are no reason to refuse the schema of a sink.
func TestSinkSchemaAndEnvelope(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		registry, schema := formatstest.New(), avroEnvelope(orderColumns)
		registry.Put("out-value", "AVRO", `{"type":"record","name":"r","fields":[{"name":"x","type":["null","boolean"]}]}`)
		b := querytest.Bus(t, []string{avroInsert(t, registry.Put("in-value", "AVRO", schema), schema, orders[0])})
		m := startManager(t, b, "one", func(c *manage.ManagerConfig) { c.Formats = formats.New(registry) })
		defer m.stop()
		for members, accepted := range map[string]bool{
			`"select":{"x":"created"}`:         true,
			`"select":{"x":"string(created)"}`: false,
			`"window":{"tumbling":"1h"},"aggregate":{"m":"max(created)"},"select":{"x":"m"}`: true,
		} {
			text := named("q", changeStream+","+members+`,"sink":{"topic":"out","format":"avro","schema":"out-value"}`)
			if _, err := m.Changes.Validate(t.Context(), []byte(text)); (err == nil) != accepted {
				t.Errorf("%s: error %v", members, err)
			}
		}
	})
}

// TestPresentRowType: a sink learns the types of the output from the newest schema.
func TestPresentRowType(t *testing.T) {
	t.Parallel()
	names := map[codecs.Logical]string{
		codecs.LogicalDate: "date", codecs.LogicalLocalTimestamp: "timestamp", codecs.LogicalTimestamp: "timestamptz",
		codecs.LogicalTime: "time", codecs.LogicalInterval: "interval", codecs.LogicalJSON: "json",
	}
	inBothFormats(t, func(t *testing.T, m *managed) {
		for i, c := range [][2]string{
			{changeTable, "int date timestamp timestamptz time interval json decimal string"},
			{changeStream + `,"select":{"a":"paid ?? paid","b":"min(due, due)","c":"change_time()","d":"before().due"}`,
				"timestamptz date timestamptz date"},
			{changeTable + `,"group_by":["due"],"aggregate":{"a":"max(created)","b":"sum(total)","c":"max_by(doc, id)"}`,
				"date timestamp decimal json"},
			{`"join":{"on":[["id","id"]],"left":{"topic":"in","envelope":"debezium","table":{"key":"id"}},` +
				`"right":{"topic":"in","envelope":"debezium","table":{"key":"id"}}},"select":{"id":"left.id","a":"right.opens"}`,
				"int time"},
		} {
			m.create(fmt.Sprintf(`{"name":"q%d",%s}`, i, c[0]))
			q, _ := m.catalogue.Find(fmt.Sprint("q", i))
			row, err := m.catalogue.RowType(t.Context(), q)
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, f := range row.Fields {
				name, ok := names[f.Type.Logical]
				if !ok {
					name = f.Type.Kinds.Values().String()
				}
				got = append(got, name)
			}
			if strings.Join(got, " ") != c[1] {
				t.Errorf("%s: got %s, want %s", c[0], got, c[1])
			}
		}
	})
}

// TestWarningsAboutColumns: names and values that do not match the recent change events get a warning.
func TestWarningsAboutColumns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const bare = `{"op":"c","before":null,"after":{"id":1,"total":5,"due":19787,"created":1709647620123456}}`
		mongo := `{"op":"c","after":"{\"id\": 1, \"status\": 1}"}`
		typed := jsonChange(orderColumns, "c", "null", orders[0])
		for _, c := range []struct{ record, source, x, want string }{
			{bare, changeTable, "total", ""},
			{bare, changeTable, "after.total", "have no column after.total; did you mean total?"},
			{bare, changeStream, "payload.after.total", "did you mean total?"},
			{bare, changeStream, "before.total", "did you mean before().total?"},
			{bare, changeStream, "before().totl", "have no column totl"},
			{bare, changeStream, "op", "did you mean operation()?"},
			{bare, changeTable, "price", "have no column price; they have created, due, id, total"},
			{bare, changeTable, "date(due)", "due seems to be a date in days: due * 86400000"},
			{bare, changeTable, "created", "created seems to be a timestamp in microseconds"},
			{bare, changeTable, "date(due * 86400000) + date(int(created / 1000))", ""},
			{typed, changeTable, "notes", "have no column notes; did you mean note?"},
			{typed, changeTable, "doc.size ?? date(due) ?? append_time", ""},
			{typed, changeTable, "note > 5", "note is string"},
			{mongo, changeTable, "optional", ""},
			{mongo, changeTable, "staus", "did you mean status?"},
		} {
			heartbeats := strings.Split(strings.Repeat(`{"ts_ms":1} `, 9), " ")
			m := startManager(t, querytest.Bus(t, append([]string{c.record}, heartbeats...)), "one")
			_, warnings, problems := m.Changes.CompileSpec(t.Context(),
				fmt.Appendf(nil, `{"name":"q",%s,"select":{"x":%q}}`, c.source, c.x))
			if got := strings.Join(warnings, "\n"); problems != nil || !strings.Contains(got, c.want) || c.want == "" && got != "" {
				t.Errorf("%s: got %q, %v, want %q", c.x, got, problems, c.want)
			}
			m.stop()
		}
	})
}

// TestRenamedColumn: the status warns for as long as the newest changes lack a column.
func TestRenamedColumn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := querytest.Bus(t, nil)
		m := startManager(t, b, "one")
		m.create(`{"name":"q",` + changeTable + `,"group_by":["status"],"aggregate":{"n":"count()"}}`)
		for _, name := range []string{"status", "state", "status"} {
			querytest.Append(t, b, 0,
				jsonChange([][3]string{{"id", "int32"}, {name, "string"}}, "c", "null", `{"id":1,"`+name+`":"new"}`))
			synctest.Wait()
			got := strings.Join(m.status("q").Warnings, "\n")
			if strings.Contains(got, "no column status") != (name == "state") {
				t.Errorf("with the column %s: %q", name, got)
			}
		}
		m.stop()
	})
}
