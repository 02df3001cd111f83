package debezium_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"leat/codecs"
	"leat/codecs/debezium"
	"leat/codecs/jsoncodec"
)

// named returns the members of a schema with a name. A name that begins with a capital letter is one of Kafka Connect.
func named(kind, name string) string {
	if name[0] < 'a' {
		return fmt.Sprintf(`"type":%q,"name":"org.apache.kafka.connect.data.%s"`, kind, name)
	}
	return fmt.Sprintf(`"type":%q,"name":"io.debezium.%s"`, kind, name)
}

var (
	date      = named("int32", "time.Date")
	micros    = named("int64", "time.MicroTimestamp")
	millis    = named("int64", "time.Timestamp")
	zoned     = named("string", "time.ZonedTimestamp")
	microTime = named("int64", "time.MicroTime")
	interval  = named("int64", "time.MicroDuration")
	cents     = named("bytes", "Decimal") + `,"parameters":{"scale":"2"}`
	numeric   = named("struct", "data.VariableScaleDecimal")
	document  = named("string", "data.Json")
	geometry  = named("struct", "data.geometry.Geometry")
)

func bitsOf(length int) string {
	return named("bytes", "data.Bits") + fmt.Sprintf(`,"parameters":{"length":"%d"}`, length)
}

func arrayOf(items string) string { return `"type":"array","items":{` + items + `}` }

const placeholder = `"__debezium_unavailable_value"`

