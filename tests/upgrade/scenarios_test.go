package upgrade

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
)

// scenario is a query that an earlier release has run. In its texts, @ is the name of its topic.
type scenario struct {
	name    string
	members string // of the spec
	input
	// sameRows means that the release has computed today's rows, so only the layout of its state may differ.
	sameRows bool
	// stops means that the query cannot be brought up to date if its records have been deleted.
	stops bool
	// warning is a part of a warning that the query gets only if its records have been deleted.
	warning string
	// keepsLast exempts the last record from the deletion, because only a record shows the types of Debezium's JSON.
	keepsLast bool
	// corrected has the members that replace a spec which is no longer valid. Such a query stops in both variants.
	corrected string
}

// input describes the records of a scenario. They have the fields id, v and x.
type input struct {
	x      []string                         // the values of x in JSON, which the rows take in turns
	keys   map[int]string                   // by id; the default is the id itself
	encode func(id, v int, x string) []byte // nil = plain JSON
	setup  [][2]string                      // the paths and bodies of requests that precede the query
}

const (
	table    = `{"topic":"@","table":{"key":"id"}}`
	stream   = `{"topic":"@"}`
	debezium = `{"topic":"@","table":{"envelope":"debezium","key":"id"}}`
	// counts is a table that is computed from a stream, so its rows cannot be recovered from stored ones.
	counts = `"with":{"counts":{"source":` + stream + `,"group_by":["id"],"aggregate":{"n":"count()"}}},`
	totals = `"aggregate":{"n":"count()","v":"sum(v)"}`

	sqlTable  = `"tables":{"t":{"topic":"@","key":"id","columns":{"id":"int","v":"int","x":%s}},"sql":%q`
	sqlStream = `"tables":{"t":{"topic":"@","columns":{"id":"int","v":"int","x":%s}},"sql":%q`
	seconds   = `"bigint"},"event_time":"x","event_time_unit":"s"`
	hours     = `SELECT window_start, sum(v) AS v FROM tumble(t, x, INTERVAL '1 hour') GROUP BY 1`
	byJSON    = `SELECT x, sum(v) AS v FROM t GROUP BY x`

	third, nextThird = "0.33333333333333333333", "0.33333333333333333334"
)

var (
	numbers    = input{x: []string{"1", "2"}}
	dates      = input{x: []string{"19787", "19788"}, encode: change(`"type":"int32","name":"io.debezium.time.Date"`)}
	times      = input{x: []string{"1000", "9000000000000"}}
	unixTimes  = input{x: []string{"1700000000", "1700000000", "1700007200", "1700007200"}}
	longDigits = input{x: []string{third, "1", nextThird, "1"}}
)

