package sqltable

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"leat/codecs"
	"leat/queries/sql/sqlstate"
)

// tableOf returns a declared table whose columns a, b and so on have some types.
func tableOf(t testing.TB, types ...string) *Definition {
	d := &Definition{Name: "t", Kind: Declared, Topic: "t"}
	for i, text := range types {
		c := Column{Name: string(rune('a' + i))}
		text, c.NotNull = strings.CutSuffix(text, " not null")
		if err := c.Type.UnmarshalText([]byte(text)); err != nil {
			t.Fatal(err)
		}
		d.Columns = append(d.Columns, c)
	}
	return d
}

func recordsOf(values ...string) (records [][]byte) {
	for _, v := range values {
		records = append(records, []byte(`{"a":`+v+`}`))
	}
	return records
}

// decoded returns the JSON or the SQLSTATE for each of some values of column a, which are separated by "|".
func decoded(d *Definition, values string) string {
	var cells codecs.Columns
	bad := d.Decoder([]codecs.Path{codecs.MemberPath("a")}).Decode(recordsOf(strings.Split(values, "|")...), &cells)
	got := make([]string, cells.Rows)
	for row := range got {
		got[row] = string(codecs.AppendJSON(nil, cells.Cols[0].Value(row)))
	}
	for _, e := range bad {
		got[e.Row] = "undecoded"
		if sqlstate.FromReason(e.Reason) != nil {
			got[e.Row] = sqlstate.FromReason(e.Reason).Code
		}
	}
	return strings.Join(got, "|")
}

func TestConversions(t *testing.T) {
	const nine = `"2026-01-05T09:00:00.000000Z"`
	for _, c := range []struct{ of, options, values, want string }{
		{"smallint", "", `32767|-32768|32768|-32769|"12"|2.0|1e2|1.5|true|null`,
			`32767|-32768|22003|22003|12|2|100|22P02|22P02|null`},
		{"bigint not null", "", `null|{|1|9223372036854775808`, `23502|undecoded|1|22003`},
		{"float8", "", `1|1.50|"2.5"|[]`, `1|1.5|2.5|22P02`},
		{"numeric(4,2)", "", `1|1.005|1e1|100|"0.1"`, `1.00|1.01|10.00|22003|0.10`},
		{"numeric", "", `1.50|0.12345678901234567890123`, `1.50|0.12345678901234567890123`},
		{"boolean", "", `true|"f"|1|2`, `true|false|true|22P02`},
		{"character(3)", "", `"a"|12|"abcd"`, `"a  "|"12 "|22001`},
		{"bytea", "", `"AP8="|"\\x00ff"|"?"`, `"AP8="|"AP8="|22P02`},
		{"date", "", `"2026-01-05"|"2026-02-30"|86400000|20000`, `"2026-01-05"|22008|"1970-01-02"|22P02`},
		{"timestamptz", "", nine + `|"2026-01-05 10:00+01"|1767603600000|"2026-01-05T08:59:59.9999999Z"|1767603600.5|1e18`,
			strings.Repeat(nine+"|", 4) + "22P02|22P02"},
		{"timestamp(0)", "", `"2026-01-05 09:00+01"|"2026-01-05T08:59:59.6Z"`, nine + "|" + nine},
		{"timestamptz", `"time_zone":"+02:00"`, `"2026-01-05 11:00"|"2026-01-05 09:00Z"`, nine + "|" + nine},
		{"timestamptz", `"event_time":"a"`, `1767603600000`, `1767603600000`},
		{"timestamptz", `"event_time":"a","event_time_unit":"s"`, `1767603600|0.25`, nine + `|"1970-01-01T00:00:00.250000Z"`},
		{"interval", "", `"1 day"|1500`, `"P1D"|"PT1.5S"`},
		{"int[]", "", `[1, "2",null]|"{3}"|[]|[[1]]|[[1],2]|1`, `[1,2,null]|[3]|[]|[[1]]|22P02|22P02`},
		{"numeric[]", "", `[ 1.50 , 12345678901234567890.1 ]`, `[1.50,12345678901234567890.1]`},
		{"float8[]", "", `["NaN",1.0]`, `["NaN",1]`},
	} {
		d := tableOf(t, c.of)
		if err := json.Unmarshal([]byte("{"+c.options+"}"), &d.Options); err != nil {
			t.Fatal(err)
		}
		if got := decoded(d, c.values); got != c.want {
			t.Errorf("%s %s: %s gives\n%s, want\n%s", c.of, c.options, c.values, got, c.want)
		}
	}
}