// conversions has a schema, a value as it is sent, and what it becomes; "" = the same.
var conversions = []struct{ schema, sent, want string }{
	{date, `19787`, `"2024-03-05"`},
	{date, `-1`, `"1969-12-31"`},
	{date, `-735160`, `"0044-03-15 BC"`},
	{date, `2932897`, `"10000-01-01"`},
	{date, `-2147472692`, `"infinity"`},
	{date, `-622191234`, `"infinity"`},
	{date, `2146033979`, `"infinity"`},
	{date, `-2147472691`, `"-infinity"`},
	{date, `-625821272`, `"-infinity"`},
	{date + `,"default":5`, `null`, ``},
	{date, `"soon"`, ``},
	{named("int32", "Date"), `19787`, `"2024-03-05"`},
	{named("string", "time.IsoDate"), `"2024-03-05Z"`, `"2024-03-05"`},

	{micros, `1709647620123456`, `"2024-03-05T14:07:00.123456"`},
	{micros, `1709647620000000`, `"2024-03-05T14:07:00.000000"`},
	{micros, `-1`, `"1969-12-31T23:59:59.999999"`},
	{micros, `-63517780799876544`, `"0044-03-15T12:00:00.123456 BC"`},
	{micros, `9223372036825200000`, `"infinity"`},
	{micros, `-9223372036832400000`, `"-infinity"`},
	{micros, `-9223372036854775808`, `"-infinity"`},
	{millis, `1709647620120`, `"2024-03-05T14:07:00.120"`},
	{millis, `9223372036825200`, `"infinity"`},
	{millis, `-9223372036832400000`, `"-infinity"`},
	{named("int64", "Timestamp"), `1709647620120`, `"2024-03-05T14:07:00.120"`},
	{named("int64", "time.NanoTimestamp"), `1709647620000000001`, `"2024-03-05T14:07:00.000000001"`},
	{named("string", "time.IsoTimestamp"), `"2024-03-05T14:07:00.12Z"`, `"2024-03-05T14:07:00.120000"`},
	{zoned, `"2024-03-05T14:07:00Z"`, `"2024-03-05T14:07:00.000000Z"`},
	{zoned, `"2024-03-05T14:07:00.1234567+05:30"`, `"2024-03-05T08:37:00.123456700Z"`},
	{zoned, `"-0043-03-15T12:00:00.000000Z"`, `"0044-03-15T12:00:00.000000Z BC"`},
	{zoned, `"+10000-01-01T00:00:00.000000Z"`, `"10000-01-01T00:00:00.000000Z"`},
	{zoned, `"-infinity"`, ``},

	{microTime, `50820000001`, `"14:07:00.000001"`},
	{microTime, `86400000000`, `"24:00:00.000000"`},
	{microTime, `-3020399000000`, `"-838:59:59.000000"`},
	{named("int32", "time.Time"), `50820250`, `"14:07:00.250"`},
	{named("int32", "Time"), `0`, `"00:00:00.000"`},
	{named("int64", "time.NanoTime"), `1`, `"00:00:00.000000001"`},
	{named("string", "time.IsoTime"), `"14:07:00Z"`, `"14:07:00.000000"`},
	{named("string", "time.ZonedTime"), `"14:07:00.25Z"`, ``},
	{named("int32", "time.Year"), `2024`, ``},
	{interval, `93784000005`, `"PT26H3M4.000005S"`},
	{interval, `-500000`, `"PT-0H-0M-0.500000S"`},
	{named("string", "time.Interval"), `"P1Y2M3DT4H5M6.78S"`, ``},

	{cents, `"AfQ="`, `5.00`},
	{cents, `"/w=="`, `-0.01`},
	{cents, `12345678901234567890.10`, ``},
	{named("bytes", "Decimal") + `,"parameters":{"scale":"-2"}`, `"BQ=="`, `500`},
	{named("bytes", "Decimal") + `,"parameters":{"scale":"0"}`, `"AP//////////"`, `18446744073709551615`},
	{numeric, `{"scale":1,"value":"ew=="}`, `12.3`},
	{numeric, `{"scale":99999,"value":"ew=="}`, ``},
	{`"type":"double"`, `"NaN"`, ``},

	{document, `"{\"a\": [1.10, \"\\u00e9\"]}"`, `{"a":[1.10,"\u00e9"]}`},
	{document, `"\"text\""`, `"text"`},
	{document, `" 5 "`, `5`},
	{document, `"{} {}"`, ``},
	{document, `""`, ``},
	{document, `"[1e400]"`, ``},
	{document, `"\"\\ud800\""`, ``},
	{bitsOf(10), `"BQI="`, `"1000000101"`},
	{bitsOf(4), `""`, `"0000"`},
	{bitsOf(1<<31 - 1), `"BQ=="`, `"101"`},
	{`"type":"bytes"`, `"AfQ="`, ``},
	{named("string", "data.EnumSet"), `"a,b"`, ``},
	{named("struct", "data.geometry.Point"), `{"x":1.5,"y":-2.0,"wkb":"AQ==","srid":null}`, `"(1.5,-2)"`},
	{geometry, `{"wkb":"AQEAAAAAAAAAAADwPwAAAAAAAABA","srid":4326}`, `"0101000020E6100000000000000000F03F0000000000000040"`},
	{geometry, `{"wkb":"AQEAAAAAAAAAAADwPwAAAAAAAABA","srid":null}`, `"0101000000000000000000F03F0000000000000040"`},

	{arrayOf(date), `[19787,null]`, `["2024-03-05",null]`},
	{arrayOf(cents), `["AfQ="]`, `[5.00]`},
	{arrayOf(document), `["{\"a\":1}"]`, `[{"a":1}]`},
	{`"type":"struct","fields":[{"field":"on",` + date + `}]`, `{"on":1,"other":1}`, `{"on":"1970-01-02","other":1}`},
	{`"type":"map","keys":{"type":"string"},"values":{` + date + `}`, `{"a":1}`, `{"a":"1970-01-02"}`},

	{document, placeholder, ``},
	{arrayOf(document), `[` + placeholder + `]`, ``},
	{arrayOf(date), `[95,95,100,101,98,101,122,105,117,109,95,117,110,97]`, ``},
	{bitsOf(8), `"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="`, ``},
}

// decodeTyped returns the JSON of the values at the paths of a record, separated by spaces.
func decodeTyped(t testing.TB, options debezium.Options, record string, paths ...codecs.Path) string {
	t.Helper()
	d := debezium.New(paths, options,
		func(paths []codecs.Path) (codecs.Decoder, codecs.FramedDecoder) { return jsoncodec.New(paths), nil })
	var columns codecs.Columns
	if bad := d.Decode([][]byte{[]byte(record)}, &columns); len(bad) > 0 {
		return bad[0].Reason
	}
	var texts []string
	for k := range paths {
		texts = append(texts, string(codecs.AppendJSON(nil, columns.Cols[k].Value(0))))
	}
	return strings.Join(texts, " ")
}

