package queries

import (
	"encoding/base64"
	"encoding/csv"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/big"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leat/codecs"
	"leat/codecs/codecstest"
	"leat/codecs/formats"
	"leat/codecs/formatstest"
	"leat/codecs/recordfile"
	"leat/codecs/registry"
	"leat/connectors"
	"leat/connectors/sinks/files"
	"leat/connectors/sinks/webhook"
	"leat/internal/testenv"
	"leat/queries/manage"
	"leat/queries/querytest"
	"leat/queries/querytest/fakebus"
)

// valueType describes values that travel from a source to a sink, as the field "v" of rows that have an "id".
type valueType struct {
	name string
	// The type in each format; "" if it has none. For JSON it is the expression that gives the value a type.
	json, avro, proto string
	edges             []string // values in JSON
	random            func(*rand.Rand) string
	// normal maps the notations that targets have for one value to the same text. It is nil if they all have its JSON.
	normal func(text string) string
	// needsTypes means that the JSON of results cannot hold all values: its times are milliseconds.
	needsTypes bool
}

func jsonString(text string) string { return string(codecs.AppendJSONString(nil, text)) }

func unquotedJSON(text string) string {
	_ = json.Unmarshal([]byte(text), &text) // other values stay as they are
	return text
}

func normalNumber(text string) string {
	if n, ok := new(big.Rat).SetString(unquotedJSON(text)); ok {
		return n.String()
	}
	return text
}

func normalFloat(bits int) func(string) string {
	return func(text string) string {
		f, err := strconv.ParseFloat(unquotedJSON(text), bits)
		return fmt.Sprint(f, err)
	}
}

// normalTime reads text, or a number in any unit from days to nanoseconds. The time has to be from 2001 to 2200.
func normalTime(text string) string {
	if n, err := strconv.ParseInt(unquotedJSON(text), 10, 64); err == nil && n > 0 {
		if n < 1e6 {
			n *= 86400
		}
		for n < 1e18 {
			n *= 1000
		}
		return fmt.Sprint(n)
	}
	var date struct{ Year, Month, Day int }
	if json.Unmarshal([]byte(text), &date) == nil && date.Year > 0 {
		text = fmt.Sprintf("%d-%02d-%02d", date.Year, date.Month, date.Day)
	}
	for _, layout := range []string{time.RFC3339Nano, time.DateOnly} {
		if at, err := time.Parse(layout, unquotedJSON(text)); err == nil {
			return fmt.Sprint(at.UnixNano())
		}
	}
	return text
}

func normalBytes(text string) string {
	if digits, isHex := strings.CutPrefix(unquotedJSON(text), `\x`); isHex {
		data, _ := hex.DecodeString(digits)
		return base64.StdEncoding.EncodeToString(data)
	}
	return unquotedJSON(text)
}

// normalDecimal also reads a confluent.type.Decimal.
func normalDecimal(text string) string {
	var parts struct {
		Value []byte
		Scale int64
	}
	if json.Unmarshal([]byte(text), &parts) != nil || len(parts.Value) == 0 {
		return normalNumber(text)
	}
	n := new(big.Int).SetBytes(parts.Value)
	if parts.Value[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(parts.Value))))
	}
	return normalNumber(fmt.Sprintf("%se-%d", n, parts.Scale))
}

// normalJSON ignores white space and the order of members.
func normalJSON(text string) string {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	var value any
	if err := d.Decode(&value); err != nil {
		return text
	}
	return fmt.Sprintf("%#v", value)
}

func randomLong(r *rand.Rand) string { return fmt.Sprint(int64(r.Uint64()) >> r.IntN(64)) }

func randomTime(unit time.Duration, layout string) func(*rand.Rand) string {
	return func(r *rand.Rand) string {
		return jsonString(time.Unix(1.1e9, r.Int64N(1e18)).UTC().Truncate(unit).Format(layout))
	}
}

func annotated(of, logical string) string {
	return `{"type":"` + of + `","logicalType":"` + logical + `"}`
}

