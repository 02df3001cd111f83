package queries

import (
	"slices"
	"testing"
	"testing/synctest"

	"leat/codecs"
)

func selectInSpec(value string) string {
	return `"source":{"topic":"in"},"select":{"v":"` + value + `"}`
}

func selectInSQL(value string) string { return `"sql":"SELECT ` + value + ` AS v FROM \"in\""` }

func TestFunctionsPassOnMicroseconds(t *testing.T) {
	t.Parallel()
	queries := []string{`"sql":"SELECT value AS v FROM \"in\", jsonb_each(stop) WHERE key = 'at'"`}
	for _, value := range []string{
		"merge(stop, {x: 1}).at", "merge({x: 1}, stop, {y: 1}).at", "get(stop, 'at')", "get(times, 0)", "values({a: at})[0]",
		"fromPairs(toPairs({a: at})).a", "sort(times)[0]", "sortBy(stops, .at)[0].at", "uniq(times)[0]", "get(times[:1], 0)",
		"concat(times, times)[1]", "flatten([times, times])[1]", "find(times, true)", "reduce(times, #)", "times[-1]",
		"array(at)[0]", "try(at)", "nullif(at, 0)",
	} {
		queries = append(queries, selectInSpec(value))
	}
	for _, value := range []string{
		"(stop || jsonb_build_object('y', 1))->'at'", "(stop - 'x')->'at'", "(stop #- '{x}')->'at'", "stop #> '{at}'",
		"jsonb_set(stop, '{x}', '1')->'at'", "jsonb_insert(stop, '{y}', '1')->'at'", "jsonb_strip_nulls(stop)->'at'",
		"jsonb_extract_path(stop, 'at')", "(jsonb_build_array(1, stop) - 0)->0->'at'", "to_jsonb(stops)->0->'at'",
		"to_jsonb(times)->0",
		"(times || times)[2]", "(times[1:1])[1]", "(array_append(times, at))[2]", "(array_prepend(at, times))[1]",
		"(array_remove(times, NULL))[1]", "(array_replace(times, NULL, at))[1]", "(ARRAY[at])[1]", "coalesce(times[2], at)",
	} {
		queries = append(queries, selectInSQL(value))
	}
	trip, _ := tripRecord()
	for _, query := range queries {
		t.Run(query, func(t *testing.T) {
			wantWritten(t, trip, query, `{"name":"v","type":`+microsType+`}`, avroLong(tripMicros))
		})
	}
}

func TestFunctionsPassOnBranches(t *testing.T) {
	t.Parallel()
	const (
		longs = `{"type":"array","items":"long"}`
		lists = `{"type":"array","items":[` + longs + `,"string"]}`
		n     = `{"name":"n","type":"long"}`
		outer = `{"type":"record","name":"O","fields":[` + n + `,{"name":"u","type":[` +
			`{"type":"record","name":"A","fields":[` + n + `]},{"type":"record","name":"B","fields":[` + n + `]}]}]}`
	)
	for _, c := range []struct {
		query, in, out string
		record, want   []byte
	}{
		{selectInSpec("flatten(v)"), lists, longs, []byte{4, 0, 2, 6, 0, 0, 0, 0}, []byte{2, 6, 0}},
		{selectInSpec("merge(v, {n: 0})"), outer, outer, []byte{6, 2, 6}, []byte{0, 2, 6}},
		{`"source":{"topic":"in"},"select":{"*":true,"v.u.n":"0"}`, outer, outer, []byte{6, 2, 6}, []byte{6, 2, 0}},
		{selectInSQL("v || jsonb_build_object('n', 0)"), outer, outer, []byte{6, 2, 6}, []byte{0, 2, 6}},
		{selectInSQL("jsonb_set(v, '{n}', '0')"), outer, outer, []byte{6, 2, 6}, []byte{0, 2, 6}},
		{selectInSQL("jsonb_strip_nulls(v)"), outer, outer, []byte{6, 2, 6}, []byte{6, 2, 6}},
	} {
		t.Run(c.query, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"v","type":`+c.in+`}`))
				s.register("q-out", avroRecordOf(`{"name":"v","type":`+c.out+`}`))
				s.produce(c.record)
				s.start("q", c.query, `,"schema":"q-out-value"`)
				if got := s.written("q", 1)[0]; !slices.Equal(got, c.want) {
					t.Errorf("got %x, want %x", got, c.want)
				}
			})
		})
	}
}

func TestWhiteSpaceInJSONRecordsIsNoDetail(t *testing.T) {
	t.Parallel()
	for _, source := range []string{`{"topic":"j"}`, `{"topic":"j","format":"json"}`} {
		synctest.Test(t, func(t *testing.T) {
			s := newPassScene(t, codecs.FormatAvro, avroRecordOf(`{"name":"v","type":{"type":"array","items":"double"}}`))
			s.register("q-out", s.schema)
			s.fill("j", "{\"v\":[\n\t\r\r\t \t\n\r\t1.5]}")
			s.start("q", `"source":`+source+`,"select":{"v":"v"}`, `,"schema":"q-out-value"`)
			if got := s.firstRow("q-out"); got != `{"v":[1.5]}` {
				t.Errorf("%s: got %s", source, got)
			}
		})
	}
}