// TestConversions: each type is converted alike after and before a change, and in a flattened row.
func TestConversions(t *testing.T) {
	t.Parallel()
	v := codecs.Step{Member: "v"}
	for _, c := range conversions {
		want := c.want
		if want == "" {
			want = c.sent
		}
		row := `"type":"struct","fields":[{"field":"v",` + c.schema + `}]`
		change := fmt.Sprintf(`{"schema":{"type":"struct","fields":[{"field":"after",%s}]},`+
			`"payload":{"op":"u","before":{"v":%s},"after":{"v":%[2]s}}}`, row, c.sent)
		got := decodeTyped(t, debezium.Options{}, change,
			codecs.NewPath(v), codecs.NewPath(debezium.Before, v), codecs.NewPath(), codecs.NewPath(v, debezium.AsSent))
		if all := fmt.Sprintf(`%s %[1]s {"v":%[1]s} %s`, want, c.sent); got != all {
			t.Errorf("%s: got %s, want %s", c.schema, got, all)
		}
		if strings.Contains(c.schema, "data.Timestamp") { // an instant for other connectors than Debezium
			want = strings.TrimSuffix(want, `"`) + `Z"`
		}
		flat := fmt.Sprintf(`{"schema":{%s},"payload":{"v":%s}}`, row, c.sent)
		if got := decodeTyped(t, debezium.Options{Flat: true}, flat, codecs.NewPath(v)); got != want {
			t.Errorf("%s, flattened: got %s, want %s", c.schema, got, want)
		}
	}
}

// TestSentNumbers: the text of a time tells the number that it was made from.
func TestSentNumbers(t *testing.T) {
	t.Parallel()
	for _, c := range conversions {
		sent, isNumber := codecs.ParseNumber(c.sent)
		if !isNumber || !strings.HasPrefix(c.want, `"`) || strings.Contains(c.want, "infinity") {
			continue
		}
		if got, ok := debezium.ParseTime(strings.Trim(c.want, `"`)); !ok || got.Sent() != sent.Int() {
			t.Errorf("%s: got %d, %t, want %s", c.want, got.Sent(), ok, c.sent)
		}
	}
	for _, text := range []string{"", "2024", "2024-02-30", "2024-03-05 14:07:00.000", "2024-03-05T14:07:00Z", "14:07", "PT1H"} {
		if _, ok := debezium.ParseTime(text); ok {
			t.Errorf("%q is taken for a converted time", text)
		}
	}
}

func TestCompareTimes(t *testing.T) {
	t.Parallel()
	india := time.FixedZone("", 19800)
	for _, c := range []struct{ a, b, want string }{
		{"2024-03-05T14:07:00.000000", "2024-03-05 14:07", "0"},
		{"2024-03-05T14:07:00.000001Z", "2024-03-05T14:07:00Z", "1"},
		{"2024-03-05T14:07:00.000000Z", "2024-03-05T15:07:00+01:00", "0"},
		{"2024-03-05T14:07:00.000", "2024-03-05T08:37:00Z", "0"},
		{"2024-03-05", "2024-03-05T00:00:00.000000", "0"},
		{"0044-03-15 BC", "0001-01-01", "-1"},
		{"10000-01-01", "9999-12-31", "1"},
		{"infinity", "10000-01-01", "1"},
		{"-01:00:00.000000", "-00:30", "-1"},
		{"100:00:00.000000", "99:00", "1"},
		{"PT10H0M0.000000S", "PT9H30M", "1"},
		{"2024-03-05", "14:07", "as text"},
		{"2024-03-05", "2024-03", "as text"},
		{"2024-03-05 14:07", "2024-03-05T14:07", "as text"},
	} {
		got := "as text"
		if order, ok := debezium.CompareTimes(c.a, c.b, india); ok {
			got = fmt.Sprint(order)
		}
		if got != c.want {
			t.Errorf("%s and %s: got %s, want %s", c.a, c.b, got, c.want)
		}
	}
}