// releases has the scenarios by the release that has run them.
var releases = map[string][]scenario{
	"0.3": slices.Concat(
		expression("initcap", "initcap($)", joinAsOf, input{x: []string{`"o'neil"`, `"ann-marie"`}}),
		expression("brackets", "format_time($, '[HH:mm]')", joinAsOf, input{x: []string{"0", "60000"}}),
		expression("century", "year(parse_time($, 'd.M.yy', 'UTC'))", joinAsOf, input{x: []string{`"1.2.85"`, `"1.2.99"`}}),
		[]scenario{
			{name: "plain_pattern", members: grouped(stream, "format_time(x, 'yyyy-MM-dd')"), input: times, sameRows: true},
			{name: "null_test_table", members: grouped(table, "produce_time == nil"), input: numbers, stops: true},
			{name: "null_test_stream", members: grouped(stream, "produce_time == nil"), input: numbers, stops: true},
			{name: "debezium_dates", members: grouped(debezium, "x"), input: dates, stops: true},
			{name: "debezium_numbers", members: grouped(debezium, "id % 2"), input: dates, sameRows: true, keepsLast: true},
			{name: "key_column", members: grouped(table, "string(x) + string(partition())"), input: numbers, sameRows: true},
		}),
	"0.4": slices.Concat(
		expression("quotient", "string(decimal($) / 30000000)", joinCounts, numbers),
		[]scenario{
			{name: "join", members: joinCounts("left.x"), input: numbers, sameRows: true},
			{name: "quotient_stage", input: numbers, stops: true, members: quotients + grouped(`{"query":"s"}`, "q")},
			{name: "quotient_unused", input: numbers, sameRows: true, members: quotients +
				`"source":{"query":"s"},"group_by":["x"],"aggregate":{"n":"count(q)"}`},
			{name: "false_key", input: names, members: `"with":{"s":{` + replacesID + `}},"source":{"query":"s"}`},
			{name: "false_key_joined", input: names, stops: true, members: strings.TrimSuffix(counts, "},") + `,"s":{` +
				replacesID + `}},"join":{"left":{"query":"s"},"right":{"query":"counts"},"on":[["x","id"]]},` +
				`"select":{"id":"left.id","v":"left.v","n":"right.n"}`},
			{name: "false_sink_key", input: names,
				members:   `"with":{"s":{` + replacesID + `}},"source":{"query":"s"},"sink":{"kv":"@","key":"id"}`,
				corrected: `"source":` + table + `,"select":{"id":"id","v":"v","x":"x"},"sink":{"kv":"@","key":"id"}`},
			{name: "null_keys", input: nullGroups, members: `"join":{"type":"full","on":[["g","g"]],` +
				`"left":{"query":"@_groups"},"right":{"query":"@_groups"}},"select":{"l":"left.v","r":"right.v"}`},
			{name: "whole_lag", input: input{x: []string{`{"c":1,"d":1}`, `{"c":1,"d":2}`}}, stops: true,
				members: `"source":{"topic":"@","event_time":"v"},"lag":{"by":"x.c","within":"1h","values":{"p":"x"}},` +
					`"group_by":["p.c"],` + totals},
			{name: "plain_unnest", input: dateLists, members: `"with":{"s":{"source":` + debezium + `}},` +
				`"source":{"query":"s"},"unnest":{"path":"x","as":"e"},"group_by":[{"g":"try(e > 0, nil)"}],` + totals},
			{name: "now_table", members: `"filter":"x < now()",` + grouped(table, "x"), input: times, sameRows: true},
			{name: "now_joined", input: times, sameRows: true, stops: true,
				members: strings.Replace(joinCounts("left.x"), `"table"`, `"filter":"x < now()","table"`, 1)},
			{name: "semi_join", members: semiJoin(table, "right.v > left.v"), input: numbers, sameRows: true},
			{name: "semi_joined", input: numbers, sameRows: true, stops: true,
				members: counts + semiJoin(`{"query":"counts"}`, "right.n < left.v")},
		}),
	"0.5": {
		{name: "units_table", members: fmt.Sprintf(sqlTable, seconds, hours), input: unixTimes},
		{name: "units_stream", members: fmt.Sprintf(sqlStream, seconds, hours), input: unixTimes, stops: true},
		{name: "digits_table", members: fmt.Sprintf(sqlTable, `"jsonb"}`, byJSON), input: longDigits, warning: "rounded"},
		{name: "digits_stream", members: fmt.Sprintf(sqlStream, `"jsonb"}`, byJSON), input: longDigits, stops: true},
		{name: "guard", sameRows: true, input: input{x: []string{"1", "2", "1", "3"}}, members: fmt.Sprintf(sqlTable, `"int"}`,
			`SELECT id, v, CASE WHEN x > 1 THEN (SELECT sum(10 / (x - 1)) FROM t b WHERE b.x = a.x) END AS other FROM t a`)},
		{name: "comparison", input: numbers, sameRows: true,
			members: fmt.Sprintf(sqlTable, `"int"}`, `SELECT id FROM t WHERE v > (SELECT avg(v) FROM t)`)},
	},
	"0.6": slices.Concat(
		expression("bytes", "join(map($, toHex(#)), '')", joinCounts, byteLists),
		[]scenario{
			{name: "loose_keys", members: grouped(`{"topic":"@","table":true}`, "x"),
				input: input{x: numbers.x, keys: map[int]string{1: `{"id":` + third + `}`, 3: `{"id":` + nextThird + `}`}}},
			{name: "encoded_keys", input: avroKeys, stops: true, members: `"join":{"type":"left","left":` + table +
				`,"right":` + table + `,"on":[["x","key()"]]},"select":{"id":"left.id","v":"right.v"}`},
			{name: "binary_keys", members: `"source":{"topic":"@","table":true},"select":{"k":"key()","v":"v"}`,
				input: input{x: numbers.x, keys: map[int]string{1: "\xfd", 2: "\xfe", 3: "\xff"}}},
		}),
}

