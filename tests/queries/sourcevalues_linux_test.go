package queries

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"leat/client"
	"leat/codecs"
	"leat/codecs/avrocodec/container"
	"leat/codecs/codecstest"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/codecs/parquetfile"
	"leat/codecs/recordfile"
	"leat/internal/testenv"
	"leat/tests/kafkatest"
	"leat/tests/nodetest"
)

func TestMain(m *testing.M) { nodetest.Main(m) }

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// attempt has the results of a call.
type attempt[V any] struct {
	value V
	err   error
}

func try[V any](value V, err error) attempt[V] { return attempt[V]{value, err} }

func (a attempt[V]) must(t *testing.T) V {
	t.Helper()
	noError(t, a.err)
	return a.value
}

// postgresTypes has the columns for valueTypes, by their names.
var postgresTypes = map[string]string{
	"long": "bigint", "double": "float8", "float": "real", "not finite": "float8",
	"boolean": "boolean", "text": "text", "bytes": "bytea", "decimal": "numeric(38,12)", "any decimal": "numeric",
	"milliseconds": "timestamptz(3)", "microseconds": "timestamptz", "date": "date", "uuid": "uuid", "enum": "e",
	"null": "bigint", "list": "bigint[]",
}

// anyDecimal is a type that only Postgres has.
var anyDecimal = valueType{name: "any decimal", edges: []string{"1.5", "0.1234567891234", "1e30"}, normal: normalDecimal}

func (v *valueType) column() string { return "a_" + strings.ReplaceAll(v.name, " ", "_") }

// isDetailed reports whether the type has values that only a decoder with details returns.
func (v *valueType) isDetailed() bool { return v.name == "microseconds" || v.name == "not finite" }

// valueRow has the JSON of each column.
type valueRow map[string]json.RawMessage

// valueTable has a column for each of some types, so that one query serves them all. Each row tries one value, and has
// the first one of its type in every other column. So a refusal hides no other value.
type valueTable struct {
	types []valueType
	rows  []valueRow // by the column "id"
	tried []string   // the type of that value, by id
}

// newValueTable returns the table of the types for which has is true. It leaves out the values that contain without.
func newValueTable(r *rand.Rand, without string, has func(valueType) bool) *valueTable {
	table, values := &valueTable{}, map[string][]string{}
	for _, of := range append(slices.Clip(valueTypes), anyDecimal) {
		if !has(of) {
			continue
		}
		list := slices.Clone(of.edges)
		for i := 0; of.random != nil && i < 5; i++ {
			list = append(list, of.random(r))
		}
		table.types = append(table.types, of)
		values[of.name] = slices.DeleteFunc(list, func(v string) bool { return without != "" && strings.Contains(v, without) })
	}
	for _, of := range table.types {
		for _, value := range values[of.name] {
			row := valueRow{"id": fmt.Append(nil, len(table.rows))}
			for _, other := range table.types {
				row[other.column()] = []byte(values[other.name][0])
			}
			row[of.column()] = []byte(value)
			table.rows, table.tried = append(table.rows, row), append(table.tried, of.name)
		}
	}
	return table
}

// join formats each column, and separates the results by commas.
func (v *valueTable) join(format func(number int, of *valueType) string) string {
	var list []string
	for i := range v.types {
		list = append(list, format(i, &v.types[i]))
	}
	return strings.Join(slices.DeleteFunc(list, func(s string) bool { return s == "" }), ",")
}

func (v *valueTable) json(row valueRow) string {
	member := func(_ int, of *valueType) string { return fmt.Sprintf(`%q:%s`, of.column(), row[of.column()]) }
	return fmt.Sprintf(`{"id":%s,%s}`, row["id"], v.join(member))
}

func (v *valueTable) ndjson() (lines []byte) {
	for _, row := range v.rows {
		lines = append(append(lines, v.json(row)...), '\n')
	}
	return lines
}

func (v *valueTable) avro() string {
	field := func(_ int, of *valueType) string { return `{"name":"` + of.column() + `","type":` + of.avro + `}` }
	return avroRecordOf(`{"name":"id","type":"long"},` + v.join(field))
}

