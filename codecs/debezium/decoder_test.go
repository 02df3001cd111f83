package debezium_test

import (
	"testing"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/jsoncodec"
)

// TestDecode: a record that is no change which can be followed is refused with the reason, and the others keep their
// rows. MongoDB's rows are texts.
func TestDecode(t *testing.T) {
	t.Parallel()
	path := codecs.NewPath(codecs.Step{Member: "id"})
	before := codecs.NewPath(debezium.Before, codecs.Step{Member: "id"})
	decoder := debezium.New([]codecs.Path{path, before, debezium.Op}, debezium.Options{},
		func(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) { return jsoncodec.New(paths), nil })
	records := []struct{ record, id, before, reason string }{
		{`{"before":null,"after":"{\"id\":1}","op":"c"}`, "1", "null", ""},
		{`{"before":null,"after":"{\"id\":","op":"c"}`, "null", "null", "not valid JSON at offset 6: the text ends where a value is expected"},
		{`{"before":{"id":2},"after":{"id":3},"op":"u"}`, "3", "2", ""},
		{`{"before":{"id":2},"after":null,"op":"u"}`, "null", "null", `the change has no row in "after"`},
		{`{"op":"t","ts_ms":1}`, "null", "null", ""},
		{`{"id":5}`, "null", "null", `not a Debezium change event, because it has no field "op": for flattened rows set ` +
			`"envelope" to "connect", and for plain rows remove "envelope"`},
		{`{"payload":{"before":{"id":6},"after":null,"op":"d"}}`, "null", "6", ""},
		{`{"op":`, "null", "null", "not valid JSON at offset 6: the text ends where a value is expected"},
	}
	var values [][]byte
	for _, r := range records {
		values = append(values, []byte(r.record))
	}
	var columns codecs.Columns
	bad := decoder.Decode(values, &columns)
	for row, r := range records {
		reason := ""
		if len(bad) > 0 && bad[0].Row == row {
			reason, bad = bad[0].Reason, bad[1:]
		}
		id, old := columns.Cols[0].Value(row), columns.Cols[1].Value(row)
		if got := string(codecs.AppendJSON(nil, id)); got != r.id || reason != r.reason {
			t.Errorf("%s: id %s, %q", r.record, got, reason)
		}
		if got := string(codecs.AppendJSON(nil, old)); got != r.before {
			t.Errorf("%s: id %s before", r.record, got)
		}
	}
}

// TestDecimals: Connect writes decimals in base64, and the place of the point in the schema.
func TestDecimals(t *testing.T) {
	t.Parallel()
	column := func(name, of, parameters string) string {
		return `{"type":"bytes","optional":true,"name":"` + of + `","version":1,` + parameters + `"field":"` + name + `"}`
	}
	schema := func(scale string) string {
		row := column("d", "org.apache.kafka.connect.data.Decimal", `"parameters":{"scale":"`+scale+`","connect.decimal.precision":"9"},`) +
			"," + column("v", "io.debezium.data.VariableScaleDecimal", "") + `,{"type":"string","field":"s"}`
		return `"schema":{"type":"struct","fields":[{"type":"struct","fields":[` + row + `],"field":"after"}]}`
	}
	decoder := debezium.New([]codecs.Path{codecs.NewPath(), codecs.NewPath(codecs.Step{Member: "d"})}, debezium.Options{},
		func(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) { return jsoncodec.New(paths), nil })
	for _, c := range []struct{ schema, row, want string }{
		{schema("2"), `{"d":"AfQ=","v":{"scale":1,"value":"ew=="},"s":"AfQ="}`, `{"d":5.00,"v":12.3,"s":"AfQ="}`},
		{schema("2"), `{"s":"AfQ=", "d":"/w=="}`, `{"s":"AfQ=","d":-0.01}`},
		{schema("0"), `{"d":"AP//////////","v":null}`, `{"d":18446744073709551615,"v":null}`},
		{`"schema":null`, `{"d":"AfQ="}`, `{"d":"AfQ="}`},
		{schema("2"), `{"d":null,"v":7}`, `{"d":null,"v":7}`},
	} {
		record := `{` + c.schema + `,"payload":{"before":null,"after":` + c.row + `,"op":"c"}}`
		var columns codecs.Columns
		bad := decoder.Decode([][]byte{[]byte(record)}, &columns)
		if got := string(codecs.AppendJSON(nil, columns.Cols[0].Value(0))); got != c.want || len(bad) > 0 {
			t.Errorf("%s with %s: %s, %v", c.row, c.schema, got, bad)
		}
		if d := columns.Cols[1].Value(0); c.schema != `"schema":null` && d.Kind != codecs.Decimal && d.Kind != codecs.Null {
			t.Errorf("%s with %s: d is %+v", c.row, c.schema, d)
		}
	}
}