var valueTypes = []valueType{
	{name: "long", json: "int(v)", avro: `"long"`, proto: "int64", random: randomLong, normal: normalNumber,
		edges: []string{"0", "9007199254740993", "9223372036854775807", "-9223372036854775808"}},
	{name: "unsigned", proto: "uint64", edges: []string{"0", "18446744073709551615"}, normal: normalNumber,
		random: func(r *rand.Rand) string { return fmt.Sprint(r.Uint64()) }},
	{name: "double", json: "float(v)", avro: `"double"`, proto: "double", normal: normalFloat(64),
		edges:  []string{"0.1", "5e-324", "1.7976931348623157e308", "1e19"},
		random: func(r *rand.Rand) string { return fmt.Sprint(math.Ldexp(r.NormFloat64(), r.IntN(200)-100)) }},
	{name: "float", avro: `"float"`, proto: "float", edges: []string{"0.1", "3.4028234e38"}, normal: normalFloat(32),
		random: func(r *rand.Rand) string { return fmt.Sprint(r.Float32()) }},
	{name: "not finite", avro: `"double"`, proto: "double", edges: []string{`"NaN"`, `"Infinity"`, `"-Infinity"`},
		normal: normalFloat(64)},
	{name: "boolean", json: "v == true", avro: `"boolean"`, proto: "bool", edges: []string{"true", "false"},
		normal: unquotedJSON},
	{name: "text", json: "string(v)", avro: `"string"`, proto: "string", normal: unquotedJSON,
		edges:  []string{`""`, `"007"`, `"null"`, `"a,\"b\"\n\\"`, `"a\u0000"`, `"=1+1"`, `" é😀 "`},
		random: func(r *rand.Rand) string { return jsonString(string([]rune{'x', r.Int32N(0xd000) + ' '})) }},
	{name: "bytes", avro: `"bytes"`, proto: "bytes", edges: []string{`"/wAB"`, `""`}, normal: normalBytes},
	{name: "decimal", avro: `{"type":"bytes","logicalType":"decimal","precision":38,"scale":12}`, normal: normalDecimal,
		edges:  []string{"0.000000000001", "-99999999999999999999999999.999999999999"},
		random: func(r *rand.Rand) string { return fmt.Sprintf("%s.%012d", randomLong(r), r.Int64N(1e12)) }},
	{name: "milliseconds", avro: annotated("long", "timestamp-millis"), proto: "google.protobuf.Timestamp",
		random: randomTime(time.Millisecond, time.RFC3339Nano), normal: normalTime},
	{name: "microseconds", avro: annotated("long", "timestamp-micros"), proto: "google.protobuf.Timestamp",
		random: randomTime(time.Microsecond, time.RFC3339Nano), normal: normalTime, needsTypes: true},
	{name: "date", avro: annotated("int", "date"), random: randomTime(1, time.DateOnly), normal: normalTime},
	{name: "uuid", avro: annotated("string", "uuid"), edges: []string{`"6f1c0c52-6a0e-4b5e-9a52-0d2f6e1c0a04"`},
		normal: unquotedJSON},
	{name: "enum", avro: `{"type":"enum","name":"E","symbols":["A","B"]}`, proto: "E", edges: []string{`"A"`, `"B"`},
		normal: unquotedJSON},
	{name: "null", json: "int(v)", avro: `["null","long"]`, proto: "optional int64", edges: []string{"null", "0"},
		normal: normalNumber},
	{name: "list", json: "map(v, int(#) ?? 0)", avro: `{"type":"array","items":"long"}`, proto: "repeated int64",
		edges: []string{"[]"}, random: func(r *rand.Rand) string { return "[0," + randomLong(r) + "]" }},
	{name: "map", avro: `{"type":"map","values":"long"}`, proto: "map<string, int64>", edges: []string{"{}"},
		random: func(r *rand.Rand) string { return `{"a b":` + randomLong(r) + `,"":0}` }},
	{name: "record", json: "{n: int(v.n)}", avro: `{"type":"record","name":"P","fields":[{"name":"n","type":"long"}]}`,
		proto: "P", random: func(r *rand.Rand) string { return `{"n":` + randomLong(r) + `}` }},
}

// valueScene has values of one type in the topic "in".
type valueScene struct {
	*managed
	of       *valueType
	values   []string // by id
	registry *formatstest.Registry
	query    string // without a name and a sink
}