func (v *valueTable) protobuf() string {
	text := `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { int64 id = 1; `
	for i, of := range v.types {
		text += fmt.Sprintf("%s %s = %d; ", of.proto, of.column(), i+2)
	}
	return text + `enum E { A = 0; B = 1; } message P { int64 n = 1; } }`
}

// casts returns the member of a spec that selects the columns to which JSON can give a type.
func (v *valueTable) casts() string {
	return `,"select":{"id":"int(id)",` + v.join(func(_ int, of *valueType) string {
		if of.json == "" {
			return ""
		}
		return fmt.Sprintf(`%q:%q`, of.column(), regexp.MustCompile(`\bv\b`).ReplaceAllString(of.json, of.column()))
	}) + `}`
}

// valueNode is a node that also serves Kafka's protocol.
type valueNode struct {
	*nodetest.Client
	url, kafka string
}

func startValueNode(t *testing.T, args ...string) valueNode {
	port := fmt.Sprint(testenv.Ports(t, 1))
	n := nodetest.Tested.Start(t, t.TempDir(), append(args, "--kafka-port", port)...)
	return valueNode{nodetest.Dial(t, n.URL), n.URL, "127.0.0.1:" + port}
}

// produce creates a topic with the rows of a table in a format.
func (n valueNode) produce(t *testing.T, topic, format string, table *valueTable) {
	try(n.CreateTopic(t.Context(), topic, new(1))).must(t)
	var options client.ProduceOptions
	if format != "json" {
		options.Subject = topic + "-value"
		schema := map[string]string{"schemaType": strings.ToUpper(format), "schema": table.avro()}
		if format == "protobuf" {
			schema["schema"] = table.protobuf()
		}
		n.MustPost(t, "/subjects/"+options.Subject+"/versions", schema)
	}
	try(n.ProduceLines(t.Context(), topic, table.ndjson(), options)).must(t)
}

// rows returns the rows of a topic, with all details of their values.
func (n valueNode) rows(t *testing.T, topic string, table *valueTable) (rows []string) {
	registry, ids := formatstest.New(), map[uint32]int{}
	var values [][]byte
	noError(t, kafkatest.Scan(t.Context(), n.kafka, topic, func(r *kgo.Record) { values = append(values, r.Value) }))
	for _, value := range values {
		id, _, framed := codecs.CutConfluent(value)
		if framed && ids[id] == 0 {
			var s struct{ Schema, SchemaType string }
			noError(t, json.Unmarshal(try(n.Get(t.Context(), fmt.Sprint("/schemas/ids/", id), nil)).must(t), &s))
			ids[id] = registry.Put("t-value", cmp.Or(s.SchemaType, "AVRO"), s.Schema)
		}
		if framed {
			binary.BigEndian.PutUint32(value[1:], uint32(ids[id]))
		} else {
			rows = append(rows, string(value))
		}
	}
	if len(ids) == 0 {
		return rows
	}
	reader := try(formats.New(registry).RowReader(t.Context(), "t", nil)).must(t)
	detailed := try(formats.New(registry).Source(t.Context(), codecs.FormatSpec{Topic: "t", Details: true})).must(t)
	for _, value := range values {
		text, reason := reader.Row(value)
		var row valueRow
		noError(t, json.Unmarshal(append(text, reason...), &row))
		for _, of := range table.types {
			if _, has := row[of.column()]; !has || !of.isDetailed() {
				continue
			}
			var cells codecs.Columns
			detailed.Decoder(codecstest.Paths(t, of.column())).Decode([][]byte{value}, &cells)
			v := cells.Cols[0].Value(0)
			row[of.column()] = codecs.AppendNamingFloats(nil, v)
			if v.Kind == codecs.Int {
				row[of.column()] = fmt.Append(nil, v.Int()*1e6+v.Detail().Nanos())
			}
		}
		rows = append(rows, string(try(json.Marshal(row)).must(t)))
	}
	return rows
}

// valueWorld is a node with all other systems that it can read and write. A second node acts as Kafka.
type valueWorld struct {
	node, kafka valueNode
	database    *testenv.Postgres
	lake, hook  string

	mu     sync.Mutex
	posted map[string][]string // by path
}

func (w *valueWorld) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var rows []json.RawMessage
	_ = json.NewDecoder(r.Body).Decode(&rows) // missing rows fail the check
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, row := range rows {
		w.posted[r.URL.Path] = append(w.posted[r.URL.Path], string(row))
	}
}