func TestExtendedJSON(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ sent, kept, want string }{
		{`{"$oid": "a1"}`, "", `"a1"`},
		{`{"$date": 1709647620120}`, "", `"2024-03-05T14:07:00.120Z"`},
		{`{"$date": {"$numberLong": "-1"}}`, "", `"1969-12-31T23:59:59.999Z"`},
		{`{"$date": "2024-03-05T14:07:00Z"}`, "", `"2024-03-05T14:07:00.000Z"`},
		{`[{"n": {"$numberLong": "9007199254740993"}}, {"$numberInt": "5"}]`, "", `[{"n":9007199254740993},5]`},
		{`[{"$numberDecimal": "1.10"},{"$numberDecimal": "1E+3"},{"$numberDecimal": "NaN"}]`, "", `[1.10,1000,"NaN"]`},
		{`[NaN,-Infinity,Infinity,-1,"NaN","\" NaN"]`, "", `["NaN","-Infinity","Infinity",-1,"NaN","\" NaN"]`},
		{`[{"$numberDouble": "1.5"},{"$numberDouble": "-Infinity"}]`, "", `[1.5,"-Infinity"]`},
		{`{"$binary": "AfQ=", "$type": "00"}`, "", `"AfQ="`},
		{`{"$binary": {"base64": "AAECAwQFBgcICQoLDA0ODw==", "subType": "04"}}`, "", `"00010203-0405-0607-0809-0a0b0c0d0e0f"`},
		{`{"$undefined": true}`, "", `null`},
		{`{"$ref": "c", "$id": {"$oid": "a1"}}`, "", `{"$ref":"c","$id":"a1"}`},
		{`{"$timestamp": {"t": 1, "i": 2}}`, "", `{"$timestamp":{"t":1,"i":2}}`},
		{`{"$oid": "a1", "more": 1}`, "", `{"$oid":"a1","more":1}`},
		{`[{"$oid": "a1"},{"$numberLong": "1"}]`, `_id["$oid"]`, `[{"$oid":"a1"},1]`},
	} {
		change := fmt.Sprintf(`{"op":"c","after":%q}`, `{"v":`+c.sent+`}`)
		got := decodeTyped(t, debezium.Options{Kept: debezium.WrappersIn(c.kept)}, change, codecs.NewPath(codecs.Step{Member: "v"}))
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.sent, got, c.want)
		}
	}
}

// TestGrowthOfRows: a schema cannot make a row grow without bounds.
func TestGrowthOfRows(t *testing.T) {
	t.Parallel()
	row := `{"schema":{"type":"struct","fields":[{"field":"v",` + arrayOf(bitsOf(4096)) + `}]},"payload":{"v":[` +
		strings.Repeat(`"",`, 2000) + `""]}}`
	got := decodeTyped(t, debezium.Options{Flat: true}, row, codecs.NewPath())
	if len(got) > 1<<20 || jsoncodec.Valid([]byte(got)) != nil {
		t.Errorf("a row of %d bytes becomes one of %d", len(row), len(got))
	}
}

// FuzzConvert: whatever the schema and the value, a valid change has a valid row.
func FuzzConvert(f *testing.F) {
	for _, c := range conversions {
		f.Add(c.schema, c.sent)
	}
	f.Add(date, `{"$date":{"$numberLong":5},"$binary":{}}`)
	f.Fuzz(func(t *testing.T, schema, value string) {
		debezium.CompareTimes(value, "2024-03-05", time.UTC)
		row := `{"v":` + value + `}`
		if jsoncodec.Valid([]byte(row)) != nil {
			return
		}
		flat := `{"schema":{"type":"struct","fields":[{"field":"v",` + schema + `}]},"payload":` + row + `}`
		document := `{"op":"c","after":` + string(codecs.AppendJSONString(nil, row)) + `}`
		for record, options := range map[string]debezium.Options{flat: {Flat: true}, document: {}} {
			got := decodeTyped(t, options, record, codecs.NewPath())
			if jsoncodec.Valid([]byte(record)) == nil && jsoncodec.Valid([]byte(got)) != nil {
				t.Errorf("%s becomes %s", record, got)
			}
		}
	})
}
