package avrocodec

import (
	"encoding/hex"
	"strings"
	"testing"
)

// encoded returns a row in hexadecimal, or the error.
func encoded(e *Encoder, row string) string {
	record, err := e.AppendJSON(nil, []byte(row))
	if err != nil {
		return err.Error()
	}
	return hex.EncodeToString(record)
}

func TestEncodeChangesNoValue(t *testing.T) {
	t.Parallel()
	recordOf := func(name, of string) string {
		return `{"type":"record","name":"` + name + `","fields":[{"name":"v","type":` + of + `}]}`
	}
	const (
		decimal = `{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}`
		micros  = `{"type":"long","logicalType":"time-micros"}`
		millis  = `{"type":"int","logicalType":"time-millis"}`
		texts   = `{"type":"map","values":"string"}`
		mixed   = `{"type":"record","name":"M","fields":[{"name":"b","type":"bytes"},{"name":"t","type":` + micros +
			`},{"name":"u","type":["null","int"]},{"name":"w","type":["null","int"]}]}`
	)
	for _, c := range []struct{ schema, row, want string }{
		{`"long"`, `123456789012345678.0`, "9ccd87e3f4d2cdb603"},
		{`"long"`, `1.23456789012345678e17`, "9ccd87e3f4d2cdb603"},
		{`"long"`, `1.00000000000000000001`, "is not a 64-bit integer"},
		{`"long"`, `1e-400`, "is not a 64-bit integer"},
		{`"long"`, `-9223372036854775809.0`, "is not a 64-bit integer"},
		{`["float","double"]`, `123456789`, "0200000054346f9d41"},
		{`["float","double"]`, `3`, "0000004040"},
		{`["float","double"]`, `9007199254740993`, "020000000000004043"},
		{`["double",` + decimal + `]`, `9007199254740993`, "02100c80000000000064"},
		{`["double","long"]`, `9007199254740993.0`, "028280808080808020"},
		{`[` + millis + `,` + micros + `]`, `"00:00:00.000001"`, "0202"},
		{`[` + recordOf("A", `"double"`) + `,` + recordOf("B", `"string"`) + `]`, `{"v":"on"}`, "02046f6e"},
		{`[` + recordOf("A", `"float"`) + `,` + recordOf("B", `"long"`) + `]`, `{"v":123456789}`, "02aab4de75"},
		{`[` + recordOf("A", `"int"`) + `,` + texts + `]`, `{"v":"a"}`, "02020276026100"},
		{`[` + recordOf("A", `"int"`) + `,` + recordOf("B", `"long"`) + `]`, `{"v":true}`, `field "v": bool where`},
		{`["null",` + decimal + `]`, `{"bytes":"2"}`, "020232"},
		{`["null","bytes"]`, `{"bytes":"ping\u00ff"}`, "020a70696e67ff"},
		{`["null","bytes"]`, `{"bytes":"\u0100"}`, "above U+00FF"},
		{`["null",` + micros + `]`, `{"long":45000000}`, "028095f52a"},
		{`["null",{"type":"int","logicalType":"date"}]`, `{"int":2}`, "0204"},
		{`["null",` + texts + `]`, `{"map":{"a":"b"}}`, "02020261026200"},
		{`["string",` + texts + `]`, `{"string":"a"}`, "ambiguous"},
		{mixed, `{"b":"ping","t":1,"u":null,"w":{"int":1}}`, "0870696e6702000202"},
		{mixed, `{"b":"?","t":1,"u":null,"w":{"int":1}}`, "023f02000202"},
		{mixed, `{"b":"ping","t":1,"u":null,"w":1}`, "06a629e0d00f000202"},
		{mixed, `{"b":"ping","t":1,"u":1,"w":{"int":1}}`, "only some unions name their branch"},
		{mixed, `{"b":"?","t":1,"u":null,"w":null}`, "not base64"},
	} {
		got := encoded(NewEncoder(parse(t, c.schema)), c.row)
		if isError := strings.Contains(got, " "); got != c.want && !(isError && strings.Contains(got, c.want)) {
			t.Errorf("%s as %s: %s, want %s", c.row, c.schema, got, c.want)
		}
	}
	e := NewEncoder(parse(t, mixed))
	e.PreferPlain()
	if got := encoded(e, `{"b":"ping","t":1,"u":1,"w":{"int":1}}`); got != "06a629e0d00f02020202" {
		t.Errorf("a tag changes the other values of a query's row: %s", got)
	}
}

// TestEncodeNestedUnions: the first branch of each level fails only after the levels below it.
func TestEncodeNestedUnions(t *testing.T) {
	t.Parallel()
	const depth = 200
	e := NewEncoder(parse(t, `{"type":"record","name":"A","fields":[{"name":"next","type":["null","A",
		{"type":"record","name":"B","fields":[{"name":"next","type":["null","A","B"]},{"name":"v","type":"boolean"}]}]},
		{"name":"v","type":"int"}]}`))
	row := func(last string) string {
		return strings.Repeat(`{"next":`, depth+1) + last + strings.Repeat(`,"v":true}`, depth) + `,"v":0}`
	}
	if got := encoded(e, row("null")); got != strings.Repeat("04", depth)+"00"+strings.Repeat("01", depth)+"00" {
		t.Error(got)
	}
	if got := encoded(e, row("7")); strings.Count(got, "next") != depth+1 {
		t.Error(got)
	}
}