type valueStarter func(*testing.T, connectors.Outside) *valueScene

// forEachValueSource runs a test for each type in each format that has it.
func forEachValueSource(t *testing.T, test func(t *testing.T, start valueStarter)) {
	r := testenv.Rand(t)
	for _, of := range valueTypes {
		for _, in := range [][2]string{{"json", of.json}, {"avro", of.avro}, {"protobuf", of.proto}} {
			values := append([]string(nil), of.edges...)
			for i := 0; of.random != nil && i < testenv.Count(4, 40); i++ {
				values = append(values, of.random(r))
			}
			if in[1] == "" {
				continue
			}
			t.Run(of.name+"/"+in[0], func(t *testing.T) {
				test(t, func(t *testing.T, outside connectors.Outside) *valueScene {
					s := &valueScene{of: &of, values: values, registry: formatstest.New(), query: wholeRows}
					s.start(t, in[0], in[1], outside)
					return s
				})
			})
		}
	}
}

func (s *valueScene) start(t *testing.T, format, of string, outside connectors.Outside) {
	switch format {
	case "json":
		s.query += `,"select":{"id":"int(id)","v":"` + of + `"}`
	case "avro":
		s.registry.Put("in-value", "AVRO", avroRecordOf(`{"name":"id","type":"long"},{"name":"v","type":`+of+`}`))
	default:
		s.registry.Put("in-value", "PROTOBUF", `syntax = "proto3"; import "google/protobuf/timestamp.proto"; `+
			`message M { int64 id = 1; `+of+` v = 2; enum E { A = 0; B = 1; } message P { int64 n = 1; } }`)
	}
	var records []string
	for id, value := range s.values {
		record := fmt.Appendf(nil, `{"id":%d,"v":%s}`, id, value)
		if format != "json" {
			codec, err := formats.New(s.registry).Codec(t.Context(), "in-value", registry.Latest, "")
			if err == nil {
				record, err = codec.AppendRecord(nil, record)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		records = append(records, string(record))
	}
	b := querytest.Bus(t, records)
	b.SetTime(time.Now().UnixMilli())
	s.managed = startManager(t, b, "one", func(c *manage.ManagerConfig) {
		c.Formats, c.Sinks, c.Spaces, c.SinkKinds = formats.New(s.registry), b.Sinks(), &fakebus.Spaces{}, outside.SinkKinds()
	})
	t.Cleanup(s.stop)
}

// sendTo creates a query whose sink turns refused rows into dead letters.
func (s *valueScene) sendTo(name, sink string) {
	s.t.Helper()
	spec := named(name, s.query+`,"sink":`+sink+`,"on_error":{"topic":"`+name+`_errors"}`)
	if _, _, _, err := s.Changes.Create(s.t.Context(), []byte(spec)); err != nil {
		s.t.Fatal(err)
	}
}

// check compares the rows of a target with the values. Those that are missing have to count as skipped.
func (s *valueScene) check(name string, rows []string, skipped int64) {
	s.t.Helper()
	normal := s.of.normal
	if normal == nil {
		normal = normalJSON
	}
	for _, row := range rows {
		got := struct {
			ID int
			V  json.RawMessage
		}{V: []byte("null")}
		if err := json.Unmarshal([]byte(row), &got); err != nil {
			s.t.Fatalf("%s: %s: %v", name, row, err)
		}
		if want := s.values[got.ID]; normal(string(got.V)) != normal(want) {
			s.t.Errorf("%s: %s has become %s", name, want, row)
		}
	}
	if len(rows) == 0 || len(rows)+int(skipped) != len(s.values) {
		s.t.Errorf("%s: of %s, %d are skipped, and %s have arrived", name, s.values, skipped, rows)
	}
}

// detailedRows returns the rows of a topic with the times and floats that a RowReader would shorten.
func (s *valueScene) detailedRows(topic string) (rows []string) {
	var values [][]byte
	for _, r := range querytest.Records(s.t, s.bus, topic, 0) {
		values = append(values, []byte(r[len("-="):]))
	}
	f, err := formats.New(s.registry).Source(s.t.Context(), codecs.FormatSpec{Topic: topic, Details: true})
	if err != nil {
		s.t.Fatal(err)
	}
	var into codecs.Columns
	if bad := f.Decoder(codecstest.Paths(s.t, "id", "v")).Decode(values, &into); len(bad) > 0 {
		s.t.Fatal(bad)
	}
	for i := range values {
		v := into.Cols[1].Value(i)
		text := codecs.AppendNamingFloats(nil, v)
		if v.Kind == codecs.Int {
			text = fmt.Append(nil, v.Int()*1e6+v.Detail().Nanos())
		}
		rows = append(rows, fmt.Sprintf(`{"id":%d,"v":%s}`, into.Cols[0].Value(i).Int(), text))
	}
	return rows
}

func (s *valueScene) topicRows(topic string) (rows []string) {
	if s.of.needsTypes {
		return s.detailedRows(topic)
	}
	reader, err := formats.New(s.registry).RowReader(s.t.Context(), topic, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, r := range querytest.Records(s.t, s.bus, topic, 0) {
		row, reason := reader.Row([]byte(r[len("-="):]))
		rows = append(rows, string(row)+reason)
	}
	return rows
}

// csvRows converts the content of a file to rows of JSON.
func (s *valueScene) csvRows(content string) (rows []string) {
	lines, err := csv.NewReader(strings.NewReader(content)).ReadAll()
	if err != nil {
		s.t.Fatal(err)
	}
	for _, cells := range lines[1:] {
		id, _ := strconv.Atoi(cells[0])
		value, want := cells[1], s.values[id]
		switch {
		case want[0] == '"' && value == recordfile.GuardText(unquotedJSON(want)):
			value = want
		case want[0] == '"':
			value = jsonString(value)
		case value == "":
			value = "null"
		}
		rows = append(rows, fmt.Sprintf(`{"id":%d,"v":%s}`, id, value))
	}
	return rows
}

// TestValuesArriveOrAreRefused sends values of each type from each format to each sink that needs no other server.
func TestValuesArriveOrAreRefused(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var posted []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a short body fails the check
		w.Header().Set("Connection", "close")
		mu.Lock()
		defer mu.Unlock()
		posted = append(posted, string(body))
	}))
	defer server.Close()
	allowed, err := webhook.ParseReceivers(server.Listener.Addr().String(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	forEachValueSource(t, func(t *testing.T, start valueStarter) {
		synctest.Test(t, func(t *testing.T) {
			l := newLake(t)
			places, err := files.ParsePlaces("lake="+string(l), nil)
			if err != nil {
				t.Fatal(err)
			}
			s := start(t, connectors.Outside{Files: places, Webhooks: allowed})
			sinks := map[string]string{
				"avro": `{"topic":"avro","format":"avro"}`, "protobuf": `{"topic":"protobuf","format":"protobuf"}`,
				"parquet": `{"files":"lake","every":"1s"}`,
			}
			if !s.of.needsTypes {
				sinks["json"], sinks["kv"] = `{"topic":"json"}`, `{"kv":"ns","key":"id"}`
				sinks["webhook"] = `{"webhook":"` + server.URL + `","batch":1}`
				sinks["ndjson"] = `{"files":"lake","every":"1s","format":"ndjson"}`
				sinks["csv"] = `{"files":"lake","every":"1s","format":"csv"}`
			}
			for name, sink := range sinks {
				s.sendTo(name, sink)
			}
			time.Sleep(5 * time.Second)
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			rows := map[string][]string{"webhook": posted}
			posted = nil
			for _, row := range s.bus.Namespace("ns") {
				rows["kv"] = append(rows["kv"], row)
			}
			for _, file := range l.rows(t) {
				name, _, _ := strings.Cut(file, "/")
				_, content, _ := strings.Cut(file, " ")
				if name == "csv" {
					rows[name] = append(rows[name], s.csvRows(content)...)
				} else {
					rows[name] = append(rows[name], strings.Split(strings.TrimSuffix(content, "\n"), "\n")...)
				}
			}
			for name, sink := range sinks {
				if strings.HasPrefix(sink, `{"topic"`) {
					rows[name] = s.topicRows(name)
				}
				s.check(name, rows[name], s.status(name).Sinks[0].Skipped)
			}
		})
	})
}