// TestInference: each sample fits its own type, and a later value of another type is refused instead of converted.
func TestInference(t *testing.T) {
	for _, c := range []struct{ sample, want, misfit string }{
		{`1|null`, "bigint", `1.5`}, {`1`, "bigint", `"1"`}, {`1|0.5`, "double precision", `"1"`},
		{`0.5|18446744073709551615`, "numeric", `true`}, {`false`, "boolean", `0`}, {`"2026-01-05"|"x"`, "text", `1`},
		{`"2026-01-05"`, "date", `"2026-01-05 09:00"`},
		{`"2026-01-05"|"2026-01-05 09:00"`, "timestamp without time zone", `"2026-01-05 09:00+01"`},
		{`"2026-01-05T09:00:00Z"`, "timestamp with time zone", `1`},
		{`1|"1"`, "jsonb", ""}, {`null`, "jsonb", ""}, {`[1]`, "jsonb", ""},
	} {
		d := &Definition{Kind: Topic, Sampled: true}
		d.Infer(recordsOf(strings.Split(c.sample, "|")...))
		if got := d.Columns[0].Type.String(); got != c.want || strings.Contains(decoded(d, c.sample), "22P02") {
			t.Errorf("%s has the type %s and gives %s, want %s", c.sample, got, decoded(d, c.sample), c.want)
		}
		if got := decoded(d, c.misfit); c.misfit != "" && got != "22P02" {
			t.Errorf("%s as %s gives %s", c.misfit, c.want, got)
		}
	}
}

// TestRecordKeys: equal rows get the same key, and no key is empty or can be read as another one.
func TestRecordKeys(t *testing.T) {
	for _, c := range []struct{ of, values, want string }{
		{"text", `ada||[1]`, `ada|""|"[1]"`}, {"numeric", `1.50|1.5|2.0`, `1.5|1.5|2`}, {"float8", `-0|0`, `0|0`},
	} {
		d := tableOf(t, c.of)
		d.Key = []string{"a"}
		var keys []string
		for text := range strings.SplitSeq(c.values, "|") {
			v, _ := d.Columns[0].Type.Parse(text)
			keys = append(keys, string(d.RecordKey([]codecs.Value{v})))
		}
		if got := strings.Join(keys, "|"); got != c.want {
			t.Errorf("%s as %s gives %s, want %s", c.values, c.of, got, c.want)
		}
	}
	d := tableOf(t, "int", "text", "int")
	d.Key = []string{"b", "a"}
	key, value, err := d.Record([]codecs.Value{codecs.IntValue(1), codecs.StringValue("x"), {}})
	if got := fmt.Sprintf("%s %s %v", key, value, err); got != `["x",1] {"a":1,"b":"x","c":null} <nil>` {
		t.Errorf("the record is %s", got)
	}
	if _, _, err := d.Record(make([]codecs.Value, 3)); err == nil || sqlstate.As(err).Code != sqlstate.NotNullViolation {
		t.Errorf("a null key gives %v", err)
	}
}

// TestNotationsOfTimes: a declared column reads what Postgres does, and what the event time of a spec does.
func TestNotationsOfTimes(t *testing.T) {
	const inBerlin, seconds = `"time_zone":"Europe/Berlin"`, `"event_time":"a","event_time_unit":"s"`
	for _, c := range []struct{ of, options, values, want string }{
		{"timestamptz", "", `"20/Dec/2026:06:30:00 +0100"|"[20/Dec/2026:05:30:00 +0000]"|"20/Dec/2026:05:30:00"|` +
			`"2026-12-20:05:30:00"|"2026/12/20 05:30:00"|"Sun Dec 20 05:30:00 2026"|"Sun, 20 Dec 2026 00:30:00 EST"|` +
			`"Sun Dec 20 2026 06:30:00 GMT+0100 (CET)"|"2026-12-20 06:30:00 +0100 CET m=+0.5"|"2026-12-20-05.30.00"|` +
			`"2026-12-20T06:30:00+01:00[Europe/Berlin]"|"/Date(1797744600000+0100)/"|"12/20/2026 5:30 AM"|` +
			`"Sun Dec 20 2026 06:30:00 GMT+0100"`,
			`"2026-12-20T05:30:00.000000Z"`},
		{"timestamptz", "", `"2026-12-20 05:30:00,123456"|"20/Dec/2026:06:30:00.123456 +0100"`,
			`"2026-12-20T05:30:00.123456Z"`},
		{"timestamptz", inBerlin, `"2026/12/20 06:30:00"|"20/Dec/2026:06:30:00"|"20/Dec/2026:05:30:00 +0000"|` +
			`"2026-12-20-06.30.00"`, `"2026-12-20T05:30:00.000000Z"`},
		{"timestamp", inBerlin, `"20/Dec/2026:06:30:00 +0500"|"2026-12-20 06:30:00 +0500 PKT m=+1"`,
			`"2026-12-20T06:30:00.000000Z"`},
		{"date", "", `"20/Dec/2026:23:30:00 -0500"|20261220|"20261220"`, `"2026-12-20"`},
		{"timestamptz", seconds, `"1767600101"|"1767600101.0"|1767600101`, `"2026-01-05T08:01:41.000000Z"`},
		{"timestamptz", `"event_time":"a"`, `"1767600101250"`, `"2026-01-05T08:01:41.250000Z"`},
		{"timestamptz", "", `"12"|"soon"|"20/Dez/2026:06:30:00"`, "22007"},
	} {
		d := tableOf(t, c.of)
		if err := json.Unmarshal([]byte("{"+c.options+"}"), &d.Options); err != nil {
			t.Fatal(err)
		}
		for value := range strings.SplitSeq(c.values, "|") {
			if got := decoded(d, value); got != c.want {
				t.Errorf("%s as %s with %s: got %s, want %s", value, c.of, c.options, got, c.want)
			}
		}
	}
}