const (
	quotients  = `"with":{"s":{"source":` + stream + `,"select":{"x":"x","v":"v","q":"decimal(x) / 30000000"}}},`
	replacesID = `"source":` + table + `,"lookup":{"kv":"names","key":"x","as":"id"},"select":{"id":"id","v":"v","x":"x"}`
)

var (
	names      = input{x: numbers.x, setup: [][2]string{{"/kv/names/1", `"ada"`}, {"/kv/names/2", `"ben"`}}}
	nullGroups = input{x: []string{"null"}, setup: [][2]string{{"/queries", `{"name":"@_groups",` + grouped(table, "x") + `}`}}}
	dateLists  = input{
		x:      []string{"[19787]", "[-1]"},
		encode: change(`"type":"array","items":{"type":"int32","name":"io.debezium.time.Date"}`),
	}
	// The schema of avroKeys is the second of its node.
	avroKeys = input{
		x: []string{"1", "2"}, keys: map[int]string{1: "\x00\x00\x00\x00\x02\x02", 2: "\x00\x00\x00\x00\x02\x04"},
		setup: [][2]string{{"/subjects/@-key/versions", `{"schema":"\"long\""}`}},
	}
	byteLists = input{x: []string{"abc", "de"}, encode: avro, setup: [][2]string{{"/subjects/@-value/versions",
		fmt.Sprintf(`{"schema":%q}`, `{"type":"record","name":"r","fields":[{"name":"id","type":"long"},`+
			`{"name":"v","type":"long"},{"name":"x","type":{"type":"array","items":"bytes"}}]}`)}}}
)

// expression returns the scenarios for an expression over $ whose values have changed.
func expression(name, text string, joined func(key string) string, in input) []scenario {
	over := func(field string) string { return strings.ReplaceAll(text, "$", field) }
	counted := fmt.Sprintf(`"source":%s,"group_by":["id"],"aggregate":{"n":"count(%s)"}`, stream, over("x"))
	return []scenario{
		{name: name + "_table", members: grouped(table, over("x")), input: in},
		{name: name + "_stream", members: grouped(stream, over("x")), input: in, stops: true},
		{name: name + "_counted", members: counted, input: in, sameRows: true},
		{name: name + "_joined", members: joined(over("left.x")), input: in, stops: true},
	}
}

func grouped(source, key string) string {
	return fmt.Sprintf(`"source":%s,"group_by":[{"g":%q}],%s`, source, key, totals)
}

func joinCounts(key string) string {
	return fmt.Sprintf(`%s"join":{"left":%s,"right":{"query":"counts"},"on":[["id","id"]]},"group_by":[{"g":%q}],`+
		`"aggregate":{"n":"sum(right.n)","v":"sum(left.v)"}`, counts, table, key)
}

// joinAsOf is the only join of a stream with a table that release 0.3 has.
func joinAsOf(key string) string {
	return fmt.Sprintf(`"join":{"left":{"topic":"@","event_time":"v"},"on":[["id","id"]],`+
		`"right":{"topic":"@","event_time":"v","table":{"ttl":"1h"}}},"group_by":[{"g":%q}],"aggregate":{"n":"count()"}`, key)
}

func semiJoin(right, filter string) string {
	return fmt.Sprintf(`"join":{"type":"semi","left":%s,"right":%s,"on":[["id %% 2","id %% 2"]],"filter":%q},`+
		`"select":{"id":"id","v":"v"}`, table, right, filter)
}

// change returns an encoder of Debezium's changes, in which x has the given members in its schema.
func change(x string) func(int, int, string) []byte {
	return func(id, v int, value string) []byte {
		return fmt.Appendf(nil, `{"schema":{"type":"struct","fields":[{"type":"struct","field":"after","fields":[`+
			`{"field":"id","type":"int32"},{"field":"v","type":"int32"},{"field":"x",%s}]}]},`+
			`"payload":{"before":null,"after":%s,"op":"u"}}`, x, plain(id, v, value))
	}
}

func plain(id, v int, x string) []byte { return fmt.Appendf(nil, `{"id":%d,"v":%d,"x":%s}`, id, v, x) }

// avro encodes a record of byteLists, whose schema is the first of its node.
func avro(id, v int, x string) []byte {
	record := []byte{0, 0, 0, 0, 1}
	for _, n := range []int{id, v, 1, len(x)} {
		record = binary.AppendVarint(record, int64(n))
	}
	return append(append(record, x...), 0)
}