// valueSource gets the rows of a table into a topic of the node.
type valueSource struct {
	name, topic string
	table       *valueTable
	isUntyped   bool
	onlyKafka   bool // TestValuesArriveOrAreRefused has the other sinks
}

func (w *valueWorld) topicSources(t *testing.T, r *rand.Rand) (list []valueSource) {
	for _, format := range []string{"json", "avro", "protobuf"} {
		table := newValueTable(r, "", func(of valueType) bool {
			return map[string]string{"json": of.json, "avro": of.avro, "protobuf": of.proto}[format] != ""
		})
		w.node.produce(t, format, format, table)
		w.kafka.produce(t, format, format, table)
		list = append(list, valueSource{format, format, table, format == "json", true},
			valueSource{"kafka_" + format, "prod." + format, table, format == "json", false})
	}
	w.node.MustPost(t, "/sources", json.RawMessage(`{"name":"prod","kafka":"prod","topics":["json","avro","protobuf"]}`))
	return list
}

// postgresSources returns a table that the source copies, and one whose rows come from the log of the database.
func (w *valueWorld) postgresSources(t *testing.T, r *rand.Rand) []valueSource {
	table := newValueTable(r, `\u0000`, func(of valueType) bool { return postgresTypes[of.name] != "" })
	columns := table.join(func(_ int, of *valueType) string { return of.column() + " " + postgresTypes[of.name] })
	var rows []string
	for _, row := range table.rows {
		data := try(base64.StdEncoding.DecodeString(unquotedJSON(string(row["a_bytes"])))).must(t)
		rows = append(rows, strings.TrimSuffix(table.json(row), "}")+fmt.Sprintf(`,"a_bytes":"\\x%x"}`, data))
	}
	w.database.Query(t, fmt.Sprintf(`create type e as enum ('A', 'B'); create table copied (id int primary key, %s);
		create table logged (like copied including all);
		insert into copied select * from json_populate_recordset(null::copied, $rows$[%s]$rows$)`,
		columns, strings.Join(rows, ",")))
	w.node.MustPost(t, "/sources", json.RawMessage(`{"name":"db","postgres":"db","tables":["copied","logged"]}`))
	testenv.Eventually(t, "the source follows its tables", func() bool {
		return bytes.Count(try(w.node.Get(t.Context(), "/sources/db", nil)).must(t), []byte(`"following"`)) >= 2
	})
	w.database.Query(t, "insert into logged table copied")
	return []valueSource{{name: "copied", topic: "db.copied", table: table}, {name: "logged", topic: "db.logged", table: table}}
}

// valueFile returns a file with the rows of a table.
func valueFile(t *testing.T, format string, table *valueTable) []byte {
	var file bytes.Buffer
	codec := try(formats.AvroCodec(table.avro())).must(t)
	switch format {
	case "avro":
		out := try(container.NewWriter(&file, table.avro(), container.Null, [16]byte{1})).must(t)
		for _, row := range table.rows {
			noError(t, out.Append(try(codec.AppendRecord(nil, []byte(table.json(row)))).must(t)))
		}
		noError(t, out.Close())
	case "parquet":
		var schema parquetfile.Schema
		schema.Declare(codec.RowType())
		out := parquetfile.NewWriter(&file, &schema, parquetfile.Options{})
		for _, row := range table.rows {
			noError(t, out.Append([]byte(table.json(row))))
		}
		noError(t, out.Close())
	default:
		fmt.Fprintf(&file, "id,%s\n", table.join(func(_ int, of *valueType) string { return of.column() }))
		for _, row := range table.rows {
			fmt.Fprintf(&file, "%s,%s\n", row["id"], strings.ReplaceAll(table.join(func(_ int, of *valueType) string {
				if cell := string(row[of.column()]); cell[0] != '"' {
					return cell
				}
				return `"` + strings.ReplaceAll(unquotedJSON(string(row[of.column()])), `"`, `""`) + `"`
			}), ",null", ","))
		}
	}
	return file.Bytes()
}

// uploads returns files that are stored as JSON, and others that are stored with a schema.
func (w *valueWorld) uploads(t *testing.T, r *rand.Rand) (list []valueSource) {
	for _, format := range []string{"csv", "parquet", "avro"} {
		without := map[string]string{"csv": `""`}[format] // an empty cell is null, also in quotes
		table := newValueTable(r, without, func(of valueType) bool {
			return of.avro != "" && (format != "csv" || !slices.Contains([]string{"list", "map", "record"}, of.name))
		})
		for _, name := range []string{format + "_file", format + "_encoded"} {
			query := url.Values{"file": {"rows." + format}}
			if strings.HasSuffix(name, "_encoded") {
				query.Set("subject", name+"-value")
				w.node.MustPost(t, "/subjects/"+name+"-value/versions", map[string]string{"schema": table.avro()})
			}
			try(w.node.CreateTopic(t.Context(), name, new(1))).must(t)
			try(w.node.Call(t.Context(), client.Request{Method: http.MethodPost,
				Path: "/broker/topics/" + name + "/produce-ndjson", Query: query, Body: valueFile(t, format, table)})).must(t)
			list = append(list, valueSource{name: name, topic: name, table: table, isUntyped: !query.Has("subject")})
		}
	}
	return list
}

// valueSink is a sink whose target is named TARGET.
type valueSink struct {
	name, members string
	hasTypes      bool
	rows          func(t *testing.T, target string, table *valueTable) []string
}

func (w *valueWorld) sinks() []valueSink {
	const kafka, files = `"kafka":"prod","topic":"TARGET"`, `"files":"lake","every":"50ms"`
	return []valueSink{
		{"kafka_json", kafka, false, w.kafka.rows},
		{"kafka_avro", kafka + `,"format":"avro"`, true, w.kafka.rows},
		{"kafka_protobuf", kafka + `,"format":"protobuf"`, true, w.kafka.rows},
		{"json", `"topic":"TARGET"`, false, w.node.rows},
		{"avro", `"topic":"TARGET","format":"avro"`, true, w.node.rows},
		{"protobuf", `"topic":"TARGET","format":"protobuf"`, true, w.node.rows},
		{"parquet", files, true, w.fileRows},
		{"ndjson", files + `,"format":"ndjson"`, false, w.fileRows},
		{"csv", files + `,"format":"csv"`, false, w.fileRows},
		{"postgres", `"postgres":"db","table":"TARGET"`, true, func(t *testing.T, target string, _ *valueTable) []string {
			return strings.Split(w.database.Query(t, "select row_to_json(t) from "+target+" t"), "\n")
		}},
		{"kv", `"kv":"TARGET","key":"id"`, false, func(t *testing.T, target string, _ *valueTable) (rows []string) {
			for _, key := range try(w.node.KV(target).List(t.Context(), client.KeyRange{})).must(t).Keys {
				rows = append(rows, string(try(w.node.KV(target).Get(t.Context(), key.Key)).must(t).Value))
			}
			return rows
		}},
		{"webhook", `"webhook":"` + w.hook + `/TARGET"`, false, func(_ *testing.T, target string, _ *valueTable) []string {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.posted["/"+target]
		}},
	}
}

func (w *valueWorld) fileRows(t *testing.T, target string, table *valueTable) (rows []string) {
	for _, name := range try(filepath.Glob(filepath.Join(w.lake, target, "*"))).must(t) {
		content := try(os.ReadFile(name)).must(t)
		switch filepath.Ext(name) {
		case ".ndjson":
			rows = append(rows, strings.Split(strings.TrimSuffix(string(content), "\n"), "\n")...)
		case ".csv":
			rows = append(rows, table.csvRows(t, content)...)
		default:
			r := try(parquetfile.NewReader(bytes.NewReader(content), int64(len(content)))).must(t)
			for row, err := r.Next(); !errors.Is(err, io.EOF); row, err = r.Next() {
				rows = append(rows, string(try(row, err).must(t)))
			}
		}
	}
	return rows
}

// csvRows converts the content of a file to rows of JSON.
func (v *valueTable) csvRows(t *testing.T, content []byte) (rows []string) {
	lines := try(csv.NewReader(bytes.NewReader(content)).ReadAll()).must(t)
	for _, cells := range lines[1:] {
		var id int
		try(fmt.Sscan(cells[slices.Index(lines[0], "id")], &id)).must(t)
		row := valueRow{}
		for i, cell := range cells {
			switch want := string(v.rows[id][lines[0][i]]); {
			case want[0] == '"' && cell == recordfile.GuardText(unquotedJSON(want)):
				cell = want
			case want[0] == '"':
				cell = jsonString(cell)
			}
			row[lines[0][i]] = []byte(cmp.Or(cell, "null"))
		}
		rows = append(rows, string(try(json.Marshal(row)).must(t)))
	}
	return rows
}

// check compares the rows of a target with the table. Of each type that is sent, some values have to arrive.
func (v *valueTable) check(t *testing.T, rows []string, skipped int64, isSent func(*valueType) bool) {
	arrived, changed := map[string]bool{}, map[string]bool{}
	for _, text := range rows {
		var row valueRow
		var id int
		noError(t, json.Unmarshal([]byte(text), &row))
		try(fmt.Sscan(unquotedJSON(string(row["id"])), &id)).must(t)
		arrived[v.tried[id]] = true
		for _, of := range v.types {
			normal := of.normal
			if normal == nil {
				normal = normalJSON
			}
			got, want := cmp.Or(string(row[of.column()]), "null"), string(v.rows[id][of.column()])
			if isSent(&of) && normal(got) != normal(want) && !changed[of.name] {
				changed[of.name] = true
				t.Errorf("%s: %s has become %s", of.name, want, got)
			}
		}
	}
	for _, of := range v.types {
		if !arrived[of.name] {
			t.Fatalf("%s: all values are refused", of.name)
		}
	}
	if len(rows)+int(skipped) != len(v.rows) {
		t.Errorf("of %d rows, %d have arrived and %d are skipped", len(v.rows), len(rows), skipped)
	}
}

// send starts a query from a source to a sink, and returns the function that checks its target.
func (w *valueWorld) send(t *testing.T, name string, from valueSource, to valueSink) (check func(*testing.T)) {
	members := `"source":{"topic":"` + from.topic + `"},"on_error":{"topic":"errors"},` +
		`"sink":{` + strings.ReplaceAll(to.members, "TARGET", name) + `}`
	casts := from.isUntyped && to.hasTypes
	if casts {
		members += from.table.casts()
	}
	w.node.MustStart(t, []byte(named(name, members)))
	return func(t *testing.T) {
		var skipped int64
		testenv.Succeeds(t, "the sink has handled all rows", func() error {
			q := try(w.node.Queries().Get(t.Context(), name)).must(t)
			if len(q.Sinks) == 0 || q.Sinks[0].Log != "results" || int(q.Sinks[0].Written+q.Sinks[0].Skipped) < len(from.table.rows) {
				return fmt.Errorf("%s: %+v, %+v", q.Error, q.Rows, q.Sinks)
			}
			skipped = q.Sinks[0].Skipped
			return nil
		})
		from.table.check(t, to.rows(t, name, from.table), skipped, func(of *valueType) bool {
			return !(casts && of.json == "") && (!of.isDetailed() || to.hasTypes)
		})
	}
}

// TestValuesOfOtherSystems is TestValuesArriveOrAreRefused for the sources and sinks that need a node.
func TestValuesOfOtherSystems(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := testenv.Rand(t)
	w := &valueWorld{kafka: startValueNode(t), database: testenv.StartPostgres(t, "wal_level=logical"), lake: t.TempDir(),
		posted: map[string][]string{}}
	receiver := httptest.NewServer(w)
	defer receiver.Close()
	w.hook = receiver.URL
	w.node = startValueNode(t, "--postgres=db="+w.database.Address, "--files=lake="+w.lake,
		"--kafka=prod=kafka://"+w.kafka.kafka, "--kafka-registry=prod="+w.kafka.url,
		"--webhook-allow="+receiver.Listener.Addr().String())
	checks := map[string]func(*testing.T){}
	for _, from := range slices.Concat(w.topicSources(t, r), w.postgresSources(t, r), w.uploads(t, r)) {
		for _, to := range w.sinks() {
			name := from.name + "_to_" + to.name
			if !from.onlyKafka || strings.HasPrefix(to.name, "kafka") {
				checks[name] = w.send(t, name, from, to)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(checks)) {
		t.Run(name, checks[name])
	}
}
